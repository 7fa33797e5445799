//! [`Node`]: the handle to a running node, and simple queries about it. Only this module knows all parts.

mod archive;
mod backups;
mod cdc;
mod dispatch;
mod forgetting;
mod history;
mod hosting;
mod loads;
mod long_writes;
mod member_status;
mod members;
mod opening;
pub(crate) mod peers;
pub(crate) mod readiness;
pub(crate) mod recorder;
mod relay;
mod repairs;
mod report;
pub(crate) mod requests;
pub(crate) mod session_host;
mod shrink;
mod tagged;
mod test_read;
mod transactions;
mod wiring;

use std::{
    sync::{Arc, Mutex, OnceLock, Weak, atomic::AtomicBool},
    time::Duration,
};

use crate::{
    Error,
    base::{
        BaseLayer,
        observe::{shapes::StatementCounts, status::Member},
        threads::PeriodicThread,
    },
    control::ControlLayer,
    replication::ReplicationLayer,
    serving::ServingLayer,
    state_machine::{
        StateLayer,
        backup::{CopyError, CopyForm, DatabaseCopy},
    },
};

/// One member of the cluster; cheap to clone.
#[derive(Clone)]
pub struct Node {
    inner: Arc<Inner>,
}

/// The components of a running node, and the state needed to report on them and close them. No component sees this
/// struct.
pub(crate) struct Inner {
    /// Whether this node has caught up since it was opened; see [`Inner::has_caught_up`].
    caught_up: AtomicBool,
    test_read: test_read::TestRead,
    maintenance_threads: Mutex<Vec<PeriodicThread>>,
    session_host: OnceLock<Weak<dyn session_host::SessionHost>>,
    relay_handler: OnceLock<relay::RelayHandler>,
    status_source: OnceLock<member_status::StatusSource>,

    pub(crate) base: Arc<BaseLayer>,
    pub(crate) state: Arc<StateLayer>,
    pub(crate) replication: Arc<ReplicationLayer>,
    pub(crate) serving: Arc<ServingLayer>,
    pub(crate) control: Arc<ControlLayer>,
}

impl Node {
    /// This node's ID.
    pub fn id(&self) -> &str {
        &self.inner.base.identity.name
    }

    /// The id of the cluster; `None` until this node has founded or joined one.
    pub fn cluster_id(&self) -> Option<String> {
        self.inner.base.identity.id()
    }

    /// Whether all members apply the rules of this release, so that none of them runs an older one.
    pub fn has_current_rules(&self) -> bool {
        self.inner.replication.consensus.rules() > crate::base::compatibility::PREVIOUS_RULES
    }

    /// The leader, if known.
    pub fn leader(&self) -> Option<Member> {
        self.inner.replication.consensus.leader()
    }

    /// Whether this node is the leader.
    pub fn is_leader(&self) -> bool {
        self.inner.replication.consensus.leads()
    }

    /// The index of the last entry applied here that may have changed the database: a write, or a read that went
    /// through the log. What was applied when the node started counts as one change.
    pub fn last_change(&self) -> u64 {
        self.inner.state.progress.last_change()
    }

    /// The statistics of the statements that ran on this node, by descending total time.
    pub fn statements(&self) -> Vec<StatementCounts> {
        self.inner.serving.writes.shapes.list()
    }

    /// Resets the statement statistics.
    pub fn forget_statements(&self) {
        self.inner.serving.writes.shapes.forget();
    }

    /// Waits until an entry is applied here.
    ///
    /// # Errors
    /// The timeout expired, or the node is stopping.
    #[crate::boxed]
    pub async fn wait_applied(&self, index: u64, timeout: Duration) -> Result<(), Error> {
        self.open_inner()?.state.progress.wait_applied(index, timeout).await
    }

    /// Makes the state machine durable and purges the log, keeping `trailing_logs` entries (`None`: as
    /// configured). False if nothing was applied since the last time.
    ///
    /// # Errors
    /// A failed sync, or the node has stopped.
    #[crate::boxed]
    pub async fn snapshot(&self, trailing_logs: Option<u64>) -> Result<bool, Error> {
        let inner = self.open_inner()?;
        inner.base.metrics.user_snapshots.add(1);
        let result = inner.control.maintainer.snapshot(trailing_logs).await;
        if result.is_err() {
            inner.base.metrics.user_snapshots_failed.add(1);
        }
        result
    }

    /// Waits until the node stops because of a failure (a failed fsync, a corrupt file), and returns the reason.
    #[crate::boxed]
    pub async fn stopped(&self) -> String {
        loop {
            if let Some(reason) = self.inner.state.health.stopped() {
                return reason;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Waits until this node has applied what the leader had committed when asked.
    ///
    /// # Errors
    /// No leader, or the timeout expired.
    #[crate::boxed]
    pub async fn sync(&self, timeout: Duration) -> Result<(), Error> {
        self.inner.serving.reads.sync(timeout).await
    }

    /// Copies the database. With `own`, the copy holds the data this node has now. Otherwise it holds everything that
    /// was acknowledged anywhere in the cluster before this call; catching up to that may take up to `wait_timeout`.
    ///
    /// # Errors
    /// See [`CopyError`].
    #[crate::boxed]
    pub async fn copy_database(
        &self,
        form: CopyForm,
        own: bool,
        wait_timeout: Duration,
    ) -> Result<DatabaseCopy, CopyError> {
        self.inner.serving.reads.copy_database(form, own, wait_timeout).await
    }

    pub(crate) fn open_inner(&self) -> Result<&Arc<Inner>, Error> {
        self.inner.state.health.check_open()?;
        Ok(&self.inner)
    }

    pub(crate) fn inner(&self) -> &Arc<Inner> {
        &self.inner
    }
}
