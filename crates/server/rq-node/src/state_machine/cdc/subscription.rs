//! Reads the recorded changes in order, for one subscriber.

use std::{
    io,
    sync::{Arc, PoisonError, atomic::Ordering},
    time::{Duration, Instant},
};

use rq_sync::lock;

use super::{
    Changes, Recorded, record,
    store::{NextRecord, ReadPosition, Store, View},
};

/// The reason given for a gap before the oldest record.
const NOT_RETAINED: &str = "older changes are not kept";

/// A subscription: reads changes in order.
#[derive(Debug)]
pub struct Subscription {
    changes: Arc<Changes>,
    bookmark: Bookmark,
    view: View,
    /// The notification count when `view` was created.
    view_generation: Option<u64>,
}

/// How far a subscription has read. Subscriptions with equal bookmarks read the same changes next,
/// so one of them can read for all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Bookmark {
    /// The last entry that was returned; `None` to begin with the first that is recorded.
    after: Option<u64>,
    /// The last entry applied before the subscription began, if the node was not recording then. The gap up to it is
    /// stored only with the next entry, which may never come.
    unrecorded: Option<u64>,
    place: Option<ReadPosition>,
    /// The notification count at which nothing was left to read; `None` if more may be left.
    caught_up_at: Option<u64>,
}

impl Subscription {
    pub(super) fn new(changes: Arc<Changes>, after: Option<u64>, unrecorded: Option<u64>) -> Self {
        let bookmark = Bookmark { after, unrecorded, place: None, caught_up_at: None };
        Self { changes, bookmark, view: View::default(), view_generation: None }
    }

    /// Waits for the next changes, up to `timeout`; `None` if there were none.
    ///
    /// # Errors
    /// The node was closed, or its disk fails.
    pub fn next(&mut self, timeout: Duration) -> io::Result<Option<Recorded>> {
        let deadline = Instant::now() + timeout;
        self.bookmark.caught_up_at = None;
        loop {
            if let Some(recorded) = self.read()? {
                return Ok(Some(recorded));
            }

            let is_stopping = &self.changes.is_stopping;
            let generation = || self.changes.generation.load(Ordering::Acquire);
            let mut state = lock(&self.changes.state);
            while self.view_generation == Some(generation()) && !is_stopping.load(Ordering::Relaxed)
            {
                let left = deadline.saturating_duration_since(Instant::now());
                if left.is_zero() {
                    self.bookmark.caught_up_at = Some(generation());
                    return Ok(None);
                }
                let waited = self.changes.news.wait_timeout(state, left);
                state = waited.unwrap_or_else(PoisonError::into_inner).0;
            }
            if is_stopping.load(Ordering::Relaxed) {
                return Err(io::Error::other("the node is being stopped"));
            }
            self.view_generation = Some(generation());
            self.view = state.store.as_ref().map(Store::view).unwrap_or_default();
        }
    }

    /// Waits, without a thread, until [`Self::next`] may have changes or an error to return.
    pub async fn readable(&self) {
        loop {
            let notified = self.changes.async_news.notified();
            if self.bookmark.caught_up_at != Some(self.changes.generation.load(Ordering::Acquire))
                || self.is_ended()
            {
                return;
            }
            notified.await;
        }
    }

    /// Whether the node is about to stop. [`Self::next`] then fails after the changes that it has seen.
    pub fn is_ended(&self) -> bool {
        self.changes.is_stopping.load(Ordering::Relaxed)
    }

    /// How far this subscription has read.
    pub fn bookmark(&self) -> Bookmark {
        self.bookmark
    }

    /// Continues from where another subscription has stopped.
    pub fn resume_at(&mut self, bookmark: Bookmark) {
        self.bookmark = bookmark;

        // The old view may end before the bookmark, and it keeps removed files open.
        self.view = View::default();
        self.view_generation = None;
    }

    fn read(&mut self) -> io::Result<Option<Recorded>> {
        let Bookmark { after, unrecorded, place, .. } = &mut self.bookmark;
        loop {
            let next_record = match self.view.next(after.unwrap_or_default(), place)? {
                NextRecord::Record(index, payload) => {
                    *after = Some(index);
                    record::decode(index, &payload).map_err(io::Error::other)?
                }
                NextRecord::Removed(index) => {
                    let wanted = after.replace(index);
                    if wanted.is_none() {
                        continue;
                    }
                    Recorded::Gap { index, reason: NOT_RETAINED.to_owned() }
                }
                NextRecord::Damaged(index) => {
                    *after = Some(index);
                    let reason = "changes were lost on this node's disk".to_owned();
                    Recorded::Gap { index, reason }
                }
                NextRecord::End => {
                    let unrecorded = unrecorded.take_if(|_| self.view_generation.is_some());
                    let Some(index) = unrecorded.filter(|index| Some(*index) > *after) else {
                        return Ok(None);
                    };
                    *after = Some(index);
                    Recorded::Gap { index, reason: NOT_RETAINED.to_owned() }
                }
            };
            return Ok(Some(next_record));
        }
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        let mut state = lock(&self.changes.state);
        state.followers -= 1;
        state.last_unsubscribe = Some(Instant::now());
    }
}
