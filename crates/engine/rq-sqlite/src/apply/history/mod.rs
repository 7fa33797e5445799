//! Records the changes of each request for the history of writes. The hook of `changes` feeds the recorder.
//!
//! Recording never fails a statement. After a failure, the sink receives nothing for the entry, and so has a gap.

pub(crate) mod catalog;
pub(crate) mod in_place;
pub(crate) mod pending;
pub(crate) mod scan;
pub(crate) mod schema_watch;

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::{CStr, CString, c_int},
    fmt, io,
    sync::Arc,
};

use bytes::Bytes;
use rq_history::{
    Chunk, CopySource, Note, NoteKind, SchemaEvent, Write,
    row::{Cell, Change, Column, Operation, Side, Table},
};
use rq_sql::ValueRef;

use self::{
    catalog::{Catalog, ColumnSource, Layout, TableKind},
    pending::{Mark, PendingWrite},
};
use super::facts::Assignment;

/// How many chunks' worth of rows the finished requests of an entry may keep in memory.
const BUFFERED_CHUNKS_MAX: usize = 8;

/// Stores the history of one entry. An entry can be run several times, and only the last attempt counts.
pub trait HistorySink: fmt::Debug + Send + Sync {
    /// Whether a database with this application ID has a history. Called at the start and the end of each attempt.
    fn accepts(&self, application_id: u32) -> bool;

    /// The size from which the changes of a request are passed to [`Self::store_chunk`].
    fn chunk_bytes(&self) -> usize;

    /// Writes changes, given as consecutive slices, at an offset of the request's file. Returns `None` if the write is
    /// too large to be kept.
    ///
    /// # Errors
    /// The file cannot be written.
    fn store_chunk(
        &self,
        request: usize,
        offset: u64,
        changes: &[&[u8]],
    ) -> io::Result<Option<Chunk>>;

    /// Receives the effects of the requests just before the commit, unless recording has failed. The sink adds the
    /// index, the time, the origins and the statements.
    fn store_writes(&self, writes: Vec<Write>);
}

#[derive(Debug)]
struct RecordedTable {
    layout: Layout,
    description: Bytes,
    /// See [`rq_history::TableChanges::is_dropped_column`].
    is_dropped_column: bool,
}

/// What the recorder does when the hook names a table.
#[derive(Debug)]
enum Treatment {
    Record(Arc<RecordedTable>),
    Note(Note),
    Ignore,
}

/// Collects the writes of the entry that is being applied.
#[derive(Debug, Default)]
pub(crate) struct HistoryRecorder {
    sink: Option<Arc<dyn HistorySink>>,
    /// A cache by the name of the table.
    treatments: BTreeMap<CString, Treatment>,
    /// See [`Self::expect_schema`].
    schema_version: Option<u32>,
    finished: Vec<Write>,
    /// The size of the rows in `finished`.
    buffered_bytes: usize,
    current: PendingWrite,
    /// The assignments of the running statement.
    assignments: Option<Arc<BTreeSet<Assignment>>>,
    /// Their columns in each table that it has updated so far, within or outside triggers.
    assigned_columns: Vec<(Arc<RecordedTable>, bool, Arc<[u32]>)>,
    has_failed: bool,
}

impl HistoryRecorder {
    /// Discards what is recorded, and records for `sink` from now on.
    pub(crate) fn restart(&mut self, sink: Option<Arc<dyn HistorySink>>) {
        *self = Self { sink, treatments: std::mem::take(&mut self.treatments), ..Self::default() };
    }

    pub(crate) fn is_on(&self) -> bool {
        self.sink.is_some() && !self.has_failed
    }

    pub(crate) fn fail(&mut self) {
        self.has_failed = true;
    }

    pub(crate) fn forget_schema(&mut self) {
        self.treatments.clear();
        self.schema_version = None;
    }

    /// Forgets the schema, unless the last call has named the same version.
    pub(crate) fn expect_schema(&mut self, version: Option<u32>) {
        if version.is_none() || version != self.schema_version {
            self.treatments.clear();
        }
        self.schema_version = version;
    }

    /// Says which columns the next statement assigns.
    pub(crate) fn expect_assignments(&mut self, assignments: Option<Arc<BTreeSet<Assignment>>>) {
        self.assignments = assignments;
        self.assigned_columns.clear();
    }

    /// Ends the previous request, and attributes further changes to the request with this number.
    pub(crate) fn begin_request(&mut self, number: usize) {
        let Some(sink) = &self.sink else { return };
        let mut previous = std::mem::replace(&mut self.current, PendingWrite::new(number));
        if self.buffered_bytes > BUFFERED_CHUNKS_MAX * sink.chunk_bytes()
            && previous.buffer.len() > 4096
        {
            self.has_failed |= previous.store_buffer(&**sink, &[]).is_err();
        }
        self.buffered_bytes += previous.buffer.len();
        self.finished.extend(previous.finish());
    }

    /// Passes the writes to the sink, and stops recording.
    pub(crate) fn finish(&mut self, application_id: u32) {
        self.begin_request(0);
        if let Some(sink) =
            self.sink.take().filter(|sink| sink.accepts(application_id) && !self.has_failed)
        {
            sink.store_writes(std::mem::take(&mut self.finished));
        }
    }

    pub(crate) fn mark(&mut self) -> Mark {
        self.current.mark()
    }

    pub(crate) fn roll_back_to(&mut self, mark: Mark) {
        self.current.roll_back_to(mark);
    }

    pub(crate) fn add_note(&mut self, note: Note) {
        self.current.add_note(note);
    }

    fn accepts_events(&self) -> bool {
        self.current.accepts_events()
    }

    fn add_event(&mut self, event: SchemaEvent) {
        self.current.add_event(event);
    }

    /// Records which table the one that was just created replaces.
    pub(crate) fn set_copy_source(&mut self, source: &CopySource) {
        if let Some(event) = self.current.events.last_mut() {
            event.source = Some(source.clone());
        }
    }

    /// Records that the last event has changed no constraint, unlike an `ALTER TABLE` that keeps all columns.
    pub(crate) fn mark_as_respelling(&mut self) {
        if let Some(event) = self.current.events.last_mut()
            && event.table_before == event.table_after
        {
            (event.table_before, event.table_after) = (None, None);
        }
    }

    /// Records that a table is about to be written, and returns whether its rows are wanted.
    pub(crate) fn touch(&mut self, catalog: Catalog<'_>, name: &CStr) -> bool {
        self.table(catalog, name).is_some()
    }

    /// Records a changed row. `read` returns a column, or the row ID for `None`; it fails if memory runs out.
    pub(crate) fn add_row<'a>(
        &mut self,
        catalog: Catalog<'_>,
        name: &CStr,
        operation: Operation,
        is_in_trigger: bool,
        read: impl Fn(Option<c_int>, Side) -> Option<ValueRef<'a>>,
    ) {
        let Some(recorded) = self.table(catalog, name) else { return };
        let position = self.current.count(&recorded, operation);
        if self.current.is_too_large {
            return;
        }
        let Layout { table, sources, .. } = &recorded.layout;
        let mut change =
            Change { table: position, operation, cells: Vec::with_capacity(sources.len()) };
        for (column, source) in sources.iter().enumerate() {
            let before = read(
                source.number,
                if operation == Operation::Insert { Side::After } else { Side::Before },
            );
            let after = if operation == Operation::Update {
                read(source.number, Side::After)
            } else {
                before
            };
            let Some((before, after)) = before.zip(after) else { return self.fail() };
            change.cells.push(Cell { column, before, after });
        }
        if operation == Operation::Delete && recorded.layout.is_full_text {
            // This may be the first half of an update. A trigger only copies the assignments of another table.
            let assigned = self.assigned_columns(&recorded, false);
            change.table = self.current.position(&recorded, &assigned);
        } else if operation == Operation::Update {
            // An undo must know of a later assignment, even if that has left the value as it was.
            let assigned = self.assigned_columns(&recorded, is_in_trigger);
            let is_idle = change.is_idle();
            if assigned.iter().any(|column| !change.cells[*column as usize].differs()) {
                change.table = self.current.position(&recorded, &assigned);
            } else if is_idle {
                return;
            }

            if is_idle || !table.is_keyed_by_rowid(&change) {
                let is_composite = |cell: &Cell<'_>| sources[cell.column].is_in_composite_key;
                let changes_composite =
                    change.cells.iter().any(|cell| is_composite(cell) && cell.differs());
                change.cells.retain(|cell| {
                    table.identifies_rows(cell.column)
                        || cell.differs()
                        || (changes_composite && is_composite(cell))
                });
            }
        }
        if let Some(sink) = self.sink.as_deref() {
            self.has_failed |= self.current.add_change(sink, &change).is_err();
        }
    }

    /// The positions of the columns that the running statement, or else any of its triggers, assigns in a table.
    fn assigned_columns(
        &mut self,
        recorded: &Arc<RecordedTable>,
        is_in_trigger: bool,
    ) -> Arc<[u32]> {
        let mut known = self.assigned_columns.iter();
        if let Some((.., columns)) = known
            .find(|(table, nested, _)| Arc::ptr_eq(table, recorded) && *nested == is_in_trigger)
        {
            return Arc::clone(columns);
        }

        let table = &recorded.layout.table;
        let assignments = self.assignments.iter().flat_map(|assignments| assignments.iter());
        let columns: Arc<[u32]> = assignments
            .filter(|it| it.is_in_trigger == is_in_trigger && it.table == table.name)
            .filter_map(|it| table.column(&it.column)?.try_into().ok())
            .collect();
        self.assigned_columns.push((Arc::clone(recorded), is_in_trigger, Arc::clone(&columns)));
        columns
    }

    fn table(&mut self, catalog: Catalog<'_>, name: &CStr) -> Option<Arc<RecordedTable>> {
        if !self.is_on() {
            return None;
        }
        let treatment = match self.treatments.get(name) {
            Some(treatment) => treatment,
            None => self
                .treatments
                .entry(name.to_owned())
                .or_insert(treatment(catalog, &name.to_string_lossy())),
        };
        match treatment {
            Treatment::Record(table) => return Some(Arc::clone(table)),
            Treatment::Note(note) => self.current.add_note(note.clone()),
            Treatment::Ignore => {}
        }
        None
    }
}

fn treatment(catalog: Catalog<'_>, name: &str) -> Treatment {
    let layout = match catalog.kind(name) {
        TableKind::Ordinary(layout) => layout,
        TableKind::Shadow => {
            match name.rsplit_once('_').map(|(owner, suffix)| (catalog.kind(owner), suffix)) {
                Some((TableKind::FullText(layout), "content")) => layout,
                Some((TableKind::ExternalIndex(index), "docsize")) => Layout {
                    table: Table {
                        name: index.name,
                        columns: vec![Column::default()],
                        primary_key: vec![0],
                        has_hidden_rowid: false,
                    },
                    sources: vec![ColumnSource::default()],
                    is_index: true,
                    is_full_text: false,
                },
                _ => return Treatment::Ignore,
            }
        }
        // The hook reports the schema table only if a client writes it directly.
        TableKind::Internal if name == "sqlite_master" => {
            return Treatment::Note(Note::new(NoteKind::Unknown, ""));
        }
        TableKind::Internal | TableKind::FullText(_) | TableKind::ExternalIndex(_) => {
            return Treatment::Ignore;
        }
        TableKind::Unrecordable => {
            return Treatment::Note(Note::new(NoteKind::TableUnrecorded, name));
        }
    };
    Treatment::Record(Arc::new(RecordedTable {
        description: layout.table.description(),
        layout,
        is_dropped_column: false,
    }))
}
