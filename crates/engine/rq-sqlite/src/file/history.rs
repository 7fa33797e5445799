//! Remembers which pages the recent entries have written, so that a mount can fetch only those.
//!
//! The history is kept in memory. It begins again whenever the file is opened or replaced.

use std::collections::VecDeque;

use crate::entry::EntryId;

/// How many page writes are remembered, at 16 bytes each.
const WRITES_MAX: usize = 64 * 1024;
/// How many terms are remembered.
const TERMS_MAX: usize = 1024;

/// The pages that recent entries have written.
#[derive(Debug, Default)]
pub struct PageHistory {
    /// The index of an entry and a page that it wrote, oldest first. Every entry writes page 1, which is not listed.
    writes: VecDeque<(u64, u32)>,
    /// The first known entry of each term, oldest first.
    terms: VecDeque<EntryId>,
    /// The history is complete for the entries after this index.
    start: u64,
    applied: EntryId,
    last_change: u64,
}

impl PageHistory {
    /// The last entry that was applied.
    pub fn applied(&self) -> EntryId {
        self.applied
    }

    /// The index of the last entry that may have changed data.
    pub fn last_change(&self) -> u64 {
        self.last_change
    }

    /// The ID of the entry at `index`, if it was applied since the history began.
    pub fn id_at(&self, index: u64) -> Option<EntryId> {
        let first = self.terms.iter().rfind(|first| first.index <= index)?;
        (index <= self.applied.index).then_some(EntryId { term: first.term, index })
    }

    /// Whether a copy at `position` certainly has the current data.
    pub fn is_current(&self, position: EntryId) -> bool {
        position.index >= self.last_change && self.id_at(position.index) == Some(position)
    }

    /// The pages that may have changed after `position`, ascending; `None` if the history does not reach back to it.
    pub fn pages_since(&self, position: EntryId) -> Option<Vec<u32>> {
        if position.index < self.start || self.id_at(position.index) != Some(position) {
            return None;
        }
        let newer = self.writes.iter().rev().take_while(|(index, _)| *index > position.index);
        let mut pages: Vec<u32> = newer.map(|(_, page)| *page).collect();
        pages.extend((self.last_change > position.index).then_some(1));
        pages.sort_unstable();
        pages.dedup();
        Some(pages)
    }

    /// Begins the history of a file whose last entry is `applied`.
    pub(crate) fn restart(&mut self, applied: EntryId) {
        let EntryId { index, .. } = applied;
        let terms = [applied].into();
        *self = Self { writes: VecDeque::new(), terms, start: index, applied, last_change: index };
    }

    /// Records that the entry being applied has written a page; 0 means that any page may have been written.
    pub(crate) fn record_write(&mut self, page: u32) {
        let index = self.applied.index + 1;
        match page {
            0 => self.start = index,
            1 => {}
            _ => {
                if self.writes.len() == WRITES_MAX
                    && let Some((oldest, _)) = self.writes.pop_front()
                {
                    self.start = self.start.max(oldest);
                }
                self.writes.push_back((index, page));
            }
        }
    }

    /// Records that an entry is applied. `may_change_data` covers changes that are confined to page 1.
    pub(crate) fn record_entry(&mut self, id: EntryId, may_change_data: bool) {
        let last_write = self.writes.back().map_or(0, |(index, _)| *index);
        if may_change_data || last_write.max(self.start) > self.applied.index {
            self.last_change = id.index;
        }
        if id.term != self.applied.term {
            if self.terms.len() == TERMS_MAX {
                self.terms.pop_front();
            }
            self.terms.push_back(id);
        }
        self.applied = id;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(term: u64, index: u64) -> EntryId {
        EntryId { term, index }
    }

    #[test]
    fn only_known_positions_get_a_list_of_pages() {
        let mut history = PageHistory::default();
        history.restart(id(1, 5));
        [9, 1, 4].into_iter().for_each(|page| history.record_write(page));
        history.record_entry(id(1, 6), true);
        history.record_write(1);
        history.record_entry(id(2, 7), false);
        assert_eq!(history.pages_since(id(1, 5)), Some(vec![1, 4, 9]));
        assert_eq!(history.pages_since(id(1, 6)), Some(vec![]));
        assert!(history.is_current(id(1, 6)) && !history.is_current(id(1, 5)));
        for unknown in [id(1, 4), id(1, 7), id(2, 8)] {
            assert_eq!((history.pages_since(unknown), history.is_current(unknown)), (None, false));
        }
        (0..WRITES_MAX - 1).for_each(|_| history.record_write(2));
        history.record_entry(id(2, 8), false);
        assert_eq!(history.pages_since(id(1, 5)), None, "a part of entry 6 is forgotten");
        assert_eq!(history.pages_since(id(1, 6)), Some(vec![1, 2]));
    }
}
