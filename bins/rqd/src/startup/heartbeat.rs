//! Requests `-heartbeat-url` while this node is the leader and all is well with the cluster.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use super::{RunningNode, cluster::credentials};

/// How long a member may take to report its status.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(5);

/// Sends heartbeats until the future is dropped.
pub(super) async fn run(running: &RunningNode) -> ! {
    let Some(heartbeat) = &running.config.heartbeat else { std::future::pending::<!>().await };
    let was_well = AtomicBool::new(true);
    let is_well = || async {
        if !running.node.is_leader() {
            return false;
        }
        let health = check_health(running).await;
        match (was_well.swap(health.is_ok(), Ordering::Relaxed), &health) {
            (true, Err(problem)) => {
                tracing::warn!(component = "heartbeat", "heartbeats are withheld: {problem}");
            }
            (false, Ok(())) => tracing::info!(component = "heartbeat", "heartbeats resume"),
            _ => {}
        }
        // An archive whose store has not responded yet reports no error either.
        health.is_ok() && running.archive.as_ref().is_none_or(|archive| archive.status().writing)
    };
    heartbeat.run(is_well, |message| tracing::warn!(component = "heartbeat", "{message}")).await
}

async fn check_health(running: &RunningNode) -> Result<(), String> {
    let RunningNode { server, users, config, .. } = running;
    let credentials = credentials(&config.cluster.join_as, users)?;
    server.check_health(credentials, MEMBER_TIMEOUT).await.map_err(|problem| {
        if users.is_restricted() {
            format!("{problem}. If rqctl status shows no problem, grant the status permission to the user of -join-as")
        } else {
            problem
        }
    })
}
