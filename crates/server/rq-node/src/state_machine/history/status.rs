//! Reports how far back the history reaches, without reading a file.

use std::sync::atomic::Ordering;

use rq_history::status::{HistoryStatus, RecordedRange, timestamp};
use rq_sync::lock;

use super::History;

impl History {
    /// The current status, or that of the last maintenance while the applier waits for the disk.
    pub(crate) fn status(&self) -> HistoryStatus {
        match self.state.try_lock() {
            Ok(state) => self.status_of(&state),
            Err(_) => lock(&self.last_status).clone(),
        }
    }

    pub(super) fn update_status(&self) {
        let status = self.status_of(&lock(&self.state));
        *lock(&self.last_status) = status;
    }

    fn status_of(&self, state: &super::State) -> HistoryStatus {
        let mut ranges: Vec<RecordedRange> = Vec::new();
        for (&first, segment) in &state.segments {
            let Some(last) = segment.last.map(|last| last.min(state.end_of(first))) else {
                continue;
            };
            let last = (last < state.applied).then_some(last);
            let oldest = segment.oldest_ms.and_then(timestamp);
            match ranges.last_mut() {
                Some(range) if range.last == first.checked_sub(1) => {
                    range.last = last;
                    range.oldest = range.oldest.or(oldest);
                }
                _ => ranges.push(RecordedRange { first, last, oldest }),
            }
        }
        HistoryStatus {
            oldest: ranges.iter().find_map(|range| range.oldest),
            keep_seconds: self.options.history_keep.as_secs(),
            bytes: state.used_bytes(),
            limit_bytes: self.limit.load(Ordering::Relaxed),
            limited_by_size: state.shrink_cause.is_some(),
            ranges,
        }
    }
}
