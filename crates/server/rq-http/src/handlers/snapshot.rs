//! `/snapshot` and `/reap`: maintain this node's own files; never forwarded.

use http::StatusCode;
use rq_api::bodies::{self, Reaped};

use crate::server::{error, respond::Reply, routes::JSON, service::HttpCall};

/// Makes the state machine durable and purges the log: 200 if done, 204 if there was nothing new.
pub(crate) async fn snapshot(call: &HttpCall<'_>) -> Reply {
    call.service.metrics.snapshots.increment();
    // rqlite reads a negative number as a huge one, and 0 as the configured one.
    let trailing_logs = match call.params.trailing_logs {
        0 => None,
        entries => Some(u64::try_from(entries).unwrap_or(u64::MAX)),
    };
    let taken = match call.service.node() {
        Ok(node) => node.snapshot(trailing_logs).await,
        Err(error) => Err(error),
    };
    match taken {
        Ok(true) => Reply::empty(StatusCode::OK),
        Ok(false) => Reply::empty(StatusCode::NO_CONTENT),
        Err(error) => error::text_reply(call, &error, ""),
    }
}

/// Does nothing: there are no snapshot directories to clean up.
pub(crate) fn reap(call: &HttpCall<'_>) -> Reply {
    call.service.metrics.reaps.increment();
    match call.service.node() {
        Ok(_node) => {
            let mut line = bodies::encode(&Reaped::default(), false);
            line.push(b'\n');
            Reply { content_type: Some(JSON), ..Reply::json(line) }
        }
        Err(error) => error::text_reply(call, &error, ""),
    }
}
