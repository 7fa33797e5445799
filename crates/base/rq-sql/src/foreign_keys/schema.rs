//! The tables and triggers of a database, as the statements of a script change them.

use std::collections::{BTreeMap, BTreeSet};

use super::write::{Operation, Trigger, Write};
use crate::{
    batch::{
        effects::{changed_columns, lowercase},
        references::{Names, has_conflict_action},
    },
    frozen::cursor::{Cursor, significant_tokens},
    schema::{AlterColumn, Constraint, ConstraintKind, Reference, TableDefinition},
    token::Token,
};

/// What a review needs to know about a database.
#[derive(Clone, Debug, Default)]
pub struct Schema {
    /// The tables by their lowercase names.
    tables: BTreeMap<String, TableDefinition>,
    /// The tables that a temporary table of the same name hides.
    hidden: Names,
    triggers: Vec<Trigger>,
    unreadable: Option<Unreadable>,
}

/// What is known about foreign keys whose definitions the user may not read.
#[derive(Clone, Copy, Debug)]
struct Unreadable {
    has_actions: bool,
    inserts_may_act: bool,
}

/// What a write can do, together with its triggers.
#[derive(Clone, Debug, Default)]
pub(super) struct Reach {
    pub(super) tables: Names,
    /// Whether enforcement can make a difference.
    pub(super) concerns_keys: bool,
    /// Whether `REPLACE` or a trigger adds further writes.
    pub(super) has_further_writes: bool,
    /// One of the actions that it could run.
    pub(super) action: Option<String>,
}

impl Schema {
    /// The query for the definitions that [`Self::of`] needs. The comment keeps it out of the statistics.
    pub const QUERY: &'static str = "/*rq*/SELECT sql FROM sqlite_schema \
        WHERE type IN ('table', 'trigger') AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\'";

    /// Reads the definitions of the tables and triggers. Other statements are ignored.
    pub fn of<'a>(definitions: impl IntoIterator<Item = &'a str>) -> Self {
        let mut schema = Self::default();
        for sql in definitions {
            schema.create(sql);
        }
        schema
    }

    /// A database with foreign keys, whose definitions the user may not read. `inserts_may_act` says
    /// that it has triggers or `ON CONFLICT REPLACE`.
    pub fn unreadable(has_actions: bool, inserts_may_act: bool) -> Self {
        Self { unreadable: Some(Unreadable { has_actions, inserts_may_act }), ..Self::default() }
    }

    pub(super) fn is_unreadable(&self) -> bool {
        self.unreadable.is_some()
    }

    pub(super) fn may_have(&self, table: &str) -> bool {
        self.tables.contains_key(table) || self.is_unreadable() && !table.starts_with("sqlite_")
    }

    /// Adds a table or trigger. Returns the name of a table that is certain to be new.
    pub(super) fn create(&mut self, sql: &str) -> Option<String> {
        if let Some(trigger) = Trigger::parse(sql) {
            self.triggers.push(trigger);
            return None;
        }
        let tokens = significant_tokens(sql);
        let mut cursor = Cursor { sql, tokens: &tokens };
        cursor.expect("CREATE")?;
        cursor.accept_any(&["TEMP", "TEMPORARY", "VIRTUAL"]);
        cursor.expect("TABLE")?;
        let is_optional = cursor.accept("IF NOT EXISTS");
        let name = cursor.object_name()?.to_ascii_lowercase();
        let header = &tokens[..tokens.len() - cursor.tokens.len()];
        if self.tables.contains_key(&name) || is_optional && self.is_unreadable() {
            if header.iter().any(|token| is_name(token, "temp") || is_name(token, "temporary")) {
                self.hidden.insert(name);
            }
            return None;
        }
        self.tables.insert(name.clone(), TableDefinition::parse(sql).unwrap_or_default());
        Some(name)
    }

    /// Whether a statement that names this table means a temporary one of the same name.
    pub(super) fn is_hidden(&self, name: &str, sql: &str) -> bool {
        self.hidden.contains(name)
            && !significant_tokens(sql).iter().any(|token| is_name(token, "main"))
    }

    /// Records that the temporary table of this name is gone.
    pub(super) fn reveal(&mut self, name: &str) {
        self.hidden.remove(name);
    }

    /// Removes a table or view, with its triggers.
    pub(super) fn drop_table(&mut self, name: &str) {
        self.tables.remove(name);
        self.triggers.retain(|trigger| trigger.table != name);
    }

    /// Follows `DROP VIEW` and `DROP TRIGGER`.
    pub(super) fn drop_other(&mut self, sql: &str) -> Option<()> {
        let tokens = significant_tokens(sql);
        let mut cursor = Cursor { sql, tokens: &tokens };
        let is_view = cursor.accept_any(&["DROP VIEW", "DROP TRIGGER"])? == "DROP VIEW";
        cursor.accept("IF EXISTS");
        let name = cursor.object_name()?.to_ascii_lowercase();
        self.triggers
            .retain(|trigger| name != *if is_view { &trigger.table } else { &trigger.name });
        Some(())
    }

    /// Renames a table. Under `PRAGMA legacy_alter_table`, other objects keep the old name.
    pub(super) fn rename_table(&mut self, old: &str, new: &str, is_legacy: bool) {
        if let Some(table) = self.tables.remove(old) {
            self.tables.insert(new.to_owned(), table);
        }
        for trigger in &mut self.triggers {
            rename(&mut trigger.table, old, new);
        }
        if is_legacy {
            return;
        }
        for write in self.triggers.iter_mut().flat_map(|trigger| &mut trigger.writes) {
            rename(&mut write.table, old, new);
        }
        for reference in self.references_mut(old) {
            new.clone_into(&mut reference.table);
        }
    }

    /// Follows an `ALTER TABLE` that changes a column. Returns the table, and whether enforcement can
    /// make a difference.
    pub(super) fn alter_column(&mut self, sql: &str) -> Option<(String, bool)> {
        let tokens = significant_tokens(sql);
        let mut cursor = Cursor { sql, tokens: &tokens };
        cursor.expect("ALTER TABLE")?;
        let table = cursor.object_name()?.to_ascii_lowercase();
        let verb = cursor.accept_any(&["ADD", "ALTER", "DROP", "RENAME"])?;
        cursor.accept("COLUMN");

        let mut concerns_keys = tokens.iter().any(|token| token.is_word("REFERENCES"));
        if let Some(alteration) = AlterColumn::parse(sql) {
            self.add_column(&table, &alteration.definition);
            let is_child = self.tables.get(&table).is_some_and(|it| foreign_keys(it).count() > 0);
            concerns_keys |= is_child || self.is_unreadable() || !self.children(&table).is_empty();
        } else if verb == "ADD" {
            self.add_column(&table, cursor.text().trim_end_matches(';'));
        } else if verb == "RENAME" {
            let old = cursor.name()?.to_ascii_lowercase();
            cursor.expect("TO")?;
            self.rename_column(&table, &old, &cursor.name()?.to_ascii_lowercase());
        } else if verb == "DROP"
            && let Some(definition) = self.tables.get_mut(&table)
        {
            let column = cursor.name()?.to_ascii_lowercase();
            definition.constraints.retain(|it| !lowercase(&it.columns).contains(&column));
        }
        Some((table, concerns_keys))
    }

    fn add_column(&mut self, table: &str, definition: &str) {
        let added = TableDefinition::parse(&format!("CREATE TABLE t ({definition}\n)"));
        if let Some((table, added)) = self.tables.get_mut(table).zip(added) {
            table.columns.extend(added.columns);
            table.constraints.extend(added.constraints);
        }
    }

    fn rename_column(&mut self, table: &str, old: &str, new: &str) {
        if let Some(definition) = self.tables.get_mut(table) {
            let columns = definition.columns.iter_mut().map(|column| &mut column.name);
            let keys = definition.constraints.iter_mut().flat_map(|it| &mut it.columns);
            let primary_key = definition.primary_key.iter_mut().chain(&mut definition.rowid_alias);
            columns.chain(keys).chain(primary_key).for_each(|name| rename(name, old, new));
        }
        for reference in self.references_mut(table) {
            reference.columns.iter_mut().for_each(|name| rename(name, old, new));
        }
        for trigger in &mut self.triggers {
            let writes = trigger.writes.iter_mut().map(|it| (&it.table, &mut it.operation));
            for (target, operation) in writes.chain([(&trigger.table, &mut trigger.event)]) {
                if let Operation::Update(columns) = operation
                    && target == table
                    && columns.remove(old)
                {
                    columns.insert(new.to_owned());
                }
            }
        }
    }

    /// The tables that refer to `parent`, perhaps including itself.
    pub(super) fn children(&self, parent: &str) -> Names {
        self.references(parent).map(|(child, _)| child.clone()).collect()
    }

    /// Whether a table may have or receive a foreign key.
    pub(super) fn has_keys(&self, table: &str) -> bool {
        match self.tables.get(table) {
            Some(definition) => {
                foreign_keys(definition).count() + self.references(table).count() > 0
            }
            None => self.may_have(table),
        }
    }

    /// Whether a table refers to one that does not exist.
    pub(super) fn lacks_parent(&self, child: &str) -> bool {
        let mut keys = self.tables.get(child).into_iter().flat_map(foreign_keys);
        keys.any(|(_, reference)| !self.may_have(&reference.table.to_ascii_lowercase()))
    }

    fn references(&self, parent: &str) -> impl Iterator<Item = (&String, &Reference)> {
        let all = self.tables.iter().flat_map(|(name, table)| {
            foreign_keys(table).map(move |(_, reference)| (name, reference))
        });
        all.filter(move |(_, reference)| reference.table.eq_ignore_ascii_case(parent))
    }

    fn references_mut(&mut self, parent: &str) -> impl Iterator<Item = &mut Reference> {
        let constraints = self.tables.values_mut().flat_map(|table| &mut table.constraints);
        constraints.filter_map(move |constraint| match &mut constraint.kind {
            ConstraintKind::ForeignKey(it) if it.table.eq_ignore_ascii_case(parent) => Some(it),
            _ => None,
        })
    }

    /// Follows a write through `REPLACE` and the triggers.
    pub(super) fn reach(&self, first: &Write) -> Reach {
        let mut reach = Reach::default();
        let mut seen = BTreeSet::new();
        let mut pending = vec![first.clone()];
        while let Some(write) = pending.pop() {
            if !seen.insert(write.clone()) {
                continue;
            }
            reach.tables.insert(write.table.clone());
            if let Some(table) = self.tables.get(&write.table) {
                self.add_keys(table, &write, &mut reach);
                if may_replace(table, &write) {
                    pending.push(Write { operation: Operation::Delete, ..write.clone() });
                }
            } else if let Some(Unreadable { has_actions, inserts_may_act }) = self.unreadable {
                let is_plain =
                    write.operation == Operation::Insert && write.on_conflict != Some("REPLACE");
                reach.concerns_keys = true;
                if has_actions && (inserts_may_act || !is_plain) {
                    let action = "the action of a foreign key (this user may not read the schema)";
                    reach.action = Some(action.to_owned());
                }
            }

            let triggers = self.triggers.iter().filter(|trigger| trigger.is_fired_by(&write));
            for next in triggers.flat_map(|trigger| &trigger.writes) {
                pending.push(Write {
                    on_conflict: write.on_conflict.or(next.on_conflict),
                    ..next.clone()
                });
            }
        }
        reach.has_further_writes = seen.len() > 1;
        reach
    }

    /// Adds the foreign keys from and to the table of a write.
    fn add_keys(&self, table: &TableDefinition, write: &Write, reach: &mut Reach) {
        let mut own_keys = foreign_keys(table).map(|(constraint, _)| &constraint.columns);
        reach.concerns_keys |= own_keys.any(|columns| sets(table, write, columns));

        for (child, reference) in self.references(&write.table) {
            let key =
                if reference.columns.is_empty() { &table.primary_key } else { &reference.columns };
            let (event, action) = match write.operation {
                Operation::Delete => ("DELETE", reference.on_delete),
                Operation::Update(_) if sets(table, write, key) => ("UPDATE", reference.on_update),
                Operation::Update(_) | Operation::Insert => continue,
            };
            reach.concerns_keys = true;
            if let Some(action) = action.filter(|action| *action != "RESTRICT") {
                let parent = &write.table;
                reach.action = Some(format!(
                    "ON {event} {action} on the rows of {child} that refer to {parent}"
                ));
            }
        }
    }
}

fn is_name(token: &Token<'_>, name: &str) -> bool {
    token.name().is_some_and(|it| it.eq_ignore_ascii_case(name))
}

fn foreign_keys(table: &TableDefinition) -> impl Iterator<Item = (&Constraint, &Reference)> {
    table.constraints.iter().filter_map(|constraint| match &constraint.kind {
        ConstraintKind::ForeignKey(reference) => Some((constraint, reference)),
        _ => None,
    })
}

/// Whether a write gives one of these columns a value.
fn sets(table: &TableDefinition, write: &Write, columns: &[String]) -> bool {
    match &write.operation {
        Operation::Insert => true,
        Operation::Delete => false,
        Operation::Update(assigned) => {
            !changed_columns(table, assigned).is_disjoint(&lowercase(columns))
        }
    }
}

/// Whether a write can delete the rows that it conflicts with.
fn may_replace(table: &TableDefinition, write: &Write) -> bool {
    match write.on_conflict {
        Some(action) => action == "REPLACE",
        None => table.constraints.iter().any(|key| {
            has_conflict_action(&key.text, "REPLACE") && sets(table, write, &key.columns)
        }),
    }
}

fn rename(name: &mut String, old: &str, new: &str) {
    if name.eq_ignore_ascii_case(old) {
        new.clone_into(name);
    }
}
