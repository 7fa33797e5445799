//! Finds out the obstacles of this node and of the other voters.

use std::time::Duration;

use futures_util::future::join_all;

use super::{Leadership, Obstacle, succession::Voter};
use crate::{
    base::disk_state::DiskState,
    control::probes::Survey,
    replication::{raft::change::RaftMember, rpc::message::Metadata},
    serving::hosting::Hosting,
};

/// A member that has not responded to a heartbeat for this long is unreachable, unless heartbeats are rarer.
const RESPONSE_AGE_MAX: Duration = Duration::from_secs(1);
/// How long a voter may take to report, besides the round trips. Writes may be waiting meanwhile.
const REPORT_TIMEOUT: Duration = Duration::from_millis(400);
/// A voter may lack this many entries, in its log or in its database, because some are in flight.
const LAG_ENTRIES_MAX: u64 = 64;

impl Leadership {
    /// This node's obstacles that can be found without waiting for the disk.
    pub(super) fn own_obstacles(&self) -> impl Iterator<Item = Obstacle> + use<> {
        let health = &self.state.health;
        let consensus = &self.replication.consensus;
        [
            (Obstacle::LowOnSpace, health.disk() == DiskState::Short),
            (Obstacle::OtherSqlite, !consensus.may_lead(self.base.environment.sqlite())),
            (Obstacle::Diverged, health.is_outvoted()),
            (Obstacle::Unwritable, health.disk() == DiskState::Stuck),
            (Obstacle::CutOff, consensus.links.lacks_majority()),
            (Obstacle::Stopped, health.stop_reason().is_some()),
        ]
        .into_iter()
        .filter_map(|(obstacle, applies)| applies.then_some(obstacle))
    }

    /// See [`Metadata::fitness`].
    pub(crate) fn fitness(&self) -> u32 {
        self.own_obstacles().map(Obstacle::fitness).max().unwrap_or(Metadata::FIT)
    }

    /// This node, as the others rank it in an election.
    pub(super) fn own_candidacy(&self) -> Voter {
        let last = self.replication.log.state().last;
        let space = self.serving.hosting.space_report();
        let lacks_space = space.is_some_and(|space| !Hosting::has_space_to_lead(space));
        let obstacles = self.own_obstacles();
        Voter {
            raft_id: self.base.identity.raft_id,
            obstacle: obstacles.chain(lacks_space.then_some(Obstacle::LowOnHostingSpace)).max(),
            is_caught_up: true,
            is_drained: self.is_drained(),
            priority: self.reported_priority(lacks_space),
            last_log: last.map_or((0, 0), |last| (last.term, last.index)),
            ..Voter::default()
        }
    }

    /// See [`Metadata::leader_priority`]. A node that would return the leadership at once must not
    /// attract it.
    pub(crate) fn reported_priority(&self, lacks_hosting_space: bool) -> u64 {
        let may_lead = self.replication.consensus.may_lead(self.base.environment.sqlite());
        if may_lead && !lacks_hosting_space { self.base.options.leader_priority } else { 0 }
    }

    /// The voters except this node.
    pub(super) fn other_voters(&self) -> Vec<RaftMember> {
        let mut members = self.replication.consensus.members();
        members.retain(|member| member.voter && member.raft_id != self.base.identity.raft_id);
        members
    }

    /// On the leader: requests the state of the voters that respond to heartbeats, and rates all.
    pub(super) async fn survey_voters(&self) -> Vec<Voter> {
        let applied = self.state.progress.applied().index;
        let timeout = REPORT_TIMEOUT + self.replication.consensus.round_trips(2);
        let responding = self.other_voters().into_iter().filter(|member| self.responds(member));
        let requests = responding
            .map(|member| async move { self.replication.report_of(&member, timeout).await });
        let reports = join_all(requests).await.into_iter().flatten().collect();
        self.rate_voters(&Survey { reports, applied })
    }

    /// On the leader: rates the other voters by their reports, and by what the leader observes.
    pub(super) fn rate_voters(&self, survey: &Survey) -> Vec<Voter> {
        let links = &self.replication.consensus.links;
        let last_index = self.replication.log.state().last.map_or(0, |last| last.index);

        let rate = |member: RaftMember| {
            let report = survey.reports.iter().find(|report| report.raft_id == member.raft_id);
            let observed = if !links.carries_entries(member.raft_id)
                || (report.is_none() && !self.responds(&member))
            {
                Some(Obstacle::Unreachable)
            } else if member.matched.is_none_or(|matched| matched + LAG_ENTRIES_MAX < last_index) {
                Some(Obstacle::MissingEntries)
            } else {
                None
            };

            let voter = self.rate(member, report);
            Voter {
                obstacle: voter.obstacle.max(observed),
                is_caught_up: report.is_some_and(|report| {
                    report.applied_index.saturating_add(LAG_ENTRIES_MAX) >= survey.applied
                }),
                ..voter
            }
        };
        self.other_voters().into_iter().map(rate).collect()
    }

    /// Rates a voter by its report alone. Only a leader can tell whether the voter has caught up.
    pub(super) fn rate(&self, member: RaftMember, report: Option<&Metadata>) -> Voter {
        // A member that has restarted may not have announced its new version yet.
        let version = member.peer.sqlite_version();
        let has_other_sqlite = !self.replication.consensus.may_lead(version)
            || report.is_some_and(|report| report.sqlite_version() != version);
        let space = report.and_then(|report| report.space);

        let mut obstacle = report.map_or(Some(Obstacle::NoReport), Obstacle::reported_by);
        if has_other_sqlite {
            // Without a report, this must still keep the member from being elected.
            let other =
                if report.is_some() { Obstacle::OtherSqlite } else { Obstacle::Unreachable };
            obstacle = obstacle.max(Some(other));
        } else if space.is_some_and(|space| !Hosting::has_space_to_lead(space)) {
            obstacle = obstacle.max(Some(Obstacle::LowOnHostingSpace));
        }

        Voter {
            raft_id: member.raft_id,
            name: member.peer.name,
            process: report.and_then(|report| report.process),
            obstacle,
            is_caught_up: true,
            is_drained: member.peer.drain.is_some(),
            priority: report.map_or(0, |report| report.leader_priority),
            last_log: report.map_or((0, member.matched.unwrap_or(0)), Metadata::last_log),
        }
    }

    fn responds(&self, member: &RaftMember) -> bool {
        let limit = RESPONSE_AGE_MAX.max(self.replication.consensus.early_election_delay());
        member.since_response.is_some_and(|age| age < limit)
    }
}
