//! Sends messages in order, retrying each until the endpoint accepts it.

use std::{
    io::{self, Write as _},
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use reqwest::{
    Client, StatusCode, Url,
    header::{CONTENT_TYPE, HOST},
    redirect::{self, Action, Attempt},
};
use rq_api::changes;
use rq_outbound::{TlsFiles, describe};
use rq_sql::RowChange;

use crate::{Config, ConfigError, config::Endpoint};

/// How often to check whether sending was cancelled.
const CANCEL_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// No further entries are added to a message above this size.
const LARGE_BYTES: usize = 4 << 20;

/// Delivery counters since the start.
#[derive(Debug, Default)]
pub struct Counts {
    /// Entries whose changes were accepted.
    pub delivered: AtomicU64,
    /// Entries dropped after the maximum number of attempts.
    pub dropped: AtomicU64,
    /// Gaps in the change stream: ranges of changes that were no longer available.
    pub gaps: AtomicU64,
    /// Attempts after the first.
    pub retries: AtomicU64,
    /// Bytes of accepted messages.
    pub bytes: AtomicU64,
}

/// The outcome of sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendOutcome {
    /// The endpoint accepted the message.
    Delivered,
    /// Every allowed attempt failed.
    Dropped,
    /// Sending was cancelled, because this node lost leadership or is shutting down.
    Interrupted,
}

/// Sends batches of changes to the configured endpoint.
#[derive(Debug)]
pub struct Sender {
    config: Config,
    node_id: String,
    http: Option<HttpEndpoint>,
    /// Delivery counters since the start.
    pub counts: Counts,
}

#[derive(Debug)]
struct HttpEndpoint {
    client: Client,
    url: Url,
    /// The `Host` header, if `server_name` has replaced the host in the URL.
    host: Option<String>,
}

/// A message under construction.
#[derive(Debug, Default)]
pub struct Batch {
    body: Vec<u8>,
    entries: usize,
    /// Whether an entry has row changes. Only such a batch may be dropped.
    has_changes: bool,
}

impl Batch {
    /// The number of log entries in the batch.
    pub fn entries(&self) -> usize {
        self.entries
    }

    /// Whether the batch is large enough to be sent without waiting for more entries.
    pub fn is_large(&self) -> bool {
        self.body.len() > LARGE_BYTES
    }
}

impl Sender {
    /// Creates a sender whose messages carry this node ID.
    ///
    /// # Errors
    /// The TLS settings are invalid.
    pub fn new(config: Config, node_id: &str) -> Result<Self, ConfigError> {
        let http = match &config.endpoint {
            Endpoint::Stdout => None,
            Endpoint::Http(url) => {
                Some(HttpEndpoint::new(url, &config.tls, config.request_timeout)?)
            }
        };
        Ok(Self { config, node_id: node_id.to_owned(), http, counts: Counts::default() })
    }

    /// The configuration.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Adds the changes of a log entry that pass the table filter.
    pub fn add(&self, batch: &mut Batch, index: u64, clock_ms: i64, mut changes: Vec<RowChange>) {
        if let Some(tables) = &self.config.tables {
            changes.retain(|change| tables.is_match(&change.table.name));
        }
        if changes.is_empty() {
            return;
        }
        self.begin_entry(batch);
        let form = if self.config.row_ids_only {
            changes::Values::Omitted
        } else {
            changes::Values::Plain
        };
        changes::write_entry(&mut batch.body, index, clock_ms, &changes, form);
        batch.has_changes = true;
    }

    /// Adds the notice that changes are missing up to the entry `index`. It has all keys of an ordinary entry, so a
    /// consumer that was written for rqlite reads it as a commit without events.
    pub fn add_gap(&self, batch: &mut Batch, index: u64, clock_ms: i64, reason: &str) {
        self.begin_entry(batch);
        let entry = serde_json::json!({
            "index": index, "commit_timestamp": clock_ms, "events": [], "gap": reason,
        });
        batch.body.extend_from_slice(entry.to_string().as_bytes());
    }

    fn begin_entry(&self, batch: &mut Batch) {
        if batch.entries == 0 {
            changes::begin_envelope(&mut batch.body, &self.config.service_id, &self.node_id);
        } else {
            batch.body.push(b',');
        }
        batch.entries += 1;
    }

    /// Whether a message is dropped after a number of attempts.
    pub fn may_drop(&self) -> bool {
        self.config.max_attempts.is_some()
    }

    /// Sends a message, retrying until it is accepted, the attempts are used up, or `is_wanted` returns false. A message
    /// that only reports a gap has unlimited attempts.
    pub async fn send(&self, mut batch: Batch, is_wanted: impl Fn() -> bool) -> SendOutcome {
        batch.body.extend_from_slice(b"]}");
        let (mut backoff, mut attempts) = (self.config.min_backoff, 0);
        loop {
            let trying = self.try_once(&batch.body);
            let Some(tried) = while_wanted(trying, &is_wanted).await else {
                return SendOutcome::Interrupted;
            };
            let failure = match tried {
                Ok(()) => {
                    self.counts.delivered.fetch_add(batch.entries as u64, Ordering::Relaxed);
                    self.counts.bytes.fetch_add(batch.body.len() as u64, Ordering::Relaxed);
                    return SendOutcome::Delivered;
                }
                Err(failure) => failure,
            };
            attempts += 1;
            if attempts == 1 {
                tracing::warn!(
                    component = "cdc-service",
                    "failed to deliver changes, retrying: {}: {failure}",
                    self.config.destination()
                );
            }
            if batch.has_changes && self.config.max_attempts.is_some_and(|most| attempts >= most) {
                self.counts.dropped.fetch_add(batch.entries as u64, Ordering::Relaxed);
                tracing::error!(
                    component = "cdc-service",
                    "dropped a batch of changes (log entries: {}, attempts: {attempts}): {failure}",
                    batch.entries
                );
                return SendOutcome::Dropped;
            }
            if let Some(most) = self.config.max_backoff {
                backoff = (backoff * 2).min(most);
            }
            if while_wanted(tokio::time::sleep(backoff), &is_wanted).await.is_none() {
                return SendOutcome::Interrupted;
            }
            self.counts.retries.fetch_add(1, Ordering::Relaxed);
        }
    }

    async fn try_once(&self, body: &[u8]) -> Result<(), String> {
        let Some(http) = &self.http else {
            let line = [body, b"\n"].concat();
            // The write blocks if the reader of standard output stalls.
            let write = tokio::task::spawn_blocking(move || {
                let mut out = io::stdout().lock();
                out.write_all(&line).and_then(|()| out.flush())
            });
            let written = write.await.map_err(io::Error::other).and_then(|written| written);
            return written.map_err(|error| error.to_string());
        };
        let mut request =
            http.client.post(http.url.clone()).header(CONTENT_TYPE, "application/json");
        if let Some(host) = &http.host {
            request = request.header(HOST, host);
        }
        let response = request.body(body.to_vec()).send().await;
        match response.map_err(|error| describe(&error.without_url()))?.status() {
            StatusCode::OK | StatusCode::ACCEPTED => Ok(()),
            status => Err(format!("the endpoint responded with {status}; expected 200 or 202")),
        }
    }
}

/// Awaits `work`; `None` if `is_wanted` returns false first.
async fn while_wanted<T>(work: impl Future<Output = T>, is_wanted: impl Fn() -> bool) -> Option<T> {
    let mut work = std::pin::pin!(work);
    // Check first: every attempt and backoff may be shorter than the poll interval.
    while is_wanted() {
        if let Ok(done) = tokio::time::timeout(CANCEL_POLL_INTERVAL, work.as_mut()).await {
            return Some(done);
        }
    }
    None
}

impl HttpEndpoint {
    fn new(url: &Url, tls: &TlsFiles, timeout: Duration) -> Result<Self, rq_outbound::Error> {
        let builder = rq_outbound::client_builder(tls.read()?, url.scheme() == "https")?
            .redirect(redirect::Policy::custom(follow_with_body))
            .referer(false)
            .timeout(timeout);
        let host = url.host_str().filter(|_| !tls.server_name.is_empty()).map(|host| {
            url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"))
        });
        let mut url = url.clone();
        let builder = rq_outbound::override_server_name(builder, &mut url, &tls.server_name)?;
        Ok(Self { client: builder.build().map_err(rq_outbound::Error::Client)?, url, host })
    }
}

/// Follows only redirects that repeat the POST. After any other redirect, a GET without the message would count as a
/// successful delivery.
fn follow_with_body(attempt: Attempt<'_>) -> Action {
    match attempt.status() {
        StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT => {
            redirect::Policy::default().redirect(attempt)
        }
        _ => attempt.stop(),
    }
}
