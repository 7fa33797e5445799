//! Builds the result of a search from pages, which arrive newest first.

use std::{collections::BTreeMap, ops::ControlFlow};

use jiff::Timestamp;
use rq_history::{
    Damaged, Filter, Note, Page, Shape, Viewer, Write, WriteId,
    document::{Gap, HistoryRequest, RowCounts, RowDocument, WriteDocument, WriteList},
    row::{Change, Side},
};

use crate::{
    landmarks::Landmarks,
    migration::{Migration, MigrationList},
};

/// The estimated memory of a value in a document, without its content.
const VALUE_BYTES: usize = 256;

/// Describes a write without its rows.
pub(crate) fn write_document(write: &Write, landmarks: &Landmarks) -> WriteDocument {
    let origin = write.origin.clone().unwrap_or_default();
    let mut tables = BTreeMap::<String, RowCounts>::new();
    for table in write.changed_tables() {
        let counts = tables.entry(table.name.clone()).or_default();
        counts.inserted += table.inserted;
        counts.updated += table.updated;
        counts.deleted += table.deleted;
    }
    WriteDocument {
        id: write.id,
        time: Timestamp::from_millisecond(write.time_ms).unwrap_or_default(),
        user: origin.named_user(),
        client: origin.client(),
        statements: write.statements.clone(),
        tables,
        requests: origin.queued_requests.max(1),
        notes: write.notes.iter().map(Note::predicate).collect(),
        undoes: write.undo.as_ref().map(|mark| mark.writes.clone()).unwrap_or_default(),
        undone_by: landmarks.undone_by.get(&write.id).copied(),
        cannot_undo: landmarks.obstacle(write, &[]).map(|obstacle| format!("the write {obstacle}")),
        rows: Vec::new(),
        more_rows: false,
        schema: Migration::new(&[(write, true)], &[]).describe(Side::After),
        migration: Vec::new(),
        lost: None,
    }
}

/// Receives the pages of a search, then each write of a page, then the rows of that write.
pub trait Visitor {
    /// Whether pages and writes arrive newest first. The rows of a write always arrive oldest first.
    const IS_BACKWARD: bool;

    /// Begins a page.
    fn page(&mut self, page: &Page);

    /// Begins a write, and returns whether its rows are needed. `Break` ends the search.
    fn write(&mut self, write: &Write) -> ControlFlow<(), bool>;

    /// Whether to read the next chunk of the last write, which has this many bytes.
    fn accepts_chunk(&mut self, _length: u64) -> bool {
        true
    }

    /// Receives encoded changes of the last write, and returns whether more are needed.
    ///
    /// # Errors
    /// The changes are malformed.
    fn rows(&mut self, write: &Write, bytes: &[u8]) -> Result<bool, Damaged>;
}

/// Collects what a backward search could not see.
#[derive(Debug, Default)]
pub(crate) struct Coverage {
    pub(crate) gaps: Vec<Gap>,
    writes_without_rows: u64,
    /// Whether the search has passed the start of the filter's period.
    is_before_period: bool,
}

impl Coverage {
    pub(crate) fn add(&mut self, page: &Page, filter: &Filter) {
        self.writes_without_rows += page.writes_without_rows;
        if page.newest_ms.zip(filter.until_ms).is_some_and(|(newest, until)| newest > until) {
            self.gaps.clear();
        }
        self.is_before_period |=
            page.oldest_ms.zip(filter.since_ms).is_some_and(|(oldest, since)| oldest < since);
        if page.is_gap && !self.is_before_period {
            match self.gaps.last_mut() {
                Some(gap) if gap.first == page.last + 1 => gap.first = page.first,
                _ => self.gaps.push(Gap { first: page.first, last: page.last }),
            }
        }
    }

    pub(crate) fn warnings(&self) -> Vec<String> {
        let mut warnings: Vec<_> = self.gaps.iter().map(Gap::to_string).collect();
        if self.writes_without_rows > 0 {
            warnings.push(format!(
                "writes without recorded rows, such as restores and commits on a mount, may match too (count: {})",
                self.writes_without_rows
            ));
        }
        warnings
    }
}

/// A search for a [`WriteList`].
#[derive(Debug)]
pub struct Listing {
    /// The filter with which to read the pages.
    pub filter: Filter,
    request: HistoryRequest,
    viewer: Viewer,
    landmarks: Landmarks,
    coverage: Coverage,
    shape: Option<Shape>,
    /// Present if only migrations are listed. The caller adds their losses to the finished list.
    pub migrations: Option<MigrationList>,
    list: WriteList,
    bytes: usize,
    /// The estimated memory of the list after which further rows and writes are omitted.
    bytes_max: usize,
}

impl Listing {
    /// Begins a search. `shape` is that of the write which the criteria name as `like`.
    pub fn new(
        request: HistoryRequest,
        shape: Option<Shape>,
        viewer: Viewer,
        bytes_max: usize,
    ) -> Self {
        let mut filter = Filter { row: request.row.clone(), ..request.criteria.filter() };
        let mut list = WriteList::default();
        if !viewer.sees_all {
            filter.since_ms = filter.since_ms.max(Some(viewer.own_writes_since_ms()));
            list.warnings.push(
                "without the permission backup, only your own writes of the last hour are visible"
                    .to_owned(),
            );
        }
        let (landmarks, coverage) = Default::default();
        let migrations = request.is_schema_only.then(|| MigrationList::new(&mut filter));
        Self {
            filter,
            request,
            viewer,
            landmarks,
            coverage,
            shape,
            migrations,
            list,
            bytes: 0,
            bytes_max,
        }
    }

    /// Ends the search.
    pub fn finish(mut self) -> WriteList {
        self.discard_false_match();
        self.list.warnings.extend(self.coverage.warnings());
        self.list.warnings.extend(self.shape.as_ref().and_then(Shape::warning));
        let vacuum = self.request.after.and(self.landmarks.vacuum);
        WriteList { gaps: self.coverage.gaps, vacuum, ..self.list }
    }

    /// Removes a large write that has turned out not to contain the requested row.
    fn discard_false_match(&mut self) {
        if self.filter.row.is_some() {
            self.list.writes.pop_if(|write| write.rows.is_empty() && !write.more_rows);
        }
    }
}

impl Visitor for Listing {
    const IS_BACKWARD: bool = true;

    fn page(&mut self, page: &Page) {
        self.landmarks.add(page);
        self.coverage.add(page, &self.filter);
    }

    fn write(&mut self, write: &Write) -> ControlFlow<(), bool> {
        self.discard_false_match();
        let is_too_new = self.request.criteria.before.is_some_and(|before| write.id >= before);
        if !self.viewer.may_see(write) {
            return ControlFlow::Continue(false);
        }
        if let Some(migrations) = &mut self.migrations {
            let is_wanted = migrations.add(write, self.list.writes.last().map(|last| last.id));
            let is_in_range = self.list.writes.len() < self.request.limit;
            if is_in_range && !is_wanted && migrations.may_hide_migration(write) {
                self.coverage.writes_without_rows += 1;
            }
            // The last listed write may be a part of a rebuild that began earlier.
            if self.list.more && migrations.has_context() {
                return ControlFlow::Break(());
            }
            if !is_wanted || self.list.more {
                return ControlFlow::Continue(false);
            }
        }
        if is_too_new || self.shape.as_mut().is_some_and(|shape| !shape.matches(write)) {
            return ControlFlow::Continue(false);
        }
        if self.list.writes.len() >= self.request.limit || self.bytes > self.bytes_max {
            self.list.more = true;
            return if self.migrations.is_some() {
                ControlFlow::Continue(false)
            } else {
                ControlFlow::Break(())
            };
        }
        let document = write_document(write, &self.landmarks);
        self.bytes +=
            document.statements.iter().chain(&document.schema).map(String::len).sum::<usize>()
                + write.schema_events.iter().map(prost::Message::encoded_len).sum::<usize>()
                + document.undoes.len() * size_of::<WriteId>()
                + (document.tables.len() + 4) * VALUE_BYTES;
        self.list.writes.push(document);
        ControlFlow::Continue(self.request.rows > 0 || self.filter.row.is_some())
    }

    fn accepts_chunk(&mut self, length: u64) -> bool {
        if length <= self.bytes_max as u64 {
            return true;
        }
        if let Some(document) = self.list.writes.last_mut() {
            document.more_rows = true;
            let warning =
                format!("write {} has rows that are too large to show or search", document.id);
            if self.list.warnings.last() != Some(&warning) {
                self.list.warnings.push(warning);
            }
        }
        false
    }

    fn rows(&mut self, write: &Write, mut bytes: &[u8]) -> Result<bool, Damaged> {
        let tables = write.described_tables()?;
        let Some(document) = self.list.writes.last_mut() else { return Ok(false) };
        while !bytes.is_empty() {
            let length = bytes.len();
            let change = Change::decode(&mut bytes, &tables)?;
            let table = &tables[change.table];
            // A dropped column is recorded even where it was NULL.
            if change.is_idle()
                || write.tables[change.table].is_index
                || !self.filter.matches_change(table, &change)
            {
                continue;
            }
            if document.rows.len() >= self.request.rows || self.bytes > self.bytes_max {
                document.more_rows = true;
                return Ok(false);
            }
            self.bytes += length - bytes.len() + change.cells.len() * VALUE_BYTES;
            document.rows.push(RowDocument::new(table, &change));
        }
        Ok(true)
    }
}

/// Finds the shape of the one write that a filter names.
#[derive(Debug)]
pub struct ShapeLookup {
    /// The permissions of the caller.
    pub viewer: Viewer,
    /// The shape, if the write has statements and the caller has access to it.
    pub shape: Option<Shape>,
}

impl Visitor for ShapeLookup {
    const IS_BACKWARD: bool = true;

    fn page(&mut self, _page: &Page) {}

    fn write(&mut self, write: &Write) -> ControlFlow<(), bool> {
        if !write.statements.is_empty()
            && (self.viewer.may_see(write) || self.viewer.may_undo(write))
        {
            self.shape = Some(Shape::of(write));
        }
        ControlFlow::Break(())
    }

    fn rows(&mut self, _write: &Write, _bytes: &[u8]) -> Result<bool, Damaged> {
        Ok(false)
    }
}
