//! Lets a command wait for a long write, and tells the user that such a write holds up the cluster.

use std::{convert::Infallible, time::Duration};

use rq_api::{
    bodies::{Running, RunningWrite},
    paths,
};
use rq_client::{Client, Error, Request};
use tokio::time::sleep;

/// How long a command runs before the first check, and between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// How long a node may wait for a write if the user has set no timeout.
const DEFAULT_WRITE_TIMEOUT: Duration = Duration::from_secs(3600);

/// Returns a client that waits for a write as long as the user's `timeout` allows. With the node's
/// default, a follower would report every long write as an unknown outcome.
pub fn waiting_client(client: &Client, timeout: Option<Duration>) -> Client {
    client.with_total_limit(timeout).with_server_timeout(timeout.unwrap_or(DEFAULT_WRITE_TIMEOUT))
}

/// Returns the long write that the client's host is running, if there is one.
///
/// # Errors
/// The host does not respond, or does not list its writes to this user.
pub async fn find(client: &Client) -> Result<Option<RunningWrite>, Error> {
    // The check must not change the host that the command uses, or appear among its requests.
    let client = client.aside().with_trace(None).with_total_limit(Some(CHECK_INTERVAL));
    let mut response = client.send(Request::get(paths::RUNNING)).await?.accept().await?;
    let running = serde_json::from_slice::<Running>(&response.bytes().await?);
    Ok(running.ok().and_then(|running| running.writes.into_iter().next()))
}

/// Says what a long write means for other commands.
pub fn describe(write: &RunningWrite) -> String {
    format!(
        "a long write (log entry {}) is running, and other changes wait for it; see rqctl query list",
        write.index
    )
}

/// Checks for a long write until the future is dropped, and passes each result to `observe`.
/// `client` returns `None` while the command has not connected.
pub async fn watch<'a>(
    client: impl Fn() -> Option<&'a Client>,
    mut observe: impl FnMut(Option<RunningWrite>),
) -> Infallible {
    loop {
        sleep(CHECK_INTERVAL).await;
        let Some(client) = client() else { continue };
        match find(client).await {
            Ok(write) => observe(write),
            // Each further request would be refused too, and logged by the node.
            Err(Error::Unauthorized { .. } | Error::Refused { status: 404, .. }) => {
                return std::future::pending().await;
            }
            Err(_) => observe(None),
        }
    }
}
