//! Appends the entries that the applier applies.

use std::{
    collections::btree_map,
    io,
    sync::{Arc, atomic::Ordering},
};

use prost::Message as _;
use rq_history::{Chunk, Note, NoteKind, Write, WriteId, shorten_statements};
use rq_mount_protocol::directory::APPLICATION_ID;
use rq_sqlite::{Entry, EntryId, HistorySink, Maintenance, Operation};
use rq_sync::lock;

use super::{
    History, Journal, Segment, State,
    format::{self, Frame},
};
use crate::base::command::Command;

/// The size at which a journal is closed, and the size of a chunk. Both are smaller under a low limit.
const JOURNAL_BYTES: u64 = 2 << 20;
const CHUNK_BYTES: u64 = 1 << 20;

/// Receives the writes of an entry that runs SQL.
#[derive(Debug)]
struct EntrySink {
    history: Arc<History>,
    id: EntryId,
    command: Arc<Command>,
}

impl History {
    /// Begins an entry. Returns the sink for its rows, or records an entry without rows at once.
    pub(crate) fn begin_entry(
        self: &Arc<Self>,
        entry: &Entry<'_>,
        command: Option<&Arc<Command>>,
    ) -> Option<Arc<dyn HistorySink>> {
        if !self.is_enabled() {
            return None;
        }
        let kind = match entry.operation {
            Operation::Batch(_)
            | Operation::Transaction(_)
            | Operation::Group(_)
            | Operation::Undo(_) => {
                let command = Arc::clone(command?);
                return Some(Arc::new(EntrySink {
                    history: Arc::clone(self),
                    id: entry.id,
                    command,
                }));
            }
            Operation::Maintenance(Maintenance::Vacuum { .. }) => Some(NoteKind::Vacuum),
            Operation::Pages(commit) => {
                (commit.base.checked_add(1) == Some(entry.id.index)).then_some(NoteKind::Mount)
            }
            Operation::Blank
            | Operation::Membership(_)
            | Operation::Mounts(_)
            | Operation::Zone(_)
            | Operation::Maintenance(_) => None,
        };
        let write =
            kind.zip(command).map(|(kind, command)| write_without_rows(entry.id, command, kind));
        self.append(entry.id.index, write.as_slice());
        None
    }

    /// Begins an entry that is not recorded. Earlier records are removed if they hold no write,
    /// because they would make erased or expired writes appear as a gap.
    pub(crate) fn skip_entry(&self) {
        let is_blank = |segment: &Segment| segment.last.is_some() && segment.oldest_ms.is_none();
        if lock(&self.state).segments.values().all(is_blank) {
            self.discard();
        }
    }

    /// Begins an entry that replaces the database with a loaded file.
    pub(crate) fn begin_load(&self, id: EntryId, command: &Command) {
        let is_script = command.origin(0).is_some_and(|origin| origin.is_script);
        let kind = if is_script { NoteKind::Script } else { NoteKind::Restore };
        self.append(id.index, &[write_without_rows(id, command, kind)]);
    }

    /// Records that the database now holds the entries up to `index`. Those that were not appended are a gap.
    pub(crate) fn commit(&self, index: u64) {
        let state = &mut *lock(&self.state);
        state.applied = index;
        if let Some(mut journal) = state.journal.take() {
            if let Some((length, large_writes)) =
                journal.pending.take().filter(|_| journal.next_index == index)
            {
                journal.length += length;
                journal.next_index += 1;
                let segment = state.segments.entry(journal.first).or_default();
                segment.bytes = journal.length;
                segment.last = Some(index);
                let has_capacity =
                    large_writes.is_empty() && journal.length < self.share_of_limit(JOURNAL_BYTES);
                state.journal = has_capacity.then_some(journal);
                state.large_writes.extend(large_writes);
                self.has_warned.store(false, Ordering::Relaxed);
            } else if let Err(error) = journal.file.set_length(journal.length) {
                self.warn(&error);
            }
        }
        for (id, file) in std::mem::take(&mut state.open_files) {
            match state.large_writes.get(&id) {
                // Chunks that were rolled back may follow.
                Some(length) => drop(file.set_length(*length)),
                None => self.remove(&self.path(id, "rows")),
            }
        }
    }

    /// A size that is small against the limit, because files are removed whole.
    fn share_of_limit(&self, bytes_max: u64) -> u64 {
        (self.limit.load(Ordering::Relaxed) / 16).clamp(1024, bytes_max)
    }

    fn append(&self, index: u64, writes: &[Write]) {
        let mut state = lock(&self.state);
        state.forget_attempt();
        if self.limit.load(Ordering::Relaxed) > 0
            && let Err(error) = self.write_frame(&mut state, index, writes)
        {
            // The next maintenance sets the limit again.
            self.limit.store(0, Ordering::Relaxed);
            self.warn(&error);
        }
    }

    fn write_frame(&self, state: &mut State, index: u64, writes: &[Write]) -> io::Result<()> {
        let journal = match &mut state.journal {
            Some(journal) if journal.next_index == index => journal,
            slot => {
                let file = self.create(&self.path(index, "journal"))?;
                state.segments.insert(index, Segment::default());
                slot.insert(Journal {
                    file,
                    first: index,
                    next_index: index,
                    length: 0,
                    pending: None,
                })
            }
        };
        let mut payload = Vec::with_capacity(512 * writes.len());
        for write in writes {
            write.encode_length_delimited(&mut payload)?;
        }
        let frame = Frame::encode(index, &payload)?;
        journal.file.write_at(&frame, journal.length)?;
        if let Some(write) = writes.first() {
            state.segments.entry(journal.first).or_default().oldest_ms.get_or_insert(write.time_ms);
        }
        let large_writes =
            writes.iter().filter_map(|write| Some((write.id, write.chunks.last()?.end)));
        journal.pending = Some((frame.len() as u64, large_writes.collect()));
        Ok(())
    }

    fn write_chunk(
        &self,
        id: WriteId,
        offset: u64,
        changes: &[&[u8]],
    ) -> io::Result<Option<Chunk>> {
        let file = match lock(&self.state).open_files.entry(id) {
            btree_map::Entry::Occupied(entry) => Arc::clone(entry.get()),
            btree_map::Entry::Vacant(entry) => {
                Arc::clone(entry.insert(self.create(&self.path(id, "rows"))?))
            }
        };
        format::write_chunk(&*file, offset, self.limit.load(Ordering::Relaxed) / 2, changes)
    }
}

impl State {
    /// Discards the frame of an attempt that was not committed.
    fn forget_attempt(&mut self) {
        if let Some(journal) = &mut self.journal {
            journal.pending = None;
        }
    }
}

impl HistorySink for EntrySink {
    fn accepts(&self, application_id: u32) -> bool {
        lock(&self.history.state).forget_attempt();
        self.history.stores_directories.store(application_id == APPLICATION_ID, Ordering::Relaxed);
        application_id != APPLICATION_ID && self.history.limit.load(Ordering::Relaxed) > 0
    }

    fn chunk_bytes(&self) -> usize {
        usize::try_from(self.history.share_of_limit(CHUNK_BYTES)).unwrap_or(usize::MAX)
    }

    fn store_chunk(
        &self,
        request: usize,
        offset: u64,
        changes: &[&[u8]],
    ) -> io::Result<Option<Chunk>> {
        let id = WriteId::of_request(self.id.index, request);
        self.history.write_chunk(id, offset, changes).inspect_err(|error| self.history.warn(error))
    }

    fn store_writes(&self, mut writes: Vec<Write>) {
        for write in &mut writes {
            complete(write, self.id, &self.command);
            self.history.emit_schema_changes(write);
        }
        self.history.append(self.id.index, &writes);
    }
}

fn write_without_rows(id: EntryId, command: &Command, kind: NoteKind) -> Write {
    let mut write = Write {
        id: WriteId::of_request(id.index, 0),
        notes: vec![Note::new(kind, "")],
        ..Write::default()
    };
    complete(&mut write, id, command);
    write
}

/// Adds what the log entry says about a write.
fn complete(write: &mut Write, id: EntryId, command: &Command) {
    let request = usize::try_from(write.id.position - 1).unwrap_or_default();
    write.id.index = id.index;
    write.time_ms = command.clock_ms();
    write.origin = command.origin(request).cloned();
    match command.entry(id).operation {
        operation if let Some(chain) = operation.chain() => {
            let strings = chain.link(request).into_iter().flatten();
            write.statements = shorten_statements(strings.map(|string| string.sql.as_str()));
        }
        Operation::Batch(requests) => {
            let statements =
                requests.get(request).into_iter().flat_map(|request| &request.statements);
            write.statements =
                shorten_statements(statements.map(|statement| statement.sql.as_str()));
        }
        operation @ (Operation::Transaction(_) | Operation::Group(_)) => {
            let transaction = operation.transactions().get(request);
            let steps = transaction.into_iter().flat_map(|transaction| &transaction.steps);
            write.statements =
                shorten_statements(steps.map(|(step, _)| step.statement.sql.as_str()));
        }
        Operation::Maintenance(_) => write.statements.push(command.excerpt()),
        Operation::Undo(undo) => write.undo = Some(undo.mark.clone()),
        Operation::Blank
        | Operation::Membership(_)
        | Operation::Pages(_)
        | Operation::Mounts(_)
        | Operation::Zone(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::Mutex, time::Duration};

    use rq_storage::{FaultFiles, FaultHook, OperationKind, Verdict};

    use super::*;
    use crate::{base::free_space::DiskGauge, base::options::Recording};

    /// The extensions of the files that were synced, in order.
    #[derive(Default)]
    struct SyncLog(Mutex<Vec<String>>);

    impl FaultHook for SyncLog {
        fn before(&self, operation: &rq_storage::Operation<'_>) -> Verdict {
            if operation.kind == OperationKind::Sync {
                lock(&self.0).push(operation.path.extension().unwrap().display().to_string());
            }
            Verdict::Proceed
        }
    }

    #[test]
    fn the_rows_of_a_large_write_are_synced_before_their_segment() {
        let directory = tempfile::tempdir().unwrap();
        let syncs = Arc::new(SyncLog::default());
        let files = Arc::new(FaultFiles::new(Arc::clone(&syncs) as _));
        let options = Recording { history_keep: Duration::from_secs(10), ..Recording::default() };
        let history = History::new(files, directory.path(), options, DiskGauge::unlimited());
        history.resume(1, 0);
        let id = WriteId::of_request(1, 0);
        let chunk = history.write_chunk(id, 0, &[b"rows"]).unwrap().unwrap();
        history.append(1, &[Write { id, chunks: vec![chunk], ..Write::default() }]);
        history.commit(1);
        assert!(lock(&syncs.0).is_empty(), "a write does not wait for the history");
        history.maintain(0);
        assert!(history.path(1, "segment").exists());
        assert_eq!(*lock(&syncs.0), ["rows", "partial"]);
    }
}
