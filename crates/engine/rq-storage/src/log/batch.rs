//! Writes a batch of records to a segment: encoded together, written with one call, synced once.
//!
//! Nothing here may count a record as written, or show it to readers of the disk, before the sync
//! of its batch has succeeded.

use std::{collections::VecDeque, path::PathBuf, sync::Arc};

use super::{
    prepare::ZEROS_BYTES,
    record::{self, Position, Record},
    shared::{Append, Operation, SegmentView, Shared},
};
use crate::{Error, files::File};

/// After this many small batches in a row, more of them are expected.
const SMALL_BATCHES_MIN: u32 = 8;

/// How many chunks of zeros are written ahead at a time.
const FILL_CHUNKS: usize = 4;

/// The segment that records are currently written to.
#[derive(Debug)]
pub(super) struct ActiveSegment {
    pub(super) number: u64,
    pub(super) path: PathBuf,
    file: Arc<dyn File>,
    salt: u64,
    length: u64,
    first_index: u64,
    /// The record before the segment's first, according to its header.
    previous: Option<Position>,
    /// The offset of the next record.
    end: u64,
    pub(super) empty: bool,
    /// The offset from which the file is only allocated.
    pub(super) filled_end: u64,
    /// The number of small batches since the last large one.
    small_batches: u32,
}

impl ActiveSegment {
    /// Continues the last segment of a log. `previous` is the record before the segment, according to its header;
    /// it matters only while the segment has no records.
    pub(super) fn new(view: &SegmentView, previous: Option<Position>) -> Self {
        Self {
            number: view.number,
            path: view.path.clone(),
            file: Arc::clone(&view.file),
            salt: view.salt,
            length: view.length,
            first_index: view.first_index,
            previous,
            end: view.end,
            filled_end: view.length,
            small_batches: 0,
            empty: view.next_index == view.first_index,
        }
    }

    /// Whether a record may be written after `pending_bytes` of a batch whose last record is `before`.
    fn has_space_for(
        &self,
        record: &Record,
        before: Option<Position>,
        pending_bytes: usize,
    ) -> bool {
        let suits = !self.empty
            || pending_bytes > 0
            || (record.index == self.first_index && before == self.previous);
        let end = self.end + (pending_bytes + record.stored_bytes()) as u64;
        suits && end <= self.length
    }

    /// Writes a batch after the last record, and syncs it.
    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        assert!(self.end + bytes.len() as u64 <= self.length, "a batch stays in its segment");
        self.file
            .write_at(bytes, self.end)
            .map_err(|error| Error::io("write", &self.path, error))?;
        self.fill_ahead(bytes.len())?;
        self.file.sync_data().map_err(|error| Error::sync(&self.path, error))?;
        self.end += bytes.len() as u64;
        self.empty = false;
        Ok(())
    }

    /// Writes zeros after a small batch that has reached the allocated part of the file. Otherwise each of the following
    /// syncs would also wait for the file system to record another written block.
    fn fill_ahead(&mut self, batch_bytes: usize) -> Result<(), Error> {
        self.small_batches =
            if batch_bytes < ZEROS_BYTES { self.small_batches.saturating_add(1) } else { 0 };
        let mut offset = self.end + batch_bytes as u64;
        if offset <= self.filled_end || self.small_batches < SMALL_BATCHES_MIN {
            return Ok(());
        }
        let zeros = vec![0; ZEROS_BYTES];
        for _ in 0..FILL_CHUNKS {
            let end = (offset + 1).next_multiple_of(ZEROS_BYTES as u64).min(self.length);
            let length = usize::try_from(end - offset).expect("at most one chunk");
            self.file
                .write_at(&zeros[..length], offset)
                .map_err(|error| Error::io("fill", &self.path, error))?;
            offset = end;
        }
        self.filled_end = offset;
        Ok(())
    }
}

/// Records about to be written to one segment with one write.
pub(super) struct Batch {
    pub(super) buffer: Vec<u8>,
    /// Index and offset of each record.
    offsets: Vec<(u64, u64)>,
    /// For each append in the batch: its position in the run, and how many of its records will have been written
    /// afterwards.
    pub(super) written: Vec<(usize, usize)>,
    /// The index of the batch's first record.
    start: Option<u64>,
    /// The last record of the batch, or the one before it if the batch is empty.
    pub(super) last: Option<Position>,
    /// The first record that does not fit.
    pub(super) overflow: Option<Record>,
}

impl Batch {
    pub(super) fn new(mut buffer: Vec<u8>, last: Option<Position>) -> Self {
        buffer.clear();
        Self { buffer, offsets: Vec::new(), written: Vec::new(), start: None, last, overflow: None }
    }

    /// Encodes the unwritten records of an append; false if not all of them fit.
    pub(super) fn add(
        &mut self,
        active: Option<&ActiveSegment>,
        at: usize,
        append: &Append,
    ) -> bool {
        let mut written = append.written;
        for record in &append.records[append.written..] {
            let fitting =
                active.filter(|active| active.has_space_for(record, self.last, self.buffer.len()));
            let Some(active) = fitting else {
                self.overflow = Some(record.clone());
                break;
            };
            self.offsets.push((record.index, active.end + self.buffer.len() as u64));
            let start = *self.start.get_or_insert(record.index);
            record::encode(record, active.salt, start, &mut self.buffer);
            self.last = Some(record.position());
            written += 1;
        }
        if written > append.written {
            self.written.push((at, written));
        }
        self.overflow.is_none()
    }
}

/// Makes a synced batch visible to readers of the disk.
pub(super) fn publish(
    shared: &Shared,
    active: &ActiveSegment,
    run: &VecDeque<Operation>,
    batch: &Batch,
) {
    let mut state = shared.lock();
    let view = state.segments.last_mut().expect("the active segment is among them");
    assert_eq!(view.number, active.number, "the active segment is the last");
    for &(index, offset) in &batch.offsets {
        view.sparse_index.record_offset(index, offset);
        view.next_index = index + 1;
    }
    debug_assert!(active.end <= view.length, "synced records lie within their segment");
    view.end = active.end;
    for &(at, _) in &batch.written {
        if let Operation::Append(append) = &run[at] {
            state.mark_flushed(append);
        }
    }
}
