//! Plans the steps that bring the old definitions back, with their exact text.
//!
//! Only a table that was rebuilt, or has lost a column or a constraint, is rebuilt. Its rows are
//! copied on each node, so the log holds only those that differ.

use std::collections::BTreeSet;

use rq_history::{
    CopySource, has_name,
    row::{Side, Table},
};
use rq_sql::{
    quote_identifier,
    schema::{IndexDefinition, ObjectChange, ObjectKind, SchemaObject, TableDefinition},
};

use super::{
    copy::{create_plain_table, free_name},
    entry::{Action, Step, TableCopy, UndoEntry},
    goal::Goal,
    planner::Planner,
    schema::Schema,
    selection::Selection,
};
use crate::migration::{MigratedTable, definitions::find};

/// The prefix of the names under which a preview hides the current tables.
const HIDDEN_PREFIX: &str = "rq undo preview";

impl Selection {
    /// Steps that give the schema its old tables without any rows, so that it can be described.
    pub fn preview_steps(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        if self.goal != Goal::Rollback {
            return steps;
        }
        let definitions = &self.migration.definitions;
        for (number, object) in definitions.after.iter().enumerate() {
            if find(&definitions.before, ObjectKind::Table, &object.name).is_none() {
                continue;
            }
            if object.kind == ObjectKind::Table {
                steps.push(rename(&object.name, &format!("{HIDDEN_PREFIX} {number}")));
            } else {
                steps.push(drop_object(object));
            }
        }
        let tables = definitions.before.iter().filter(|object| object.kind == ObjectKind::Table);
        steps.extend(tables.map(create_object));
        steps
    }

    /// Removes the tables that a preview has hidden, or has left although the rollback removes them.
    pub(super) fn complete_preview(&self, schema: &mut Schema) {
        if self.goal != Goal::Rollback {
            return;
        }
        let changes = self.migration.definitions.changes();
        let created =
            changes.iter().filter(|change| change.before.is_none()).map(ObjectChange::object);
        let tables = created.filter(|object| object.kind == ObjectKind::Table);
        let removed: BTreeSet<_> = tables.map(|table| &table.name).collect();
        let stays = |name: &String| !name.starts_with(HIDDEN_PREFIX) && !removed.contains(name);
        schema.tables.retain(|table| stays(&table.name));
        schema.foreign_keys.retain(|key| stays(&key.child));
        schema.indexes.retain(|index| stays(&index.name));
    }
}

impl Planner {
    /// All definitions after the undo.
    pub(super) fn target_objects(&self) -> Vec<SchemaObject> {
        let mut objects = self.schema.objects.clone();
        if self.selection.goal == Goal::Rollback {
            let definitions = &self.selection.migration.definitions;
            objects.retain(|object| !definitions.after.contains(object));
            objects.extend(definitions.before.iter().cloned());
        }
        objects
    }

    pub(super) fn plan_rollback(&mut self, entry: &mut UndoEntry) {
        if let Some(reason) = self.rollback_obstacle() {
            let message = format!("the schema cannot be rolled back, because {reason}");
            return self.selection.refuse(message.into());
        }
        self.selection.report.schema = self.selection.migration.describe(Side::Before);
        let (current, target) = (self.schema.objects.clone(), self.target_objects());
        let mut names =
            current.iter().chain(&target).map(|object| object.name.to_ascii_lowercase()).collect();
        self.set_aside(&mut names, &mut entry.first_steps);

        // An index or a trigger goes with its table or view.
        let mut owners: Vec<String> = Vec::new();
        for table in
            self.selection.migration.changed_tables().filter(|table| !stays_in_place(table))
        {
            owners
                .extend(table.before.iter().chain(&table.after).map(|layout| layout.name.clone()));
        }
        let views = self
            .selection
            .migration
            .definitions
            .objects()
            .filter(|object| object.kind == ObjectKind::View);
        owners.extend(views.map(|view| view.name.clone()));
        let is_replaced = |object: &SchemaObject, others: &[SchemaObject]| {
            object.kind != ObjectKind::Table
                && (has_name(&owners, &object.table) || !others.contains(object))
        };
        let mut dropped: Vec<_> =
            current.iter().filter(|object| is_replaced(object, &target)).collect();
        dropped.sort_by_key(|object| object.kind != ObjectKind::Trigger);
        entry.first_steps.extend(dropped.into_iter().map(drop_object));
        let mut created: Vec<_> =
            target.iter().filter(|object| is_replaced(object, &current)).collect();
        self.restore_tables(&mut names, &mut created, &mut entry.first_steps);
        // A view can be the content of a full-text index, which follows the rows.
        for object in created {
            let is_view = object.kind == ObjectKind::View;
            let steps = if is_view { &mut entry.first_steps } else { &mut entry.last_steps };
            steps.push(create_object(object));
        }
        if let Some(version) = self.selection.migration.definitions.old_user_version {
            entry.last_steps.push(Step::run("", format!("PRAGMA main.user_version = {version}")));
        }
    }

    fn rollback_obstacle(&self) -> Option<String> {
        if let Some(reason) = self.selection.report.hidden.first() {
            return Some(format!("later changes may be hidden: {reason}"));
        }
        let mut left = self.selection.migration.definitions.after.iter();
        let object = left.find(|object| !self.schema.objects.contains(object))?;
        Some(format!(
            "the {} {} is no longer as the migration left it",
            object.kind.as_str(),
            object.name
        ))
    }

    /// Copies the added tables and columns that later writes have changed.
    fn set_aside(&mut self, names: &mut BTreeSet<String>, steps: &mut Vec<Step>) {
        for (number, slots) in &self.later.set_aside {
            let table = &self.selection.migration.tables[*number];
            let Some(layout) = &table.after else { continue };
            let mut positions: Vec<_> =
                (usize::from(layout.has_hidden_rowid)..layout.columns.len()).collect();
            let mut content = format!("the table {}", layout.name);
            if !slots.is_empty() {
                positions = table
                    .key
                    .iter()
                    .chain(slots)
                    .filter_map(|slot| table.slots[*slot].after)
                    .collect();
                if table.key.is_empty() {
                    positions = (0..layout.columns.len()).collect();
                }
                let columns: Vec<_> =
                    slots.iter().map(|slot| table.slots[*slot].name.as_str()).collect();
                content =
                    format!("{} of {}, with the key of each row", columns.join(", "), layout.name);
            }
            let name = free_name(&format!("{}_set_aside", layout.name), names);
            let columns: Vec<_> =
                positions.into_iter().map(|position| layout.columns[position].clone()).collect();
            let list: Vec<_> =
                columns.iter().map(|column| quote_identifier(&column.name)).collect();
            let [target, source] = [&name, &layout.name].map(|name| quote_identifier(name));
            let copy =
                format!("INSERT INTO main.{target} SELECT {} FROM main.{source}", list.join(", "));
            steps.extend(
                [create_plain_table(&name, &columns), copy].map(|sql| Step::run(&name, sql)),
            );
            self.selection.report.set_aside.insert(name, content);
        }
    }

    /// `objects` are the indexes, triggers and views that have yet to be created.
    fn restore_tables(
        &self,
        names: &mut BTreeSet<String>,
        objects: &mut Vec<&SchemaObject>,
        steps: &mut Vec<Step>,
    ) {
        let migration = &self.selection.migration;
        // Tables may have exchanged their names, so all names are freed before any is taken.
        let mut second_round = Vec::new();
        for table in migration.changed_tables() {
            let old_name = table.before.as_ref().map(|layout| layout.name.as_str());
            let old = old_name
                .and_then(|name| find(&migration.definitions.before, ObjectKind::Table, name));
            match (old, &table.after) {
                (None, None) => {}
                (None, Some(new)) => steps.push(drop_table(&new.name)),
                (Some(old), None) => {
                    second_round.push(create_object(old));
                    second_round.extend(
                        restore_sequence(old, table, "").map(|sql| Step::run(&old.name, sql)),
                    );
                }
                (Some(old), Some(new)) if table.needs_net_rows() => {
                    let source = free_name(&format!("{}_before_undo", new.name), names);
                    steps.push(rename(&new.name, &source));
                    steps.extend(self.fill_steps(table, &source));
                    second_round
                        .extend([self.rebuild(table, old, &source, objects), drop_table(&source)]);
                }
                (Some(old), Some(new)) => {
                    for slot in table.added_slots().into_iter().rev() {
                        steps.push(Step::new(
                            &new.name,
                            Action::DropColumn(table.slots[slot].name.clone()),
                        ));
                    }
                    if old.name != new.name {
                        let interim = free_name(&format!("{}_before_undo", new.name), names);
                        steps.push(rename(&new.name, &interim));
                        second_round.push(rename(&interim, &old.name));
                    }
                    second_round.push(Step::new(&old.name, Action::Redefine(old.sql.clone())));
                }
            }
        }
        steps.append(&mut second_round);
        // A rename has also rewritten the foreign keys of other tables.
        for old in migration.definitions.changes().into_iter().filter_map(|change| change.before) {
            if old.kind == ObjectKind::Table && self.selection.rolled_back(&old.name).is_none() {
                steps.push(Step::new(&old.name, Action::Redefine(old.sql.clone())));
            }
        }
    }

    fn rebuild(
        &self,
        migrated: &MigratedTable,
        old: &SchemaObject,
        source: &str,
        objects: &mut Vec<&SchemaObject>,
    ) -> Step {
        // Unique indexes precede the rows, so that a violation names its row.
        let unique_indexes = objects.extract_if(.., |object| {
            object.table.eq_ignore_ascii_case(&old.name)
                && IndexDefinition::parse(&object.sql).is_some_and(|index| index.is_unique)
        });
        let mut statements = vec![old.sql.clone()];
        statements.extend(unique_indexes.map(|index| index.sql.clone()));
        statements.extend(restore_sequence(old, migrated, source));
        let position = self.target_position(migrated);
        let table =
            position.map_or_else(Table::default, |position| self.schema.tables[position].clone());
        let (current, mut sources) =
            self.selection.current_layout(&table).unwrap_or((&table, Vec::new()));
        for (appended, (column, _)) in (current.columns.len()..).zip(self.fills_of(position)) {
            sources[column] = Some(appended);
        }
        let number = |source: Option<usize>| u32::try_from(source? + 1).ok();
        let source = CopySource {
            table: source.to_owned(),
            columns: sources.into_iter().map(|source| number(source).unwrap_or(0)).collect(),
            keeps_rows: !migrated.is_unmatched,
        };
        let mut copy = TableCopy { statements, table, source, ..TableCopy::default() };
        if let Some(restored) = position.and_then(|position| self.restored.get(&position)) {
            copy.restored_values = restored.bytes.clone().into();
            copy.highest_rowid = restored.highest_rowid;
        }
        Step::new(&old.name, Action::Rebuild(Box::new(copy)))
    }
}

/// Whether a table keeps its stored rows and its name in a rollback.
fn stays_in_place(table: &MigratedTable) -> bool {
    let layouts = table.before.as_ref().zip(table.after.as_ref());
    !table.needs_net_rows() && layouts.is_some_and(|(old, new)| old.name == new.name)
}

/// The statement that sets the `AUTOINCREMENT` counter to the old one, or to that of `source` if higher.
fn restore_sequence(old: &SchemaObject, table: &MigratedTable, source: &str) -> Option<String> {
    TableDefinition::parse(&old.sql).filter(|definition| definition.has_autoincrement)?;
    let [name, source] = [&old.name, source].map(|name| name.replace('\'', "''"));
    let counter = table.sequence.map_or_else(|| "NULL".to_owned(), |counter| counter.to_string());
    Some(format!(
        "INSERT INTO main.sqlite_sequence SELECT '{name}', max(seq) FROM (SELECT {counter} AS seq \
         UNION ALL SELECT seq FROM main.sqlite_sequence WHERE name = '{source}') HAVING max(seq) NOT NULL"
    ))
}

fn create_object(object: &SchemaObject) -> Step {
    Step::run(&object.table, object.sql.clone())
}

fn drop_object(object: &SchemaObject) -> Step {
    Step::run(
        &object.table,
        format!("DROP {} main.{}", object.kind.as_str(), quote_identifier(&object.name)),
    )
}

fn drop_table(name: &str) -> Step {
    Step::run(name, format!("DROP TABLE main.{}", quote_identifier(name)))
}

fn rename(old: &str, new: &str) -> Step {
    Step::new(old, Action::Rename(new.to_owned()))
}
