//! Blocks the cluster's writes from before the current data is kept until it is replaced.
//!
//! A hold expires unless it is renewed, so a killed command blocks writes only for seconds. The replacement carries the
//! hold's *mark*, and the leader refuses it if a write has slipped through.

use std::{
    hash::{BuildHasher as _, RandomState},
    sync::{Arc, OnceLock},
    time::Duration,
};

use rq_api::paths;
use rq_client::{Client, Effect, Request};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::Cleanup,
};
use serde_json::Value;
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};

/// The pause between renewals. The leader ends a hold eight seconds after the last one.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a renewal or a release waits for its response. Both take effect as soon as they reach the leader.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// A hold on writes, which is renewed until it is released or dropped.
pub(super) struct WriteHold {
    client: Client,
    /// The path and query of a renewal.
    pub(super) target: String,
    renewals: JoinHandle<()>,
    release: Cleanup,
    /// The mark on which the replacement is conditional, once it is chosen.
    condition: Arc<OnceLock<u64>>,
}

impl WriteHold {
    /// Starts the renewals. Writes are certain to be blocked once [`Self::mark`] has returned.
    pub(super) fn new(client: &Client) -> Self {
        let target = format!("{}?id={}", paths::HOLD, RandomState::new().hash_one(0_u8).max(1));
        let condition = Arc::default();
        let renewals = tokio::spawn(renew(client.clone(), target.clone(), Arc::clone(&condition)));
        let releasing = release(client.clone(), target.clone());
        let release = Cleanup::new("writes may stay blocked for a few seconds", releasing);
        Self { client: client.clone(), target, renewals, release, condition }
    }

    /// Waits for the writes in progress, and returns the mark; `None` if the node cannot hold writes.
    pub(super) async fn mark(&self) -> Result<Option<u64>, Failure> {
        let body = match post(&self.client, &self.target).await.map_err(Failure::from) {
            Err(Failure { exit: Exit::NotFound, .. }) => return Ok(None),
            body => body?,
        };
        parse_mark(&body).map(Some).ok_or_else(|| {
            Failure::new(
                Exit::Failed,
                format!("the response of {} has no mark; nothing was changed", paths::HOLD),
            )
        })
    }

    /// Ends the hold as soon as `mark` is stale, as after a concurrent restore. The replacement can then only fail, so
    /// writes need not wait for its upload.
    pub(super) fn release_when_stale(&self, mark: u64) {
        self.condition.get_or_init(|| mark);
    }

    /// Lets writes continue. If the request fails, the hold expires.
    pub(super) async fn release(mut self) {
        self.renewals.abort();
        self.release.run().await;
    }
}

impl Drop for WriteHold {
    fn drop(&mut self) {
        self.renewals.abort();
    }
}

async fn renew(client: Client, target: String, condition: Arc<OnceLock<u64>>) {
    loop {
        sleep(RENEWAL_INTERVAL).await;
        let expected = condition.get().copied();
        if let Ok(Ok(body)) = timeout(RESPONSE_TIMEOUT, post(&client, &target)).await
            && expected.is_some()
            && parse_mark(&body) != expected
        {
            return drop(release(client, target).await);
        }
    }
}

async fn release(client: Client, target: String) -> Result<(), Failure> {
    let client = client.with_total_limit(Some(RESPONSE_TIMEOUT));
    post(&client, &format!("{target}&release")).await?;
    Ok(())
}

fn parse_mark(body: &[u8]) -> Option<u64> {
    serde_json::from_slice::<Value>(body).ok()?["mark"].as_str()?.parse().ok()
}

async fn post(client: &Client, target: &str) -> Result<Vec<u8>, rq_client::Error> {
    // Like a read, the request may be repeated on another node.
    let request = Request { effect: Effect::Read, ..Request::post(target, String::new().into()) };
    client.send(request).await?.accept().await?.bytes().await
}
