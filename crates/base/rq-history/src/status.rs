//! What `/status` says about a node's history, and what follows from that for the cluster.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// The extent of one node's history. It holds nothing of the recorded writes but their times.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HistoryStatus {
    /// The time of the oldest recorded write.
    pub oldest: Option<Timestamp>,
    /// The value of `-history-keep`.
    pub keep_seconds: u64,
    /// The size of the files.
    pub bytes: u64,
    /// The current limit, which also depends on the disk.
    pub limit_bytes: u64,
    /// Whether the latest removal was for lack of space, and not for age.
    pub limited_by_size: bool,
    /// The recorded entries, oldest first.
    pub ranges: Vec<RecordedRange>,
}

/// Consecutive log entries that a node has recorded.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct RecordedRange {
    /// The index of the first entry.
    pub first: u64,
    /// The index of the last entry; `None` while the range grows.
    pub last: Option<u64>,
    /// The time of the first write, if there is one.
    pub oldest: Option<Timestamp>,
}

impl HistoryStatus {
    /// The start of the oldest range of which the other nodes lack a part.
    pub fn only_copy_since(&self, others: &[Self]) -> Option<Timestamp> {
        let mut copies: Vec<_> = others.iter().flat_map(|other| &other.ranges).collect();
        copies.sort_by_key(|copy| copy.first);
        self.ranges
            .iter()
            .filter(|range| !range.is_covered_by(&copies))
            .find_map(|range| range.oldest)
    }
}

impl RecordedRange {
    /// Whether the copies, which are sorted, have all writes of this range.
    fn is_covered_by(&self, copies: &[&Self]) -> bool {
        let mut next = self.first;
        for copy in copies {
            // The entries before the first write do not matter.
            if copy.first <= next || copy.oldest == self.oldest {
                let Some(last) = copy.last else { return true };
                next = next.max(last.saturating_add(1));
            }
        }
        self.last.is_some_and(|last| next > last)
    }
}

/// Converts the time of a record.
pub fn timestamp(time_ms: i64) -> Option<Timestamp> {
    Timestamp::from_millisecond(time_ms).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_nodes_may_cover_a_range_together() {
        let node = |first, last, time_ms| HistoryStatus {
            ranges: vec![RecordedRange { first, last, oldest: timestamp(time_ms) }],
            ..HistoryStatus::default()
        };
        for (others, is_only_copy) in [
            (vec![], true),
            (vec![node(3, None, 50)], false),
            (vec![node(9, None, 90)], true),
            (vec![node(9, None, 90), node(1, Some(8), 50)], false),
            (vec![node(9, None, 90), node(1, Some(7), 50)], true),
        ] {
            assert_eq!(
                node(1, None, 50).only_copy_since(&others).is_some(),
                is_only_copy,
                "{others:?}"
            );
        }
    }
}
