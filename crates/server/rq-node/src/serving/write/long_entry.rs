//! Keeps new writes out of the log while an entry takes long to apply, or many wait for that.
//!
//! They would wait for that entry in any case. But a write that times out in the batcher's queue is
//! *not done*, whereas the outcome of a write in the log is unknown.

use crate::{
    replication::ReplicationLayer,
    state_machine::{current_entry::LONG_ENTRY, health::Health},
};

/// How many entries of the log may be unapplied. Each takes time that the costs of its statements
/// do not show, so it is better that the next entry has more requests.
const UNAPPLIED_ENTRIES_MAX: u64 = 32;

/// Waits until the applier keeps up, unless this node stops or loses its leadership first.
pub(super) async fn wait_for_applier(health: &Health, replication: &ReplicationLayer) {
    let consensus = &replication.consensus;
    let needed = replication.log.state().next.saturating_sub(UNAPPLIED_ENTRIES_MAX);
    while health.progress.wait_applied(needed, LONG_ENTRY).await.is_err() {
        if health.is_stopping() || consensus.has_lost_leadership().await {
            return;
        }
    }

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
