//! Turns a request into a reply: runs the checks in their fixed order and calls the endpoint.
//!
//! 1. `OPTIONS` gets its response immediately.
//! 2. The request is admitted, or refused if there are too many.
//! 3. The query string is checked, on any path.
//! 4. The path leads to a route.
//! 5. The caller's permissions are checked.
//! 6. A request that may write is rejected if a web page of a foreign origin has sent it.
//! 7. The method is checked.
//! 8. A request with SQL waits briefly if the node is still opening.
//! 9. The handler reads the body and runs, or the request is relayed to the member that its path names.
//!
//! Before these, a request for a foreign host name is refused; see `host`.
//!
//! Never change this order: clients rely on it.

use std::{
    net::SocketAddr,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicI64, AtomicU64, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use bytes::Bytes;
use http::{HeaderMap, Method, StatusCode, header::AUTHORIZATION, request::Parts};
use jiff::Timestamp;
use rq_api::{
    error::{Code, Outcome, read_header},
    params::Params,
    results::{ErrorFields, MemoryBudget},
};
use rq_node::{Error, Node, RequestKind};
use rq_security::{Credentials, Users};
use rq_sql::Rights;
use tokio_rustls::rustls::ServerConfig;

use crate::{
    console,
    handlers::{
        archived, backup,
        changes::{self, batches::Batches},
        enqueue, foreign_keys, forget, history, hold, hrana, leader, licenses, load, membership,
        mount, nodes, openapi, optimize,
        queue::Queue,
        quorum::QuorumProbe,
        ready, recorder, recover, remove, request, running, samples, shrink, snapshot, sql,
        transactions, vote,
    },
    limits::{CONTROL_BODY_BYTES, Limits},
    observe::{debug, metrics::Metrics, scrape, status, traffic::Traffic},
    options::Options,
    server::{
        activity::{Activity, ConnectionMonitor},
        attribution,
        authorize::{self, Refusal},
        body::{self, BodyError, BodyReservation, RequestBody},
        delivery::Deliveries,
        error,
        failed_logins::FailedLogins,
        host, origin,
        relay::{self, Recipient},
        respond::{CommonHeaders, Reply},
        routes::{self, Endpoint, Route},
    },
    slot::NodeSlot,
};

/// The maximum number of retries of a forwarded request, whatever the client asks for.
const RETRIES_MAX: u32 = 100;

/// How many requests that wait for a password hash do not count towards the limit of requests.
const WAITING_LOGINS_MAX: usize = 4096;

/// The error when the limit of requests is reached.
pub(crate) const TOO_MANY: &str = "too many requests are in progress; try again later";

/// The state that all HTTP requests share.
pub(crate) struct Service {
    pub(crate) options: Options,
    pub(crate) common_headers: CommonHeaders,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) failed_logins: std::sync::Mutex<FailedLogins>,
    pub(crate) traffic: Traffic,
    pub(crate) slot: NodeSlot,
    pub(crate) queue: Queue,
    /// Serves libSQL's remote protocol, from its first request on.
    pub(crate) hrana: OnceLock<Arc<rq_hrana::Hrana>>,
    /// Set once the node is open, unless recording is turned off.
    pub(crate) recorder: OnceLock<Arc<crate::recorder::Recorder>>,
    pub(crate) quorum: Arc<QuorumProbe>,
    pub(crate) local_addr: SocketAddr,
    pub(crate) started_at: Timestamp,
    pub(crate) started: Instant,
    /// When the last requested backup was taken, in milliseconds since 1970; 0 for never.
    pub(crate) last_backup_ms: AtomicI64,
    pub(crate) requests: AtomicUsize,
    /// The number of status, health and metrics requests in progress.
    pub(crate) health_requests: AtomicUsize,
    /// HTTP/2 streams whose body is still arriving.
    pub(crate) streams_unread: AtomicUsize,
    /// Permits for change streams.
    pub(crate) followers: Arc<tokio::sync::Semaphore>,
    /// The encoded changes, which the streams share.
    pub(crate) change_batches: Arc<Batches>,
    /// The change streams, and their memory budget.
    pub(crate) change_deliveries: Deliveries,
    /// Permits for exports that wait for their clients.
    pub(crate) exports: Arc<tokio::sync::Semaphore>,
    pub(crate) body_bytes: AtomicU64,
    /// Permits for decoding large bodies.
    pub(crate) decoders: tokio::sync::Semaphore,
    /// The memory budget shared by all responses.
    pub(crate) response_memory: Arc<MemoryBudget>,
    /// The responses that count against that budget.
    pub(crate) result_deliveries: Deliveries,
    /// The memory budget for large headers, and for small bodies while they arrive.
    pub(crate) input_memory: Arc<MemoryBudget>,
    /// Permits for connections to read into large buffers.
    pub(crate) large_buffers: Arc<tokio::sync::Semaphore>,
    /// Permits for connections of HTTP/2 to stay open while they are idle.
    pub(crate) idle_http2: tokio::sync::Semaphore,
    pub(crate) monitor: Arc<ConnectionMonitor>,
}

/// One request being processed.
pub(crate) struct HttpCall<'a> {
    pub(crate) service: &'a Service,
    pub(crate) head: &'a Parts,
    pub(crate) body: &'a mut RequestBody,
    /// The body's share of the limit for all bodies. Kept until the reply is made: the decoded statements take as much
    /// memory as the body did, and may wait long after it was read.
    pub(crate) share: Option<BodyReservation<'a>>,
    /// The request's admission slot, released while the body is awaited.
    pub(crate) admission: Admission<'a>,
    /// The connection's phase and timeouts; `None` for HTTP/2 streams.
    pub(crate) activity: Option<&'a Activity>,
    pub(crate) params: Params,
    /// What the client's statements may do; nothing, unless the route runs such statements.
    pub(crate) rights: Rights,
    /// The number of statements in the body, once it has been read.
    pub(crate) statements: usize,
    /// The query string as it was sent.
    pub(crate) query: &'a str,
    pub(crate) began: Instant,
}

/// Counts a request being processed, until dropped.
pub(crate) struct Admission<'a> {
    in_progress: &'a AtomicUsize,
    limit: usize,
    is_held: bool,
}

impl Service {
    /// The limits in force.
    pub(crate) fn limits(&self) -> &Limits {
        &self.options.limits
    }

    /// Users and their permissions.
    pub(crate) fn users(&self) -> &Arc<Users> {
        &self.options.users
    }

    /// The counters.
    pub(crate) fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// The node, once it is open.
    ///
    /// # Errors
    /// [`Error::NotOpen`] until the node is open.
    pub(crate) fn node(&self) -> Result<&Node, Error> {
        self.slot.get().ok_or(Error::NotOpen)
    }

    /// The TLS configuration, if the server serves HTTPS.
    pub(crate) fn tls_config(&self) -> Option<Arc<ServerConfig>> {
        self.options.tls.as_ref().map(|tls| tls.handshake_config())
    }

    /// Admits a request, unless there are too many. Requests for the node's health have a separate limit, so that they
    /// are served even under overload.
    fn admit(&self, endpoint: Option<Endpoint>) -> Option<Admission<'_>> {
        let in_progress = match endpoint {
            Some(Endpoint::Status | Endpoint::Ready | Endpoint::Metrics) => &self.health_requests,
            // The tools need these to find and to cancel the cause of an overload.
            Some(
                Endpoint::Nodes
                | Endpoint::Statements
                | Endpoint::Running
                | Endpoint::Transactions
                | Endpoint::Recorder,
            ) => &self.health_requests,
            // Every write waits for the confirmations of mounts, and a lost lease stops an application.
            Some(Endpoint::MountCall | Endpoint::MountPages | Endpoint::Directory) => {
                &self.health_requests
            }
            _ => &self.requests,
        };

        // Requests that wait for their turn must not lock out cheap ones, or the holder of the write lock.
        // Nor must those that wait for a password hash.
        let mut limit = self.limits().requests_max;
        if limit > 0 {
            let for_turn = self.slot.get().map_or(0, Node::waiting_requests);
            let for_hash = self.users().waiting_requests().min(WAITING_LOGINS_MAX);
            limit = limit.saturating_add(for_turn + for_hash);
        }
        let mut admission = Admission { in_progress, limit, is_held: false };
        admission.take().then_some(admission)
    }

    /// Reserves more memory for a body that already holds some. If the limit would be exceeded, releases
    /// what the body holds and returns false. That is one step, so two bodies cannot both fail.
    pub(crate) fn hold_body_bytes(&self, held: u64, more: u64) -> bool {
        let limit = self.limits().bodies_bytes_max;
        let fits = |total: u64| limit == 0 || total.saturating_add(more) <= limit;
        let update = |total| Some(if fits(total) { total + more } else { total - held });
        self.body_bytes.try_update(Ordering::Relaxed, Ordering::Relaxed, update).is_ok_and(fits)
    }

    /// Releases memory reserved by [`Self::hold_body_bytes`].
    pub(crate) fn release_body_bytes(&self, bytes: u64) {
        self.body_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Handles a client's request.
    pub(crate) async fn handle(
        &self,
        head: &Parts,
        body: &mut RequestBody,
        activity: Option<&Activity>,
        query: &str,
    ) -> Reply {
        // Only the node that the client has connected to checks the host, so this precedes the relay.
        if let Some(message) = host::refusal(head, &self.options, self.local_addr.ip()) {
            let reply = error::not_done(StatusCode::FORBIDDEN, Code::InvalidRequest, &message);
            let route = routes::find(head.uri.path());
            let is_hrana = route.is_some_and(|route| route.endpoint.is_hrana());
            return if is_hrana { hrana::as_json(reply) } else { reply };
        }
        if head.uri.path().starts_with(rq_api::paths::RELAY) {
            return Box::pin(relay::handle(self, head, body, activity, query)).await;
        }
        self.handle_endpoint(head, body, activity, query).await
    }

    /// Handles a request whose path is that of an endpoint, and records its metrics.
    pub(super) async fn handle_endpoint(
        &self,
        head: &Parts,
        body: &mut RequestBody,
        activity: Option<&Activity>,
        query: &str,
    ) -> Reply {
        let route =
            routes::find_for(head.uri.path(), head.method == Method::POST && !body.is_complete());
        let is_hrana = route.is_some_and(|route| route.endpoint.is_hrana());
        if head.method == Method::OPTIONS {
            let headers = if is_hrana { hrana::CORS } else { &[] };
            return Reply { headers, ..Reply::empty(StatusCode::OK) };
        }
        let began = Instant::now();
        let reply = self.reply(route, head, body, activity, query, began).await;
        // The recipient counts a relayed request, and formats its errors.
        if head.extensions.get::<Recipient>().is_some() {
            return reply;
        }
        if let Some(route) = route {
            self.traffic.record_response(route.endpoint, reply.status, began.elapsed());
        }
        if is_hrana { hrana::as_json(reply) } else { reply }
    }

    async fn reply(
        &self,
        route: Option<&Route>,
        head: &Parts,
        body: &mut RequestBody,
        activity: Option<&Activity>,
        query: &str,
        began: Instant,
    ) -> Reply {
        let Some(admission) = self.admit(route.map(|route| route.endpoint)) else {
            self.metrics.overloads.increment();
            return error::overloaded(TOO_MANY);
        };
        let params = match Params::parse(query) {
            Ok(params) => params,
            Err(problem) => return error::bad_request(&problem.to_string()),
        };
        let Some(route) = route else {
            return error::not_found();
        };
        let rights = match authorize::authorize_route(self, &head.headers, route).await {
            Ok(rights) => rights,
            Err(refusal) => {
                return Reply { quiet: is_script(&head.headers), ..refuse(route, refusal) };
            }
        };
        if !origin::is_permitted(head, self.options.allow_origin.as_deref()) {
            return error::not_done(StatusCode::FORBIDDEN, Code::InvalidRequest, origin::REFUSAL);
        }
        if !route.methods.allow(&head.method) {
            // `rqctl auth check` finds the permissions with such requests.
            let has_grants = rights.grants().is_some_and(|grants| !grants.is_empty());
            let detail = has_grants.then(|| rq_api::headers::RESTRICTED.to_owned());
            return Reply {
                content_type: route.content_type,
                detail,
                ..error::method_not_allowed()
            };
        }
        if let Endpoint::Execute
        | Endpoint::Chain
        | Endpoint::Query
        | Endpoint::Request
        | Endpoint::Hrana(_) = route.endpoint
            && self.slot.get().is_none()
        {
            // While a node restarts, a client that tries each node in turn is served a moment later instead of refused.
            let opening_time_max = self.limits().opening_time_max;
            drop(tokio::time::timeout(opening_time_max, self.slot.wait_for_node()).await);
        }
        let call = HttpCall {
            service: self,
            head,
            body,
            share: None,
            admission,
            activity,
            params,
            rights,
            statements: 0,
            query,
            began,
        };
        let scope = attribution::scope(&call, route.endpoint).await;
        let reply = match head.extensions.get() {
            Some(recipient) => scope.run(Box::pin(relay::send(call, route, recipient))).await,
            // Pinned in place, because the scope would copy this large future.
            None => scope.run(std::pin::pin!(dispatch(route.endpoint, call))).await,
        };
        let is_not_done =
            reply.error.as_deref().is_some_and(|error| read_header(error).1 == Outcome::NotDone);
        Reply { writes: attribution::write_ids(&scope).filter(|_| !is_not_done), ..reply }
    }
}

/// Whether a browser script sent this with credentials. A 401 must not trigger the login prompt then: the browser would
/// discard a password that is valid for other endpoints.
pub(crate) fn is_script(headers: &HeaderMap) -> bool {
    headers.contains_key("x-requested-with") && headers.contains_key(AUTHORIZATION)
}

fn refuse(route: &Route, refusal: Refusal) -> Reply {
    let content_type = match refusal {
        Refusal::Denied(_) => route.content_type,
        Refusal::Busy => return refuse_permission(refusal),
    };
    Reply { content_type, ..refuse_permission(refusal) }
}

/// The response to a caller that lacks a permission.
pub(crate) fn refuse_permission(refusal: Refusal) -> Reply {
    match refusal {
        Refusal::Denied(detail) => Reply { detail, ..error::unauthorized() },
        Refusal::Busy => {
            error::overloaded("too many passwords are being verified; try again later")
        }
    }
}

/// Refuses a request that this node cannot serve because of an archive: one that it follows, or lacks.
fn archive_refusal(endpoint: Endpoint, call: &HttpCall<'_>) -> Option<Reply> {
    if let Endpoint::Execute
    | Endpoint::Chain
    | Endpoint::Changes
    | Endpoint::Load
    | Endpoint::Stage
    | Endpoint::Hold
    | Endpoint::Boot = endpoint
        && let Some(Err(error)) = call.service.slot.get().map(Node::check_own_database)
    {
        return Some(error::text_reply(call, &error, ""));
    }
    archived::refusal(endpoint, call)
}

/// Calls the endpoint. Those in the hot path run in place; the others are boxed to keep the future of each request
/// small.
async fn dispatch(endpoint: Endpoint, mut call: HttpCall<'_>) -> Reply {
    if let Some(refusal) = archive_refusal(endpoint, &call) {
        return refusal;
    }
    match endpoint {
        Endpoint::Execute if call.params.queue => Box::pin(enqueue::enqueue(&mut call)).await,
        Endpoint::Execute | Endpoint::Chain | Endpoint::Query | Endpoint::Request => {
            request::run(&mut call, request_kind(endpoint), endpoint == Endpoint::Chain).await
        }

        Endpoint::Sql => Box::pin(sql::sql(&mut call)).await,
        Endpoint::Running => Box::pin(running::running(&call)).await,
        Endpoint::Transactions => Box::pin(transactions::transactions(&call)).await,
        Endpoint::Statements => Box::pin(running::statements(&call)).await,
        Endpoint::Changes => Box::pin(changes::follow(&call)).await,
        Endpoint::History => Box::pin(history::history(&call)).await,
        Endpoint::Shrink => Box::pin(shrink::shrink(&mut call)).await,
        Endpoint::Optimize => Box::pin(optimize::optimize(&call)).await,
        Endpoint::Forget => Box::pin(forget::forget(&mut call)).await,
        Endpoint::Undo => Box::pin(history::undo(&mut call)).await,
        Endpoint::MountCall => Box::pin(mount::call(&mut call)).await,
        Endpoint::MountPages => Box::pin(mount::pages(&mut call)).await,
        Endpoint::Directory => Box::pin(mount::directory(&mut call)).await,
        Endpoint::Snapshot => Box::pin(snapshot::snapshot(&call)).await,
        Endpoint::Reap => snapshot::reap(&call),
        Endpoint::Status => Box::pin(status::status(&call)).await,
        Endpoint::Nodes => Box::pin(nodes::nodes(&call)).await,
        Endpoint::Apply => Box::pin(recover::apply(&mut call)).await,
        Endpoint::Skip => Box::pin(recover::skip(&mut call)).await,
        Endpoint::Repair => Box::pin(recover::repair(&mut call)).await,
        Endpoint::Remove => Box::pin(remove::remove(&mut call)).await,
        Endpoint::Promote => Box::pin(vote::vote(&mut call, true)).await,
        Endpoint::Membership | Endpoint::Drain => Box::pin(membership::change(&mut call)).await,
        Endpoint::Demote => Box::pin(vote::vote(&mut call, false)).await,
        Endpoint::Leader => Box::pin(leader::leader(&mut call)).await,
        Endpoint::Ready => Box::pin(ready::ready(&call)).await,
        Endpoint::Licenses => licenses::licenses(),
        Endpoint::OpenApi => openapi::description(&call),
        Endpoint::Metrics => scrape::metrics(&call),
        Endpoint::Recorder => Box::pin(recorder::recorder(&call)).await,
        Endpoint::Samples => Box::pin(samples::samples(&call)).await,
        Endpoint::SampleMetadata => samples::metadata(&call),
        Endpoint::DebugVars => debug::vars(&call),
        Endpoint::Pprof => debug::pprof(),
        Endpoint::Hrana(form) => Box::pin(hrana::run(&mut call, form)).await,
        Endpoint::HranaDump => Box::pin(hrana::dump(&mut call)).await,
        Endpoint::HranaProbe => hrana::probe(),
        Endpoint::HranaVersion => hrana::version(&call),
        Endpoint::HranaMisplaced => hrana::misplaced(&call),
        Endpoint::Root => hrana::websocket_refusal(&call).unwrap_or_else(|| console::root(&call)),
        Endpoint::ConsoleRoot => console::console_root(&call),
        Endpoint::ConsoleReview => Box::pin(foreign_keys::review(&mut call)).await,
        Endpoint::ConsoleUser => Box::pin(console::user::describe(&call)).await,
        Endpoint::Console => console::console(&call),
        Endpoint::Backup => Box::pin(backup::backup(&call)).await,
        Endpoint::Load => Box::pin(load::load(&mut call)).await,
        Endpoint::Stage => Box::pin(load::stage(&mut call)).await,
        Endpoint::Hold => Box::pin(hold::hold(&call)).await,
        Endpoint::Boot => Box::pin(load::boot(&mut call)).await,
    }
}

/// The kind of request that one of the endpoints for statements makes.
fn request_kind(endpoint: Endpoint) -> RequestKind {
    match endpoint {
        Endpoint::Execute | Endpoint::Chain => RequestKind::Execute,
        Endpoint::Query => RequestKind::Query,
        _ => RequestKind::Unified,
    }
}

impl HttpCall<'_> {
    /// Reads the whole body, which counts towards the limit for all bodies until the call ends.
    ///
    /// # Errors
    /// The reply to send instead: 413, 503, or 400.
    pub(crate) async fn read_body(&mut self) -> Result<Bytes, Reply> {
        self.read_body_up_to(u64::MAX).await
    }

    /// Like [`Self::read_body`], for an endpoint whose body only names a node or an entry.
    pub(crate) async fn read_control_body(&mut self) -> Result<Bytes, Reply> {
        self.read_body_up_to(CONTROL_BODY_BYTES).await
    }

    /// Counts the body as at least `bytes`, which it takes once it is decoded. Returns the reply to
    /// send if other requests hold too much memory.
    pub(crate) fn reserve(&mut self, bytes: u64) -> Result<(), Box<Reply>> {
        let limit = self.service.limits().bodies_bytes_max;
        body::take_share(&mut self.share, self.service, bytes.min(limit))
            .map_err(|_| Box::new(self.too_many_bodies()))
    }

    /// A reply whose body counts towards the limit for all responses until it is sent.
    pub(crate) fn counted_json(&self, body: Vec<u8>) -> Reply {
        match rq_hrana::charge(body.into(), &self.service.response_memory) {
            Some(body) => Reply::json(body),
            None => error::overloaded(
                "too much memory is in use for responses; request less, or try again later",
            ),
        }
    }

    fn too_many_bodies(&self) -> Reply {
        self.service.metrics.overloads.increment();
        error::overloaded("too much memory is in use for request bodies; try again later")
    }

    pub(super) async fn read_body_up_to(&mut self, limit: u64) -> Result<Bytes, Reply> {
        // A client that sends slowly, or nothing, uses a connection and nothing else.
        self.admission.release();
        let body = body::read(self.body, self.activity, self.service, limit).await;
        if let Some(activity) = self.activity {
            activity.body_read();
        }
        match body {
            Ok(_) if !self.admission.take() => {
                self.service.metrics.overloads.increment();
                Err(error::overloaded(TOO_MANY))
            }
            Ok(body) => {
                self.share = body.share;
                Ok(body.bytes)
            }
            Err(BodyError::TooLarge { limit }) => Err(error::body_too_large(limit)),
            Err(BodyError::Overloaded) => Err(self.too_many_bodies()),
            Err(BodyError::Slow) => {
                self.service.metrics.timeouts.increment();
                Err(error::body_pause(self.service.limits()))
            }
            Err(BodyError::Broken) => Err(error::bad_request("the request body could not be read")),
        }
    }

    /// How the request may be forwarded to another node, and for which user.
    pub(crate) fn route(&self) -> rq_node::Route {
        rq_node::Route {
            credentials: self.credentials(),
            forward: !self.params.redirect,
            timeout: self.timeout(),
            retries: self.retries(),
        }
    }

    /// The client's credentials, as it sent them.
    pub(crate) fn credentials(&self) -> Option<Credentials> {
        let value = self.head.headers.get(AUTHORIZATION)?;
        Credentials::from_header(value.as_bytes())
    }

    /// How long another node may take to respond; a zero or negative timeout expires immediately.
    pub(crate) fn timeout(&self) -> Duration {
        self.params.timeout.positive().unwrap_or(Duration::ZERO)
    }

    /// How many times a call to another node is retried.
    pub(crate) fn retries(&self) -> u32 {
        let retries = self.params.retries.clamp(0, i64::from(RETRIES_MAX));
        u32::try_from(retries).unwrap_or_default()
    }

    /// The fields in which the client wants the failures of statements.
    pub(crate) fn error_fields(&self) -> ErrorFields {
        ErrorFields::of_query(self.query)
    }

    /// Whether the client asked for the strict forms (`X-Rq-Strict: 1`).
    pub(crate) fn is_strict(&self) -> bool {
        self.head.headers.get(rq_api::headers::STRICT).is_some_and(|value| value == "1")
    }
}

impl Admission<'_> {
    /// Takes a slot; false if none is free.
    pub(crate) fn take(&mut self) -> bool {
        let before = self.in_progress.fetch_add(1, Ordering::Relaxed);
        self.is_held = self.limit == 0 || before < self.limit;
        if !self.is_held {
            self.in_progress.fetch_sub(1, Ordering::Relaxed);
        }
        self.is_held
    }

    /// Releases the slot, if it is held.
    pub(crate) fn release(&mut self) {
        if std::mem::take(&mut self.is_held) {
            self.in_progress.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

impl Drop for Admission<'_> {
    fn drop(&mut self) {
        self.release();
    }
}
