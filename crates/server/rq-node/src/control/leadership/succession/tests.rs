//! Checks the choice of a successor in all states of three voters.

use super::*;

/// One obstacle of each kind that the rules distinguish.
const OBSTACLES: [Option<Obstacle>; 6] = [
    None,
    Some(Obstacle::LowOnHostingSpace),
    Some(Obstacle::LowOnSpace),
    Some(Obstacle::OtherSqlite),
    Some(Obstacle::Unwritable),
    Some(Obstacle::Unreachable),
];

/// All states of the voter with this Raft ID.
fn states(raft_id: u64) -> Vec<Voter> {
    let mut states = Vec::new();
    for obstacle in OBSTACLES {
        for bits in 0..16 {
            states.push(Voter {
                raft_id,
                obstacle,
                is_caught_up: bits & 1 != 0,
                is_drained: bits & 2 != 0,
                priority: bits & 4,
                last_log: (1, bits & 8),
                ..Voter::default()
            });
        }
    }
    states
}

/// The voter to which `leader` would hand over, in the order in which `transfers` decides.
fn hands_over_to<'a>(leader: &Voter, others: &'a [Voter]) -> Option<&'a Voter> {
    let forced = leader.obstacle.and_then(|obstacle| after_obstacle(obstacle, others));
    if leader.is_drained {
        forced.or_else(|| after_drain(others))
    } else {
        forced.or_else(|| with_higher_priority(leader.priority, others))
    }
}

#[test]
fn a_successor_does_not_hand_over_if_a_better_one_existed() {
    let seconds = states(2);
    let thirds = states(3);
    for leader in states(1) {
        for (second, third) in seconds.iter().flat_map(|it| thirds.iter().map(move |to| (it, to))) {
            let others = [second.clone(), third.clone()];
            let automatic = hands_over_to(&leader, &others);
            let requested = best(&others).filter(|voter| voter.can_be_elected());

            // An automatic transfer is never undone.
            if let Some(successor) = automatic {
                let returns = hands_over_to(successor, std::slice::from_ref(&leader)).is_some();
                assert!(!returns, "{leader:?} gets the leadership back from {successor:?}");
            }

            // Only a drained voter with the better disk passes it to the voter that was not chosen.
            for successor in automatic.into_iter().chain(requested) {
                let rival = if successor == second { third } else { second };
                if hands_over_to(successor, std::slice::from_ref(rival)).is_some() {
                    assert!(
                        successor.is_drained && successor.obstacle < rival.obstacle,
                        "{leader:?} chose {successor:?}, which prefers {rival:?}"
                    );
                }
            }
        }
    }
}

#[test]
fn each_criterion_outweighs_all_later_ones() {
    let plain = Voter { is_caught_up: true, ..Voter::default() };
    let ahead = Voter { last_log: (1, 9), ..plain.clone() };
    let preferred = Voter { priority: 9, ..ahead.clone() };
    let worst_first = [
        Voter { obstacle: Some(Obstacle::Unwritable), ..preferred.clone() },
        Voter { obstacle: Some(Obstacle::LowOnSpace), ..preferred.clone() },
        Voter { is_caught_up: false, ..preferred.clone() },
        Voter { is_drained: true, ..preferred },
        plain.clone(),
        ahead,
        Voter { priority: 1, ..plain },
    ];
    assert!(worst_first.is_sorted_by(|worse, better| worse.rank() < better.rank()));
}

#[test]
fn only_a_forced_transfer_takes_a_voter_that_lags() {
    let lagging = [Voter { priority: 1, ..Voter::default() }];
    assert!(after_obstacle(Obstacle::LowOnSpace, &lagging).is_some());
    assert!(after_drain(&lagging).is_none());
    assert!(with_higher_priority(0, &lagging).is_none());
}

#[test]
fn only_a_leader_that_cannot_work_takes_a_voter_of_unknown_state() {
    let unknown = [Voter { obstacle: Some(Obstacle::NoReport), ..Voter::default() }];
    assert!(after_obstacle(Obstacle::Unwritable, &unknown).is_some());
    assert!(after_obstacle(Obstacle::OtherSqlite, &unknown).is_none());
    assert!(after_obstacle(Obstacle::LowOnSpace, &unknown).is_none());
}
