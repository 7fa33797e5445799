//! Tells the log of this cluster from the log that it had before older data directories were put back.
//!
//! Both logs have the same cluster ID, and can reuse each other's terms and indexes. So each leader records its first
//! entry and the time, and an exclusive mount stores the latest such time with its copy.

use prost::Message;
use rq_mount_protocol::KnownWrites;
use rq_sqlite::EntryId;

/// How many terms are remembered. A copy that is older than all of them is taken to be behind the cluster.
const TERMS_MAX: usize = 64;

/// The latest terms of a cluster, oldest first. This is a stored format.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Lineage {
    #[prost(string, tag = "1")]
    cluster: String,
    #[prost(message, repeated, tag = "2")]
    terms: Vec<TermStart>,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
struct TermStart {
    #[prost(uint64, tag = "1")]
    term: u64,
    /// The index of an early entry of the term.
    #[prost(uint64, tag = "2")]
    index: u64,
    /// Milliseconds since 1970; greater than in all earlier terms.
    #[prost(int64, tag = "3")]
    time_ms: i64,
}

impl Lineage {
    /// Records the term of an applied entry, unless the term is known.
    pub(super) fn record(&mut self, cluster: &str, EntryId { term, index }: EntryId, now_ms: i64) {
        if self.cluster != cluster {
            *self = Self { cluster: cluster.to_owned(), terms: Vec::new() };
        }
        if self.terms.last().is_none_or(|last| last.term < term) {
            let time_ms = now_ms.max(self.latest_ms(cluster).saturating_add(1));
            self.terms.push(TermStart { term, index, time_ms });
            self.terms.drain(..self.terms.len().saturating_sub(TERMS_MAX));
        }
    }

    fn terms_of(&self, cluster: &str) -> &[TermStart] {
        if self.cluster == cluster { &self.terms } else { &[] }
    }

    /// The time of the latest term of a cluster; 0 if none is recorded.
    pub(crate) fn latest_ms(&self, cluster: &str) -> i64 {
        self.terms_of(cluster).last().map_or(0, |it| it.time_ms)
    }

    /// Whether writes under the current cluster ID certainly come from another log.
    pub(crate) fn excludes(&self, known: &KnownWrites) -> bool {
        let (terms, position) = (self.terms_of(&known.cluster), known.position);
        let oldest_ms = if terms.len() == TERMS_MAX { terms[0].time_ms } else { 0 };
        let is_unknown = terms.iter().all(|it| it.time_ms != known.term_start_ms);
        (known.term_start_ms > oldest_ms && is_unknown)
            || terms.iter().any(|it| it.term > position.term && it.index <= position.index)
    }
}

#[cfg(test)]
mod tests {
    use rq_mount_protocol::Position;

    use super::*;

    fn known(term: u64, index: u64, term_start_ms: i64) -> KnownWrites {
        let (cluster, position) = ("a".to_owned(), Position { term, index });
        KnownWrites { cluster, position, term_start_ms, ..KnownWrites::default() }
    }

    #[test]
    fn only_writes_of_another_log_are_excluded() {
        let mut lineage = Lineage::default();
        assert!(lineage.excludes(&known(1, 5, 1000)), "the disks are older than the application");
        for (term, index, now_ms) in [(1, 1, 1000), (1, 2, 1500), (2, 10, 3000)] {
            lineage.record("a", EntryId { term, index }, now_ms);
        }
        assert!(!lineage.excludes(&known(1, 9, 1000)));
        assert!(!lineage.excludes(&known(2, 12, 1000)), "a commit came before the next renewal");
        assert!(!lineage.excludes(&known(2, 12, 0)), "a cache of 0.3.0 has no time");
        assert!(lineage.excludes(&known(1, 10, 1000)), "the term ended earlier in this log");
        assert!(lineage.excludes(&known(2, 12, 2000)), "the term was reused");
    }

    #[test]
    fn old_terms_and_those_of_a_predecessor_are_forgotten() {
        let mut lineage = Lineage::default();
        lineage.record("former", EntryId { term: 500, index: 1 }, 9000);
        assert!(!lineage.excludes(&known(1, 10, lineage.latest_ms("a"))));
        (1..=100).for_each(|term| lineage.record("a", EntryId { term, index: 10 * term }, 1000));
        assert_eq!((lineage.terms.len(), lineage.latest_ms("a")), (TERMS_MAX, 1099));
        assert!(!lineage.excludes(&known(1, 10, 1000)));
    }
}
