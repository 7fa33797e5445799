//! Which links to the other members work, and what follows from that for leadership.
//!
//! Heartbeats are small and have a connection of their own, so they can arrive while log entries
//! and forwarded requests do not. A *link* is one lane to one member. It is good unless `probe` has
//! found it broken.
//!
//! # Rules
//! 1. A voter *lacks a majority* if it cannot send entries to enough voters that store them. It
//!    then reports that it is unfit, so that no leader transfers leadership to it.
//! 2. A leader that lacks a majority falls silent for a short time, so that the others can elect a
//!    leader (`leadership::link_watch`). It cannot transfer leadership instead: openraft refuses a
//!    target that lacks the last entry, and the leader may be unable to reach the only capable voter.
//! 3. A candidate proves its links before it starts an election (`candidacy`). So the deposed leader
//!    does not win again with its longer log.
//! 4. A node is not ready while its work needs a broken link (`api/node/readiness.rs`).
//!
//! Links affect only which node leads and when. Raft's safety does not depend on them.

mod candidacy;
mod probe;
mod report;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use openraft::{RaftMetrics, rt::WatchReceiver as _, type_config::alias::WatchReceiverOf};
use rq_health::links::{BrokenLink, Cause, Traffic};
use rq_sync::lock;
use rq_transport::Network;
use tokio::{sync::Notify, time::Instant};

pub(crate) use self::report::{BrokenLinkMessage, Report};
use super::{Peer, TypeConfig, latency::Latencies};
use crate::base::identity::LocalIdentity;

/// A link to a member that has announced its shutdown fails its first probe within this time.
const SHUTDOWN_WINDOW: Duration = Duration::from_secs(15);

/// The links of this node, and what the other members report about theirs.
pub(crate) struct Links {
    network: Arc<dyn Network>,
    identity: Arc<LocalIdentity>,
    latencies: Arc<Latencies>,
    election_timeout: Duration,
    /// The source of the membership; set once Raft runs.
    pub(super) metrics: OnceLock<WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>>,
    /// The links that are being probed, by Raft ID, and the failure of each broken one.
    probed: Mutex<BTreeMap<(u64, Traffic), Option<Failure>>>,
    /// The last report of each member that responds, by node ID.
    reports: Mutex<BTreeMap<String, Report>>,
    /// The broken links that a leader has reported last. Only a leader probes the read replicas.
    broken_for_leader: Mutex<Vec<BrokenLinkMessage>>,
    /// When each member announced its shutdown, by Raft ID, until that member responds again.
    shutdowns: Mutex<BTreeMap<u64, Instant>>,
    /// The term in which this leader sends no appends, and until when.
    silence: Mutex<Option<(u64, Instant)>>,
    grants: Mutex<candidacy::Grants>,
    /// A candidate's recent probes, by Raft ID.
    proofs: Mutex<BTreeMap<u64, candidacy::Proof>>,
    /// Notified when a link breaks or works again.
    pub(crate) changed: Notify,
}

/// A link that this node probes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Target {
    raft_id: u64,
    traffic: Traffic,
    name: String,
    raft_addr: String,
}

/// Why a link is broken.
#[derive(Clone, Debug)]
struct Failure {
    cause: Cause,
    error: String,
    /// When the link stopped working, which is earlier than when that was certain.
    since: Instant,
}

/// A member to which a link is broken.
pub(crate) struct UnreachableMember {
    pub(crate) node_id: String,
    /// For how long the link has not worked.
    pub(crate) time: Duration,
    /// Whether the member had just announced its shutdown then.
    pub(crate) has_shut_down: bool,
}

impl Target {
    fn new(raft_id: u64, peer: &Peer, traffic: Traffic) -> Self {
        Self { raft_id, traffic, name: peer.name.clone(), raft_addr: peer.raft_addr.clone() }
    }
}

impl Links {
    pub(super) fn new(
        network: Arc<dyn Network>,
        identity: Arc<LocalIdentity>,
        latencies: Arc<Latencies>,
        election_timeout: Duration,
    ) -> Self {
        Self {
            network,
            identity,
            latencies,
            election_timeout,
            metrics: OnceLock::new(),
            probed: Mutex::default(),
            reports: Mutex::default(),
            broken_for_leader: Mutex::default(),
            shutdowns: Mutex::default(),
            silence: Mutex::default(),
            grants: Mutex::default(),
            proofs: Mutex::default(),
            changed: Notify::new(),
        }
    }

    /// The links that this node needs now, or would need as the leader. A leader without a lease
    /// still counts, so that what is known about its links survives a silence.
    pub(crate) fn targets(&self) -> BTreeSet<Target> {
        let mut targets = BTreeSet::new();
        let Some(metrics) = self.metrics.get() else { return targets };
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let is_voter = |raft_id| membership.voter_ids().any(|voter| voter == raft_id);
        let own = self.identity.raft_id;

        for (&raft_id, peer) in membership.nodes().filter(|(raft_id, _)| **raft_id != own) {
            if metrics.state.is_leader() || (is_voter(own) && is_voter(raft_id)) {
                targets.insert(Target::new(raft_id, peer, Traffic::Entries));
            }
            if metrics.current_leader == Some(raft_id) {
                targets.insert(Target::new(raft_id, peer, Traffic::Requests));
            }
        }
        targets
    }

    /// The sets of voters of which each needs a majority: two while the voters change, else one.
    fn voter_sets(&self) -> Vec<BTreeSet<u64>> {
        let Some(metrics) = self.metrics.get() else { return Vec::new() };
        metrics.borrow_watched().membership_config.membership().get_joint_config().clone()
    }

    /// Whether this node and the voters for which `is_reached` returns true are a majority.
    fn is_majority(&self, is_reached: impl Fn(u64) -> bool) -> bool {
        self.voter_sets().iter().all(|voters| {
            let reached = voters
                .iter()
                .filter(|voter| **voter == self.identity.raft_id || is_reached(**voter));
            reached.count() > voters.len() / 2
        })
    }

    /// Whether this node is a voter that could commit nothing as the leader (rule 1).
    pub(crate) fn lacks_majority(&self) -> bool {
        let is_voter =
            self.voter_sets().iter().any(|voters| voters.contains(&self.identity.raft_id));
        let log_hangs = |voter| {
            lock(&self.reports).values().any(|report| report.raft_id == voter && report.log_hangs)
        };
        is_voter && !self.is_majority(|voter| self.carries_entries(voter) && !log_hangs(voter))
    }

    /// Whether the link that carries log entries to this member is good.
    pub(crate) fn carries_entries(&self, raft_id: u64) -> bool {
        self.broken_link(raft_id, Traffic::Entries).is_none()
    }

    /// Describes a link of this node, if it is broken.
    pub(crate) fn broken_link(&self, raft_id: u64, traffic: Traffic) -> Option<BrokenLink> {
        let Failure { cause, error, .. } = lock(&self.probed).get(&(raft_id, traffic))?.clone()?;
        Some(BrokenLink { to: self.name_of(raft_id)?, traffic, cause, error: Some(error) })
    }

    fn name_of(&self, raft_id: u64) -> Option<String> {
        let metrics = self.metrics.get()?.borrow_watched();
        Some(metrics.membership_config.membership().get_node(&raft_id)?.name.clone())
    }

    /// The node ID and the traffic of each link that this node probes, and whether it is broken.
    pub(crate) fn states(&self) -> Vec<(String, Traffic, bool)> {
        let probed = lock(&self.probed).clone().into_iter();
        let states = probed.filter_map(|((raft_id, traffic), failure)| {
            Some((self.name_of(raft_id)?, traffic, failure.is_some()))
        });
        states.collect()
    }

    /// The members to which a link of this node is broken.
    pub(crate) fn unreachable_members(&self) -> Vec<UnreachableMember> {
        let mut earliest = BTreeMap::new();
        for (&(raft_id, _), failure) in lock(&self.probed).iter() {
            if let Some(Failure { since, .. }) = *failure {
                let known = earliest.entry(raft_id).or_insert(since);
                *known = since.min(*known);
            }
        }

        let members = earliest.into_iter().filter_map(|(raft_id, since)| {
            let announced = lock(&self.shutdowns).get(&raft_id).copied();
            let has_shut_down =
                announced.is_some_and(|at| at.max(since) - at.min(since) < SHUTDOWN_WINDOW);
            let node_id = self.name_of(raft_id)?;
            Some(UnreachableMember { node_id, time: since.elapsed(), has_shut_down })
        });
        members.collect()
    }

    /// Records that a member has announced its shutdown.
    pub(crate) fn record_shutdown(&self, raft_id: u64) {
        if self.name_of(raft_id).is_some() {
            lock(&self.shutdowns).insert(raft_id, Instant::now());
        }
    }

    /// The broken links of this node, for its metadata.
    pub(crate) fn messages(&self) -> Vec<BrokenLinkMessage> {
        let probed = lock(&self.probed);
        let broken = probed.iter().filter_map(|(&(raft_id, traffic), failure)| {
            Some(BrokenLinkMessage::new(raft_id, traffic, failure.as_ref()?.cause))
        });
        broken.collect()
    }

    /// The broken links of this node, and of the members that have reported theirs.
    pub(crate) fn of_cluster(&self) -> rq_health::links::Links {
        let own = self.messages().into_iter();
        let own = own.filter_map(|link| self.broken_link(link.to, link.traffic()));
        let mut all = BTreeMap::from([(self.identity.name.clone(), own.collect())]);

        let reported: Vec<_> = lock(&self.reports)
            .values()
            .map(|report| (report.raft_id, report.broken_links.clone()))
            .collect();
        for (raft_id, links) in reported {
            let Some(name) = self.name_of(raft_id) else { continue };
            let links = links.iter().filter_map(|link| Some(link.named(self.name_of(link.to)?)));
            all.insert(name, links.collect());
        }
        rq_health::links::Links(all)
    }

    /// Records the report of a member, or that the member has not responded.
    pub(crate) fn record_report(&self, node_id: &str, report: Option<Report>) {
        let mut reports = lock(&self.reports);
        let Some(report) = report else {
            reports.remove(node_id);
            return;
        };
        if report.leads {
            lock(&self.broken_for_leader).clone_from(&report.broken_links);
        }
        reports.insert(node_id.to_owned(), report);
    }

    /// Forgets the reports of the members for which `keep` returns false.
    pub(crate) fn retain_reports(&self, keep: impl Fn(&str) -> bool) {
        lock(&self.reports).retain(|node_id, _| keep(node_id));
    }

    /// Whether a member has reported that it cannot lead; `None` if it does not respond.
    pub(crate) fn cannot_lead(&self, raft_id: u64) -> Option<bool> {
        let reports = lock(&self.reports);
        Some(reports.values().find(|report| report.raft_id == raft_id)?.cannot_lead)
    }

    /// Whether a silence of this leader could lead to a better one: its heartbeats reach a voter,
    /// and some voter may be able to lead.
    pub(crate) fn may_be_replaced(&self) -> bool {
        let others = self.voter_sets().into_iter().flatten();
        let others = others.filter(|voter| *voter != self.identity.raft_id);
        let reports: Vec<_> = others.map(|voter| self.cannot_lead(voter)).collect();
        has_successor(&reports, self.is_majority(|voter| self.carries_entries(voter)))
    }

    /// The term in which Raft regards this node as the leader, with or without a lease.
    pub(crate) fn leading_term(&self) -> Option<u64> {
        let metrics = self.metrics.get()?.borrow_watched();
        metrics.state.is_leader().then_some(metrics.current_term)
    }

    /// Sets the term in which this leader is silent, and until when (rule 2).
    pub(crate) fn set_silence(&self, silence: Option<(u64, Instant)>) {
        *lock(&self.silence) = silence;
    }

    /// Whether the leader of this term must send no append now, not even a heartbeat.
    pub(crate) fn is_silent(&self, term: u64) -> bool {
        lock(&self.silence).is_some_and(|(silent, until)| silent == term && Instant::now() < until)
    }
}

/// Whether another voter may be able to lead. `cannot_lead` has the report of each other voter, or
/// `None` if that voter does not respond.
fn has_successor(cannot_lead: &[Option<bool>], leader_reaches_majority: bool) -> bool {
    // Only hung disks take the majority away, so a voter that does not respond is probably down.
    if leader_reaches_majority {
        return cannot_lead.contains(&Some(false));
    }
    cannot_lead.iter().any(Option::is_some)
        && cannot_lead.iter().any(|report| *report != Some(true))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_that_needs_a_hung_follower_yields_only_to_a_voter_that_responds() {
        let hung = Some(true);
        assert!(!has_successor(&[hung, None], true));
        assert!(has_successor(&[hung, Some(false), Some(false), None], true));
        assert!(has_successor(&[hung, None], false));
    }
}
