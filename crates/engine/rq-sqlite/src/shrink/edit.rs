//! Computes the effect of a step: a pure function of the step and the pages. Nothing is written here.

use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

use super::{
    free_list::{FreeList, used_and_free},
    omission::ShrinkRule,
    pages::{Pages, ShrinkRefusal, put_number},
    tree::{self, Location},
};
use crate::{
    entry::shrink_step::ShrinkStep,
    file::{checksum::big_endian, raw::SCHEMA_COOKIE},
};

/// The most that a step moves.
pub(super) const MOVED_BYTES_MAX: u32 = 4 << 20;
/// The most that a step writes, with the parents of the moved pages and the trunks.
const WRITTEN_BYTES_MAX: u32 = 12 << 20;
/// The most that a step truncates. Writes wait while a file system frees a lot of space.
const TRUNCATED_BYTES_MAX: u32 = 128 << 20;

/// The effect of a step.
pub(crate) struct Edit {
    pub(crate) moves: Vec<Move>,
    /// The new content of pages.
    pub(crate) writes: BTreeMap<u32, Vec<u8>>,
    /// The new number of pages.
    pub(crate) page_count: u32,
    pub(crate) moves_roots: bool,
}

/// A page that gets another number.
#[derive(Clone, Copy)]
pub(crate) struct Move {
    /// The position of the page among the links of the step.
    pub(super) link: usize,
    pub(super) from: u32,
    pub(super) to: u32,
}

impl Edit {
    /// Computes an edit that writes at most `budget` pages, if one move fits into that; 0 means no
    /// budget.
    ///
    /// # Errors
    /// The source of the pages fails, or the step meets damage.
    pub(crate) fn compute<E: From<ShrinkRefusal>>(
        pages: &mut Pages<'_, E>,
        step: &ShrinkStep,
        budget: u64,
    ) -> Result<Self, E> {
        let mut writes_max = u64::from(WRITTEN_BYTES_MAX / pages.size);
        if budget > 0 {
            writes_max = writes_max.min(budget);
        }
        // Usually the moved pages share few parents and trunks. If they do not, the step does less.
        let mut limit = (MOVED_BYTES_MAX / pages.size) as usize;
        loop {
            let edit = Self::within(pages, step, limit)?;
            if edit.writes.len() as u64 <= writes_max || limit == 1 {
                return Ok(edit);
            }
            limit /= 2;
        }
    }

    /// Computes an edit that moves at most `limit` pages, and orders half as many trunks.
    fn within<E: From<ShrinkRefusal>>(
        pages: &mut Pages<'_, E>,
        step: &ShrinkStep,
        limit: usize,
    ) -> Result<Self, E> {
        let mut free = FreeList::read(pages)?;
        free.order(pages, limit.div_ceil(2))?;
        let chosen = choose_moves(pages, step, &mut free, limit)?;
        let moves: Vec<Move> = chosen.iter().map(|(page_move, _)| *page_move).collect();
        let moves_roots = moves.iter().any(|page_move| step.parent(page_move.link).is_none());

        // All pointers are changed under the old page numbers, before any page is moved. So a
        // parent may be moved in the same step as its child, in any order.
        let mut writes = BTreeMap::new();
        for (Move { to, .. }, location) in &chosen {
            // A lower number fits into the width of the old one.
            let bytes = u64::from(*to).to_be_bytes().into_iter().rev();
            for ((page, offset), byte) in location.iter().rev().zip(bytes) {
                let data = match writes.entry(*page) {
                    Entry::Occupied(changed) => changed.into_mut(),
                    Entry::Vacant(unchanged) => unchanged.insert(pages.read(*page)?),
                };
                data[*offset] = byte;
            }
        }
        for Move { from, to, .. } in &moves {
            let mut data = match writes.remove(from) {
                Some(changed) => changed,
                None => pages.read(*from)?,
            };
            if ShrinkRule::CopyExactly.is_omitted() {
                data[pages.size as usize - 1] ^= 1;
            }
            if writes.insert(*to, data).is_some() {
                return Err(used_and_free(*to));
            }
        }
        free.add(pages, moves.iter().map(|page_move| page_move.from).collect())?;
        let page_count = truncate(pages, &mut free)?;

        let mut first = writes.remove(&1).unwrap_or_else(|| pages.first.clone());
        if moves_roots && !ShrinkRule::RaiseCookie.is_omitted() {
            let cookie = big_endian(&first, SCHEMA_COOKIE);
            put_number(&mut first, SCHEMA_COOKIE, cookie.wrapping_add(1));
        }
        free.store(pages, &mut first, &mut writes)?;
        writes.insert(1, first);
        Ok(Self { moves, writes, page_count, moves_roots })
    }
}

/// Takes a destination from the free list for each page whose path exists, and locates the pointer
/// to that page.
fn choose_moves<E: From<ShrinkRefusal>>(
    pages: &mut Pages<'_, E>,
    step: &ShrinkStep,
    free: &mut FreeList,
    limit: usize,
) -> Result<Vec<(Move, Location)>, E> {
    let roots = tree::roots(pages)?;
    let proven = tree::prove(pages, &roots, step)?;
    let in_use: BTreeSet<u32> = proven.iter().flatten().map(|pointer| pointer.page).collect();
    let (mut chosen, mut moved) = (Vec::new(), BTreeSet::new());
    for (link, pointer) in proven.iter().enumerate() {
        let Some(pointer) = pointer.filter(|_| step.links[link].is_moved) else { continue };
        let from = pointer.page;
        if chosen.len() == limit || !moved.insert(from) {
            continue;
        }
        // No free page is below page 1, so that page stays.
        let Some(to) = free.take_lowest(pages, from)? else { continue };
        if in_use.contains(&to) && !ShrinkRule::ProveWholePath.is_omitted() {
            return Err(used_and_free(to));
        }
        let location = match step.parent(link) {
            None => roots[&from].clone(),
            Some(parent) => {
                let offsets = pointer.offset..pointer.offset + 4;
                offsets.map(|offset| (step.links[parent].page, offset)).collect()
            }
        };
        chosen.push((Move { link, from, to }, location));
    }
    Ok(chosen)
}

/// Removes the pages at the end of the file from the free list, and returns the new page count.
fn truncate<E: From<ShrinkRefusal>>(
    pages: &mut Pages<'_, E>,
    free: &mut FreeList,
) -> Result<u32, E> {
    let smallest = pages.count.saturating_sub(TRUNCATED_BYTES_MAX / pages.size);
    let mut count = pages.count;
    loop {
        // The lock page is on no list, and a database cannot end with it.
        let is_lock_page = count == pages.lock_page() && !ShrinkRule::TruncateLockPage.is_omitted();
        if !is_lock_page && (count <= smallest || !free.take_if_highest(pages, count)?) {
            break;
        }
        count -= 1;
    }
    if ShrinkRule::TruncateOnlyFree.is_omitted() && count < pages.count {
        count -= 1;
    }
    Ok(count)
}
