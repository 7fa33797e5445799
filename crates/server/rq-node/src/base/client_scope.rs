//! Carries the origin of a client's request to its log entries, and the IDs of its writes back to the response.
//!
//! The scope belongs to the task, and calls between nodes pass it on. So every way to write is attributed, and no layer
//! in between needs to know. A spawned task that writes for a client must run in [`ClientScope::current`].

use std::sync::{
    Arc, Mutex, OnceLock,
    atomic::{AtomicBool, Ordering},
};

use rq_api::error::Code;
use rq_history::{Origin, WriteId};
use rq_sqlite::RequestOutcome;
use rq_sync::lock;
use tokio::time::Instant;

use crate::Error;

/// How many IDs a scope keeps. They are sent in one header, whose size proxies limit.
const WRITES_MAX: usize = 64;

tokio::task_local! {
    static SCOPE: ClientScope;
}

/// The client for which a task works. The default is no client.
#[derive(Clone, Debug, Default)]
pub struct ClientScope(Option<Arc<Attribution>>);

#[derive(Debug)]
struct Attribution {
    origin: Origin,
    writes: Mutex<Vec<WriteId>>,
    cancel_target: Mutex<Option<CancelTarget>>,
    /// Set once the client has closed its connection, or the sending half of it.
    end_of_input: Option<Arc<AtomicBool>>,
    /// Whether an earlier part of the request, or of its transaction, has been admitted.
    is_admitted: AtomicBool,
    /// When the first statement of a session's request began, and whether another has begun since.
    first_statement: OnceLock<Instant>,
    has_later_statement: AtomicBool,
}

/// What was running when a user cancelled the log entry that contains a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CancelTarget {
    /// The request's statement with this index.
    OwnStatement(usize),
    /// Another request of the entry.
    OtherRequest,
}

impl ClientScope {
    /// The scope of one request.
    pub fn new(origin: Option<Origin>) -> Self {
        Self::on_connection(origin, None)
    }

    /// The scope of one request on a connection that sets `end_of_input` when its input ends.
    pub fn on_connection(origin: Option<Origin>, end_of_input: Option<Arc<AtomicBool>>) -> Self {
        Self(origin.map(|origin| {
            Arc::new(Attribution {
                origin,
                writes: Mutex::default(),
                cancel_target: Mutex::default(),
                end_of_input,
                is_admitted: AtomicBool::new(false),
                first_statement: OnceLock::new(),
                has_later_statement: AtomicBool::new(false),
            })
        }))
    }

    /// Checks that a write that had to wait may still be sent to the leader. A client that has
    /// closed its connection may have checked the outcome with a strong read meanwhile.
    pub(crate) fn check_delayed_write(&self) -> Result<(), Error> {
        let end_of_input = self.0.as_ref().and_then(|it| it.end_of_input.as_ref());
        if end_of_input.is_some_and(|has_ended| has_ended.load(Ordering::Relaxed)) {
            let message = "the write had to wait, and was not sent because its client has closed the connection";
            return Err(Error::Refused(Code::Overloaded, message.to_owned()));
        }
        Ok(())
    }

    /// Records that a session begins a statement, or several that are sent together.
    pub(crate) fn begin_statement(&self) {
        if let Some(attribution) = &self.0
            && attribution.first_statement.set(Instant::now()).is_err()
        {
            attribution.has_later_statement.store(true, Ordering::Relaxed);
        }
    }

    /// When the request began its first statement, unless that is the running one.
    pub(crate) fn earlier_statements_began(&self) -> Option<Instant> {
        let attribution = self.0.as_ref()?;
        let began = *attribution.first_statement.get()?;
        attribution.has_later_statement.load(Ordering::Relaxed).then_some(began)
    }

    /// Whether the request has been admitted, so that its further statements are preferred.
    pub(crate) fn is_admitted(&self) -> bool {
        self.0.as_ref().is_some_and(|it| it.is_admitted.load(Ordering::Relaxed))
    }

    pub(crate) fn mark_admitted(&self) {
        if let Some(attribution) = &self.0 {
            attribution.is_admitted.store(true, Ordering::Relaxed);
        }
    }

    /// The scope of the running task.
    pub fn current() -> Self {
        SCOPE.try_with(Self::clone).unwrap_or_default()
    }

    /// Attributes the writes of `work` to this scope.
    pub fn run<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        SCOPE.scope(self.clone(), work)
    }

    /// Attributes `work` to this scope, on a thread that runs no task.
    pub(crate) fn run_blocking<T>(self, work: impl FnOnce() -> T) -> T {
        SCOPE.sync_scope(self, work)
    }

    /// The client, if there is one.
    pub fn origin(&self) -> Option<&Origin> {
        self.0.as_ref().map(|attribution| &attribution.origin)
    }

    /// The words with which a line of the log names the client; empty if there is none.
    pub fn signature(&self) -> String {
        let Some(Origin { user, address, .. }) = self.origin() else { return String::new() };
        let user =
            if user.is_empty() { "an anonymous user".to_owned() } else { format!("user {user:?}") };
        let separator = if address.is_empty() { "" } else { " at " };
        format!(", requested by {user}{separator}{}", address.escape_debug())
    }

    /// The IDs of the latest committed writes, oldest first.
    pub fn writes(&self) -> Vec<WriteId> {
        self.0.as_ref().map(|attribution| lock(&attribution.writes).clone()).unwrap_or_default()
    }

    /// What was running when the client's write was cancelled, if this node knows that.
    pub fn cancel_target(&self) -> Option<CancelTarget> {
        *lock(&self.0.as_ref()?.cancel_target)
    }

    pub(crate) fn set_cancel_target(&self, target: Option<CancelTarget>) {
        if let Some(attribution) = &self.0 {
            *lock(&attribution.cancel_target) = target;
        }
    }

    /// Records that writes of this client are committed.
    pub fn add_writes(&self, ids: &[WriteId]) {
        let Some(attribution) = &self.0 else { return };
        let mut writes = lock(&attribution.writes);
        writes.extend(ids);
        writes.dedup();
        let excess = writes.len().saturating_sub(WRITES_MAX);
        writes.drain(..excess);
    }

    /// Records the ID of a committed request, and those of the further writes of a chain.
    pub(crate) fn add_request(&self, id: WriteId, outcome: &RequestOutcome) {
        if outcome.further_writes == 0 {
            return self.add_writes(&[id]);
        }
        let numbers = 0..=outcome.further_writes;
        self.add_writes(&numbers.map(|it| WriteId::of_request(id.index, it)).collect::<Vec<_>>());
    }
}
