//! Requests a monitor's URL while all is well, so that the monitor notices silence.
//!
//! Whoever knows the URL can suppress the alert, so no message shows any part of it.

use std::{fmt, time::Duration};

use reqwest::{Client, Response, Url, redirect};

use crate::{TlsSettings, client_builder, describe};

/// The time between two heartbeats.
const INTERVAL: Duration = Duration::from_secs(60);
/// The first and the longest delay after a heartbeat that was withheld or has failed.
const RETRY_DELAYS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(10));
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const REDIRECTS_MAX: usize = 3;

/// The client of a monitor such as Healthchecks.io or Uptime Kuma.
#[derive(Clone)]
pub struct Heartbeat {
    client: Client,
    url: Url,
}

impl Heartbeat {
    /// Checks the URL. Makes no request.
    ///
    /// # Errors
    /// The URL is not an HTTP URL, or the system's CA certificates cannot be read.
    pub fn new(url: &str) -> Result<Self, String> {
        let url = Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.ok_or("expected a URL that begins with https:// or http://")?;
        let client = client_builder(TlsSettings::default(), url.scheme() == "https")
            .map_err(|error| error.to_string())?
            .redirect(redirect::Policy::limited(REDIRECTS_MAX))
            .referer(false)
            .timeout(REQUEST_TIMEOUT)
            .build();
        Ok(Self { client: client.map_err(|error| describe(&error))?, url })
    }

    /// Sends one heartbeat.
    ///
    /// # Errors
    /// The monitor is unreachable, or does not accept the request.
    pub async fn send(&self) -> Result<(), String> {
        let cause = match self.client.get(self.url.clone()).send().await {
            Ok(response) if response.status().is_success() => {
                if !is_unknown_check(response).await {
                    return Ok(());
                }
                "the monitor has no such check".to_owned()
            }
            Ok(response) => format!("the monitor responded with {}", response.status()),
            Err(error) => describe(&error.without_url()),
        };
        Err(format!("the heartbeat was not delivered: {cause}; check the heartbeat URL"))
    }

    /// Sends a heartbeat every minute while `is_well`. Passes the first of consecutive failures to `warn`.
    pub async fn run<Check: Future<Output = bool>>(
        &self,
        is_well: impl Fn() -> Check,
        warn: impl Fn(&str),
    ) -> ! {
        let (mut delay, mut is_failing) = (RETRY_DELAYS.0, false);
        loop {
            tokio::time::sleep(delay).await;
            delay = RETRY_DELAYS.1.min(delay * 2);
            if !is_well().await {
                continue;
            }
            match self.send().await {
                Ok(()) => (delay, is_failing) = (INTERVAL, false),
                Err(_) if is_failing => {}
                Err(message) => {
                    warn(&message);
                    is_failing = true;
                }
            }
        }
    }
}

/// Healthchecks.io reports an unknown check only in the body of a successful response.
async fn is_unknown_check(mut response: Response) -> bool {
    const UNKNOWN_CHECK: &[u8] = b"OK (not found)";
    let mut body = Vec::new();
    while body.len() < UNKNOWN_CHECK.len()
        && let Ok(Some(chunk)) = response.chunk().await
    {
        body.extend_from_slice(&chunk);
    }
    body.starts_with(UNKNOWN_CHECK)
}

impl fmt::Debug for Heartbeat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Heartbeat")
    }
}
