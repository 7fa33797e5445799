//! Skips an entry that fails on every member, so that no statement stops a cluster.
//!
//! A node cannot tell a bad entry from a bad disk, but the members together can. No entry may be both skipped and
//! applied, because an applied entry may have been acknowledged. The protocol needs neither a leader nor a log entry:
//! a parked node polls the others.
//!
//! 1. A node *parks* on an entry after [`rq_sqlite::ApplyError::Persistent`] or three crashes. It stops applying, and
//!    keeps voting. I/O errors, full disks and failed allocations are retried instead.
//! 2. The *deciders* of an entry are the members at that entry, by Raft ID, read replicas included. A node skips the
//!    entry once every decider has *promised*, or any node has skipped it. A majority would not do, nor would the
//!    current members: the one that is missing may have applied the entry.
//! 3. A skip is durable, and snapshots and repairs carry it; otherwise their receiver would report the entry as
//!    applied. The log is unchanged, so an entry in the log proves nothing: only a node's own outcome acknowledges a
//!    request. Each request of a skipped entry gets an error, and is not sent again.
//! 4. A node that has promised, or is not a decider, runs the entry only after another node has applied it. Otherwise
//!    a joining or removed node could apply what the deciders skip. If the entry still fails, the node is repaired
//!    from a majority of the voters.
//! 5. A promise is durable, and says that the node has never applied the entry. After a power cut the database cannot
//!    show that, so a node promises only above its fence (`parking/fence.rs`). Nobody promises for a membership, a step
//!    of a load, a half-finished VACUUM, or an entry older than rules 5.
//!
//! A user can begin the same protocol for an entry that takes too long (`cancelling`).
//!
//! The operator is needed if a decider leaves, loses its disk or reboots before it has promised. An orderly restart
//! makes a node that has not promised try again. `testing/scenarios/scripted/skips.rs` tests each rule.

mod decision;

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::{Stream, StreamExt as _};
use rq_sql::sqlite_messages::is_corruption;
use rq_sqlite::Writer;
use rq_text::recover::RecoverCommand;
use tokio::time::{Instant, sleep, timeout};

use self::decision::{Report, Reports, SkipDecision, decide};
use crate::{
    base::observe::status::Explanation,
    control::{consistency::Checks, upgrading},
    replication::{
        raft::membership::{self, ListedMember},
        rpc::forward::Router,
    },
    state_machine::{
        health::Stall,
        parking::{Obstacle, ParkedEntry, Parking, Skippable},
    },
};

/// The pause between two polls grows from the first to the second duration.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(10);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(500);
const CANCEL_POLL_INTERVAL_MAX: Duration = Duration::from_millis(100);
/// A node reports a stall only after this time. Until then writes wait and the leader stays, since the other members
/// usually fail within moments.
const GRACE: Duration = Duration::from_secs(1);
/// How often a node without a fence checks whether there is a leader.
const FENCE_INTERVAL: Duration = Duration::from_millis(50);

fn running(node: &Weak<Checks>) -> Option<Arc<Checks>> {
    node.upgrade().filter(|node| {
        !node.state.health.is_stopping() && node.state.health.stop_reason().is_none()
    })
}

/// Sets the fence to a read index, as soon as there is a leader.
pub(crate) async fn obtain_fence(node: Weak<Checks>, router: Weak<Router>) {
    loop {
        let Some(node) = running(&node).filter(|node| node.state.engine.parking.fence.is_awaited())
        else {
            return;
        };
        if let Some(router) =
            router.upgrade().filter(|_| node.replication.consensus.leader().is_some())
            && let Ok(index) = router.read_index().await
        {
            let fence = Arc::clone(&node.state.engine.parking.fence);
            node.state.engine.applier.borrow_writer(move |_| fence.set(index)).await;
        }
        drop(node);
        sleep(FENCE_INTERVAL).await;
    }
}

/// Resolves the entries at which the applier parks, until the node stops.
pub(crate) async fn watch(node: Weak<Checks>) {
    let Some(has_parked) = running(&node).map(|it| Arc::clone(&it.state.engine.parking.has_parked))
    else {
        return;
    };
    let mut current: Option<Case> = None;
    while let Some(node) = running(&node) {
        let mut pause = POLL_INTERVAL_MAX;
        current = node.state.engine.parking.parked().map(|parked| match current.take() {
            Some(case) if case.parked == parked => case,
            _ => Case::new(parked),
        });
        if let Some(case) = &mut current {
            if let Obstacle::OtherSqlite(version) = case.parked.obstacle {
                Box::pin(upgrading::advance(&node, &case.parked, version)).await;
            } else if let Err(error) = case.advance(&node).await {
                node.base.log_limit.warn(
                    "store",
                    &format!("entry {} is still not applied: {error}", case.parked.index),
                );
                case.report_stall(&node, Explanation::new(error)).await;
            }
            let is_cancel = case.parked.obstacle == Obstacle::Cancelled;
            let pause_max = if is_cancel { CANCEL_POLL_INTERVAL_MAX } else { POLL_INTERVAL_MAX };
            pause = case.since.elapsed().clamp(POLL_INTERVAL_MIN, pause_max);
        }
        drop(node);
        drop(timeout(pause, has_parked.notified()).await);
    }
}

/// Skips the entry at which this node is parked, without the missing promises. The other nodes follow by rule 2.
///
/// # Errors
/// The reason why the entry was not skipped.
pub(crate) async fn force(node: &Checks, index: u64) -> Result<(), String> {
    let name = &node.base.identity.name;
    let case = match node.state.engine.parking.parked() {
        Some(parked) if parked.index == index => Case::new(parked),
        _ if node.state.engine.parking.is_skipped(index) => return Ok(()),
        _ => return Err(format!("node {name} is not stopped at entry {index}; see rqctl status")),
    };
    if case.parked.skippable == Skippable::Never
        || matches!(case.parked.obstacle, Obstacle::FailedAlone(_))
    {
        return Err(format!(
            "entry {index} cannot be skipped: node {name} needs a repair; see rqctl status"
        ));
    }
    for (id, Report { applied_index, parking }) in case.poll(node).collect::<Vec<_>>().await {
        if parking.parked != Some(index) && !parking.skipped.contains(&index) {
            let other = case.name_of(node, id);
            return Err(if applied_index >= index {
                format!("node {other} has applied entry {index}; see rqctl status")
            } else {
                format!("node {other} may still apply entry {index}: try again, or stop that node")
            });
        }
    }
    tracing::warn!(component = "store", "skipping entry {index} at the operator's request");
    case.carry_out(node, SkipDecision::Skip).await?;
    if node.state.engine.parking.is_skipped(index) {
        Ok(())
    } else {
        Err(format!("another node has just applied entry {index}; see rqctl status"))
    }
}

/// What is known about the entry at which this node is parked.
struct Case {
    parked: ParkedEntry,
    deciders: Vec<ListedMember>,
    reports: Reports,
    since: Instant,
}

impl Case {
    fn new(parked: ParkedEntry) -> Self {
        let deciders = membership::list(&parked.membership).unwrap_or_default();
        Self { parked, deciders, reports: Reports::new(), since: Instant::now() }
    }

    /// Promises if possible, polls the other nodes once, and acts as soon as their reports are enough.
    async fn advance(&mut self, node: &Checks) -> Result<(), String> {
        self.while_parked(node, |parking, _| parking.promise()).await?;
        let own = Report { applied_index: 0, parking: node.state.engine.parking.report() };
        self.reports.insert(node.base.identity.raft_id, own);
        let deciders: Vec<u64> = self.deciders.iter().map(|it| it.raft_id).collect();
        let voters: Vec<u64> = node
            .replication
            .consensus
            .members()
            .iter()
            .filter(|it| it.voter)
            .map(|it| it.raft_id)
            .collect();
        let index = self.parked.index;
        let is_cancel = self.parked.obstacle == Obstacle::Cancelled;
        if is_cancel {
            // The decider that was still running may have failed since the last poll.
            self.reports.retain(|_, report| report.parking.promised.contains(&index));
        }
        let mut responses = self.poll(node);
        loop {
            if let Some(decision) = decide(&self.parked, &deciders, &voters, &self.reports) {
                let result = self.carry_out(node, decision).await;
                // If a repair fails, its source may be gone.
                self.reports.clear();
                return result;
            }
            let Some((id, report)) = responses.next().await else { break };
            self.reports.insert(id, report);
        }
        let is_running =
            |id| self.reports.get(id).is_some_and(|report| report.parking.parked.is_none());
        if is_cancel && deciders.iter().any(is_running) {
            // That decider will promise or finish, so nothing is wrong.
            let health = Arc::clone(&node.state.health);
            let clear_stall = move |_: &Parking, _: &mut Writer| {
                health.set_apply_stalled(None);
                Ok(())
            };
            self.while_parked(node, clear_stall).await?;
        } else if self.since.elapsed() >= GRACE {
            self.report_stall(node, self.advice(node)).await;
        }
        Ok(())
    }

    /// Requests the reports of the deciders and of the current members.
    fn poll<'a>(&self, node: &'a Checks) -> impl Stream<Item = (u64, Report)> + Unpin + use<'a> {
        upgrading::poll(node, &self.parked).filter_map(|polled| {
            let report = polled.report.map(|it| Report {
                applied_index: it.applied_index,
                parking: *it.parking.unwrap_or_default(),
            });
            std::future::ready(report.map(|report| (polled.raft_id, report)))
        })
    }

    async fn carry_out(&self, node: &Checks, decision: SkipDecision) -> Result<(), String> {
        let index = self.parked.index;
        let mut cancelled = node.state.engine.parking.report().cancelled;
        cancelled.extend(self.reports.values().flat_map(|report| &report.parking.cancelled));
        match decision {
            SkipDecision::Skip => {
                self.while_parked(node, move |parking, writer| {
                    parking.skip(writer, &[index], &cancelled)
                })
                .await?;
                // A single node may have a bad disk, and a mount may have committed damaged pages to all nodes.
                if let Obstacle::Failed(failure) = &self.parked.obstacle
                    && (self.deciders.len() == 1 || is_corruption(failure))
                {
                    node.state.health.set_possible_damage(Some((index, failure.clone())));
                }
            }
            SkipDecision::Follow { confirmed, mut skipped } => {
                skipped.retain(|skipped| *skipped > index);
                let follow = move |parking: &Parking, writer: &mut Writer| {
                    parking.skip(writer, &skipped, &cancelled)?;
                    parking.confirm(confirmed)
                };
                self.while_parked(node, follow).await?;
            }
            SkipDecision::Repair(id) => {
                self.report_stall(
                    node,
                    Explanation::new("most voters have applied it, so this node is being repaired"),
                )
                .await;
                let source =
                    node.replication.consensus.members().into_iter().find(|it| it.raft_id == id);
                return Box::pin(node.repair(&source.ok_or("the membership has changed")?)).await;
            }
        }
        node.state.engine.applier.resume();
        Ok(())
    }

    /// Runs `change` on the applier's thread, unless the applier has continued.
    async fn while_parked(
        &self,
        node: &Checks,
        change: impl FnOnce(&Parking, &mut Writer) -> Result<(), String> + Send + 'static,
    ) -> Result<(), String> {
        let parking = Arc::clone(&node.state.engine.parking);
        let expected = Some(self.parked.clone());
        let work = move |writer: &mut Writer| {
            if parking.parked() == expected { change(&parking, writer) } else { Ok(()) }
        };
        node.state.engine.applier.borrow_writer(work).await.ok_or("the applier has stopped")?
    }

    /// Refuses writes, and shows the failure and `advice` in the status, until the applier continues.
    async fn report_stall(&self, node: &Checks, advice: Explanation) {
        let Explanation { text: advice, remedy } = advice;
        let reason = match &self.parked.obstacle {
            Obstacle::OtherSqlite(_) => return,
            Obstacle::Cancelled => format!("a cancel of that write is unfinished; {advice}"),
            Obstacle::NotDecider => format!("this node was not a member at that entry; {advice}"),
            Obstacle::Failed(failure) | Obstacle::FailedAlone(failure) => {
                format!("{failure}; {advice}")
            }
        };
        let stall = Stall { index: self.parked.index, reason, remedy, disk_full: false };
        let health = Arc::clone(&node.state.health);
        let show = move |_: &Parking, _: &mut Writer| {
            health.set_apply_stalled(Some(stall));
            Ok(())
        };
        // This fails only if the node is stopping.
        drop(self.while_parked(node, show).await);
    }

    /// What the operator can do about an entry that is not decided.
    fn advice(&self, node: &Checks) -> Explanation {
        let ParkedEntry { index, obstacle, skippable, .. } = &self.parked;
        if let Some((id, _)) = self.reports.iter().find(|(_, it)| it.applied_index >= *index) {
            let name = self.name_of(node, *id);
            return Explanation::with_remedy(
                &format!("node {name} has applied it, but most voters have not"),
                format!("To give all nodes its database: {}", RecoverCommand::RepairFrom(&name)),
            );
        }
        match (obstacle, skippable) {
            (Obstacle::NotDecider | Obstacle::OtherSqlite(_), _) => {
                return Explanation::new("no reachable node has applied it yet");
            }
            (Obstacle::FailedAlone(_), _) | (_, Skippable::Never) => {
                return Explanation::new(
                    "start a node that has applied it, or restore a backup: rqctl runbook lost-cluster",
                );
            }
            (Obstacle::Failed(_) | Obstacle::Cancelled, _) => {}
        }
        let missing = self.deciders.iter().filter_map(|decider| {
            let name = &decider.peer.name;
            match self.reports.get(&decider.raft_id).map(|it| &it.parking) {
                Some(report) if report.promised.contains(index) => None,
                Some(report) if report.parked == Some(*index) => {
                    Some(format!("node {name} may have applied it before a reboot or an upgrade"))
                }
                Some(_) => Some(format!("node {name} has not failed on it yet")),
                None if *obstacle == Obstacle::Cancelled => Some(format!(
                    "node {name} is unreachable, and may have applied it: start that node"
                )),
                None => Some(format!("node {name} is unreachable")),
            }
        });
        Explanation::with_remedy(
            &missing.collect::<Vec<_>>().join(", "),
            format!(
                "To skip it and lose its writes, even if they were acknowledged: {}",
                RecoverCommand::Skip(*index)
            ),
        )
    }

    fn name_of(&self, node: &Checks, raft_id: u64) -> String {
        let members =
            node.replication.consensus.members().into_iter().map(|it| (it.raft_id, it.peer.name));
        let mut known =
            members.chain(self.deciders.iter().map(|it| (it.raft_id, it.peer.name.clone())));
        known.find(|(id, _)| *id == raft_id).unwrap_or_default().1
    }
}
