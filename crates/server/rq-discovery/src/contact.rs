//! Records the results of lookups, for the log and for the keys of `/status` that all modes share.

use std::{
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use jiff::Timestamp;
use rq_sync::lock;
use serde_json::{Value, json};
use tokio::time::Instant;

/// A repeated error is logged at most once in this interval.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The last result and the last error of lookups.
#[derive(Debug)]
pub(crate) struct LookupLog {
    /// The target of its log lines.
    component: &'static str,
    state: Mutex<LastLookup>,
}

#[derive(Debug, Default)]
struct LastLookup {
    at: Option<Timestamp>,
    addresses: Vec<String>,
    error: Option<String>,
    logged: Option<(String, Instant)>,
}

impl LookupLog {
    pub(crate) fn new(component: &'static str) -> Self {
        Self { component, state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, LastLookup> {
        lock(&self.state)
    }

    /// Stores the addresses found, and logs them if they have changed.
    pub(crate) fn note(&self, addresses: &[String]) {
        let mut state = self.state();
        state.at = Some(Timestamp::now());
        state.error = None;
        if state.addresses != addresses {
            tracing::info!(component = self.component, "resolved addresses: {addresses:?}");
            state.addresses = addresses.to_vec();
        }
    }

    /// Stores an error, and logs it unless it was logged recently.
    pub(crate) fn fail(&self, error: String) {
        let mut state = self.state();
        let logged = state.logged.as_ref();
        if logged.is_none_or(|(last, at)| *last != error || at.elapsed() > LOG_INTERVAL) {
            tracing::warn!(component = self.component, "{error}");
            state.logged = Some((error.clone(), Instant::now()));
        }
        state.error = Some(error);
    }

    /// The addresses from the last successful lookup.
    pub(crate) fn addresses(&self) -> Vec<String> {
        self.state().addresses.clone()
    }

    /// Adds the shared keys to a status.
    pub(crate) fn status(&self, mut status: Value) -> Value {
        let state = self.state();
        let never = || "0001-01-01T00:00:00Z".to_owned();
        status["last_contact"] = json!(state.at.map_or_else(never, |at| at.to_string()));
        status["last_addresses"] = json!(state.addresses);
        status["last_error"] = json!(state.error);
        status
    }
}
