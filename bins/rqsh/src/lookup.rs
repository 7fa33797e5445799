//! The queries that the shell sends on its own: for the schema, for query plans, and to explain a statement's error.

use std::{
    ops::Range,
    time::{Duration, Instant},
};

use rq_api::rqlite_messages;
use rq_api::{
    error::{Code, Outcome},
    params::Level,
    results::{Cell, StatementResult},
};
use rq_client::{Error, Statement};
use rq_sql::classify::{Kind, kind};
use rq_sql::sqlite_messages::{self, NameKind};
use rq_terminal::failure::{Exit, Failure};

use crate::{
    diagnostic,
    output::present::cells,
    parameters, plan, scope,
    session::FailureCause,
    shell::Shell,
    sql::{self, StatementEffect},
};

/// How long an error message waits for the schema lookups that would improve it.
pub(crate) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the cached schema is used before checking for changes.
const AGE_MAX: Duration = Duration::from_secs(1);

impl Shell {
    /// Reloads the cached schema in the background, in interactive mode only.
    pub(crate) fn refresh_schema(&self) {
        if !self.invocation.is_interactive {
            return;
        }
        self.schema.get().checked_at = Some(Instant::now());
        let (schema, client) = (self.schema.clone(), self.connection.client().clone());
        let min_index = self.session.last_index;
        self.connection.spawn(async move {
            // A failure only means fewer completions.
            drop(schema.refresh(&client, min_index).await);
        });
    }

    /// Reloads the cached schema in the background if it has changed since the last check.
    pub(crate) fn follow_schema(&self) {
        let mut known = self.schema.get();
        if known.checked_at.is_some_and(|checked_at| checked_at.elapsed() < AGE_MAX) {
            return;
        }
        known.checked_at = Some(Instant::now());
        let (schema, client) = (self.schema.clone(), self.connection.client().clone());
        let min_index = self.session.last_index;
        self.connection.spawn(async move { drop(schema.follow(&client, min_index).await) });
    }

    /// Suggests names for the unknown name in an error message. Loads the schema if it is not cached.
    pub(crate) fn meant(&self, text: &str, message: &str) -> Vec<String> {
        let Some((named, kind)) = sqlite_messages::unresolved_name(message) else {
            return Vec::new();
        };
        if kind != NameKind::Function && self.schema.get().tables.is_empty() {
            let refresh = self.schema.refresh(self.connection.client(), self.session.last_index);
            // A failure only means fewer suggestions.
            drop(self.connection.wait(with_timeout(LOOKUP_TIMEOUT, refresh)));
        }
        self.schema.get().meant(text, diagnostic::last_part(named), kind)
    }

    /// Runs a query and returns SQLite's error message and code. Returns `None` on success or timeout.
    pub(crate) fn refusal(
        &self,
        statement: Statement,
        timeout: Duration,
    ) -> Option<(String, Option<String>)> {
        let (query, params) = ([statement], self.params(self.options.level));
        let received = self.connection.client().query(&query, &params);
        let received = self.connection.wait(with_timeout(timeout, received)).ok()?;
        match received.results.into_iter().next()? {
            StatementResult::Error { message, code } => {
                let is_sql_error = code.as_deref().is_none_or(|code| code == Code::SqlError.name());
                is_sql_error.then_some((message, code))
            }
            StatementResult::Rows(_) | StatementResult::Done { .. } => None,
        }
    }

    /// Runs one of the shell's queries about the schema, and returns its rows. It sees the tables of the open
    /// transaction. Otherwise it stays outside, where its result cannot make the transaction conflict.
    ///
    /// # Errors
    /// The query fails.
    pub(crate) fn rows(
        &mut self,
        statement: Statement,
        level: Level,
    ) -> Result<Vec<Vec<Cell>>, Failure> {
        if self.session.has_own_schema() {
            return Ok(self.look_up_live(statement)?.rows.into_iter().map(cells).collect());
        }
        self.committed_rows(statement, level)
    }

    /// Runs a query outside any open transaction, and returns its rows.
    ///
    /// # Errors
    /// The query fails.
    pub(crate) fn committed_rows(
        &mut self,
        statement: Statement,
        level: Level,
    ) -> Result<Vec<Vec<Cell>>, Failure> {
        let text = statement.sql.clone();
        let params = self.params(level);
        let query: Vec<_> = self.session.pragmas.values().cloned().chain([statement]).collect();
        let received = self.connection.wait(self.connection.client().query(&query, &params))?;
        match received.results.into_iter().next_back() {
            Some(StatementResult::Rows(table)) => Ok(table.rows),
            Some(StatementResult::Error { message, code }) => {
                Err(self.statement_error(&text, &message, code.as_deref()))
            }
            Some(StatementResult::Done { .. }) | None => Ok(Vec::new()),
        }
    }

    /// Formats a statement's query plan as a tree.
    ///
    /// # Errors
    /// The plan cannot be obtained.
    pub(crate) fn plan(&mut self, text: &str) -> Result<String, Failure> {
        // Nothing is run, so a parameter needs no value.
        let query = parameters::bind_or_null(
            &format!("EXPLAIN QUERY PLAN {text}"),
            &self.session.parameters,
        )?;
        let rows = self.rows(query, self.options.level)?;
        Ok(plan::tree(&rows))
    }

    /// Converts the server's error for a statement into a failure that shows the position and suggests a fix.
    pub(crate) fn statement_error(
        &mut self,
        text: &str,
        message: &str,
        code: Option<&str>,
    ) -> Failure {
        let names = self.meant(text, message);
        let mut explained = diagnostic::explain(
            text,
            self.scripts.line,
            message,
            self.place(text, message),
            &names,
        );
        if sqlite_messages::is_foreign_key_violation(message) {
            explained.push_str(&self.schema.get().foreign_keys_of(text));
        }
        if let Some(advice) =
            rq_command::foreign_keys::advice(self.session.foreign_keys.pragma, message)
        {
            explained.push_str(&format!("\n{advice}"));
        }
        self.last.failure_cause = match code.and_then(Code::from_name) {
            _ if self.lacks_enforced_parent(message) => FailureCause::MissingParent,
            Some(Code::BudgetExceeded | Code::ResultTooLarge | Code::TooBig) => FailureCause::Limit,
            _ => FailureCause::Other,
        };
        let exit = match code.and_then(Code::from_name) {
            Some(Code::StaleRead | Code::LeaderNotFound | Code::DiskFull) => Exit::NotReady,
            Some(code)
                if code.outcome() == Outcome::Unknown
                    && sql::effect(text) == StatementEffect::Writes =>
            {
                explained.push_str(&format!("\n{}", code.entry().sentence));
                Exit::OutcomeUnknown
            }
            _ if rqlite_messages::code_of(message) == Some(Code::StaleRead) => Exit::NotReady,
            _ => Exit::Sql,
        };
        diagnostic::with_page(Failure::new(exit, explained), code.and_then(Code::from_name))
    }

    /// Finds the position that an error message refers to. The message names a token. If the token of a syntax error
    /// occurs several times, a binary search over prefixes of the text finds the shortest one that has the error.
    fn place(&self, text: &str, message: &str) -> Option<usize> {
        let places = diagnostic::places(text, message);
        if places.len() < 2 || !sqlite_messages::is_syntax_error(message) {
            let is_certain = places.len() == 1 || !scope::has_subqueries(text);
            return places.first().filter(|_| is_certain).map(|place| place.start);
        }
        let explain = if kind(text) == Kind::Explain { "" } else { "EXPLAIN " };
        let has_error = |place: &Range<usize>| {
            let begun = Statement::new(format!("{explain}{}", &text[..place.end]));
            self.refusal(begun, LOOKUP_TIMEOUT).is_some_and(|(said, _)| said == message)
        };
        places.get(places.partition_point(|place| !has_error(place))).map(|place| place.start)
    }
}

/// Applies a timeout to a request.
async fn with_timeout<T>(
    timeout: Duration,
    response: impl Future<Output = Result<T, Error>>,
) -> Result<T, Failure> {
    match tokio::time::timeout(timeout, response).await {
        Ok(response) => response.map_err(Failure::from),
        Err(_) => Err(Failure::new(Exit::TimedOut, "no response")),
    }
}
