//! Keeps the cluster's time zone equal to that of its voters' machines.
//!
//! SQL uses only the zone that the log has recorded, which is UTC at first. A leader whose machine
//! has another zone polls the voters, and records that zone once they all agree ([`is_agreed`]).
//! Until then the recorded zone holds, and no statement fails.
//!
//! The first leader of a new or restarted cluster makes one poll before it serves SQL
//! ([`Writes::awaits_zone`](crate::serving::write::Writes::awaits_zone)).

use std::{
    sync::{Weak, atomic::Ordering},
    time::Duration,
};

use futures_util::future::join_all;
use rq_sqlite::{OLDEST_RULES, Readers};

use crate::{
    Environment,
    control::maintenance::Maintainer,
    replication::rpc::{client::CONTACT_TIMEOUT, message::ZoneReport},
};

/// The interval between two comparisons of the zones.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// The interval while requests may be waiting for the first comparison.
const URGENT_INTERVAL: Duration = Duration::from_millis(20);

/// The cluster's time zone, as one node sees it.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct LocalTimeStatus {
    /// The recorded zone.
    pub zone: rq_sqlite::Zone,
    /// Whether the node's machine has the same offsets in the coming year.
    pub matches_machine: bool,
    /// Whether a statement has used the zone since the node started. While the machine's zone
    /// differs, a use in the schema counts too.
    pub is_used: bool,
}

impl LocalTimeStatus {
    pub(crate) fn of(readers: &Readers, environment: &Environment) -> Self {
        let zone = readers.local_time().zone();
        let now_ms = environment.clock.now_ms();
        Self {
            matches_machine: zone.coming_year(now_ms) == environment.zone.coming_year(now_ms),
            is_used: readers.local_time().is_used(),
            zone,
        }
    }
}

/// What a node tells the others about the zone of its machine; `None` if that is unknown.
pub(crate) fn machine_report(environment: &Environment) -> Option<ZoneReport> {
    (!environment.is_zone_unknown)
        .then(|| ZoneReport::of(&environment.zone, environment.clock.now_ms()))
}

/// Compares the zones until the node stops.
pub(crate) async fn watch(maintainer: Weak<Maintainer>) {
    while let Some(node) = maintainer.upgrade().filter(|node| !node.state.health.is_stopping()) {
        let is_settled = check(&node).await;
        let is_pending = &node.serving.writes.is_zone_pending;
        if is_settled {
            is_pending.store(false, Ordering::Relaxed);
        }
        let interval =
            if is_pending.load(Ordering::Relaxed) { URGENT_INTERVAL } else { CHECK_INTERVAL };
        drop(node);
        tokio::time::sleep(interval).await;
    }
}

/// Records the machine's zone if that is due. Returns whether the cluster has made its first decision.
async fn check(node: &Maintainer) -> bool {
    let environment = &node.base.environment;
    let consensus = &node.replication.consensus;
    let readers = &node.state.engine.readers;
    if readers.local_time().zone() == environment.zone {
        return true;
    }
    let Some(own_report) = machine_report(environment) else { return true };

    let has_other_leader =
        consensus.leader().is_some_and(|leader| leader.id != node.base.identity.name);
    if !has_other_leader && !consensus.leads() {
        return false;
    }

    if !readers.local_time().is_used() {
        // If the schema cannot be read, the next check tries again.
        drop(readers.find_local_time_in_schema());
    }

    // Another leader has decided if the database has applied any command.
    if has_other_leader {
        let state = readers.page_reader().and_then(|mut pages| pages.begin());
        return state.is_ok_and(|snapshot| snapshot.state.rules > OLDEST_RULES);
    }
    // The log may have a zone that this node has not applied yet.
    if node.state.progress.applied().term != consensus.term() {
        return false;
    }

    let reports = poll_voters(node).await;
    let recorded = ZoneReport::of(&readers.local_time().zone(), environment.clock.now_ms());
    if !is_agreed(&recorded, &own_report, &reports) {
        return true;
    }
    let proposed = node.serving.writes.batcher.propose_zone(environment.zone.clone()).await;
    if proposed.is_ok() {
        tracing::info!(component = "store", "SQL now uses the time zone of the voters' machines");
    }
    proposed.is_ok()
}

/// The zones of the other voters, and of the members that will vote once they have caught up.
/// A member that is unreachable, or does not know its zone, has `None`.
async fn poll_voters(node: &Maintainer) -> Vec<Option<ZoneReport>> {
    let identity = &node.base.identity;
    let mut members = node.replication.consensus.members();
    members.retain(|member| {
        (member.voter || !member.peer.replica) && member.raft_id != identity.raft_id
    });
    let requests = members.iter().map(async |member| {
        let address = identity.address(member.raft_id, &member.peer.raft_addr);
        let report = node.replication.client.metadata(&address, CONTACT_TIMEOUT).await.ok()?;
        if report.raft_id == member.raft_id { report.zone } else { None }
    });
    join_all(requests).await
}

/// Whether the zone of the leader's machine, which differs from the recorded one, must replace it.
///
/// The voters must agree on the coming year. If the record agrees on that too, only other years
/// would change, and the voters must agree on those. Otherwise each leader would record its own
/// version of the zone data.
fn is_agreed(recorded: &ZoneReport, leader: &ZoneReport, others: &[Option<ZoneReport>]) -> bool {
    others.iter().all(|other| match other {
        None => false,
        Some(other) if recorded.coming_year == leader.coming_year => other == leader,
        Some(other) => other.coming_year == leader.coming_year,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_zone_changes_only_if_all_voters_agree() {
        let report = |coming_year, all_years| ZoneReport { all_years, coming_year };
        let leader = report(1, 10);
        for (recorded, other, expected) in [
            (report(0, 0), Some(report(1, 10)), true),
            (report(0, 0), Some(report(1, 11)), true),
            (report(0, 0), Some(report(2, 20)), false),
            (report(0, 0), None, false),
            (report(1, 11), Some(report(1, 10)), true),
            (report(1, 11), Some(report(1, 11)), false),
        ] {
            let others = [Some(leader.clone()), other];
            assert_eq!(is_agreed(&recorded, &leader, &others), expected, "{recorded:?} {others:?}");
        }
    }
}
