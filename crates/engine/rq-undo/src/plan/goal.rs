//! Decides what an undo reverts, once the changes of the schema around its writes are known.

use std::collections::BTreeSet;

use rq_history::{
    Definition, NoteKind, SchemaEvent, Write, WriteId,
    document::{Refusal, UndoReport},
    has_name,
    row::{Side, Table},
};
use rq_sql::schema::{ObjectKind, is_migration_journal};

use super::selection::Selection;
use crate::{
    migration::survey::writes_journal,
    migration::{
        MigratedTable, Migration, Storage, Survey, definitions::mentioned_names, survey::rebuilds,
    },
};

/// What an undo does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Goal {
    /// Reverts each change of a row, and brings dropped tables back.
    #[default]
    Rows,
    /// Reverts the net changes of a migration in some tables, which keep their definitions.
    MigratedRows,
    /// Reverts a migration with its definitions.
    Rollback,
    /// Puts the lost values of one table into a new table.
    Copy,
}

impl Selection {
    /// The search for changes of the schema, unless none can matter.
    pub(super) fn survey(&self) -> Option<Survey> {
        let first = self.chosen.iter().chain(&self.overview.other_writes).min()?;
        let period = self.overview.period;
        (period.is_some() || !self.landmarks.cancelled(&self.chosen).is_empty()).then(|| {
            Survey::new(first.index..=self.last_index, period, self.limits.memory_bytes / 2)
        })
    }

    /// Decides the goal after the survey has ended. Returns the index of the first chosen write.
    ///
    /// # Errors
    /// The undo is refused. The report says why.
    pub fn prepare(&mut self, survey: Option<&Survey>) -> Result<u64, Box<UndoReport>> {
        if let Err(refusal) = self.choose_goal(survey) {
            self.refuse(refusal);
            return Err(Box::new(std::mem::take(&mut self.report)));
        }
        Ok(self.chosen.first().map_or(1, |first| first.index))
    }

    fn choose_goal(&mut self, survey: Option<&Survey>) -> Result<(), Refusal> {
        if survey.is_some_and(|survey| survey.free_bytes.is_none()) {
            return Err(self.limits.memory_refusal().into());
        }
        let named: BTreeSet<_> =
            self.chosen.iter().chain(&self.overview.other_writes).copied().collect();
        let writes = survey.map_or(&[][..], |survey| &survey.writes);
        let writes = &writes[writes.partition_point(|write| Some(&write.id) < named.first())..];
        let own = || writes.iter().filter(|write| named.contains(&write.id));
        let is_migration = own().any(|write| write.has_note(NoteKind::SchemaChanged));
        let is_described = !own().any(Write::lacks_definitions);
        if self.request.copy.is_some() {
            let own: Vec<_> = own().filter(|_| is_described).map(|write| (write, true)).collect();
            self.migration = Migration::for_tables(
                &own,
                self.overview.copied_table.as_slice(),
                &self.request.writes.tables,
            );
            self.adopt_migration(Goal::Copy, named, is_migration);
            return Ok(());
        }
        if let Some(survey) = survey {
            self.check_completeness(survey, &named)?;
        }
        let is_whole = self.request.writes.tables.is_empty();
        if is_migration && is_whole && !is_described {
            let message = "the old definitions of some of these writes are not recorded";
            return Err(message.to_owned().into());
        }
        let cancelled = self.cancelled_writes(&named);
        if is_migration && is_described && !self.filter.ids.is_empty() {
            // A dropped column that is added again can get its values back.
            let adds_columns = |write: &Write| {
                !is_whole
                    && !write.lacks_definitions()
                    && write.schema_events.iter().all(is_additive)
            };
            let (followed, others): (Vec<_>, Vec<_>) = writes.iter().partition(|write| {
                named.contains(&write.id) || cancelled.contains(&write.id) || adds_columns(write)
            });
            let followed: Vec<_> =
                followed.into_iter().map(|write| (write, !cancelled.contains(&write.id))).collect();
            self.migration = Migration::for_tables(&followed, &[], &self.request.writes.tables);
            if is_whole {
                self.adopt_migration(Goal::Rollback, named, true);
                return Ok(self.check_dependents(&others)?);
            }
            if self.can_revert_net_changes(&others)? {
                self.adopt_migration(Goal::MigratedRows, named, true);
                return Ok(());
            }
        }
        let followed = writes.iter().filter(|write| cancelled.contains(&write.id));
        self.migration =
            Migration::new(&followed.map(|write| (write, false)).collect::<Vec<_>>(), &[]);
        self.report.warnings.append(&mut self.overview.leftovers);
        let mut refilled = self.overview.renamed_tables.intersection(&self.overview.filled_tables);
        match refilled.find(|name| self.wants_table(name) && !self.recreates(name)) {
            Some(name) => Err(format!(
                "the writes have rebuilt {name}, so reverting each change would empty it"
            )
            .into()),
            None => Ok(()),
        }
    }

    /// The writes that cancel each other without a chosen write between them.
    fn cancelled_writes(&self, named: &BTreeSet<WriteId>) -> BTreeSet<WriteId> {
        let groups = self.landmarks.cancelled(named);
        let divided =
            groups.iter().filter(|(id, first)| named.range(**first..**id).next().is_some());
        let divided: BTreeSet<_> = divided.map(|(_, first)| first).collect();
        groups.iter().filter(|(_, first)| !divided.contains(first)).map(|(id, _)| *id).collect()
    }

    /// Suggests the other statements of the migration, and refuses a part of a completed rebuild.
    fn check_completeness(
        &mut self,
        survey: &Survey,
        named: &BTreeSet<WriteId>,
    ) -> Result<(), Refusal> {
        let stays = |write: &&Write| {
            write.undo.is_none() && !self.landmarks.undone_by.contains_key(&write.id)
        };
        let writes: Vec<_> = survey.writes.iter().filter(stays).collect();
        let (mut whole, mut refusal) = (named.clone(), Ok(()));
        for rebuild in rebuilds(&writes) {
            let parts: Vec<_> = rebuild.writes.intersection(named).collect();
            // The old table can return under the temporary name with which it was dropped, and the
            // rows that its drop has cascaded to can return alone.
            let is_harmless = parts.len() == 1
                && (rebuild.writes.last() == Some(parts[0]) && !self.creates.is_empty()
                    || !self.request.writes.tables.is_empty())
                && !has_name(&self.tables, &rebuild.table);
            if !parts.is_empty() && parts.len() < rebuild.writes.len() && !is_harmless {
                refusal = Err(Refusal::of_partial_rebuild(
                    &rebuild.table,
                    &WriteId::list(&rebuild.writes),
                ));
                whole.extend(rebuild.writes);
            }
        }
        let neighbours = survey.neighbours(&writes, &whole);
        // Without its row in the journal, the tool would not run the corrected migration.
        let has_journal =
            writes.iter().any(|write| neighbours.contains(&write.id) && writes_journal(write));
        if refusal.is_err() && has_journal {
            whole.extend(neighbours);
        } else if !self.filter.ids.is_empty() {
            self.report.related_writes.extend(neighbours);
        }
        self.report.required_writes = whole.difference(named).copied().collect();
        refusal
    }

    /// Refuses a rollback if other writes have changed the same objects, or ones that depend on them.
    fn check_dependents(&mut self, others: &[&Write]) -> Result<(), String> {
        let definitions = &self.migration.definitions;
        let mut changed: BTreeSet<_> =
            definitions.objects().map(|object| object.name.to_ascii_lowercase()).collect();
        let names = self.migration.changed_tables().flat_map(|table| &table.names);
        changed.extend(names.map(|name| name.to_ascii_lowercase()));
        let mut needed: BTreeSet<_> =
            definitions.before.iter().flat_map(|object| mentioned_names(&object.sql)).collect();
        needed.extend(self.overview.changed_tables.keys().map(|name| name.to_ascii_lowercase()));
        let depends = |event: &SchemaEvent| {
            let mut removed = event.removed.iter().filter(|_| !is_additive(event));
            event.objects().any(|object| !mentioned_names(&object.sql).is_disjoint(&changed))
                || removed.any(|object| needed.contains(&object.name.to_ascii_lowercase()))
                || event.old_user_version.and(definitions.old_user_version).is_some()
        };
        let dependents = others
            .iter()
            .filter(|write| write.lacks_definitions() || write.schema_events.iter().any(depends));
        let dependents: Vec<_> = dependents.copied().collect();
        self.require(&dependents)
    }

    /// Whether the wanted tables are still as the migration left them, and are named as users do.
    fn can_revert_net_changes(&mut self, others: &[&Write]) -> Result<bool, String> {
        let wanted = &self.request.writes.tables;
        let is_temporary = |name: &String| {
            let tables = || self.migration.changed_tables();
            tables().any(|table| has_name(&table.names, name))
                && !tables().any(|table| table.is_among(std::slice::from_ref(name)))
        };
        if wanted.iter().any(is_temporary) {
            return Ok(false);
        }
        let mut dependents = Vec::new();
        for table in self.migration.changed_tables() {
            if !table.is_among(wanted) || !table.needs_net_rows() {
                continue;
            }
            let has_table = |layout: &Option<Table>| {
                layout.as_ref().is_some_and(|layout| has_name(&table.names, &layout.name))
            };
            let events = others.iter().flat_map(|write| &write.schema_events);
            let last = events
                .rev()
                .find(|event| has_table(&event.table_before) || has_table(&event.table_after));
            // If the name is free again, the old table can return.
            if last.is_some_and(|last| {
                table.storage == Storage::Reshaped || !has_table(&last.table_after)
            }) {
                return Ok(false);
            }
            dependents.extend(others.iter().copied().filter(|write| {
                write.lacks_definitions()
                    || write.schema_events.iter().any(|event| has_table(&event.table_before))
            }));
        }
        self.require(&dependents).map(|()| true)
    }

    fn require(&mut self, dependents: &[&Write]) -> Result<(), String> {
        for write in dependents {
            if write.undo.as_ref().is_some_and(|mark| mark.writes.iter().eq(&self.chosen))
                && write.has_note(NoteKind::SchemaChanged)
            {
                return Err(format!("the migration was already undone by write {}", write.id));
            }
        }
        let ids: BTreeSet<_> = dependents.iter().map(|write| write.id).collect();
        if ids.is_empty() {
            return Ok(());
        }
        self.report.required_writes.extend(&ids);
        Err(format!(
            "later writes have changed the same definitions, or ones that depend on them, and must \
             be undone first or together: {}",
            WriteId::list(&ids)
        ))
    }

    /// Replaces the recorded names of the tables by those that the undo finds or restores.
    fn adopt_migration(&mut self, goal: Goal, named: BTreeSet<WriteId>, is_migration: bool) {
        self.goal = goal;
        self.report.is_migration = is_migration;
        self.report.request_count += (named.len() - self.chosen.len()) as u64;
        (self.report.write_count, self.report.newest) = (named.len() as u64, named.last().copied());
        self.chosen = named;
        self.is_partial = goal != Goal::Rollback;
        (self.creates, self.drops, self.tables) = Default::default();
        let migration = std::mem::take(&mut self.migration);
        let is_migrated =
            |name: &str| migration.changed_tables().any(|table| has_name(&table.names, name));
        let mut names: Vec<_> = self.overview.changed_tables.keys().cloned().collect();
        if goal == Goal::Rollback {
            names.extend(migration.definitions.objects().map(|object| object.table.clone()));
        }
        names.retain(|name| !is_migrated(name));
        self.report.damaged_tables.retain(|name| !is_migrated(name));
        for write in &mut self.report.writes {
            write.tables.retain(|name, _| !is_migrated(name));
            write.notes.clear();
            write.schema.clear();
        }
        for table in migration.changed_tables() {
            let Some(target) = self.target_of(table) else { continue };
            names.push(target.name.clone());
            let has_losses = |name: &String| self.overview.changed_tables.get(name) == Some(&true);
            if table.before.is_some()
                && table.names.iter().any(has_losses)
                && !is_migration_journal(table.name())
            {
                self.report.damaged_tables.push(table.name().to_owned());
            }
            if table.is_among(&self.request.writes.tables) {
                self.request.writes.tables.push(target.name.clone());
                if goal == Goal::MigratedRows && table.after.is_none() {
                    self.creates.push(old_definition(&migration, table));
                }
            }
        }
        for name in names {
            if self.wants_table(&name) {
                self.add_table(&name);
            } else if goal == Goal::MigratedRows {
                self.warn(format!("the changes to {name} stay"));
            }
        }
        self.migration = migration;
    }

    /// The side of the migration whose definition a table has when its rows are reverted.
    pub(super) fn target_side(&self, table: &MigratedTable) -> Side {
        let is_restored = self.goal == Goal::Rollback || table.after.is_none();
        if is_restored && table.storage != Storage::Unchanged { Side::Before } else { Side::After }
    }

    pub(super) fn target_of<'a>(&self, table: &'a MigratedTable) -> Option<&'a Table> {
        match self.target_side(table) {
            Side::Before => table.before.as_ref(),
            Side::After => table.after.as_ref(),
        }
    }

    /// The further names under which the planner must find writes.
    pub(super) fn recorded_names(&self) -> Vec<String> {
        let own = self.overview.names.iter().filter(|_| self.goal != Goal::Rows);
        own.chain(self.migration.tables.iter().flat_map(|table| &table.names)).cloned().collect()
    }

    /// The migrated table that a rollback gives this name.
    pub(super) fn rolled_back(&self, name: &str) -> Option<&MigratedTable> {
        let mut tables = self.migration.changed_tables().filter(|_| self.goal == Goal::Rollback);
        tables.find(|table| {
            table.before.as_ref().is_some_and(|old| old.name.eq_ignore_ascii_case(name))
        })
    }

    /// Whether the undo brings a dropped table back.
    pub(super) fn recreates(&self, name: &str) -> bool {
        self.creates.iter().any(|definition| definition.table == name)
            || self.rolled_back(name).is_some_and(|table| table.after.is_none())
    }

    /// A table as it is before the undo, and the position that each of its columns has there.
    pub(super) fn current_layout<'a>(
        &'a self,
        table: &'a Table,
    ) -> Option<(&'a Table, Vec<Option<usize>>)> {
        let columns = 0..table.columns.len();
        let Some(migrated) = self.rolled_back(&table.name) else {
            return (!self.recreates(&table.name)).then(|| (table, columns.map(Some).collect()));
        };
        let position =
            |column| migrated.slots.iter().find(|slot| slot.before == Some(column))?.after;
        Some((migrated.after.as_ref()?, columns.map(position).collect()))
    }
}

/// Whether an event has added a column, an index, a view or a trigger, and has changed nothing else.
fn is_additive(event: &SchemaEvent) -> bool {
    event.added_column().is_some() || (event.removed.is_empty() && event.table_after.is_none())
}

/// What is needed to bring back a table that the migration has dropped.
fn old_definition(migration: &Migration, table: &MigratedTable) -> Definition {
    let objects = migration.definitions.before.iter();
    let mut objects: Vec<_> =
        objects.filter(|object| object.table.eq_ignore_ascii_case(table.name())).collect();
    objects.sort_by_key(|object| object.kind != ObjectKind::Table);
    Definition {
        table: table.name().to_owned(),
        statements: objects.into_iter().map(|object| object.sql.clone()).collect(),
        sequence: table.sequence,
    }
}
