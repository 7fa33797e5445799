//! Serves mounts: their leases, the write lock, their commits, and the pages that they lack.
//!
//! # The walk of a transaction on a mount
//! 1. The mount takes the write lock (`lock.rs`), and keeps it until another writer needs it.
//! 2. The application runs its transaction on the mount's copy.
//! 3. The leader checks the position, the epoch and the pages, stamps the base, and proposes a page entry (`commit.rs`).
//! 4. Every node writes the pages (`rq-sqlite/src/apply/pages.rs`), and the other mounts fetch them (`pages.rs`).
//! 5. The leader responds once those mounts have confirmed the entry ([`crate::serving::hosting::leases`]).
//!
//! As for interactive transactions, correctness rests on the base check alone. The write lock only makes it likely to pass.

mod commit;
#[cfg(feature = "testing")]
pub(crate) mod fuzzing;
mod lock;
pub(crate) mod pages;
pub(crate) mod renewal;

use std::{sync::Arc, time::Duration};

use rq_mount_protocol::{Action, MountCall, MountReply, Origin, Outcome, Position, RejectionKind};
use rq_sqlite::{EntryId, PageHistory};

use crate::{
    Error,
    base::BaseLayer,
    replication::{
        ReplicationLayer,
        rpc::{
            client::unexpected,
            forward::{Leader, Route},
            message::{RpcRequest, RpcResponse},
        },
    },
    serving::{
        hosting::leases::{MOUNTED, MountLeases, MountStatus},
        read::Reads,
        transaction::lock::WriteLock,
        write::Writes,
    },
    state_machine::StateLayer,
};

/// How long a call waits for this node to apply entries that are known to be committed.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves mounts; see the module documentation.
pub(crate) struct Mounts {
    pub(crate) leases: Arc<MountLeases>,
    pub(crate) page_readers: pages::PageReaders,
    pub(crate) write_lock: Arc<WriteLock>,
    pub(crate) writes: Arc<Writes>,
    pub(crate) reads: Arc<Reads>,

    pub(crate) base: Arc<BaseLayer>,
    pub(crate) state: Arc<StateLayer>,
    pub(crate) replication: Arc<ReplicationLayer>,
}

impl Mounts {
    /// Makes one attempt to run a call on the leader. The mount repeats a call that fails.
    pub(crate) async fn call(&self, call: MountCall, route: &Route) -> Result<MountReply, Error> {
        if let Some(rejection) = self.admit(&call.origin)? {
            return Ok(MountReply { outcome: Some(rejection) });
        }
        let mut attempt = self.replication.router.attempt(route);
        let Leader::Remote(leader) = self.replication.router.find_leader(&mut attempt).await?
        else {
            return self.serve(call).await;
        };
        let response =
            self.replication.router.call_leader(&leader, RpcRequest::Mount(call), &attempt);
        match self.replication.router.unless_replaced(Duration::ZERO, response).await? {
            RpcResponse::Mount(reply) => Ok(reply),
            other => Err(unexpected(&leader.raft_addr, &other)),
        }
    }

    /// Checks that this node can serve the mount. An error sends the mount to another node.
    pub(in crate::serving) fn admit(&self, origin: &Origin) -> Result<Option<Outcome>, Error> {
        self.state.health.check_open()?;
        self.state.health.admit_read()?;
        if let Err(error) = self.base.options.check_own_database() {
            return Ok(Some(rejected(error.to_string())));
        }
        let cluster = self.base.identity.id().ok_or(Error::NotReady)?;
        if !origin.cluster.is_empty() && origin.cluster != cluster {
            let message =
                format!("the node belongs to cluster {cluster}, not to {}", origin.cluster);
            return Ok(Some(Outcome::rejected(RejectionKind::OtherCluster, message)));
        }
        let health = &self.state.health;
        if health.is_outvoted() || health.falls_behind(self.replication.consensus.leads()) {
            return Err(Error::NotReady);
        }
        Ok(None)
    }

    /// Runs a call on this node, which must be the leader. Dropping the future is safe at any point.
    pub(crate) async fn serve(&self, call: MountCall) -> Result<MountReply, Error> {
        let MountCall { origin: Origin { mount, position, .. }, action } = call;
        if !self.replication.consensus.leads() {
            return Err(self.replication.consensus.not_leader(&self.base.identity));
        }
        self.state.progress.wait_term(self.replication.consensus.term(), CATCH_UP_TIMEOUT).await?;
        if self.writes.kind.stores_directories() {
            let reason = match action {
                Some(Action::Control(_) | Action::HandOver(_)) => {
                    "this cluster stores directories; give rqctl app a name from rqctl app list"
                }
                _ => {
                    "this cluster stores the directories of applications, so its database cannot be mounted; use rqctl app run, or app enable under systemd"
                }
            };
            return Ok(MountReply { outcome: Some(rejected(reason)) });
        }
        self.leases.update(|table| table.confirm(mount, position.index));
        let position = entry_id(position);
        let outcome = match action {
            Some(Action::Renew(renewal)) => self.renew(MOUNTED, mount, position, &renewal).await?,
            Some(Action::Confirm(())) => Outcome::Done(()),
            Some(Action::Lock(wait_ms)) => {
                self.lock(mount, Duration::from_millis(wait_ms.into())).await
            }
            Some(Action::AwaitRecall(())) => self.await_recall(mount).await,
            Some(Action::Unlock(())) => self.unlock(mount),
            Some(Action::Commit(commit)) => self.commit(mount, position, commit).await?,
            Some(Action::Leave(departure)) => {
                self.leave(MOUNTED, mount, &departure);
                self.unlock(mount)
            }
            Some(Action::HandOver(host)) => self.hand_over(MOUNTED, &host).await?,
            Some(Action::Control(control)) => self.control(MOUNTED, control).await?,
            None => unknown_request(),
        };
        Ok(MountReply { outcome: Some(outcome) })
    }

    /// Lists the mounts; empty unless this node is the leader.
    pub(crate) fn status(&self) -> Vec<MountStatus> {
        if !self.replication.consensus.leads() {
            return Vec::new();
        }
        let last_change = self.state.engine.readers.page_history(PageHistory::last_change);
        let holder = self.lock_holder();
        self.leases.with_table(|table| table.status(last_change, holder))
    }
}

fn rejected(message: impl Into<String>) -> Outcome {
    Outcome::rejected(RejectionKind::Other, message)
}

fn unknown_request() -> Outcome {
    rejected("the leader does not know this request; upgrade the cluster first")
}

fn entry_id(Position { term, index }: Position) -> EntryId {
    EntryId { term, index }
}

fn position_of(EntryId { term, index }: EntryId) -> Position {
    Position { term, index }
}
