//! Rejects entries for which the log has no disk space, before they reach Raft. Inside Raft, an entry that waits for
//! disk space would block everything after it, including votes, and the cluster may need this node's vote.

use std::time::Duration;

use rq_storage::{Health, Log, LogSpace};
use tokio::time::Instant;

/// How long to wait for the log to determine its capacity. Preparing a segment file normally takes milliseconds.
const CAPACITY_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the log is polled while its capacity is unknown.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Whether the log can store this many bytes of records. Returns true if that is still unknown at the timeout.
pub(crate) async fn has_capacity(log: &Log, bytes: u64) -> bool {
    let deadline = Instant::now() + CAPACITY_TIMEOUT;
    loop {
        match log.space_for(bytes) {
            LogSpace::Enough => return true,
            LogSpace::None => return false,
            LogSpace::Soon if Instant::now() >= deadline => return true,
            LogSpace::Soon => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

/// Whether the log is already refusing records, and still has no space. This check never waits, so
/// that a heartbeat is not delayed by a large entry for which the log is preparing a segment.
pub(super) fn is_refusing_records(log: &Log) -> bool {
    log.health() == Health::WaitingForSpace && log.space_for(0) == LogSpace::None
}
