//! Reading synced records back from a segment.
//!
//! Every record read is checked again (checksum, salt, index), so that a disk that changes data
//! while the node runs gives an error and never a wrong record. A reader holds no lock. If the log is truncated
//! during a read, this looks like damage here, so the caller checks for a truncation afterwards.

use std::ops::Range;

use super::{
    record::{self, DecodedRecord, Defect, Position, RECORD_HEADER_BYTES, Record},
    shared::{ReadBudget, SegmentView},
};
use crate::{Error, files::read_full};

/// Bytes read at once, unless a record is larger.
const CHUNK_BYTES: usize = 128 * 1024;

/// Reads records of one segment until the range or the budget ends. The second value is true if the budget ended first.
pub(super) fn read(
    view: &SegmentView,
    range: &Range<u64>,
    budget: &mut ReadBudget,
) -> Result<(Vec<Record>, bool), Error> {
    let mut records = Vec::new();
    let mut cursor = Cursor::before(view, range.start);
    while cursor.index < range.end.min(view.next_index) {
        let is_in_range = cursor.index >= range.start;
        let found = cursor.next()?;
        if is_in_range {
            let record = found.to_record();
            if !budget.take(&record) {
                return Ok((records, true));
            }
            records.push(record);
        }
    }
    Ok((records, false))
}

/// Returns the offset of record `index`.
pub(super) fn locate(view: &SegmentView, index: u64) -> Result<u64, Error> {
    let mut cursor = Cursor::before(view, index);
    while cursor.index < index {
        cursor.next()?;
    }
    Ok(cursor.offset)
}

/// Returns the position of the last record of a segment that has one.
pub(super) fn last_position(view: &SegmentView) -> Result<Position, Error> {
    let last = view.next_index - 1;
    let mut cursor = Cursor::before(view, last);
    while cursor.index < last {
        cursor.next()?;
    }
    Ok(cursor.next()?.position)
}

/// A position in a segment, always at the start of a record or at the end.
struct Cursor<'a> {
    view: &'a SegmentView,
    /// The index of the next record.
    index: u64,
    /// The record's offset in the file.
    offset: u64,
    buffer: Vec<u8>,
    /// The record's offset in the buffer.
    buffer_offset: usize,
}

impl<'a> Cursor<'a> {
    /// Starts at the nearest indexed record before `index`.
    fn before(view: &'a SegmentView, index: u64) -> Self {
        let (index, offset) =
            view.sparse_index.before(index).unwrap_or((view.first_index, view.first_offset()));
        Self { view, index, offset, buffer: Vec::new(), buffer_offset: 0 }
    }

    fn next(&mut self) -> Result<DecodedRecord<'_>, Error> {
        self.fill(RECORD_HEADER_BYTES)?;
        let header = record::header(&self.buffer[self.buffer_offset..])
            .ok_or_else(|| self.corruption_error(Defect::Length))?;
        let stored_bytes = record::stored_bytes(&header);
        self.fill(stored_bytes)?;
        let (start, offset, index) = (self.buffer_offset, self.offset, self.index);
        self.buffer_offset += stored_bytes;
        self.offset += stored_bytes as u64;
        self.index += 1;
        let found = record::decode(&self.buffer[start..], self.view.salt).and_then(|found| {
            if found.position.index == index { Ok(found) } else { Err(Defect::Order) }
        });
        found.map_err(|defect| {
            Error::corrupt(&self.view.path, offset, format!("{defect} (record {index})"))
        })
    }

    /// Makes sure that the buffer holds `bytes` of the next record.
    fn fill(&mut self, bytes: usize) -> Result<(), Error> {
        if self.buffer.len() - self.buffer_offset >= bytes {
            return Ok(());
        }
        let bytes_left = self.view.end.saturating_sub(self.offset);
        if bytes as u64 > bytes_left {
            return Err(self.corruption_error(Defect::Length));
        }
        let read_bytes =
            usize::try_from(bytes_left).unwrap_or(usize::MAX).min(CHUNK_BYTES.max(bytes));
        self.buffer.clear();
        self.buffer.resize(read_bytes, 0);
        self.buffer_offset = 0;
        let count = read_full(&*self.view.file, &mut self.buffer, self.offset)
            .map_err(|error| Error::io("read", &self.view.path, error))?;
        self.buffer.truncate(count);
        if count < bytes { Err(self.corruption_error(Defect::Length)) } else { Ok(()) }
    }

    fn corruption_error(&self, defect: Defect) -> Error {
        let problem = format!("{defect} (record {})", self.index);
        Error::corrupt(&self.view.path, self.offset, problem)
    }
}
