//! Moves leadership to the healthy, caught-up voter with the highest priority.
//!
//! Each node reports its own priority in its metadata, so a restart with another flag changes it, and older versions
//! count as 0. Priorities never delay an election: any voter may win it, and transfers leadership later.
//!
//! Three rules prevent flapping:
//! - Leadership moves only to a strictly higher priority.
//! - The voter must have been healthy in every probe for [`PROBATION`], without a restart.
//! - That time doubles with each transfer that this node makes, until it has made none for [`BACKOFF_RESET`].

use std::time::Duration;

use tokio::time::Instant;

use crate::{
    base::disk_state::DiskState, control::cluster::Membership, replication::rpc::message::Metadata,
};

/// How long a voter must be healthy before leadership is transferred to it.
const PROBATION: Duration = Duration::from_secs(10);
/// The probation after repeated transfers.
const PROBATION_MAX: Duration = Duration::from_secs(320);
/// After this long without a transfer, the probation is short again.
const BACKOFF_RESET: Duration = Duration::from_secs(600);
/// A voter that has applied all but this many committed entries counts as caught up.
const CAUGHT_UP_ENTRIES: u64 = 64;

/// What the leader remembers between two rounds of probes.
#[derive(Debug, Default)]
pub(super) struct Preference {
    /// The process of the preferred voter, and since when it has been preferred.
    preferred: Option<(u64, Instant)>,
    /// The time of the last transfer, and the probation that follows it.
    backoff: Option<(Instant, Duration)>,
}

impl Preference {
    /// Records which process is preferred now, if any, and returns whether to transfer leadership to it.
    fn is_due(&mut self, process: Option<u64>, now: Instant) -> bool {
        let known = self.preferred.filter(|(known, _)| Some(*known) == process);
        self.preferred = known.or(process.map(|process| (process, now)));
        let backoff = self.backoff.filter(|(last, _)| now < *last + BACKOFF_RESET);
        let probation = backoff.map_or(PROBATION, |(_, probation)| probation);
        if self.preferred.is_none_or(|(_, since)| now < since + probation) {
            return false;
        }
        *self = Self { preferred: None, backoff: Some((now, (probation * 2).min(PROBATION_MAX))) };
        true
    }
}

impl Membership {
    /// Transfers leadership if that is due. `reports` are the members' responses to a round of probes, and `committed`
    /// is the commit index before that round.
    pub(super) async fn follow_priority(
        &self,
        preference: &mut Preference,
        reports: &[Metadata],
        committed: u64,
    ) {
        let preferred = self.preferred_voter(reports, committed);
        let is_due = preference.is_due(preferred.and_then(|voter| voter.process), Instant::now());
        let Some(Metadata { name, leader_priority, .. }) = preferred.filter(|_| is_due) else {
            return;
        };
        tracing::info!(
            component = "store",
            "transferring leadership to node {name}: its priority is {leader_priority}, this node's is {}",
            self.base.options.leader_priority
        );
        if let Err(error) = self.step_down_here(Some(name)).await {
            tracing::warn!(component = "store", "the leadership transfer failed: {error}");
        }
    }

    /// The voter that should be the leader instead of this node, if any.
    fn preferred_voter<'a>(&self, reports: &'a [Metadata], committed: u64) -> Option<&'a Metadata> {
        // A transfer would abort a load.
        if !self.replication.consensus.leads()
            || self.state.engine.incoming_loads.needed_from().is_some()
        {
            return None;
        }
        let members = self.replication.consensus.members();
        let is_eligible = |report: &&Metadata| {
            report.leader_priority > self.base.options.leader_priority
                && !self.is_drained(report.raft_id)
                && self.replication.consensus.links.carries_entries(report.raft_id)
                && report.disk_state() == DiskState::Healthy
                && report.applied_index.saturating_add(CAUGHT_UP_ENTRIES) >= committed
                && members.iter().any(|member| member.voter && member.raft_id == report.raft_id)
        };
        reports
            .iter()
            .filter(is_eligible)
            .max_by_key(|report| (report.leader_priority, report.raft_id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which leadership is transferred, if `process` says which process is preferred at each.
    fn transfers(until: u64, process: impl Fn(u64) -> Option<u64>) -> Vec<u64> {
        let (mut preference, begin) = (Preference::default(), Instant::now());
        let is_due = |at: &u64| preference.is_due(process(*at), begin + Duration::from_secs(*at));
        (0..until).filter(is_due).collect()
    }

    #[test]
    fn a_failed_probe_or_a_restart_begins_the_probation_again() {
        assert_eq!(transfers(20, |at| (at != 5).then_some(1)), [16]);
        assert_eq!(transfers(100, |at| Some(at / 8)), Vec::<u64>::new());
    }

    #[test]
    fn repeated_transfers_back_off_until_a_quiet_period() {
        assert_eq!(transfers(1000, |_| Some(1)), [10, 31, 72, 153, 314, 635, 956]);
        assert_eq!(transfers(720, |at| (!(40..700).contains(&at)).then_some(1)), [10, 31, 710]);
    }
}
