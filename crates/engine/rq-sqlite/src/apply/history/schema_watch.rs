//! Finds out how a statement has changed the schema, by comparing it before and after.

use rq_history::{Definition, Note, NoteKind};
use rusqlite::{Connection, OptionalExtension as _};

use super::catalog::{Catalog, HeaderField, TableKind};
use crate::apply::facts::{Schema, StatementFacts};

/// The state before a statement that may change the schema.
#[derive(Debug)]
pub(crate) struct SchemaWatch {
    versions: [u32; 2],
    /// The table that the statement alters or drops, if any.
    table: Option<String>,
    columns: Vec<String>,
    /// The definition of an ordinary table that the statement drops.
    definition: Option<Definition>,
}

impl SchemaWatch {
    pub(crate) fn begin(connection: &Connection, facts: &StatementFacts) -> Option<Self> {
        if facts.schema != Schema::Definition && facts.pragma.is_none() {
            return None;
        }
        let catalog = Catalog::of(connection);
        let table = facts.redefines.as_deref();
        let dropped = table
            .filter(|table| !facts.alters && matches!(catalog.kind(table), TableKind::Ordinary(_)));
        Some(Self {
            versions: versions(catalog),
            table: facts.redefines.clone(),
            columns: table.map(|table| catalog.column_names(table)).unwrap_or_default(),
            // Without the definition, the drop is listed like any other change of the schema.
            definition: dropped.and_then(|table| read_definition(connection, table).ok()),
        })
    }

    pub(crate) fn finish(self, connection: &Connection) -> Vec<Note> {
        let catalog = Catalog::of(connection);
        if versions(catalog) == self.versions {
            return Vec::new();
        }
        let mut notes = vec![Note::new(NoteKind::SchemaChanged, "")];
        let Some(table) = self.table else { return notes };
        if self.definition.is_some() {
            return vec![Note {
                definition: self.definition,
                ..Note::new(NoteKind::TableDropped, &table)
            }];
        }
        let remaining = catalog.column_names(&table);
        if remaining.is_empty() {
            notes.push(Note::new(NoteKind::TableRemoved, &table));
        } else {
            let removed = self.columns.into_iter().filter(|column| !remaining.contains(column));
            notes.extend(
                removed.map(|column| Note { column, ..Note::new(NoteKind::ColumnRemoved, &table) }),
            );
        }
        notes
    }
}

fn versions(catalog: Catalog<'_>) -> [u32; 2] {
    [HeaderField::SchemaVersion, HeaderField::UserVersion].map(|field| catalog.header(field))
}

pub(crate) fn read_definition(
    connection: &Connection,
    table: &str,
) -> rusqlite::Result<Definition> {
    let mut objects = connection.prepare(
        "SELECT sql FROM main.sqlite_schema WHERE tbl_name = ?1 COLLATE NOCASE AND sql NOT NULL \
         ORDER BY type <> 'table', rowid",
    )?;
    let statements = objects.query_map([table], |row| row.get(0))?.collect::<Result<_, _>>()?;
    let mut sequence = None;
    if !Catalog::of(connection).column_names("sqlite_sequence").is_empty() {
        let query = "SELECT seq FROM main.sqlite_sequence WHERE name = ?1";
        sequence = connection.query_row(query, [table], |row| row.get(0)).optional()?;
    }
    Ok(Definition { table: table.to_owned(), statements, sequence })
}
