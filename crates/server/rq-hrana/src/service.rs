//! Takes a request to its stream, on this node or on another, and runs it.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rq_api::results::MemoryBudget;
use rq_node::{
    Caller, Error, Intent, Node, SessionHost, SessionRights, SessionState, TransactionOutcome,
};
use rq_security::Credentials;
use tokio::{sync::Semaphore, time::Instant};

use crate::{
    Chunks, Form, Rejection, StreamCounters,
    baton::Baton,
    cursor,
    decode::decode,
    failure::{HranaError, OUTCOME_UNKNOWN},
    forward, legacy,
    memory::{StreamMemory, charge},
    pipeline,
    proof::NotDone,
    request::Work,
    runner::Context,
    streams::{Streams, lost},
    v1,
};

/// How many cursors may wait for their clients. Each occupies a thread; further ones buffer their responses.
const WAITING_CURSORS_MAX: usize = 64;
/// How long the owner of a stream may take for a request without a time limit.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// The size up to which a forwarded response needs no free memory.
const SMALL_RESPONSE_BYTES: usize = 32 << 10;

const UNREADABLE: &str =
    "the response is malformed, or exceeds the free memory (-limit-all-results-bytes)";

/// The outcome of a request that was forwarded to the owner of its stream.
enum ForwardOutcome {
    Response(Bytes),
    Rejection(Rejection),
    NoResponse(Error),
}

/// The limits of requests and responses.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The maximum number of requests and steps in a body.
    pub statements_max: usize,
    /// The maximum number of arguments and conditions in a body.
    pub parameters_max: usize,
    /// The maximum size of a response, or of the unread part of a cursor.
    pub result_bytes_max: usize,
    /// The memory for all responses, transcripts and stored SQL together.
    pub memory: Arc<MemoryBudget>,
}

/// A request whose user has the permission to query.
#[derive(Debug)]
pub struct HranaRequest {
    /// The form of the body.
    pub form: Form,
    /// The body of the HTTP request.
    pub body: Bytes,
    /// The sender of the request, and the options for its statements.
    pub caller: Caller,
    /// The state in which a new stream begins.
    pub initial_state: SessionState,
    /// Whether infinity is written as null, instead of `9e999`. Each form makes some clients fail.
    pub nulls_infinity: bool,
    /// Whether the `code` of an error is SQLite's extended code, as with a local file.
    pub extends_codes: bool,
    /// The time until the HTTP request times out.
    pub time_left: Option<Duration>,
}

/// The body of a response with the status 200.
#[derive(Debug)]
pub enum Body {
    /// The complete response body.
    Whole(Bytes),
    /// A cursor that is still running.
    Streamed(Chunks),
}

/// Serves the protocol on one node.
pub struct Hrana {
    this: Weak<Self>,
    streams: Arc<Streams>,
    limits: Limits,
    cursor_threads: Arc<Semaphore>,
}

impl Hrana {
    /// Starts to serve `node`, also for requests that other nodes forward. Must be called within a tokio runtime.
    pub fn new(node: &Node, limits: Limits) -> Arc<Self> {
        let hrana = Arc::new_cyclic(|this| Self {
            this: Weak::clone(this),
            streams: Streams::new(node.clone(), StreamMemory::new(Arc::clone(&limits.memory))),
            limits,
            cursor_threads: Arc::new(Semaphore::new(WAITING_CURSORS_MAX)),
        });
        node.host_sessions(Arc::<Self>::downgrade(&hrana));
        hrana
    }

    /// The number of streams that this node keeps.
    pub fn streams(&self) -> usize {
        self.streams.len()
    }

    /// The memory that transcripts and stored SQL take, in bytes.
    pub fn session_bytes(&self) -> usize {
        self.streams.memory.bytes()
    }

    /// The counters of streams.
    pub fn counters(&self) -> &StreamCounters {
        &self.streams.counters
    }

    /// Closes all streams, and rolls back their transactions.
    pub fn close(&self) {
        self.streams.clear();
    }

    /// Runs a request. Dropping the future cancels reads, and aborts the stream's transaction.
    ///
    /// # Errors
    /// The request is malformed, its baton is invalid, or the node has too many streams.
    pub async fn handle(&self, call: HranaRequest) -> Result<Body, Rejection> {
        let (baton, work) = decode(call.form, &call.body, &self.limits)?;
        let mut baton = baton.unwrap_or_else(|| Baton::initial(call.initial_state));
        let mut context = self.context(&call);
        let may_have_committed = baton.may_have_committed(&work);
        let node = &self.streams.node;
        if let Some(owner) = baton.owner.as_ref().filter(|owner| owner.node != node.id()) {
            let owner = owner.node.clone();
            match Box::pin(self.forward(&owner, &call)).await {
                ForwardOutcome::Response(body) => return Ok(Body::Whole(body)),
                ForwardOutcome::Rejection(rejection) => return Err(rejection),
                ForwardOutcome::NoResponse(error) => {
                    context.halt_error =
                        self.continue_without_owner(&mut baton, &work, &owner, &error).err();
                }
            }
        }
        // The body may be large, and `work` has a copy of its content.
        drop(call);
        self.run(baton, work, may_have_committed, context, &self.limits, Some(&self.cursor_threads))
            .await
    }

    fn context(&self, call: &HranaRequest) -> Context {
        Context {
            caller: call.caller.clone(),
            deadline: deadline(call),
            halt_error: None,
            nulls_infinity: call.nulls_infinity,
            extends_codes: call.extends_codes,
        }
    }

    /// Forwards a request to the node `owner`.
    async fn forward(&self, owner: &str, call: &HranaRequest) -> ForwardOutcome {
        self.streams.counters.forwarded.add(1);
        let timeout = call.time_left.map_or(FORWARD_TIMEOUT, |time| time - margin(time) / 2);
        let budget = &self.limits.memory;
        // Half of the free memory, because other responses may arrive at the same time.
        let bytes_max =
            (budget.limit().saturating_sub(budget.taken()) / 2).max(SMALL_RESPONSE_BYTES);
        let request = forward::encode_request(call, bytes_max);
        let credentials = call.caller.route.credentials.clone();
        let response =
            match self.streams.node.call_session_host(owner, request, credentials, timeout).await {
                Ok(response) => response,
                Err(error @ Error::Unauthorized(_)) => {
                    return ForwardOutcome::Rejection(Rejection::new(
                        401,
                        "UNAUTHORIZED",
                        error.to_string(),
                    ));
                }
                Err(error) => return ForwardOutcome::NoResponse(error),
            };
        match charge(response, budget).as_ref().and_then(forward::decode_response) {
            Some(Ok(body)) => ForwardOutcome::Response(body),
            Some(Err(rejection)) => ForwardOutcome::Rejection(rejection),
            None => ForwardOutcome::NoResponse(Error::OutcomeUnknown(UNREADABLE.to_owned())),
        }
    }

    /// Continues a stream without its owner. Returns the error of all statements, if the owner may have run them.
    fn continue_without_owner(
        &self,
        baton: &mut Baton,
        work: &Work,
        owner: &str,
        error: &Error,
    ) -> Result<NotDone, HranaError> {
        self.streams.counters.lost.add(1);
        let reason = lost(owner, &format!("is unavailable ({error})"));
        let start = baton.owner.as_ref().and_then(|owner| owner.in_transaction);
        baton.orphan(&reason);
        if let Some(proof) = NotDone::of(error, work, start) {
            return Ok(proof);
        }
        if work.any_statement(|intent| intent.is_some_and(Intent::may_begin)) {
            baton.lose_transaction(&reason);
        }
        let message = format!(
            "outcome unknown: node {owner}, which had the session, did not respond; check whether the request has \
             taken effect before running it again"
        );
        Err(HranaError::new(OUTCOME_UNKNOWN, message))
    }

    async fn run(
        &self,
        mut baton: Baton,
        work: Work,
        may_have_committed: bool,
        mut context: Context,
        limits: &Limits,
        cursor_threads: Option<&Arc<Semaphore>>,
    ) -> Result<Body, Rejection> {
        let user = context.caller.route.credentials.as_ref().map(Credentials::username);
        let may_commit = may_have_committed && baton.expects_commit();
        if work.begins_with_rollback() {
            self.streams.renew_for_rollback(&mut baton, user);
        }
        let lease = self.streams.lease(baton, user, may_commit).await?;
        // The request may be the repetition of one that committed, so none of its statements may report an abort.
        if may_have_committed
            && let Some(outcome @ TransactionOutcome::Unknown(_)) = lease.stream.session.outcome()
            && let Err(error) = outcome.commit_result()
        {
            context.halt_error.get_or_insert(context.failure(error));
        }
        if !lease.was_in_table()
            && self.streams.is_full(context.caller.may_write())
            && work.may_leave_state()
        {
            self.streams.counters.rejected.add(1);
            let message = format!(
                "this node has {} sessions with an open transaction or stored SQL (-limit-sessions); try again later",
                self.streams.len()
            );
            return Err(Rejection::new(503, "TOO_MANY_SESSIONS", message));
        }

        Ok(match work {
            Work::Pipeline(requests) => {
                Body::Whole(pipeline::run(&requests, lease, context, limits).await)
            }
            Work::Cursor(steps) => cursor::run(steps, lease, context, limits, cursor_threads).await,
            Work::Execute(stmt) => {
                Body::Whole(Box::pin(v1::execute(&stmt, lease, context, limits)).await?)
            }
            Work::Batch(steps) => {
                Body::Whole(Box::pin(v1::batch(&steps, lease, context, limits)).await)
            }
            Work::Legacy(stmts) => {
                Body::Whole(Box::pin(legacy::run(stmts, lease, context, limits)).await)
            }
        })
    }

    /// Runs a request that another node has forwarded, and returns the parts of its response.
    async fn run_forwarded(
        &self,
        call: HranaRequest,
        bytes_max: usize,
    ) -> Result<Vec<Bytes>, Rejection> {
        let (baton, work) = decode(call.form, &call.body, &self.limits)?;
        let baton = baton.ok_or_else(|| Rejection::invalid_baton("it is missing"))?;
        let context = self.context(&call);
        drop(call);
        let result_bytes_max = self.limits.result_bytes_max.min(bytes_max);
        let limits = Limits { result_bytes_max, ..self.limits.clone() };
        let may_have_committed = baton.may_have_committed(&work);
        match self.run(baton, work, may_have_committed, context, &limits, None).await? {
            Body::Whole(bytes) => Ok(vec![bytes]),
            Body::Streamed(mut chunks) => {
                let mut parts = Vec::new();
                while let Some(part) = chunks.next().await {
                    parts.push(part);
                }
                Ok(parts)
            }
        }
    }
}

impl SessionHost for Hrana {
    fn serve(
        &self,
        request: Bytes,
        credentials: Option<Credentials>,
        rights: SessionRights,
    ) -> BoxFuture<'static, Result<Bytes, Error>> {
        let this = self.this.upgrade();
        Box::pin(async move {
            let this = this.ok_or(Error::ShuttingDown)?;
            let (call, bytes_max) = forward::decode_request(&request, credentials, rights)
                .ok_or_else(|| Error::internal("malformed request for a session"))?;
            Ok(forward::encode_response(this.run_forwarded(call, bytes_max).await))
        })
    }
}

/// When the statements of a request are interrupted. An HTTP timeout would make some clients forget their transaction.
fn deadline(call: &HranaRequest) -> Option<Instant> {
    let time_left = call.time_left?;
    Instant::now().checked_add(time_left - margin(time_left))
}

/// The part of a request's time that is kept for its response.
fn margin(time_left: Duration) -> Duration {
    (time_left / 2).min(Duration::from_secs(5))
}
