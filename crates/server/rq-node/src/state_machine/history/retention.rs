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

impl History {
    /// Runs several times a second.
    pub(crate) fn maintain(&self, now_ms: i64) {
        if !self.is_enabled() {
            return;
        }
        let keep_ms = i64::try_from(self.options.history_keep.as_millis()).unwrap_or(i64::MAX);
        for first in self.closed_journals(now_ms, JOURNAL_AGE_MAX_MS.min(keep_ms / 16)) {
            if let Err(error) = self.seal(first, now_ms) {
                self.remove(&self.path(first, "partial"));
                self.warn(&error);
            }
        }
        self.remove_oldest_while(|| {
            self.oldest_time_ms().is_some_and(|time_ms| now_ms.saturating_sub(time_ms) > keep_ms)
        });
        self.enforce_limit();
    }

    /// Sets the limit from the state of the disk, and removes what exceeds it. The history never takes more than it
    /// leaves free above the minimum, so it is gone before a write is refused.
    pub(crate) fn enforce_limit(&self) {
        if !self.is_enabled() {
            return;
        }
        let used_bytes = || lock(&self.state).used_bytes();
        let spare =
            self.free_bytes().saturating_add(used_bytes()).saturating_sub(self.free_bytes_min);
        let disk = self.files.total_space(&self.directory).unwrap_or(u64::MAX);
        let limit = if self.stores_directories.load(Ordering::Relaxed) {
            0
        } else {
            self.options.history_bytes_max.min(disk / DISK_DIVISOR).min(spare / 2)
        };
        self.limit.store(limit, Ordering::Relaxed);
        self.remove_oldest_while(|| used_bytes() > limit);
    }

    /// Removes the oldest records until this many bytes are free, unless removing all would not suffice.
    pub(crate) fn release_space(&self, needed: u64) {
        let used = lock(&self.state).used_bytes();
        if used > 0
            && let Some(kept) = self.free_bytes().saturating_add(used).checked_sub(needed)
            && kept < used
        {
            self.remove_oldest_while(|| lock(&self.state).used_bytes() > kept);
        }
    }

    /// Removes all records, because the database that they describe was wrong.
    pub(crate) fn discard(&self) {
        self.remove_oldest_while(|| true);
    }

    fn free_bytes(&self) -> u64 {
        self.files.free_space(&self.directory).unwrap_or(u64::MAX)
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
            let partial = self.path(first, "partial");
            let file = self.create(&partial)?;
            file.write_at(&content, 0)?;
            file.sync_data()?;
            self.files.rename(&partial, &self.path(first, "segment"))?;
            let segment =
                Segment { bytes: content.len() as u64, is_sealed: true, time_ms: Some(time_ms) };
            lock(&self.state).segments.insert(first, segment);
        } else {
            lock(&self.state).segments.remove(&first);
        }
        self.remove(&journal_path);
        Ok(())
    }

    fn oldest_time_ms(&self) -> Option<i64> {
        let (&first, &segment) = lock(&self.state).segments.first_key_value()?;
        if segment.time_ms.is_some() || !segment.is_sealed {
            return segment.time_ms;
        }
        let time_ms = match self
            .files
            .open(&self.path(first, "segment"))
            .and_then(|file| Frame::read(&*file, 0))
        {
            Ok(header) => header.number.cast_signed(),
            Err(error)
                if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData) =>
            {
                i64::MIN
            }
            Err(_) => return None,
        };
        lock(&self.state).segments.get_mut(&first)?.time_ms = Some(time_ms);
        Some(time_ms)
    }

    fn remove_oldest_while(&self, is_due: impl Fn() -> bool) {
        let _maintenance = lock(&self.maintenance);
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
            self.remove(&self.path(first, "journal"));
            self.remove(&self.path(first, "segment"));
        }
        self.used_bytes.store(lock(&self.state).used_bytes(), Ordering::Relaxed);
    }
}
