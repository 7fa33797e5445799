//! Sends the chunks of a load directly to all members. Through the log, each node would write them three times: as
//! zeros for the segment, as an entry, and in the file.
//!
//! The log then has only the first and last step of the load. Only the members at that moment, the *holders*, can apply
//! these entries. So:
//! - Before the first chunk, every holder durably records who the holders are (`apply::unlogged`).
//! - A chunk counts as sent once it is durable on every holder. If one fails or is slow, this chunk and the rest go
//!   through the log, so a load still needs only a quorum.
//! - While a node with such a marker is the leader, it sends no entries to a member that is not a holder
//!   (`raft::network`). It never votes for one either. So a voter is either a holder, or received a snapshot after the
//!   load. A voter is never held back, because the quorum may need it.
//! - Once the load is over and there is such a member, each node purges its log of the load and removes the marker. That
//!   member then receives a snapshot.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::try_join_all;

use super::{Loads, blocking};
use crate::{
    Error,
    base::command::step::{NO_SUCH_LOAD, Part, ReplacementStep},
    replication::{
        raft::{change::RaftMember, log::wait},
        rpc::message::{DirectLoadStep, RpcRequest},
    },
    state_machine::apply::{incoming_loads::StepOutcome, unlogged::UnloggedMarker},
};

/// Timeout for a holder to store a chunk. A slower holder would delay the others.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(2);

/// The holders of one load, and whether sending to them has failed.
pub(super) struct DirectTransfer {
    holders: Vec<RaftMember>,
    begun: u64,
    has_failed: AtomicBool,
}

impl DirectTransfer {
    /// Whether this node is the only holder.
    pub(super) fn is_alone(&self) -> bool {
        self.holders.len() == 1 && !self.has_failed.load(Ordering::Relaxed)
    }
}

impl Loads {
    /// Makes all members record a load that began with this entry.
    pub(super) async fn open_direct(&self, load: u64, begun: u64) -> DirectTransfer {
        // This node may not be the leader, and must know the membership as of that entry.
        drop(self.state.progress.wait_applied(begun, CHUNK_TIMEOUT).await);
        let direct = DirectTransfer {
            holders: self.replication.consensus.members(),
            begun,
            has_failed: false.into(),
        };
        self.send_direct(&direct, &ReplacementStep::new(load, Part::Begin)).await;
        direct
    }

    /// Sends a step to all holders. `false` if it has to go through the log.
    pub(super) async fn send_direct(
        &self,
        direct: &DirectTransfer,
        step: &ReplacementStep,
    ) -> bool {
        if direct.has_failed.load(Ordering::Relaxed) {
            return false;
        }
        let holders = direct.holders.iter().map(|member| member.raft_id).collect();
        let marker = UnloggedMarker { begun: direct.begun, holders };
        let send = async |member: &RaftMember| {
            let (step, marker) = (step.clone(), marker.clone());
            let result = if member.raft_id == self.base.identity.raft_id {
                self.take_direct(step, marker).await
            } else {
                let address = self.base.identity.address(member.raft_id, &member.peer.raft_addr);
                let (to, UnloggedMarker { begun, holders }) = (member.raft_id, marker);
                let request = RpcRequest::DirectLoad(DirectLoadStep {
                    to,
                    step: step.into(),
                    begun,
                    holders,
                });
                self.replication.client.call(&address, request, None, CHUNK_TIMEOUT).await.map(drop)
            };
            result.map_err(|error| format!("node {}: {error}", member.peer.name))
        };
        let Err(reason) = try_join_all(direct.holders.iter().map(send)).await else { return true };
        if !direct.has_failed.swap(true, Ordering::Relaxed) {
            tracing::info!(
                component = "store",
                "the load is sent through the log, which is slower: {reason}"
            );
        }
        false
    }

    /// Executes a step that bypassed the log: records the load at its beginning, or stores a chunk.
    ///
    /// # Errors
    /// The step was not executed.
    pub(crate) async fn take_direct(
        &self,
        step: ReplacementStep,
        marker: UnloggedMarker,
    ) -> Result<(), Error> {
        let refused = |reason: &dyn std::fmt::Display| Error::internal(reason.to_string());
        self.state.progress.wait_applied(marker.begun, CHUNK_TIMEOUT).await?;
        self.state.health.admit_write()?;
        let incoming_loads = Arc::clone(&self.state.engine.incoming_loads);
        match step.part {
            Part::Begin if !incoming_loads.is_open(step.load) => Err(Error::conflict(NO_SUCH_LOAD)),
            Part::Begin => {
                let holders = marker.holders.clone();
                blocking(move || {
                    incoming_loads.unlogged.record(marker).map_err(|error| refused(&error))
                })
                .await?;
                // Checked after the marker is written: a node that joins later is sent no entries.
                if self.has_only(&holders) { Ok(()) } else { Err(refused(&"a member has joined")) }
            }
            Part::Bytes { .. } => {
                let take = move || match incoming_loads.take(&step, marker.begun) {
                    Ok(StepOutcome::Done) => Ok(()),
                    Ok(_) => Err(Error::conflict(NO_SUCH_LOAD)),
                    Err(error) => Err(refused(&error)),
                };
                blocking(take).await
            }
            _ => Err(refused(&"this step must go through the log")),
        }
    }

    /// Whether the cluster has no members other than the given ones.
    fn has_only(&self, holders: &[u64]) -> bool {
        self.replication.consensus.members().iter().all(|member| holders.contains(&member.raft_id))
    }

    /// Removes the marker once its loads are purged from the log, and purges them if a member is waiting for that. `seen`
    /// is state kept by the caller: the marker, and an entry by which its loads had finished.
    ///
    /// # Errors
    /// The caller should retry later.
    pub(crate) async fn purge_unlogged(
        &self,
        seen: &mut Option<(UnloggedMarker, u64)>,
    ) -> Result<(), Error> {
        let Some(marker) = self.state.engine.incoming_loads.unlogged.get() else { return Ok(()) };
        let voters = self.replication.consensus.members().into_iter().filter(|member| member.voter);
        self.state
            .engine
            .incoming_loads
            .unlogged
            .set_voters(voters.map(|member| member.raft_id).collect());
        let open = self.state.engine.incoming_loads.needed_from();
        // A repaired database is ahead of entries that the applier still reads from the log.
        if open.is_some_and(|before| before < marker.begun) || self.state.health.is_outvoted() {
            return Ok(());
        }
        // The loads are closed, so the applied index is at or after their last entry.
        let earlier = seen.take().filter(|(seen, _)| *seen == marker);
        let end = earlier.map_or(self.state.progress.applied().index, |(_, end)| end);
        *seen = Some((marker.clone(), end));
        let Some(purged) = self.replication.log.state().purged.filter(|purged| purged.index >= end)
        else {
            // Another load may have begun before that end, and keeps its entries.
            if !self.has_only(&marker.holders) && open.is_none_or(|before| before >= end) {
                self.replication.consensus.snapshot(end).await?;
                self.replication.consensus.purge(end).await?;
            }
            return Ok(());
        };
        let failed = |error: io::Error| Error::internal(error.to_string());
        // Repeating the last purge waits until that purge is durable.
        wait(|done| self.replication.log.purge(purged, done)).await.map_err(failed)?;
        let incoming_loads = Arc::clone(&self.state.engine.incoming_loads);
        blocking(move || incoming_loads.unlogged.forget(&marker).map_err(failed)).await
    }
}
