//! Stores change records in files. Beyond a size limit the oldest file is removed, unless it is still needed.
//!
//! ```text
//! changes/00000000000000001234-16777300   holds all records of entries after 1234, up to the next file. The file before it
//!                                         has 16777300 bytes, unless a power cut has taken its end
//!
//! record:  4 bytes  CRC-32C of the rest of the record
//!          4 bytes  length of the payload
//!          8 bytes  index of the entry
//!          payload
//! ```
//!
//! Numbers are little-endian. Records are synced only at shutdown. After a power cut, subscribers are told that some
//! are missing.

use std::{collections::VecDeque, io, path::PathBuf, sync::Arc};

use rq_storage::{File, Files};

/// File size in bytes at which a new file is started.
const FILE_BYTES: u64 = 16 << 20;
/// On a nearly full disk, the files are smaller, but have at least this size.
const FILE_BYTES_MIN: u64 = 64 << 10;
/// The size of a record's header, in bytes.
const HEADER_BYTES: usize = 16;
/// The maximum length of a record's payload. A longer one indicates corruption.
const PAYLOAD_BYTES_MAX: u32 = 1 << 30;

/// The files that store a node's CDC records.
#[derive(Debug)]
pub(super) struct Store {
    files: Arc<dyn Files>,
    directory: PathBuf,
    /// The segment files, oldest first.
    segments: VecDeque<Segment>,
    /// Index of the last record, and where it begins in the last file.
    last: Option<(u64, u64)>,
    /// The offset up to which readers may read the last file.
    visible: u64,
    /// The size at which a new file is started.
    file_bytes: u64,
}

#[derive(Clone, Debug)]
struct Segment {
    /// The segment holds records of entries after this one.
    after: u64,
    path: PathBuf,
    file: Arc<dyn File>,
    end: u64,
    /// Whether records at the end of the segment are lost.
    is_truncated: bool,
    /// The offset up to which the records are known to be delivered.
    delivered_end: u64,
}

impl Segment {
    fn new(after: u64, path: PathBuf, file: Arc<dyn File>, end: u64) -> Self {
        Self { after, path, file, end, is_truncated: false, delivered_end: 0 }
    }
}

/// A reader's position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct ReadPosition {
    /// Identifies the segment file that is being read.
    segment: u64,
    offset: u64,
}

/// The result of reading the next CDC record.
#[derive(Debug)]
pub(super) enum NextRecord {
    /// A record: the index of its entry, and the payload.
    Record(u64, Vec<u8>),
    /// Records up to this entry were removed.
    Removed(u64),
    /// Records up to this entry cannot be read.
    Damaged(u64),
    /// There are no further records.
    End,
}

fn file_name(after: u64, end_before: u64) -> String {
    format!("{after:020}-{end_before}")
}

impl Store {
    /// Opens the existing files, and drops the records of entries after `applied`, which will be applied again.
    pub(super) fn open(
        files: Arc<dyn Files>,
        directory: PathBuf,
        applied: u64,
    ) -> io::Result<Self> {
        let mut segments: VecDeque<Segment> = VecDeque::new();
        if files.exists(&directory)? {
            for entry in files.list(&directory)? {
                let numbers = entry.name.split_once('-');
                let numbers =
                    numbers.and_then(|(after, end)| after.parse().ok().zip(end.parse().ok()));
                let Some((after, end_before)) = numbers else { continue };
                if entry.name != file_name(after, end_before) {
                    continue;
                }
                if let Some(before) = segments.back_mut() {
                    before.is_truncated = before.end < end_before;
                }
                let file = files.open(&entry.path)?;
                let (path, end) = (entry.path, file.length()?);
                segments.push_back(Segment::new(after, path, file, end));
            }
        } else {
            files.create_directory(&directory)?;
        }
        let mut store =
            Self { files, directory, segments, last: None, visible: 0, file_bytes: FILE_BYTES };
        while store.segments.back().is_some_and(|segment| segment.after > applied) {
            store.remove(store.segments.len() - 1)?;
        }
        let mut offset = 0;
        while let Some((index, length)) = store.segments.back().and_then(|segment| {
            let (index, payload) = read(segment, offset).ok()?;
            (index <= applied).then_some((index, (HEADER_BYTES + payload.len()) as u64))
        }) {
            store.last = Some((index, offset));
            offset += length;
        }
        store.cut(offset)?;
        store.commit();
        Ok(store)
    }

    /// Whether the store holds nothing and never did.
    pub(super) fn is_empty(&self) -> bool {
        self.segments.is_empty()
    }

    /// The entry after which the records begin.
    pub(super) fn begin(&self) -> Option<u64> {
        self.segments.front().map(|segment| segment.after)
    }

    /// The log index of the last record.
    pub(super) fn last(&self) -> Option<u64> {
        self.last.map(|(index, _)| index)
    }

    /// Begins a file for the entries after this one.
    pub(super) fn begin_file(&mut self, after: u64) -> io::Result<()> {
        let end = self.segments.back().map_or(0, |segment| segment.end);
        let path = self.directory.join(file_name(after, end));
        let file = self.files.create(&path)?;
        self.segments.push_back(Segment::new(after, path, file, 0));
        self.last = None;
        self.visible = 0;
        Ok(())
    }

    /// Writes a record. It replaces one of the same entry, and can be read after [`commit`](Self::commit).
    pub(super) fn append(&mut self, index: u64, payload: &[u8]) -> io::Result<()> {
        self.withdraw(index)?;
        if self.segments.back().is_none_or(|segment| segment.end >= self.file_bytes) {
            self.begin_file(index - 1)?;
        }
        let Some(segment) = self.segments.back_mut() else { return Ok(()) };
        let length = u32::try_from(payload.len()).map_err(io::Error::other)?;
        let mut record = Vec::with_capacity(HEADER_BYTES + payload.len());
        record.extend([0; 4]);
        record.extend(length.to_le_bytes());
        record.extend(index.to_le_bytes());
        record.extend(payload);
        let checksum = crc32c::crc32c(&record[4..]);
        record[..4].copy_from_slice(&checksum.to_le_bytes());
        if let Err(error) = segment.file.write_at(&record, segment.end) {
            // A part of the record may have taken the last free space.
            drop(segment.file.set_length(segment.end));
            return Err(error);
        }
        self.last = Some((index, segment.end));
        segment.end += record.len() as u64;
        Ok(())
    }

    /// Starts a new file at this size from now on, if that is less than the usual size.
    pub(super) fn limit_file_size(&mut self, bytes: u64) {
        self.file_bytes = bytes.clamp(FILE_BYTES_MIN, FILE_BYTES);
    }

    /// Removes the record of this entry, if there is one.
    pub(super) fn withdraw(&mut self, index: u64) -> io::Result<()> {
        match self.last {
            Some((last, offset)) if last >= index => {
                self.last = None;
                self.cut(offset)
            }
            _ => Ok(()),
        }
    }

    /// Makes all written records visible to readers.
    pub(super) fn commit(&mut self) {
        self.visible = self.segments.back().map_or(0, |segment| segment.end);
    }

    /// Makes all records durable.
    pub(super) fn sync(&self) -> io::Result<()> {
        self.segments.iter().try_for_each(|segment| segment.file.sync_data())?;
        self.files.sync_directory(&self.directory)
    }

    /// Removes the oldest files while the total size exceeds `bytes`. Keeps the last file, and those
    /// that may hold an entry after `last_unneeded`.
    pub(super) fn limit(&mut self, bytes: u64, last_unneeded: u64) -> io::Result<()> {
        while let Some(next) = self.segments.get(1)
            && next.after <= last_unneeded
            && self.bytes() > bytes
        {
            self.remove(0)?;
        }
        Ok(())
    }

    /// The size of the records after entry `delivered`, which must not fall between two calls.
    pub(super) fn undelivered_bytes(&mut self, delivered: u64) -> u64 {
        let first = self.segments.iter().rposition(|segment| segment.after <= delivered);
        let first = first.unwrap_or_default();
        let bytes: u64 = self.segments.range(first..).map(|segment| segment.end).sum();
        let Some(segment) = self.segments.get_mut(first) else { return 0 };

        // Only this file can hold both kinds of records. Continue where the last call has stopped.
        while segment.delivered_end < segment.end
            && let Ok(header) = read_header(segment, segment.delivered_end)
            && header.index <= delivered
        {
            segment.delivered_end += HEADER_BYTES as u64 + u64::from(header.length);
        }
        bytes - segment.delivered_end.min(segment.end)
    }

    /// The total size of the records in bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.end).sum()
    }

    /// Removes all records.
    pub(super) fn clear(&mut self) -> io::Result<()> {
        while !self.segments.is_empty() {
            self.remove(0)?;
        }
        self.last = None;
        self.visible = 0;
        Ok(())
    }

    /// A view of the current records. Files that are removed later can still be read through it.
    pub(super) fn view(&self) -> View {
        let mut segments: Vec<_> = self.segments.iter().cloned().collect();
        if let Some(last) = segments.last_mut() {
            last.end = self.visible;
        }
        View { segments, last: self.last().unwrap_or_default() }
    }

    fn cut(&mut self, offset: u64) -> io::Result<()> {
        if let Some(segment) = self.segments.back_mut()
            && segment.end > offset
        {
            segment.file.set_length(offset)?;
            segment.end = offset;
            segment.delivered_end = segment.delivered_end.min(offset);
        }
        Ok(())
    }

    fn remove(&mut self, number: usize) -> io::Result<()> {
        if let Some(segment) = self.segments.get(number) {
            self.files.remove(&segment.path)?;
            self.segments.remove(number);
        }
        Ok(())
    }
}

/// A snapshot of the records at one moment.
#[derive(Debug, Default)]
pub(super) struct View {
    segments: Vec<Segment>,
    /// The log index of the last record.
    last: u64,
}

impl View {
    /// Finds the first record of an entry after `after`, from `place` on if that is known.
    pub(super) fn next(
        &self,
        after: u64,
        place: &mut Option<ReadPosition>,
    ) -> io::Result<NextRecord> {
        let Some(oldest) = self.segments.first() else { return Ok(NextRecord::End) };
        let number =
            |place: ReadPosition| self.segments.iter().position(|at| at.after == place.segment);
        let first = match place.and_then(number) {
            Some(number) => number,
            None if after < oldest.after => return Ok(NextRecord::Removed(oldest.after)),
            None => {
                *place = None;
                self.segments.iter().rposition(|at| at.after <= after).unwrap_or_default()
            }
        };
        for (number, segment) in self.segments.iter().enumerate().skip(first) {
            let mut offset = place
                .filter(|place| place.segment == segment.after)
                .map_or(0, |place| place.offset);
            while offset < segment.end {
                let (index, payload) = match read(segment, offset) {
                    Ok(record) => record,
                    Err(error) if error.kind() == io::ErrorKind::InvalidData => break,
                    Err(error) => return Err(error),
                };
                offset += (HEADER_BYTES + payload.len()) as u64;
                *place = Some(ReadPosition { segment: segment.after, offset });
                if index > after {
                    return Ok(NextRecord::Record(index, payload));
                }
            }
            if offset < segment.end || segment.is_truncated {
                // Continue with the next file, or wait for more records.
                let (segment, offset, index) = match self.segments.get(number + 1) {
                    Some(next) => (next.after, 0, next.after),
                    None => (segment.after, segment.end, self.last),
                };
                *place = Some(ReadPosition { segment, offset });
                return Ok(NextRecord::Damaged(index.max(after)));
            }
        }
        Ok(NextRecord::End)
    }
}

/// Reads the record at `offset`.
fn read(segment: &Segment, offset: u64) -> io::Result<(u64, Vec<u8>)> {
    let Header { checksum, length, index } = read_header(segment, offset)?;
    let mut payload = vec![0; length as usize];
    read_exact(&*segment.file, &mut payload, offset + HEADER_BYTES as u64)?;

    let covered = [&length.to_le_bytes()[..], &index.to_le_bytes(), &payload];
    if covered.into_iter().fold(0, crc32c::crc32c_append) != checksum {
        return Err(corrupt_record());
    }
    Ok((index, payload))
}

/// The fields before the payload of a record.
struct Header {
    checksum: u32,
    length: u32,
    index: u64,
}

fn read_header(segment: &Segment, offset: u64) -> io::Result<Header> {
    let mut bytes = [0; HEADER_BYTES];
    read_exact(&*segment.file, &mut bytes, offset)?;
    let (checksum, rest) = bytes.split_first_chunk().ok_or_else(corrupt_record)?;
    let (length, rest) = rest.split_first_chunk().ok_or_else(corrupt_record)?;
    let index = rest.first_chunk().ok_or_else(corrupt_record)?;

    let length = u32::from_le_bytes(*length);
    if length > PAYLOAD_BYTES_MAX || u64::from(length) > segment.end.saturating_sub(offset) {
        return Err(corrupt_record());
    }
    let checksum = u32::from_le_bytes(*checksum);
    Ok(Header { checksum, length, index: u64::from_le_bytes(*index) })
}

fn corrupt_record() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "a change record is corrupt")
}

fn read_exact(file: &dyn File, mut buffer: &mut [u8], mut offset: u64) -> io::Result<()> {
    while !buffer.is_empty() {
        let count = file.read_at(buffer, offset)?;
        if count == 0 {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "a file of change records is truncated",
            ));
        }
        buffer = &mut buffer[count..];
        offset += count as u64;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use rq_storage::RealFiles;

    use super::*;

    fn open(directory: &tempfile::TempDir, applied: u64) -> Store {
        Store::open(Arc::new(RealFiles), directory.path().join("changes"), applied).unwrap()
    }

    /// The indexes of all records after an entry; "-N" for records that are gone up to N.
    fn indexes(store: &Store, mut after: u64) -> Vec<i64> {
        let (mut place, mut found) = (None, Vec::new());
        loop {
            match store.view().next(after, &mut place).unwrap() {
                NextRecord::Record(index, payload) => {
                    assert_eq!(payload[0], u8::try_from(index % 256).unwrap());
                    found.push(index.cast_signed());
                    after = index;
                }
                NextRecord::Removed(index) | NextRecord::Damaged(index) => {
                    found.push(-index.cast_signed());
                    after = index;
                }
                NextRecord::End => return found,
            }
        }
    }

    fn write(store: &mut Store, index: u64, bytes: usize) {
        store.append(index, &vec![u8::try_from(index % 256).unwrap(); bytes]).unwrap();
        store.commit();
    }

    #[test]
    fn records_are_found_again_after_reopening_up_to_what_is_applied() {
        let directory = tempfile::tempdir().unwrap();
        let mut store = open(&directory, 0);
        assert!(store.is_empty());
        store.begin_file(4).unwrap();
        for index in [5, 8, 9] {
            write(&mut store, index, 10);
        }
        assert_eq!(indexes(&store, 4), [5, 8, 9]);
        assert_eq!(indexes(&store, 5), [8, 9]);
        assert_eq!(indexes(&store, 2), [-4, 5, 8, 9]);
        drop(store);
        assert_eq!(indexes(&open(&directory, 8), 4), [5, 8]);
        assert_eq!(indexes(&open(&directory, 100), 4), [5, 8]);
        assert!(open(&directory, 3).is_empty());
    }

    #[test]
    fn a_record_is_replaced_and_seen_only_when_committed() {
        let directory = tempfile::tempdir().unwrap();
        let mut store = open(&directory, 0);
        write(&mut store, 1, 10);
        store.append(2, &[2]).unwrap();
        assert_eq!(indexes(&store, 0), [1]);
        store.append(2, &[2, 2]).unwrap();
        store.commit();
        assert_eq!(indexes(&store, 0), [1, 2]);
        store.withdraw(2).unwrap();
        store.commit();
        assert_eq!(indexes(&store, 0), [1]);
    }

    #[test]
    fn the_oldest_files_are_removed_beyond_the_limit() {
        let directory = tempfile::tempdir().unwrap();
        let mut store = open(&directory, 0);
        for index in 1..=10 {
            write(&mut store, index, 5 << 20);
        }
        let bytes = store.bytes();
        store.limit(31 << 20, 3).unwrap();
        assert_eq!(store.bytes(), bytes);
        store.limit(31 << 20, u64::MAX).unwrap();
        assert_eq!(indexes(&store, 0), [-4, 5, 6, 7, 8, 9, 10]);
        assert!(store.bytes() <= 31 << 20);
        store.limit(0, u64::MAX).unwrap();
        assert_eq!(indexes(&store, 0), [-8, 9, 10]);
        store.clear().unwrap();
        assert_eq!(fs::read_dir(directory.path().join("changes")).unwrap().count(), 0);
    }

    #[test]
    fn a_torn_end_is_cut_off() {
        let directory = tempfile::tempdir().unwrap();
        let mut store = open(&directory, 0);
        for index in 1..=3 {
            write(&mut store, index, 100);
        }
        drop(store);
        let path = directory.path().join("changes/00000000000000000000-0");
        let whole = fs::read(&path).unwrap();
        for length in [whole.len() - 1, whole.len() - 100, whole.len() - 110] {
            fs::write(&path, &whole[..length]).unwrap();
            assert_eq!(indexes(&open(&directory, 9), 0), [1, 2], "{length} bytes");
        }
        let mut damaged = whole;
        damaged[150] ^= 1;
        fs::write(&path, damaged).unwrap();
        assert_eq!(indexes(&open(&directory, 9), 0), [1]);
    }

    #[test]
    fn records_lost_in_a_power_cut_are_reported() {
        let directory = tempfile::tempdir().unwrap();
        let mut store = open(&directory, 0);
        for index in 1..=10 {
            write(&mut store, index, 5 << 20);
        }
        drop(store);
        let path = directory.path().join("changes/00000000000000000000-0");
        let whole = fs::read(&path).unwrap();
        let record = whole.len() / 4;
        for (length, expected) in
            [(3 * record, vec![1, 2, 3, -4]), (3 * record - 7, vec![1, 2, -4])]
        {
            fs::write(&path, &whole[..length]).unwrap();
            assert_eq!(indexes(&open(&directory, 10), 0), [expected, (5..=10).collect()].concat());
        }
    }
}
