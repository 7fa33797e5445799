//! Installs a database received from another member as a Raft snapshot, unless Raft no longer needs it.

use std::{fs, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use openraft::{
    rt::WatchReceiver as _,
    storage::{Snapshot, SnapshotMeta},
};
use rq_sqlite::Arrival;

use super::{
    Raft, divergence, log_id, membership,
    state_machine::DurableFile,
    wire::{Header, decode_vote, encode_vote},
};
use crate::{
    base::identity::LocalIdentity,
    replication::{raft::handler::admit, snapshot::Installer},
    state_machine::{health::Health, parking::Parking},
};

/// How often to check whether the node has stopped while it waits for entries to be applied.
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Installs snapshots from other members.
pub(crate) struct SnapshotInstaller {
    raft: Raft,
    cluster: Arc<LocalIdentity>,
    health: Arc<Health>,
    parking: Arc<Parking>,
}

impl SnapshotInstaller {
    pub(crate) fn new(
        raft: Raft,
        cluster: Arc<LocalIdentity>,
        health: Arc<Health>,
        parking: Arc<Parking>,
    ) -> Self {
        Self { raft, cluster, health, parking }
    }
}

impl Installer for SnapshotInstaller {
    fn admit(&self, header: &[u8]) -> Result<(), String> {
        admit(&self.cluster, &Header::decode(header)?).map_err(|refusal| refusal.text)
    }

    fn install(
        &self,
        closing: Bytes,
        arrival: Arrival,
    ) -> BoxFuture<'static, Result<Bytes, String>> {
        let (raft, health) = (self.raft.clone(), Arc::clone(&self.health));
        let parking = Arc::clone(&self.parking);
        Box::pin(async move {
            let path = arrival.path.clone();
            let installed = install(&raft, &health, &parking, &closing, arrival).await;
            // The file remains if Raft ignored the snapshot, because there is a new leader or this node is already
            // ahead of it.
            if let Err(error) = fs::remove_file(&path)
                && error.kind() != std::io::ErrorKind::NotFound
            {
                tracing::warn!(
                    component = "snapshot",
                    "{} could not be removed: {error}",
                    path.display()
                );
            }
            installed
        })
    }
}

async fn install(
    raft: &Raft,
    health: &Health,
    parking: &Parking,
    closing: &[u8],
    arrival: Arrival,
) -> Result<Bytes, String> {
    let vote = decode_vote(closing)?;
    let applied = arrival.state.applied.ok_or("the snapshot contains no entries")?;
    // openraft assumes that a leader has no entries of terms after its own.
    if applied.term > vote.leader_id.term {
        return Err(format!(
            "the snapshot contains an entry of term {}, but its sender is the leader of term {}",
            applied.term, vote.leader_id.term
        ));
    }
    wait_applied(raft, health, parking).await;
    let own = health.progress.applied();
    if divergence::is_contradicted_by_database(own, applied) {
        let reason = divergence::stop_reason(own);
        health.set_stopped(reason.clone());
        drop(raft.shutdown().await);
        return Err(reason);
    }
    let meta = SnapshotMeta {
        last_log_id: Some(log_id(applied)),
        last_membership: membership::stored(arrival.state.membership.as_ref())?,
    };
    let snapshot = Snapshot { meta, snapshot: DurableFile::Received(Box::new(arrival)) };
    let installed = raft.install_full_snapshot(vote, snapshot).await;
    let response =
        installed.map_err(|fatal| format!("Raft is not running on that node: {fatal}"))?;
    tracing::info!(component = "snapshot", "received a snapshot up to index {}", applied.index);
    Ok(encode_vote(&response.vote))
}

/// Waits until the applier has caught up with the entries that openraft considers applied. Otherwise the installation
/// would be queued after them, and openraft does not store, vote or respond until an installation is done. A
/// parked applier installs at once.
async fn wait_applied(raft: &Raft, health: &Health, parking: &Parking) {
    let metrics = raft.metrics();
    while !health.is_stopping() && health.stop_reason().is_none() {
        let expected = metrics.borrow_watched().last_applied.map_or(0, |id| id.index());
        if health.progress.applied().index >= expected || parking.parked().is_some() {
            return;
        }
        drop(health.progress.wait_applied(expected, STOP_CHECK_INTERVAL).await);
    }
}
