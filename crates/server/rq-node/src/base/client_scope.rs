//! Carries the origin of a client's request to its log entries, and the IDs of its writes back to the response.
//!
//! The scope belongs to the task, and calls between nodes pass it on. So every way to write is attributed, and no layer
//! in between needs to know. A spawned task that writes for a client must run in [`ClientScope::current`].

use std::sync::{Arc, Mutex};

use rq_history::{Origin, WriteId};
use rq_sync::lock;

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
        Self(origin.map(|origin| {
            let (writes, cancel_target) = Default::default();
            Arc::new(Attribution { origin, writes, cancel_target })
        }))
    }

    /// The scope of the running task.
    pub fn current() -> Self {
        SCOPE.try_with(Self::clone).unwrap_or_default()
    }

    /// Attributes the writes of `work` to this scope.
    pub fn run<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        SCOPE.scope(self.clone(), work)
    }

    /// The client, if there is one.
    pub fn origin(&self) -> Option<&Origin> {
        self.0.as_ref().map(|attribution| &attribution.origin)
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
}
