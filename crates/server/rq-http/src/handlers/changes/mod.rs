//! `/db/changes`: a resumable stream of row changes.
//!
//! A stream is a task without a thread. It takes its bytes from `batches`, no faster than its client reads.

pub(crate) mod batches;
mod format;

use std::{io, sync::Arc, time::Duration};

use bytes::Bytes;
use http::{HeaderMap, StatusCode, header::ACCEPT};
use rq_api::headers;
use rq_node::{Node, Recorded, Start, Subscription};
use rq_security::{AccessDecision, Credentials, Permission, Users};
use tokio::time::{Instant, sleep_until, timeout};

use self::{
    batches::{Batch, Batches},
    format::{EVENTS, Format, Framing},
};
use crate::server::{
    delivery::Budget,
    error,
    outgoing::Parts,
    respond::{Reply, ServedBy, StreamedBody},
    service::HttpCall,
};

/// How long a client that is ahead of this node waits for it.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// The reason of the gap for a client that resumes the stream of another cluster.
const OTHER_CLUSTER: &str = "the cluster was rebuilt or recovered, and has other indexes";

/// The reason of the gap for a client whose index could be that of another cluster.
const UNNAMED_CLUSTER: &str = "the cluster was rebuilt or recovered, so this index may be that of the lost one; \
    to resume without a gap, send back the response's X-Rq-Cluster header";

/// The maximum number of concurrent change streams.
pub(crate) const CHANGE_STREAMS_MAX: usize = 1024;

/// How long a stream that has caught up keeps its last batch, for the streams that are slightly behind.
const BATCH_KEPT: Duration = Duration::from_secs(1);

/// The change stream of one client.
struct ChangeStream {
    node: Node,
    batches: Arc<Batches>,
    format: Arc<Format>,
    parts: Parts,
    users: Arc<Users>,
    caller: Option<Credentials>,
    /// The longest time without any output. After that time, a keep-alive is sent.
    pause_max: Duration,
    /// How long the client may accept no data; zero means no timeout.
    write_timeout: Duration,
    last_sent: Instant,
    /// Whether the node was ready at the last keep-alive, or has had an entry since.
    was_ready: bool,
}

/// Starts a change stream.
pub(crate) async fn follow(call: &HttpCall<'_>) -> Reply {
    let node = match call.service.node() {
        Ok(node) => node,
        Err(error) => return error::text_reply(call, &error, ""),
    };

    // The stream can begin only at an entry that this node has applied.
    let (mut since, expected) = match since(call) {
        Ok(start) => start,
        Err(message) => return error::bad_request(&message),
    };
    let cluster = node.cluster_id();
    let gap_reason = match (since, expected, &cluster) {
        (Some(_), Some(expected), Some(own)) if expected != own => Some(OTHER_CLUSTER),
        (Some(index), None, _) if node.may_have_reused(index) => Some(UNNAMED_CLUSTER),
        _ => None,
    };
    let initial_gap = gap_reason.map(|reason| {
        let index = *since.insert(node.applied_index());
        Recorded::Gap { index, reason: reason.to_owned() }
    });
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
    let wants_events = accept.is_some_and(|accept| accept.contains(EVENTS));
    let framing = if wants_events { Framing::Events } else { Framing::Lines };
    // A browser may resume on any member, and those of 0.12.0 accept only an index.
    let named = cluster.as_ref().filter(|_| wants_events && node.has_current_rules());
    let id_suffix = named.map(|cluster| format!("@{cluster}")).unwrap_or_default();
    let (tables, is_exact) = (call.params.tables.clone(), call.params.exact);
    let format = Format { tables, framing, is_exact, id_suffix };

    let subscription = node.follow_changes(since.map_or(Start::Now, Start::After));
    let (parts, stream) = Parts::new(Budget::Changes, None);
    let mut changes = ChangeStream {
        node: node.clone(),
        batches: Arc::clone(&call.service.change_batches),
        format: Arc::new(format),
        parts,
        users: Arc::clone(call.service.users()),
        caller: call.credentials(),
        pause_max: call.service.limits().stream_pause_max,
        write_timeout: call.service.limits().request_time_max,
        last_sent: Instant::now(),
        was_ready: true,
    };
    tokio::spawn(async move {
        // After any error the client can resume elsewhere, so the stream ends as usual.
        if let Err(error) = changes.run(subscription, initial_gap).await {
            tracing::debug!(component = "http", "a change stream has ended: {error}");
        }
        drop(permit);
        changes.parts.end(HeaderMap::new());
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

/// The entry after which the stream begins, and its cluster. A browser that reconnects sends the ID of the last event
/// that it saw.
fn since<'a>(call: &'a HttpCall<'_>) -> Result<(Option<u64>, Option<&'a str>), String> {
    let header = |name: &str| call.head.headers.get(name).and_then(|value| value.to_str().ok());
    let Some(text) = header("last-event-id").or(call.params.since.as_deref()) else {
        return Ok((None, None));
    };
    let (index, cluster) = match text.split_once('@') {
        Some((index, cluster)) => (index, Some(cluster)),
        None => (text, header(headers::CLUSTER)),
    };
    let wrong = |_| format!("since must be a Raft log index, not {text:?}");
    Ok((Some(index.parse().map_err(wrong)?), cluster))
}

impl ChangeStream {
    /// Writes until the client hangs up or loses its permission, or the node stops or is cut off
    /// from its cluster.
    async fn run(
        &mut self,
        mut subscription: Subscription,
        initial_gap: Option<Recorded>,
    ) -> io::Result<()> {
        // From a gap or a keep-alive, the client learns at once that the stream has begun.
        if let Some(gap) = initial_gap {
            let mut line = Vec::new();
            self.format.write(&mut line, gap);
            self.send(line.into()).await?;
        } else {
            self.keep_alive().await?;
        }

        let mut last_batch = None;
        loop {
            self.wait_for_changes(&subscription, last_batch).await?;

            // This can wait for memory. No keep-alive is sent meanwhile, because the stream is not idle.
            let batch;
            (batch, subscription) = self.batches.next(subscription, &self.format).await?;

            // An entry shows that the node is in contact with the leader.
            self.was_ready |= batch.has_entries;
            let bytes = batch.bytes();
            if !bytes.is_empty() {
                self.send(bytes).await?;
            } else if self.last_sent.elapsed() >= self.pause_max {
                self.keep_alive().await?;
            }
            last_batch = Some(batch);
        }
    }

    /// Sends keep-alives until the subscription may have changes.
    async fn wait_for_changes(
        &mut self,
        subscription: &Subscription,
        last_batch: Option<Arc<Batch>>,
    ) -> io::Result<()> {
        if let Some(_batch) = last_batch
            && timeout(BATCH_KEPT.min(self.pause_max), subscription.readable()).await.is_ok()
        {
            return Ok(());
        }
        loop {
            tokio::select! {
                biased;
                () = subscription.readable() => return Ok(()),
                error = self.parts.hung_up() => return Err(error),
                () = sleep_until(self.last_sent + self.pause_max) => self.keep_alive().await?,
            }
        }
    }

    async fn keep_alive(&mut self) -> io::Result<()> {
        // End only if the node is not ready twice in a row: once may be an election.
        let is_ready = self.node.is_ready();
        if !is_ready && !self.was_ready {
            return Err(io::Error::other("the node is not ready"));
        }
        self.was_ready = is_ready;
        self.send(Bytes::from_static(self.format.framing.keep_alive())).await
    }

    /// Sends bytes, and waits until the client has nearly caught up.
    async fn send(&mut self, bytes: Bytes) -> io::Result<()> {
        // The users may change while the stream is open.
        let decision = self.users.authorize(self.caller.as_ref(), Permission::Query).await;
        if !matches!(decision, AccessDecision::Allow | AccessDecision::Busy) {
            return Err(io::Error::other("the user has lost the permission query"));
        }
        self.parts.send(bytes)?;

        // The connection monitor does not watch the streams of HTTP/2.
        let limit = if self.write_timeout.is_zero() { Duration::MAX } else { self.write_timeout };
        timeout(limit, self.parts.taken()).await?;
        self.last_sent = Instant::now();
        Ok(())
    }
}
