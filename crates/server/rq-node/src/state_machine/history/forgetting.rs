//! Erases the writes up to a time, for `rqctl history forget`.
//!
//! The time is replicated: a log entry sets it, the database's metadata stores it, and snapshots carry
//! it. Searches omit the writes at once. The maintenance then erases them, and checks again after each
//! start.

use std::io;

use rq_history::{Filter, Page};
use rq_sync::lock;

use super::{
    History, Segment,
    format::{Frame, read_range},
    reading::PageQuery,
};

impl History {
    /// Forgets the writes up to this time, which the caller stores.
    pub(crate) fn forget(&self, until_ms: Option<i64>) {
        let mut state = lock(&self.state);
        state.forgotten_until_ms = state.forgotten_until_ms.max(until_ms);
    }

    /// The time up to which writes are forgotten.
    pub(crate) fn forgotten_until_ms(&self) -> Option<i64> {
        lock(&self.state).forgotten_until_ms
    }

    /// Removes the forgotten writes from a page of any member, which may not have erased them yet.
    pub(crate) fn omit_forgotten(&self, mut page: Page) -> Page {
        if let Some(until_ms) = lock(&self.state).forgotten_until_ms {
            // A prefix is removed, because an undo must see all writes after its own.
            let newest = page.writes.iter().rposition(|write| write.time_ms <= until_ms);
            page.writes.drain(..newest.map_or(0, |position| position + 1));
            page.oldest_ms = page.oldest_ms.map(|oldest_ms| oldest_ms.max(until_ms));
        }
        page
    }

    /// Erases all entries up to the newest forgotten write.
    pub(super) fn erase_forgotten(&self) -> io::Result<()> {
        let state = lock(&self.state);
        let until_ms = state.forgotten_until_ms;
        if until_ms == state.erased_until_ms {
            return Ok(());
        }
        drop(state);
        if let Some(index) = self.newest_write_until(until_ms) {
            // Whole segments go first, which frees space for the split.
            self.remove_oldest_while(|| {
                lock(&self.state).segments.range(..=index).nth(1).is_some()
            });
            if !self.split_after(index)? {
                return Ok(());
            }
            self.remove_oldest_while(|| {
                lock(&self.state).segments.range(..=index).next().is_some()
            });
            self.files.sync_directory(&self.directory)?;
            lock(&self.state).shrink_cause = None;
            tracing::info!(component = "history", "the history up to log entry {index} is erased");
        }
        lock(&self.state).erased_until_ms = until_ms;
        Ok(())
    }

    fn newest_write_until(&self, until_ms: Option<i64>) -> Option<u64> {
        let filter = Filter { until_ms, ..Filter::default() };
        let last = lock(&self.state).applied;
        let mut query = PageQuery { first: 0, last, is_backward: true, filter };
        loop {
            let page = self.page(&query);
            if let Some(write) = page.writes.last() {
                return Some(write.id.index);
            }
            query.last = page.first.checked_sub(1)?;
        }
    }

    /// Copies the entries that follow `index` in its segment to a new journal. Returns false if the
    /// applier is still writing to that segment.
    fn split_after(&self, index: u64) -> io::Result<bool> {
        let _maintenance = lock(&self.maintenance);
        let mut state = lock(&self.state);
        let Some((&first, &segment)) = state.segments.range(..=index).next_back() else {
            return Ok(true);
        };
        if let Some(journal) = state.journal.as_ref().filter(|journal| journal.first == first) {
            if journal.pending.is_some() {
                return Ok(false);
            }
            state.journal = None;
        }
        let end = state.end_of(first);
        drop(state);
        let journal = if segment.is_sealed {
            let file = self.files.open(&self.path(first, "segment"))?;
            let header = Frame::read(&*file, 0)?;
            Frame::read(&*file, header.encoded_length() as u64)?.decompress()?
        } else {
            read_range(&*self.files.open(&self.path(first, "journal"))?, 0, u64::MAX)?
        };
        let mut kept = Vec::new();
        for entry in self.valid_entries(journal, first, end) {
            if entry.number > index {
                kept.extend(Frame::encode(entry.number, &entry.payload)?);
            }
        }
        if !kept.is_empty() {
            self.store(index + 1, "journal", &kept)?;
            let segment = Segment { bytes: kept.len() as u64, ..Segment::default() };
            lock(&self.state).segments.insert(index + 1, segment);
        }
        Ok(true)
    }
}
