//! The leases of mounts, and the two waits that they impose on every write.
//!
//! # Read leases
//! A mount reads its local copy without the network, but only while it has a lease. Each rule below prevents a stale
//! read; `testing/scenarios/scripted/mounts.rs` has the schedule for each.
//!
//! 1. A mount is registered in the log before its first lease, so every node knows whom to wait for.
//! 2. A node acknowledges a write once every registered mount has confirmed it, or one lease after applying it
//!    ([`MountLeases::wait_until_visible`]). That includes a write whose outcome the node found in its own log, and a
//!    resent commit. The node never relies on a leader's record of leases, which lacks those of former leaders.
//! 3. The leader grants a lease after it has obtained and applied a read index. The lease names the leader's *applied*
//!    index, and is usable once the mount has reached it. With the read index, a lease that is granted after a write
//!    was applied could still lack that write. A long entry that no node has applied need not be
//!    applied here either (`read/passing.rs`).
//! 4. The leader proposes a deregistration one lease after both its last grant and its own start, and grants nothing to
//!    that mount afterwards: no write would wait for such a lease.
//!
//! # Exclusive leases
//! Each *application* has one: the command of the exclusive mounts, and that of each directory. Grants, releases and
//! handovers are log entries, and each grant has a new *epoch*. The leader checks the epoch of a commit in the
//! step that stamps its base, so no commit follows a newer grant, whatever the clocks say. Renewals stay in the leader's
//! memory; a new leader counts a full lease from its start.

mod admission;
mod companions;
mod history;
mod hosts;
mod lineage;
mod operations;
mod registry;
mod status;
mod table;

use std::sync::{Arc, Mutex, OnceLock};

use rq_mount_protocol::READ_LEASE;
use rq_sqlite::{PageHistory, Readers};
use rq_sync::lock;
use tokio::{
    sync::Notify,
    time::{Instant, timeout_at},
};

pub use self::{
    history::ArchiveComparison,
    registry::Predecessor,
    status::{MountRole, MountStatus},
};
pub(crate) use self::{
    operations::GrantPause,
    registry::{MOUNTED, Registry},
    table::LeaseTable,
};
use crate::{
    base::BaseLayer, replication::raft::consensus::Consensus, state_machine::progress::Progress,
};

/// The leases of the mounts; see the module documentation.
pub(crate) struct MountLeases {
    table: Mutex<LeaseTable>,
    /// Notified after each [`Self::update`].
    updates: Notify,
    /// Notified when the registry may have to change.
    pub(crate) registry_check: Arc<Notify>,
    /// Compares the archive with the cluster, without waiting.
    pub(crate) archive: OnceLock<Box<dyn Fn() -> ArchiveComparison + Send + Sync>>,
    readers: Readers,
    consensus: Consensus,
    progress: Arc<Progress>,
    base: Arc<BaseLayer>,
}

impl MountLeases {
    pub(crate) fn new(
        readers: Readers,
        consensus: Consensus,
        progress: Arc<Progress>,
        base: Arc<BaseLayer>,
    ) -> Self {
        let table = Mutex::new(LeaseTable::new(0));
        let (updates, registry_check, archive) = Default::default();
        Self { table, updates, registry_check, archive, readers, consensus, progress, base }
    }

    pub(crate) fn now_ms(&self) -> i64 {
        self.base.environment.clock.now_ms()
    }

    /// Tells the table the cluster ID and the state of the archive.
    pub(crate) fn refresh_history(&self) {
        let archive = self.archive.get().map(|compare| compare()).unwrap_or_default();
        let cluster = self.base.identity.id().unwrap_or_default();
        let history = &mut lock(&self.table).history;
        (history.cluster, history.archive) = (cluster, archive);
    }

    /// Runs `action` on the table, after bringing it up to date with the applied entries.
    pub(crate) fn with_table<T>(&self, action: impl FnOnce(&mut LeaseTable) -> T) -> T {
        let mut table = lock(&self.table);
        // A term begins with its first applied entry: a former leader can grant leases until the election is over.
        table.observe(self.progress.applied().term, &self.readers.mount_state());
        action(&mut table)
    }

    /// Like [`Self::with_table`], and wakes the tasks that wait for the table.
    pub(crate) fn update<T>(&self, action: impl FnOnce(&mut LeaseTable) -> T) -> T {
        let result = self.with_table(action);
        self.updates.notify_waiters();
        result
    }

    /// Waits until `condition` holds or the deadline passes. The condition also runs at the deadline.
    pub(crate) async fn wait_for(
        &self,
        deadline: Instant,
        mut condition: impl FnMut(&mut LeaseTable) -> bool,
    ) {
        loop {
            let update = self.updates.notified();
            if self.with_table(&mut condition) || Instant::now() >= deadline {
                return;
            }
            timeout_at(deadline, update).await.ok();
        }
    }

    /// Waits until no mount but `writer` can read data older than the entry at `index`, which is applied on this node.
    /// Call this before acknowledging a write, without the write lock.
    pub(crate) async fn wait_until_visible(&self, index: u64, writer: Option<u64>) {
        if !Registry::has_readers(&self.readers.mount_state()) {
            return;
        }
        let start = Instant::now();
        let index = index.min(self.readers.page_history(PageHistory::last_change));
        let is_visible = |table: &mut LeaseTable| table.is_confirmed(index, writer, start);
        // Boxed, to keep the future of every write small.
        Box::pin(self.wait_for(start + READ_LEASE, is_visible)).await;
    }

    /// Delays the writes of a new leader until the registered mounts have reconnected, so that the mount that held the
    /// write lock gets it back before its open transaction is outdated. Freshness does not depend on this.
    pub(crate) async fn wait_until_reconnected(&self) {
        if !Registry::has_readers(&self.readers.mount_state()) {
            return;
        }
        Box::pin(async {
            drop(self.progress.wait_term(self.consensus.term(), READ_LEASE).await);
            let deadline = self.with_table(|table| table.start) + READ_LEASE;
            if Instant::now() < deadline {
                self.wait_for(deadline, |table| table.have_all_reconnected()).await;
            }
        })
        .await;
    }
}
