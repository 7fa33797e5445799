//! Sends a transaction as one request, and determines from the response whether it was committed.
//!
//! rq rolls a transaction back at its first error. rqlite does so too, except before 10.3.3: `/db/request` skips a statement that
//! does not compile, runs the others and commits them. `/db/execute` has no such exception, but returns no rows. So on rqlite, a
//! transaction that both reads and writes is first validated on `/db/execute` and rolled back there.

use rq_api::{
    error::{Code, Outcome},
    params::Params,
    paths,
    results::{StatementResult, stream::ResultEnd},
};
use rq_client::{Effect, Statement};
use rq_command::foreign_keys::is_true;
use rq_sql::{
    access::{Access, access},
    classify::pragma_assignment,
    foreign_keys::TableRemoval,
    sqlite_messages::{is_constraint_violation, is_orphan_report},
};
use rq_terminal::failure::{Exit, Failure};

use crate::{
    connection::Call,
    output::present::StatementOutcome,
    server::Server,
    shell::Shell,
    sql::{self, StatementEffect},
    summary::Execution,
    write_runs::JoinedStatements,
};

/// A statement that compiles and then fails on every server, which rolls its transaction back.
const FAILING: &str = "SELECT abs(-9223372036854775807 - 1)";

/// In a transaction of more statements, consecutive inserts share a string. A node limits the strings of a request.
const SEPARATE_STRINGS_MAX: usize = 1000;

/// The error of a statement in a transaction.
struct StatementError {
    index: usize,
    message: String,
    code: Option<String>,
}

/// What became of a transaction in which a statement failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TransactionFate {
    RolledBack,
    /// The server skipped the statement and committed the others.
    PartlyCommitted,
    Unknown,
}

impl Shell {
    /// Sends statements as one transaction and prints their results.
    ///
    /// # Errors
    /// The transaction was not committed, or not completely. The exit code is [`Exit::OutcomeUnknown`] unless it is certain that
    /// nothing changed.
    pub(crate) fn send_transaction(
        &mut self,
        statements: &[Statement],
    ) -> Result<Execution, Failure> {
        if !self.only_reads(statements) {
            self.expect_writable()?;
        }
        let has = |effect| statements.iter().any(|statement| sql::effect(&statement.sql) == effect);
        let may_skip_errors = (has(StatementEffect::MayWrite)
            || has(StatementEffect::Reads) && has(StatementEffect::Writes))
            && !self.only_reads(statements)
            && self.connection.identify_server() != Some(Server::Rq);
        if may_skip_errors {
            self.validate(statements)?;
        }

        let (done, error) = self.send_in_any_order(statements)?;
        let Some(error) = error else { return Ok(done) };
        let code = error.code.as_deref().and_then(Code::from_name);
        let fate =
            match (code.is_some_and(|code| code.outcome() == Outcome::Unknown), may_skip_errors) {
                (true, _) => TransactionFate::Unknown,
                (false, true) => fate_on_rqlite(&done.ended, statements.len()),
                (false, false) => TransactionFate::RolledBack,
            };
        Err(self.statement_failure(statements, &error, fate))
    }

    /// Sends a transaction. If it is part of a script, and fails on a foreign key that the shell enforces, it is sent
    /// again with one check at its end. That check scans tables, so it is not the first choice.
    fn send_in_any_order(
        &mut self,
        statements: &[Statement],
    ) -> Result<(Execution, Option<StatementError>), Failure> {
        let is_known_to_fail =
            self.session.enclosure.as_ref().is_some_and(|open| open.postponement.is_some());
        // SQLite forgets the violations so far when their deferral ends.
        let ends_deferral =
            statements.iter().filter_map(|statement| pragma_assignment(&statement.sql)).any(
                |(name, value)| name.eq_ignore_ascii_case("defer_foreign_keys") && !is_true(&value),
            );
        let defers_check = is_known_to_fail || ends_deferral;
        let (done, first_error) = self.send_atomic(statements, defers_check)?;
        let Some(mut first_error) = first_error else { return Ok((done, None)) };

        // The node reports the orphans of a whole transaction with its last statement.
        if is_orphan_report(&first_error.message) {
            let first_drop =
                statements.iter().position(|it| TableRemoval::parse(&it.sql).is_some());
            first_error.index = first_drop.unwrap_or(first_error.index);
            return Ok((done, Some(first_error)));
        }
        let writes = statements.iter().filter(|it| access(&it.sql) == Access::Write).count();
        if defers_check
            || writes < 2
            || self.is_typed()
            || !self.lacks_enforced_parent(&first_error.message)
        {
            return Ok((done, Some(first_error)));
        }

        let (done, mut error) = self.send_atomic(statements, true)?;
        if let Some(error) = error.as_mut().filter(|error| is_orphan_report(&error.message)) {
            error.index = first_error.index;
        }
        Ok((done, error))
    }

    /// Whether a transaction can run on a snapshot, which needs no permission to write.
    fn only_reads(&self, statements: &[Statement]) -> bool {
        let reads =
            |sql: &str| sql::effect(sql) == StatementEffect::Reads || sql::setting(sql).is_some();
        !self.options.forces_writes && statements.iter().all(|statement| reads(&statement.sql))
    }

    /// Runs statements in a transaction that then fails on purpose. Returns `None` if the server did not report that failure.
    ///
    /// # Errors
    /// One of the statements fails.
    pub(crate) fn send_and_roll_back(
        &mut self,
        statements: &[Statement],
    ) -> Result<Option<Execution>, Failure> {
        self.expect_writable()?;
        match self.send_atomic(&[statements, &[Statement::new(FAILING)]].concat(), false)? {
            (_, Some(error)) if error.index < statements.len() => {
                Err(self.statement_failure(statements, &error, TransactionFate::RolledBack))
            }
            (done, error) => Ok(error.map(|_| done)),
        }
    }

    fn expect_writable(&self) -> Result<(), Failure> {
        if self.options.is_read_only {
            let message = "the shell is read-only (--read-only); nothing was sent";
            return Err(Failure::new(Exit::Sql, message));
        }
        Ok(())
    }

    fn transaction_params(&self) -> Params {
        Params { transaction: true, ..self.params(self.options.level) }
    }

    /// Sends a transaction once, and returns its first error too.
    fn send_atomic(
        &mut self,
        statements: &[Statement],
        defers_check: bool,
    ) -> Result<(Execution, Option<StatementError>), Failure> {
        // Each of the first two endpoints needs only one permission.
        let (path, effect) = if self.only_reads(statements) {
            (paths::QUERY, Effect::Read)
        } else if statements.iter().all(|one| sql::effect(&one.sql) == StatementEffect::Writes) {
            (paths::EXECUTE, Effect::Write)
        } else {
            (paths::REQUEST, Effect::Write)
        };
        let joins = statements.len() > SEPARATE_STRINGS_MAX
            && !self.reports_each_statement()
            && self.server_reports_offsets();
        let joined = joins.then(|| JoinedStatements::new(statements));
        let statements = joined.as_ref().map_or(statements, |joined| &joined.strings);

        self.session.foreign_keys.defers_check = defers_check;
        let done = self.call(&Call {
            is_export: false,
            path,
            effect,
            statements,
            params: self.transaction_params(),
        });
        self.session.foreign_keys.defers_check = false;
        let done = done?;

        let mut error = first_error(&done.ended);
        if let Some((error, joined)) = error.as_mut().zip(joined) {
            error.index = joined.index_at(error.index, done.response.failed_at.unwrap_or_default());
        }
        Ok((done, error))
    }

    /// Runs the statements on `/db/execute` and rolls them back, to find one that does not compile.
    ///
    /// # Errors
    /// One of the statements fails.
    pub(crate) fn validate(&mut self, statements: &[Statement]) -> Result<(), Failure> {
        let pragmas: Vec<_> = self.session.pragmas.values().cloned().collect();
        let trial = [&pragmas, statements, &[Statement::new(FAILING)]].concat();
        let params = self.transaction_params();
        let received = self.connection.wait(self.connection.client().execute(&trial, &params));
        // This request cannot commit, even if its response is lost.
        let received = received.map_err(|failure| match failure.exit {
            Exit::OutcomeUnknown => Failure::new(
                Exit::Unreachable,
                "the server did not respond while the transaction was being validated; nothing was committed",
            ),
            _ => failure,
        })?;
        let mut results = received.results.iter().enumerate();
        let failed = results.find_map(|(index, result)| match result {
            StatementResult::Error { message, code } => Some((index, message, code)),
            StatementResult::Rows(_) | StatementResult::Done { .. } => None,
        });
        let (index, message, code) = failed.ok_or_else(rollback_unconfirmed)?;
        match index.checked_sub(pragmas.len()) {
            Some(index) if index == statements.len() => Ok(()),
            Some(index) => {
                let error = StatementError { index, message: message.clone(), code: code.clone() };
                Err(self.statement_failure(statements, &error, TransactionFate::RolledBack))
            }
            None => Err(Failure::new(Exit::Sql, format!("{}: {message}", pragmas[index].sql))),
        }
    }

    /// Explains the error of a statement, and what became of its transaction.
    fn statement_failure(
        &mut self,
        statements: &[Statement],
        StatementError { index, message, code }: &StatementError,
        fate: TransactionFate,
    ) -> Failure {
        let text = statements.get(*index).map_or("", |statement| statement.sql.as_str());
        self.scripts.blame(*index);
        let Failure { exit, message } = self.statement_error(text, message, code.as_deref());
        let (exit, outcome) = match fate {
            TransactionFate::RolledBack if exit == Exit::OutcomeUnknown => {
                (Exit::Sql, "The transaction was rolled back")
            }
            TransactionFate::RolledBack => (exit, "The transaction was rolled back"),
            TransactionFate::PartlyCommitted => (
                Exit::OutcomeUnknown,
                "The server skipped this statement and COMMITTED the others; do not run them again",
            ),
            TransactionFate::Unknown => (
                Exit::OutcomeUnknown,
                "The transaction may have been committed; check the data before you retry, at level strong",
            ),
        };
        let message = self.within_transaction(*index, text, &message);
        // An enclosure has its own explanation.
        let is_explained = self.session.enclosure.is_some() && fate == TransactionFate::RolledBack;
        Failure::new(exit, if is_explained { message } else { format!("{message}\n{outcome}") })
    }

    /// Says which statement of the open transaction has an error, as far as its place does not.
    pub(crate) fn within_transaction(&self, index: usize, text: &str, message: &str) -> String {
        if self.session.enclosure.is_none() {
            format!("statement {} of the transaction: {message}", index + 1)
        } else if self.scripts.failed_at.as_ref().is_none_or(|place| place.script.is_empty()) {
            let start = text.lines().next().unwrap_or_default();
            format!("{message}\nIn: {}", rq_text::shortened(start))
        } else {
            message.to_owned()
        }
    }
}

/// The failure for a transaction that was meant to be rolled back, but whose response shows no error.
pub(crate) fn rollback_unconfirmed() -> Failure {
    Failure::new(Exit::OutcomeUnknown, "the server did not confirm the rollback; check the data")
}

fn first_error(results: &[StatementOutcome]) -> Option<StatementError> {
    results.iter().enumerate().find_map(|(index, result)| match &result.end {
        ResultEnd::Error { message, code } => {
            Some(StatementError { index, message: message.clone(), code: code.clone() })
        }
        ResultEnd::Rows | ResultEnd::Done { .. } => None,
    })
}

/// Interprets a response from rqlite that contains an error although validation passed: the data or the schema changed in between.
fn fate_on_rqlite(results: &[StatementOutcome], statements: usize) -> TransactionFate {
    match results.last().map(|result| &result.end) {
        // rqlite stops only when it rolls back.
        _ if results.len() < statements => TransactionFate::RolledBack,
        Some(ResultEnd::Error { message, .. }) if is_constraint_violation(message) => {
            TransactionFate::RolledBack
        }
        // The response does not say whether the last statement failed to compile or failed to run.
        Some(ResultEnd::Error { .. }) | None => TransactionFate::Unknown,
        Some(ResultEnd::Rows | ResultEnd::Done { .. }) => TransactionFate::PartlyCommitted,
    }
}
