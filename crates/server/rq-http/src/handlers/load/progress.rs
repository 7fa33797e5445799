//! Reports the progress of a load to a client that asks for it, as lines of JSON.

use std::{
    io::{self, Write as _},
    sync::Arc,
    time::Duration,
};

use http::{HeaderMap, StatusCode, header::ACCEPT};
use rq_api::bodies::{LINES, LoadStage};
use rq_node::{Error, LoadProgress, Node, Replacement, ReplacementError};
use tokio::{runtime::Handle, time::timeout};

use crate::server::{
    outgoing,
    respond::{Reply, StreamedBody},
    service::HttpCall,
};

/// The time between two progress lines.
const INTERVAL: Duration = Duration::from_millis(500);

/// Whether the client asks for progress.
pub(super) fn is_wanted(call: &HttpCall<'_>) -> bool {
    call.head.headers.get(ACCEPT).is_some_and(|accepted| accepted.as_bytes() == LINES.as_bytes())
}

/// Replaces the database and reports progress meanwhile: one line each [`INTERVAL`], and a last one with the outcome.
/// If the client hangs up, the load is cancelled.
pub(super) fn replace(
    call: &HttpCall<'_>,
    node: &Node,
    replacement: Replacement,
    mark: Option<u64>,
) -> Reply {
    let (node, route) = (node.clone(), call.route());
    let metrics = Arc::clone(&call.service.metrics);
    let progress = Arc::new(LoadProgress::default());
    let observed = Arc::clone(&progress);
    let mut load = tokio::spawn(rq_node::ClientScope::current().run(async move {
        let replaced =
            node.replace_database_unless_changed(replacement, mark, &route, &progress).await;
        if replaced.is_ok() {
            metrics.loads_done.increment();
        }
        replaced
    }));
    let write_timeout = call.service.limits().request_time_max;
    let stream = outgoing::start("load", None, write_timeout, move |outlet| {
        let mut write_line = |line: &LoadStage| {
            serde_json::to_writer(&mut *outlet, line)?;
            writeln!(outlet)?;
            outlet.flush()
        };
        let runtime = Handle::current();
        let completion = loop {
            match runtime.block_on(async { timeout(INTERVAL, &mut load).await }) {
                Ok(completion) => break completion.map_err(io::Error::other)?,
                Err(_) => {
                    let line = match observed.bytes() {
                        None => LoadStage::Checking,
                        Some((bytes, of)) => LoadStage::Sending { bytes, of },
                    };
                    write_line(&line).inspect_err(|_| load.abort())?;
                }
            }
        };
        write_line(&match completion {
            Ok(index) => LoadStage::Done { index },
            Err(ReplacementError::Node(error @ Error::OutcomeUnknown(_))) => {
                LoadStage::Failed { error: error.to_string(), outcome: Some("unknown".to_owned()) }
            }
            Err(error) => LoadStage::Failed {
                error: format!("the database was not replaced: {error}"),
                outcome: None,
            },
        })?;
        Ok(HeaderMap::new())
    });
    Reply {
        content_type: Some(LINES),
        streamed: Some(StreamedBody::new(stream)),
        ..Reply::empty(StatusCode::OK)
    }
}
