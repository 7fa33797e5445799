//! Ranks the voters, and decides whether the leader hands over to one. All functions are pure.

use std::cmp::Reverse;

use super::Obstacle;

/// What matters about a voter when a leader is chosen.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Voter {
    pub(super) raft_id: u64,
    pub(super) name: String,
    /// Identifies the voter's process, if the voter has reported that.
    pub(super) process: Option<u64>,
    /// The voter's most severe obstacle.
    pub(super) obstacle: Option<Obstacle>,
    /// Whether the voter has applied nearly all that the leader has.
    pub(super) is_caught_up: bool,
    pub(super) is_drained: bool,
    pub(super) priority: u64,
    /// The term and index of the voter's last log entry.
    pub(super) last_log: (u64, u64),
}

impl Voter {
    /// Whether the voter would win an election, and could then work as the leader.
    pub(super) fn can_be_elected(&self) -> bool {
        self.obstacle.is_none_or(|it| it.is_lack_of_space() || it == Obstacle::NoReport)
    }

    /// Orders the voters as successors. The best has the greatest rank.
    pub(super) fn rank(&self) -> impl Ord + use<> {
        (
            self.can_be_elected(),
            Reverse(self.obstacle),
            self.is_caught_up,
            !self.is_drained,
            self.priority,
            self.last_log,
            self.raft_id,
        )
    }

    /// Whether nothing speaks against the voter, so that its priority counts.
    pub(super) fn is_flawless(&self) -> bool {
        self.obstacle.is_none() && self.is_caught_up && !self.is_drained
    }
}

/// The best successor among `voters`.
pub(super) fn best<'a>(voters: impl IntoIterator<Item = &'a Voter>) -> Option<&'a Voter> {
    voters.into_iter().max_by_key(|voter| voter.rank())
}

/// The successor of a leader with this obstacle, even if it lags.
///
/// The disks of a cluster tend to fill up together, so leadership stays where it is unless another
/// voter is better off.
pub(super) fn after_obstacle(obstacle: Obstacle, others: &[Voter]) -> Option<&Voter> {
    best(others.iter().filter(|voter| {
        // A drained voter would return the leadership to a leader that only lacks space.
        let would_return = voter.is_drained && obstacle.is_lack_of_space();
        voter.can_be_elected() && voter.obstacle < Some(obstacle) && !would_return
    }))
}

/// The successor of a drained leader, once it has caught up. It may lack space, because a majority
/// without the leader would then refuse writes anyway.
pub(super) fn after_drain(others: &[Voter]) -> Option<&Voter> {
    best(others.iter().filter(|voter| !voter.is_drained))
        .filter(|voter| voter.can_be_elected() && voter.is_caught_up)
}

/// The voter that is preferred to a leader with this priority.
pub(super) fn with_higher_priority(priority: u64, others: &[Voter]) -> Option<&Voter> {
    best(others).filter(|voter| voter.is_flawless() && voter.priority > priority)
}

#[cfg(test)]
mod tests;
