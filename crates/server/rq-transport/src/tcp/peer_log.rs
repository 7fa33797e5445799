//! Rate-limits log lines about peers, so that unauthenticated clients cannot flood the log.
//!
//! Each combination of peer and reason is logged once per interval. The next line reports how many were suppressed.

use std::{collections::HashMap, net::SocketAddr, sync::Mutex, time::Duration};

use rq_sync::lock;
use tokio::time::Instant;

/// The minimum time between identical lines.
const REPEAT_INTERVAL: Duration = Duration::from_secs(10);
/// The minimum time between identical lines about an unreachable node, unless it was reached in between.
const UNREACHABLE_REPEAT_INTERVAL: Duration = Duration::from_hours(1);
/// The maximum number of remembered lines. Beyond it, all are forgotten.
const REMEMBERED_MAX: usize = 256;
/// The maximum number of lines per [`REPEAT_INTERVAL`], for all peers together.
const LINES_MAX: u32 = 64;

/// The key under which a successful reconnect is remembered.
const REACHED: &str = "reached again";

/// Longer reasons are truncated.
const REASON_CHARS_MAX: usize = 400;

/// A rate-limited log of connection events.
#[derive(Debug, Default)]
pub(crate) struct PeerLog {
    state: Mutex<LogState>,
}

#[derive(Debug, Default)]
struct LogState {
    logged: HashMap<(String, String), LoggedLine>,
    /// The start of the current window, and the number of lines in it.
    window: Option<(Instant, u32)>,
}

#[derive(Debug)]
struct LoggedLine {
    /// When the line was first logged.
    first: Instant,
    at: Instant,
    suppressed: u64,
}

impl PeerLog {
    /// Warns that an incoming connection was closed.
    pub(crate) fn refused(&self, peer: SocketAddr, reason: &str) {
        let reason = &sanitize(reason);
        let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
        if let Some(suppressed) = self.is_new(&peer.ip().to_string(), reason) {
            tracing::warn!(
                component = "mux",
                "refused {peer}: {reason}{}",
                suppressed_suffix(suppressed)
            );
        }
    }

    /// Warns that an outgoing connection failed.
    pub(crate) fn unreachable(&self, to: &str, reason: &str) {
        let reason = &sanitize(reason);
        if let Some(suppressed) = self.is_new_for(UNREACHABLE_REPEAT_INTERVAL, to, reason) {
            let minutes = self.duration_of(to, reason).as_secs() / 60;
            let since = if minutes > 0 { format!(" for {minutes} min") } else { String::new() };
            tracing::warn!(
                component = "mux",
                "cannot reach {to}{since}: {reason}{}",
                suppressed_suffix(suppressed)
            );
        }
    }

    /// Logs that an unreachable node is reachable again.
    pub(crate) fn reached(&self, to: &str) {
        if let Some(suppressed) = self.is_new(to, REACHED) {
            self.forget(to);
            tracing::info!(
                component = "mux",
                "reached {to} again{}",
                suppressed_suffix(suppressed)
            );
        }
    }

    /// Logs a local error.
    pub(crate) fn error(&self, text: &str) {
        if let Some(suppressed) = self.is_new("", text) {
            tracing::error!(component = "mux", "{text}{}", suppressed_suffix(suppressed));
        }
    }

    /// All remembered lines, for tests.
    #[cfg(test)]
    pub(crate) fn logged(&self) -> Vec<String> {
        let state = lock(&self.state);
        state.logged.keys().map(|(peer, reason)| format!("{peer}: {reason}")).collect()
    }

    /// How long ago this line was first logged since the peer was last reached.
    fn duration_of(&self, peer: &str, reason: &str) -> Duration {
        let state = lock(&self.state);
        let logged = state.logged.get(&(peer.to_owned(), reason.to_owned()));
        logged.map_or(Duration::ZERO, |logged| logged.first.elapsed())
    }

    /// Forgets the failures of a peer, so that the next one is logged again.
    fn forget(&self, peer: &str) {
        let mut state = lock(&self.state);
        state.logged.retain(|(of, reason), _| of != peer || reason == REACHED);
    }

    /// Returns how often the line was suppressed since it was last logged; `None` if it is suppressed again.
    fn is_new(&self, peer: &str, reason: &str) -> Option<u64> {
        self.is_new_for(REPEAT_INTERVAL, peer, reason)
    }

    fn is_new_for(&self, quiet: Duration, peer: &str, reason: &str) -> Option<u64> {
        let now = Instant::now();
        let mut state = lock(&self.state);
        let key = (peer.to_owned(), reason.to_owned());
        if let Some(logged) = state.logged.get_mut(&key)
            && now - logged.at < quiet
        {
            logged.suppressed += 1;
            return None;
        }
        match &mut state.window {
            Some((began, lines)) if now - *began < REPEAT_INTERVAL => {
                if *lines >= LINES_MAX {
                    return None;
                }
                *lines += 1;
            }
            window => *window = Some((now, 1)),
        }
        if state.logged.len() >= REMEMBERED_MAX {
            state.logged.clear();
        }
        let first = state.logged.get(&key).map_or(now, |logged| logged.first);
        let before = state.logged.insert(key, LoggedLine { first, at: now, suppressed: 0 });
        Some(before.map_or(0, |logged| logged.suppressed))
    }
}

/// Removes control characters and truncates, because a reason may quote an untrusted certificate.
fn sanitize(reason: &str) -> String {
    reason.chars().filter(|character| !character.is_control()).take(REASON_CHARS_MAX).collect()
}

fn suppressed_suffix(suppressed: u64) -> String {
    if suppressed == 0 {
        String::new()
    } else {
        format!(" (similar messages suppressed: {suppressed})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn repeated_lines_are_suppressed_and_counted() {
        let peer_log = PeerLog::default();
        assert_eq!(peer_log.is_new("a", "x"), Some(0));
        assert_eq!(peer_log.is_new("a", "x"), None);
        assert_eq!(peer_log.is_new("a", "x"), None);
        assert_eq!(peer_log.is_new("a", "y"), Some(0));
        assert_eq!(peer_log.is_new("b", "x"), Some(0));
        tokio::time::advance(REPEAT_INTERVAL).await;
        assert_eq!(peer_log.is_new("a", "x"), Some(2));
    }

    #[tokio::test(start_paused = true)]
    async fn an_unreachable_node_is_logged_once_an_hour() {
        let peer_log = PeerLog::default();
        let away = |peer_log: &PeerLog| {
            peer_log.is_new_for(UNREACHABLE_REPEAT_INTERVAL, "a", "x").is_some()
        };
        let mut logged = 0;
        for _ in 0..3 * 360 {
            logged += usize::from(away(&peer_log));
            tokio::time::advance(REPEAT_INTERVAL).await;
        }
        assert_eq!((logged, peer_log.duration_of("a", "x").as_secs() / 3600), (3, 3));
        peer_log.reached("a");
        assert!(away(&peer_log) && !away(&peer_log));
        assert_eq!(peer_log.duration_of("a", "x"), Duration::ZERO);
    }

    #[test]
    fn untrusted_text_is_sanitized_and_truncated() {
        assert_eq!(sanitize("a\n\u{1b}[31mb\0"), "a[31mb");
        assert_eq!(sanitize(&"x".repeat(1 << 20)).len(), REASON_CHARS_MAX);
    }

    #[tokio::test(start_paused = true)]
    async fn many_peers_cause_a_limited_number_of_lines() {
        let peer_log = PeerLog::default();
        let logged = (0..10_000).filter(|i| peer_log.is_new(&i.to_string(), "x").is_some()).count();
        assert_eq!(logged, LINES_MAX as usize);
        tokio::time::advance(REPEAT_INTERVAL).await;
        assert_eq!(peer_log.is_new("late", "x"), Some(0));
    }
}
