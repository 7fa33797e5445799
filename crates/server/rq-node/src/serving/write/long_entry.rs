//! Keeps new writes out of the log while an entry takes long to apply.
//!
//! They would wait for that entry in any case. But a write that times out in the batcher's queue is
//! *not done*, whereas the outcome of a write in the log is unknown.

use crate::{
    replication::raft::consensus::Consensus,
    state_machine::{current_entry::LONG_ENTRY, health::Health},
};

/// Waits for the end of a long entry, unless this node stops or loses its leadership first.
pub(super) async fn wait_for_end(health: &Health, consensus: &Consensus) {
    while let Some((entry, _)) = health.progress.entry_running_for(LONG_ENTRY) {
        if health.is_stopping() || consensus.has_lost_leadership().await {
            return;
        }
        if health.progress.wait_applied(entry.index, LONG_ENTRY).await.is_ok() {
            // The next entry in the log may turn out to be long too.
            let commit_index = consensus.view().commit_index;
            drop(health.progress.wait_applied(commit_index, 2 * LONG_ENTRY).await);
        }
    }
}
