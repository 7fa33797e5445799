//! Cancels a running write, by making the members skip its entry.
//!
//! An interrupted node rolls back, parks and promises. Everything else follows from the rules of
//! `skipping`: if any decider has applied the entry, all nodes run it. Safety depends on those rules
//! alone. The steps here only keep a cancel from blocking the cluster:
//!
//! 1. Every decider must respond, run the entry, and be able to promise.
//! 2. All deciders but one are interrupted. If the cancel stops here, that one finishes the entry.
//!    It is the leader if possible, because writes resume when the leader has finished.
//! 3. The last decider is interrupted once all others have promised.
//!
//! `testing/scenarios/scripted/cancels.rs` has the schedules.

use std::time::Duration;

use futures_util::future::try_join_all;
use rq_security::Credentials;
use tokio::time::{Instant, sleep};

use crate::{
    Error,
    replication::{
        raft::membership::{self, ListedMember},
        rpc::{
            long_entry::{EntryQuery, EntryReport},
            message::RpcRequest,
        },
    },
    serving::read::Reads,
    state_machine::current_entry::CurrentEntry,
};

/// The pause between two requests to one decider.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long a decider may be unreachable, or take to begin the entry.
const DECIDER_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a write was not cancelled.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CancelError {
    /// This node is not applying the entry.
    #[error("no such write is running; it may have finished")]
    NotRunning,
    /// The node with this ID has applied the entry, so all nodes will.
    #[error("too late: node {0} has finished the write, so it takes effect on all nodes")]
    TooLate(String),
    /// The write continues, for this reason.
    #[error("the write cannot be cancelled, because {0}")]
    Refused(String),
    /// The last decider may or may not have been interrupted.
    #[error("the outcome of the cancel is unknown, because {0}; see rqctl status")]
    Unknown(String),
}

/// What is awaited from a decider.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    Interruptible,
    Promised,
}

/// One attempt to cancel the entry that this node is applying.
pub(crate) struct Cancel<'a> {
    pub(crate) reads: &'a Reads,
    pub(crate) index: u64,
    pub(crate) credentials: Option<Credentials>,
}

impl Cancel<'_> {
    /// Returns once the entry is certain to be skipped.
    pub(crate) async fn run(&self) -> Result<(), CancelError> {
        let Reads { state, replication, .. } = self.reads;
        let running = running_entry(self.reads, self.index);
        if state.engine.parking.is_skipped(self.index) {
            return Ok(());
        }
        let entry = running.ok_or(CancelError::NotRunning)?;
        if let Some(reason) = entry.cancel_refusal() {
            return Err(CancelError::Refused(reason.to_owned()));
        }
        let membership = entry.deciders.unwrap_or_default();
        let mut deciders = membership::list(&membership).map_err(CancelError::Refused)?;
        self.await_all(&deciders, Goal::Interruptible).await?;

        let leader = replication.consensus.leader_state().leader;
        deciders.sort_by_key(|decider| Some(decider.raft_id) == leader);
        let (last, others) = deciders.split_last().ok_or(CancelError::NotRunning)?;
        self.await_all(others, Goal::Promised).await?;
        match self.await_decider(last, Goal::Promised).await {
            Err(CancelError::Refused(reason)) => Err(CancelError::Unknown(reason)),
            result => result,
        }
    }

    async fn await_all(&self, deciders: &[ListedMember], goal: Goal) -> Result<(), CancelError> {
        let requests = deciders.iter().map(|decider| self.await_decider(decider, goal));
        try_join_all(requests).await.map(drop)
    }

    /// Polls a decider. A running one gets any time, because SQLite cannot interrupt a single step.
    async fn await_decider(&self, decider: &ListedMember, goal: Goal) -> Result<(), CancelError> {
        let name = &decider.peer.name;
        let mut deadline = Instant::now() + DECIDER_TIMEOUT;
        loop {
            let problem = match self.request(decider, goal).await {
                Ok(report) if report.is_skipped => return Ok(()),
                Ok(report) if report.applied_index >= self.index => {
                    return Err(CancelError::TooLate(name.clone()));
                }
                Ok(report) if report.has_promised => return Ok(()),
                Ok(report) if !report.is_before(self.index) => {
                    "is committing it, or may have applied it before a reboot"
                }
                Ok(report) if !report.is_interruptible => "has not begun it yet",
                Ok(_) if goal == Goal::Interruptible => return Ok(()),
                Ok(_) => {
                    deadline = Instant::now() + DECIDER_TIMEOUT;
                    "was still running it when this node stopped"
                }
                Err(Error::Unauthorized(_)) => "does not give this user the permission leader-ops",
                Err(_) => "is unreachable, and every member must agree",
            };
            if Instant::now() >= deadline || self.reads.state.health.is_stopping() {
                return Err(CancelError::Refused(format!("node {name} {problem}")));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn request(&self, decider: &ListedMember, goal: Goal) -> Result<EntryReport, Error> {
        let Reads { passing, base, .. } = self.reads;
        if goal == Goal::Interruptible {
            return passing.request_report(decider, self.index).await;
        }
        if decider.raft_id == base.identity.raft_id {
            return Ok(interrupt(self.reads, self.index).await);
        }
        let request = RpcRequest::Interrupt(EntryQuery { to: decider.raft_id, index: self.index });
        passing.call(decider, request, self.credentials.clone()).await
    }
}

/// Interrupts an entry on this node, unless the node could not promise for it afterwards.
pub(crate) async fn interrupt(reads: &Reads, index: u64) -> EntryReport {
    if let Some(entry) = running_entry(reads, index)
        && entry.cancel_refusal().is_none()
        && reads.state.engine.parking.fence.is_below(index)
        && let Some(interrupt) = &entry.interrupt
    {
        // This request is repeated until the node has promised. Only the first one sees the
        // statement that the user means, because the rollback may change the position.
        if !interrupt.is_cancelled()
            && let Some((command, (request, statement))) =
                entry.command.as_ref().zip(entry.running_string())
        {
            reads.state.engine.applier.attempts().record_cancel(command.tags(), request, statement);
        }
        interrupt.cancel();
    }
    reads.passing.report(index).await
}

fn running_entry(reads: &Reads, index: u64) -> Option<CurrentEntry> {
    let (entry, _) = reads.state.progress.entry_running_for(Duration::ZERO)?;
    (entry.index == index).then_some(entry)
}
