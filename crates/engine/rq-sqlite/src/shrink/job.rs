//! Chooses the steps of a shrink on the leader.
//!
//! After the survey, each pass has four stages: it orders the free list, moves the pages beyond the
//! bound, moves the roots among them together, and truncates what the other steps have left.
//!
//! SQLite first reuses the pages that it freed last, so applications can occupy the end of the file
//! again. Later passes therefore read the interior pages and whatever was written since. They end
//! when little is free, or when they stop making progress.

use std::{
    mem,
    sync::{Arc, Mutex},
};

use rq_sync::lock;
use thiserror::Error;

use super::{
    edit::MOVED_BYTES_MAX,
    free_list::FreeList,
    omission::ShrinkRule,
    pages::{FREE_COUNT, Pages, ShrinkRefusal},
    survey::{KnownPages, Survey},
    walk::Walk,
};
use crate::{
    entry::shrink_step::ShrinkStep,
    file::{page_set::PageSet, written::WrittenPages},
    read::{
        page_reader::{PageReadError, PageSnapshot},
        readers::Readers,
    },
};

/// A transaction reads at most this many pages for each page that its step may move.
const READS_PER_MOVE: u32 = 8;
/// A step moves at least one page for this many on its path, so that following a long chain of
/// overflow pages again in each step stays affordable.
const LINKS_PER_MOVE: usize = 32;
/// Any step also orders this many trunks, so they need no step of their own.
const UNORDERED_TRUNKS_MAX: usize = 8;
/// A file with less than a hundredth of free pages, and less than this many bytes, is small enough.
const SLACK_BYTES_MAX: u32 = 16 << 20;
/// This many passes run beside other writes. Later ones have lost a race against those writes.
const UNLOCKED_PASSES: u32 = 2;
/// The job ends after this many passes that found about as many pages to move as an earlier one.
const FUTILE_PASSES_MAX: u32 = 4;

/// Why a shrink cannot continue.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ShrinkError {
    /// The database must not be shrunk.
    #[error(transparent)]
    Refused(#[from] ShrinkRefusal),
    /// The pages could not be read. The job must begin again.
    #[error(transparent)]
    Read(#[from] PageReadError),
}

/// What a shrink would do now, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShrinkEstimate {
    /// The size of the database.
    pub total: u64,
    /// The size of its free pages.
    pub free: u64,
    /// The size of the pages to move.
    pub moved: u64,
    /// Whether enough pages are free for a shrink to do anything.
    pub is_worthwhile: bool,
}

/// What the caller of [`Shrinker::advance`] does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShrinkAction {
    /// Calls again.
    Continue,
    /// Commits this step, and calls again after it is applied.
    Commit(ShrinkStep),
    /// Ends the job.
    Finish {
        /// The last page of the file, if that page seems to be neither in use nor free.
        leaked_page: Option<u32>,
    },
}

/// The state of one shrink. It takes five bits for each page, and holds no connection.
pub struct Shrinker {
    readers: Readers,
    /// The pages that were written since the last transaction.
    written: Arc<Mutex<WrittenPages>>,
    job: Job,
}

#[derive(Default)]
struct Job {
    stage: Stage,
    known: KnownPages,
    /// The bound that `known.settled` refers to.
    settled_bound: u32,
    page_size: u32,
    /// The number of completed passes.
    passes: u32,
    futile_passes: u32,
    /// The pages that the current pass has found beyond the bound.
    found: u32,
    /// The lowest value of `found` in any completed pass.
    fewest_found: Option<u32>,
}

#[derive(Default)]
enum Stage {
    #[default]
    Start,
    Survey(Box<Survey>),
    Order,
    /// Holds the roots that were found so far.
    Move(Walk, Vec<u32>),
    MoveRoots(Vec<u32>),
    /// Holds the page count before the last step of this stage.
    Truncate(u32),
}

impl std::fmt::Debug for Shrinker {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Shrinker").field("passes", &self.job.passes).finish_non_exhaustive()
    }
}

impl Shrinker {
    /// Begins a shrink of a pool's database. Nothing is read yet.
    pub fn new(readers: &Readers) -> Self {
        let written = readers.listeners().listen();
        Self { readers: readers.clone(), written, job: Job::default() }
    }

    /// Estimates the work from the free list.
    ///
    /// # Errors
    /// See [`ShrinkError`].
    pub fn estimate(readers: &Readers) -> Result<ShrinkEstimate, ShrinkError> {
        in_transaction(readers, |pages| {
            // Each free page within the bound receives a page from beyond it.
            let (free, bound) = (FreeList::read(pages)?.pages(pages)?, pages.bound());
            let moves = free.iter().take_while(|page| *page <= bound).count();
            let size = u64::from(pages.size);
            Ok(ShrinkEstimate {
                total: size * u64::from(pages.count),
                free: size * u64::from(pages.header(FREE_COUNT)),
                moved: size * moves as u64,
                is_worthwhile: !is_small_enough(pages),
            })
        })
    }

    /// Continues the job in one short transaction. A step moves about `moves` pages at most.
    ///
    /// # Errors
    /// See [`ShrinkError`]. The next call begins the job again.
    pub fn advance(&mut self, moves: u32) -> Result<ShrinkAction, ShrinkError> {
        let Self { readers, written, job } = self;
        let action = in_transaction(readers, |pages| {
            let written = mem::take(&mut *lock(written));
            if written.all {
                // The file may have been replaced, so the survey no longer applies.
                *job = Job::default();
            }
            job.known.settled.subtract(&written.pages);
            job.known.written.add(&written.pages);
            job.page_size = pages.size;
            job.advance(pages, moves.clamp(1, MOVED_BYTES_MAX / pages.size))
        });
        if action.is_err() {
            *job = Job::default();
        }
        action
    }

    /// The bytes that the survey has scanned, or `None` once it is complete.
    pub fn scanned_bytes(&self) -> Option<u64> {
        match &self.job.stage {
            Stage::Start => Some(0),
            Stage::Survey(survey) => Some(u64::from(survey.visits) * u64::from(self.job.page_size)),
            Stage::Order | Stage::Move(..) | Stage::MoveRoots(_) | Stage::Truncate(_) => None,
        }
    }

    /// Whether other writes should wait from the next [`Self::advance`] until its step is applied.
    pub fn wants_write_lock(&self) -> bool {
        self.job.passes >= UNLOCKED_PASSES && matches!(self.job.stage, Stage::Move(..))
    }
}

impl Job {
    fn advance(
        &mut self,
        pages: &mut Pages<'_, ShrinkError>,
        moves: u32,
    ) -> Result<ShrinkAction, ShrinkError> {
        match &mut self.stage {
            Stage::Start if is_small_enough(pages) => {
                return Ok(ShrinkAction::Finish { leaked_page: None });
            }
            Stage::Start if ShrinkRule::RefuseDamage.is_omitted() => self.stage = Stage::Order,
            Stage::Start => {
                self.settled_bound = pages.bound();
                self.stage = Stage::Survey(Box::default());
            }
            Stage::Survey(survey) => {
                if survey.advance(pages, &mut self.known, moves * READS_PER_MOVE)? {
                    self.stage = Stage::Order;
                }
            }
            Stage::Order => {
                if FreeList::read(pages)?.unordered_trunks() > UNORDERED_TRUNKS_MAX {
                    return Ok(ShrinkAction::Commit(ShrinkStep::default()));
                }
                self.begin_pass(pages);
            }
            Stage::Move(..) => return self.find_moves(pages, moves),
            Stage::MoveRoots(roots) if roots.is_empty() => self.stage = Stage::Truncate(u32::MAX),
            Stage::MoveRoots(roots) => {
                // Each such step changes the schema version, so there are as few as possible.
                let first = roots.len().saturating_sub((MOVED_BYTES_MAX / pages.size) as usize);
                let mut step = ShrinkStep::default();
                for root in roots.drain(first..) {
                    step.push(None, root, true);
                }
                return Ok(ShrinkAction::Commit(step));
            }
            Stage::Truncate(count_before) => {
                let is_end_free = FreeList::read(pages)?.highest() == Some(pages.count);
                if is_end_free && mem::replace(count_before, pages.count) > pages.count {
                    return Ok(ShrinkAction::Commit(ShrinkStep::default()));
                }
                return Ok(self.end_pass(pages, is_end_free));
            }
        }
        Ok(ShrinkAction::Continue)
    }

    fn begin_pass(&mut self, pages: &Pages<'_, ShrinkError>) {
        // After many deletions, overflow pages below a settled leaf can be beyond the new bound.
        let bound = pages.bound();
        if bound < self.settled_bound - self.settled_bound / 50 {
            (self.known.settled, self.settled_bound) = (PageSet::default(), bound);
        }
        (self.stage, self.found) = (Stage::Move(Walk::default(), Vec::new()), 0);
    }

    /// Continues the walk of a pass. The step is made in the transaction that has found its paths,
    /// so that few of them are outdated when it is applied.
    fn find_moves(
        &mut self,
        pages: &mut Pages<'_, ShrinkError>,
        moves_max: u32,
    ) -> Result<ShrinkAction, ShrinkError> {
        let Stage::Move(walk, roots) = &mut self.stage else { return Ok(ShrinkAction::Continue) };
        walk.resume(pages)?;
        let (bound, reads_end) = (pages.bound(), pages.reads + moves_max * READS_PER_MOVE);
        self.settled_bound = self.settled_bound.max(bound);
        let (mut step, mut moves) = (ShrinkStep::default(), 0);
        while pages.reads < reads_end || walk.is_in_chain() {
            let Some(visit) = walk.next(pages, bound, &mut self.known.settled)? else {
                self.stage = Stage::MoveRoots(mem::take(roots));
                break;
            };
            self.known.reached.insert(visit.page);
            if visit.page <= bound {
                continue;
            }
            self.found += 1;
            let depth = walk.ancestors().len();
            if depth == 0 {
                roots.push(visit.page);
                continue;
            }
            if let Some(link) = visit.label {
                step.links[link].is_moved = true;
            } else {
                let parent = walk.label_ancestors(|parent, page| step.push(parent, page, false));
                step.push(parent, visit.page, true);
            }
            moves += 1;
            let is_full = moves >= moves_max && moves as usize >= depth / LINKS_PER_MOVE;
            if is_full || moves == MOVED_BYTES_MAX / pages.size {
                break;
            }
        }
        Ok(if moves == 0 { ShrinkAction::Continue } else { ShrinkAction::Commit(step) })
    }

    /// Decides whether another pass follows.
    fn end_pass(&mut self, pages: &Pages<'_, ShrinkError>, is_end_free: bool) -> ShrinkAction {
        self.passes += 1;
        let fewest = self.fewest_found.unwrap_or(u32::MAX);
        if self.found >= fewest - fewest / 8 {
            self.futile_passes += 1;
        }
        self.fewest_found = Some(fewest.min(self.found));
        if is_small_enough(pages) {
            return ShrinkAction::Finish { leaked_page: None };
        }
        if self.futile_passes < FUTILE_PASSES_MAX {
            self.stage = Stage::Order;
            return ShrinkAction::Continue;
        }
        let KnownPages { reached, written, .. } = &self.known;
        let last = pages.count;
        let is_leaked = !is_end_free && !reached.contains(last) && !written.contains(last);
        ShrinkAction::Finish { leaked_page: is_leaked.then_some(last) }
    }
}

fn is_small_enough(pages: &Pages<'_, ShrinkError>) -> bool {
    pages.header(FREE_COUNT) <= (pages.count / 100).min(SLACK_BYTES_MAX / pages.size)
}

/// Runs `work` on one snapshot of the database.
fn in_transaction<T>(
    readers: &Readers,
    work: impl FnOnce(&mut Pages<'_, ShrinkError>) -> Result<T, ShrinkError>,
) -> Result<T, ShrinkError> {
    let mut reader = readers.page_reader()?;
    let PageSnapshot { page_size, page_count, .. } = reader.begin()?;
    let mut source = |page| {
        let mut content = Vec::new();
        reader.read([page], |_, data| content = data.to_vec())?;
        Ok(content)
    };
    work(&mut Pages::open(page_count, page_size, &mut source)?)
}
