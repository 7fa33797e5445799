//! Replaces a diverged database with that of a voter.
//!
//! Pages are transferred as for a snapshot (`snapshot`), so only those that differ are sent. But Raft would reject a
//! snapshot of entries that it already has. So the applier pauses, installs a database that is at least as recent as
//! its own, and then skips the entries which that database contains. Raft is unaffected: it keeps storing entries and
//! voting.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rq_sqlite::Arrival;
use rq_sync::lock;
use tokio::{
    sync::oneshot,
    time::{sleep, timeout},
};

use crate::{
    Error,
    control::consistency::Checks,
    replication::{
        raft::{change::RaftMember, installer::SnapshotInstaller, wire::Header},
        rpc::message::{Repair, RpcRequest},
        snapshot::{Installer, SnapshotSource},
    },
};

/// The closing message that marks a transfer as a repair. A snapshot closes with a vote instead.
const REPAIR: &[u8] = b"\0repair";
/// Timeout for a transfer. The next attempt resumes where it stopped.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3600);
/// Timeout for each of the other steps.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Delivers the received database to the waiting repair. The file exists until the accompanying sender is used or
/// dropped.
pub(crate) type RepairInbox = Arc<Mutex<Option<oneshot::Sender<(Arrival, oneshot::Sender<()>)>>>>;

/// Hands received databases to a repair, or else to Raft.
pub(crate) struct Installers {
    pub(crate) snapshots: SnapshotInstaller,
    pub(crate) repair: RepairInbox,
}

impl Installer for Installers {
    fn admit(&self, header: &[u8]) -> Result<(), String> {
        self.snapshots.admit(header)
    }

    fn install(
        &self,
        closing: Bytes,
        arrival: Arrival,
    ) -> BoxFuture<'static, Result<Bytes, String>> {
        if closing != REPAIR {
            return self.snapshots.install(closing, arrival);
        }
        let (done, installed) = oneshot::channel();
        if let Some(repair) = lock(&self.repair).take() {
            drop(repair.send((arrival, done)));
        }
        Box::pin(async {
            installed.await.map(|()| Bytes::new()).map_err(|_| "the repair was aborted".to_owned())
        })
    }
}

impl Checks {
    /// Fetches a voter's database, and replaces this node's with it.
    pub(crate) async fn repair(&self, from: &RaftMember) -> Result<(), String> {
        // `disk_watch` transfers the leadership.
        until(
            || !self.replication.consensus.leads(),
            "leadership could not be transferred to another node",
        )
        .await?;
        self.copy_from(from).await
    }

    /// Like [`Self::repair`], but also on the leader: the operator may choose a node that cannot become the leader.
    pub(crate) async fn copy_from(&self, from: &RaftMember) -> Result<(), String> {
        let _guard = self.repair_lock.lock().await;
        let pause = self.state.engine.applier.pause().await?;
        let (awaited, arrived) = oneshot::channel();
        *lock(&self.repair) = Some(awaited);
        let address = self.base.identity.address(from.raft_id, &from.peer.raft_addr);
        let request = RpcRequest::Repair(Repair {
            raft_id: self.base.identity.raft_id,
            index: self.state.progress.applied().index,
        });
        let (arrival, done) = tokio::select! {
            Ok(arrived) = arrived => arrived,
            response = self.replication.client.call(&address, request, None, TRANSFER_TIMEOUT) => {
                return Err(response.map_or_else(|error| error.to_string(), |_| "no database came".to_owned()));
            }
        };
        let index = arrival.state.applied.unwrap_or_default().index;
        until(
            || self.replication.consensus.view().commit_index >= index,
            "this node's log is not up to date",
        )
        .await?;
        pause.replace(arrival).await?;
        let _sender_may_be_gone = done.send(());
        lock(&self.checksums).clear();
        while self.state.progress.wait_applied(index, POLL_INTERVAL).await.is_err() {
            if self.state.progress.is_stopping() || self.state.progress.stop_reason().is_some() {
                return Err("this node has stopped".to_owned());
            }
        }
        self.state.progress.set_divergence(None);
        self.base.metrics.repairs.add(1);
        tracing::info!(
            component = "store",
            "the database was repaired with the pages of node {}",
            from.peer.name
        );
        Ok(())
    }

    /// Sends this node's database to a member that has asked for it, once it reaches `index`.
    pub(crate) async fn send_for_repair(&self, raft_id: u64, index: u64) -> Result<(), Error> {
        let member = self
            .replication
            .consensus
            .members()
            .into_iter()
            .find(|member| member.raft_id == raft_id);
        let peer = member
            .ok_or_else(|| Error::Membership("the requesting node is not a member".to_owned()))?
            .peer;
        self.state.progress.wait_applied(index, STEP_TIMEOUT).await?;
        if self.state.progress.is_outvoted() {
            return Err(Error::NotReady);
        }
        let (cluster, from) =
            (self.base.identity.id().unwrap_or_default(), self.base.identity.raft_id);
        let header = Header {
            cluster,
            to: raft_id,
            name: peer.name,
            from,
            leads: false,
            acknowledged: None,
        };
        let snapshot_source = SnapshotSource {
            readers: self.state.engine.readers.clone(),
            wal: self.state.engine.wal.clone(),
            incoming_loads: Arc::clone(&self.state.engine.incoming_loads),
            header: header.encode(),
            term: self.replication.consensus.term(),
            closing: Bytes::from_static(REPAIR),
        };
        let to = self.base.identity.address(raft_id, &peer.raft_addr);
        let sent = self
            .replication
            .transfers
            .send(&self.base.environment.network, &to, snapshot_source, sleep(TRANSFER_TIMEOUT))
            .await;
        sent.map(drop).map_err(|error| Error::Request(error.to_string()))
    }
}

async fn until(holds: impl Fn() -> bool, otherwise: &str) -> Result<(), String> {
    let waiting = async {
        while !holds() {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(STEP_TIMEOUT, waiting).await.map_err(|_| otherwise.to_owned())
}
