//! Which version of SQLite leads the cluster, according to the membership; `control/upgrading` has the rules.

use openraft::rt::WatchReceiver as _;

use super::{
    Peer,
    consensus::Consensus,
    membership::{self, ClusterMembership},
};
use crate::base::{compatibility::PREVIOUS_RULES, sqlite_version::SqliteVersion};

impl Consensus {
    /// The only version under which SQL may be proposed; `None` if no version has a majority, so that any may lead.
    pub(crate) fn leading_sqlite(&self) -> Option<SqliteVersion> {
        leading(self.metrics().borrow_watched().membership_config.membership())
    }

    /// Whether a leader with this version may propose SQL.
    pub(crate) fn may_lead(&self, version: SqliteVersion) -> bool {
        self.leading_sqlite().is_none_or(|leading| leading == version)
    }

    /// [`Self::rules`] and [`Self::may_lead`], from one membership.
    pub(crate) fn rules_for(&self, version: SqliteVersion) -> (u32, bool) {
        let metrics = self.metrics().borrow_watched();
        let members = metrics.membership_config.membership();
        (membership::rules(members), leading(members).is_none_or(|leading| leading == version))
    }

    /// The version that the member with this Raft ID has announced.
    pub(crate) fn sqlite_of(&self, raft_id: u64) -> Option<SqliteVersion> {
        let metrics = self.metrics().borrow_watched();
        metrics.membership_config.membership().get_node(&raft_id).map(Peer::sqlite_version)
    }

    /// Whether the leader must hand over, or wait for the upgrade of other members, before it proposes SQL.
    pub(crate) fn is_leader_displaced(&self) -> bool {
        self.leading_sqlite().is_some_and(|leading| self.leader_differs_from(leading))
    }

    /// Whether the leader has announced a version other than this one.
    pub(crate) fn leader_differs_from(&self, version: SqliteVersion) -> bool {
        let leader = self.metrics().borrow_watched().current_leader;
        leader.and_then(|leader| self.sqlite_of(leader)).is_some_and(|leader| leader != version)
    }
}

fn leading(members: &ClusterMembership) -> Option<SqliteVersion> {
    let voters = members.get_joint_config().last()?;

    // A voter that is recorded with an older release can return only after its upgrade.
    let version = |peer: &Peer| SqliteVersion::decode(peer.rules.max(PREVIOUS_RULES), peer.sqlite);
    let versions = voters.iter().filter_map(|id| members.get_node(id)).map(version);
    let has_majority = |version: &SqliteVersion| {
        versions.clone().filter(|other| other == version).count() > voters.len() / 2
    };
    versions.clone().find(has_majority)
}
