//! Test harness: builds entries, and engines to apply them to.

use std::{io, path::Path, sync::Arc, time::Duration};

use rq_history::{Chunk, Write};
use rq_sql::{Column, End, Outcome, ResultSink, Rights, SinkError, Statement, ValueRef};
use rq_sqlite::{
    Applied, ApplyError, Budget, ChangeListener, Database, Entry, EntryId, EntryRequest,
    EntryTransaction, HistorySink, Image, LocalError, Maintenance, Mode, MountState, NEWEST_RULES,
    OpenError, Operation, Options, PageCommit, Query, QueryEnd, Settings, SpaceLimit,
    WriterOptions,
};
use rq_undo::plan::UndoEntry;
use tempfile::TempDir;

/// An owned form of `Operation`.
#[derive(Clone, Debug)]
pub(crate) enum Work {
    Blank,
    Membership(Vec<u8>),
    Batch(Vec<EntryRequest>),
    Maintenance(Maintenance),
    Pages(PageCommit),
    Mounts(MountState),
    Transaction(EntryTransaction),
    Group(Vec<EntryTransaction>),
    Undo(Box<UndoEntry>),
}

/// The outcomes of statements, without their rows.
#[derive(Debug, Default)]
pub(crate) struct Ends(Vec<End>);

impl ResultSink for Ends {
    fn columns(&mut self, _: &[Column]) {}

    fn row(&mut self, _: &[ValueRef<'_>]) -> Result<(), SinkError> {
        Ok(())
    }

    fn end(&mut self, end: End, _: Duration) {
        self.0.push(end);
    }

    fn reset(&mut self) {
        self.0.clear();
    }
}

/// An entry without its term and index.
#[derive(Clone, Debug)]
pub(crate) struct Item {
    pub(crate) clock_ms: i64,
    pub(crate) seed: [u8; 16],
    pub(crate) settings: Settings,
    pub(crate) rules: u32,
    pub(crate) space: Option<SpaceLimit>,
    pub(crate) work: Work,
}

impl Item {
    /// An entry with a fixed clock and no limits.
    pub(crate) fn new(work: Work) -> Self {
        let (clock_ms, seed) = (1_700_000_000_000, [7; 16]);
        Self { clock_ms, seed, settings: UNLIMITED, rules: NEWEST_RULES, space: None, work }
    }

    pub(crate) fn requests(requests: Vec<EntryRequest>) -> Self {
        Self::new(Work::Batch(requests))
    }

    /// Builds the entry for an index; the term changes occasionally.
    fn at(&self, index: u64) -> Entry<'_> {
        Entry {
            id: EntryId { term: 1 + index / 100, index },
            clock_ms: self.clock_ms,
            seed: self.seed,
            settings: self.settings,
            rules: self.rules,
            extensions: &[],
            floors: &[],
            space: self.space.as_ref(),
            operation: match &self.work {
                Work::Group(members) => Operation::Group(members),
                Work::Transaction(transaction) => Operation::Transaction(transaction),
                Work::Undo(undo) => Operation::Undo(undo),
                Work::Blank => Operation::Blank,
                Work::Membership(bytes) => Operation::Membership(bytes),
                Work::Batch(requests) => Operation::Batch(requests),
                Work::Maintenance(maintenance) => Operation::Maintenance(maintenance),
                Work::Pages(commit) => Operation::Pages(commit),
                Work::Mounts(state) => Operation::Mounts(state),
            },
        }
    }
}

pub(crate) const UNLIMITED: Settings =
    Settings { foreign_keys: false, budget: Budget { steps: 0, pages: 0, memory: 0 } };

/// Has the history recorded in small chunks, and keeps nothing. Recording must change no page and no result.
#[derive(Debug)]
struct DiscardingSink;

impl HistorySink for DiscardingSink {
    fn accepts(&self, _application_id: u32) -> bool {
        true
    }

    fn chunk_bytes(&self) -> usize {
        256
    }

    fn store_chunk(
        &self,
        _request: usize,
        offset: u64,
        changes: &[&[u8]],
    ) -> io::Result<Option<Chunk>> {
        let length = changes.iter().map(|slice| slice.len() as u64).sum();
        Ok(Some(Chunk { start: offset, end: offset + length, length }))
    }

    fn store_writes(&self, _writes: Vec<Write>) {}
}

/// A database in a directory of its own, with the index of the next entry.
pub(crate) struct Engine {
    directory: TempDir,
    parts: Option<Database>,
    pub(crate) next_index: u64,
    options: WriterOptions,
    listener: Option<Arc<dyn ChangeListener>>,
}

impl Engine {
    pub(crate) fn new() -> Self {
        Self::with(WriterOptions::default())
    }

    pub(crate) fn with(options: WriterOptions) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let mut engine = Self { directory, parts: None, next_index: 1, options, listener: None };
        engine.reopen();
        engine
    }

    /// Opens an engine on an empty database that `create` has made, with any page size.
    pub(crate) fn with_file(create: impl FnOnce(&Path)) -> Self {
        // The first use of SQLite in this process must be an engine's.
        let mut engine = Self::new();
        engine.close();
        engine.directory = tempfile::tempdir().unwrap();
        create(&engine.database_options().path);
        engine.reopen();
        engine
    }

    pub(crate) fn database_options(&self) -> Options {
        let path = self.directory.path();
        let options = Options::new(path.join("db.sqlite"), path.join("scratch"));
        Options { listener: self.listener.clone(), ..options }
    }

    /// Tells `listener` which rows are changed from now on, and turns on the recording of the history.
    pub(crate) fn tell(&mut self, listener: Arc<dyn ChangeListener>) {
        self.listener = Some(listener);
        self.reopen();
    }

    /// Closes the database and opens it again.
    pub(crate) fn reopen(&mut self) {
        self.reopen_with(&self.database_options());
    }

    pub(crate) fn reopen_with(&mut self, options: &Options) {
        self.try_reopen_with(options).unwrap();
    }

    pub(crate) fn try_reopen_with(&mut self, options: &Options) -> Result<(), OpenError> {
        self.close();
        let mut parts = Database::open(options, self.options)?;
        if self.listener.is_some() {
            parts.writer.set_history(Some(Arc::new(DiscardingSink)));
        }
        self.next_index = parts.writer.applied().map_or(1, |id| id.index + 1);
        self.parts = Some(parts);
        Ok(())
    }

    pub(crate) fn close(&mut self) {
        self.parts = None;
    }

    pub(crate) fn parts(&mut self) -> &mut Database {
        self.parts.as_mut().unwrap()
    }

    pub(crate) fn try_apply(
        &mut self,
        item: &Item,
        wants_results: bool,
    ) -> Result<Applied, ApplyError> {
        let entry = item.at(self.next_index);
        let applied = self.parts().writer.apply(&entry, wants_results)?;
        self.next_index += 1;
        Ok(applied)
    }

    pub(crate) fn apply(&mut self, item: &Item) -> Applied {
        self.try_apply(item, true).unwrap()
    }

    /// Applies an entry of one request and returns its outcomes.
    pub(crate) fn run(&mut self, request: EntryRequest) -> Vec<Outcome> {
        let mut applied = self.apply(&Item::requests(vec![request]));
        let outcome = applied.requests.remove(0);
        assert_eq!(outcome.error, None);
        outcome.results.into_iter().map(|result| result.outcome).collect()
    }

    /// Runs statements on a reader, and returns their outcomes.
    pub(crate) fn read(&mut self, texts: &[&str]) -> Vec<End> {
        let statements: Vec<Statement> = texts.iter().map(|sql| Statement::new(*sql)).collect();
        let query = Query::new(&statements, &Rights::Unrestricted);
        let mut ends = Ends::default();
        let end = self.parts().readers.query(&query, &mut ends).unwrap();
        assert_eq!(end, QueryEnd::Done);
        ends.0
    }

    /// Applies statements that must succeed.
    pub(crate) fn execute(&mut self, statements: &[&str]) {
        for outcome in self.run(execute(statements)) {
            assert!(!matches!(outcome, Outcome::Error(_)), "{statements:?}: {outcome:?}");
        }
    }

    pub(crate) fn image(&mut self) -> Image {
        self.parts().checkpointer.image().unwrap()
    }

    /// Checkpoints the whole WAL, if that is possible now.
    pub(crate) fn checkpoint(&mut self) {
        self.try_checkpoint().unwrap();
    }

    pub(crate) fn try_checkpoint(&mut self) -> Result<(), LocalError> {
        let parts = self.parts();
        parts.checkpointer.backfill()?;
        parts.writer.finish_checkpoint(u64::MAX)?;
        Ok(())
    }
}

pub(crate) fn execute(statements: &[&str]) -> EntryRequest {
    EntryRequest {
        mode: Mode::Execute,
        transaction: false,
        statements: statements.iter().map(|sql| Statement::new(*sql)).collect(),
    }
}

pub(crate) fn transaction(statements: &[&str]) -> EntryRequest {
    EntryRequest { transaction: true, ..execute(statements) }
}

pub(crate) fn unified(statements: &[&str]) -> EntryRequest {
    EntryRequest { mode: Mode::Unified, ..execute(statements) }
}
