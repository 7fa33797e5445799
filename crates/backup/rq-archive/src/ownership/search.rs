//! Searches all histories of a few nodes with a few faults for a violation of the [invariants](super).
//!
//! Each node runs the real [`Participant`]. The uploads and the writes of the head are modelled, and
//! the content of a database is a set of writes, with one bit for each. Time is abstract: the time for
//! an answer passes only while no node that reaches the store has anything to write.

mod world;

use std::collections::{HashMap, VecDeque, hash_map::Entry};

use self::world::{Defect, Fault, Kind, World};
use super::rules::Signs;

/// A violated invariant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Violation {
    Kept,
    Tenure,
    Rival,
    Live,
}

/// The nodes of a search, of which the first is the owner, and what can happen to them.
#[derive(Clone, Copy)]
struct Scenario {
    nodes: &'static [Kind],
    /// Each fault, with the position of its node.
    faults: &'static [(usize, Fault)],
    /// How many faults a history may have.
    budget: u8,
    writes: u8,
    /// The owner is lost before the search begins.
    is_owner_lost: bool,
    /// From every state, a rebuild must be able to get the archive without a further fault.
    needs_successor: bool,
    signs: Signs,
    defect: Option<Defect>,
}

const BASE: Scenario = Scenario {
    nodes: &[Kind::Owner, Kind::Container],
    faults: &[],
    budget: 3,
    writes: 0,
    is_owner_lost: false,
    needs_successor: false,
    signs: Signs::Answers(world::INTERVAL),
    defect: None,
};

const CRASH: Scenario = Scenario {
    faults: &[(1, Fault::Crash), (1, Fault::Cut), (1, Fault::Stop)],
    writes: 2,
    is_owner_lost: true,
    needs_successor: true,
    ..BASE
};
const OVERLAP: Scenario =
    Scenario { faults: &[(0, Fault::Retire)], budget: 1, writes: 2, needs_successor: true, ..BASE };
const CUT_OFF: Scenario = Scenario {
    faults: &[(0, Fault::Cut), (1, Fault::Cut), (1, Fault::Crash), (1, Fault::OverlapEnds)],
    budget: 2,
    writes: 2,
    ..BASE
};
const TWO_REBUILDS: Scenario = Scenario {
    nodes: &[Kind::Owner, Kind::Container, Kind::Container],
    faults: &[(1, Fault::Cut)],
    budget: 1,
    writes: 1,
    ..CRASH
};
const RESTART: Scenario = Scenario {
    faults: &[(0, Fault::Stop), (0, Fault::Crash), (0, Fault::Reboot), (1, Fault::OverlapEnds)],
    budget: 2,
    writes: 1,
    ..BASE
};
const ELECTION: Scenario =
    Scenario { faults: &[(0, Fault::Election), (1, Fault::Crash)], writes: 1, ..BASE };
const OUTAGE: Scenario =
    Scenario { faults: &[(0, Fault::Outage), (1, Fault::OverlapEnds)], budget: 2, ..BASE };
const CRASH_LOOP: Scenario = Scenario {
    faults: &[(0, Fault::Stop), (0, Fault::Reboot), (1, Fault::Crash), (1, Fault::OverlapEnds)],
    ..BASE
};
const TEST_CLUSTER: Scenario = Scenario {
    nodes: &[Kind::Owner, Kind::RebuildWithDisk],
    faults: &[(0, Fault::Stop), (0, Fault::MarkAges), (1, Fault::Crash), (1, Fault::OverlapEnds)],
    budget: 4,
    ..BASE
};
const COPY: Scenario = Scenario {
    nodes: &[Kind::Owner, Kind::Copy],
    faults: &[(0, Fault::Stop), (0, Fault::Reboot), (0, Fault::Cut), (1, Fault::Crash)],
    ..BASE
};
const COPY_AND_REBUILD: Scenario = Scenario {
    nodes: &[Kind::Owner, Kind::Copy, Kind::Container],
    faults: &[(0, Fault::Stop), (0, Fault::Reboot)],
    budget: 1,
    ..BASE
};
const RELEASE: Scenario = Scenario {
    nodes: &[Kind::Owner, Kind::RebuildWithDisk, Kind::Release],
    faults: &[(0, Fault::Crash), (0, Fault::Stop), (1, Fault::OverlapEnds)],
    budget: 2,
    ..BASE
};
const CLAIMANT: Scenario = Scenario {
    nodes: &[Kind::Owner, Kind::Claimant],
    faults: &[(0, Fault::Stop), (0, Fault::Crash), (1, Fault::Crash)],
    ..BASE
};
const SILENT_OWNER: Scenario = Scenario {
    faults: &[(0, Fault::Crash), (1, Fault::Crash)],
    writes: 1,
    signs: Signs::None,
    ..BASE
};
const OWNER_WITH_HEARTBEATS: Scenario = Scenario {
    faults: &[(0, Fault::Crash), (0, Fault::Stop), (0, Fault::Cut), (1, Fault::OverlapEnds)],
    budget: 2,
    writes: 1,
    signs: Signs::Heartbeats(world::INTERVAL),
    ..BASE
};

/// Returns a violation and the steps that lead to it, if there is one.
fn search(scenario: &Scenario) -> Option<(Violation, Vec<String>)> {
    let first = World::new(scenario);
    let mut numbers = HashMap::from([(first.clone(), 0)]);
    let mut queue = VecDeque::from([(first, 0)]);

    // For each state: the step that has reached it first, and all states from which no fault leads to it.
    let mut origins = vec![None];
    let mut predecessors = vec![Vec::new()];
    let mut goals = Vec::new();
    let trace = |origins: &[Option<(usize, world::Label)>], last: usize| {
        let steps = std::iter::successors(origins[last], |(before, _)| origins[*before]);
        let mut steps: Vec<_> = steps.map(|(_, label)| format!("{label:?}")).collect();
        steps.reverse();
        steps
    };

    while let Some((world, number)) = queue.pop_front() {
        if let Some(violation) = world.violation {
            return Some((violation, trace(&origins, number)));
        }
        if world.has_successor() {
            goals.push(number);
        }
        for (label, next) in world.successors(scenario) {
            let next_number = match numbers.entry(next) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(new) => {
                    queue.push_back((new.key().clone(), origins.len()));
                    origins.push(Some((number, label)));
                    predecessors.push(Vec::new());
                    *new.insert(origins.len() - 1)
                }
            };
            if !label.is_fault() {
                predecessors[next_number].push(number);
            }
        }
    }

    let mut reaches_goal = vec![!scenario.needs_successor; origins.len()];
    while let Some(number) = goals.pop() {
        if !std::mem::replace(&mut reaches_goal[number], true) {
            goals.extend(&predecessors[number]);
        }
    }
    let stuck = reaches_goal.iter().position(|reaches| !reaches)?;
    Some((Violation::Live, trace(&origins, stuck)))
}

/// Defines a test for each scenario.
macro_rules! invariants_hold {
    ($($test:ident: $scenario:ident),+ $(,)?) => {
        $(#[test]
        fn $test() {
            assert_eq!(search(&$scenario), None);
        })+
    };
}

invariants_hold! {
    a_successor_follows_a_crash: CRASH,
    containers_may_overlap: OVERLAP,
    an_owner_that_is_cut_off_loses_no_archived_write: CUT_OFF,
    one_of_two_rebuilds_succeeds: TWO_REBUILDS,
    a_restarted_owner_keeps_the_archive: RESTART,
    an_owner_without_a_leader_keeps_the_archive: ELECTION,
    an_outage_of_the_store_is_no_silence: OUTAGE,
    a_test_container_in_a_crash_loop_stays_refused: CRASH_LOOP,
    a_test_cluster_stays_refused_without_the_mark: TEST_CLUSTER,
    a_copy_leaves_the_archive_to_its_original: COPY,
    a_copy_and_a_rebuild_leave_the_archive_to_the_owner: COPY_AND_REBUILD,
    only_a_stopped_owner_is_released: RELEASE,
    a_stored_claim_is_void_against_an_owner_that_answers: CLAIMANT,
    an_owner_without_signs_is_never_taken_for_dead: SILENT_OWNER,
    heartbeats_count_as_answers: OWNER_WITH_HEARTBEATS,
}

#[test]
fn the_search_finds_what_each_precaution_prevents() {
    for (defect, scenario, expected) in [
        (Defect::NoSecondListing, OVERLAP, Violation::Kept),
        (Defect::EarlyStop, OVERLAP, Violation::Kept),
        (Defect::UnconditionalHead, TWO_REBUILDS, Violation::Kept),
        (Defect::DisplacedWrites, CUT_OFF, Violation::Kept),
        (Defect::SilentVoters, ELECTION, Violation::Tenure),
        (Defect::HiddenFailures, OUTAGE, Violation::Tenure),
        (Defect::LastingStop, RESTART, Violation::Tenure),
        (Defect::NoMark, CRASH_LOOP, Violation::Rival),
        (Defect::NoRecord, TEST_CLUSTER, Violation::Rival),
        (Defect::NoStop, OVERLAP, Violation::Live),
    ] {
        let found = search(&Scenario { defect: Some(defect), ..scenario });
        assert_eq!(found.as_ref().map(|found| found.0), Some(expected), "{defect:?}: {found:?}");
    }
}
