//! Implements libSQL's `ALTER TABLE … ALTER COLUMN … TO` by rebuilding the table.
//!
//! The rows wait in a temporary table while the table is dropped and created again. So SQLite
//! itself converts and checks every row, and the history sees an ordinary rebuild. No table is
//! renamed, because that would rewrite the definitions that refer to it.
//!
//! The statements and their order determine the pages, so they are part of rules 9. Rules 10
//! differ only for full-text indexes (`full_text`).

mod full_text;
mod plan;

use rq_sql::frozen::{
    alter_column::AlterColumn,
    quoting::{quote_identifier, quote_text},
    table::TableDefinition,
    token::tokens,
};
use rusqlite::{Connection, ffi};

use self::plan::{Rebuild, SAVED_ROWS, exists, query_texts};
use crate::{error::SqliteError, rules::RULES_10};

/// What callers append to the message of a violated constraint.
pub(crate) const MISFIT_ADVICE: &str =
    "; existing rows do not fit the new definition: update or delete them first";

/// The temporary table that receives the result of a check.
const CHECK_RESULT: &str = "temp.rq_alter_column_check";

/// Runs the statements of a rebuild with the permissions and limits of the client.
pub(crate) trait StatementRunner {
    /// Why the rebuild has failed.
    type Error: From<SqliteError>;

    /// The connection, for reading the schema.
    fn connection(&self) -> &Connection;

    /// Compiles a statement without running it.
    fn validate(&mut self, sql: &str) -> Result<(), Self::Error>;

    /// Runs a statement that returns no rows.
    fn run(&mut self, sql: &str) -> Result<(), Self::Error>;
}

/// Gives a column its new definition. The caller turns foreign keys off meanwhile, so that nothing
/// cascades, and rolls back to a savepoint after an error.
pub(crate) fn alter_column<Runner: StatementRunner>(
    runner: &mut Runner,
    statement: &AlterColumn,
    checks_foreign_keys: bool,
    rules: u32,
) -> Result<(), Runner::Error> {
    let rebuild = Rebuild::new(runner.connection(), statement)?;
    runner.validate(&format!("CREATE TEMP TABLE {}", rebuild.new_definition))?;
    let statements = rebuild.statements(runner.connection())?;
    let indexes =
        if rules >= RULES_10 { full_text::save_texts(runner, &rebuild)? } else { Vec::new() };
    for sql in statements {
        runner.run(&sql)?;
    }
    if checks_foreign_keys {
        check_foreign_keys(runner, &rebuild)?;
    }
    if rules < RULES_10 {
        rebuild_full_text_indexes(runner, &rebuild)?;
    }
    for index in indexes {
        index.follow_change(runner, &rebuild)?;
    }
    runner.run(&format!("DROP TABLE {SAVED_ROWS}"))
}

/// Checks the foreign keys in which the column is the child or the parent.
fn check_foreign_keys<Runner: StatementRunner>(
    runner: &mut Runner,
    rebuild: &Rebuild,
) -> Result<(), Runner::Error> {
    let (table, column) = (quote_text(&rebuild.table.name), quote_text(rebuild.column()));
    // A foreign key without parent columns refers to the primary key.
    let is_in_primary_key = rebuild.table.primary_key.iter().any(|name| name == rebuild.column());
    let keys = format!(
        r#"SELECT DISTINCT child.name, key."table", CAST(key.id AS TEXT)
           FROM main.sqlite_schema AS child, pragma_foreign_key_list(child.name, 'main') AS key
           WHERE child.type = 'table' AND (
               child.name = {table} AND key."from" = {column} COLLATE NOCASE
               OR key."table" = {table} COLLATE NOCASE
                   AND ifnull(key."to" = {column} COLLATE NOCASE, {is_in_primary_key}))
           ORDER BY 1, 3"#
    );
    for [child, parent, id] in query_texts(runner.connection(), &keys)? {
        let violations = format!(
            "SELECT 1 FROM pragma_foreign_key_check({}, 'main') WHERE fkid = CAST({} AS INTEGER)",
            quote_text(&child),
            quote_text(&id)
        );
        if has_rows(runner, &violations)? {
            require_parent_table(runner.connection(), &parent)?;
            let message = format!(
                "FOREIGN KEY constraint failed: {child} refers to a missing row of {parent}"
            );
            return Err(SqliteError { code: ffi::SQLITE_CONSTRAINT_FOREIGNKEY, message }.into());
        }
    }
    Ok(())
}

/// Fails if a foreign key names a missing table. The definition is then at fault, and not the rows.
fn require_parent_table(connection: &Connection, parent: &str) -> Result<(), SqliteError> {
    let query = format!(
        "SELECT 1 FROM main.sqlite_schema WHERE type = 'table' AND name = {} COLLATE NOCASE",
        quote_text(parent)
    );
    if exists(connection, &query)? {
        return Ok(());
    }
    let message = format!("no such table: {parent}");
    Err(SqliteError { code: ffi::SQLITE_ERROR, message })
}

/// Under rules 9, rebuilds the full-text indexes that name the column, if the text of a value has
/// changed.
fn rebuild_full_text_indexes<Runner: StatementRunner>(
    runner: &mut Runner,
    rebuild: &Rebuild,
) -> Result<(), Runner::Error> {
    let virtual_tables =
        "SELECT sql FROM main.sqlite_schema WHERE type = 'table' AND rootpage = 0 ORDER BY rowid";
    for [sql] in query_texts(runner.connection(), virtual_tables)? {
        let Some(index) = TableDefinition::parse(&sql) else { continue };
        let content = index.module_option("content").unwrap_or_default();
        let mut columns =
            index.module_arguments.iter().filter_map(|argument| tokens(argument).next()?.name());
        if matches!(index.module.as_deref(), Some("fts4" | "fts5"))
            && content.eq_ignore_ascii_case(&rebuild.table.name)
            && columns.any(|name| name.eq_ignore_ascii_case(rebuild.column()))
            && has_rows(runner, &rebuild.changed_texts_query())?
        {
            let name = quote_identifier(&index.name);
            runner.run(&format!("INSERT INTO main.{name} ({name}) VALUES ('rebuild')"))?;
        }
    }
    Ok(())
}

/// Whether a query returns a row. The query runs as a write, within the limits of the client.
fn has_rows<Runner: StatementRunner>(
    runner: &mut Runner,
    query: &str,
) -> Result<bool, Runner::Error> {
    runner.run(&format!("CREATE TABLE {CHECK_RESULT} (found)"))?;
    runner.run(&format!("INSERT INTO {CHECK_RESULT} SELECT 1 WHERE EXISTS ({query})"))?;
    let is_found = exists(runner.connection(), &format!("SELECT 1 FROM {CHECK_RESULT}"))?;
    runner.run(&format!("DROP TABLE {CHECK_RESULT}"))?;
    Ok(is_found)
}
