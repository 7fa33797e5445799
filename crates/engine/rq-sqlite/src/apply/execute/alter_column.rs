//! Runs the rebuild behind `ALTER COLUMN … TO` as one statement of a request.

use rq_sql::{
    ErrorKind, Origin, SqlError,
    frozen::{alter_column::AlterColumn, messages::is_unexpected_token},
};
use rusqlite::{Connection, ffi};

use super::{Execution, StatementResult};
use crate::{
    apply::alter_column::{MISFIT_ADVICE, StatementRunner, alter_column},
    apply::budget,
    apply::plan::Stop,
    apply::statements::{ClientStatement, CompileError},
    error::SqliteError,
    rules::RULES_9,
    statement::text::SqlText,
};

/// Runs the statements of a rebuild as if the client had sent them.
struct EntryRunner<'a, 'entry> {
    execution: &'a mut Execution<'entry>,
    /// The number of the client's statement. If a part of the rebuild aborts the entry's
    /// transaction, the next attempt skips the whole rebuild.
    ordinal: usize,
}

/// Why a rebuild has ended early.
enum RebuildError {
    /// One of its statements has failed.
    Statement(SqlError),
    /// The change was refused, or the schema could not be read.
    Planning(SqliteError),
    /// The attempt to apply the entry is over.
    Stop(Stop),
}

impl From<SqliteError> for RebuildError {
    fn from(error: SqliteError) -> Self {
        if error.is_local() || error.primary() == ffi::SQLITE_INTERRUPT {
            Self::Stop(error.into())
        } else {
            Self::Planning(error)
        }
    }
}

impl Execution<'_> {
    /// Recognizes `ALTER COLUMN … TO` in a text that SQLite has failed to compile.
    pub(super) fn as_alter_column(&self, sql: &str, refused: &CompileError) -> Option<AlterColumn> {
        if self.session.rules() < RULES_9 || !is_unexpected_token(&refused.error.message) {
            return None;
        }
        AlterColumn::parse(sql)
    }

    /// Alters a column atomically.
    pub(super) fn run_alter_column(
        &mut self,
        statement: &AlterColumn,
    ) -> Result<StatementResult, Stop> {
        let ordinal = match self.begin_statement(None)? {
            Ok(ordinal) => ordinal,
            Err(error) => return Ok(Err(error)),
        };
        let counters = self.session.counters();
        let enforces_foreign_keys = self.session.enforces_foreign_keys();
        self.session.schema_changed();
        self.session.record_temporary_write();
        self.session.set_foreign_keys(false)?;
        self.session.open_unit()?;

        // The change stream would report every copied row as a new one.
        let has_listener = self.session.changes.is_on();
        self.session.changes.set_listening(false);
        let rules = self.session.rules();
        let mut runner = EntryRunner { execution: self, ordinal };
        let rebuilt = alter_column(&mut runner, statement, enforces_foreign_keys, rules);
        self.session.changes.set_listening(has_listener);

        let result = match rebuilt {
            Ok(()) => self.done_result(),
            Err(RebuildError::Statement(error)) => Err(error),
            Err(RebuildError::Planning(error)) => {
                self.error_code = error.code;
                Err(error.into_sql_error(Origin::Write))
            }
            Err(RebuildError::Stop(stop)) => return Err(stop),
        };
        if result.is_ok() {
            self.session.changes.record_conversion(self.session.connection(), &statement.table);
            self.session.keep_unit()?;
        } else {
            self.session.undo_unit()?;
        }
        self.session.set_foreign_keys(enforces_foreign_keys)?;
        self.session.set_counters(counters);
        if !self.transaction.is_open() && !self.request.transaction {
            self.session.end_client_transaction()?;
        }
        Ok(result.map_err(with_advice))
    }
}

impl EntryRunner<'_, '_> {
    fn compile(&mut self, sql: &str) -> Result<ClientStatement, RebuildError> {
        let execution = &mut *self.execution;
        if execution.session.steps.is_cancelled() {
            return Err(SqliteError::interrupted().into());
        }
        let steps = budget::STEPS_PER_COMPILATION + budget::compile_steps(sql.len());
        execution.charge_compilation(steps).map_err(RebuildError::Statement)?;
        execution.compile(&mut SqlText::new(sql)).map_err(|refused| {
            match execution.compile_error(refused) {
                Ok(error) => RebuildError::Statement(error),
                Err(stop) => RebuildError::Stop(stop),
            }
        })
    }
}

impl StatementRunner for EntryRunner<'_, '_> {
    type Error = RebuildError;

    fn connection(&self) -> &Connection {
        self.execution.session.connection()
    }

    fn validate(&mut self, sql: &str) -> Result<(), RebuildError> {
        self.compile(sql).map(drop)
    }

    fn run(&mut self, sql: &str) -> Result<(), RebuildError> {
        let mut statement = self.compile(sql)?;
        let result = self.execution.step_checked(&mut statement, self.ordinal);
        result.map_err(RebuildError::Stop)?.map(drop).map_err(RebuildError::Statement)
    }
}

fn with_advice(mut error: SqlError) -> SqlError {
    if matches!(error.kind, ErrorKind::Constraint | ErrorKind::ConstraintKept) {
        error.kind = ErrorKind::Constraint;
        error.message.push_str(MISFIT_ADVICE);
    }
    error
}
