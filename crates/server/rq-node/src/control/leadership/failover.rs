//! Starts an election shortly after the leader's lease has expired.
//!
//! openraft's own timer would wait for up to a second lease (see `raft::timing`). This task starts a pre-vote after a
//! random delay instead. The delay grows with the round-trip time, because candidates that start within one round trip
//! of each other split the vote. Once any real election has begun, openraft's timer handles the retries.

use std::sync::Weak;

use rq_recorder::Cause;

use super::Leadership;

/// Starts a regular election whenever the leader is lost. Runs until the node stops.
pub(super) async fn watch(leadership: Weak<Leadership>) {
    let mut is_due = false;
    let mut challenged_term = None;
    loop {
        let Some(node) = leadership.upgrade() else { return };
        if node.state.health.is_stopping() || node.replication.consensus.has_ended() {
            return;
        }
        let timeouts = *node.replication.consensus.timeouts();
        let pause = match node.state.progress.time_since_leader_contact() {
            Some(since_contact) if since_contact < timeouts.lease => {
                is_due = false;
                timeouts.lease.saturating_sub(since_contact)
            }
            Some(since_contact) if since_contact < timeouts.lease * 2 => {
                // A drained node waits for openraft's timer, so that any other voter is elected first.
                if std::mem::replace(&mut is_due, true) && !node.is_drained() {
                    let term = node.replication.consensus.term();
                    if node.replication.consensus.challenge_leader().await
                        && challenged_term.replace(term) != Some(term)
                    {
                        node.base.metrics.events.succession(term, Cause::LeaderSilent);
                    }
                }
                node.base.environment.random_below(
                    timeouts.election_jitter + node.replication.consensus.round_trips(3),
                )
            }
            // No leader was heard yet, or openraft's timer has expired by now.
            _ => {
                is_due = false;
                timeouts.lease
            }
        };
        drop(node);
        tokio::time::sleep(pause).await;
    }
}
