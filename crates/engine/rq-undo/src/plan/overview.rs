//! Sums up the chosen writes, of which there can be too many to keep.

use std::collections::{BTreeMap, BTreeSet};

use crate::migration::survey::{copies_rows, writes_journal};
use rq_history::{
    NoteKind, Write, WriteId, document::UndoRequest, has_name, is_virtual_table, row::Table,
};
use rq_sql::{
    schema::{SchemaObject, VirtualTables, is_migration_journal},
    token::{Token, tokens},
};

/// What the examined writes have done together. The writes arrive newest first.
#[derive(Debug, Default)]
pub(super) struct Overview {
    /// Named writes that have not changed the wanted tables, but may belong to their migration.
    pub(super) other_writes: Vec<WriteId>,
    /// Warnings of what stays, unless the writes turn out to be a migration.
    pub(super) leftovers: Vec<String>,
    /// All names of tables in the records.
    pub(super) names: BTreeSet<String>,
    /// The tables with changed rows, each with whether it has lost any values.
    pub(super) changed_tables: BTreeMap<String, bool>,
    /// The lowercase names that no table had before the writes.
    pub(super) new_tables: BTreeSet<String>,
    pub(super) renamed_tables: BTreeSet<String>,
    pub(super) filled_tables: BTreeSet<String>,
    /// The definitions of the virtual tables that were dropped or renamed.
    pub(super) removed_virtual_tables: Vec<SchemaObject>,
    /// All recorded columns of the table whose values are to be copied.
    pub(super) copied_table: Option<Table>,
    /// The times of the first and the last write that could be a part of a migration.
    pub(super) period: Option<(i64, i64)>,
    pub(super) row_bytes: u64,
}

impl Overview {
    pub(super) fn add(&mut self, write: &Write, request: &UndoRequest) {
        self.row_bytes += write.row_bytes();
        self.names.extend(write.table_names().cloned());
        for table in write.changed_tables() {
            *self.changed_tables.entry(table.name.clone()).or_default() |= table.loses_values();
            self.filled_tables.extend((table.inserted > 0).then(|| table.name.clone()));
        }
        let renames = write.notes.iter().filter(|note| note.kind() == NoteKind::TableRemoved);
        self.renamed_tables.extend(renames.map(|note| note.table.clone()));
        for object in write.schema_events.iter().flat_map(|event| &event.removed) {
            if is_virtual_table(&object.sql) {
                self.removed_virtual_tables.extend(object.describe());
            }
        }
        if write.changes_schema() || copies_rows(write) || writes_journal(write) {
            self.period.get_or_insert((write.time_ms, write.time_ms)).0 = write.time_ms;
            self.find_new_tables(write);
        }
        if request.copy.is_none() {
            return;
        }
        for table in write.described_tables().unwrap_or_default() {
            if has_name(&request.writes.tables, &table.name) {
                let known = self.copied_table.get_or_insert_with(|| table.clone());
                for column in table.columns.into_iter().skip(table.has_hidden_rowid.into()) {
                    if known.column(&column.name).is_none() {
                        known.columns.push(column);
                    }
                }
            }
        }
    }

    fn find_new_tables(&mut self, write: &Write) {
        for event in write.schema_events.iter().rev() {
            self.new_tables
                .extend(event.added.iter().map(|object| object.name.to_ascii_lowercase()));
            for object in &event.removed {
                self.new_tables.remove(&object.name.to_ascii_lowercase());
            }
        }
        // A record without definitions has only its statements to go by.
        for sql in write.statements.iter().rev().filter(|_| write.lacks_definitions()) {
            let tokens: Vec<_> = tokens(sql).filter(Token::is_significant).collect();
            for [verb, keyword, name] in tokens.array_windows().rev() {
                let Some(name) = name.name().map(|name| name.to_ascii_lowercase()) else {
                    continue;
                };
                let phrase = format!("{} {}", verb.text, keyword.text).to_ascii_lowercase();
                match phrase.as_str() {
                    "create table" | "not exists" | "rename to" => self.new_tables.insert(name),
                    "drop table" | "if exists" | "alter table" => self.new_tables.remove(&name),
                    _ => false,
                };
            }
        }
    }

    /// The user's tables that have lost rows or values.
    pub(super) fn damaged_tables(&self) -> Vec<String> {
        let removed = VirtualTables::of(&self.removed_virtual_tables);
        let damaged = self.changed_tables.iter().filter(|(name, has_losses)| {
            **has_losses
                && !self.new_tables.contains(&name.to_ascii_lowercase())
                && !is_migration_journal(name)
                && !removed.needs_extension(name)
        });
        damaged.map(|(name, _)| name.clone()).collect()
    }
}
