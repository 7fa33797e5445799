//! Seals journals, and removes the oldest segments for their age or for space.

use std::{io, sync::atomic::Ordering};

use prost::Message as _;
use rq_history::{SegmentSummary, WriteId};
use rq_sync::lock;

use super::{
    History, Segment,
    format::{Frame, damaged, read_range},
};

/// The longest time for which a journal stays open, and so by which a record can outlast the retention.
const JOURNAL_AGE_MAX_MS: i64 = 60 * 60 * 1000;
/// The history takes at most this part of the disk.
const DISK_DIVISOR: u64 = 10;
/// How many journals are sealed before the limit is checked again.
const SEALS_PER_ROUND: usize = 16;
/// How many summaries are read before the limit is checked again.
const SUMMARIES_PER_ROUND: usize = 1024;
/// How much the history may grow on a full disk, so that a brief shortage leaves no gap.
const GROWTH_ON_FULL_DISK_BYTES: u64 = 256 << 10;

/// The causes of an early removal.
const SHORT_OF_SPACE: &str = "the disk has little free space";
const AT_LIMIT: &str = "the history has reached -limit-history-bytes, or a tenth of the disk";

impl History {
    /// Runs several times a second.
    pub(crate) fn maintain(&self, now_ms: i64) {
        if !self.is_enabled() {
            return;
        }
        if let Err(error) = self.erase_forgotten() {
            self.warn(&error);
        }
        let keep_ms = i64::try_from(self.options.history_keep.as_millis()).unwrap_or(i64::MAX);
        for first in self.closed_journals(now_ms, JOURNAL_AGE_MAX_MS.min(keep_ms / 16)) {
            if let Err(error) = self.seal(first, now_ms) {
                self.warn(&error);
            }
        }
        self.read_summaries();
        let has_expired = self.remove_oldest_while(|| {
            let time_ms =
                lock(&self.state).segments.values().next().and_then(|oldest| oldest.time_ms);
            time_ms.is_some_and(|time_ms| now_ms.saturating_sub(time_ms) > keep_ms)
        });
        if has_expired {
            lock(&self.state).shrink_cause = None;
        }
        self.update_limit();
        self.update_status();
    }

    /// Sets the limit from the state of the disk, and removes what exceeds it. While there are writes,
    /// the history takes no more than it leaves free above the minimum. If writes would be refused even
    /// without the history, it only stops growing.
    pub(super) fn update_limit(&self) {
        if !self.is_enabled() {
            return;
        }
        if self.stores_directories.load(Ordering::Relaxed) {
            self.limit.store(0, Ordering::Relaxed);
            return self.discard();
        }
        let total = self.gauge.total_bytes().unwrap_or(u64::MAX);
        let disk = self.gauge.now();
        let mut state = lock(&self.state);
        let has_writes = state.applied != state.applied_at_last_limit;
        state.applied_at_last_limit = state.applied;
        let used = state.used_bytes();
        let affordable = match disk.history_allowance(used) {
            None => *state.limit_on_full_disk.get_or_insert(used + GROWTH_ON_FULL_DISK_BYTES),
            Some(allowance) => {
                state.limit_on_full_disk = None;
                if has_writes { allowance } else { allowance.max(used + GROWTH_ON_FULL_DISK_BYTES) }
            }
        };
        drop(state);
        let configured = self.options.history_bytes_max.min(total / DISK_DIVISOR);
        let limit = configured.min(affordable);
        self.limit.store(limit, Ordering::Relaxed);
        self.shrink_to(limit, if affordable < configured { SHORT_OF_SPACE } else { AT_LIMIT });
    }

    /// Removes the oldest records beyond this size, and logs when that begins or its cause changes.
    fn shrink_to(&self, bytes: u64, cause: &'static str) {
        if self.remove_oldest_while(|| lock(&self.state).used_bytes() > bytes)
            && lock(&self.state).shrink_cause.replace(cause) != Some(cause)
        {
            tracing::warn!(
                component = "history",
                "the oldest writes are removed from the history before -history-keep has passed, \
                 and can no longer be undone: {cause}"
            );
        }
    }

    /// Removes the oldest records until this many bytes are free, unless removing all would not suffice.
    pub(crate) fn release_space(&self, needed: u64) {
        let used = lock(&self.state).used_bytes();
        if used > 0
            && let Some(kept) = self.gauge.now().free.saturating_add(used).checked_sub(needed)
            && kept < used
        {
            self.shrink_to(kept, SHORT_OF_SPACE);
        }
    }

    /// Removes this many bytes of the oldest records, or all if there are fewer.
    pub(crate) fn release_bytes(&self, bytes: u64) {
        let used = lock(&self.state).used_bytes();
        self.shrink_to(used.saturating_sub(bytes), SHORT_OF_SPACE);
    }

    /// Removes all records, because the database that they describe was wrong.
    pub(crate) fn discard(&self) {
        self.remove_oldest_while(|| true);
    }

    /// Closes a journal that is old enough, and returns the first indexes of the journals to seal.
    fn closed_journals(&self, now_ms: i64, age_max_ms: i64) -> Vec<u64> {
        let state = &mut *lock(&self.state);
        let mut closed = Vec::new();
        for (first, segment) in state.segments.iter_mut().filter(|(_, segment)| !segment.is_sealed)
        {
            let is_old = now_ms.saturating_sub(*segment.time_ms.get_or_insert(now_ms)) > age_max_ms;
            state.journal.take_if(|journal| {
                journal.first == *first && is_old && journal.length > 0 && journal.pending.is_none()
            });
            if state.journal.as_ref().is_none_or(|journal| journal.first != *first) {
                closed.push(*first);
            }
        }
        closed.truncate(SEALS_PER_ROUND);
        closed
    }

    fn seal(&self, first: u64, now_ms: i64) -> io::Result<()> {
        let _maintenance = lock(&self.maintenance);
        let journal_path = self.path(first, "journal");
        let mut journal = match self.files.open(&journal_path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => bytes::Bytes::new(),
            file => read_range(&*file?, 0, u64::MAX)?,
        };
        let end = lock(&self.state).end_of(first);
        let entries = self.valid_entries(journal.clone(), first, end);
        if let Some(last) = entries.last() {
            journal.truncate(entries.iter().map(Frame::encoded_length).sum());
            let summary =
                SegmentSummary::new(first, last.number, entries.iter().flat_map(Frame::writes))
                    .map_err(|_| damaged())?;
            // A leader's clock that is ahead must not extend the retention.
            let time_ms = summary.page.newest_ms.unwrap_or(now_ms).min(now_ms);
            let content = [
                Frame::encode(time_ms.cast_unsigned(), &summary.encode_to_vec())?,
                Frame::encode_compressed(&journal)?,
            ]
            .concat();
            self.sync_rows(last)?;
            self.store(first, "segment", &content)?;
            let segment = Segment {
                bytes: content.len() as u64,
                is_sealed: true,
                time_ms: Some(time_ms),
                last: Some(last.number),
                oldest_ms: summary.page.oldest_ms,
            };
            lock(&self.state).segments.insert(first, segment);
        } else {
            lock(&self.state).segments.remove(&first);
        }
        self.remove(&journal_path);
        Ok(())
    }

    /// Reads the extents of some segments that were sealed before the start, oldest first.
    fn read_summaries(&self) {
        let state = lock(&self.state);
        let unread = state
            .segments
            .iter()
            .filter(|(_, segment)| segment.is_sealed && segment.time_ms.is_none());
        let unread: Vec<u64> = unread.map(|(first, _)| *first).take(SUMMARIES_PER_ROUND).collect();
        drop(state);
        for first in unread {
            let file = self.files.open(&self.path(first, "segment"));
            let (time_ms, summary) = match file.and_then(|file| Frame::read(&*file, 0)) {
                Ok(header) => {
                    (header.number.cast_signed(), SegmentSummary::decode(header.payload).ok())
                }
                Err(error)
                    if matches!(
                        error.kind(),
                        io::ErrorKind::NotFound | io::ErrorKind::InvalidData
                    ) =>
                {
                    (i64::MIN, None)
                }
                Err(_) => continue,
            };
            if let Some(segment) = lock(&self.state).segments.get_mut(&first) {
                segment.time_ms = Some(time_ms);
                segment.last = summary.as_ref().map(|summary| summary.page.last);
                segment.oldest_ms = summary.and_then(|summary| summary.page.oldest_ms);
            }
        }
    }

    /// Makes the files of an entry's large writes durable.
    fn sync_rows(&self, entry: &Frame) -> io::Result<()> {
        for write in entry.writes().flatten().filter(|write| !write.chunks.is_empty()) {
            match self.files.open(&self.path(write.id, "rows")) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                file => file?.sync_data()?,
            }
        }
        Ok(())
    }

    /// Writes a file of a segment atomically and durably.
    pub(super) fn store(&self, first: u64, extension: &str, content: &[u8]) -> io::Result<()> {
        let partial = self.path(first, "partial");
        let write = || {
            let file = self.create(&partial)?;
            file.write_at(content, 0)?;
            file.sync_data()?;
            self.files.rename(&partial, &self.path(first, extension))
        };
        write().inspect_err(|_| self.remove(&partial))?;
        self.files.sync_directory(&self.directory)
    }

    /// Returns whether anything was removed.
    pub(super) fn remove_oldest_while(&self, is_due: impl Fn() -> bool) -> bool {
        let _maintenance = lock(&self.maintenance);
        let mut has_removed = false;
        while is_due() {
            let mut state = lock(&self.state);
            let oldest = state.segments.pop_first().map(|(first, _)| first);
            state.journal.take_if(|journal| Some(journal.first) == oldest);
            let index = state.segments.keys().next().copied().unwrap_or(u64::MAX);
            let kept = state.large_writes.split_off(&WriteId { index, position: 0 });
            let removed = std::mem::replace(&mut state.large_writes, kept);
            drop(state);
            for id in removed.into_keys() {
                self.remove(&self.path(id, "rows"));
            }
            let Some(first) = oldest else { break };
            has_removed = true;
            self.remove(&self.path(first, "journal"));
            self.remove(&self.path(first, "segment"));
        }
        self.gauge.set_history_bytes(lock(&self.state).used_bytes());
        has_removed
    }
}
