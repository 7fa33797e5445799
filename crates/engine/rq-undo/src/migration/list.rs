//! Groups the listed changes of the schema into migrations, whose losses are then searched.

use std::collections::{BTreeSet, VecDeque};

use rq_history::{Filter, Note, NoteKind, StoredObject, Write, WriteId, document::WriteList};

use super::{LossSearch, survey::rebuilds};
use crate::migration::survey::copies_rows;

/// How many writes before and after a listed one are kept, as possible parts of its rebuild.
const CONTEXT_WRITES: usize = 12;

/// The changes of the schema that a backward search has passed.
#[derive(Debug)]
pub struct MigrationList {
    wanted: Filter,
    /// The writes without their rows, oldest first.
    writes: VecDeque<Write>,
    /// How many of them are older than the last listed write.
    older_count: usize,
}

impl MigrationList {
    /// Takes over the conditions of a filter that would hide parts of a rebuild.
    pub(crate) fn new(filter: &mut Filter) -> Self {
        let wanted = Filter { seeks_migrations: true, ..filter.clone() };
        *filter = Filter { since_ms: wanted.since_ms, seeks_migrations: true, ..Filter::default() };
        Self { wanted, writes: VecDeque::new(), older_count: 0 }
    }

    /// Adds the next older write, and returns whether it belongs in the list.
    pub(crate) fn add(&mut self, write: &Write, last_listed: Option<WriteId>) -> bool {
        let is_migration = write.changes_schema() || write.has_note(NoteKind::Script);
        let is_copy = || {
            let newer =
                self.writes.iter().take(CONTEXT_WRITES).filter(|newer| newer.changes_schema());
            let mut newer = newer.filter(|newer| newer.origin == write.origin);
            newer.next().is_some() && copies_rows(write)
        };
        if is_migration || is_copy() {
            self.writes.push_front(write.without_rows());
            self.older_count = self
                .writes
                .partition_point(|write| last_listed.is_none_or(|listed| write.id < listed));
            if self.older_count > 2 * CONTEXT_WRITES {
                self.writes.remove(CONTEXT_WRITES);
            }
        }
        is_migration && self.wanted.matches_write(write)
    }

    /// Whether a write may be a wanted migration although its record shows no change of the schema.
    pub(crate) fn may_hide_migration(&self, write: &Write) -> bool {
        write.notes.iter().any(Note::hides_all_rows) && self.wanted.matches_origin(write)
    }

    /// Whether enough older writes have been seen.
    pub(crate) fn has_context(&self) -> bool {
        self.older_count >= CONTEXT_WRITES
    }

    /// One search for each migration in the list.
    pub fn searches(&self, list: &WriteList, memory_bytes_max: usize) -> Vec<LossSearch> {
        let writes: Vec<_> = self.writes.iter().filter(|write| write.undo.is_none()).collect();
        let rebuilds = rebuilds(&writes);
        let mut groups = BTreeSet::new();
        for listed in &list.writes {
            // One write can take part in the rebuilds of several tables.
            let mut group = BTreeSet::from([listed.id]);
            while let Some(rebuild) = rebuilds.iter().find(|rebuild| {
                !rebuild.writes.is_disjoint(&group) && !rebuild.writes.is_subset(&group)
            }) {
                group.extend(&rebuild.writes);
            }
            groups.insert(group);
        }
        let search = |group: &BTreeSet<WriteId>| {
            let position =
                |id: &WriteId| self.writes.binary_search_by_key(id, |write| write.id).ok();
            let members: Option<Vec<_>> =
                group.iter().map(|id| self.writes.get(position(id)?)).collect();
            let members = members?;
            // A tool creates the indexes and triggers of a rebuilt table in further writes.
            let following = self.writes.range(position(group.last()?)? + 1..).take(CONTEXT_WRITES);
            let events = following
                .filter(|write| group.len() > 1 && write.undo.is_none())
                .flat_map(|write| &write.schema_events);
            let mut search = LossSearch::new(&members, memory_bytes_max);
            search.recreated =
                events.flat_map(|event| &event.added).filter_map(StoredObject::describe).collect();
            Some(search)
        };
        groups.iter().filter_map(search).collect()
    }
}
