//! Sends statements to the read or write endpoint and prints their results.

use rq_api::rqlite_messages;
use rq_api::{
    error::Code,
    params::{Level, Params},
    paths,
    results::stream::ResultEnd,
};
use rq_client::{Effect, Statement};
use rq_command::foreign_keys::explain;
use rq_sql::{
    classify::{Kind, begins_with, kind},
    frozen::messages::is_not_authorized,
};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use crate::{
    connection::Call,
    output::present::{Presenter, StatementOutcome},
    server::Server,
    session::FailureCause,
    shell::Shell,
    sql::{self, StatementEffect},
    summary::Execution,
};

impl Shell {
    /// Runs a statement immediately at a read level, outside any open transaction.
    ///
    /// # Errors
    /// The statement failed, or no node accepted it.
    pub(crate) fn run_immediately(
        &mut self,
        statement: Statement,
        level: Level,
    ) -> Result<(), Failure> {
        let text = statement.sql.clone();
        let statements = [statement];
        let reads = self.options.is_read_only
            || !self.options.forces_writes && sql::effect(&text) != StatementEffect::Writes;
        let mut done = self.send(reads, &statements, self.params(level))?;
        let is_refused = |ended: &StatementOutcome| match &ended.end {
            ResultEnd::Error { message, code } => {
                code.as_deref() == Some(Code::ReadOnly.name())
                    || rqlite_messages::code_of(message) == Some(Code::ReadOnly)
            }
            _ => false,
        };
        // Safe to resend as a write: the read endpoint's refusal guarantees that nothing changed.
        let may_write =
            !self.options.is_read_only && sql::effect(&text) == StatementEffect::MayWrite;
        if reads && may_write && done.ended.iter().any(is_refused) {
            done = self.send(false, &statements, self.params(level))?;
        }
        let may_use_writer = !self.options.is_read_only || sql::is_reading_pragma(&text);
        if reads && may_use_writer && is_pragma_for_writer(&text, &done) {
            done = self.send_to_writer(&statements, self.params(level))?;
        }
        // The read endpoint ignores this PRAGMA instead of refusing it.
        let is_ignored = matches!(kind(&text), Kind::PragmaOptimize { .. });
        if self.options.is_read_only && (is_ignored || done.ended.iter().any(is_refused)) {
            let message = "the shell is read-only (--read-only); nothing was changed";
            return Err(Failure::new(Exit::Sql, message));
        }
        for ended in &done.ended {
            if let ResultEnd::Error { message, code } = &ended.end {
                return Err(self.statement_error(&text, message, code.as_deref()));
            }
        }
        if done.response.was_write {
            self.report_late_interrupt();
        }
        if let Some(name) = sql::setting(&text) {
            let [statement] = statements;
            self.session.pragmas.insert(name, statement);
        }
        if sql::changes_schema(&text) {
            self.refresh_schema();
        }
        if let Some(failure) = done.output_failure.take() {
            let executed =
                if done.response.was_write { "the statement was executed, but " } else { "" };
            return Err(Failure { message: format!("{executed}{}", failure.message), ..failure });
        }
        self.describe(&done);
        self.suggest_batches(&text, &done);
        Ok(())
    }

    /// Sends statements to the read or write endpoint and prints their results.
    ///
    /// # Errors
    /// The whole request failed, or the response could not be read to its end.
    pub(crate) fn send(
        &mut self,
        reads: bool,
        statements: &[Statement],
        params: Params,
    ) -> Result<Execution, Failure> {
        let (path, effect) =
            if reads { (paths::QUERY, Effect::Read) } else { (paths::EXECUTE, Effect::Write) };
        // An export holds a snapshot while its output waits, which a pager could do for hours.
        let is_export = reads && self.target.viewport().is_none();
        self.call(&Call { path, effect, statements, params, is_export })
    }

    /// Sends a PRAGMA to the endpoint of rqlite that runs it on the writer and returns its rows.
    fn send_to_writer(
        &mut self,
        statements: &[Statement],
        params: Params,
    ) -> Result<Execution, Failure> {
        // The session's settings depend on the server from now on.
        self.connection.identify_server();
        let only_reads = statements.iter().all(|it| sql::is_reading_pragma(&it.sql));
        let effect = if only_reads { Effect::Read } else { Effect::Write };
        self.call(&Call { path: paths::REQUEST, effect, statements, params, is_export: false })
    }

    /// The PRAGMAs that precede the statements of a request.
    fn settings_of(&mut self, call: &Call<'_>) -> Result<Vec<Statement>, Failure> {
        let mut settings = self.settings_for(call.statements, call.params.transaction)?;
        // rqlite's read endpoint refuses these.
        if call.path == paths::QUERY && self.connection.server == Some(Server::Rqlite) {
            settings.retain(|setting| !sql::is_write_setting(&setting.sql));
        }
        Ok(settings)
    }

    /// Sends a request, preceded by the session's PRAGMAs, and prints its results.
    ///
    /// # Errors
    /// See [`Shell::send`].
    pub(crate) fn call(&mut self, call: &Call<'_>) -> Result<Execution, Failure> {
        self.connection.refresh_members();
        if self.invocation.is_interactive {
            self.follow_schema();
        }
        let settings = self.settings_of(call)?;
        // Withhold the output: rows of a transaction that rolls back must not be shown.
        if call.params.transaction {
            self.target.hold();
        }
        let (connection, style) = (&self.connection, self.style());
        self.target.take_paged();
        let is_stopped = || connection.is_interrupted();
        let mut presenter = Presenter::new(&style, &mut self.target, &is_stopped);
        let statements = [settings.as_slice(), call.statements].concat();
        let sent = Call { statements: &statements, ..call.clone() };
        let response = connection.run(&sent, &mut presenter);
        let Presenter {
            mut ended,
            saved,
            is_truncated,
            has_replacements,
            has_encoded_text,
            ambiguous,
            error,
            rows,
            ..
        } = presenter;
        let paged = self.target.take_paged();
        if !saved.columns.is_empty() {
            self.last.result = Some(saved);
        }
        let is_refused = |ended: &StatementOutcome| matches!(ended.end, ResultEnd::Error { .. });
        let is_refused = response.is_err() || ended.iter().any(is_refused);
        if is_refused || call.effect == Effect::Read && self.connection.is_interrupted() {
            self.target.abandon_file();
        }
        let error = error.or(self.target.release(!is_refused).err());
        let finished = self.target.finish();
        warn_of_ambiguity(has_replacements, has_encoded_text, ambiguous);
        // A node refuses a whole request with this exit code if that has too many bytes or statements.
        if response.as_ref().is_err_and(|failure| failure.exit == Exit::Failed) {
            self.last.failure_cause = FailureCause::Limit;
        }
        let mut response = response.map_err(|failure| {
            let explained = self.compile_error(&failure, call.statements, &ended);
            explained.unwrap_or_else(|| self.with_read_advice(failure))
        })?;
        response.elapsed = response.elapsed.saturating_sub(paged);
        self.session.last_index = response.tail.raft_index.or(self.session.last_index);
        take_pragma_results(&settings, &mut ended)
            .map_err(|failure| explain(self.session.foreign_keys.pragma, failure))?;
        self.confirm_review(call.statements, !is_refused && ended.len() == call.statements.len());
        let output_failure = finished.err().or(unwritten(error));
        if let Some(failure) =
            output_failure.as_ref().filter(|_| ended.len() < call.statements.len())
        {
            return Err(abandoned(failure, call.effect));
        }
        if call.effect == Effect::Read && self.connection.is_interrupted() {
            return Err(Failure::new(Exit::Interrupted, "interrupted; there may be more rows"));
        }
        let changes_rows = call.statements.iter().map(|one| sql::changes_rows(&one.sql)).collect();
        Ok(Execution {
            response,
            ended,
            changes_rows,
            is_truncated,
            output_failure,
            stopped_after: Some(rows).filter(|rows| *rows > 0),
        })
    }

    /// Explains the failure of a restricted user's request, which a node refuses as a whole if it
    /// cannot compile one of its statements. The node repeats the error in each result.
    fn compile_error(
        &mut self,
        failure: &Failure,
        statements: &[Statement],
        ended: &[StatementOutcome],
    ) -> Option<Failure> {
        let ResultEnd::Error { message, .. } = &ended.last()?.end else { return None };
        if failure.exit != Exit::Sql || !failure.message.ends_with(message.as_str()) {
            return None;
        }
        let mut candidates =
            statements.iter().filter(|it| !crate::diagnostic::places(&it.sql, message).is_empty());
        let statement = candidates.next().filter(|_| candidates.next().is_none())?;
        Some(self.statement_error(&statement.sql, message, Some(Code::SqlError.name())))
    }

    /// In interactive mode, adds advice on how to read while the cluster is not ready.
    fn with_read_advice(&self, mut failure: Failure) -> Failure {
        if self.invocation.is_interactive && failure.exit == Exit::NotReady {
            let how = if self.options.freshness.is_some() {
                ".level none, without --freshness,"
            } else {
                ".at none SELECT …"
            };
            failure.message.push_str(&format!(
                "\n.status shows the cause; {how} reads this node's local data"
            ));
        }
        failure
    }
}

/// Whether rqlite has refused a PRAGMA on its read endpoint, which runs fewer of them than its
/// writer does. rq's errors have a code.
fn is_pragma_for_writer(sql: &str, done: &Execution) -> bool {
    let is_refused = |ended: &StatementOutcome| matches!(&ended.end, ResultEnd::Error { message, code: None } if is_not_authorized(message));
    begins_with(sql, &["pragma"]) && done.ended.iter().any(is_refused)
}

/// Removes the results of the session's PRAGMAs from the start of `ended`.
///
/// # Errors
/// A PRAGMA failed, which aborts a transaction before its first statement.
fn take_pragma_results(
    settings: &[Statement],
    ended: &mut Vec<StatementOutcome>,
) -> Result<(), Failure> {
    let results: Vec<_> = ended.drain(..settings.len().min(ended.len())).collect();
    if let Some(StatementOutcome { end: ResultEnd::Error { message, .. }, .. }) = results.last()
        && ended.is_empty()
    {
        let pragma = &settings[results.len() - 1].sql;
        return Err(Failure::new(Exit::Sql, format!("{pragma}: {message}; nothing was executed")));
    }
    Ok(())
}

/// The failure for a response that was not read to its end, because its results could not be written.
fn abandoned(failure: &Failure, effect: Effect) -> Failure {
    match effect {
        Effect::Read => failure.clone(),
        Effect::Write => Failure::new(
            Exit::OutcomeUnknown,
            format!(
                "{}; the write may have been applied, so check the data before you retry, at level strong",
                failure.message
            ),
        ),
    }
}

/// Warns about values that the output does not represent exactly.
fn warn_of_ambiguity(has_replacements: bool, has_encoded_text: bool, blob_column: Option<String>) {
    if has_replacements {
        warn(
            "\u{fffd} may represent bytes that are not valid UTF-8, such as a BLOB in an untyped column; hex() shows them",
        );
    }
    if has_encoded_text {
        warn(
            "some text is not valid UTF-8, so its bytes are written in hexadecimal or base64; an import restores them",
        );
    }
    if let Some(column) = blob_column {
        warn(&format!(
            "{column} contains BLOBs but is not declared BLOB: in this format they look like text (base64); csv and --exact distinguish them"
        ));
    }
}

/// The failure for a result that could not be written. A reader that has left early is no failure.
pub(crate) fn unwritten(error: Option<std::io::Error>) -> Option<Failure> {
    let error = error.filter(|error| error.kind() != std::io::ErrorKind::BrokenPipe)?;
    Some(Failure::new(Exit::Failed, format!("the result cannot be written: {error}")))
}
