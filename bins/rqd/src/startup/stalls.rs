//! Logs when a job stalls, and when it advances again. The job itself may be unable to do so.

use std::{collections::HashSet, time::Duration};

use rq_http::NodeSlot;

const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Runs until the future is dropped.
pub(super) async fn log(slot: &NodeSlot) -> ! {
    let mut stalled = HashSet::new();
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        for (job, stall) in slot.jobs() {
            if let Some(stall) = stall {
                if stalled.insert(job.name) {
                    tracing::warn!("{stall}; {}", job.advice);
                }
            } else if stalled.remove(job.name) {
                tracing::info!("{} is no longer stalled", job.subject);
            }
        }
    }
}
