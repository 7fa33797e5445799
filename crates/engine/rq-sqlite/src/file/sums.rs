//! A checksum of each page of a database.
//!
//! Nodes compare these checksums and archives store them, so their definition never changes: the low half of
//! [`checksum_of_page`] of the [`canonical`] page.

use std::{borrow::Cow, ops::Range};

use serde::{Deserialize, Serialize};

use crate::{file::checksum::checksum_of_page, file::page_set::PageSet};

/// The bytes of page 1 that are not data: the change counter, the applied index and SQLite's version numbers.
const NON_DATA_BYTES: [Range<usize>; 2] = [24..28, 72..100];

/// A checksum of each page of a database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sums {
    /// The page size in bytes.
    pub page_size: u32,
    /// The checksums, that of page 1 first; 0 for the [`lock_page`].
    pub pages: Vec<u64>,
}

/// A page whose content has changed although no commit has written it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedPage {
    /// The number of the page.
    pub number: u32,
    /// The checksum of the content that was written.
    pub before: u64,
    /// The checksum of the content that was found.
    pub after: u64,
}

impl ChangedPage {
    /// The maximum length of a list of changed pages, which bounds its memory.
    pub const LISTED_MAX: usize = 65_536;
}

impl Sums {
    /// The number of pages in the database.
    pub fn page_count(&self) -> u32 {
        u32::try_from(self.pages.len()).expect("page numbers have 32 bits")
    }

    /// The size of the database in bytes.
    pub fn bytes(&self) -> u64 {
        u64::from(self.page_count()) * u64::from(self.page_size)
    }

    /// Sets the page size and the number of pages.
    pub fn resize(&mut self, page_size: u32, page_count: u32) {
        if std::mem::replace(&mut self.page_size, page_size) != page_size {
            self.pages.clear();
        }
        self.pages.resize(page_count as usize, 0);
    }

    /// The checksum of a page; `None` beyond the last one.
    pub fn get(&self, number: u32) -> Option<u64> {
        self.pages.get((number as usize).wrapping_sub(1)).copied()
    }

    /// Updates the checksum of a page, unless the page is beyond the end of the database.
    pub fn set(&mut self, number: u32, data: &[u8]) {
        let sum = self.of(number, data);
        if let Some(place) = self.pages.get_mut((number as usize).wrapping_sub(1)) {
            *place = sum;
        }
    }

    /// The checksum that a page with this content has.
    pub fn of(&self, number: u32, data: &[u8]) -> u64 {
        if number == lock_page(self.page_size) {
            return 0;
        }
        page_sum(number, data)
    }

    /// The checksum of the whole database.
    pub fn total(&self) -> u64 {
        self.pages.iter().fold(0, |total, page| total.wrapping_add(*page))
    }

    /// The pages that `other` lacks, or has with other content.
    pub fn differing(&self, other: &Self) -> PageSet {
        (1..=self.page_count()).filter(|page| self.get(*page) != other.get(*page)).collect()
    }
}

/// The checksum of any page but the [`lock_page`].
#[expect(clippy::cast_possible_truncation, reason = "half is enough to notice accidents")]
pub(crate) fn page_sum(number: u32, data: &[u8]) -> u64 {
    checksum_of_page(number, &canonical(number, data)) as u64
}

/// The page that SQLite never uses because its bytes serve as locks: the one at 1 GiB.
pub fn lock_page(page_size: u32) -> u32 {
    0x4000_0000 / page_size.max(1) + 1
}

/// A page with the bytes zeroed that can change while the data stays the same. SQLite reads it like the original.
pub fn canonical(number: u32, data: &[u8]) -> Cow<'_, [u8]> {
    let mut page = Cow::Borrowed(data);
    if number == 1 {
        NON_DATA_BYTES.into_iter().for_each(|range| page.to_mut()[range].fill(0));
    }
    page
}
