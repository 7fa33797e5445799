//! Keeps new writes out of the log while an entry takes long to apply.
//!
//! They would wait for that entry in any case. But a write that times out in the batcher's queue is
//! *not done*, whereas the outcome of a write in the log is unknown.

use crate::{
    replication::raft::consensus::Consensus,
    state_machine::{current_entry::LONG_ENTRY, progress::Progress},
};

/// Waits for the end of a long entry, unless this node stops or loses its leadership first.
pub(super) async fn wait_for_end(progress: &Progress, consensus: &Consensus) {
    while let Some((entry, _)) = progress.entry_running_for(LONG_ENTRY) {
        if progress.is_stopping() || consensus.has_lost_leadership().await {
            return;
        }
        if progress.wait_applied(entry.index, LONG_ENTRY).await.is_ok() {
            // The next entry in the log may turn out to be long too.
            let commit_index = consensus.view().commit_index;
            drop(progress.wait_applied(commit_index, 2 * LONG_ENTRY).await);
        }
    }
}
