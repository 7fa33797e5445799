//! Scans the whole database for damage before the first page is moved.
//!
//! The scan takes many transactions. In a healthy database, too, it can therefore meet a page that
//! was free a moment ago, or meet a page twice. Only what one transaction shows counts as damage.

use std::collections::BTreeMap;

use super::{
    free_list::{FreeList, used_and_free},
    pages::{Pages, ShrinkRefusal, damaged},
    tree,
    walk::Walk,
};
use crate::{entry::shrink_step::ShrinkStep, file::page_set::PageSet};

/// The most page numbers that the paths of suspects may hold together.
const PATH_PAGES_MAX: usize = 1 << 20;

/// What a job has learned about the pages; three bits for each.
#[derive(Default)]
pub(super) struct KnownPages {
    /// The pages that need not be read again; see [`Walk::next`].
    pub(super) settled: PageSet,
    /// The pages that were ever found in a tree.
    pub(super) reached: PageSet,
    /// The pages that were written since the job began.
    pub(super) written: PageSet,
}

/// The state of the scan.
///
/// The first round reads every page. The second reads those that were written meanwhile or missed,
/// or all of them again if there are suspects.
#[derive(Default)]
pub(super) struct Survey {
    walk: Walk,
    is_second_round: bool,
    /// The free list of some earlier transaction.
    free: Option<PageSet>,
    /// The pages that the first round has reached twice, and that may have two parents.
    suspects: PageSet,
    /// The path by which the second round has first reached a suspect.
    first_paths: BTreeMap<u32, Vec<u32>>,
    path_pages: usize,
    /// The number of pages that the first round has visited.
    pub(super) visits: u32,
}

impl Survey {
    /// Reads about `reads_max` more pages. Returns whether the scan is complete.
    pub(super) fn advance<E: From<ShrinkRefusal>>(
        &mut self,
        pages: &mut Pages<'_, E>,
        known: &mut KnownPages,
        reads_max: u32,
    ) -> Result<bool, E> {
        let (mut free, mut is_free_current) = match self.free.take() {
            Some(free) => (free, false),
            None => (FreeList::read(pages)?.pages(pages)?, true),
        };
        self.walk.resume(pages)?;
        let (bound, reads_end) = (pages.bound(), pages.reads.saturating_add(reads_max));
        // A chain is finished in the transaction that has read it, so all visited pages are in use.
        while pages.reads < reads_end || self.walk.is_in_chain() {
            let Some(visit) = self.walk.next(pages, bound, &mut known.settled)? else {
                if self.is_second_round {
                    return Ok(true);
                }
                if self.suspects.iter().next().is_some() {
                    known.settled = PageSet::default();
                }
                (self.walk, self.is_second_round) = (Walk::default(), true);
                break;
            };
            let page = visit.page;
            known.reached.insert(page);
            if free.contains(page) && !is_free_current {
                (free, is_free_current) = (FreeList::read(pages)?.pages(pages)?, true);
            }
            if free.contains(page) {
                return Err(used_and_free(page));
            }
            if self.is_second_round {
                self.check_suspect(pages, page)?;
            } else if visit.is_repeated {
                // A page that was freed and used again is written, and so is its new parent.
                let parent = self.walk.ancestors().next_back().unwrap_or(1);
                if !(known.written.contains(page) && known.written.contains(parent)) {
                    self.suspects.insert(page);
                }
            } else {
                self.visits += 1;
            }
        }
        self.free = Some(free);
        Ok(false)
    }

    /// Fails if the page that was just visited is a suspect, and another path to it exists too.
    fn check_suspect<E: From<ShrinkRefusal>>(
        &mut self,
        pages: &mut Pages<'_, E>,
        page: u32,
    ) -> Result<(), E> {
        if !self.suspects.contains(page) {
            return Ok(());
        }
        let path: Vec<u32> = self.walk.ancestors().chain([page]).collect();
        let Some(first_path) = self.first_paths.get(&page) else {
            if self.path_pages < PATH_PAGES_MAX {
                self.path_pages += path.len();
                self.first_paths.insert(page, path);
            }
            return Ok(());
        };
        let (mut links, mut parent) = (ShrinkStep::default(), None);
        for ancestor in first_path {
            parent = Some(links.push(parent, *ancestor, true));
        }
        let roots = tree::roots(pages)?;
        let exists = tree::prove(pages, &roots, &links)?.iter().all(Option::is_some);
        if exists && *first_path != path {
            return Err(damaged(format!("page {page} is used in two places")));
        }
        Ok(())
    }
}
