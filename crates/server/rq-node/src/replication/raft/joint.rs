//! Makes every change of voters go through joint consensus.
//!
//! openraft would add or remove one voter in a single entry. That is safe only if each leader commits an entry of its own
//! term first, which the leaders of earlier releases do not ensure.

use std::{convert::Infallible, fmt};

use openraft::{
    ChangeMembers,
    errors::MembershipError,
    membership::{RaftMembership, RaftMembershipEdit},
};

use super::{Peer, membership::ClusterMembership};

/// One entry of a membership change. A change of voters enters joint consensus, and any change of voters after it leaves.
#[derive(Debug)]
pub(crate) struct MembershipStep(pub(super) ChangeMembers<u64, Peer>);

impl RaftMembershipEdit<ClusterMembership> for MembershipStep {
    type Error = Infallible;

    fn apply(
        self,
        current: &ClusterMembership,
        retain: bool,
    ) -> Result<ClusterMembership, MembershipError<u64, Infallible>> {
        let goal = self.0.apply(current, retain)?;
        Ok(match (&current.get_joint_config()[..], &goal.get_joint_config()[..]) {
            // openraft rejects a goal without voters.
            ([old], [new]) if old != new && !new.is_empty() => {
                RaftMembership::joint_with(current, &goal)
            }
            _ => goal,
        })
    }
}

impl fmt::Display for MembershipStep {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}
