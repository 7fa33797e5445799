//! Lets the notice of a commit ride on the next entry.
//!
//! openraft announces each commit in an append without entries, which doubles the messages of a client that writes one
//! request after the other. A notice is held back only while entries follow their predecessors' commits closely, and only
//! for a follower that reports that nobody reads from it.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// How long a notice waits for the next entry.
const DELAY: Duration = Duration::from_millis(2);

/// The commit notices for one follower.
pub(super) struct CommitNotices<T> {
    held: Option<T>,
    /// The end of the delay of the first notice since the last entry.
    deadline: Option<Instant>,
    /// Whether the last entry came within that delay.
    is_streaming: bool,
}

impl<T> CommitNotices<T> {
    pub(super) fn new() -> Self {
        Self { held: None, deadline: None, is_streaming: false }
    }

    /// Records that an entry is sent. Its request has the latest commit index.
    pub(super) fn record_entry(&mut self) {
        self.held = None;
        self.is_streaming = self.deadline.take().is_some_and(|at| Instant::now() <= at);
    }

    /// Holds a notice back, or returns it if it must be sent now. It replaces an earlier one.
    pub(super) fn offer(&mut self, notice: T, may_wait: bool) -> Option<T> {
        self.deadline.get_or_insert_with(|| Instant::now() + DELAY);
        self.held = Some(notice);
        self.held.take_if(|_| !(may_wait && self.is_streaming))
    }

    /// Waits until the held notice must be sent; `None` at once if there is none. Cancelling this loses nothing.
    pub(super) async fn due(&mut self) -> Option<T> {
        sleep_until(self.deadline.filter(|_| self.held.is_some())?).await;
        self.take()
    }

    /// Gives up the held notice.
    pub(super) fn take(&mut self) -> Option<T> {
        self.held.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_notice_waits_only_in_a_stream_of_writes_to_an_unread_follower() {
        let mut notices = CommitNotices::new();
        notices.record_entry();
        assert_eq!(notices.offer(1, true), Some(1), "a single write");
        notices.record_entry();
        assert_eq!(notices.offer(2, true), None);
        notices.record_entry();
        assert_eq!(notices.due().await, None, "the entry has carried the notice");
        assert_eq!(notices.offer(3, false), Some(3), "the follower has readers");
        notices.record_entry();
        assert_eq!((notices.offer(4, true), notices.offer(5, true)), (None, None));
        assert_eq!(notices.due().await, Some(5), "the last write of a stream");
        tokio::time::sleep(DELAY).await;
        notices.record_entry();
        assert_eq!(notices.offer(6, true), Some(6), "a write after a pause");
    }
}
