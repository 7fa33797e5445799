//! The record of the entries that a cluster has skipped, because they failed on every member or
//! were cancelled.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// How many skipped entries are remembered once the database is durable beyond them.
const SKIPS_MAX: usize = 256;

/// The skipped entries. A database that has passed an entry does not show whether it applied or skipped it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Skips {
    /// The indexes of the skipped entries.
    pub indexes: BTreeSet<u64>,
    /// `indexes` is complete from this index on.
    pub known_from: u64,
    /// The skipped entries that a user has cancelled.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub cancelled: BTreeSet<u64>,
}

impl Skips {
    /// Whether no entry was ever skipped.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Adds skipped entries, and notes which of them appear in `cancelled`.
    pub(crate) fn add(&mut self, indexes: &[u64], cancelled: &[u64]) {
        self.indexes.extend(indexes);
        self.cancelled.extend(indexes.iter().filter(|index| cancelled.contains(index)));
    }

    /// The skips of a database whose last entry has this index.
    pub(crate) fn up_to(&self, index: u64) -> Self {
        Self {
            indexes: self.indexes.range(..=index).copied().collect(),
            known_from: self.known_from,
            cancelled: self.cancelled.range(..=index).copied().collect(),
        }
    }

    /// Adopts the skips of a received database whose last entry has this index. The replacement may be interrupted, so
    /// what the sender has forgotten is kept.
    pub(crate) fn adopt(&mut self, received: &Self, index: u64) {
        self.indexes.retain(|own| !(received.known_from..=index).contains(own));
        self.indexes.extend(&received.indexes);
        self.cancelled.extend(&received.cancelled);
        self.cancelled.retain(|index| self.indexes.contains(index));
        self.known_from = self.known_from.max(received.known_from);
    }

    /// Forgets the oldest entries, unless a restart could replay them.
    pub(crate) fn trim(&mut self, durable: u64) {
        if let Some(&last) = self.indexes.range(..=durable).nth_back(SKIPS_MAX) {
            self.indexes = self.indexes.split_off(&(last + 1));
            self.cancelled = self.cancelled.split_off(&(last + 1));
            self.known_from = self.known_from.max(last + 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_durable_skips_are_forgotten() {
        let mut skips =
            Skips { indexes: (1..=1000).collect(), known_from: 0, cancelled: [3, 50].into() };
        skips.trim(300);
        assert_eq!(
            skips,
            Skips { indexes: (45..=1000).collect(), known_from: 45, cancelled: [50].into() }
        );
    }

    #[test]
    fn a_received_database_decides_for_the_entries_that_it_knows() {
        let mut skips =
            Skips { indexes: [1, 5, 20].into(), known_from: 0, cancelled: [1, 5].into() };
        skips.adopt(&Skips { indexes: [7].into(), known_from: 3, cancelled: [7].into() }, 10);
        assert_eq!(
            skips,
            Skips { indexes: [1, 7, 20].into(), known_from: 3, cancelled: [1, 7].into() }
        );
    }
}
