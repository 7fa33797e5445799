//! Handles one request and its response on a connection: timeouts, disconnects, headers.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{Arc, atomic::AtomicBool},
    task::Poll,
    time::Duration,
};

use http::{Request, Response, Version};
use hyper::body::{Body as _, Incoming};
use thiserror::Error;

use crate::handlers::hrana;
use crate::server::{
    activity::{Activity, ConnectionMonitor, Phase, ShutdownStage, Verdict},
    body::RequestBody,
    delivery::Budget,
    error,
    multiplexing::{StreamMemory, hold_headers},
    outgoing::ResponseBody,
    relay,
    respond::Reply,
    routes::{self, Endpoint},
    service::Service,
    target::QueryStash,
};

/// What all requests of a connection share.
pub(crate) struct ConnectionContext {
    /// The state shared by all connections.
    pub(crate) service: Arc<Service>,
    /// The connection's phase and timeouts.
    pub(crate) activity: Arc<Activity>,
    /// The monitor that enforces the connection's timeouts.
    pub(crate) monitor: Arc<ConnectionMonitor>,
    /// The query string of the next request, if the HTTP library does not accept it.
    pub(crate) stash: Arc<QueryStash>,
    /// See [`StreamMemory::Uncounted`].
    pub(crate) has_uncounted_stream: Arc<AtomicBool>,
}

/// The client disconnected before its response was ready.
#[derive(Debug, Error)]
#[error("the client hung up")]
pub(crate) struct HungUp;

type Outcome = Result<Response<ResponseBody>, HungUp>;

/// Handles one request. Its timeout starts with this call, not with the first poll, so that bytes arriving in between
/// already count as part of it.
pub(crate) fn run(
    link: Arc<ConnectionContext>,
    request: Request<Incoming>,
) -> impl Future<Output = Outcome> + Send {
    let mut stream = None;
    if request.version() == Version::HTTP_2 {
        link.activity.stream_started(link.monitor.now());
        stream = Some(StreamEnd(Arc::clone(&link)));
    } else {
        let phase = match request.body().is_end_stream() {
            _ if is_long(request.uri().path()) => Phase::Long,
            true => Phase::Work,
            false => Phase::Body,
        };
        link.activity.enter(phase, link.monitor.now());
    }
    // A stream of HTTP/2 runs in a task of its own.
    let address = rq_node::client_address();
    async move {
        match stream {
            None => run_http1(&link, request).await,
            Some(end) => {
                Box::pin(rq_node::with_client_address(address, run_http2(&link, request, end)))
                    .await
            }
        }
    }
}

/// HTTP/1: one request at a time; the connection monitor enforces the timeouts.
async fn run_http1(link: &ConnectionContext, request: Request<Incoming>) -> Outcome {
    let ConnectionContext { service, activity, monitor, stash, .. } = link;
    let (head, incoming) = request.into_parts();
    let mut body = RequestBody::new(incoming);
    let query = head.uri.query().unwrap_or_default();
    let stashed_query = stash.take(query);
    let query = stashed_query.as_deref().unwrap_or(query);
    let mut hang_up_guard = HangUpGuard::new(service);
    let completion = {
        let mut handle = pin!(service.handle(&head, &mut body, Some(activity), query));
        poll_fn(|context| match activity.verdict() {
            Verdict::Live => handle.as_mut().poll(context).map(Ok),
            verdict @ (Verdict::Close | Verdict::TimedOut | Verdict::HungUp) => {
                Poll::Ready(Err(verdict))
            }
        })
        .await
    };
    let is_draining = monitor.stage() >= ShutdownStage::Draining;
    let mut reply = match completion {
        Ok(reply) => reply,
        Err(Verdict::TimedOut) => {
            activity.clear_verdict();
            service.metrics().timeouts.increment();
            timed_out(service, activity.phase() == Phase::Body, is_draining, head.uri.path())
        }
        Err(Verdict::Live | Verdict::Close | Verdict::HungUp) => return Err(HungUp),
    };
    hang_up_guard.has_response = true;
    if !body.is_complete() {
        // The rest of the request would be read as the next one.
        activity.refuse();
        reply.close = true;
    }
    reply.close |= is_draining;
    let response = respond(link, reply);
    let is_streamed = matches!(response.body(), ResponseBody::Stream(_));
    activity.enter(if is_streamed { Phase::Stream } else { Phase::Reply }, monitor.now());
    Ok(response)
}

/// HTTP/2: any number of requests at a time, each with its own timer.
async fn run_http2(
    link: &ConnectionContext,
    request: Request<Incoming>,
    _end: StreamEnd,
) -> Outcome {
    let service = &link.service;
    let (head, incoming) = request.into_parts();
    let mut body = RequestBody::new(incoming);
    let Some((_headers, memory)) = hold_headers(link, &head).zip(StreamMemory::reserve(link))
    else {
        tokio::spawn(body.discard());
        return Ok(respond(link, too_many_streams(service, head.uri.path())));
    };

    let limit = service.limits().request_time_max;
    let is_unlimited = limit.is_zero() || is_long(head.uri.path());
    let limit = if is_unlimited { Duration::MAX } else { limit };
    let query = head.uri.query().unwrap_or_default();
    let mut hang_up_guard = HangUpGuard::new(service);
    let handle = service.handle(&head, &mut body, None, query);
    let reply = match tokio::time::timeout(limit, handle).await {
        Ok(reply) => reply,
        Err(_elapsed) => {
            service.metrics().timeouts.increment();
            timed_out(service, !body.is_complete(), false, head.uri.path())
        }
    };
    hang_up_guard.has_response = true;
    if !body.is_complete() {
        tokio::spawn(body.discard());
    }
    // HTTP/2 has no `Connection` header.
    let body = memory.attach_to(reply.body, link);
    Ok(respond(link, Reply { close: false, body, ..reply }))
}

fn too_many_streams(service: &Service, path: &str) -> Reply {
    service.metrics().overloads.increment();
    let reply = error::overloaded("too much memory is in use for other requests; try again later");
    let route = routes::find_for(relay::without_prefix(path), true);
    if route.is_some_and(|route| route.endpoint.is_hrana()) { hrana::as_json(reply) } else { reply }
}

/// Builds the response, and has its client watched if it holds memory of a budget.
fn respond(link: &ConnectionContext, reply: Reply) -> Response<ResponseBody> {
    let mut response = link.service.common_headers.build_response(reply);
    let ResponseBody::Stream(stream) = response.body_mut() else { return response };

    stream.set_connection(&link.activity, &link.monitor);
    if let Some(delivery) = &stream.delivery {
        let deliveries = match delivery.budget {
            Budget::Results => &link.service.result_deliveries,
            Budget::Changes => &link.service.change_deliveries,
        };
        deliveries.add(delivery, &link.activity);
    }
    response
}

/// Whether the duration of a request depends on the size of the database.
fn is_long(path: &str) -> bool {
    routes::find(relay::without_prefix(path)).is_some_and(|route| {
        matches!(
            route.endpoint,
            Endpoint::Backup
                | Endpoint::HranaDump
                | Endpoint::Load
                | Endpoint::Stage
                | Endpoint::Boot
                | Endpoint::MountPages
        )
    })
}

fn timed_out(service: &Service, reading: bool, stopping: bool, path: &str) -> Reply {
    // No other request for `/` takes any time.
    let endpoint = routes::find_for(relay::without_prefix(path), true).map(|route| route.endpoint);
    let may_have_changed = endpoint.is_some_and(|endpoint| match endpoint {
        Endpoint::Execute
        | Endpoint::Chain
        | Endpoint::Hrana(_)
        | Endpoint::Request
        | Endpoint::Load
        | Endpoint::Stage
        | Endpoint::Boot
        | Endpoint::MountCall
        | Endpoint::Directory
        | Endpoint::Undo
        | Endpoint::Forget
        | Endpoint::Skip
        | Endpoint::Apply
        | Endpoint::Repair
        | Endpoint::Remove
        | Endpoint::Promote
        | Endpoint::Demote
        | Endpoint::Membership
        | Endpoint::Drain
        | Endpoint::Optimize
        | Endpoint::Leader => true,
        Endpoint::Root
        | Endpoint::ConsoleRoot
        | Endpoint::ConsoleReview
        | Endpoint::ConsoleUser
        | Endpoint::Console
        | Endpoint::Query
        | Endpoint::Backup
        | Endpoint::Hold
        | Endpoint::Sql
        | Endpoint::Running
        | Endpoint::Transactions
        | Endpoint::Changes
        | Endpoint::History
        | Endpoint::Statements
        | Endpoint::MountPages
        | Endpoint::Shrink
        | Endpoint::Snapshot
        | Endpoint::Reap
        | Endpoint::Status
        | Endpoint::Nodes
        | Endpoint::Ready
        | Endpoint::Licenses
        | Endpoint::OpenApi
        | Endpoint::Metrics
        | Endpoint::Recorder
        | Endpoint::Samples
        | Endpoint::SampleMetadata
        | Endpoint::DebugVars
        | Endpoint::HranaDump
        | Endpoint::HranaProbe
        | Endpoint::HranaVersion
        | Endpoint::HranaMisplaced
        | Endpoint::Pprof => false,
    });
    let reply = if reading && !stopping {
        error::body_timeout(service.limits())
    } else {
        error::work_timeout(service.limits(), stopping, may_have_changed && !reading)
    };
    if endpoint.is_some_and(Endpoint::is_hrana) { hrana::as_json(reply) } else { reply }
}

/// Records the end of a stream when dropped, also if the stream was cancelled.
struct StreamEnd(Arc<ConnectionContext>);

impl Drop for StreamEnd {
    fn drop(&mut self) {
        self.0.activity.stream_ended(self.0.monitor.now());
    }
}

/// Counts a request as hung up if it is dropped, with its connection, before it has a response.
struct HangUpGuard<'a> {
    service: &'a Service,
    has_response: bool,
}

impl<'a> HangUpGuard<'a> {
    fn new(service: &'a Service) -> Self {
        Self { service, has_response: false }
    }
}

impl Drop for HangUpGuard<'_> {
    fn drop(&mut self) {
        if !self.has_response {
            self.service.metrics().hang_ups.increment();
        }
    }
}
