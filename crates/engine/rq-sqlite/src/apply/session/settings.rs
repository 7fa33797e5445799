//! Changes the settings of the writer connection, and resets what a request has left on the connection.

use std::collections::HashSet;

use rusqlite::{Connection, OptionalExtension as _, config::DbConfig, limits::Limit};

use super::WriterConnection;
use crate::{
    apply::foreign_keys,
    connection::name_at,
    entry::Settings,
    error::SqliteError,
    extension, functions,
    limits::{LONGEST_PATTERN, LONGEST_PATTERN_OF_RULES_1},
    rules::{PLAIN_SQL, RULES_5},
    statement::pragma::{self, Writable},
    statement::prepared::PreparedStatement,
};

impl WriterConnection {
    /// The apply rules under which statements run.
    pub(crate) fn rules(&self) -> u32 {
        self.rules
    }

    /// Sets the rules by which statements run from now on.
    pub(crate) fn set_rules(&mut self, rules: u32) -> Result<(), SqliteError> {
        self.statements.clear();
        if rules != self.rules {
            self.parsed = None;
        }
        // Under rules 1, views and triggers must not use functions that could do harm in an untrusted schema.
        let trusts = rules >= PLAIN_SQL;
        self.connection.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, trusts)?;
        let pattern = if trusts { LONGEST_PATTERN } else { LONGEST_PATTERN_OF_RULES_1 };
        self.connection.set_limit(Limit::SQLITE_LIMIT_LIKE_PATTERN_LENGTH, pattern)?;
        if rules >= RULES_5 && !self.has_regexp()? {
            functions::install_regexp(&self.connection)?;
            self.require_parsing();
        }
        self.authorizer.set_settings(|now| now.rules = rules);
        self.rules = rules;
        Ok(())
    }

    /// Whether the connection has the function behind `REGEXP`. The version of an extension takes precedence over ours.
    fn has_regexp(&self) -> Result<bool, SqliteError> {
        match PreparedStatement::internal(&self.connection, "SELECT regexp('', '')") {
            Err(error) if error.is_local() => Err(error),
            statement => Ok(statement.is_ok()),
        }
    }

    /// The extensions of the connection.
    pub(crate) fn extensions(&self) -> &[String] {
        &self.extensions
    }

    /// Loads the extensions that the connection does not have yet.
    pub(crate) fn use_extensions(&mut self, names: &[String]) -> Result<(), SqliteError> {
        let modules = virtual_table_modules(&self.connection)?;
        for name in names {
            if !self.extensions.contains(name) {
                extension::load(&self.connection, name)?;
                self.extensions.push(name.clone());
            }
        }
        // An extension must not override the functions that keep results deterministic.
        functions::install_maths(&self.connection)?;
        functions::install_on_writer(&self.connection, &self.entry_context)?;
        let added = virtual_table_modules(&self.connection)?;
        self.authorizer.allow_modules(added.difference(&modules).cloned());
        self.extensions.sort();
        self.schema_changed();
        Ok(())
    }

    /// Resets the settings that a request changed, and drops its temporary objects.
    pub(crate) fn restore(&mut self, settings: Settings) -> Result<(), SqliteError> {
        if self.has_temporary {
            self.drop_temporary()?;
        }
        self.restore_settings()?;
        self.set_foreign_keys(settings.foreign_keys)?;
        self.set_defer_foreign_keys(false)
    }

    pub(super) fn restore_settings(&mut self) -> Result<(), SqliteError> {
        functions::guard_counters(&self.connection, false);
        self.skip_key_checks(false);
        if self.writes_schema {
            self.set_writable_schema(Writable::Off)?;
        }
        if self.is_altered {
            self.statements.clear();
            functions::set_case_sensitive_like(&self.connection, false)?;
            self.connection.execute_batch(&pragma::reset_statements())?;
            self.is_altered = false;
        }
        Ok(())
    }

    /// Drops all temporary objects, dependent ones first: virtual tables, then views and triggers, then tables.
    fn drop_temporary(&mut self) -> Result<(), SqliteError> {
        let next = "SELECT type, name FROM sqlite_temp_schema \
                    WHERE type <> 'index' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' \
                    ORDER BY rootpage, type <> 'table' LIMIT 1";
        self.statements.clear();
        // Foreign keys between temporary tables must not prevent dropping them.
        self.set_foreign_keys(false)?;
        loop {
            let object: Option<(String, String)> = self
                .connection
                .query_row(next, [], |row| Ok((name_at(row, 0)?, name_at(row, 1)?)))
                .optional()?;
            let Some((kind, name)) = object else { break };
            let name = rq_sql::frozen::quoting::quote_identifier(&name);
            self.connection.execute_batch(&format!("DROP {kind} temp.{name}"))?;
        }
        // SQLite's own tables cannot be dropped. They would hide those of the main database from the next request.
        if self.connection.prepare("SELECT 1 FROM sqlite_temp_schema")?.exists([])? {
            self.set_writable_schema(Writable::On)?;
            self.connection.execute_batch("DELETE FROM sqlite_temp_schema")?;
            self.set_writable_schema(Writable::Off)?;
            self.schema_changed();
        }
        self.has_temporary = false;
        self.had_temporary = true;
        Ok(())
    }

    /// Records that a statement changed a setting that [`restore`](Self::restore) resets.
    pub(crate) fn record_settings_change(&mut self) {
        self.statements.clear();
        self.is_altered = true;
    }

    /// Records that a statement wrote into the temporary database.
    pub(crate) fn record_temporary_write(&mut self) {
        self.has_temporary = true;
    }

    /// Sets whether the request may modify the schema table and shadow tables directly.
    pub(crate) fn set_writable_schema(&mut self, writable: Writable) -> Result<(), SqliteError> {
        let on = writable == Writable::On;
        // A direct edit of the schema or of its version is not an addition.
        self.parsed = None;
        self.statements.clear();
        self.changes.history().forget_schema();
        self.connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, !on)?;
        self.connection.set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, on)?;
        if writable == Writable::Reset {
            self.connection.execute_batch("PRAGMA writable_schema=RESET")?;
        }
        self.authorizer.set_settings(|now| now.writes_schema = on);
        self.writes_schema = on;
        Ok(())
    }

    /// Ends the deferral of foreign keys, after a client's transaction or a statement outside of one. (Under rules 1
    /// they stay deferred until the request ends.)
    pub(crate) fn end_client_transaction(&mut self) -> Result<(), SqliteError> {
        if self.rules < PLAIN_SQL { Ok(()) } else { self.set_defer_foreign_keys(false) }
    }

    /// Whether a violated deferred foreign key would prevent a commit.
    pub(crate) fn has_deferred_violations(&self) -> bool {
        foreign_keys::has_deferred_violations(&self.connection)
            || (self.rules >= PLAIN_SQL && foreign_keys::has_negative_violations(&self.connection))
    }

    /// Whether foreign keys are enforced.
    pub(crate) fn enforces_foreign_keys(&self) -> bool {
        self.foreign_keys.enforced
    }

    /// Turns the enforcement of foreign keys on or off, also inside a transaction, where the PRAGMA
    /// of that name does nothing.
    pub(crate) fn set_foreign_keys(&mut self, on: bool) -> Result<(), SqliteError> {
        if self.foreign_keys.enforced != on {
            self.statements.clear();
            self.connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, on)?;
            self.foreign_keys.enforced = on;
        }
        Ok(())
    }

    /// Sets whether statements skip the checks of foreign keys, and list the tables that they write.
    pub(crate) fn skip_key_checks(&mut self, skips: bool) {
        if self.foreign_keys.skips_checks != skips {
            self.statements.clear();
            foreign_keys::skip_checks(&self.connection, skips);
            self.authorizer.list_written_tables(skips);
            self.foreign_keys.skips_checks = skips;
        }
    }

    /// Turns `defer_foreign_keys` on or off.
    pub(crate) fn set_defer_foreign_keys(&mut self, on: bool) -> Result<(), SqliteError> {
        if self.foreign_keys.deferred != on {
            self.statements.clear();
            let value = i32::from(on);
            self.connection.execute_batch(&format!("PRAGMA defer_foreign_keys={value}"))?;
            self.foreign_keys.deferred = on;
        }
        Ok(())
    }
}

/// The names of the virtual table modules registered on the connection.
fn virtual_table_modules(connection: &Connection) -> Result<HashSet<String>, SqliteError> {
    let mut names = connection.prepare("SELECT lower(name) FROM pragma_module_list")?;
    Ok(names.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?)
}
