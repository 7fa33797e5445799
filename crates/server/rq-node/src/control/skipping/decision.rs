//! Decides from the reports of the nodes what a parked node does next.

use std::collections::BTreeMap;

use crate::state_machine::parking::{Obstacle, ParkedEntry, ParkingReport};

/// What a node has reported.
#[derive(Clone, Debug, Default)]
pub(super) struct Report {
    pub(super) applied_index: u64,
    pub(super) parking: ParkingReport,
}

/// The last report of each node, by Raft ID. A node that has lost its disk returns with another Raft ID.
pub(super) type Reports = BTreeMap<u64, Report>;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum SkipDecision {
    Skip,
    /// Another node has passed the entries up to `confirmed`, and has applied all but the `skipped` ones.
    Follow {
        confirmed: u64,
        skipped: Vec<u64>,
    },
    /// Fetch the database of the voter with this Raft ID.
    Repair(u64),
}

/// `None` if the reports are not enough.
pub(super) fn decide(
    parked: &ParkedEntry,
    deciders: &[u64],
    voters: &[u64],
    reports: &Reports,
) -> Option<SkipDecision> {
    let index = parked.index;
    if !matches!(parked.obstacle, Obstacle::FailedAlone(_)) {
        let has_promised =
            |id| reports.get(id).is_some_and(|report| report.parking.promised.contains(&index));
        if reports.values().any(|report| report.parking.skipped.contains(&index))
            || (!deciders.is_empty() && deciders.iter().all(has_promised))
        {
            return Some(SkipDecision::Skip);
        }
        let knows = |report: &&Report| {
            (report.parking.skips_known_from..=report.applied_index).contains(&index)
        };
        if let Some(Report { applied_index, parking }) = reports.values().find(knows) {
            return Some(SkipDecision::Follow {
                confirmed: *applied_index,
                skipped: parking.skipped.clone(),
            });
        }
    }
    let has_passed =
        |id: &&u64| reports.get(id).is_some_and(|report| report.applied_index >= index);
    voters.iter().filter(has_passed).nth(voters.len() / 2).copied().map(SkipDecision::Repair)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state_machine::parking::Skippable;

    /// Decides about entry 10 of the members 1 to 3, if each of `nodes` sends this report.
    fn decision(
        obstacle: Obstacle,
        nodes: &[u64],
        applied_index: u64,
        parking: ParkingReport,
    ) -> Option<SkipDecision> {
        let parked = ParkedEntry {
            index: 10,
            obstacle,
            skippable: Skippable::ByPromises,
            membership: Vec::new(),
        };
        let report = Report { applied_index, parking };
        decide(
            &parked,
            &[1, 2, 3],
            &[1, 2, 3],
            &nodes.iter().map(|id| (*id, report.clone())).collect(),
        )
    }

    #[test]
    fn only_the_promises_of_all_deciders_skip_an_entry() {
        let promised = |nodes| {
            decision(
                Obstacle::NotDecider,
                nodes,
                9,
                ParkingReport { promised: vec![10], ..ParkingReport::default() },
            )
        };
        assert_eq!(promised(&[1, 2, 4]), None);
        assert_eq!(promised(&[1, 2, 3]), Some(SkipDecision::Skip));
    }

    #[test]
    fn a_repair_needs_a_majority() {
        let applied = |nodes| {
            decision(Obstacle::FailedAlone(String::new()), nodes, 10, ParkingReport::default())
        };
        assert_eq!(applied(&[2, 4]), None);
        assert_eq!(applied(&[2, 3]), Some(SkipDecision::Repair(3)));
    }

    #[test]
    fn an_entry_whose_outcome_is_forgotten_is_never_run() {
        let forgotten = ParkingReport { skips_known_from: 11, ..ParkingReport::default() };
        assert_eq!(
            decision(Obstacle::NotDecider, &[2, 3], 900, forgotten),
            Some(SkipDecision::Repair(3))
        );
    }
}
