//! Starts the temporary node, and observes what a migration does there.

use std::{
    cell::Cell,
    collections::BTreeSet,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use rq_api::{
    bodies::Statements,
    params::{Level, Params},
    paths,
    results::StatementResult,
};
use rq_client::{Client, Request, Statement};
use rq_command::Context;
use rq_recovery::{
    backup::{input::BackupInput, temporary_node::TemporaryNode},
    commands::backup::load_into,
};
use rq_sql::{messages::LoggedError, sqlite_messages, token::tokens};
use rq_terminal::failure::{Exit, Failure};
use serde_json::Value;

use super::setup::ClusterSetup;

/// The pause between the empty writes that measure how long other writes wait.
const PROBE_INTERVAL: Duration = Duration::from_millis(10);

/// The empty write. The comment keeps it out of the statistics.
const PROBE: &str = "/*rq*/SELECT 1";

/// A missing column, whose error marks the end of the migration in the log.
const END_MARKER: &str = "rq_end_of_rehearsal";
/// How long to wait for the next line of the log.
const LOG_TIMEOUT: Duration = Duration::from_secs(5);
/// How many of the last errors are reported.
const ERRORS_MAX: usize = 5;

pub(super) async fn start(
    context: &Context,
    rqd: &Path,
    setup: &ClusterSetup,
    database: &Path,
) -> Result<TemporaryNode, Failure> {
    let input = BackupInput::examine(&database.into(), None, || context.identities())?;
    if input.stores_directories {
        return Err(Failure::new(
            Exit::Refused,
            "this database stores the directories of applications; export one with rqctl app export, and name its SQLite file with --from",
        ));
    }
    // The copy has no voters to compare with, so its periodic checks would read it in vain.
    let mut flags = vec!["-log-level=debug", "-log-format=json", "-check-interval=0"];
    flags.extend(setup.flags.iter().map(String::as_str));
    let compatibility =
        setup.compatible_release.map(|release| format!("-stay-compatible={release}"));
    let all_flags: Vec<_> = flags.iter().copied().chain(compatibility.as_deref()).collect();
    let node = match TemporaryNode::start_like(rqd, &all_flags, &setup.conditions).await {
        // An `rqd` of that release neither knows nor needs the flag's value.
        Err(failure) if failure.message.contains("stay-compatible") => {
            TemporaryNode::start_like(rqd, &flags, &setup.conditions).await?
        }
        started => started?,
    };
    load_into(context, &node.client, input).await.map(|()| node)
}

/// Waits until the node has applied the writes in its log, and returns the path of its database.
/// The comparison reads that file in place, because a backup would need twice its size on disk.
pub(super) async fn current_database(
    context: &Context,
    node: &TemporaryNode,
) -> Result<PathBuf, Failure> {
    let client = context.without_default_timeout(&node.client);
    let params = Params { level: Level::Strong, ..Params::default() };
    client.query(&[Statement::new(PROBE)], &params).await?;
    Ok(node.database_path())
}

/// Sends empty writes during `work`, and returns the longest time for which none succeeded. They also make the limits on
/// the write lock apply, as the traffic of the real cluster would.
pub(super) async fn with_longest_wait<T>(
    client: &Client,
    work: impl Future<Output = T>,
) -> (T, Duration) {
    let (waiting_since, longest) = (Cell::new(None), Cell::new(Duration::ZERO));
    let end_wait = || {
        if let Some(since) = waiting_since.take() {
            longest.set(longest.get().max(Instant::elapsed(&since)));
        }
    };
    let probing = async {
        loop {
            waiting_since.set(waiting_since.get().or(Some(Instant::now())));
            let response = client.execute(&[Statement::new(PROBE)], &Params::default()).await;
            if response.is_ok_and(|response| {
                !matches!(response.results[..], [StatementResult::Error { .. }])
            }) {
                end_wait();
            }
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
    };
    let result = tokio::select! {
        result = work => result,
        never = probing => never,
    };
    end_wait();
    (result, longest.get())
}

/// The number of statements that clients have run on the node.
pub(super) async fn count_statements(client: &Client) -> Result<u64, Failure> {
    let body = client.send(Request::get(paths::STATEMENTS)).await?.accept().await?.bytes().await?;
    let list: Statements = serde_json::from_slice(&body).map_err(|error| {
        Failure::new(Exit::Failed, format!("the copy returned invalid statistics: {error}"))
    })?;
    Ok(list.statements.iter().map(|counts| counts.runs).sum())
}

/// The SQL errors in the node's log. Some tools do not print them.
#[derive(Default)]
pub(super) struct SqlErrors {
    /// The last messages, oldest first.
    pub(super) messages: Vec<String>,
    /// The codes of all errors; see [`LoggedError::code`].
    pub(super) codes: BTreeSet<String>,
    /// The last error of a write, other than those that an idempotent migration expects.
    pub(super) failed_write: Option<String>,
}

/// Reads the errors that the node has logged so far.
pub(super) async fn sql_errors(node: &mut TemporaryNode) -> Result<SqlErrors, Failure> {
    let marker = Statement::new(format!("/*rq*/SELECT {END_MARKER}"));
    node.client.query(&[marker], &Params::default()).await?;
    let mut errors = Vec::<String>::new();
    let mut codes = BTreeSet::new();
    let mut failed_write = None;
    while let Ok(Some(line)) = tokio::time::timeout(LOG_TIMEOUT, node.next_log_line()).await {
        let event: Value = serde_json::from_str(&line).unwrap_or_default();
        let message = event["message"].as_str().unwrap_or_default();
        let Some(LoggedError(error)) = LoggedError::parse(message) else { continue };
        if error.contains(END_MARKER) {
            break;
        }
        codes.extend(event["fields"]["code"].as_str().map(str::to_owned));
        // libSQL's protocol logs an error a second time, without the statement.
        if errors.last().is_none_or(|last| !last.starts_with(error)) {
            errors.push(error.to_owned());
            if is_failed_write(error, event["fields"]["statement"].as_str()) {
                failed_write = Some(error.to_owned());
            }
        }
    }
    let messages = errors.split_off(errors.len().saturating_sub(ERRORS_MAX));
    Ok(SqlErrors { messages, codes, failed_write })
}

/// Whether an error has kept a change from being made. `statement` is the start of its statement.
fn is_failed_write(error: &str, statement: Option<&str>) -> bool {
    if sqlite_messages::is_constraint_violation(error) || sqlite_messages::is_syntax_error(error) {
        return true;
    }
    let statement = statement.unwrap_or_default();
    let has_word = |words: &[&str]| {
        tokens(statement).any(|token| words.iter().any(|word| token.is_word(word)))
    };

    // An idempotent migration finds that it has already added or removed an object.
    let is_removed = has_word(&["DROP", "RENAME"]) && sqlite_messages::is_missing_object(error);
    if is_removed || sqlite_messages::is_already_added(error) {
        return false;
    }
    has_word(&["CREATE", "ALTER", "DROP", "INTO", "UPDATE", "DELETE"])
}
