//! Reads, orders and edits SQLite's list of free pages.
//!
//! The list is a chain of *trunk* pages. Each holds the number of the next trunk, a count, and that
//! many numbers of *leaf* pages. A *region* is a range of the file whose pages all fit into one trunk.
//!
//! The *ordered* part of the list is the longest end in which each trunk holds pages of one region,
//! and the regions ascend. SQLite changes only the first trunk, so that part lasts from one step to
//! the next. A step reads every trunk, but decodes and rewrites only those that it changes. Reading
//! fewer would need new apply rules: a step is refused if any trunk is malformed, or if the trunks
//! together differ from the count in the header.

use std::collections::BTreeMap;

use super::{
    omission::ShrinkRule,
    pages::{FIRST_TRUNK, FREE_COUNT, Pages, ShrinkRefusal, damaged, put_number},
};
use crate::file::{checksum::big_endian, page_set::PageSet};

/// The offset in a trunk of the number of its leaves, which follow.
const LEAF_COUNT: usize = 4;
const LEAVES: usize = 8;

/// The free list, with the changes of one step.
pub(super) struct FreeList {
    /// The number of pages in a region.
    region_pages: u32,
    /// The number of free pages.
    count: u32,
    /// The trunks before the ordered part.
    unordered: Vec<Trunk>,
    /// The ordered part, by region.
    regions: BTreeMap<u32, Trunk>,
}

/// A trunk with its leaves.
enum Trunk {
    /// A trunk whose leaves are as in the file.
    Stored(StoredTrunk),
    /// Pages to write as a trunk, ascending. The highest is the trunk, which SQLite takes last.
    Changed(Vec<u32>),
}

#[derive(Clone, Copy)]
struct StoredTrunk {
    page: u32,
    next: u32,
    /// The lowest and the highest among the trunk and its leaves.
    lowest: u32,
    highest: u32,
}

impl FreeList {
    pub(super) fn read<E: From<ShrinkRefusal>>(pages: &mut Pages<'_, E>) -> Result<Self, E> {
        let (count, mut page) = (pages.header(FREE_COUNT), pages.header(FIRST_TRUNK));
        let (mut trunks, mut visited, mut listed) = (Vec::new(), PageSet::default(), 0_u64);
        while page != 0 {
            let data = pages.read(page)?;
            let (mut lowest, mut highest) = (page, page);
            let leaves = leaves::<E>(page, &data)?;
            listed += 1 + leaves.len() as u64;
            for leaf in leaves {
                (lowest, highest) = (lowest.min(leaf), highest.max(leaf));
            }
            if lowest < 2 || highest > pages.count || !visited.insert(page) {
                return Err(malformed(page));
            }
            let next = big_endian(&data, 0);
            trunks.push(StoredTrunk { page, next, lowest, highest });
            page = next;
        }
        if listed != u64::from(count) {
            return Err(damaged(format!("the free list has {listed} pages instead of {count}")));
        }

        // Old versions of SQLite reject a trunk whose last six slots are used.
        let region_pages = pages.size / 4 - 8;
        let mut regions = BTreeMap::new();
        while let Some(trunk) = trunks.last().copied() {
            let region = trunk.lowest / region_pages;
            let is_ascending = regions.first_key_value().is_none_or(|(first, _)| region < *first);
            if !is_ascending || trunk.highest / region_pages != region {
                break;
            }
            regions.insert(region, Trunk::Stored(trunk));
            trunks.pop();
        }
        let unordered = trunks.into_iter().map(Trunk::Stored).collect();
        Ok(Self { region_pages, count, unordered, regions })
    }

    /// All free pages.
    pub(super) fn pages<E: From<ShrinkRefusal>>(
        &self,
        pages: &mut Pages<'_, E>,
    ) -> Result<PageSet, E> {
        let mut free = PageSet::default();
        for trunk in self.unordered.iter().chain(self.regions.values()) {
            for page in trunk.pages(pages)? {
                if !free.insert(page) {
                    return Err(listed_twice(page));
                }
            }
        }
        Ok(free)
    }

    /// The number of trunks before the ordered part.
    pub(super) fn unordered_trunks(&self) -> usize {
        self.unordered.len()
    }

    /// The highest free page.
    pub(super) fn highest(&self) -> Option<u32> {
        self.unordered.iter().chain(self.regions.values()).map(Trunk::highest).max()
    }

    /// Moves the pages of at most `limit` unordered trunks into at most `limit` regions.
    ///
    /// In a very large file, those pages belong to more regions. The others are then sorted, and
    /// become unordered trunks again. Each of these covers a narrow range, and the lowest trunks are
    /// always taken first, so repeated calls work as a merge sort.
    pub(super) fn order<E: From<ShrinkRefusal>>(
        &mut self,
        pages: &mut Pages<'_, E>,
        limit: usize,
    ) -> Result<(), E> {
        let mut lowest: Vec<u32> = self.unordered.iter().map(Trunk::lowest).collect();
        lowest.sort_unstable();
        let first_kept = lowest.get(limit).copied().unwrap_or(u32::MAX);
        let mut taken = Vec::new();
        for trunk in self.unordered.extract_if(.., |trunk| trunk.lowest() < first_kept) {
            taken.extend(trunk.pages(pages)?);
        }
        taken.sort_unstable();

        let (region_pages, mut rest) = (self.region_pages, &taken[..]);
        for group in taken.chunk_by(|a, b| a / region_pages == b / region_pages).take(limit) {
            self.add_to_region(pages, group)?;
            rest = &rest[group.len()..];
        }
        let repacked = rest.chunks(region_pages as usize);
        self.unordered.extend(repacked.map(|chunk| Trunk::Changed(chunk.to_vec())));
        Ok(())
    }

    /// Removes the lowest page of the ordered part, if that page is below `limit`.
    pub(super) fn take_lowest<E: From<ShrinkRefusal>>(
        &mut self,
        pages: &mut Pages<'_, E>,
        limit: u32,
    ) -> Result<Option<u32>, E> {
        let first = self.regions.first_entry().filter(|first| first.get().lowest() < limit);
        let Some(mut first) = first else { return Ok(None) };
        let members = first.get_mut().change(pages)?;
        let page = members.remove(0);
        if members.is_empty() {
            first.remove();
        }
        self.count -= 1;
        Ok(Some(page))
    }

    /// Removes a page, if it is the highest of the ordered part.
    pub(super) fn take_if_highest<E: From<ShrinkRefusal>>(
        &mut self,
        pages: &mut Pages<'_, E>,
        page: u32,
    ) -> Result<bool, E> {
        let last = self.regions.last_entry().filter(|last| last.get().highest() == page);
        let Some(mut last) = last else { return Ok(false) };
        let members = last.get_mut().change(pages)?;
        members.pop();
        if members.is_empty() {
            last.remove();
        }
        self.count -= 1;
        Ok(true)
    }

    /// Adds pages that were in use.
    pub(super) fn add<E: From<ShrinkRefusal>>(
        &mut self,
        pages: &mut Pages<'_, E>,
        mut freed: Vec<u32>,
    ) -> Result<(), E> {
        freed.sort_unstable();
        let region_pages = self.region_pages;
        for group in freed.chunk_by(|a, b| a / region_pages == b / region_pages) {
            self.add_to_region(pages, group)?;
        }
        self.count += u32::try_from(freed.len()).expect("page numbers have 32 bits");
        Ok(())
    }

    /// Adds pages of one region to its trunk.
    fn add_to_region<E: From<ShrinkRefusal>>(
        &mut self,
        pages: &mut Pages<'_, E>,
        group: &[u32],
    ) -> Result<(), E> {
        let trunk = self.regions.entry(group[0] / self.region_pages);
        let members = trunk.or_insert(Trunk::Changed(Vec::new())).change(pages)?;
        members.extend(group);
        sort_distinct(members)
    }

    /// Adds the trunks that have changed to `writes`, and updates the header in `first_page`.
    pub(super) fn store<E: From<ShrinkRefusal>>(
        self,
        pages: &mut Pages<'_, E>,
        first_page: &mut [u8],
        writes: &mut BTreeMap<u32, Vec<u8>>,
    ) -> Result<(), E> {
        let mut trunks: Vec<Trunk> = self.unordered;
        trunks.extend(self.regions.into_values());
        if ShrinkRule::LowestTrunkFirst.is_omitted() {
            trunks.reverse();
        }
        let mut next = 0;
        for trunk in trunks.into_iter().rev() {
            let (page, data) = match trunk {
                Trunk::Stored(stored) if stored.next == next => (stored.page, None),
                Trunk::Stored(stored) => (stored.page, Some(pages.read(stored.page)?)),
                Trunk::Changed(mut leaves) => {
                    let page = leaves.pop().expect("an empty trunk is removed");
                    (page, Some(encode(&leaves, pages.size)))
                }
            };
            if let Some(mut data) = data {
                put_number(&mut data, 0, next);
                if writes.insert(page, data).is_some() {
                    return Err(used_and_free(page));
                }
            }
            next = page;
        }
        put_number(first_page, FIRST_TRUNK, next);
        put_number(first_page, FREE_COUNT, self.count);
        Ok(())
    }
}

impl Trunk {
    fn lowest(&self) -> u32 {
        match self {
            Self::Stored(stored) => stored.lowest,
            Self::Changed(members) => members[0],
        }
    }

    fn highest(&self) -> u32 {
        match self {
            Self::Stored(stored) => stored.highest,
            Self::Changed(members) => members[members.len() - 1],
        }
    }

    /// The trunk's own page and its leaves, in any order.
    fn pages<E: From<ShrinkRefusal>>(&self, pages: &mut Pages<'_, E>) -> Result<Vec<u32>, E> {
        let page = match self {
            Self::Stored(stored) => stored.page,
            Self::Changed(members) => return Ok(members.clone()),
        };
        let data = pages.read(page)?;
        let members: Vec<u32> = leaves::<E>(page, &data)?.chain([page]).collect();
        if members.contains(&pages.lock_page()) {
            return Err(malformed(page));
        }
        Ok(members)
    }

    /// Marks the trunk as changed, and returns its pages, ascending.
    fn change<E: From<ShrinkRefusal>>(
        &mut self,
        pages: &mut Pages<'_, E>,
    ) -> Result<&mut Vec<u32>, E> {
        if matches!(self, Self::Stored(_)) {
            let mut members = self.pages(pages)?;
            sort_distinct::<E>(&mut members)?;
            *self = Self::Changed(members);
        }
        let Self::Changed(members) = self else { unreachable!("the trunk was just decoded") };
        Ok(members)
    }
}

/// The leaves in the content of the trunk `page`.
fn leaves<E: From<ShrinkRefusal>>(
    page: u32,
    data: &[u8],
) -> Result<impl ExactSizeIterator<Item = u32>, E> {
    let (slots, _) = data[LEAVES..].as_chunks();
    let used = slots.get(..big_endian(data, LEAF_COUNT) as usize);
    Ok(used.ok_or_else(|| malformed::<E>(page))?.iter().map(|slot| u32::from_be_bytes(*slot)))
}

/// The content of a trunk. All of the page is written, because free pages differ between nodes.
fn encode(leaves: &[u32], page_size: u32) -> Vec<u8> {
    let mut data = vec![0; page_size as usize];
    put_number(&mut data, LEAF_COUNT, u32::try_from(leaves.len()).expect("leaves fit into a page"));
    for (slot, leaf) in leaves.iter().enumerate() {
        put_number(&mut data, LEAVES + 4 * slot, *leaf);
    }
    data
}

fn sort_distinct<E: From<ShrinkRefusal>>(members: &mut [u32]) -> Result<(), E> {
    members.sort_unstable();
    match members.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => Err(listed_twice(pair[0])),
        None => Ok(()),
    }
}

fn malformed<E: From<ShrinkRefusal>>(trunk: u32) -> E {
    damaged(format!("page {trunk} of the free list is malformed"))
}

fn listed_twice<E: From<ShrinkRefusal>>(page: u32) -> E {
    damaged(format!("page {page} is on the free list twice, or is also in use"))
}

pub(super) fn used_and_free<E: From<ShrinkRefusal>>(page: u32) -> E {
    damaged(format!("page {page} is both in use and on the free list"))
}
