//! Remembers the disks of the other voters, and picks those that a majority would need.
//!
//! Followers track the disks too, so that the first write after a failover has the right budget
//! (`serving/write/disk_admission.rs`). A report stays valid for long, because a node's capacity does not
//! change when its database or its WAL grows.

use std::{
    cmp::Reverse,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use rq_sync::lock;

/// What a node reports about its disk, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct DiskReport {
    /// The free space, plus what the database, the WAL and the history take.
    #[prost(uint64, tag = "1")]
    pub(crate) capacity: u64,
    /// The node's `-limit-free-space`.
    #[prost(uint64, tag = "2")]
    pub(crate) free_bytes_min: u64,
}

/// The last report of another voter.
#[derive(Clone, Debug)]
pub(crate) struct VoterDisk {
    /// The node ID.
    pub(crate) node: String,
    pub(crate) report: DiskReport,
    /// Whether the voter has responded to the last survey, and can catch up from the log.
    is_available: bool,
    /// [`VoterDisks::proposed_bytes`] when the report was requested.
    proposed_bytes: u64,
}

/// The disks of the other voters.
#[derive(Debug, Default)]
pub(crate) struct VoterDisks {
    ranking: Mutex<Ranking>,
    proposed_bytes: AtomicU64,
}

#[derive(Debug, Default)]
struct Ranking {
    /// The available voters first, and among them the one with the most space.
    disks: Vec<VoterDisk>,
    /// How many other voters make a majority with this node.
    needed: usize,
}

impl Ranking {
    fn majority(&self) -> impl Iterator<Item = &VoterDisk> {
        self.disks.iter().take(self.needed)
    }
}

impl VoterDisks {
    /// The total size of the entries that this node has proposed.
    pub(crate) fn proposed_bytes(&self) -> u64 {
        self.proposed_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn record_proposal(&self, bytes: u64) {
        self.proposed_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Records a survey of all other voters, which began at this value of
    /// [`Self::proposed_bytes`]. A voter without a report keeps its last one.
    pub(crate) fn update(&self, survey: Vec<(String, Option<DiskReport>)>, proposed_bytes: u64) {
        let mut ranking = lock(&self.ranking);
        let former = std::mem::take(&mut ranking.disks);
        ranking.needed = survey.len().div_ceil(2);
        for (node, report) in survey {
            if let Some(report) = report {
                ranking.disks.push(VoterDisk { node, report, is_available: true, proposed_bytes });
            } else if let Some(disk) = former.iter().find(|disk| disk.node == node) {
                ranking.disks.push(VoterDisk { is_available: false, ..disk.clone() });
            }
        }
        ranking.disks.sort_by_key(|disk| {
            let DiskReport { capacity, free_bytes_min } = disk.report;
            Reverse((disk.is_available, capacity.saturating_sub(free_bytes_min), capacity))
        });
    }

    /// The node ID and the capacity of the fullest voter that a majority needs. What this node has
    /// proposed since that voter's report counts as stored in its log.
    pub(crate) fn smallest_capacity(&self) -> Option<(String, u64)> {
        let now = self.proposed_bytes();
        let capacity = |disk: &VoterDisk| {
            disk.report.capacity.saturating_sub(now.saturating_sub(disk.proposed_bytes))
        };
        let ranking = lock(&self.ranking);
        let fullest = ranking.majority().min_by_key(|disk| capacity(disk))?;
        Some((fullest.node.clone(), capacity(fullest)))
    }

    /// A voter that a majority needs, and whose report `is_short`.
    pub(crate) fn find_short(&self, is_short: impl Fn(DiskReport) -> bool) -> Option<VoterDisk> {
        lock(&self.ranking).majority().find(|disk| is_short(disk.report)).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Surveys voters named 0, 1 and so on. Returns the one that sets the limit, with its capacity.
    fn survey(disks: &VoterDisks, capacities: &[Option<u64>]) -> Option<(String, u64)> {
        let report = |capacity| DiskReport { capacity, free_bytes_min: 10 };
        let reports = capacities.iter().enumerate();
        let reports = reports.map(|(node, capacity)| (node.to_string(), capacity.map(report)));
        disks.update(reports.collect(), disks.proposed_bytes());
        disks.smallest_capacity()
    }

    #[test]
    fn the_fullest_voter_of_the_best_majority_sets_the_limit() {
        for (capacities, expected) in [
            (&[][..], None),
            (&[Some(5)], Some(("0", 5))),
            (&[Some(5), Some(90)], Some(("1", 90))),
            (&[Some(70), Some(5), Some(90)], Some(("0", 70))),
            (&[Some(70), Some(5), Some(90), Some(80)], Some(("3", 80))),
            (&[None, None], None),
        ] {
            let expected = expected.map(|(node, capacity)| (node.to_owned(), capacity));
            assert_eq!(survey(&VoterDisks::default(), capacities), expected, "{capacities:?}");
        }
    }

    #[test]
    fn an_unreachable_voter_counts_only_if_no_other_can() {
        let disks = VoterDisks::default();
        survey(&disks, &[Some(20), Some(90)]);
        assert_eq!(survey(&disks, &[Some(20), None]), Some(("0".to_owned(), 20)));
        assert_eq!(survey(&disks, &[None, None]), Some(("1".to_owned(), 90)));
        disks.record_proposal(30);
        assert_eq!(disks.smallest_capacity(), Some(("1".to_owned(), 60)));
    }
}
