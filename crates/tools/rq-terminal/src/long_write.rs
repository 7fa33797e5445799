//! Lets a command wait for a long write, and tells the user that such a write holds up the cluster.
//! Such a wait has no short timeout, so this module also notices when the cluster has lost its leader.

use std::time::Duration;

use rq_api::{
    bodies::{Running, RunningWrite},
    params::Params,
    paths,
};
use rq_client::{Client, Error, Request, Statement};
use tokio::time::{Instant, sleep};

use crate::failure::{Exit, Failure};

/// How long a command runs before the first check, and between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// How long a node may wait for a write if the user has set no timeout.
const DEFAULT_WRITE_TIMEOUT: Duration = Duration::from_secs(3600);

/// How long a wait lasts before the first check for a leader, and between two checks.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The timeout of a check for a leader. A large write may share a slow link with it.
const LEADER_CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// A cluster that lacks a leader for this long is not merely holding an election.
const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(20);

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
) -> ! {
    loop {
        sleep(CHECK_INTERVAL).await;
        let Some(client) = client() else { continue };
        match find(client).await {
            Ok(write) => observe(write),
            // Each further request would be refused too, and logged by the node.
            Err(Error::Unauthorized { .. } | Error::Refused { status: 404, .. }) => {
                std::future::pending::<!>().await;
            }
            Err(_) => observe(None),
        }
    }
}

/// Waits until the cluster has been without a leader for a while.
async fn lost_leader(client: &Client) {
    let mut last_seen = Instant::now();
    loop {
        sleep(LEADER_CHECK_INTERVAL).await;
        if may_have_leader(client).await {
            last_seen = Instant::now();
        } else if last_seen.elapsed() >= LEADERLESS_TIMEOUT {
            return;
        }
    }
}

/// Passes a message to `say` whenever the cluster has lost its leader, until the future is dropped.
/// `client` returns `None` while the command does not wait for a write.
pub async fn report_lost_leader<'a>(
    client: impl Fn() -> Option<&'a Client>,
    say: impl Fn(&str),
) -> ! {
    loop {
        sleep(LEADER_CHECK_INTERVAL).await;
        let Some(client) = client() else { continue };
        lost_leader(client).await;
        say("still waiting: the cluster has no leader, or no host responds; see rqctl status");
        while !may_have_leader(client).await {
            sleep(LEADER_CHECK_INTERVAL).await;
        }
    }
}

/// Whether a host reaches a leader, or refuses to tell.
async fn may_have_leader(client: &Client) -> bool {
    let client = client.aside().with_trace(None).with_total_limit(Some(LEADER_CHECK_TIMEOUT));
    let params = Params::default();
    let error = match client.ready(&params).await {
        Ok(readiness) => {
            return readiness.is_ready || readiness.checks.iter().any(|check| check == "leader ok");
        }
        // An application's user may only run statements. By default, a query needs the leader.
        Err(Error::Unauthorized { .. }) => {
            match client.query(&[Statement::new("SELECT 1")], &params).await {
                Ok(_) => return true,
                Err(error) => error,
            }
        }
        Err(error) => error,
    };
    !matches!(Failure::from(error).exit, Exit::NotReady | Exit::Unreachable | Exit::TimedOut)
}
