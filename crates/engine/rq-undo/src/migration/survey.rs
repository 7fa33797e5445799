//! Collects the writes that change the schema, and finds those that belong to one migration.
//!
//! Some tools send each statement of a migration alone, between the application's writes.

use std::{
    collections::BTreeSet,
    ops::{ControlFlow, RangeInclusive},
};

use prost::Message as _;
use rq_history::{Damaged, Filter, NoteKind, Page, SchemaEvent, Write, WriteId};
use rq_sql::{
    classify::begins_with, export::has_keyword, schema::is_migration_journal, split::statements,
};

use super::{
    definitions::mentioned_names,
    instances::{Instances, Occasion},
};
use crate::listing::Visitor;

/// How far from the chosen writes the other parts of a rebuild are searched.
const NEARBY_ENTRIES: u64 = 100_000;
const NEARBY_MS: i64 = 60 * 60 * 1000;
/// The longest pause between two statements of a tool.
const PAUSE_MS: i64 = 30_000;
/// The estimated memory of a write and its analysis, as a multiple of its encoded size.
const MEMORY_FACTOR: usize = 8;

/// A forward search for the writes that could be parts of migrations.
#[derive(Debug)]
pub struct Survey {
    /// The filter with which to read the pages.
    pub filter: Filter,
    /// The log entries to read.
    pub range: RangeInclusive<u64>,
    /// The writes without their rows, oldest first.
    pub(crate) writes: Vec<Write>,
    /// The entry of the first chosen write.
    first_chosen: u64,
    /// The writes after which their sender went on to ordinary work.
    followed_by_other_work: BTreeSet<WriteId>,
    /// The columns that have been added since the last migration that is known to have ended.
    added_columns: BTreeSet<String>,
    /// `None` if the writes exceed the memory.
    pub(crate) free_bytes: Option<usize>,
}

impl Survey {
    /// Begins a search of `range`. With the `period` of the chosen writes, the search includes
    /// their neighbours.
    pub(crate) fn new(
        mut range: RangeInclusive<u64>,
        period: Option<(i64, i64)>,
        memory_bytes_max: usize,
    ) -> Self {
        let first_chosen = *range.start();
        let mut filter = Filter { includes_notes: true, ..Filter::default() };
        if let Some((first_ms, last_ms)) = period {
            range = range.start().saturating_sub(NEARBY_ENTRIES).max(1)..=*range.end();
            filter.since_ms = Some(first_ms - NEARBY_MS);
            filter.until_ms = Some(last_ms + NEARBY_MS);
        } else {
            filter.min_rows = u64::MAX;
        }
        Self {
            filter,
            range,
            first_chosen,
            writes: Vec::new(),
            followed_by_other_work: BTreeSet::new(),
            added_columns: BTreeSet::new(),
            free_bytes: Some(memory_bytes_max),
        }
    }

    /// The other single statements that the sender of the chosen writes has sent in one go with
    /// them. A write to a tool's journal ends a migration.
    pub(crate) fn neighbours(
        &self,
        writes: &[&Write],
        chosen: &BTreeSet<WriteId>,
    ) -> BTreeSet<WriteId> {
        let Some(first) = writes.iter().find(|write| chosen.contains(&write.id)) else {
            return BTreeSet::new();
        };
        let own: Vec<_> = writes.iter().filter(|write| write.origin == first.origin).collect();
        let runs = own.chunk_by(|earlier, later| {
            is_single_statement(earlier)
                && is_single_statement(later)
                && !writes_journal(earlier)
                && later.time_ms - earlier.time_ms <= PAUSE_MS
                && (earlier.id >= first.id || !self.followed_by_other_work.contains(&earlier.id))
        });
        let chosen_writes = writes.iter().filter(|write| chosen.contains(&write.id));
        let tables: BTreeSet<_> = chosen_writes.flat_map(|write| write.table_names()).collect();
        let (mut neighbours, mut follows_journal) = (BTreeSet::new(), false);
        for run in runs {
            let ends_in_journal = run.last().is_some_and(|write| writes_journal(write));
            // Without a journal to mark the bounds, only the tables suggest a connection.
            let is_related = |write: &Write| {
                let shares_table = write.table_names().any(|name| tables.contains(name));
                if write.id > first.id {
                    return ends_in_journal || shares_table;
                }
                let creates_table = |event: &SchemaEvent| {
                    event.table_before.is_none() && event.table_after.is_some()
                };
                (follows_journal && ends_in_journal)
                    || (shares_table && !write.schema_events.iter().any(creates_table))
            };
            if run.iter().any(|write| chosen.contains(&write.id)) {
                // Rows that precede all changes of the schema are no copy and no backfill.
                let related = run.iter().filter(|write| is_related(write));
                let related =
                    related.skip_while(|write| write.id < first.id && !write.changes_schema());
                neighbours.extend(related.map(|write| write.id));
            }
            follows_journal = ends_in_journal;
        }
        &neighbours - chosen
    }

    /// Whether a write seems to fill a new column.
    fn is_backfill(&self, write: &Write) -> bool {
        let is_backfill = |sql: &str| {
            begins_with(sql, &["update"])
                && (!has_keyword(sql, "WHERE") || write.row_count() > 1)
                && !mentioned_names(sql).is_disjoint(&self.added_columns)
        };
        !self.added_columns.is_empty() && main_statements(write).any(is_backfill)
    }

    /// Whether a write copies rows into a table that its sender has just created.
    fn fills_new_table(&self, write: &Write) -> bool {
        let recent = self.writes.iter().rev().take(20).flat_map(|earlier| &earlier.schema_events);
        let mut created = recent.filter(|event| event.table_before.is_none());
        let is_filled = |name: &str| write.changed_tables().any(|table| table.name == name);
        created.any(|event| event.table_after.as_ref().is_some_and(|table| is_filled(&table.name)))
            && copies_rows(write)
    }
}

impl Visitor for Survey {
    const IS_BACKWARD: bool = false;

    fn page(&mut self, _page: &Page) {}

    fn write(&mut self, write: &Write) -> ControlFlow<(), bool> {
        // The tables before a restore or a script may be other ones.
        let replaces_tables = write.has_note(NoteKind::Restore) || write.has_note(NoteKind::Script);
        if replaces_tables && write.id.index < self.first_chosen {
            self.writes.clear();
        }
        let last = self.writes.last().filter(|last| last.origin == write.origin);
        if write.changes_schema()
            || writes_journal(write)
            || self.fills_new_table(write)
            || (last.is_some() && self.is_backfill(write))
        {
            let added = write.schema_events.iter().filter_map(|event| event.added_column());
            self.added_columns.extend(added.map(str::to_ascii_lowercase));
            if writes_journal(write) {
                self.added_columns.clear();
            }
            let summary = write.without_rows();
            let bytes = MEMORY_FACTOR * summary.encoded_len();
            self.free_bytes = self.free_bytes.and_then(|free| free.checked_sub(bytes));
            self.writes.push(summary);
        } else if let Some(last) = last {
            self.followed_by_other_work.insert(last.id);
            self.added_columns.clear();
        }
        if self.free_bytes.is_some() {
            ControlFlow::Continue(false)
        } else {
            ControlFlow::Break(())
        }
    }

    fn rows(&mut self, _write: &Write, _bytes: &[u8]) -> Result<bool, Damaged> {
        Ok(false)
    }
}

/// A table rebuild that has been completed.
#[derive(Debug)]
pub(crate) struct Rebuild {
    pub(crate) table: String,
    pub(crate) writes: BTreeSet<WriteId>,
}

/// Finds the rebuilds that consist of several of these writes, which are in ascending order.
pub(crate) fn rebuilds(writes: &[&Write]) -> Vec<Rebuild> {
    let mut tables = Instances::default();
    for write in writes {
        for (count, event) in (1..).zip(&write.schema_events) {
            let occasion = Occasion { moment: (write.id, count), phase: 1, is_effective: true };
            tables.add_event(event, occasion);
        }
    }
    tables.link_successors();
    let mut rebuilds = Vec::new();
    for (number, new) in tables.instances.iter().enumerate() {
        let Some(replaced) = new.predecessor.map(|version| &tables.versions[version]) else {
            continue;
        };
        let Some(dropped) = tables.instances[replaced.instance].dropped else { continue };
        let takeover = &tables.versions[new.takeover];
        let moments = [new.created.moment, takeover.since.moment, dropped.moment];
        let mut ids: BTreeSet<_> =
            moments.into_iter().chain(replaced.until).map(|(write, _)| write).collect();
        let fills_table = |write: &Write| {
            let is_new_table = |changes: &rq_history::TableChanges| {
                let moment = (write.id, changes.events_before as usize);
                let version = tables.version_at(&changes.name, moment);
                changes.inserted > 0
                    && version.is_some_and(|version| tables.versions[version].instance == number)
            };
            write.changed_tables().any(is_new_table) && copies_rows(write)
        };
        let later = &writes[writes.partition_point(|write| write.id < new.created.moment.0)..];
        if new.created.moment < dropped.moment {
            // The application may fill the new table too, but not from the old one.
            let old_versions = &tables.instances[replaced.instance].versions;
            let old_name = &tables.versions[old_versions[old_versions.len() - 1]].layout.name;
            let reads_old_table = |write: &Write| {
                let mentions = |sql: &String| {
                    sql.ends_with('…')
                        || mentioned_names(sql).contains(&old_name.to_ascii_lowercase())
                };
                write.id < takeover.since.moment.0 || write.statements.iter().any(mentions)
            };
            let meanwhile = later.iter().take_while(|write| write.id <= dropped.moment.0);
            ids.extend(
                meanwhile
                    .filter(|write| fills_table(write) && reads_old_table(write))
                    .map(|write| write.id),
            );
        } else if let Some(copy) = later.iter().take(2).find(|write| fills_table(write))
            && ids.len() > 1
            && new.dropped.is_none_or(|dropped| copy.id < dropped.moment.0)
        {
            // The rows have waited in a third table.
            ids.insert(copy.id);
        } else {
            continue;
        }
        if ids.len() > 1 {
            rebuilds.push(Rebuild { table: takeover.layout.name.clone(), writes: ids });
        }
    }
    rebuilds
}

fn is_single_statement(write: &Write) -> bool {
    main_statements(write).nth(1).is_none()
}

/// The statements of a write, without those of its transaction and its session's settings.
pub(super) fn main_statements(write: &Write) -> impl Iterator<Item = &str> {
    let spans = write.statements.iter().flat_map(|sql| statements(sql));
    let texts = spans.filter(|span| !span.is_empty).map(|span| span.text);
    texts.filter(|sql| !begins_with(sql, &["begin", "commit", "pragma"]))
}

/// Whether the write has an `INSERT … SELECT`.
pub(crate) fn copies_rows(write: &Write) -> bool {
    write.changed_tables().any(|table| table.inserted > 0)
        && main_statements(write).any(|sql| {
            begins_with(sql, &["insert", "replace", "with"])
                && (has_keyword(sql, "SELECT") || sql.ends_with('…'))
                && !has_keyword(sql, "VALUES")
        })
}

/// Whether the write has changed the journal of a migration tool.
pub(crate) fn writes_journal(write: &Write) -> bool {
    write.table_names().any(|name| is_migration_journal(name))
}
