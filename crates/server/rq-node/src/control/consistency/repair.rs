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
    time::{Instant, sleep, timeout},
};

use crate::{
    Error,
    control::consistency::Checks,
    replication::{
        raft::{Peer, change::RaftMember, installer::SnapshotInstaller, wire::Header},
        rpc::{
            client::CONTACT_TIMEOUT,
            message::{Repair, RpcRequest},
        },
        snapshot::{Installer, SnapshotSource},
    },
    state_machine::apply::pause::Pause,
};

/// The closing message that marks a transfer as a repair. A snapshot closes with a vote instead.
const REPAIR: &[u8] = b"\0repair";
/// Timeout for a transfer. The next attempt resumes where it stopped.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3600);
/// Timeout for each of the other steps.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);
/// A transfer is abandoned if its source is unreachable for this long.
const SOURCE_TIMEOUT: Duration = Duration::from_secs(5);
/// A transfer is abandoned if it makes no progress for this long.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(60);
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A received database. The file exists until the accompanying sender is used or dropped.
type ReceivedDatabase = (Arrival, oneshot::Sender<()>);

/// Delivers the received database to the waiting repair.
pub(crate) type RepairInbox = Arc<Mutex<Option<oneshot::Sender<ReceivedDatabase>>>>;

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
        // `leadership` transfers the leadership.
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
        self.wait_for_log_of(from.raft_id, &from.peer).await?;
        let (pause, received) = self.fetch(from.raft_id, &from.peer, 0).await?;
        let evidence = self.link_database();
        let index = self.install(pause, received).await?;
        let kept = match self.keep_replaced(evidence) {
            Ok(path) => format!("the replaced database is kept as {}", path.display()),
            Err(reason) => format!("the replaced database was not kept: {reason}"),
        };
        self.wait_until_resumed(index).await?;
        self.state.health.set_divergence(None);
        self.base.metrics.repairs.add(1);
        tracing::info!(
            component = "store",
            "the database was repaired with the pages of node {}; {kept}",
            from.peer.name
        );
        Ok(())
    }

    /// Replaces a database that is intact but lacks the entry `index` with that of another node.
    pub(crate) async fn catch_up_from(
        &self,
        raft_id: u64,
        peer: &Peer,
        index: u64,
    ) -> Result<(), String> {
        let _guard = self.repair_lock.lock().await;
        self.wait_for_log_of(raft_id, peer).await?;
        // A snapshot may have brought the entry.
        if self.state.progress.applied().index >= index {
            return Ok(());
        }
        let (pause, received) = self.fetch(raft_id, peer, index).await?;
        self.wait_until_resumed(self.install(pause, received).await?).await
    }

    /// Waits until this node's log has what the source of a copy has applied. A copy cannot be installed earlier, and
    /// would occupy the receiver, through which a lagging log may have to get a snapshot.
    async fn wait_for_log_of(&self, raft_id: u64, peer: &Peer) -> Result<(), String> {
        let address = self.base.identity.address(raft_id, &peer.raft_addr);
        let report = self.replication.client.metadata(&address, CONTACT_TIMEOUT).await;
        self.wait_for_log(report.map_err(|error| error.to_string())?.applied_index).await
    }

    async fn wait_for_log(&self, index: u64) -> Result<(), String> {
        let has_entry = || self.replication.consensus.view().commit_index >= index;
        until(has_entry, "this node's log is not up to date").await
    }

    /// Pauses the applier, and receives a database that holds `index` and all entries that are applied here.
    async fn fetch(
        &self,
        raft_id: u64,
        peer: &Peer,
        index: u64,
    ) -> Result<(Pause<'_>, ReceivedDatabase), String> {
        let pause = self.state.engine.applier.pause().await?;
        let (awaited, arrived) = oneshot::channel();
        *lock(&self.repair) = Some(awaited);
        let address = self.base.identity.address(raft_id, &peer.raft_addr);
        let request = RpcRequest::Repair(Repair {
            raft_id: self.base.identity.raft_id,
            index: self.state.progress.applied().index.max(index),
        });
        tokio::select! {
            biased;
            Ok(received) = arrived => Ok((pause, received)),
            response = self.replication.client.call(&address, request, None, TRANSFER_TIMEOUT) => {
                Err(response.map_or_else(|error| error.to_string(), |_| "no database came".to_owned()))
            }
            () = self.source_fails(&address) => Err(format!("node {} has stopped sending", peer.name)),
        }
    }

    /// Returns when the source of a transfer is unreachable or sends nothing, so that another source can be tried.
    async fn source_fails(&self, address: &str) {
        let (mut responded, mut progressed) = (Instant::now(), Instant::now());
        let mut before = None;
        while responded.elapsed() < SOURCE_TIMEOUT
            && progressed.elapsed() < PROGRESS_TIMEOUT
            && !self.state.health.is_stopping()
        {
            sleep(PROBE_INTERVAL).await;
            if self.replication.client.metadata(address, CONTACT_TIMEOUT).await.is_ok() {
                responded = Instant::now();
            }
            let status = self.replication.receiver.status();
            if status != before {
                (before, progressed) = (status, Instant::now());
            }
        }
    }

    /// Installs a received database, and returns the index of its last entry.
    async fn install(
        &self,
        pause: Pause<'_>,
        (arrival, done): ReceivedDatabase,
    ) -> Result<u64, String> {
        let index = arrival.state.applied.unwrap_or_default().index;
        self.wait_for_log(index).await?;
        pause.replace(arrival).await?;
        let _sender_may_be_gone = done.send(());
        lock(&self.checksums).clear();
        Ok(index)
    }

    /// Waits until the applier has passed the entries that an installed database holds.
    async fn wait_until_resumed(&self, index: u64) -> Result<(), String> {
        while self.state.progress.wait_applied(index, POLL_INTERVAL).await.is_err() {
            if self.state.health.is_stopping() || self.state.health.stop_reason().is_some() {
                return Err("this node has stopped".to_owned());
            }
        }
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
        if self.state.health.is_outvoted() {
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
        sent.map(drop).map_err(|error| Error::internal(error.to_string()))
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
