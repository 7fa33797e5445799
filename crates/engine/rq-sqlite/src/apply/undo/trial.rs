//! Serves the planner of an undo on the leader's writer, between two entries. Everything is rolled back.

use rq_history::{
    Definition,
    row::{RowKey, Table},
};
use rq_sql::{Value, frozen::quoting::quote_identifier};
use rq_undo::plan::{
    Checks, Database, ForeignKey, Plan, Planner, Schema, Step, TrialResult, UndoEntry,
};
use rusqlite::Connection;

use super::{
    create_table, full_text::inconsistent_indexes, query, references, rows::key_condition, run,
    steps,
};
use crate::{
    apply::{
        history::catalog::{Catalog, TableKind},
        session::WriterConnection,
        writer::Writer,
    },
    connection::{name_at, set_early_spill},
    error::{LocalError, SqliteError},
    limits::meter::Meter,
    schema::definitions::read_definitions,
    statement::prepared::PreparedStatement,
};

/// Why an undo cannot be planned.
#[derive(Debug)]
pub enum UndoError {
    /// SQLite rejects the undo as a whole, with this message.
    Rejected(String),
    /// A failure of this node.
    Local(LocalError),
}

impl From<SqliteError> for UndoError {
    fn from(error: SqliteError) -> Self {
        if error.is_local() {
            Self::Local(error.into_local("planning an undo"))
        } else {
            Self::Rejected(error.message)
        }
    }
}

impl Writer {
    /// Describes the schema as it is once these tables are created again, and these steps have run.
    ///
    /// # Errors
    /// See [`UndoError`].
    pub fn schema_for_undo(
        &mut self,
        creates: &[Definition],
        preview: &[Step],
    ) -> Result<Schema, UndoError> {
        self.end_dry_run().map_err(UndoError::Local)?;
        let version = self.schema_cookie()?;
        Ok(rolled_back(&mut self.session, |session| {
            for definition in creates {
                create_table(session, definition)?;
            }
            let current = Schema { version, ..read_schema(session.connection())? };
            if preview.is_empty() {
                return Ok(current);
            }
            session.begin_request(0, super::SETTINGS)?;
            steps::run(session, preview, &UndoEntry::default(), 1, &mut TrialResult::default())?;
            let Schema { tables, foreign_keys, indexes, .. } = read_schema(session.connection())?;
            Ok(Schema { tables, foreign_keys, indexes, ..current })
        })?)
    }

    /// Completes the plan of a planner that has read the history up to the entry `base`. Returns `None` if the planner
    /// is outdated. `clock_ms` is the time that constraints see.
    ///
    /// # Errors
    /// See [`UndoError`].
    pub fn plan_undo(
        &mut self,
        planner: Planner,
        base: u64,
        clock_ms: i64,
    ) -> Result<Option<Plan>, UndoError> {
        self.end_dry_run().map_err(UndoError::Local)?;
        if base != self.base() || planner.is_outdated(self.schema_cookie()?) {
            return Ok(None);
        }
        self.session.entry_context.begin_entry(clock_ms, [0; 16]);
        Ok(Some(planner.finish(base, &mut self.session)?))
    }
}

impl Database for WriterConnection {
    type Error = SqliteError;

    fn trial(
        &mut self,
        entry: &UndoEntry,
        schema: &Schema,
        checks: &Checks<'_>,
    ) -> Result<TrialResult, SqliteError> {
        rolled_back(self, |session| {
            let inconsistent = inconsistent_indexes(session.connection(), &checks.indexes)?;
            if !inconsistent.is_empty() {
                return Ok(TrialResult {
                    inconsistent_indexes: inconsistent,
                    ..TrialResult::default()
                });
            }
            // The checks need the tables that the entry drops.
            let mut result = run(
                session,
                &UndoEntry { drops: Vec::new(), ..entry.clone() },
                checks.failures_max,
                None,
            )?;
            if !result.is_clean() {
                return Ok(result);
            }
            for check in checks.references.iter().filter(|check| !check.keys.is_empty()) {
                result.failures.extend(references::violations(
                    session.connection(),
                    schema,
                    check,
                )?);
            }
            if result.is_clean() {
                result.inconsistent_indexes =
                    inconsistent_indexes(session.connection(), &checks.indexes)?;
                for (link, suspects) in &checks.returning_keys {
                    result.misfits.extend(references::later_orphan(
                        session.connection(),
                        schema,
                        link,
                        suspects,
                    )?);
                }
            }
            for table in &entry.drops {
                if !super::drop_empty_table(session, table)? {
                    result.occupied_tables.push(table.clone());
                }
            }
            Ok(result)
        })
    }

    fn read(&mut self, table: &Table, key: &RowKey<'_>) -> Result<Option<Vec<Value>>, SqliteError> {
        let columns: Vec<_> =
            table.columns.iter().map(|column| quote_identifier(&column.name)).collect();
        let (name, condition) = (quote_identifier(&table.name), key_condition(table, key));
        let sql = format!("SELECT {} FROM main.{name} WHERE {condition}", columns.join(", "));
        self.warm_virtual_tables();
        let mut statement = PreparedStatement::internal(self.connection(), &sql)?;
        query(&mut statement, key.iter().map(|(_, value)| *value), PreparedStatement::owned_row)
    }
}

fn rolled_back<T>(
    session: &mut WriterConnection,
    action: impl FnOnce(&mut WriterConnection) -> Result<T, SqliteError>,
) -> Result<T, SqliteError> {
    let _rules = Meter::follow(session.rules());
    session.changes.listen(false);
    session.lift_page_limit()?;
    session.schema_changed();
    set_early_spill(session.connection(), true)?;
    session.is_undo_trial = true;
    let result = session.begin_for_sql().and_then(|()| action(session));
    let result = super::within_space(session, result);
    session.is_undo_trial = false;
    session.schema_changed();
    let abandoned = session.abandon();
    set_early_spill(session.connection(), false)?;
    abandoned.and(result)
}

fn read_schema(connection: &Connection) -> rusqlite::Result<Schema> {
    let mut schema = Schema { objects: read_definitions(connection)?, ..Schema::default() };
    let mut names =
        connection.prepare("SELECT name FROM main.sqlite_schema WHERE type = 'table'")?;
    for name in names.query_map([], |row| name_at(row, 0))? {
        let name = name?;
        match Catalog::of(connection).kind(&name) {
            TableKind::Ordinary(layout) | TableKind::FullText(layout) => {
                schema.tables.push(layout.table);
            }
            TableKind::ExternalIndex(index) => schema.indexes.push(index),
            TableKind::Shadow | TableKind::Internal | TableKind::Unrecordable => {}
        }
        let mut list = connection
            .prepare(&format!("PRAGMA main.foreign_key_list({})", quote_identifier(&name)))?;
        let mut parts = list.query([])?;
        while let Some(part) = parts.next()? {
            if part.get::<_, i64>("seq")? == 0 {
                schema.foreign_keys.push(ForeignKey {
                    child: name.clone(),
                    parent: name_at(part, 2)?,
                    ..ForeignKey::default()
                });
            }
            if let Some(key) = schema.foreign_keys.last_mut() {
                key.child_columns.push(name_at(part, 3)?);
                key.parent_columns
                    .extend(Some(name_at(part, 4)?).filter(|column| !column.is_empty()));
            }
        }
    }
    schema.current_foreign_keys.clone_from(&schema.foreign_keys);
    Ok(schema)
}
