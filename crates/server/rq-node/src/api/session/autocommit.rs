//! Runs the statements of a session that are outside an interactive transaction, as ordinary requests.

use rq_sql::{ErrorKind, Outcome, Statement, access::Access, classify::begins_with};
use rq_sqlite::RESULTS_TOO_LARGE;

use super::{Intent, Session, SessionStatement, may_not_write, rights_for};
use crate::{
    Caller, Error, Level, Request, RequestKind, SessionError, StatementOutput, TimedOutcome,
    api::node::requests::ResultSource,
    serving::{
        transaction::result::{Output, RowSink, last_result},
        write::parts::names_temporary,
    },
};

/// How [`Session::execute_atomically`] has ended.
#[derive(Debug)]
pub enum AtomicOutcome {
    /// The results up to the first error, after which nothing is committed. If the commit itself fails, its error
    /// follows the results of all statements.
    Results(Vec<Result<StatementOutput, SessionError>>),
    /// Nothing was committed, because the statements write and have large results, or the grants do not allow one of
    /// them. Run them in an interactive transaction instead, where each has its own result before the commit.
    RunSeparately,
}

impl Session {
    /// Whether [`Self::execute_atomically`] accepts these statements. No transaction may be open, and each statement
    /// must be a query, or a write that the caller is allowed to run.
    pub fn can_execute_atomically(&self, statements: &[SessionStatement], caller: &Caller) -> bool {
        let is_plain =
            |intent: &Intent| intent.is_query() || (intent.is_write() && caller.may_write());
        self.is_autocommit()
            && !statements.is_empty()
            && statements.iter().map(SessionStatement::intent).all(is_plain)
    }

    /// Runs statements as one transaction that shares group commit with other requests. Check
    /// [`Self::can_execute_atomically`] first.
    ///
    /// # Errors
    /// The request as a whole failed.
    #[crate::boxed]
    pub async fn execute_atomically(
        &mut self,
        statements: Vec<SessionStatement>,
        caller: &Caller,
    ) -> Result<AtomicOutcome, Error> {
        crate::ClientScope::current().begin_statement();
        self.has_failed_commit = false;
        let writes = statements.iter().any(|statement| statement.intent.is_write());
        if writes && !caller.may_write() {
            return Ok(AtomicOutcome::Results(vec![Err(may_not_write())]));
        }
        let before = (self.state, self.settings.clone());
        let statements = statements.into_iter().map(|item| item.statement).collect();
        let request = Request { transaction: true, ..self.request(statements, writes, caller) };
        let is_restricted = request.rights.grants().is_some();
        let mut results = match self.collect(request, caller).await {
            Err(Error::Request(..)) if is_restricted => return Ok(AtomicOutcome::RunSeparately),
            results => results?,
        };
        if results.last().is_some_and(is_undone_for_size) {
            (self.state, self.settings) = before;
            return Ok(AtomicOutcome::RunSeparately);
        }
        if let Some(position) = results.iter().position(|result| result.code() != 0) {
            results.truncate(position + 1);
        }
        Ok(AtomicOutcome::Results(results.into_iter().map(TryInto::try_into).collect()))
    }

    /// Like [`Self::execute_atomically`], but discards the results. Returns `false`, and leaves the
    /// session as it was, if a statement fails or has a large result.
    ///
    /// # Errors
    /// The request as a whole failed.
    #[crate::boxed]
    pub async fn try_commit(
        &mut self,
        statements: Vec<SessionStatement>,
        caller: &Caller,
    ) -> Result<bool, Error> {
        let before = (self.state, self.settings.clone());
        let outcome = self.execute_atomically(statements, caller).await?;
        if matches!(&outcome, AtomicOutcome::Results(results) if results.iter().all(Result::is_ok))
        {
            return Ok(true);
        }
        (self.state, self.settings) = before;
        Ok(false)
    }

    /// Runs the writes of a text in one request, each as its own transaction, up to the first error.
    /// No transaction may be open.
    ///
    /// # Errors
    /// The offset after the statements that succeeded, and the error of the next one or of the whole request.
    #[crate::boxed]
    pub async fn execute_each(
        &mut self,
        text: String,
        caller: &Caller,
    ) -> Result<(), (usize, SessionError)> {
        crate::ClientScope::current().begin_statement();
        self.has_failed_commit = false;
        if !caller.may_write() {
            return Err((0, may_not_write()));
        }
        let request = self.request(vec![Statement::new(text)], true, caller);
        let results = self.collect(request, caller).await.map_err(|error| (0, error.into()))?;
        let offset = results.last().map_or(0, |last| last.failed_at);
        last_result(results).map(drop).map_err(|error| (offset, error))
    }

    /// Runs a statement as a transaction of its own. Takes `sink` if it passes rows to it.
    pub(super) async fn run_autocommit(
        &mut self,
        statement: Statement,
        access: Access,
        caller: &Caller,
        sink: &mut Option<RowSink>,
    ) -> Result<StatementOutput, SessionError> {
        if begins_with(&statement.sql, &["create"]) && names_temporary(&statement.sql) {
            let message = "not authorized: a temporary object lasts only until the end of its transaction; create it \
                           after BEGIN";
            return Err(SessionError::statement(ErrorKind::NotAuthorized, message));
        }
        let request = self.request(vec![statement], access == Access::Write, caller);
        if sink.is_none() || access == Access::Write {
            return last_result(self.collect(request, caller).await?);
        }
        match self.node.run(request, &caller.route).await?.into_read()? {
            ResultSource::Read(read) => {
                let output = Output::new(self.settings.len(), &self.node.inner().base, sink.take());
                read.finish(output).await?.finish()
            }
            ResultSource::Known(results) => last_result(results),
        }
    }

    /// Compiles a statement against the current schema.
    pub(super) async fn describe_autocommit(
        &mut self,
        sql: &str,
        caller: &Caller,
    ) -> Result<StatementOutput, SessionError> {
        let request = self.request(vec![Statement::new(sql)], false, caller);
        // No entry in the log is needed to see the current schema.
        let level =
            if request.level == Level::Strong { Level::Linearizable } else { request.level };
        let results = self.collect(Request { describes: true, level, ..request }, caller).await;
        last_result(results?)
    }

    /// Builds the request for statements, preceded by the session's settings.
    fn request(&self, mut statements: Vec<Statement>, writes: bool, caller: &Caller) -> Request {
        statements.splice(..0, self.setting_statements());
        Request {
            kind: if writes { RequestKind::Execute } else { RequestKind::Query },
            session: Some(self.state),
            linearizable_timeout: caller.route.timeout,
            ..Request::query(statements, caller.level, rights_for(writes, caller))
        }
    }

    /// Runs a request, and returns the results that follow those of the settings.
    async fn collect(
        &mut self,
        request: Request,
        caller: &Caller,
    ) -> Result<Vec<TimedOutcome>, Error> {
        let writes = request.kind == RequestKind::Execute;
        let mut route = caller.route.clone();
        if writes {
            self.node.open_inner()?.base.options.check_own_database()?;
            // A forwarded write must hear that the lock stayed busy, or its outcome would be unknown.
            route.timeout = route.timeout.saturating_add(self.node.transaction_limits().lock_wait);
        }
        let (mut results, _) = self.node.run(request, &route).await?.collect().await?;
        // If a setting has failed and ended the request, its error is the result.
        results.drain(..self.settings.len().min(results.len().saturating_sub(1)));
        if let Some(details) = results.last().and_then(|last| last.details) {
            self.state.counters = details.counters;
        }
        if writes {
            self.end_transaction();
        }
        Ok(results)
    }
}

fn is_undone_for_size(result: &TimedOutcome) -> bool {
    matches!(&result.outcome, Outcome::Error(error) if error.kind == ErrorKind::ResultTooLarge)
        && result.details.is_some_and(|details| details.code == RESULTS_TOO_LARGE)
}
