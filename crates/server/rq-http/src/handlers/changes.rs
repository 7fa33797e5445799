//! `/db/changes`: a resumable stream of row changes.

use std::{
    io::{self, Write as _},
    sync::Arc,
    time::{Duration, Instant},
};

use http::{HeaderMap, StatusCode, header::ACCEPT};
use rq_api::{bodies::LINES, changes, headers};
use rq_node::{Node, Recorded, Start, Subscription};
use rq_security::{AccessDecision, Permission};
use rq_sql::RowChange;

use crate::server::{
    error,
    outgoing::{self, StreamWriter},
    respond::{Reply, ServedBy, StreamedBody},
    service::HttpCall,
};

/// The content type of server-sent events.
const EVENTS: &str = "text/event-stream";

/// How long a client that is ahead of this node waits for it.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// The reason of the gap for a client that resumes the stream of another cluster.
const OTHER_CLUSTER: &str = "the cluster was rebuilt or recovered, and has other indexes";

/// The maximum number of concurrent change streams. Each occupies one of the runtime's blocking threads.
pub const CHANGE_STREAMS_MAX: usize = 1024;

/// How the lines of a stream are framed.
#[derive(Clone, Copy)]
enum Framing {
    /// One JSON document per line.
    Lines,
    /// Server-sent events, whose IDs are log indexes.
    Events,
}

impl Framing {
    /// The framing that the client accepts.
    fn requested_by(call: &HttpCall<'_>) -> Self {
        let accept = call.head.headers.get(ACCEPT).and_then(|value| value.to_str().ok());
        if accept.is_some_and(|accept| accept.contains(EVENTS)) {
            Self::Events
        } else {
            Self::Lines
        }
    }

    fn content_type(self) -> &'static str {
        match self {
            Self::Lines => LINES,
            Self::Events => EVENTS,
        }
    }

    /// Bytes that a client ignores, and that keep its connection open.
    fn keep_alive(self) -> &'static [u8] {
        match self {
            Self::Lines => b"\n",
            Self::Events => b":\n\n",
        }
    }

    /// Writes the line of the entry `index`.
    fn write(self, outlet: &mut StreamWriter, index: u64, mut line: Vec<u8>) -> io::Result<()> {
        match self {
            Self::Lines => {
                line.push(b'\n');
                outlet.write_all(&line)
            }
            Self::Events => {
                write!(outlet, "id: {index}\ndata: ")?;
                outlet.write_all(&line)?;
                outlet.write_all(b"\n\n")
            }
        }
    }
}

/// The change stream of one client.
struct ChangeStream {
    node: Node,
    subscription: Subscription,
    /// A gap that precedes the subscription.
    initial_gap: Option<Recorded>,
    /// The tables whose changes the client wants. Empty means all tables.
    tables: Vec<String>,
    framing: Framing,
    values: changes::Values,
    /// The longest time without any output. After that time, a keep-alive is sent.
    pause_max: Duration,
}

/// Starts a change stream.
pub(crate) async fn follow(call: &HttpCall<'_>) -> Reply {
    let node = match call.service.node() {
        Ok(node) => node,
        Err(error) => return error::text_reply(call, &error, ""),
    };

    // The stream can begin only at an entry that this node has applied.
    let mut since = match since(call) {
        Ok(since) => since,
        Err(message) => return error::bad_request(&message),
    };
    let cluster = node.cluster_id();
    let mut initial_gap = None;
    if since.is_some()
        && let (Some(expected), Some(own)) = (call.head.headers.get(headers::CLUSTER), &cluster)
        && expected.as_bytes() != own.as_bytes()
    {
        let index = node.applied_index();
        initial_gap = Some(Recorded::Gap { index, reason: OTHER_CLUSTER.to_owned() });
        since = Some(index);
    }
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
    let framing = Framing::requested_by(call);
    let changes = ChangeStream {
        node: node.clone(),
        subscription: node.stream_changes(since.map_or(Start::Now, Start::After)),
        initial_gap,
        tables: call.params.tables.clone(),
        framing,
        values: if call.params.exact { changes::Values::Exact } else { changes::Values::Plain },
        pause_max: call.service.limits().stream_pause_max,
    };

    // The users may change while the stream is open.
    let users = Arc::clone(call.service.users());
    let caller = call.credentials();
    let is_allowed = move || {
        matches!(
            users.check(caller.as_ref(), Permission::Query),
            AccessDecision::Allow | AccessDecision::Busy
        )
    };

    let write_timeout = call.service.limits().request_time_max;
    let stream = outgoing::start("change stream", None, write_timeout, move |outlet| {
        let _permit = permit;
        changes.write(outlet, is_allowed).map(|()| HeaderMap::new())
    });
    let mut reply = Reply {
        content_type: Some(framing.content_type()),
        streamed: Some(StreamedBody::new(stream)),
        ..Reply::empty(StatusCode::OK).served(ServedBy::ThisNode)
    };
    if let Some(cluster) = cluster.and_then(|cluster| cluster.parse().ok()) {
        reply.overrides.get_or_insert_default().insert(headers::CLUSTER, cluster);
    }
    reply
}

/// The entry after which the stream begins. A browser that reconnects sends the ID of the last event it saw.
fn since(call: &HttpCall<'_>) -> Result<Option<u64>, String> {
    let last = call.head.headers.get("last-event-id").and_then(|value| value.to_str().ok());
    let Some(text) = last.or(call.params.since.as_deref()) else { return Ok(None) };
    let wrong = |_| format!("since must be a Raft log index, not {text:?}");
    text.parse().map(Some).map_err(wrong)
}

impl ChangeStream {
    /// Writes until the client hangs up or loses its permission, or the node stops or is cut off
    /// from its cluster.
    fn write(mut self, outlet: &mut StreamWriter, is_allowed: impl Fn() -> bool) -> io::Result<()> {
        // The first round sends a gap or a keep-alive. From that, the client learns at once that
        // the stream has begun.
        let mut recorded = self.initial_gap.take();
        let mut last_sent = Instant::now();
        let mut was_ready = true;
        while is_allowed() {
            // An entry shows that the node is in contact with the leader.
            let has_entry = recorded.is_some();
            was_ready |= has_entry;

            // The line is freed here, before the subscription releases the entry's reservation.
            if let Some((index, line)) = recorded.and_then(|recorded| self.encode(recorded)) {
                self.framing.write(outlet, index, line)?;
                last_sent = Instant::now();
            } else if !has_entry || last_sent.elapsed() >= self.pause_max {
                // End only if the node is not ready twice in a row: once may be an election.
                let is_ready = self.node.is_ready();
                if !is_ready && !was_ready {
                    return Ok(());
                }
                was_ready = is_ready;
                outlet.write_all(self.framing.keep_alive())?;
                outlet.flush()?;
                last_sent = Instant::now();
            }

            // If the stream has caught up, flush it, and wait until the next keep-alive is due.
            let mut next = self.subscription.next(Duration::ZERO);
            if matches!(next, Ok(None)) {
                outlet.flush()?;
                next = self.subscription.next(self.pause_max.saturating_sub(last_sent.elapsed()));
            }
            let Ok(next) = next else { return Ok(()) };
            recorded = next;
        }
        Ok(())
    }

    /// The index and the line of an entry or a gap; `None` if the entry has changed no table that
    /// the client wants.
    fn encode(&self, recorded: Recorded) -> Option<(u64, Vec<u8>)> {
        let mut line = Vec::new();
        match recorded {
            Recorded::Entry { index, clock_ms, mut changes } => {
                changes.retain(|change| self.is_wanted(change));
                if changes.is_empty() {
                    return None;
                }
                changes::write_entry(&mut line, index, clock_ms, &changes, self.values);
                Some((index, line))
            }
            Recorded::Gap { index, reason } => {
                changes::write_gap(&mut line, index, &reason);
                Some((index, line))
            }
        }
    }

    fn is_wanted(&self, change: &RowChange) -> bool {
        self.tables.is_empty()
            || self.tables.iter().any(|table| table.eq_ignore_ascii_case(&change.table.name))
    }
}
