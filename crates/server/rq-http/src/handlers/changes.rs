//! `/db/changes`: a resumable stream of row changes.

use std::{
    io::{self, Write as _},
    sync::Arc,
    time::{Duration, Instant},
};

use http::{HeaderMap, StatusCode, header::ACCEPT};
use rq_api::{bodies::LINES, changes};
use rq_node::{Node, Recorded, Start, Subscription};
use rq_security::{AccessDecision, Permission};
use rq_sql::RowChange;

use crate::server::{
    error, outgoing,
    respond::{Reply, ServedBy, StreamedBody},
    service::HttpCall,
};

/// The content type of server-sent events.
const EVENTS: &str = "text/event-stream";

/// How long a client that is ahead of this node waits for it.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum number of concurrent change streams. Each occupies one of the runtime's blocking threads.
pub const CHANGE_STREAMS_MAX: usize = 1024;

/// Starts a change stream.
pub(crate) async fn follow(call: &HttpCall<'_>) -> Reply {
    let node = match call.service.node() {
        Ok(node) => node,
        Err(error) => return error::text_reply(call, &error, ""),
    };
    let since = match since(call) {
        Ok(since) => since,
        Err(message) => return error::bad_request(&message),
    };
    if let Some(since) = since
        && node.wait_applied(since, CATCH_UP_TIMEOUT).await.is_err()
    {
        return error::bad_request(&format!(
            "this node has not reached entry {since}: it lags far behind, or the index belongs to another cluster. \
             Without \"since\" the stream begins now"
        ));
    }
    let Ok(permit) = Arc::clone(&call.service.followers).try_acquire_owned() else {
        return error::overloaded(&format!(
            "{CHANGE_STREAMS_MAX} change streams are already open on this node: use another node"
        ));
    };
    let accept = call.head.headers.get(ACCEPT).and_then(|value| value.to_str().ok());
    let is_event_stream = accept.is_some_and(|accept| accept.contains(EVENTS));
    let (subscription, tables) =
        (node.stream_changes(since.map_or(Start::Now, Start::After)), call.params.tables.clone());
    let write_timeout = call.service.limits().request_time_max;
    let pause_max = call.service.limits().stream_pause_max;
    let (node, users, caller) =
        (node.clone(), Arc::clone(call.service.users()), call.credentials());
    let is_allowed =
        move || users.check(caller.as_ref(), Permission::Query) != AccessDecision::Deny;
    let stream = outgoing::start("change stream", None, write_timeout, move |outlet| {
        let _permit = permit;
        write_stream(&node, is_allowed, subscription, &tables, is_event_stream, pause_max, outlet)
            .map(|()| HeaderMap::new())
    });
    let streamed = StreamedBody::new(stream);
    Reply {
        content_type: Some(if is_event_stream { EVENTS } else { LINES }),
        streamed: Some(streamed),
        ..Reply::empty(StatusCode::OK).served(ServedBy::ThisNode)
    }
}

/// The entry after which the stream begins. A browser that reconnects sends the ID of the last event it saw.
fn since(call: &HttpCall<'_>) -> Result<Option<u64>, String> {
    let last = call.head.headers.get("last-event-id").and_then(|value| value.to_str().ok());
    let Some(text) = last.or(call.params.since.as_deref()) else { return Ok(None) };
    let wrong = |_| format!("since must be a Raft log index, not {text:?}");
    text.parse().map(Some).map_err(wrong)
}

/// Writes until the client hangs up or loses its permission, or the node stops or is cut off from its cluster.
fn write_stream(
    node: &Node,
    is_allowed: impl Fn() -> bool,
    mut subscription: Subscription,
    tables: &[String],
    is_event_stream: bool,
    pause_max: Duration,
    outlet: &mut outgoing::StreamWriter,
) -> io::Result<()> {
    let is_wanted = |change: &RowChange| {
        tables.is_empty()
            || tables.iter().any(|table| table.eq_ignore_ascii_case(&change.table.name))
    };
    // The client learns at once that the stream has begun.
    let mut recorded = None;
    let (mut sent, mut was_ready) = (Instant::now(), true);
    while is_allowed() {
        let mut line = Vec::new();
        let index = match recorded {
            Some(Recorded::Entry { index, clock_ms, mut changes }) => {
                changes.retain(is_wanted);
                if !changes.is_empty() {
                    changes::write_entry(&mut line, index, clock_ms, &changes, false);
                }
                Some(index)
            }
            Some(Recorded::Gap { index, reason }) => {
                changes::write_gap(&mut line, index, &reason);
                Some(index)
            }
            None => None,
        };
        // An entry shows that the node is in contact with the leader.
        was_ready |= index.is_some();
        let mut is_sent = true;
        match index {
            Some(index) if !line.is_empty() && is_event_stream => {
                write!(outlet, "id: {index}\ndata: ")?;
                outlet.write_all(&line)?;
                outlet.write_all(b"\n\n")?;
            }
            Some(_) if !line.is_empty() => {
                line.push(b'\n');
                outlet.write_all(&line)?;
            }
            // The entry changed only other tables, and no keep-alive is due.
            Some(_) if sent.elapsed() < pause_max => is_sent = false,
            _ => {
                // End only if the node is not ready twice in a row: once may be an election.
                let is_ready = node.is_ready();
                if !is_ready && !was_ready {
                    return Ok(());
                }
                was_ready = is_ready;
                outlet.write_all(if is_event_stream { b":\n\n" } else { b"\n" })?;
                outlet.flush()?;
            }
        }
        // The next call releases the reservation for this entry.
        drop(line);
        if is_sent {
            sent = Instant::now();
        }
        recorded = match subscription.next(Duration::ZERO) {
            Ok(Some(next)) => Some(next),
            // Caught up: flush, then wait for more.
            Ok(None) => {
                outlet.flush()?;
                match subscription.next(pause_max.saturating_sub(sent.elapsed())) {
                    Ok(next) => next,
                    Err(_) => return Ok(()),
                }
            }
            Err(_) => return Ok(()),
        };
    }
    Ok(())
}
