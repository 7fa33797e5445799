//! Executes the queued operations on disk: writes records, begins segments, truncates, purges, stores votes.
//!
//! There is one [`Flusher`] per log. [`super::driver`] decides which thread calls it. It executes operations
//! strictly in order, with one exception: while it waits for disk space, purges of records already on disk go
//! first, because they free space.
//!
//! # What is durable before what
//!
//! - A segment is full of zeros, and its name durable, before its header is written; its header is
//!   durable before its first record is written; all records of a segment are durable before the
//!   header of the next is written.
//! - Records are durable before their completion is called; so are votes.
//! - A truncation is recorded durably, then carried out durably, then its record is removed durably, before any later
//!   log record is written. Opening the log resumes an interrupted truncation.
//! - The purge marker is durable before any segment is unlinked.
//!
//! A write that finds the disk full is retried until there is space. Any other failed write, and
//! every failed sync, stops the log: it is then unknown what the disk holds, and a second sync may
//! report success for data the first one lost.

use std::{
    collections::VecDeque,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{
    Health, LogOptions,
    batch::{ActiveSegment, Batch, publish},
    prepare::{self, PreparedSegment, Preparer},
    reader,
    record::{Position, Record},
    segment::{self, HEADER_BYTES, SparseIndex},
    shared::{Operation, SegmentView, Shared},
    state::{PurgeMarker, StateFile, Truncation},
};
use crate::{Error, files::Files};

/// How a call of [`Flusher::drive`] ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// Everything queued is done.
    Idle,
    /// The disk is full; the caller must retry later.
    WaitingForSpace,
}

/// Whether a step could be performed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FlushOutcome {
    Done,
    NoSpace,
}

/// Executes a log's operations on disk.
pub(super) struct Flusher {
    files: Arc<dyn Files>,
    directory: PathBuf,
    options: LogOptions,
    shared: Arc<Shared>,
    preparer: Arc<Preparer>,
    state_file: StateFile,
    /// Operations taken off the queue, the oldest first.
    pending: VecDeque<Operation>,
    active: Option<ActiveSegment>,
    /// The newest record on disk, or the purged position if there is none.
    last: Option<Position>,
    /// The number of the newest segment ever begun, or 0.
    newest_number: u64,
    buffer: Vec<u8>,
}

/// The write buffer keeps at most this much memory between batches.
const BUFFER_KEPT_BYTES: usize = 1 << 20;

impl Flusher {
    /// Takes over a log that was just opened: its last segment in `shared` is the active one.
    pub(super) fn new(
        files: Arc<dyn Files>,
        directory: &Path,
        options: LogOptions,
        shared: Arc<Shared>,
        preparer: Arc<Preparer>,
        opened: FlusherStart,
    ) -> Self {
        let active = shared
            .lock()
            .segments
            .last()
            .map(|view| ActiveSegment::new(view, opened.active_previous));
        preparer.request(opened.newest_number + 1);
        Self {
            files,
            directory: directory.to_owned(),
            options,
            shared,
            preparer,
            state_file: opened.state_file,
            pending: VecDeque::new(),
            active,
            last: opened.last,
            newest_number: opened.newest_number,
            buffer: Vec::new(),
        }
    }

    /// Does everything that is queued, and calls the completions in order.
    pub(super) fn drive(&mut self) -> Progress {
        loop {
            self.fetch();
            if self.pending.is_empty() {
                self.set_health(Health::Working);
                return Progress::Idle;
            }
            let step = self.step();
            // Any step may find the disk full, as copy-on-write file systems need space even to overwrite. Every step
            // can be retried.
            if matches!(step, Ok(FlushOutcome::NoSpace))
                || step.as_ref().is_err_and(Error::is_disk_full)
            {
                match self.purge_out_of_turn() {
                    Err(error) if !error.is_disk_full() => self.fail(&error),
                    _ => {
                        self.set_health(Health::WaitingForSpace);
                        return Progress::WaitingForSpace;
                    }
                }
            } else if let Err(error) = step {
                self.fail(&error);
            }
        }
    }

    /// Fails all unfinished operations with an error; the log must not be used afterwards.
    pub(super) fn abandon(&mut self, error: &Error) {
        self.fetch();
        for operation in std::mem::take(&mut self.pending) {
            self.discount_unflushed(&operation);
            operation.complete(Err(error.clone()));
        }
    }

    fn fetch(&mut self) {
        let mut state = self.shared.lock();
        self.pending.append(&mut state.queue);
        let failure = state.failure.clone();
        drop(state);
        if let Some(failure) = failure {
            for operation in std::mem::take(&mut self.pending) {
                self.discount_unflushed(&operation);
                operation.complete(Err(Error::Failed(Arc::clone(&failure))));
            }
        }
    }

    fn set_health(&self, health: Health) {
        let mut state = self.shared.lock();
        if state.failure.is_none() && state.health != health {
            if health == Health::WaitingForSpace {
                tracing::warn!(directory = %self.directory.display(), "the disk is full: the log waits for space");
            } else {
                tracing::info!(directory = %self.directory.display(), "the log has space again");
            }
            state.health = health;
        }
    }

    /// Marks the log as failed: every waiting and every later operation fails.
    fn fail(&mut self, error: &Error) {
        tracing::error!(%error, source = ?std::error::Error::source(error), "the log failed and stops");
        let shared_error = Arc::new(error.clone());
        {
            let mut state = self.shared.lock();
            state.health = Health::Failed;
            state.failure = Some(shared_error);
            self.pending.append(&mut state.queue);
        }
        for operation in std::mem::take(&mut self.pending) {
            self.discount_unflushed(&operation);
            operation.complete(Err(error.clone()));
        }
    }

    /// Subtracts an append that will never be written from the count of unflushed bytes.
    fn discount_unflushed(&self, operation: &Operation) {
        if let Operation::Append(append) = operation {
            let mut state = self.shared.lock();
            state.flushes += 1;
            state.unflushed_bytes = state.unflushed_bytes.saturating_sub(append.bytes);
        }
    }

    fn step(&mut self) -> Result<FlushOutcome, Error> {
        if matches!(self.pending[0], Operation::Append(_)) {
            return self.append_run();
        }
        let operation = self.pending.pop_front().expect("not empty");
        if let Err(error) = self.perform(&operation) {
            self.pending.push_front(operation);
            return Err(error);
        }
        operation.complete(Ok(()));
        Ok(FlushOutcome::Done)
    }

    fn perform(&mut self, operation: &Operation) -> Result<(), Error> {
        match operation {
            Operation::Truncate { after, .. } => self.truncate(*after),
            Operation::Purge { upto, .. } => self.purge(*upto),
            Operation::Reset { to, .. } => self.reset(*to),
            Operation::Vote { vote, .. } => {
                self.state_file.save_vote(*vote)?;
                self.shared.lock().vote = Some(*vote);
                Ok(())
            }
            Operation::Append(_) => {
                unreachable!("appends are done in runs")
            }
        }
    }

    /// Makes all appends at the front of the queue durable, with one write and one sync for each segment touched, then
    /// completes them.
    fn append_run(&mut self) -> Result<FlushOutcome, Error> {
        let run = |operation: &&Operation| matches!(operation, Operation::Append(_));
        let length = self.pending.iter().take_while(run).count();
        let later = self.pending.split_off(length);
        let mut appends = std::mem::replace(&mut self.pending, later);
        let result = self.write_run(&mut appends);
        if result.is_ok() {
            self.complete_written(&mut appends);
        }
        let done = appends.is_empty();
        assert!(done || !matches!(result, Ok(FlushOutcome::Done)), "a run is written completely");
        // Appends not written keep their place in the queue: they wait for space, or fail with everything else.
        appends.append(&mut self.pending);
        self.pending = appends;
        result
    }

    fn write_run(&mut self, run: &mut VecDeque<Operation>) -> Result<FlushOutcome, Error> {
        loop {
            let Some(next) = self.write_batch(run)? else { return Ok(FlushOutcome::Done) };
            if self.begin_segment(&next)? == FlushOutcome::NoSpace {
                return Ok(FlushOutcome::NoSpace);
            }
        }
    }

    /// Writes and syncs what fits into the active segment, and returns the first record that does
    /// not.
    fn write_batch(&mut self, run: &mut VecDeque<Operation>) -> Result<Option<Record>, Error> {
        let mut batch = Batch::new(std::mem::take(&mut self.buffer), self.last);
        for (at, operation) in run.iter().enumerate() {
            let Operation::Append(append) = operation else { continue };
            if !batch.add(self.active.as_ref(), at, append) {
                break;
            }
        }
        if let (Some(active), Some(last), false) =
            (&mut self.active, batch.last, batch.buffer.is_empty())
        {
            active.write(&batch.buffer)?;
            // Only after the sync; otherwise an append could be acknowledged before it is durable.
            for &(at, written) in &batch.written {
                if let Operation::Append(append) = &mut run[at] {
                    append.written = written;
                }
            }
            self.last = Some(last);
            publish(&self.shared, active, run, &batch);
        }
        if batch.buffer.capacity() <= BUFFER_KEPT_BYTES {
            self.buffer = batch.buffer;
        }
        Ok(batch.overflow)
    }

    /// Starts a new segment whose first record will be `first`.
    fn begin_segment(&mut self, first: &Record) -> Result<FlushOutcome, Error> {
        self.drop_empty_active()?;
        let mut prepared = match self.preparer.take(self.newest_number + 1) {
            Ok(prepared) => prepared,
            Err(error) if error.is_disk_full() => return Ok(FlushOutcome::NoSpace),
            Err(error) => return Err(error),
        };
        let length = segment::length_for(first.stored_bytes(), prepared.length);
        let grown = self.preparer.grow(&mut prepared, length);
        if let Err(error) = grown.and_then(|()| self.write_header(&prepared, first.index)) {
            if !error.is_disk_full() {
                return Err(error);
            }
            // This file must become the next segment, because a segment without a header must not have a successor.
            self.preparer.put_back(prepared);
            return Ok(FlushOutcome::NoSpace);
        }
        self.set_health(Health::Working);
        // The record that overflows a segment most likely has the size that accounts for most of the bytes.
        self.preparer.expect_records_of(first.stored_bytes());
        self.preparer.request(self.newest_number + 1);
        Ok(FlushOutcome::Done)
    }

    fn write_header(&mut self, prepared: &PreparedSegment, first_index: u64) -> Result<(), Error> {
        let PreparedSegment { number, path, file, length, is_allocated } = prepared;
        let (number, length) = (*number, *length);
        assert!(number > self.newest_number, "segment numbers grow");
        let salt = self.options.salts.next();
        let header = segment::Header {
            number,
            length,
            salt,
            first_index,
            previous_number: self.active.as_ref().map_or(0, |active| active.number),
            previous: self.last,
        };
        file.write_at(&header.encode(), 0).map_err(|error| Error::io("write", path, error))?;
        file.sync_data().map_err(|error| Error::sync(path, error))?;
        self.newest_number = number;
        let view = SegmentView {
            number,
            path: path.clone(),
            file: Arc::clone(file),
            salt,
            first_index,
            next_index: first_index,
            end: HEADER_BYTES as u64,
            length,
            sparse_index: SparseIndex::default(),
        };
        let mut active = ActiveSegment::new(&view, self.last);
        if *is_allocated {
            active.filled_end = view.end;
        }
        self.active = Some(active);
        self.shared.lock().segments.push(view);
        Ok(())
    }

    /// Removes the active segment if it has no records. Called if the next record does not fit there: only full
    /// segments may have a successor.
    fn drop_empty_active(&mut self) -> Result<(), Error> {
        let Some(active) = self.active.as_ref().filter(|active| active.empty) else {
            return Ok(());
        };
        // The segment stays active until its removal is durable, because this step may be retried.
        self.remove_segments(std::slice::from_ref(&active.path))?;
        let mut state = self.shared.lock();
        state.segments.pop();
        let before = state.segments.last().cloned();
        drop(state);
        self.active = before.map(|view| ActiveSegment::new(&view, None));
        Ok(())
    }

    fn truncate(&mut self, after: Option<u64>) -> Result<(), Error> {
        self.state_file.save_truncation(Some(Truncation { after }))?;
        let views = self.shared.lock().segments.clone();
        let goes = |view: &SegmentView| after.is_none_or(|after| view.first_index > after);
        let (obsolete_views, mut remaining_views): (Vec<_>, Vec<_>) =
            views.into_iter().partition(goes);
        let paths: Vec<_> = obsolete_views.iter().map(|view| view.path.clone()).collect();
        self.remove_segments(&paths)?;
        let purged = self.state_file.purged().map(|purged| purged.position);
        self.last = purged;
        if let (Some(view), Some(after)) = (remaining_views.last_mut(), after) {
            if after + 1 < view.next_index {
                let end = reader::locate(view, after + 1)?;
                prepare::zero(&*view.file, &view.path, end, view.end)?;
                view.end = end;
                view.next_index = after + 1;
                view.sparse_index.truncate(after + 1);
            }
            self.last = Some(reader::last_position(view)?);
        }
        self.state_file.save_truncation(None)?;
        self.active = remaining_views.last().map(|view| ActiveSegment::new(view, None));
        self.shared.lock().segments = remaining_views;
        Ok(())
    }

    fn purge(&mut self, upto: Position) -> Result<(), Error> {
        let before = self.state_file.purged();
        if before.is_some_and(|before| before.position.index >= upto.index) {
            return Ok(());
        }
        let views = self.shared.lock().segments.clone();
        // The active segment is kept even if all its records are purged, because the next ones are written to it.
        let active = views.last().map_or(self.newest_number + 1, |view| view.number);
        let first_segment = views
            .iter()
            .find(|view| view.next_index > upto.index + 1)
            .map_or(active, |view| view.number);
        self.state_file.save_purged(PurgeMarker { position: upto, first_segment })?;
        self.remove_below(first_segment)
    }

    fn reset(&mut self, to: Position) -> Result<(), Error> {
        let first_segment = self.newest_number + 1;
        self.state_file.save_purged(PurgeMarker { position: to, first_segment })?;
        self.remove_below(first_segment)?;
        self.active = None;
        self.last = Some(to);
        Ok(())
    }

    fn remove_below(&mut self, first_segment: u64) -> Result<(), Error> {
        let mut state = self.shared.lock();
        let (obsolete_views, remaining_views) =
            state.segments.drain(..).partition(|view| view.number < first_segment);
        state.segments = remaining_views;
        drop(state);
        let obsolete_views: Vec<SegmentView> = obsolete_views;
        let paths: Vec<_> = obsolete_views.into_iter().map(|view| view.path).collect();
        self.remove_segments(&paths)
    }

    fn remove_segments(&self, paths: &[PathBuf]) -> Result<(), Error> {
        for path in paths {
            match self.files.remove_gradually(path) {
                // Removed by an earlier attempt, which ran out of space at a later step.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                removed => removed.map_err(|error| Error::io("remove", path, error))?,
            }
        }
        if paths.is_empty() {
            return Ok(());
        }
        self.files
            .sync_directory(&self.directory)
            .map_err(|error| Error::sync(&self.directory, error))
    }

    /// Executes queued purges ahead of their turn, if they only concern records on disk.
    fn purge_out_of_turn(&mut self) -> Result<(), Error> {
        let on_disk = self.last.map_or(0, |last| last.index);
        let mut at = 0;
        while at < self.pending.len() {
            match &self.pending[at] {
                Operation::Truncate { .. } | Operation::Reset { .. } => break,
                Operation::Purge { upto, .. } if upto.index <= on_disk => {
                    let upto = *upto;
                    self.purge(upto)?;
                    let operation = self.pending.remove(at).expect("just seen");
                    operation.complete(Ok(()));
                }
                _ => at += 1,
            }
        }
        Ok(())
    }

    fn complete_written(&self, run: &mut VecDeque<Operation>) {
        while let Some(operation) = run.pop_front_if(|operation| match operation {
            Operation::Append(append) => append.written == append.records.len(),
            _ => true,
        }) {
            self.discount_unflushed(&operation);
            operation.complete(Ok(()));
        }
    }
}

/// The state that opening a log passes to its flusher.
#[derive(Debug)]
pub(super) struct FlusherStart {
    pub(super) state_file: StateFile,
    /// The newest record on disk, or the purged position.
    pub(super) last: Option<Position>,
    /// The record before the last segment, according to its header.
    pub(super) active_previous: Option<Position>,
    /// The number of the newest segment ever begun, or one that must not be used again.
    pub(super) newest_number: u64,
}
