//! Runs the statements of one request on its stream.

use std::time::Duration;

use rq_node::{
    AtomicOutcome, Caller, Intent, SessionError, SessionSql, SessionStatement, StatementOutput,
};
use rq_sql::{
    Column, End, ResultSink, SinkError, ValueRef,
    token::{TokenKind, tokens},
};
use tokio::{task::coop::consume_budget, time::Instant};

use crate::{
    arguments::bind,
    failure::{HranaError, OUTCOME_UNKNOWN},
    memory::EXHAUSTED,
    request::{Sql, Stmt, has_commit},
    streams::HranaStream,
};

/// How many SQL texts a stream may store. `@libsql/client` stores up to 30, of up to 15,000 bytes each.
const STORED_TEXTS_MAX: usize = 150;
/// The maximum size of all texts that a stream stores.
const STORED_BYTES_MAX: usize = 512 << 10;

/// Takes the rows of a statement as they are read.
pub(crate) type Sink = Box<dyn ResultSink + Send>;

/// How the statements of a request run.
pub(crate) struct Context {
    pub(crate) caller: Caller,
    /// When statements are interrupted, so that the response is ready before the HTTP request times out.
    pub(crate) deadline: Option<Instant>,
    /// The error with which all further statements except ROLLBACK fail.
    pub(crate) halt_error: Option<HranaError>,
    /// See [`crate::HranaRequest::nulls_infinity`].
    pub(crate) nulls_infinity: bool,
    /// See [`crate::HranaRequest::extends_codes`].
    pub(crate) extends_codes: bool,
}

impl Context {
    /// Converts the error of a session.
    pub(crate) fn failure(&self, error: SessionError) -> HranaError {
        let failure = HranaError::of(error);
        let code = failure.extended_code.filter(|_| self.extends_codes).unwrap_or(failure.code);
        HranaError { code, ..failure }
    }
}

/// Runs the statements of one request on a stream.
pub(crate) struct Runner<'a> {
    pub(crate) stream: &'a mut HranaStream,
    pub(crate) context: Context,
}

impl Runner<'_> {
    pub(crate) fn is_autocommit(&self) -> bool {
        self.stream.session.is_autocommit()
    }

    /// Stores an SQL text, or replaces the one with this number.
    pub(crate) fn store(&mut self, id: i32, sql: &str) -> Result<(), HranaError> {
        let stored = &mut self.stream.stored;
        // If the new text is rejected, its number must not run the old one.
        stored.remove(&id);
        if stored.len() >= STORED_TEXTS_MAX {
            let message = format!("a stream stores at most {STORED_TEXTS_MAX} SQL texts");
            return Err(HranaError::new("SQL_STORE_TOO_MANY", message));
        }
        if stored.values().map(|other| other.text().len()).sum::<usize>() + sql.len()
            > STORED_BYTES_MAX
        {
            let message = format!("a stream stores at most {STORED_BYTES_MAX} bytes of SQL");
            return Err(HranaError::new("SQL_STORE_TOO_LARGE", message));
        }

        let classified = SessionSql::new(sql);
        self.stream.update_reservation();
        if !self.stream.memory.grow(classified.memory_bytes(), self.context.caller.may_write()) {
            return Err(HranaError::new("UNAVAILABLE", format!("{EXHAUSTED}; try again later")));
        }
        self.stream.stored.insert(id, classified);
        self.stream.stores_commit |= has_commit(sql);
        Ok(())
    }

    /// Returns the SQL of a statement, which is either inline or stored in the stream.
    pub(crate) fn text<'s>(&'s self, sql: &'s Sql) -> Result<&'s SessionSql, HranaError> {
        let id = match sql {
            Sql::Text(text) => return Ok(text),
            Sql::Stored(id) => id,
        };
        self.stream.stored.get(id).ok_or_else(|| {
            // If the text was lost with a transaction, the client must hear about the transaction.
            match (&self.context.halt_error, self.stream.session.outcome()) {
                (Some(failure), _) => failure.clone(),
                (None, Some(outcome)) => self.context.failure(outcome.statement_error()),
                (None, None) => HranaError::new(
                    "SQL_NOT_STORED",
                    format!("SQL text {id} is not stored, or its stream was lost; store it again"),
                ),
            }
        })
    }

    /// Looks up an SQL text that must hold exactly one statement.
    pub(crate) fn single_statement<'s>(
        &'s self,
        sql: &'s Sql,
    ) -> Result<&'s SessionSql, HranaError> {
        let statement = self.text(sql)?;
        if !tokens(statement.text())
            .any(|token| token.is_significant() && token.kind != TokenKind::Semicolon)
        {
            return Err(HranaError::new("SQL_NO_STATEMENT", "the SQL text holds no statement"));
        }
        if *statement.intent() == Intent::Several {
            let message = "the SQL text holds more than one statement";
            return Err(HranaError::new("SQL_MANY_STATEMENTS", message));
        }
        Ok(statement)
    }

    /// Looks up the text of a statement, and binds its arguments.
    pub(crate) fn prepare(&self, stmt: &Stmt) -> Result<SessionStatement, HranaError> {
        let sql = self.single_statement(&stmt.sql)?;
        Ok(sql.with_values(bind(sql.text(), stmt)?))
    }

    /// Runs a statement. The rows of a read go to `sink` if there is one; such a read has no deadline.
    pub(crate) async fn execute(
        &mut self,
        stmt: &Stmt,
        sink: Option<Sink>,
    ) -> Result<StatementOutput, HranaError> {
        // A long list of statements that never wait must not occupy the thread.
        consume_budget().await;
        let statement = self.prepare(stmt)?;
        if *statement.intent() != Intent::Rollback {
            self.check_halted()?;
        }
        self.reserve(&statement)?;
        let is_query = statement.intent().is_query();
        let commits = statement.intent().may_commit(!self.is_autocommit());
        let session = &mut self.stream.session;
        let Context { caller, deadline, .. } = &self.context;
        let outcome = match sink {
            Some(sink) if is_query && stmt.want_rows => {
                Some(Box::pin(session.stream(statement, caller, sink)).await)
            }
            _ if is_query && !stmt.want_rows => {
                let outcome = session.stream(statement, caller, Box::new(DiscardSink));
                with_deadline(*deadline, Box::pin(outcome)).await
            }
            _ => with_deadline(*deadline, Box::pin(session.execute(statement, caller))).await,
        };
        let mut result = self.convert_outcome(outcome, commits)?;
        if !stmt.want_rows {
            result.rows.rows = Vec::new();
        }
        Ok(result)
    }

    /// Runs statements as one transaction; see [`rq_node::Session::execute_atomically`].
    pub(crate) async fn execute_atomically(
        &mut self,
        statements: Vec<SessionStatement>,
        writes: bool,
    ) -> Result<AtomicOutcome, HranaError> {
        self.check_halted()?;
        let bytes = statements.iter().map(SessionStatement::memory_bytes).sum();
        if !self.stream.memory.grow(bytes, self.context.caller.may_write()) {
            return Ok(AtomicOutcome::RunSeparately);
        }
        let outcome = self.stream.session.execute_atomically(statements, &self.context.caller);
        let outcome = with_deadline(self.context.deadline, Box::pin(outcome)).await;
        self.convert_outcome(outcome.map(|outcome| outcome.map_err(SessionError::Node)), writes)
    }

    /// Compiles a statement, and returns its columns.
    pub(crate) async fn describe(&mut self, sql: &str) -> Result<Vec<Column>, HranaError> {
        self.check_halted()?;
        let columns = self.stream.session.describe(sql, &self.context.caller);
        let columns = with_deadline(self.context.deadline, Box::pin(columns)).await;
        self.convert_outcome(columns, false)
    }

    /// Reserves the memory for a statement that enters a transcript. If no memory is available, the transaction is
    /// aborted.
    fn reserve(&mut self, statement: &SessionStatement) -> Result<(), HranaError> {
        let HranaStream { session, memory, .. } = &mut *self.stream;
        let is_recorded = match statement.intent() {
            Intent::Commit | Intent::Rollback => false,
            Intent::Savepoint(_) => session.outcome().is_none(),
            _ => !session.is_autocommit() && session.outcome().is_none(),
        };
        if !is_recorded || memory.grow(statement.memory_bytes(), self.context.caller.may_write()) {
            return Ok(());
        }
        session.abort(EXHAUSTED.to_owned());
        self.stream.update_reservation();
        Err(HranaError::new("SQLITE_ABORT", format!("the transaction was aborted: {EXHAUSTED}")))
    }

    /// Fails if no further statement may run.
    pub(crate) fn check_halted(&mut self) -> Result<(), HranaError> {
        let Context { deadline, halt_error, .. } = &mut self.context;
        if halt_error.is_none() && deadline.is_some_and(|deadline| deadline <= Instant::now()) {
            let message = "not run: the request has reached its time limit (-limit-request-time)";
            *halt_error = Some(HranaError::new("SQLITE_INTERRUPT", message));
        }
        halt_error.clone().map_or(Ok(()), Err)
    }

    /// Converts the outcome of a call, which is `None` if it was interrupted. `commits` says whether the call may have
    /// a permanent effect.
    pub(crate) fn convert_outcome<T>(
        &mut self,
        outcome: Option<Result<T, SessionError>>,
        commits: bool,
    ) -> Result<T, HranaError> {
        self.stream.update_reservation();
        if let Some(outcome) = outcome {
            return outcome.map_err(|error| self.context.failure(error));
        }
        let reason = "the request has reached its time limit (-limit-request-time)";
        self.stream.session.abort(reason.to_owned());
        if commits {
            return Err(HranaError::new(OUTCOME_UNKNOWN, format!("outcome unknown: {reason}")));
        }
        Err(HranaError::new("SQLITE_INTERRUPT", format!("interrupted: {reason}")))
    }
}

/// Awaits a future; `None` if the deadline passes first.
pub(crate) async fn with_deadline<T>(
    deadline: Option<Instant>,
    future: impl Future<Output = T>,
) -> Option<T> {
    match deadline {
        Some(deadline) => tokio::time::timeout_at(deadline, future).await.ok(),
        None => Some(future.await),
    }
}

/// Drops rows, so that no limit on the size of a result applies to them.
struct DiscardSink;

impl ResultSink for DiscardSink {
    fn columns(&mut self, _: &[Column]) {}

    fn row(&mut self, _: &[ValueRef<'_>]) -> Result<(), SinkError> {
        Ok(())
    }

    fn end(&mut self, _: End, _: Duration) {}

    fn reset(&mut self) {}
}
