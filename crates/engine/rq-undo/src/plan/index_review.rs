//! Makes sure that every virtual table which triggers fill either follows the undo, or is named as stale.

use std::collections::BTreeSet;

use rq_history::{document::latest_key, has_name, is_virtual_table};
use rq_sql::{
    quote_identifier,
    schema::{SchemaObject, same_definition},
};

use super::{
    entry::{Step, UndoEntry},
    full_text::IndexHistory,
    goal::Goal,
    index_triggers::{Indexing, writes_table},
    planner::Planner,
};
use crate::migration::definitions::{mentioned_names, table_definition};

/// What an undo does to an external-content index.
enum IndexPlan {
    /// The documents of the reverted rows are indexed again.
    Follow,
    /// The index already agrees with the rows after the undo.
    Keep,
    Rebuild,
    Stale(&'static str),
}

impl Planner {
    /// Finds the full-text tables, and the external-content indexes that the undo can affect.
    pub(super) fn find_indexes(&mut self) {
        let objects = self.target_objects();
        let virtual_tables = objects.iter().filter(|object| is_virtual_table(&object.sql));
        self.full_text_tables =
            virtual_tables.filter_map(|object| self.schema.table(&object.name)).collect();
        let tables = &self.selection.tables;
        for index in &self.schema.indexes {
            if has_name(tables, &index.content)
                || self.schema.table(&index.content).is_none()
                || triggers_of(&objects, &index.name)
                    .any(|trigger| has_name(tables, &trigger.table))
            {
                self.relevant_tables.push(index.name.clone());
                self.indexes.push(IndexHistory::new(index.clone(), &self.schema, &objects));
            }
        }
    }

    pub(super) fn review_indexes(&mut self, entry: &mut UndoEntry) {
        let objects = self.target_objects();
        let virtual_tables: Vec<_> =
            objects.iter().filter(|object| is_virtual_table(&object.sql)).collect();
        if virtual_tables.is_empty() {
            return;
        }
        let tables: Vec<_> = (0..self.changes.count())
            .map(|number| self.changes.get(number, &self.schema).table)
            .collect();
        let reverted: BTreeSet<_> = tables.iter().copied().collect();
        for table in virtual_tables {
            if self.schema.indexes.iter().all(|index| index.name != table.name) {
                self.review_copy(&table.name, &objects, &tables, &reverted);
            }
        }
        self.settle_conflicts();
        for mut history in std::mem::take(&mut self.indexes) {
            let (name, content) = (history.index.name.clone(), history.index.content.clone());
            match self.plan_index(&history, &objects, &reverted) {
                IndexPlan::Keep => {}
                IndexPlan::Stale(reason) => self.leave_stale(&name, reason),
                IndexPlan::Rebuild => {
                    let index = quote_identifier(&name);
                    let sql = format!("INSERT INTO main.{index} ({index}) VALUES ('rebuild')");
                    entry.last_steps.push(Step::run(&name, sql));
                }
                IndexPlan::Follow => {
                    if self.has_later_schema_change && history.adopt_deleted_rows() {
                        self.selection.warn(format!(
                            "restored rows of {content} that were not in the full-text index {name} stay out \
                             of it; if the index is newer than the write, rebuild it"
                        ));
                    }
                    self.indexes.push(history);
                }
            }
        }
    }

    fn plan_index(
        &self,
        history: &IndexHistory,
        objects: &[SchemaObject],
        reverted: &BTreeSet<usize>,
    ) -> IndexPlan {
        let index = &history.index;
        let follow =
            || history.obstacle(&self.conflicts).map_or(IndexPlan::Follow, IndexPlan::Stale);
        if self.selection.goal == Goal::Rows {
            return follow();
        }
        let migration = &self.selection.migration;
        let [old, new] = [&migration.definitions.before, &migration.definitions.after]
            .map(|objects| triggers_of(objects, &index.name).collect::<Vec<_>>());
        let has_other_triggers = old.len() != new.len()
            || !old.iter().all(|old| new.iter().any(|new| same_definition(&old.sql, &new.sql)));
        // If the content is a view, the triggers show which tables it reads.
        let triggers = triggers_of(objects, &index.name).chain(old).chain(new);
        let names = triggers.map(|trigger| &trigger.table).chain([&index.content]);
        let sources: Vec<_> = names.filter_map(|name| self.schema.table(name)).collect();
        let mut tables = migration.changed_tables();
        let is_reshaped = tables.any(|table| {
            table.needs_net_rows()
                && self.target_position(table).is_some_and(|table| sources.contains(&table))
        });
        let is_rollback = self.selection.goal == Goal::Rollback;
        if !(is_reshaped || (is_rollback && has_other_triggers)) {
            return follow();
        }
        // The index has not seen the net changes, so it is unknown which text a document has.
        let has_moved_rows =
            |table| self.restored.get(table).is_some_and(|restored| restored.has_moved_rows);
        let differs = sources.iter().any(|table| reverted.contains(table) || has_moved_rows(table));
        let is_written = sources.iter().any(|table| self.later.written.contains_key(table));
        let is_affected = if is_rollback {
            history.is_changed()
                || is_written
                || self.selection.is_partial
                || !self.conflicts.rows.is_empty()
        } else {
            differs
        };
        let definition = table_definition(objects, &index.content);
        let has_columns = definition
            .is_none_or(|table| index.columns.iter().all(|name| table.column(name).is_some()));
        let other_side =
            if is_rollback { &self.schema.objects } else { &migration.definitions.before };
        let indexing = match history.indexing {
            Indexing::Manual => Indexing::of(index, other_side).0,
            indexing => indexing,
        };
        if !is_affected || !has_columns {
            IndexPlan::Keep
        } else if indexing == Indexing::AllRows {
            IndexPlan::Rebuild
        } else if history.is_changed() || differs || has_other_triggers {
            IndexPlan::Stale("the migration has changed its content or its triggers")
        } else {
            IndexPlan::Keep
        }
    }

    /// Reviews a virtual table into which triggers copy rows. `tables` has the table of each change.
    fn review_copy(
        &mut self,
        name: &str,
        objects: &[SchemaObject],
        tables: &[usize],
        reverted: &BTreeSet<usize>,
    ) {
        let copy = self.schema.table(name);
        let is_changed = self.selection.overview.names.contains(name);
        let is_renamed = self.selection.rolled_back(name).is_some();
        let mut sources = BTreeSet::new();
        for trigger in triggers_of(objects, name) {
            let Some(source) = self.schema.table(&trigger.table) else { continue };
            sources.insert(source);
            let names = mentioned_names(&trigger.sql);
            let mentions = |column: usize| {
                names
                    .contains(&self.schema.tables[source].columns[column].name.to_ascii_lowercase())
            };
            let restored = self.restored.get(&source);
            let has_moved_rows =
                restored.is_some_and(|restored| restored.has_moved_rows) && mentions(0);
            let is_returning =
                !self.schema.objects.iter().any(|current| current.is(trigger.kind, &trigger.name));
            let misses_later_writes = self.later.written.contains_key(&source)
                && (has_moved_rows
                    || is_returning
                    || (restored.is_some() && reverted.contains(&source)));
            let keeps_text = self
                .kept_columns
                .iter()
                .any(|(table, column)| *table == source && mentions(*column))
                && self.kept_columns.iter().all(|(table, _)| Some(*table) != copy);
            let reason = if misses_later_writes {
                "the migration has changed the table from which its triggers fill it"
            } else if !reverted.contains(&source) || is_renamed {
                continue;
            } else if copy.is_none() && (is_changed || self.newer_virtual_tables.contains(name)) {
                "its rows are not recorded"
            } else if is_changed && !self.selection.wants_table(name) {
                "--table leaves it out"
            } else if is_changed && keeps_text {
                "--keep-column keeps only one of two copies of a text"
            } else if self.newer_virtual_tables.contains(name) {
                "it is newer than the write"
            } else {
                continue;
            };
            self.leave_stale(name, reason);
        }
        if let Some(copy) = copy {
            self.join_copies(copy, &sources, tables);
        }
    }

    /// Makes each change of a full-text table stay or go with the change whose trigger made it.
    fn join_copies(&mut self, copy: usize, sources: &BTreeSet<usize>, tables: &[usize]) {
        let causes: Vec<_> =
            (0..tables.len()).filter(|number| sources.contains(&tables[*number])).collect();
        for number in (0..tables.len()).filter(|number| tables[*number] == copy) {
            let change = self.changes.get(number, &self.schema);
            let has_its_key = |cause: &&usize| {
                let cause = self.changes.get(**cause, &self.schema);
                let key = latest_key(&self.schema.tables[cause.table], &cause);
                cause.cell(0).map(|cell| cell.before) == change.cell(0).map(|cell| cell.before)
                    || key
                        .iter()
                        .all(|(_, value)| change.cells.iter().any(|cell| cell.before == *value))
            };
            // An AFTER trigger follows its change, and a BEFORE trigger precedes it.
            let (earlier, later) = causes.split_at(causes.partition_point(|cause| *cause < number));
            let mut neighbours = earlier.last().into_iter().chain(later.first());
            if let Some(cause) = neighbours.clone().find(has_its_key).or_else(|| neighbours.next())
            {
                self.conflicts.join_groups(*cause, number);
            }
        }
    }

    /// The indexes whose text no trigger proves, and which SQLite must therefore compare with their content.
    pub(super) fn unverified_indexes(&self, entry: &UndoEntry) -> Vec<String> {
        let unproven = self.indexes.iter().filter(|history| {
            (history.indexing == Indexing::Manual || history.id_column.is_none())
                && entry.indexes.iter().any(|update| update.index == history.index)
        });
        unproven.map(|history| history.index.name.clone()).collect()
    }

    /// Leaves an index as it is, for which the undo needs a confirmation.
    pub(super) fn leave_stale(&mut self, name: &str, reason: &str) {
        self.indexes.retain(|history| history.index.name != name);
        let report = &mut self.selection.report;
        if !has_name(&report.stale_indexes, name) {
            report.stale_indexes.push(name.to_owned());
            report.warnings.push(format!(
                "the undo cannot bring the index {name} up to date, because {reason}. Afterwards, empty \
                 {name} and fill it again; until then, searches and writes of the reverted rows can fail"
            ));
        }
    }
}

fn triggers_of<'a>(
    objects: &'a [SchemaObject],
    table: &'a str,
) -> impl Iterator<Item = &'a SchemaObject> {
    objects.iter().filter(move |object| writes_table(object, table))
}
