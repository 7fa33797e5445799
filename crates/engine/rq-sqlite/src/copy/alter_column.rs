//! Runs `ALTER COLUMN … TO` in a script on a private database file.

use rq_sql::schema::AlterColumn;
use rusqlite::{Connection, config::DbConfig, ffi};

use crate::{
    apply::alter_column::{MISFIT_ADVICE, StatementRunner, alter_column},
    entry::Counters,
    error::SqliteError,
    functions,
    rules::NEWEST_RULES,
};

struct ScriptRunner<'a>(&'a Connection);

/// Alters a column. After an error, the caller discards the file.
pub(super) fn run(connection: &Connection, statement: &AlterColumn) -> Result<(), SqliteError> {
    let counters = Counters {
        last_insert_rowid: connection.last_insert_rowid(),
        changes: connection.changes(),
        total_changes: 0,
    };
    let enforces_foreign_keys = connection.db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, false)?;
    // The other members receive the resulting pages, so they need not know these rules.
    let mut result =
        alter_column(&mut ScriptRunner(connection), statement, enforces_foreign_keys, NEWEST_RULES);
    if let Err(error) = &mut result
        && error.primary() == ffi::SQLITE_CONSTRAINT
    {
        error.message.push_str(MISFIT_ADVICE);
    }
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, enforces_foreign_keys)?;
    functions::set_counters(connection, counters);
    result
}

impl StatementRunner for ScriptRunner<'_> {
    type Error = SqliteError;

    fn connection(&self) -> &Connection {
        self.0
    }

    fn validate(&mut self, sql: &str) -> Result<(), SqliteError> {
        Ok(self.0.prepare(sql).map(drop)?)
    }

    fn run(&mut self, sql: &str) -> Result<(), SqliteError> {
        Ok(self.0.execute_batch(sql)?)
    }
}
