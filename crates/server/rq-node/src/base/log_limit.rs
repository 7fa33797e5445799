//! Rate limit for log lines that network events may cause: repeats of the same text are suppressed for a while.

use std::{
    collections::HashMap,
    sync::Mutex,
    time::{Duration, Instant},
};

use rq_sync::lock;

/// The minimum interval between two log lines with the same text.
const QUIET: Duration = Duration::from_secs(30);
/// Maximum number of remembered messages; beyond this, all are forgotten.
const TEXTS_MAX: usize = 256;

/// Remembers the texts logged recently. Each component has its own.
#[derive(Debug, Default)]
pub(crate) struct LogLimit {
    logged_at: Mutex<HashMap<String, Instant>>,
}

impl LogLimit {
    /// Logs a warning, unless the same text was logged recently.
    pub(crate) fn warn(&self, component: &'static str, text: &str) {
        if self.is_new(text) {
            tracing::warn!(component = component, "{text}");
        }
    }

    /// Logs at info level, unless the same message was logged recently.
    pub(crate) fn log_info(&self, component: &'static str, text: &str) {
        if self.is_new(text) {
            tracing::info!(component = component, "{text}");
        }
    }

    fn is_new(&self, text: &str) -> bool {
        let now = Instant::now();
        let mut logged_at = lock(&self.logged_at);
        if logged_at.get(text).is_some_and(|before| now.duration_since(*before) < QUIET) {
            return false;
        }
        if logged_at.len() >= TEXTS_MAX {
            logged_at.clear();
        }
        logged_at.insert(text.to_owned(), now);
        true
    }
}
