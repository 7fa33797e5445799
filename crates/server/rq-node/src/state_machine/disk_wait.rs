//! Tells whether the applier waits for a disk that does not respond, as opposed to running a long write.
//!
//! Linux shows a thread that waits for I/O in the state `D`, and counts how often the thread has
//! begun to wait. While both stay the same, one operation has not completed. Other systems show nothing.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::{Mutex, OnceLock},
    time::Duration,
};

use rq_sync::lock;
use tokio::time::Instant;

/// A disk is stalled if one operation takes longer than this.
const STALL_MIN: Duration = Duration::from_secs(1);

/// Observes the applier's thread from other threads.
#[derive(Debug, Default)]
pub(crate) struct DiskWait {
    /// The thread's status file in `/proc`.
    status: OnceLock<PathBuf>,
    /// The number of the last wait that was seen, and when it was first seen.
    last_wait: Mutex<Option<(u64, Instant)>>,
}

impl DiskWait {
    /// Observes the calling thread from now on.
    pub(super) fn watch_this_thread(&self) {
        if let Ok(thread) = fs::read_link("/proc/thread-self") {
            self.status.get_or_init(|| Path::new("/proc").join(thread).join("status"));
        }
    }

    /// For how long the calls of this method have found the thread in one wait, if that is a stall.
    pub(crate) fn stall(&self) -> Option<Duration> {
        self.observe(&fs::read_to_string(self.status.get()?).ok()?)
    }

    fn observe(&self, status: &str) -> Option<Duration> {
        let field = |name| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        if !field("State:")?.starts_with('D') {
            return None;
        }
        let number = field("voluntary_ctxt_switches:")?.parse().ok()?;

        let mut last_wait = lock(&self.last_wait);
        last_wait.take_if(|(last_number, _)| *last_number != number);
        let (_, since) = last_wait.get_or_insert_with(|| (number, Instant::now()));
        Some(since.elapsed()).filter(|time| *time >= STALL_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_one_long_wait_for_the_disk_is_a_stall() {
        let wait = DiskWait::default();
        for (state, waits, seconds) in [
            ("R (running)", 1, None),
            ("R (running)", 1, None),
            ("S (sleeping)", 2, None),
            ("S (sleeping)", 2, None),
            ("D (disk sleep)", 3, None),
            ("D (disk sleep)", 90, None),
            ("D (disk sleep)", 90, Some(1)),
            ("D (disk sleep)", 90, Some(2)),
        ] {
            tokio::time::advance(Duration::from_secs(1)).await;
            let status = format!("State:\t{state}\nvoluntary_ctxt_switches:\t{waits}\n");
            assert_eq!(wait.observe(&status).map(|time| time.as_secs()), seconds, "{status}");
        }
    }
}
