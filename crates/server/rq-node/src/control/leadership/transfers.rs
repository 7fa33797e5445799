//! The task that transfers leadership automatically.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use rq_recorder::Cause;
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};

use super::{
    Leadership, Obstacle,
    pacing::{Probation, TransferBackoff},
    succession::{self, Voter},
};

/// How often the leader checks itself for an obstacle.
const OBSTACLE_INTERVAL: Duration = Duration::from_millis(100);
/// The time between two searches for a successor without that obstacle.
const SEARCH_INTERVAL: Duration = Duration::from_millis(500);
/// How long a leader with the wrong SQLite does not hand back to its predecessor, which may be shutting down.
const HAND_BACK_DELAY: Duration = Duration::from_secs(6);
/// How often the leader checks for a drain, and for a voter with a higher priority.
const VOLUNTARY_INTERVAL: Duration = Duration::from_millis(200);
/// The minimum time between two transfers of a drained leader, as each pauses writes.
const DRAIN_PAUSE: Duration = Duration::from_secs(3);

/// Makes the forced and the voluntary transfers. Runs until the node stops.
pub(super) async fn run(leadership: Weak<Leadership>, disk_changed: Arc<Notify>) {
    let mut forced = ForcedTransfers::default();
    let mut voluntary = VoluntaryTransfers::default();
    loop {
        // A forced transfer cancels a voluntary one, wherever that is waiting.
        let due = tokio::select! {
            biased;
            due = forced.next(&leadership, &disk_changed) => due,
            () = voluntary.run(&leadership) => None,
        };
        let Some(((obstacle, successor), node)) = due.zip(running(&leadership)) else { return };
        node.force_transfer(obstacle, &successor).await;
    }
}

fn running(leadership: &Weak<Leadership>) -> Option<Arc<Leadership>> {
    leadership.upgrade().filter(|node| !node.state.health.is_stopping())
}

#[derive(Default)]
struct ForcedTransfers {
    backoff: TransferBackoff,
    /// The Raft ID of the last other leader, and when it was last seen.
    predecessor: Option<(u64, Instant)>,
}

impl ForcedTransfers {
    /// Waits until this node leads despite an obstacle, and has a successor. Returns `None` once
    /// the node stops.
    async fn next(
        &mut self,
        leadership: &Weak<Leadership>,
        disk_changed: &Notify,
    ) -> Option<(Obstacle, Voter)> {
        let mut next_search = Instant::now();
        loop {
            drop(timeout(OBSTACLE_INTERVAL, disk_changed.notified()).await);
            let node = running(leadership)?;

            let now = Instant::now();
            let consensus = &node.replication.consensus;
            let state = consensus.leader_state();
            if !state.leads
                && let Some(leader) = state.leader
            {
                self.predecessor = Some((leader, now));
            }
            if !consensus.leads() || now < next_search || !self.backoff.is_due(now) {
                continue;
            }

            let Some((obstacle, hosting_successors)) = node.obstacle_as_leader() else { continue };
            let mut voters = node.survey_voters().await;
            if obstacle == Obstacle::OtherSqlite
                && let Some((predecessor, seen)) = self.predecessor
                && now < seen + HAND_BACK_DELAY
            {
                voters.retain(|voter| voter.raft_id != predecessor);
            }

            // Hosting has compared the disks already, and names those that are better than this one.
            if !hosting_successors.is_empty() {
                voters.retain(|voter| hosting_successors.contains(&voter.name));
                for voter in &mut voters {
                    voter.obstacle.take_if(|obstacle| *obstacle == Obstacle::LowOnHostingSpace);
                }
            }

            if let Some(successor) = succession::after_obstacle(obstacle, &voters) {
                self.backoff.record(now);
                return Some((obstacle, successor.clone()));
            }
            next_search = now + SEARCH_INTERVAL;
        }
    }
}

#[derive(Default)]
struct VoluntaryTransfers {
    probation: Probation,
    /// The earliest time of the next transfer for a drain.
    next_drain_attempt: Option<Instant>,
}

impl VoluntaryTransfers {
    /// Moves leadership away from a drained node, and to a higher priority, until the node stops.
    async fn run(&mut self, leadership: &Weak<Leadership>) {
        loop {
            sleep(VOLUNTARY_INTERVAL).await;
            let Some(node) = running(leadership) else { return };
            self.leave_drained(&node).await;
            self.follow_priority(&node).await;
        }
    }

    async fn leave_drained(&mut self, node: &Leadership) {
        if node.is_drained()
            && node.replication.consensus.leads()
            && Some(Instant::now()) >= self.next_drain_attempt
            && let Some(successor) = succession::after_drain(&node.survey_voters().await)
        {
            node.volunteer_transfer(successor, Cause::Drained, "this node is drained").await;
            self.next_drain_attempt = Some(Instant::now() + DRAIN_PAUSE);
        }
    }

    /// Decides once for each round of probes.
    async fn follow_priority(&mut self, node: &Leadership) {
        let Some(survey) = node.probes.take_survey() else { return };

        // A transfer would abort a load.
        let may_transfer = node.replication.consensus.leads()
            && node.state.engine.incoming_loads.needed_from().is_none();
        let voters = if may_transfer { node.rate_voters(&survey) } else { Vec::new() };
        let flawless = voters.iter().filter(|voter| voter.is_flawless());
        self.probation.observe(flawless.filter_map(|voter| voter.process), Instant::now());

        let own = node.base.options.leader_priority;
        if let Some(successor) = succession::with_higher_priority(own, &voters)
            && successor.process.is_some_and(|it| self.probation.admit(it, Instant::now()))
        {
            let reason = format!("its priority is {}, this node's is {own}", successor.priority);
            node.volunteer_transfer(successor, Cause::Priority, &reason).await;
        }
    }
}

impl Leadership {
    /// The most severe obstacle that a transfer would solve, and the node IDs to which hosting
    /// restricts the successors, if it does.
    fn obstacle_as_leader(&self) -> Option<(Obstacle, Vec<String>)> {
        // A leader that is cut off falls silent instead (`link_watch`).
        let obstacle = self.own_obstacles().filter(|it| *it < Obstacle::CutOff).max();

        // Hosting takes a lock that a hung disk may hold.
        if let Some(obstacle) = obstacle
            && !obstacle.is_lack_of_space()
        {
            return Some((obstacle, Vec::new()));
        }
        let successors = self.serving.hosting.successors();
        let hosting = (!successors.is_empty()).then_some(Obstacle::LowOnHostingSpace);
        Some((obstacle.or(hosting)?, successors))
    }

    /// The recorded cause of a forced transfer; `None` for the obstacles that force none.
    fn cause_of(&self, obstacle: Obstacle) -> Option<Cause> {
        match obstacle {
            Obstacle::LowOnHostingSpace => Some(Cause::LowOnHostingSpace),
            Obstacle::LowOnSpace => Some(Cause::LowOnSpace),
            Obstacle::OtherSqlite => Some(Cause::OtherSqlite),
            Obstacle::Diverged => Some(Cause::Diverged),
            Obstacle::Unwritable if self.state.health.is_unwritable() => Some(Cause::Unwritable),
            Obstacle::Unwritable => Some(Cause::DiskStalled),
            Obstacle::NoReport
            | Obstacle::MissingEntries
            | Obstacle::CutOff
            | Obstacle::Stopped
            | Obstacle::Unreachable => None,
        }
    }

    async fn force_transfer(&self, obstacle: Obstacle, successor: &Voter) {
        tracing::warn!(
            component = "store",
            "transferring leadership to node {}; this node should not lead: {obstacle}",
            successor.name
        );
        let consensus = &self.replication.consensus;
        let term = consensus.term();
        if let Some(cause) = self.cause_of(obstacle) {
            self.replication.announce_succession(term, cause);
        }
        match consensus.transfer(successor.raft_id).await {
            // With any other obstacle, the entries that were proposed may still complete.
            Ok(()) if matches!(obstacle, Obstacle::Diverged | Obstacle::Unwritable) => {
                consensus.mark_transferred(term);
            }
            Ok(()) => {}
            Err(error) => {
                tracing::warn!(component = "store", "the leadership transfer failed: {error}");
            }
        }
    }

    async fn volunteer_transfer(&self, successor: &Voter, cause: Cause, reason: &str) {
        let name = &successor.name;
        tracing::info!(component = "store", "transferring leadership to node {name}: {reason}");
        if let Err(error) = self.step_down_because(cause, Some(name)).await {
            tracing::warn!(component = "store", "the leadership transfer failed: {error}");
        }
    }
}
