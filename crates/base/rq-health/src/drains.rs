//! The drains that a cluster remembers, and their effect on the quorum.

use jiff::Timestamp;
use rq_api::membership::{MembershipStatus, STATUS_KEY};
use serde::Deserialize as _;

use crate::{Cluster, Member, Problem, Votes};

impl Member {
    /// The membership that this member reports; `None` for rqlite and releases before 0.7.0.
    pub fn membership(&self) -> Option<MembershipStatus> {
        MembershipStatus::deserialize(self.state.as_ref().ok()?.document.get(STATUS_KEY)?).ok()
    }
}

impl Cluster {
    /// When a member's drain expires, if the member is drained.
    pub fn drained_until(&self, name: &str) -> Option<Timestamp> {
        let membership =
            self.leader().into_iter().chain(&self.members).find_map(Member::membership)?;
        membership.members.get(name)?.drained_until
    }

    /// Like [`Self::votes`], but drained voters count as unreachable.
    pub fn undrained_votes(&self, without: Option<&str>) -> Votes {
        let available = self.members.iter().filter(|member| {
            member.node.is_voter
                && Some(member.node.id.as_str()) != without
                && self.is_healthy(member)
                && self.drained_until(&member.node.id).is_none()
        });
        Votes { reachable: available.count(), ..self.votes(without) }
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
