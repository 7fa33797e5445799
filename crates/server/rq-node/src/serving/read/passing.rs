//! Lets linearizable reads pass an entry that takes long to apply.
//!
//! An entry is committed before it runs, so every read index covers it. But a write that no node
//! has applied has been neither acknowledged nor seen, and a read need not see it.
//!
//! 1. Once this node has run an entry for [`PASS_AFTER`], waiting reads share a round that asks the
//!    other nodes for their *reach*. The round must begin after the reads did.
//! 2. If no node has reached the entry, this node's database is as recent as any, and the reads run.
//! 3. A node raises its reach before a commit becomes visible. After a reboot its reach is at least
//!    its fence, because the database may have lost acknowledged entries (`Progress::reach`).
//! 4. The round needs all *deciders*: the members at the entry, even if they have since been
//!    removed. Other nodes pass the entry only after a decider has, or after all deciders have
//!    promised (`control/skipping`). Without a response or a known reach, the reads wait.
//! 5. A confirmed leader that proposed the entry in its current term answers for the members to
//!    which it has not sent the entry (`raft/deliveries.rs`).
//! 6. Once another node has finished, a read outside a transaction is forwarded to that node, which
//!    treats it as any linearizable read. So later entries and their deciders need no rule here.
//! 7. The read lease of a mount uses the same round.
//! 8. Strong reads and the write lock never pass an entry. A client uses those to learn the outcome
//!    of a write that is still running.
//!
//! `testing/scenarios/scripted/long_reads.rs` tests each rule.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tokio::time::sleep;

use super::rounds::Rounds;
use crate::{
    Error, Member,
    base::BaseLayer,
    replication::{
        ReplicationLayer,
        raft::{
            consensus,
            membership::{self, ListedMember},
        },
        rpc::{
            client::unexpected,
            long_entry::{EntryQuery, EntryReport},
            message::{RpcRequest, RpcResponse},
        },
    },
    state_machine::StateLayer,
};

/// How long an entry must have run before reads try to pass it.
const PASS_AFTER: Duration = Duration::from_millis(50);
/// How long a round waits for a response, in addition to the round trips.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The result of a round.
#[derive(Clone, Debug)]
enum RoundResult {
    /// No node had applied the entry when the round began.
    Unapplied,
    /// This member has applied the entry.
    FinishedOn(Member),
    Unknown,
}

/// Finds out whether reads may pass the running entry; see the module documentation.
pub(crate) struct Passing {
    rounds: Rounds<RoundResult>,
    base: Arc<BaseLayer>,
    state: Arc<StateLayer>,
    replication: Arc<ReplicationLayer>,
}

impl Passing {
    pub(crate) fn start(
        base: &Arc<BaseLayer>,
        state: &Arc<StateLayer>,
        replication: &Arc<ReplicationLayer>,
    ) -> Arc<Self> {
        Arc::new_cyclic(|this: &Weak<Self>| {
            let this = Weak::clone(this);
            let rounds = Rounds::start(move || {
                let this = this.upgrade();
                async move { Ok(this.ok_or(Error::ShuttingDown)?.round().await) }
            });
            Self {
                rounds,
                base: Arc::clone(base),
                state: Arc::clone(state),
                replication: Arc::clone(replication),
            }
        })
    }

    /// Waits until this node is known to have every write that was acknowledged or seen before the
    /// call. With `may_forward`, may instead return a member that is ahead. Never returns unless a
    /// long entry runs, so the caller must also wait for its read index.
    pub(crate) async fn wait(&self, may_forward: bool) -> Option<Member> {
        loop {
            let running = self.state.progress.entry_running_for(Duration::ZERO);
            let age = running.map(|(_, age)| age).unwrap_or_default();
            if age < PASS_AFTER {
                sleep(PASS_AFTER - age).await;
                continue;
            }
            let member = match self.rounds.join().await {
                Ok(RoundResult::Unapplied) => None,
                Ok(RoundResult::FinishedOn(member)) if may_forward => Some(member),
                _ => {
                    sleep(PASS_AFTER).await;
                    continue;
                }
            };
            self.base.metrics.reads_beside_writes.add(1);
            return member;
        }
    }

    async fn round(&self) -> RoundResult {
        let Some((entry, _)) = self.state.progress.entry_running_for(Duration::ZERO) else {
            return RoundResult::Unknown;
        };
        let Some(Ok(deciders)) = entry.deciders.as_deref().map(membership::list) else {
            return RoundResult::Unknown;
        };
        let index = entry.index;
        let mut missing: Vec<u64> = deciders.iter().map(|decider| decider.raft_id).collect();
        #[cfg(test)]
        if crate::testing::simulator::pace::omits_rule(4) {
            let members = self.replication.consensus.members();
            missing.retain(|id| members.iter().any(|member| member.raft_id == *id && member.voter));
        }
        let mut responses: FuturesUnordered<_> = deciders
            .iter()
            .map(|decider| async move { (decider, self.request_report(decider, index).await) })
            .collect();
        let mut lacks_promise = false;
        while let Some((decider, response)) = responses.next().await {
            let Ok(report) = response else { continue };
            if report.applied_index >= index && decider.raft_id != self.base.identity.raft_id {
                return RoundResult::FinishedOn(consensus::member(&decider.peer, decider.voter));
            }
            if report.is_before(index) {
                missing.retain(|id| *id != decider.raft_id && !report.members_without.contains(id));
                lacks_promise |= !report.has_promised;
            }
            if missing.is_empty() && lacks_promise {
                return RoundResult::Unapplied;
            }
        }
        RoundResult::Unknown
    }

    /// Asks a decider, which may be this node, how far it has come with an entry.
    pub(crate) async fn request_report(
        &self,
        decider: &ListedMember,
        index: u64,
    ) -> Result<EntryReport, Error> {
        if decider.raft_id == self.base.identity.raft_id {
            return Ok(self.report(index).await);
        }
        self.call(decider, RpcRequest::Reach(EntryQuery { to: decider.raft_id, index }), None).await
    }

    /// Sends another decider a request to which it responds with a report.
    pub(crate) async fn call(
        &self,
        decider: &ListedMember,
        request: RpcRequest,
        credentials: Option<rq_security::Credentials>,
    ) -> Result<EntryReport, Error> {
        let address = self.base.identity.address(decider.raft_id, &decider.peer.raft_addr);
        let timeout = RESPONSE_TIMEOUT + self.replication.consensus.round_trips(4);
        match self.replication.client.call(&address, request, credentials, timeout).await? {
            RpcResponse::Reach(report) => Ok(report),
            other => Err(unexpected(&address, &other)),
        }
    }

    /// Reports how far this node has come with an entry.
    pub(crate) async fn report(&self, index: u64) -> EntryReport {
        let members_without = self.members_without(index).await;
        let (progress, parking) = (&self.state.progress, &self.state.engine.parking);
        let running = progress.entry_running_for(Duration::ZERO);
        EntryReport {
            is_interruptible: running
                .is_some_and(|(entry, _)| entry.index == index && entry.interrupt.is_some()),
            // Read before the reach, because a later promise drops this one.
            has_promised: parking.has_promised(index),
            reach: progress.reach(),
            applied_index: progress.applied().index,
            // Read after the applied index, so that a skipped entry does not appear as applied.
            is_skipped: parking.is_skipped(index),
            members_without,
        }
    }

    /// The members for which this node answers by rule 5.
    async fn members_without(&self, index: u64) -> Vec<u64> {
        let consensus = &self.replication.consensus;
        let (term, applied) = (consensus.term(), self.state.progress.applied());
        // The entries that follow one of the leader's term are its own.
        if !consensus.leads() || applied.term != term || index <= applied.index {
            return Vec::new();
        }
        let members = consensus.deliveries.members_without(index);
        // A later leader could have sent them the entry.
        if members.is_empty() || consensus.confirm().await.is_err() || consensus.term() != term {
            return Vec::new();
        }
        members
    }
}
