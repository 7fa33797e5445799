//! Combines `-log-slow` and `-query-log` into the settings of the slow query log.

use std::time::Duration;

use rq_node::SlowLog;
use rq_text::json::Document;
use serde::Deserialize;

use super::{ConfigError, JsonSource, duration_or_never};
use crate::cli::Cli;

/// The threshold of a configuration without `min_duration`.
const DEFAULT_MIN_DURATION: Duration = Duration::from_secs(1);

/// The configuration of `-query-log`, in rqlite's format.
#[derive(Default, Deserialize)]
#[serde(default)]
struct QueryLog {
    /// The threshold in nanoseconds; zero logs every statement.
    min_duration: Option<u64>,
    no_expanded_sql: bool,
}

/// Returns the settings, for which it reads the file that `-query-log` may name.
pub(super) fn check(cli: &Cli) -> Result<SlowLog, ConfigError> {
    let shapes_from = duration_or_never("log-slow", cli.own.log_slow)?;
    let query_log = match JsonSource::of(&cli.sqlite.query_log) {
        None => return Ok(SlowLog { shapes_from, values_from: None }),
        Some(_) if cli.sqlite.query_log == "stderr" => {
            QueryLog { min_duration: Some(0), no_expanded_sql: false }
        }
        Some(source) => read(&source)
            .map_err(|problem| ConfigError::fatal(format!("-query-log {source}: {problem}")))?,
    };

    let threshold = query_log.min_duration.map_or(DEFAULT_MIN_DURATION, Duration::from_nanos);
    Ok(if query_log.no_expanded_sql {
        let lowest = shapes_from.map_or(threshold, |other| other.min(threshold));
        SlowLog { shapes_from: Some(lowest), values_from: None }
    } else {
        SlowLog { shapes_from, values_from: Some(threshold) }
    })
}

fn read(source: &JsonSource) -> Result<QueryLog, String> {
    let bytes = source.read().map_err(|error| {
        format!("{error}; the value must be stderr, a JSON file or inline JSON")
    })?;
    let text = rq_text::decode(&bytes).map_err(|error| error.to_string())?;
    let parsed = Document::parse(text).and_then(|document| document.read()?.strict());
    parsed.map_err(|error| error.to_string())
}
