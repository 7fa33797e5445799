//! Runs one statement: chooses the endpoint, and prints the results and a summary.

use std::{io::Write as _, ops::Range, time::Duration};

use rq_api::{
    error::{Code, Outcome},
    params::{Level, Params},
    paths,
    results::stream::ResultEnd,
};
use rq_client::{Effect, Statement};
use rq_sql::classify::{Kind, kind};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::{say, warn},
};
use serde_json::json;

use crate::{
    connection::{Call, ResponseInfo},
    mistake,
    output::present::{Ended, Presenter},
    parameters, plan, rqlite, scope,
    shell::{Shell, Timer},
    sql::{self, Way},
};

/// rqlite's error for a write sent to the read endpoint.
const READ_ONLY_WORDS: &str = "attempt to change database via query operation";

/// The outcome of a run, apart from the printed rows.
pub(crate) struct Done {
    /// The metadata of a response.
    pub(crate) answer: ResponseInfo,
    /// The result of each statement.
    pub(crate) ended: Vec<Ended>,
    /// Whether each statement was to change rows.
    pub(crate) changes_rows: Vec<bool>,
    /// Whether something was left out to fit the terminal.
    is_cut: bool,
    /// The rows of a result whose reader left before its end.
    left_after: Option<u64>,
}

impl Done {
    /// The rows that all statements have changed, and those that they have given.
    fn totals(&self) -> (Option<u64>, Option<u64>) {
        let (mut affected, mut rows) = (None, None);
        for (index, ended) in self.ended.iter().enumerate() {
            let changes_rows = self.changes_rows.get(index).copied().unwrap_or_default();
            match &ended.end {
                ResultEnd::Rows => *rows.get_or_insert(0) += ended.rows,
                ResultEnd::Done { rows_affected: 0, .. } if !changes_rows => {}
                ResultEnd::Done { rows_affected, .. } => {
                    *affected.get_or_insert(0) += rows_affected;
                }
                ResultEnd::Error { .. } => {}
            }
        }
        (affected, rows)
    }
}

impl Shell {
    /// Does what a statement says, or keeps it for the end of its transaction.
    ///
    /// # Errors
    /// The statement failed, or no node accepted it.
    pub(crate) fn run_statement(&mut self, text: &str) -> Result<(), Failure> {
        match kind(text) {
            Kind::Empty => return Ok(()),
            Kind::Begin | Kind::Commit | Kind::Rollback if self.is_one_transaction => {
                let message = "--transaction makes one transaction of the whole script, which must not begin or end one \
                               itself; nothing was done";
                return Err(Failure::new(Exit::Sql, message));
            }
            Kind::Begin => return self.begin(),
            Kind::Commit => return self.commit(),
            Kind::Rollback => return self.roll_back(),
            Kind::Savepoint { .. } | Kind::Release { .. } | Kind::RollbackTo { .. } => {
                let message = "savepoints need a connection that stays, and each request has its own; \
                               BEGIN collects statements, and COMMIT runs them as one";
                return Err(Failure::new(Exit::Usage, message));
            }
            _ => {}
        }
        let done = self.run_or_collect(text);
        // One that was declined has no message, and is not missed.
        let is_missed = done.as_ref().is_err_and(|failure| !failure.message.is_empty());
        if let Some(open) = self.transaction.as_mut().filter(|open| is_missed && !open.may_be_done)
        {
            open.refused += u64::from(sql::way(text) != Way::Reads);
        }
        done
    }

    fn run_or_collect(&mut self, text: &str) -> Result<(), Failure> {
        let is_first = self.transaction.as_ref().is_none_or(|open| open.statements.is_empty());
        if is_first
            && !self.is_rqlite
            && let Some(counter) = sql::counter(text)
        {
            let message = format!(
                "{counter}() would be 0, because it counts within one request: put BEGIN before the write that it asks \
                 about and COMMIT after this statement, or use RETURNING"
            );
            return Err(Failure::new(Exit::Usage, message));
        }
        let statement = parameters::bind(text, &self.parameters)?;
        self.ask_before(&statement)?;
        if self.transaction.is_some() {
            return self.queue(statement);
        }
        if sql::makes_temporary(text) {
            let message = "temporary objects last for one request, and this statement would be sent alone: put BEGIN before \
                           it and COMMIT after the statements that use it";
            return Err(Failure::new(Exit::Usage, message));
        }
        if self.options.explains && sql::has_plan(text) {
            let plan = self.plan(text)?;
            say(plan.trim_end());
        }
        // On a terminal, show a query plan as a tree.
        if let Some(planned) = sql::planned(text)
            && self.target.room().is_some()
            && self.options.look.mode.is_tabular()
        {
            let plan = self.plan(planned)?;
            drop(self.target.write_all(plan.as_bytes()));
            return self.target.finish();
        }
        self.run_now(statement, self.options.level)
    }

    /// Runs a statement at once, at a read level.
    ///
    /// # Errors
    /// As [`Shell::run_statement`].
    pub(crate) fn run_now(&mut self, statement: Statement, level: Level) -> Result<(), Failure> {
        let text = statement.sql.clone();
        let statements = [statement];
        let reads = self.options.is_read_only
            || !self.options.forces_writes && sql::way(&text) != Way::Writes;
        let mut done = self.send(reads, &statements, self.params(level))?;
        let is_refused = |ended: &Ended| match &ended.end {
            ResultEnd::Error { message, code } => {
                code.as_deref() == Some(Code::ReadOnly.name()) || message == READ_ONLY_WORDS
            }
            _ => false,
        };
        // Safe to resend as a write: the read endpoint's refusal guarantees that nothing changed.
        let may_write = !self.options.is_read_only && sql::way(&text) == Way::Perhaps;
        if reads && may_write && done.ended.iter().any(is_refused) {
            done = self.send(false, &statements, self.params(level))?;
        }
        if self.options.is_read_only && done.ended.iter().any(is_refused) {
            let message = "this shell only reads (--read-only); nothing was changed";
            return Err(Failure::new(Exit::Sql, message));
        }
        for ended in &done.ended {
            if let ResultEnd::Error { message, code } = &ended.end {
                return Err(self.mistake(&text, message, code.as_deref()));
            }
        }
        if done.answer.has_infinity {
            warn("a number is infinite; this older node sends it as NULL");
        }
        if let Some(name) = sql::setting(&text) {
            let [statement] = statements;
            self.settings.insert(name, statement);
        }
        if sql::changes_schema(&text) {
            self.refresh_schema();
        }
        self.describe(&done);
        Ok(())
    }

    /// Sends statements and prints what they give.
    ///
    /// # Errors
    /// The request as a whole failed, or the results cannot be written.
    pub(crate) fn send(
        &mut self,
        reads: bool,
        statements: &[Statement],
        params: Params,
    ) -> Result<Done, Failure> {
        let (path, effect) =
            if reads { (paths::QUERY, Effect::Read) } else { (paths::EXECUTE, Effect::Write) };
        self.call(&Call { path, effect, statements, params })
    }

    /// Does a call and prints what it gives.
    ///
    /// # Errors
    /// As [`Shell::send`].
    pub(crate) fn call(&mut self, call: &Call<'_>) -> Result<Done, Failure> {
        self.connection.refresh_members();
        if self.is_interactive {
            self.follow_schema();
        }
        // Withhold the output: rows of a transaction that rolls back must not be shown.
        if call.params.transaction {
            self.target.hold();
        }
        // A statement that only changes a setting does not need the session's settings sent before it.
        let settings: Vec<_> = match call.statements {
            [only] if sql::setting(&only.sql).is_some() => Vec::new(),
            _ => self.settings.values().cloned().collect(),
        };
        let before = settings.len();
        let (connection, look) = (&self.connection, self.look());
        self.target.take_paged();
        let is_stopped = || connection.is_interrupted();
        let mut presenter = Presenter::new(&look, &mut self.target, &is_stopped);
        let statements = [settings.as_slice(), call.statements].concat();
        let answer =
            connection.run(&Call { statements: &statements, ..call.clone() }, &mut presenter);
        let Presenter { mut ended, kept, is_cut, has_replacements, ambiguous, error, rows, .. } =
            presenter;
        let paged = self.target.take_paged();
        if !kept.columns.is_empty() {
            self.kept = Some(kept);
        }
        ended.drain(..before.min(ended.len()));
        let is_refused = |ended: &Ended| matches!(ended.end, ResultEnd::Error { .. });
        let is_refused = answer.is_err() || ended.iter().any(is_refused);
        if is_refused || call.effect == Effect::Read && self.connection.is_interrupted() {
            self.target.spare_file();
        }
        let error = error.or(self.target.release(!is_refused).err());
        let finished = self.target.finish();
        if has_replacements {
            warn(
                "\u{fffd} may stand for bytes that are no text, as in a BLOB of a column without a type; hex() shows them",
            );
        }
        if let Some(column) = ambiguous {
            warn(&format!(
                "{column} has BLOBs and was not declared BLOB: in this format they look like texts (base64); csv tells them apart"
            ));
        }
        let mut answer = answer.map_err(|failure| self.with_way_out(failure))?;
        answer.elapsed = answer.elapsed.saturating_sub(paged);
        self.last_index = answer.tail.raft_index.or(self.last_index);
        finished?;
        if let Some(error) = error.filter(|error| error.kind() != std::io::ErrorKind::BrokenPipe) {
            return Err(Failure::new(
                Exit::Failed,
                format!("the result cannot be written: {error}"),
            ));
        }
        if call.effect == Effect::Read && self.connection.is_interrupted() {
            return Err(Failure::new(Exit::Interrupted, "interrupted; there may be more rows"));
        }
        let changes_rows = call.statements.iter().map(|one| sql::changes_rows(&one.sql)).collect();
        Ok(Done {
            answer,
            ended,
            changes_rows,
            is_cut,
            left_after: Some(rows).filter(|rows| *rows > 0),
        })
    }

    /// Tells a person how to read although the cluster is not ready.
    fn with_way_out(&self, mut failure: Failure) -> Failure {
        if self.is_interactive && failure.exit == Exit::NotReady {
            let how = if self.options.freshness.is_some() {
                ".level none, without --freshness,"
            } else {
                ".at none SELECT …"
            };
            failure.message.push_str(&format!(
                "\n.status shows what is missing; {how} reads what this host has"
            ));
        }
        failure
    }

    /// The parameters of a request at a read level.
    pub(crate) fn params(&self, level: Level) -> Params {
        let freshness = self.options.freshness.filter(|_| level == Level::None);
        Params {
            level,
            timings: self.options.timer != Timer::Off,
            raft_index: true,
            exact: true,
            freshness: freshness.map_or_else(Default::default, Into::into),
            freshness_strict: freshness.is_some() && self.options.is_strict,
            ..Params::default()
        }
    }

    /// Turns what the server says of a statement into a message that shows the place and what to do.
    pub(crate) fn mistake(&mut self, text: &str, message: &str, code: Option<&str>) -> Failure {
        let names = self.meant(text, message);
        let mut explained =
            mistake::explain(text, self.line, message, self.place(text, message), &names);
        if message == "FOREIGN KEY constraint failed" {
            explained.push_str(&self.schema.get().keys_of(text));
        }
        let exit = match code.and_then(Code::from_name) {
            Some(Code::StaleRead | Code::LeaderNotFound | Code::DiskFull) => Exit::NotReady,
            Some(code) if code.outcome() == Outcome::Unknown && sql::way(text) == Way::Writes => {
                explained.push_str(&format!("\n{}", code.entry().sentence));
                Exit::OutcomeUnknown
            }
            _ if message == "stale read" => Exit::NotReady,
            _ => Exit::Sql,
        };
        mistake::with_page(Failure::new(exit, explained), code.and_then(Code::from_name))
    }

    /// Finds the place that a message is about. It names a token; if a text with a syntax error has that several times,
    /// the server compiles beginnings of the text, for the shortest one that has the error.
    fn place(&self, text: &str, message: &str) -> Option<usize> {
        let places = mistake::places(text, message);
        if places.len() < 2 || !mistake::is_of_syntax(message) {
            let is_certain = places.len() == 1 || !scope::has_several(text);
            return places.first().filter(|_| is_certain).map(|place| place.start);
        }
        let explain = if kind(text) == Kind::Explain { "" } else { "EXPLAIN " };
        let has_error = |place: &Range<usize>| {
            let begun = Statement::new(format!("{explain}{}", &text[..place.end]));
            self.refusal(begun, crate::schema::PATIENCE).is_some_and(|(said, _)| said == message)
        };
        places.get(places.partition_point(|place| !has_error(place))).map(|place| place.start)
    }

    /// Draws the plan of a statement.
    ///
    /// # Errors
    /// The plan cannot be obtained.
    pub(crate) fn plan(&mut self, text: &str) -> Result<String, Failure> {
        let query = parameters::bind(&format!("EXPLAIN QUERY PLAN {text}"), &self.parameters)?;
        let rows = self.rows(query, self.options.level)?;
        Ok(plan::tree(&rows))
    }

    /// Prints a result's summary: row count, time, serving node and read level.
    pub(crate) fn describe(&mut self, done: &Done) {
        let answer = &done.answer;
        let (affected, rows) = done.totals();
        let mut parts = Vec::new();
        parts.extend(affected.map(|count| format!("{} affected", counted(count, "row"))));
        parts.extend(rows.map(|count| counted(count, "row")));
        self.counts = Some(parts.join(", ")).filter(|counts| !counts.is_empty());
        if self.is_rqlite && !self.is_interactive {
            // A closed stream leaves nowhere to report the error.
            drop(rqlite::describe(&done.ended, self.options.has_changes));
        }
        match self.options.timer {
            Timer::Off => {}
            Timer::On => say(&timing(answer, &done.ended)),
            Timer::Json => say(&timing_json(answer, &done.ended)),
        }
        if !self.has_footer {
            if self.options.has_changes && !self.is_rqlite {
                done.ended.iter().filter_map(change).for_each(|change| say(&change));
            }
            return;
        }
        if parts.is_empty() && (answer.was_write || done.left_after.is_none()) {
            parts.push("done".to_owned());
        }
        parts.extend(
            done.left_after.map(|rows| format!("output stopped after {}", counted(rows, "row"))),
        );
        parts.extend(
            done.ended.iter().filter_map(change).next_back().filter(|_| self.options.has_changes),
        );
        parts.push(short(answer.elapsed));
        let level = answer.level.as_deref();
        if let Some(address) = &answer.served_by {
            let (name, role) = match self.connection.member_at(address) {
                Some((name, role)) => (format!("node {name}"), Some(role)),
                None => (address.clone(), None),
            };
            let role = if answer.is_from_leader() { Some("leader") } else { role };
            parts.push(role.map_or_else(|| name.clone(), |role| format!("{name} ({role})")));
        }
        parts.extend(level.map(str::to_owned));
        if done.is_cut {
            let is_kept = self.kept.as_ref().is_some_and(|kept| !kept.is_cut_off);
            let whole =
                if is_kept { ".last shows all" } else { "a file gets all, with .once FILE" };
            let most = self.options.look.rows_max.filter(|most| rows > Some(*most));
            let cut = most.map_or_else(|| "cut to fit".to_owned(), |most| format!("{most} shown"));
            parts.push(format!("{cut}: {whole}"));
        }
        self.say(&parts.join(", "));
    }
}

/// Names the row inserted last, if there is one.
fn change(ended: &Ended) -> Option<String> {
    match ended.end {
        ResultEnd::Done { last_insert_id: Some(id), .. } => Some(format!("last insert ID {id}")),
        _ => None,
    }
}

/// Gives a number with its noun.
pub(crate) fn counted(number: u64, noun: &str) -> String {
    if number == 1 { format!("1 {noun}") } else { format!("{number} {noun}s") }
}

/// Gives a time as people say it.
pub(crate) fn short(time: Duration) -> String {
    let seconds = time.as_secs_f64();
    if seconds < 0.01 {
        format!("{:.1} ms", seconds * 1000.0)
    } else if seconds < 1.0 {
        format!("{:.0} ms", seconds * 1000.0)
    } else {
        format!("{seconds:.2} s")
    }
}

/// Says where the time went, to a program.
fn timing_json(answer: &ResponseInfo, ended: &[Ended]) -> String {
    // Microseconds are exact enough, and short.
    let milliseconds = |time: Duration| (time.as_secs_f64() * 1e6).round() / 1e3;
    let sqlite: Duration = ended.iter().filter_map(|ended| ended.elapsed).sum();
    json!({
        "total_ms": milliseconds(answer.elapsed),
        "first_byte_ms": milliseconds(answer.waited),
        "server_ms": answer.tail.elapsed.map(milliseconds),
        "sqlite_ms": milliseconds(sqlite),
        "rows": ended.iter().map(|ended| ended.rows).sum::<u64>(),
        "served_by": answer.served_by,
        "level": answer.level,
    })
    .to_string()
}

/// Says where the time went.
fn timing(answer: &ResponseInfo, ended: &[Ended]) -> String {
    let mut text = format!("time: {} in all", short(answer.elapsed));
    if let Some(server) = answer.tail.elapsed {
        let sqlite: Duration = ended.iter().filter_map(|ended| ended.elapsed).sum();
        let network = answer.waited.saturating_sub(server);
        text.push_str(&format!(
            "; server {} (SQLite {}), network {}, reading and printing {}",
            short(server),
            short(sqlite),
            short(network),
            short(answer.elapsed.saturating_sub(answer.waited))
        ));
    }
    text
}
