//! Logs and counts requests with a wrong user name or password.

use std::time::{Duration, Instant};

use rq_security::Credentials;
use rq_sync::lock;

use crate::server::{attribution::shortened, service::Service};

/// At most [`LINES_MAX`] failures are logged in this time, so that a client cannot fill the disk.
const INTERVAL: Duration = Duration::from_secs(10);
const LINES_MAX: u32 = 10;

/// The rate of the log's lines.
#[derive(Debug, Default)]
pub(crate) struct FailedLogins {
    interval_began: Option<Instant>,
    lines: u32,
    /// The failures since the last line.
    omitted: u64,
}

impl FailedLogins {
    /// Returns `None` if this failure is not logged, and otherwise the number of those before it that were not.
    fn admit(&mut self, now: Instant) -> Option<u64> {
        if self.interval_began.is_none_or(|began| now - began >= INTERVAL) {
            self.interval_began = Some(now);
            self.lines = 0;
        }
        if self.lines == LINES_MAX {
            self.omitted += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.omitted))
    }
}

impl Service {
    /// Records that the client of the running task has sent wrong credentials.
    pub(crate) fn record_failed_login(&self, credentials: &Credentials) {
        self.metrics.failed_logins.increment();
        let Some(omitted) = lock(&self.failed_logins).admit(Instant::now()) else { return };

        let user = shortened(credentials.username());
        let address = rq_node::client_address()
            .map_or("an unknown address".to_owned(), |it| it.ip().to_canonical().to_string());
        let omission = if omitted > 0 {
            format!(" ({omitted} earlier ones were not logged)")
        } else {
            String::new()
        };
        tracing::warn!(
            component = "auth",
            "failed login of user {user:?} from {address}{omission}"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_beyond_the_rate_are_counted_in_the_next_line() {
        let mut logins = FailedLogins::default();
        let start = Instant::now();
        let lines: Vec<_> = (0..LINES_MAX + 5).filter_map(|_| logins.admit(start)).collect();
        assert_eq!(lines, [0; LINES_MAX as usize]);
        assert_eq!(logins.admit(start + INTERVAL), Some(5));
    }
}
