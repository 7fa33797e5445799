//! The drains that a cluster remembers, and their effect on the quorum.

use jiff::Timestamp;
use rq_api::membership::MembershipStatus;

use crate::{Cluster, Member, Problem, Votes, links::Links};

impl Member {
    /// The membership that this member reports; `None` for rqlite.
    pub fn membership(&self) -> Option<&MembershipStatus> {
        self.details()?.membership.as_ref()
    }
}

impl Cluster {
    /// When a member's drain expires, if the member is drained.
    pub fn drained_until(&self, name: &str) -> Option<Timestamp> {
        let membership =
            self.leader().into_iter().chain(&self.members).find_map(Member::membership)?;
        membership.members.get(name)?.drained_until
    }

    /// Like [`Self::votes`], but drained voters count as unreachable, and so do those that broken
    /// links separate from the others.
    pub fn undrained_votes(&self, without: Option<&str>) -> Votes {
        let leader = self.leader().map(|leader| leader.node.id.as_str());
        let reachable = Links::of(self).connected_voters(&self.available_voters(without), leader);
        Votes { reachable, ..self.votes(without) }
    }
}

/// Reports a drained member.
pub(crate) fn problem(cluster: &Cluster, member: &Member) -> Option<Problem> {
    let id = &member.node.id;
    let until = cluster.drained_until(id)?;
    let resume = rq_text::command_line(&["rqctl", "node", "resume", id]);
    Some(Problem::new(
        format!("node {id} is drained until {until:.0}, and may be stopped at any moment"),
        format!(
            "the drain ends when the node has restarted and caught up; to end it now: {resume}"
        ),
    ))
}
