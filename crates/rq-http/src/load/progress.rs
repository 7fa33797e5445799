//! Reports the progress of a load to a client that asks for it, as lines of JSON.

use std::{
    io::{self, Write as _},
    sync::Arc,
    time::Duration,
};

use http::{HeaderMap, StatusCode, header::ACCEPT};
use rq_node::{Error, LoadProgress, Node, Replacement, ReplacementError};
use serde_json::json;
use tokio::{runtime::Handle, time::timeout};

use crate::{
    outgoing,
    respond::{Reply, Streamed},
    service::Call,
};

/// The content type of such lines, which a client names in `Accept`.
const LINES: &str = "application/x-ndjson";
/// The time between two lines.
const INTERVAL: Duration = Duration::from_millis(500);

/// Whether the client asks for progress.
pub(super) fn is_wanted(call: &Call<'_>) -> bool {
    call.head.headers.get(ACCEPT).is_some_and(|accepted| accepted.as_bytes() == LINES.as_bytes())
}

/// Replaces the database and reports progress meanwhile: one line each [`INTERVAL`], and a last one with the outcome.
/// If the client hangs up, the load is cancelled.
pub(super) fn replace(call: &Call<'_>, node: &Node, replacement: Replacement) -> Reply {
    let (node, route) = (node.clone(), call.route());
    let metrics = Arc::clone(&call.service.metrics);
    let progress = Arc::new(LoadProgress::default());
    let seen = Arc::clone(&progress);
    let mut load = tokio::spawn(async move {
        let replaced = node.replace_database(replacement, &route, &progress).await;
        if replaced.is_ok() {
            metrics.loads_done.increment();
        }
        replaced
    });
    let silence_max = call.service.limits().request_time_max;
    let stream = outgoing::start("load", None, silence_max, move |outlet| {
        let mut say = |line: &serde_json::Value| {
            writeln!(outlet, "{line}")?;
            outlet.flush()
        };
        let runtime = Handle::current();
        let ended = loop {
            match runtime.block_on(async { timeout(INTERVAL, &mut load).await }) {
                Ok(ended) => break ended.map_err(io::Error::other)?,
                Err(_) => {
                    let line = match seen.bytes() {
                        None => json!({ "stage": "checking" }),
                        Some((sent, of)) => json!({ "stage": "sending", "bytes": sent, "of": of }),
                    };
                    say(&line).inspect_err(|_| load.abort())?;
                }
            }
        };
        say(&match ended {
            Ok(index) => json!({ "stage": "done", "index": index }),
            Err(ReplacementError::Node(error @ Error::OutcomeUnknown(_))) => {
                json!({ "stage": "failed", "error": error.to_string(), "outcome": "unknown" })
            }
            Err(error) => {
                json!({ "stage": "failed", "error": format!("the database was not replaced: {error}") })
            }
        })?;
        Ok(HeaderMap::new())
    });
    Reply {
        content_type: Some(LINES),
        streamed: Some(Streamed::new(stream)),
        ..Reply::empty(StatusCode::OK)
    }
}
