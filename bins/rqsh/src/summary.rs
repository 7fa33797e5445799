//! Prints the summary after a result: row counts, timings and the serving node.

use std::time::Duration;

use rq_admin::commands::batch::is_worthwhile;
use rq_api::results::stream::ResultEnd;
use rq_sql::batch::would_help;
use rq_terminal::{
    failure::Failure,
    terminal::{print, say},
};
use serde_json::json;

use crate::{
    connection::ResponseInfo,
    options::Timer,
    output::present::StatementOutcome,
    shell::Shell,
    units::{counted, short},
};

/// The outcome of a request, apart from the printed rows.
pub(crate) struct Execution {
    /// The metadata of a response.
    pub(crate) response: ResponseInfo,
    /// The result of each statement.
    pub(crate) ended: Vec<StatementOutcome>,
    /// Whether each statement is DML.
    pub(crate) changes_rows: Vec<bool>,
    /// Whether output was truncated to fit the terminal.
    pub(crate) is_truncated: bool,
    /// The number of rows received before the output was stopped, if it was.
    pub(crate) stopped_after: Option<u64>,
    /// Why the results could not be written, although the server executed the statements.
    pub(crate) output_failure: Option<Failure>,
}

impl Execution {
    /// Adds the outcome of a later request.
    pub(crate) fn append(&mut self, later: Self) {
        self.response.waited += later.response.waited;
        self.response.elapsed += later.response.elapsed;
        self.changes_rows.truncate(self.ended.len());
        self.changes_rows.extend(later.changes_rows);
        self.ended.extend(later.ended);
        self.is_truncated |= later.is_truncated;
        self.stopped_after = self.stopped_after.or(later.stopped_after);
        self.output_failure = self.output_failure.take().or(later.output_failure);
    }

    /// Returns the total numbers of rows affected and rows returned.
    fn totals(&self) -> (Option<u64>, Option<u64>) {
        let mut affected = None;
        let mut rows = None;
        for (index, ended) in self.ended.iter().enumerate() {
            let changes_rows = self.changes_rows.get(index).copied().unwrap_or_default();
            match &ended.end {
                ResultEnd::Rows => *rows.get_or_insert(0) += ended.rows,
                // For DDL, rqlite repeats the count of an earlier statement.
                ResultEnd::Done { .. } if !changes_rows => {}
                ResultEnd::Done { rows_affected, .. } => {
                    *affected.get_or_insert(0) += rows_affected;
                }
                ResultEnd::Error { .. } => {}
            }
        }
        (affected, rows)
    }

    /// Formats those totals that the statements have.
    fn counts(&self) -> Vec<String> {
        let (affected, rows) = self.totals();
        let mut counts = Vec::new();
        counts.extend(affected.map(|count| format!("{} affected", counted(count, "row"))));
        counts.extend(rows.map(|count| counted(count, "row")));
        counts
    }
}

impl Shell {
    /// Suggests `.batch` after a typed statement that has held up other writes.
    pub(crate) fn suggest_batches(&self, sql: &str, done: &Execution) {
        let (Some(rows), _) = done.totals() else { return };
        if self.is_typed() && is_worthwhile(rows, done.response.waited) && would_help(sql) {
            self.say(
                "other writes had to wait for this statement; with .batch before it, they continue",
            );
        }
    }

    /// Prints a result's summary: row count, time, serving node and read level.
    pub(crate) fn describe(&mut self, done: &Execution) {
        let counts = done.counts();
        self.last.counts = if counts.is_empty() { None } else { Some(counts.join(", ")) };

        if self.invocation.is_rqlite && !self.invocation.is_interactive {
            // A closed stream leaves nowhere to report the error.
            drop(describe_as_rqlite(&done.ended, self.options.has_changes));
        }
        match self.options.timer {
            Timer::Off => {}
            Timer::On => say(&timing(&done.response, &done.ended)),
            Timer::Json => say(&timing_json(&done.response, &done.ended)),
        }

        if self.invocation.has_footer {
            let footer = self.footer(done, counts);
            self.say(&footer);
        } else if self.options.has_changes && !self.invocation.is_rqlite {
            done.ended.iter().filter_map(change).for_each(|change| say(&change));
        }
    }

    /// Formats the line below a result, which begins with `counts`.
    fn footer(&self, done: &Execution, counts: Vec<String>) -> String {
        let response = &done.response;

        // What the statements have done.
        let mut parts = counts;
        if parts.is_empty() && (response.was_write || done.stopped_after.is_none()) {
            parts.push("done".to_owned());
        }
        if let Some(rows) = done.stopped_after {
            parts.push(format!("output stopped after {}", counted(rows, "row")));
        }
        if self.options.has_changes {
            parts.extend(done.ended.iter().rev().find_map(change));
        }

        // How the request was served.
        parts.push(short(response.elapsed));
        parts.extend(self.serving_node(response));
        parts.extend(response.level.as_deref().map(str::to_owned));

        if done.is_truncated {
            parts.push(self.truncation_notice(done));
        }
        parts.join(", ")
    }

    /// Names the node that has served a request, with its role if that is known.
    fn serving_node(&self, response: &ResponseInfo) -> Option<String> {
        let address = response.served_by.as_ref()?;
        let (name, known_role) = match self.connection.member_at(address) {
            Some((name, role)) => (format!("node {name}"), Some(role)),
            None => (address.clone(), None),
        };

        // The response is newer than the list of members.
        let role = if response.is_from_leader() { Some("leader") } else { known_role };
        match role {
            Some(role) => Some(format!("{name} ({role})")),
            None => Some(name),
        }
    }

    /// Says that the output was truncated, and how to see all of it.
    fn truncation_notice(&self, done: &Execution) -> String {
        let (_, rows) = done.totals();
        let extent = match self.options.style.rows_max {
            Some(rows_max) if rows > Some(rows_max) => format!("{rows_max} shown"),
            _ => "truncated".to_owned(),
        };

        let is_stored = self.last.result.as_ref().is_some_and(|saved| !saved.is_incomplete);
        let remedy = if is_stored { ".last shows all" } else { ".once FILE writes all rows" };
        format!("{extent}: {remedy}")
    }
}

/// Formats the last insert ID, if there is one.
fn change(ended: &StatementOutcome) -> Option<String> {
    match ended.end {
        ResultEnd::Done { last_insert_id: Some(id), .. } => Some(format!("last insert ID {id}")),
        _ => None,
    }
}

/// Formats the timing breakdown as JSON.
fn timing_json(response: &ResponseInfo, ended: &[StatementOutcome]) -> String {
    // Round to microseconds.
    let milliseconds = |time: Duration| (time.as_secs_f64() * 1e6).round() / 1e3;
    let sqlite: Duration = ended.iter().filter_map(|ended| ended.elapsed).sum();
    json!({
        "total_ms": milliseconds(response.elapsed),
        "first_byte_ms": milliseconds(response.waited),
        "server_ms": response.tail.elapsed.map(milliseconds),
        "sqlite_ms": milliseconds(sqlite),
        "rows": ended.iter().map(|ended| ended.rows).sum::<u64>(),
        "served_by": response.served_by,
        "level": response.level,
    })
    .to_string()
}

/// Formats the timing breakdown as text.
fn timing(response: &ResponseInfo, ended: &[StatementOutcome]) -> String {
    let mut text = format!("time: {} total", short(response.elapsed));
    if let Some(server) = response.tail.elapsed {
        let sqlite: Duration = ended.iter().filter_map(|ended| ended.elapsed).sum();
        let network = response.waited.saturating_sub(server);
        text.push_str(&format!(
            "; server {} (SQLite {}), network {}, reading and printing {}",
            short(server),
            short(sqlite),
            short(network),
            short(response.elapsed.saturating_sub(response.waited))
        ));
    }
    text
}

/// Prints the results of writes as rqlite's shell does.
fn describe_as_rqlite(ended: &[StatementOutcome], has_changes: bool) -> Result<(), Failure> {
    for ended in ended {
        if let ResultEnd::Done { rows_affected, last_insert_id, .. } = ended.end {
            print(format!("{} affected\n", counted(rows_affected, "row")).as_bytes())?;
            if let Some(id) = last_insert_id.filter(|_| has_changes) {
                print(format!("last insert ID: {id}\n").as_bytes())?;
            }
        }
    }
    Ok(())
}
