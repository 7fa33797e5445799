//! Remembers when each table and index last changed, so that a revalidation can skip a query.
//!
//! A b-tree counts as changed if a statement *can* write it. What a statement really writes would
//! not suffice: a query also has a new result if an earlier write of its own transaction no longer
//! takes place.

use std::collections::{BTreeMap, BTreeSet};

/// The versions of the b-trees of the main database, by root page. A version is a log index.
#[derive(Debug, Default)]
pub(crate) struct TreeVersions {
    committed: BTreeMap<u32, u64>,
    /// The version of the b-trees that `committed` lacks.
    oldest: u64,
    /// The b-trees that the open SQLite transaction has changed; `None` means all.
    uncommitted: Option<BTreeSet<u32>>,
}

impl TreeVersions {
    /// Begins an entry or a dry run.
    pub(crate) fn begin(&mut self) {
        self.uncommitted = Some(BTreeSet::new());
    }

    pub(crate) fn record_write(&mut self, root_page: u32) {
        if let Some(uncommitted) = &mut self.uncommitted {
            uncommitted.insert(root_page);
        }
    }

    /// Records a change of the schema, or of unknown b-trees.
    pub(crate) fn record_unknown_write(&mut self) {
        self.uncommitted = None;
    }

    /// Gives the changed b-trees the version `index`. Without a [`Self::begin`], all have changed.
    pub(crate) fn commit(&mut self, index: u64) {
        if let Some(root_pages) = self.uncommitted.take() {
            self.committed.extend(root_pages.into_iter().map(|root_page| (root_page, index)));
        } else {
            self.committed.clear();
            self.oldest = index;
        }
    }

    /// Whether the schema and these b-trees are as they were after entry `index`.
    pub(crate) fn are_unchanged_since(&self, root_pages: &[u32], index: u64) -> bool {
        let Some(uncommitted) = &self.uncommitted else { return false };
        let is_unchanged = |root_page| {
            !uncommitted.contains(root_page)
                && self.committed.get(root_page).is_none_or(|version| *version <= index)
        };
        self.oldest <= index && root_pages.iter().all(is_unchanged)
    }
}
