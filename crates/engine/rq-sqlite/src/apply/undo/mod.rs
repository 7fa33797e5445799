//! Applies the entry of an undo, which needs rules 7. The statements here and in `rows` and `full_text` decide the
//! pages, so they are part of those rules. Likewise, `steps` and `rebuild` are part of rules 8.
//!
//! No trigger and no action of a foreign key fires, because their effects are among the rows. If the leader has run the
//! entry once already (`trial`), only its disk space has a budget. Under rules 12, an undo of plain rows skips the trial,
//! and has the budgets of a request instead.

mod full_text;
mod rebuild;
mod references;
mod rows;
mod steps;
pub(crate) mod trial;

use rq_history::{Definition, Note, NoteKind, row};
use rq_sql::{ErrorKind, ValueRef, frozen::quoting::quote_identifier};
use rq_undo::plan::{TrialResult, UndoEntry};
use rusqlite::{config::DbConfig, ffi};

use self::rows::RowWriter;
use crate::{
    apply::{
        facts::StatementFacts,
        history::schema_watch::SchemaWatch,
        plan::{Plan, Stop},
        session::WriterConnection,
        space::SpaceCounter,
    },
    connection::set_early_spill,
    entry::{Budget, RequestOutcome, Settings},
    error::SqliteError,
    rules::RULES_11,
    schema::schema_memory,
    statement::{prepared::PreparedStatement, text::SqlText},
};

/// The settings of every undo.
pub(super) const SETTINGS: Settings =
    Settings { foreign_keys: false, budget: Budget { steps: 0, pages: 0, memory: 0 } };

/// Runs an undo inside the transaction of its entry. If any part fails, the entry has no effect.
pub(super) fn run_entry(
    session: &mut WriterConnection,
    plan: &mut Plan,
    undo: &UndoEntry,
    budget: Budget,
) -> Result<Vec<RequestOutcome>, Stop> {
    // An undo has a statement for each row, so it needs the interior pages in the cache.
    set_early_spill(session.connection(), session.rules() >= RULES_11)?;
    let result = run(session, undo, 1, undo.is_untried.then_some(budget));
    set_early_spill(session.connection(), false)?;

    let reason = match result {
        Ok(result) if result.is_clean() => {
            session.schema_gauge.set(schema_memory::estimate(session.connection())?);
            return Ok(vec![RequestOutcome::default()]);
        }
        Ok(_) => "the rows are not as the undo expects them".to_owned(),
        Err(error) if undo.is_untried && is_caused_by_extension(&error) => error.message,
        Err(error) if error.is_local() => return Err(error.into()),
        Err(error) => error.message,
    };
    // The kind tells the leader that a trial can explain the failure.
    plan.fail(if undo.is_untried { ErrorKind::Constraint } else { ErrorKind::Other }, &reason);
    Err(Stop::Retry)
}

/// Whether a function or a collation causes an error that looks like a local failure. It recurs on all nodes, so it
/// must be a result, as for a client's statement (`execute/failure.rs`).
fn is_caused_by_extension(error: &SqliteError) -> bool {
    error.code == ffi::SQLITE_CORRUPT_INDEX
        || matches!(error.primary(), ffi::SQLITE_MISUSE | ffi::SQLITE_BUSY)
}

/// Runs an undo, but no further than to `failures_max` failed changes.
fn run(
    session: &mut WriterConnection,
    undo: &UndoEntry,
    failures_max: usize,
    budget: Option<Budget>,
) -> Result<TrialResult, SqliteError> {
    // A reload before and after keeps the virtual tables and the cached statements independent of a trial.
    session.schema_changed();
    session.begin_request(0, SETTINGS)?;
    session.connection().set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, false)?;
    let files = SpaceCounter::of(session.connection()).count_temporary_files(0);
    let result = run_without_triggers(session, undo, failures_max, budget);
    drop(files);
    let result = within_space(session, result);
    session.changes.end_statement();
    session.schema_changed();
    session.connection().set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, true)?;
    result
}

/// Replaces a result if the budget of disk space was exceeded. The error is not a local failure.
fn within_space<T>(
    session: &WriterConnection,
    result: Result<T, SqliteError>,
) -> Result<T, SqliteError> {
    match session.space_error() {
        Some(error) => Err(SqliteError { code: ffi::SQLITE_ERROR, message: error.message }),
        None => result,
    }
}

fn run_without_triggers(
    session: &mut WriterConnection,
    undo: &UndoEntry,
    failures_max: usize,
    budget: Option<Budget>,
) -> Result<TrialResult, SqliteError> {
    let mut result = TrialResult::default();
    for definition in &undo.creates {
        create_table(session, definition)?;
        session.changes.history().add_note(Note::new(NoteKind::TableRecreated, &definition.table));
    }
    steps::run(session, &undo.first_steps, undo, failures_max, &mut result)?;
    if !result.is_clean() {
        return Ok(result);
    }
    let is_rebuilt: Vec<_> =
        undo.tables.iter().map(|table| steps::rebuilds(undo, &table.name)).collect();
    session.record_internal_changes()?;
    let removed: Vec<_> = undo
        .indexes
        .iter()
        .map(|update| full_text::remove_documents(session, update))
        .collect::<Result<_, _>>()?;
    let mut writer = RowWriter::new(undo, budget);
    for (position, change) in row::changes(&undo.rows, &undo.tables).enumerate() {
        let change = change.map_err(|error| malformed(&error.to_string()))?;
        if !is_rebuilt[change.table]
            && let Err(reason) = writer.apply(session, &change)?
        {
            result.failures.push((position, reason));
            if result.failures.len() >= failures_max {
                return Ok(result);
            }
        }
    }
    let moved = writer.finish();
    for (update, removed) in undo.indexes.iter().zip(removed) {
        result.has_moved_documents |= full_text::add_documents(session, update, &removed, &moved)?;
    }
    session.changes.end_statement();
    for table in &undo.drops {
        if !drop_empty_table(session, table)? {
            result.occupied_tables.push(table.clone());
        }
    }
    if result.is_clean() {
        steps::run(session, &undo.last_steps, undo, failures_max, &mut result)?;
    }
    session.flush()?;
    Ok(result)
}

fn create_table(
    session: &mut WriterConnection,
    definition: &Definition,
) -> Result<(), SqliteError> {
    for sql in &definition.statements {
        define(session, sql)?;
    }
    if let Some(sequence) = definition.sequence {
        let values = [ValueRef::Text(definition.table.as_bytes()), ValueRef::Integer(sequence)];
        execute(&mut compile(session, "INSERT INTO main.sqlite_sequence VALUES (?, ?)")?, values)?;
    }
    Ok(())
}

fn drop_empty_table(session: &mut WriterConnection, table: &str) -> Result<bool, SqliteError> {
    let name = quote_identifier(table);
    if execute(&mut compile(session, &format!("SELECT 1 FROM main.{name}"))?, [])? {
        return Ok(false);
    }
    for note in define(session, &format!("DROP TABLE main.{name}"))? {
        session.changes.history().add_note(note);
    }
    Ok(true)
}

/// Runs a statement that may change the schema. Returns the notes that a client's statement would get.
fn define(session: &mut WriterConnection, sql: &str) -> Result<Vec<Note>, SqliteError> {
    let statement = session.compile(&mut SqlText::new(sql)).map_err(|refused| refused.error)?;
    let mut prepared =
        statement.compiled.statement.ok_or_else(|| malformed("a statement is empty"))?;
    watch(session, &statement.facts, |session| {
        session.record_internal_changes()?;
        let result = execute(&mut prepared, []);
        session.changes.end_statement();
        result.map(drop)
    })
}

/// Records how an action changes the schema, and returns the notes on that.
fn watch(
    session: &mut WriterConnection,
    facts: &StatementFacts,
    action: impl FnOnce(&mut WriterConnection) -> Result<(), SqliteError>,
) -> Result<Vec<Note>, SqliteError> {
    let watch = SchemaWatch::begin(session.connection(), facts, &mut session.changes.history());
    if let Some(limit) = session.proposed_schema_limit
        && session.is_undo_trial
    {
        let change = session.begin_schema_change(facts)?;
        action(session)?;
        if !session.schema_change_fits(&change, limit)? {
            return Err(schema_memory::too_large());
        }
    } else {
        action(session)?;
    }
    let history = &mut *session.changes.history();
    history.forget_schema();
    Ok(watch.map(|watch| watch.finish(session.connection(), history)).unwrap_or_default())
}

/// Compiles a statement as a client's, so that the schema cannot make it use anything that differs between nodes.
fn compile(session: &mut WriterConnection, sql: &str) -> Result<PreparedStatement, SqliteError> {
    let statement = session.compile(&mut SqlText::new(sql)).map_err(|refused| refused.error)?;
    statement.compiled.statement.ok_or_else(|| malformed("a statement is empty"))
}

/// Runs a statement up to its first row, and passes that row to `read`.
fn query<'a, T>(
    statement: &mut PreparedStatement,
    values: impl IntoIterator<Item = ValueRef<'a>>,
    read: impl FnOnce(&PreparedStatement) -> T,
) -> Result<Option<T>, SqliteError> {
    for (slot, value) in (1..).zip(values) {
        statement.bind(slot, value)?;
    }
    let result = statement.step().map(|has_row| has_row.then(|| read(statement)));
    statement.reset();
    result
}

/// Runs a statement, and returns whether it has a row.
fn execute<'a>(
    statement: &mut PreparedStatement,
    values: impl IntoIterator<Item = ValueRef<'a>>,
) -> Result<bool, SqliteError> {
    Ok(query(statement, values, |_| ())?.is_some())
}

fn malformed(reason: &str) -> SqliteError {
    SqliteError { code: ffi::SQLITE_ERROR, message: format!("the undo is malformed: {reason}") }
}
