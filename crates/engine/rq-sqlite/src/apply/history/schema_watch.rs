//! Finds out how a statement has changed the schema, by comparing it before and after.

use std::collections::BTreeMap;

use rq_history::{Definition, Note, NoteKind, SchemaEvent, StoredObject, row::Table};
use rusqlite::{Connection, OptionalExtension as _, Params};

use super::{
    HistoryRecorder,
    catalog::{Catalog, HeaderField, TableKind},
    pending::Mark,
};
use crate::apply::facts::{Schema, StatementFacts};

/// Rows of `sqlite_schema` by their row IDs, which an `ALTER TABLE` keeps.
type StoredObjects = BTreeMap<i64, StoredObject>;

/// The state before a statement that may change the schema.
#[derive(Debug)]
pub(crate) struct SchemaWatch {
    versions: [u32; 2],
    /// The table that the statement alters or drops, if any.
    table: Option<String>,
    columns: Vec<String>,
    layout: Option<Table>,
    /// The definition of an ordinary table that the statement drops.
    definition: Option<Definition>,
    /// `None` for a PRAGMA, and if the definitions cannot be read.
    objects: Option<WatchedObjects>,
    /// The table that the statement creates and fills. The hook does not report those rows.
    filled_table: Option<String>,
    /// The point before the recorded values of a column that the statement drops.
    before_values: Option<Mark>,
}

/// The definitions that a statement can change.
#[derive(Debug)]
struct WatchedObjects {
    before: StoredObjects,
    /// The definitions after this row are read again.
    last_unaffected_row: i64,
}

impl SchemaWatch {
    pub(crate) fn begin(
        connection: &Connection,
        facts: &StatementFacts,
        history: &mut HistoryRecorder,
    ) -> Option<Self> {
        if (facts.schema != Schema::Definition && facts.pragma.is_none()) || !history.is_on() {
            return None;
        }
        let catalog = Catalog::of(connection);
        let table = facts.redefines.as_deref();
        let dropped = table
            .filter(|table| !facts.alters && matches!(catalog.kind(table), TableKind::Ordinary(_)));
        let mut watch = Self {
            versions: versions(catalog),
            table: facts.redefines.clone(),
            columns: table.map(|table| catalog.column_names(table)).unwrap_or_default(),
            layout: table.and_then(|table| layout(catalog, table)),
            // Without the definition, the drop is listed like any other change of the schema.
            definition: dropped.and_then(|table| read_definition(connection, table).ok()),
            objects: None,
            filled_table: facts.table_from_select().map(str::to_owned),
            before_values: None,
        };
        if facts.pragma.is_none() && history.accepts_events() {
            watch.objects = WatchedObjects::read(connection, facts).ok();
        }
        if let Some((table, column)) = table.zip(facts.dropped_column.as_deref()) {
            watch.before_values = Some(history.mark());
            history.scan_table(connection, table, Some(column));
        }
        Some(watch)
    }

    /// Records the statement's event, and returns the notes that describe it.
    pub(crate) fn finish(
        self,
        connection: &Connection,
        history: &mut HistoryRecorder,
    ) -> Vec<Note> {
        let catalog = Catalog::of(connection);
        let remaining =
            self.table.as_ref().map(|table| catalog.column_names(table)).unwrap_or_default();
        if let Some(mark) = self.before_values.filter(|_| remaining.len() + 1 != self.columns.len())
        {
            history.roll_back_to(mark);
        }
        // A failure that has ended the transaction makes the entry run again.
        if versions(catalog) == self.versions || connection.is_autocommit() {
            return Vec::new();
        }
        history.add_event(self.event(connection).unwrap_or_else(SchemaEvent::incomplete));
        if let Some(table) = &self.filled_table {
            history.scan_table(connection, table, None);
        }
        let mut notes = vec![Note::new(NoteKind::SchemaChanged, "")];
        let Some(table) = self.table else { return notes };
        if self.definition.is_some() {
            return vec![Note {
                definition: self.definition,
                ..Note::new(NoteKind::TableDropped, &table)
            }];
        }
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

    fn event(&self, connection: &Connection) -> Option<SchemaEvent> {
        let catalog = Catalog::of(connection);
        let mut event = SchemaEvent::default();
        if versions(catalog)[0] == self.versions[0] {
            event.old_user_version = Some(self.versions[1].cast_signed());
            return Some(event);
        }
        let WatchedObjects { before, last_unaffected_row } = self.objects.as_ref()?;
        let mut after = read_objects(connection, "rowid > ?", [last_unaffected_row]).ok()?;
        let is_ordinary = |table: &StoredObject| table.sql.starts_with("CREATE TABLE");
        for (row, old) in before {
            let new = after.remove(row);
            if old.kind == "table" && Some(&old.name) == self.table.as_ref() {
                if let Some(new) = &new {
                    event.table_after = Some(layout(catalog, &new.name)?);
                }
                if new.is_some() || is_ordinary(old) {
                    event.table_before = Some(self.layout.clone()?);
                }
            } else if new.as_ref() == Some(old) {
                continue;
            }
            event.removed.push(old.clone());
            event.added.extend(new);
        }
        if before.is_empty() {
            event.added.extend(after.into_values());
            if let Some(table) = event.added.first().filter(|object| is_ordinary(object)) {
                event.table_after = Some(layout(catalog, &table.name)?);
            }
        }
        event.sequence = self.definition.as_ref().and_then(|definition| definition.sequence);
        Some(event)
    }
}

impl WatchedObjects {
    /// Reads no more than SQLite itself does, so that a script with thousands of tables stays fast.
    fn read(connection: &Connection, facts: &StatementFacts) -> rusqlite::Result<Self> {
        if facts.alters {
            return Ok(Self {
                before: read_objects(connection, "true", [])?,
                last_unaffected_row: i64::MIN,
            });
        }
        let condition = "(type = ?1 AND name = ?2) OR (?1 IN ('table', 'view') AND tbl_name = ?2 COLLATE NOCASE)";
        let before = match &facts.dropped_object {
            Some((kind, name)) => read_objects(connection, condition, [kind.as_str(), name])?,
            None => StoredObjects::new(),
        };
        let last_row = "SELECT ifnull(max(rowid), 0) FROM main.sqlite_schema";
        Ok(Self {
            before,
            last_unaffected_row: connection.query_row(last_row, [], |row| row.get(0))?,
        })
    }
}

/// Reads the user's definitions that meet a condition. Fails if one is not valid UTF-8.
fn read_objects(
    connection: &Connection,
    condition: &str,
    parameters: impl Params,
) -> rusqlite::Result<StoredObjects> {
    let mut query = connection.prepare(&format!(
        "SELECT rowid, type, name, tbl_name, sql FROM main.sqlite_schema WHERE sql NOT NULL AND ({condition})"
    ))?;
    let mut rows = query.query(parameters)?;
    let mut objects = StoredObjects::new();
    while let Some(row) = rows.next()? {
        let text = |column: usize| -> rusqlite::Result<String> {
            Ok(row.get_ref(column)?.as_str()?.to_owned())
        };
        let object =
            StoredObject { kind: text(1)?, name: text(2)?, table: text(3)?, sql: text(4)? };
        if !Catalog::of(connection).is_internal(&object.table) {
            objects.insert(row.get(0)?, object);
        }
    }
    Ok(objects)
}

/// The stored columns of a table; `None` for an ordinary table whose rows cannot be recorded.
fn layout(catalog: Catalog<'_>, name: &str) -> Option<Table> {
    if catalog.is_virtual(name) {
        // Only the name of a virtual table can change.
        return Some(Table { name: name.to_owned(), ..Table::default() });
    }
    let TableKind::Ordinary(layout) = catalog.kind(name) else { return None };
    Some(layout.table)
}

fn versions(catalog: Catalog<'_>) -> [u32; 2] {
    [HeaderField::SchemaVersion, HeaderField::UserVersion].map(|field| catalog.header(field))
}

fn read_definition(connection: &Connection, table: &str) -> rusqlite::Result<Definition> {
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
