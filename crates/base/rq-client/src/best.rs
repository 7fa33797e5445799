//! Queries several hosts and returns the best response, for requests that a single host may get wrong: it may be
//! unreachable, or removed from the cluster.
//!
//! The host that responded last is tried first. If its response is late, or not the best possible, all others are
//! queried concurrently.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use rq_api::paths;
use tokio::time::{Instant, timeout_at};

use crate::{Client, Error, Host, Options, Request};

/// How long to wait for the first host before also querying the others.
const HEAD_START: Duration = Duration::from_millis(500);

/// The grace period beyond the server-side time limit, once another host has responded.
const LATE_RESPONSE_GRACE: Duration = Duration::from_secs(1);

/// The grace period beyond the server-side time limit while no host has responded.
const FIRST_RESPONSE_GRACE: Duration = Duration::from_secs(10);

/// The highest score. A response with this score ends the search.
pub(crate) const BEST: usize = usize::MAX;

impl Client {
    /// Queries the hosts and returns the response with the highest score. `work` is the server-side time limit of the
    /// request.
    pub(crate) async fn best<T, F: Future<Output = Result<T, Error>>>(
        &self,
        work: Duration,
        query: impl Fn(Self) -> F,
        score: impl Fn(&T) -> usize,
    ) -> Result<T, Error> {
        let hosts = self.candidates();
        let count = hosts.len();
        let first = self.preferred.load(Ordering::Relaxed);
        let query = |index: usize| {
            let response = query(self.for_host(&hosts[index], work + FIRST_RESPONSE_GRACE));
            async move { (index, response.await) }
        };
        let mut pending = FuturesUnordered::new();
        pending.push(query(first));
        let mut others: Vec<_> = (first + 1..first + count).map(|index| index % count).collect();
        let (alone_until, late_at) =
            (Instant::now() + HEAD_START, Instant::now() + work + LATE_RESPONSE_GRACE);
        let mut best: Option<(usize, usize, T)> = None;
        let mut failures = Vec::new();
        loop {
            let until =
                if others.is_empty() { best.as_ref().map(|_| late_at) } else { Some(alone_until) };
            let completed = match until {
                Some(until) => timeout_at(until, pending.next()).await.ok().flatten(),
                None => pending.next().await,
            };
            match completed {
                Some((index, Ok(response))) => {
                    let score = score(&response);
                    if best.as_ref().is_none_or(|(least, ..)| score > *least) {
                        best = Some((score, index, response));
                    }
                    if score == BEST {
                        break;
                    }
                }
                Some((index, Err(error))) => failures.push((index, error)),
                None if others.is_empty() => break,
                None => {}
            }
            pending.extend(others.drain(..).map(&query));
        }
        let Some((_, index, response)) = best else { return Err(common_failure(failures)) };
        self.preferred.store(index, Ordering::Relaxed);
        Ok(response)
    }

    /// Switches to another host if the preferred one does not respond in time and another does. Returns whether it
    /// switched.
    pub async fn leave_silent_host(&self, idle_timeout: Duration) -> bool {
        let (first, host) = (self.preferred.load(Ordering::Relaxed), self.preferred_host());
        let greet = |client: Self| async move {
            client.send(Request::get(format!("{}?noleader", paths::READYZ))).await
        };
        if self.candidates().len() == 1 || greet(self.for_host(&host, idle_timeout)).await.is_ok() {
            return false;
        }
        self.best(Duration::ZERO, greet, |_| BEST).await.is_ok()
            && self.preferred.load(Ordering::Relaxed) != first
    }

    /// Returns a client for one host that shares this client's connections.
    pub(crate) fn for_host(&self, host: &Host, silence: Duration) -> Self {
        let mut options = Options::clone(&self.options);
        options.hosts = vec![host.clone()];
        options.limits.silence = options.limits.silence.min(silence);
        let (members, preferred) = Default::default();
        Self { options: Arc::new(options), members, preferred, ..self.clone() }
    }
}

/// Combines the failures of all hosts: an error that a host reports is more important than hosts that cannot be
/// reached.
fn common_failure(mut failures: Vec<(usize, Error)>) -> Error {
    failures.sort_by_key(|(index, _)| *index);
    let mut misses = Vec::new();
    for (_, error) in failures {
        match error {
            Error::Unreachable(more) => misses.extend(more),
            said => return said,
        }
    }
    Error::Unreachable(misses)
}
