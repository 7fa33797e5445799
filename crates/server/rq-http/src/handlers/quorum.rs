//! Explains why there is no leader: which nodes are voters, which are reachable, and how many are needed.
//!
//! Probing the other nodes is too slow for a status or error response. So they are probed in the background when the
//! last result is old, and responses always show the last result.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use rq_node::Node;
use rq_sync::lock;

/// How old the result of a probe may be before the members are probed again.
const PROBE_MAX_AGE: Duration = Duration::from_secs(2);
/// The timeout for probing a node.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// The minimum time between two log lines about a missing leader.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Caches which members were reachable at the last probe.
#[derive(Debug, Default)]
pub(crate) struct QuorumProbe {
    state: Mutex<ProbeState>,
    is_probing: AtomicBool,
}

#[derive(Debug, Default)]
struct ProbeState {
    /// When the members were probed, and which of them responded.
    reachable: Option<(Instant, Vec<String>)>,
    logged_at: Option<Instant>,
}

/// What is known about the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct QuorumStatus {
    /// The node IDs of all voters.
    pub(crate) voters: Vec<String>,
    /// The voters that responded to the last probe, including this node; `None` before the first probe.
    pub(crate) reachable: Option<Vec<String>>,
    /// How many voters are needed to elect a leader.
    pub(crate) needed: usize,
    /// How long ago this node last heard from a leader; `None` for never.
    pub(crate) last_contact: Option<Duration>,
}

impl QuorumProbe {
    /// Returns the last result. If that is old and `is_wanted`, starts contacting the others in the background.
    pub(crate) fn status(self: &Arc<Self>, node: &Node, is_wanted: bool) -> QuorumStatus {
        let voters: Vec<String> = node
            .members()
            .into_iter()
            .filter(|member| member.voter)
            .map(|member| member.id)
            .collect();
        let (reachable, is_fresh) = {
            let state = self.state();
            let fresh = |at: &Instant| at.elapsed() < PROBE_MAX_AGE;
            (
                state.reachable.as_ref().map(|(_, names)| names.clone()),
                state.reachable.as_ref().is_some_and(|(at, _)| fresh(at)),
            )
        };
        if !is_fresh && is_wanted {
            self.start_probe(node);
        }
        QuorumStatus {
            needed: voters.len() / 2 + 1,
            reachable: reachable
                .map(|names| names.into_iter().filter(|name| voters.contains(name)).collect()),
            voters,
            last_contact: node.last_contact(),
        }
    }

    /// Logs, at intervals, why there is no leader.
    pub(crate) fn log_missing_leader(&self, status: &QuorumStatus) {
        let mut state = self.state();
        if status.reachable.is_none()
            || state.logged_at.is_some_and(|at| at.elapsed() < LOG_INTERVAL)
        {
            return;
        }
        state.logged_at = Some(Instant::now());
        drop(state);
        tracing::warn!(component = "http", "leader not found: {}", status.detail());
    }

    fn start_probe(self: &Arc<Self>, node: &Node) {
        if self.is_probing.swap(true, Ordering::AcqRel) {
            return;
        }
        let (quorum, node) = (Arc::clone(self), node.clone());
        tokio::spawn(async move {
            if let Ok(contacts) = node.contact_members(PROBE_TIMEOUT, 0).await {
                let reached = contacts.into_iter().filter(|contact| contact.reached.is_ok());
                let names = reached.map(|contact| contact.member.id).collect();
                quorum.state().reachable = Some((Instant::now(), names));
            }
            quorum.is_probing.store(false, Ordering::Release);
        });
    }

    fn state(&self) -> std::sync::MutexGuard<'_, ProbeState> {
        lock(&self.state)
    }
}

impl QuorumStatus {
    /// The status as one line, for the `X-Rq-Detail` header.
    pub(crate) fn detail(&self) -> String {
        let reachable =
            self.reachable.as_ref().map_or_else(|| "unknown".to_owned(), |names| names.join(","));
        let contact = self.last_contact.map_or_else(
            || "never".to_owned(),
            |elapsed| format!("{:.1}s ago", elapsed.as_secs_f64()),
        );
        format!(
            "voters={}; reachable={reachable}; needed={}; last-contact={contact}",
            self.voters.join(","),
            self.needed
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_detail_names_everything() {
        let status = QuorumStatus {
            voters: vec!["1".to_owned(), "2".to_owned(), "3".to_owned()],
            reachable: Some(vec!["1".to_owned()]),
            needed: 2,
            last_contact: Some(Duration::from_millis(3240)),
        };
        let expected = "voters=1,2,3; reachable=1; needed=2; last-contact=3.2s ago";
        assert_eq!(status.detail(), expected);
        let unknown = QuorumStatus { reachable: None, last_contact: None, ..status };
        let expected = "voters=1,2,3; reachable=unknown; needed=2; last-contact=never";
        assert_eq!(unknown.detail(), expected);
    }
}
