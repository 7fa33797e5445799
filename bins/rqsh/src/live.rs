//! Runs a transaction on the server while it is typed, so that each statement shows its result before COMMIT.
//!
//! The transaction releases the write lock after every statement, so a person at the prompt blocks nobody. A concurrent
//! write may then abort it. The shell keeps its statements, so that `.tx` can edit them and run them again.
//!
//! A script's transaction comes here only if `order` needs that, and keeps the lock between its statements.

use std::time::{Duration, Instant};

use rq_api::error::Code;
use rq_client::{
    Executed, Statement, Transaction as ServerTransaction, TransactionError, TransactionMode,
    TransactionOptions, Value,
};
use rq_sql::foreign_keys::{CHECK_EACH_COMMIT, DEFER_ORPHAN_CHECK, ENFORCE_EXCEPT_DROP, Review};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use crate::{
    connection::{ResponseInfo, count_seconds},
    output::present::Presenter,
    request::unwritten,
    server::Server,
    session::{FailureCause, Live, Transaction},
    shell::Shell,
    sql::{self, StatementEffect},
    summary::Execution,
};

/// The maximum number of statements in one request, and the size of their SQL and values at which a request is full.
const BATCH_STATEMENTS: usize = 1000;
const BATCH_BYTES: usize = 1 << 20;

/// How long to wait for the server to confirm a rollback. An unconfirmed one commits nothing either.
const ROLLBACK_TIMEOUT: Duration = Duration::from_secs(3);

/// What to do about an aborted transaction.
const ABORTED_ADVICE: &str = "The transaction is aborted, and nothing was committed: .tx retry runs its statements again, \
                              ROLLBACK ends it";

impl Shell {
    /// Begins a transaction on the server for the prompt. Returns `None` if the statements must be queued instead.
    ///
    /// # Errors
    /// The user pressed Ctrl-C.
    pub(crate) fn begin_live(&mut self, is_concurrent: bool) -> Result<Option<Live>, Failure> {
        if self.connection.server == Some(Server::Rqlite) {
            return Ok(None);
        }
        match self.begin_for_prompt(is_concurrent)? {
            Ok(open) => return Ok(Some(Live::new(open))),
            Err(TransactionError::Unsupported(_)) => {}
            // Failing here would let the following statements of pasted input commit on their own.
            Err(error) => warn(&format!("the server did not begin the transaction: {error}")),
        }
        Ok(None)
    }

    fn begin_for_prompt(
        &mut self,
        is_concurrent: bool,
    ) -> Result<Result<ServerTransaction, TransactionError>, Failure> {
        if is_concurrent {
            self.begin_on_server(TransactionMode::Concurrent, false)
        } else {
            self.begin_on_server(TransactionMode::Deferred, true)
        }
    }

    fn begin_on_server(
        &mut self,
        mode: TransactionMode,
        releases_lock: bool,
    ) -> Result<Result<ServerTransaction, TransactionError>, Failure> {
        let mut options = TransactionOptions::default();
        options.mode = mode;
        options.releases_lock = releases_lock;

        let pragma = self.session_pragma()?;
        self.session.foreign_keys.session_pragma = pragma;
        let own = self.session.pragmas.values().cloned();
        options.settings = pragma.map(Statement::new).into_iter().chain(own).collect();

        let beginning = self.connection.client().transaction_with(options);
        self.connection.wait(async { Ok::<_, Failure>(beginning.await) })
    }

    /// Runs a statement in the transaction on the server, and prints its result. The writes of a script are queued
    /// until its next query or its end, so that they do not take a round trip each.
    ///
    /// # Errors
    /// The statement failed, or the transaction is aborted.
    pub(crate) fn run_live(&mut self, statement: Statement) -> Result<(), Failure> {
        self.expect_not_aborted("the statement was not run")?;
        if !self.is_typed() && !sql::may_return_rows(&statement.sql) {
            self.open_transaction().statements.push(statement);
            return Ok(());
        }
        self.catch_up()?;
        let (statements, began) = ([statement], Instant::now());
        let (executed, ended) = self.send_live(&statements);
        let mut done = self.record(&statements, executed, began.elapsed());
        // The rest of a script may rely on this result, as a DELETE does on an export.
        if !self.can_resume() && (ended.is_err() || done.output_failure.is_some()) {
            self.abort_live();
            self.target.abandon_file();
        }
        // A statement that only met the abort is part of what `.tx retry` runs again.
        let is_kept = match &ended {
            Ok(()) => true,
            Err(failure) => self.session.is_aborted() && failure.exit != Exit::Interrupted,
        };
        if is_kept {
            self.open_transaction().statements.extend(statements);
        }
        ended.map_err(|failure| self.with_abort_advice(failure))?;
        if let Some(failure) = done.output_failure.take() {
            let message = format!("the statement was executed, but {}", failure.message);
            return Err(self.with_abort_advice(Failure { message, ..failure }));
        }
        self.describe(&done);
        Ok(())
    }

    /// Runs one of the shell's own queries in the transaction, without listing it among its statements.
    ///
    /// # Errors
    /// As [`Shell::run_live`].
    pub(crate) fn look_up_live(&mut self, query: Statement) -> Result<Executed, Failure> {
        self.catch_up()?;
        let (mut executed, ended) = self.send_live(&[query]);
        ended.map_err(|failure| self.with_abort_advice(failure))?;
        Ok(executed.pop().unwrap_or_default())
    }

    /// Runs the statements of a transaction on the server that have not run yet, if there are any.
    ///
    /// # Errors
    /// One of them failed. That aborts the transaction, because the following ones may depend on it.
    pub(crate) fn catch_up(&mut self) -> Result<(), Failure> {
        let done = self.run_queued().map_err(|failure| self.with_abort_advice(failure))?;
        let Some(mut done) = done else { return Ok(()) };
        self.describe(&done);
        let Some(failure) = done.output_failure.take() else { return Ok(()) };
        if !self.can_resume() {
            self.abort_live();
        }
        Err(self.with_abort_advice(failure))
    }

    /// Runs the statements of an import in the transaction on the server, and returns how many changed no row.
    ///
    /// # Errors
    /// The statement with the returned index failed. The transaction is aborted, and keeps none of these statements.
    pub(crate) fn run_import(
        &mut self,
        statements: Vec<Statement>,
    ) -> Result<u64, (usize, Failure)> {
        let first = self.open_transaction().statements.len();
        self.open_transaction().statements.extend(statements);
        let ran = self.run_queued();

        let transaction = self.open_transaction();
        let counts = transaction.live.iter().flat_map(|live| &live.affected).skip(first);
        if let Err(failure) = ran {
            let index = counts.count();
            transaction.statements.truncate(first);
            return Err((index, self.with_abort_advice(failure)));
        }
        Ok(counts.filter(|count| **count == Some(0)).count() as u64)
    }

    fn run_queued(&mut self) -> Result<Option<Execution>, Failure> {
        let mut total: Option<Execution> = None;
        while let Some((first, batch)) = self.session.transaction.as_ref().and_then(next_batch) {
            let began = Instant::now();
            let (executed, ended) = self.send_live(&batch);
            let offset = executed.len();
            let done = self.record(&batch, executed, began.elapsed());
            if let Err(Failure { exit, message }) = ended {
                self.abort_live();
                self.target.abandon_file();
                let text = batch.get(offset).map_or("", |failed| failed.sql.as_str());
                return Err(Failure::new(
                    exit,
                    self.within_transaction(first + offset, text, &message),
                ));
            }
            match &mut total {
                Some(total) => total.append(done),
                None => total = Some(done),
            }
        }
        Ok(total)
    }

    /// Rolls the transaction on the server back, and runs its statements again in a new one.
    ///
    /// # Errors
    /// That failed, and the transaction is aborted.
    pub(crate) fn restart_live(&mut self) -> Result<(), Failure> {
        self.abort_live();
        let is_concurrent = self.open_transaction().is_concurrent;
        let begun = self.begin_for_prompt(is_concurrent);
        let begun =
            begun.and_then(|begun| begun.map_err(|error| self.live_failure("BEGIN", error)));
        let open = begun.map_err(|failure| self.with_abort_advice(failure))?;
        self.open_transaction().live = Some(Live::new(open));
        self.catch_up()
    }

    /// Begins a transaction on the server for the queued statements, unless there is one. Returns `false` if the server
    /// does not support that.
    ///
    /// # Errors
    /// The transaction could not begin.
    pub(crate) fn move_to_server(&mut self) -> Result<bool, Failure> {
        if self.session.live().is_some() {
            return Ok(true);
        }
        if self.connection.server == Some(Server::Rqlite) {
            return Ok(false);
        }

        let (is_read_only, is_enclosure) =
            (self.options.is_read_only, self.session.enclosure.is_some());
        let queued = self.open_transaction();
        let is_write = |one: &Statement| sql::effect(&one.sql) == StatementEffect::Writes;
        let mode = if is_read_only {
            TransactionMode::ReadOnly
        } else if is_enclosure || queued.is_immediate || queued.statements.iter().any(is_write) {
            TransactionMode::Immediate
        } else {
            TransactionMode::Deferred
        };
        match self.begin_on_server(mode, false)? {
            Ok(open) => self.open_transaction().live = Some(Live::new(open)),
            Err(TransactionError::Unsupported(_)) => return Ok(false),
            Err(error) => return Err(self.live_failure("BEGIN", error)),
        }

        // Unlike a queued transaction, this one cannot be sent again if a row precedes its parent.
        if self.expects_missing_parents()
            && self.session.foreign_keys.session_pragma == Some(ENFORCE_EXCEPT_DROP)
        {
            self.send_live(&[Statement::new(DEFER_ORPHAN_CHECK)]).1?;
        }
        if self.checks_each_commit() {
            self.send_live(&[Statement::new(CHECK_EACH_COMMIT)]).1?;
        }
        Ok(true)
    }

    /// Commits the transaction on the server. If its outcome is unknown, it becomes a queued one that says so.
    ///
    /// # Errors
    /// It was not committed, or its outcome is unknown.
    pub(crate) fn commit_live(&mut self) -> Result<Duration, Failure> {
        self.catch_up()?;
        self.check_live_drops()?;
        let (began, mut open) = (Instant::now(), self.take_live()?);
        let commit = async { Ok::<_, Failure>(open.try_commit().await) };
        let reason = match self.connection.wait_for_write(commit) {
            Ok(Ok(())) => {
                self.connection.spawn(async move { drop(open) });
                return Ok(began.elapsed());
            }
            Ok(Err(TransactionError::OutcomeUnknown(reason))) => reason,
            Ok(Err(error)) => {
                self.restore_live(open);
                let mut failure = self.live_failure("COMMIT", error);
                if !self.invocation.is_interactive && self.session.enclosure.is_none() {
                    self.abort_live();
                }
                if !self.session.is_aborted() && self.can_resume() {
                    failure.message.push_str(
                        "\nThe transaction is still open: COMMIT tries again, ROLLBACK ends it",
                    );
                }
                return Err(self.with_abort_advice(failure));
            }
            Err(_) => "interrupted after COMMIT was sent; it may still succeed".to_owned(),
        };
        let transaction = self.open_transaction();
        (transaction.live, transaction.is_outcome_unknown) = (None, true);
        Err(Failure::new(Exit::OutcomeUnknown, reason))
    }

    /// Rolls back the transaction on the server, if there is one. The shell's transaction is then aborted.
    pub(crate) fn abort_live(&mut self) {
        if let Ok(open) = self.take_live() {
            let rollback = async { tokio::time::timeout(ROLLBACK_TIMEOUT, open.rollback()).await };
            _ = self.connection.finish(rollback);
        }
    }

    /// # Errors
    /// The transaction is aborted, so that `consequence` holds.
    pub(crate) fn expect_not_aborted(&self, consequence: &str) -> Result<(), Failure> {
        if self.session.is_aborted() {
            return Err(self.with_abort_advice(Failure::new(Exit::Sql, consequence)));
        }
        Ok(())
    }

    /// Sends statements, and returns the results up to the first error. Ctrl-C aborts the transaction, as in psql.
    fn send_live(&mut self, statements: &[Statement]) -> (Vec<Executed>, Result<(), Failure>) {
        let mut open = match self.review_live(statements).and_then(|()| self.take_live()) {
            Ok(open) => open,
            Err(failure) => return (Vec::new(), Err(failure)),
        };
        let sent = self.connection.wait(async {
            tokio::select! {
                sent = open.execute_all(statements) => Ok::<_, Failure>(sent),
                never = count_seconds(), if self.invocation.is_interactive => match never {},
                never = self.connection.explain_wait() => match never {},
            }
        });
        self.restore_live(open);
        match sent {
            Ok((executed, ended)) => {
                let text = statements.get(executed.len()).map_or("", |failed| failed.sql.as_str());
                if ended.is_err() {
                    self.scripts.blame(
                        self.session.live().map_or(0, |live| live.affected.len()) + executed.len(),
                    );
                }
                (executed, ended.map_err(|error| self.live_failure(text, error)))
            }
            Err(interrupted) => (Vec::new(), Err(interrupted)),
        }
    }

    fn take_live(&mut self) -> Result<ServerTransaction, Failure> {
        let live = self.session.transaction.as_mut().and_then(|open| open.live.as_mut());
        let open = live.and_then(|live| live.open.take());
        open.ok_or_else(|| Failure::new(Exit::Sql, "nothing was sent"))
    }

    /// Puts the server's transaction back, or closes its session if it has ended.
    fn restore_live(&mut self, open: ServerTransaction) {
        match self.session.transaction.as_mut().and_then(|open| open.live.as_mut()) {
            Some(live) if open.is_open() => live.open = Some(open),
            _ => self.connection.spawn(open.rollback()),
        }
    }

    fn open_transaction(&mut self) -> &mut Transaction {
        self.session.transaction.get_or_insert_default()
    }

    /// Notes that statements have run, and prints their rows.
    fn record(&mut self, sent: &[Statement], results: Vec<Executed>, took: Duration) -> Execution {
        let changes_rows: Vec<_> = sent.iter().map(|one| sql::changes_rows(&one.sql)).collect();
        if let Some(live) = &mut self.open_transaction().live {
            let counts = results.iter().zip(&changes_rows);
            live.affected.extend(counts.map(|(it, is_dml)| is_dml.then_some(it.rows_affected)));
            let executed = sent.iter().take(results.len()).map(|one| &one.sql);
            live.reviewed.extend(executed.filter(|text| Review::affects_later(text)).cloned());
        }
        Execution { changes_rows, ..self.print_results(results, took) }
    }

    /// Prints results that have arrived completely.
    pub(crate) fn print_results(&mut self, results: Vec<Executed>, took: Duration) -> Execution {
        let has_rows = results.iter().any(|executed| !executed.columns.is_empty());
        let (connection, style) = (&self.connection, self.style());
        let is_stopped = || connection.is_interrupted();
        let mut presenter = Presenter::new(&style, &mut self.target, &is_stopped);
        let printed = results.into_iter().try_for_each(|executed| presenter.executed(executed));
        let Presenter { ended, saved, is_truncated, error, rows, .. } = presenter;
        let mut output_failure = None;
        if has_rows {
            self.last.result = Some(saved);
            if printed.is_break() {
                self.target.abandon_file();
            }
            output_failure = self.target.finish().err().or(unwritten(error));
        }
        Execution {
            response: ResponseInfo { waited: took, elapsed: took, ..ResponseInfo::default() },
            ended,
            changes_rows: Vec::new(),
            is_truncated,
            stopped_after: Some(rows).filter(|rows| *rows > 0),
            output_failure,
        }
    }

    fn live_failure(&mut self, text: &str, error: TransactionError) -> Failure {
        // Other than for a conflict clause, a node aborts a transaction that holds the lock only at a limit.
        let is_limit = matches!(&error, TransactionError::Aborted { code, .. } if !code.starts_with("SQLITE_CONSTRAINT"));
        let failure = match error {
            TransactionError::Statement { code, message, .. }
            | TransactionError::Aborted { code, message, .. } => {
                let code = match code.as_str() {
                    // The write has taken effect, although it is reported as failed.
                    "RESPONSE_TOO_LARGE" if sql::effect(text) == StatementEffect::Writes => {
                        self.abort_live();
                        None
                    }
                    "SQLITE_AUTH" => Some(Code::NotAuthorizedStatement),
                    "SQLITE_TOOBIG" => Some(Code::TooBig),
                    _ => None,
                };
                self.statement_error(text, &message, code.map(Code::name))
            }
            TransactionError::NotDone(error) => error.into(),
            other => Failure::new(Exit::Sql, other.to_string()),
        };
        if is_limit {
            self.last.failure_cause = FailureCause::Limit;
        }
        failure
    }

    fn with_abort_advice(&self, mut failure: Failure) -> Failure {
        if self.session.is_aborted() && self.session.enclosure.is_none() {
            let is_interactive = self.invocation.is_interactive;
            let advice =
                if is_interactive { ABORTED_ADVICE } else { "The transaction was rolled back" };
            failure.message.push_str(&format!("\n{advice}"));
        }
        failure
    }
}

/// The next statements that a transaction on the server has to run, and the index of the first.
fn next_batch(transaction: &Transaction) -> Option<(usize, Vec<Statement>)> {
    let first = transaction.live.as_ref().filter(|live| live.open.is_some())?.affected.len();
    let mut bytes = 0;
    let fits = |statement: &&Statement| {
        let has_space = bytes < BATCH_BYTES;
        let sizes = statement.parameters.iter().map(|parameter| match &parameter.value {
            Value::Text(bytes) | Value::Blob(bytes) => bytes.len(),
            Value::Null | Value::Integer(_) | Value::Real(_) => 0,
        });
        bytes += statement.sql.len() + sizes.sum::<usize>();
        has_space
    };
    let queued = transaction.statements.get(first..)?.iter().take(BATCH_STATEMENTS);
    let batch: Vec<_> = queued.take_while(fits).cloned().collect();
    (!batch.is_empty()).then_some((first, batch))
}
