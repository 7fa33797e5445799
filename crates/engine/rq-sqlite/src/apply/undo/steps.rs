//! Runs the steps that roll a schema back. The history records them as it does any migration, so
//! that the undo can be undone.

use rq_history::{Note, NoteKind};
use rq_sql::{ValueRef, frozen::quoting::quote_identifier};
use rq_undo::plan::{Action, Misfit, Step, TrialResult, UndoEntry};
use rusqlite::ffi;

use super::{compile, define, execute, malformed, rebuild, watch};
use crate::{
    apply::facts::{Schema, StatementFacts},
    apply::history::catalog::{Catalog, HeaderField},
    apply::session::WriterConnection,
    connection::name_at,
    error::SqliteError,
    statement::{pragma::Writable, prepared::PreparedStatement},
};

/// Whether a step makes the entry's changes to this table.
pub(super) fn rebuilds(undo: &UndoEntry, table: &str) -> bool {
    undo.first_steps
        .iter()
        .any(|step| step.table == table && matches!(step.action, Some(Action::Rebuild(_))))
}

/// Runs steps until a row does not fit.
pub(super) fn run(
    session: &mut WriterConnection,
    steps: &[Step],
    undo: &UndoEntry,
    failures_max: usize,
    result: &mut TrialResult,
) -> Result<(), SqliteError> {
    for step in steps {
        match run_step(session, step, undo, failures_max, result) {
            // A unique index has found duplicates.
            Err(error) if error.primary() == ffi::SQLITE_CONSTRAINT => {
                result.misfits.push(Misfit {
                    table: step.table.clone(),
                    reason: error.message,
                    ..Misfit::default()
                });
            }
            outcome => outcome?,
        }
        if !result.misfits.is_empty() {
            break;
        }
    }
    Ok(())
}

fn run_step(
    session: &mut WriterConnection,
    step: &Step,
    undo: &UndoEntry,
    failures_max: usize,
    result: &mut TrialResult,
) -> Result<(), SqliteError> {
    let table = &step.table;
    let mut notes = Vec::new();
    match step.action.as_ref().ok_or_else(|| malformed("a step has no action"))? {
        Action::Rename(name) => {
            let triggers = "SELECT name FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = ? COLLATE NOCASE";
            let names: Vec<String> = session
                .connection()
                .prepare(triggers)?
                .query_map([table], |row| name_at(row, 0))?
                .collect::<Result<_, _>>()?;
            for trigger in names {
                define(session, &format!("DROP TRIGGER main.{}", quote_identifier(&trigger)))?;
            }
            let clause = format!("RENAME TO {}", quote_identifier(name));
            notes =
                edit_schema(session, table, None, |session| alter_alone(session, table, &clause))?;
        }
        Action::Run(sql) => notes = define(session, sql)?,
        Action::DropColumn(column) => {
            let clause = format!("DROP COLUMN {}", quote_identifier(column));
            notes = edit_schema(session, table, Some(column), |session| {
                alter_alone(session, table, &clause)
            })?;
        }
        Action::Redefine(sql) => {
            notes = edit_schema(session, table, None, |session| {
                let update =
                    "UPDATE main.sqlite_schema SET sql = ? WHERE type = 'table' AND name = ?";
                Ok(session.connection().execute(update, [sql, table]).map(drop)?)
            })?;
            session.changes.history().mark_as_respelling();
        }
        Action::Rebuild(copy) => {
            for (number, sql) in copy.statements.iter().enumerate() {
                notes.extend(define(session, sql)?);
                if number == 0 {
                    session.changes.history().set_copy_source(&copy.source);
                }
            }
            session.record_internal_changes()?;
            rebuild::copy_rows(session, copy, undo, failures_max, result)?;
            session.changes.end_statement();
        }
    }
    let history = &mut *session.changes.history();
    for note in notes {
        history.add_note(Note::new(NoteKind::SchemaChanged, ""));
        history.add_note(note);
    }
    Ok(())
}

/// Alters a table with a writable schema, and makes all connections read the result.
fn edit_schema(
    session: &mut WriterConnection,
    table: &str,
    dropped_column: Option<&String>,
    edit: impl FnOnce(&mut WriterConnection) -> Result<(), SqliteError>,
) -> Result<Vec<Note>, SqliteError> {
    let facts = StatementFacts {
        schema: Schema::Definition,
        alters: true,
        redefines: Some(table.to_owned()),
        dropped_column: dropped_column.cloned(),
        ..StatementFacts::default()
    };
    watch(session, &facts, |session| {
        session.set_writable_schema(Writable::On)?;
        edit(session)?;
        let version = Catalog::of(session.connection()).header(HeaderField::SchemaVersion);
        let next = version.wrapping_add(1).cast_signed();
        session.connection().execute_batch(&format!("PRAGMA main.schema_version = {next}"))?;
        session.set_writable_schema(Writable::Off)?;
        session.reload_schema()
    })
}

/// Runs an `ALTER TABLE`, and reverses what SQLite does to other definitions: it rewrites the
/// table's name and all double-quoted strings. With a writable schema, it tolerates broken views.
fn alter_alone(
    session: &mut WriterConnection,
    table: &str,
    clause: &str,
) -> Result<(), SqliteError> {
    let query =
        "SELECT rowid, sql, tbl_name FROM main.sqlite_schema WHERE type <> 'table' OR name <> ?";
    let mut others = PreparedStatement::internal(session.connection(), query)?;
    others.bind(1, ValueRef::Text(table.as_bytes()))?;
    let mut definitions = Vec::new();
    while others.step()? {
        definitions.push(others.owned_row());
    }
    drop(others);
    let table = quote_identifier(table);
    execute(&mut compile(session, &format!("ALTER TABLE main.{table} {clause}"))?, [])?;
    // The indexes and shadow tables of a renamed table keep their new text.
    let update =
        "UPDATE main.sqlite_schema SET sql = ?2 WHERE rowid = ?1 AND sql <> ?2 AND tbl_name = ?3";
    let mut restore = PreparedStatement::internal(session.connection(), update)?;
    for definition in definitions {
        execute(&mut restore, definition.iter().map(rq_sql::Value::as_ref))?;
    }
    Ok(())
}
