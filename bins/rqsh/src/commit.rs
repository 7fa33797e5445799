//! Sends a transaction as one request, and determines from the response whether it was committed.
//!
//! rq rolls a transaction back at its first error. rqlite does so too, with one exception: `/db/request` skips a statement that
//! does not compile, runs the others and commits them. `/db/execute` has no such exception, but returns no rows. So on rqlite, a
//! transaction that both reads and writes is first validated on `/db/execute` and rolled back there.

use rq_api::{
    error::{Code, Outcome},
    params::Params,
    paths,
    results::{StatementResult, stream::ResultEnd},
};
use rq_client::{Effect, Statement};
use rq_sql::sqlite_messages::is_constraint_violation;
use rq_terminal::failure::{Exit, Failure};

use crate::{
    connection::Call,
    output::present::StatementOutcome,
    server::Server,
    shell::Shell,
    sql::{self, StatementEffect},
    summary::Execution,
};

/// A statement that compiles and then fails on every server, which rolls its transaction back.
const FAILING: &str = "SELECT abs(-9223372036854775807 - 1)";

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
        self.expect_writable()?;
        let has = |effect| statements.iter().any(|statement| sql::effect(&statement.sql) == effect);
        let may_skip_errors = (has(StatementEffect::MayWrite)
            || has(StatementEffect::Reads) && has(StatementEffect::Writes))
            && self.connection.identify_server() != Some(Server::Rq);
        if may_skip_errors {
            self.validate(statements)?;
        }
        let done = self.send_atomic(statements)?;
        let Some((index, message, code)) = first_error(&done.ended) else { return Ok(done) };
        let is_unknown =
            code.and_then(Code::from_name).is_some_and(|code| code.outcome() == Outcome::Unknown);
        let fate = match (is_unknown, may_skip_errors) {
            (true, _) => TransactionFate::Unknown,
            (false, true) => fate_on_rqlite(&done.ended, statements.len()),
            (false, false) => TransactionFate::RolledBack,
        };
        Err(self.statement_failure(statements, index, (message, code), fate))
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
        let done = self.send_atomic(&[statements, &[Statement::new(FAILING)]].concat())?;
        match first_error(&done.ended) {
            Some((index, message, code)) if index < statements.len() => Err(self
                .statement_failure(
                    statements,
                    index,
                    (message, code),
                    TransactionFate::RolledBack,
                )),
            Some(_) => Ok(Some(done)),
            None => Ok(None),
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

    fn send_atomic(&mut self, statements: &[Statement]) -> Result<Execution, Failure> {
        // Use the write endpoint if possible: it needs no permission to read.
        let only_writes =
            statements.iter().all(|one| sql::effect(&one.sql) == StatementEffect::Writes);
        let path = if only_writes { paths::EXECUTE } else { paths::REQUEST };
        self.call(&Call {
            is_export: false,
            path,
            effect: Effect::Write,
            statements,
            params: self.transaction_params(),
        })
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
            StatementResult::Error { message, code } => Some((index, message, code.as_deref())),
            StatementResult::Rows(_) | StatementResult::Done { .. } => None,
        });
        let (index, message, code) = failed.ok_or_else(rollback_unconfirmed)?;
        match index.checked_sub(pragmas.len()) {
            Some(index) if index == statements.len() => Ok(()),
            Some(index) => Err(self.statement_failure(
                statements,
                index,
                (message, code),
                TransactionFate::RolledBack,
            )),
            None => Err(Failure::new(Exit::Sql, format!("{}: {message}", pragmas[index].sql))),
        }
    }

    /// Explains the error of the statement at `index`, and what became of its transaction.
    fn statement_failure(
        &mut self,
        statements: &[Statement],
        index: usize,
        (message, code): (&str, Option<&str>),
        fate: TransactionFate,
    ) -> Failure {
        let text = statements.get(index).map_or("", |statement| statement.sql.as_str());
        let Failure { exit, message } = self.statement_error(text, message, code);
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
        Failure::new(
            exit,
            format!("statement {} of the transaction: {message}\n{outcome}", index + 1),
        )
    }
}

/// The failure for a transaction that was meant to be rolled back, but whose response shows no error.
pub(crate) fn rollback_unconfirmed() -> Failure {
    Failure::new(Exit::OutcomeUnknown, "the server did not confirm the rollback; check the data")
}

/// Returns the index, message and code of the first failed statement.
fn first_error(results: &[StatementOutcome]) -> Option<(usize, &str, Option<&str>)> {
    results.iter().enumerate().find_map(|(index, result)| match &result.end {
        ResultEnd::Error { message, code } => Some((index, message.as_str(), code.as_deref())),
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
