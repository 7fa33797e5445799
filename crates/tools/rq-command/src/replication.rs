//! Waits for a change to be replicated to all nodes.

use std::time::Duration;

use rq_api::params::{Level, Params};
use rq_client::{Client, Statement};
use rq_health::Member;
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, unless_stopped},
    status_line::Phase,
};
use tokio::time::{sleep, timeout};

use crate::survey::survey_any_release;

/// How long the members may take to apply a change after the leader has.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// How often the nodes are polled.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The nodes that have applied a change, and those that are unreachable.
pub struct Replication {
    /// The nodes that have applied it; `None` if the user may not list nodes.
    pub have: Option<Vec<String>>,
    /// The nodes that are unreachable.
    pub silent: Vec<String>,
}

impl Replication {
    /// Says where the change is, for the end of a sentence.
    pub fn words(&self) -> String {
        let have = match self.have.as_deref() {
            None => {
                return "in the cluster; listing the nodes requires the status permission"
                    .to_owned();
            }
            Some([]) => return "in the cluster; no node has reported its status".to_owned(),
            Some([name]) => format!("on node {name}"),
            Some(names) => format!("on nodes {}", names.join(", ")),
        };
        match &self.silent[..] {
            [] => have,
            silent => {
                format!("{have}; unreachable, and will catch up later: {}", silent.join(", "))
            }
        }
    }
}

/// Waits until every reachable member has applied the latest change.
///
/// # Errors
/// The wait times out, or a signal interrupts it.
#[crate::boxed(?Send)]
pub async fn wait_for_replication(client: &Client) -> Result<Replication, Failure> {
    let _phase = Phase::begin("waiting for all nodes to apply the change");
    let waiting = async {
        let message =
            "the leader has applied the change, but not all nodes have yet; see rqctl status";
        let late = |_| Failure::new(Exit::NotReady, message);
        timeout(REPLICATION_TIMEOUT, spread(client)).await.map_err(late)
    };
    interruption::set_remainder(
        "the leader has applied the change, and the other nodes are catching up",
    );
    unless_stopped(waiting).await
}

/// The index of the last log entry, from a strong read, since the leader may not be directly reachable.
async fn last_entry(client: &Client) -> Option<u64> {
    let params = Params { level: Level::Strong, raft_index: true, ..Params::default() };
    client.query(&[Statement::new("SELECT 1")], &params).await.ok()?.raft_index
}

/// Polls until every reachable member has applied the last entry.
async fn spread(client: &Client) -> Replication {
    let mut goal = last_entry(client).await;
    loop {
        // The change is already made, so an unsupported release is no longer a reason to fail.
        match survey_any_release(client).await {
            Ok(cluster) => {
                let applied = |member: &Member| Some(member.state.as_ref().ok()?.applied_index);
                goal = goal.or_else(|| applied(cluster.leader()?));
                if goal.is_some()
                    && cluster.members.iter().filter_map(applied).all(|index| Some(index) >= goal)
                {
                    let (have, silent): (Vec<_>, Vec<_>) =
                        cluster.members.iter().partition(|member| member.state.is_ok());
                    let names = |members: Vec<&Member>| {
                        members.into_iter().map(|member| member.node.id.clone()).collect()
                    };
                    return Replication { have: Some(names(have)), silent: names(silent) };
                }
            }
            Err(failure) if failure.exit == Exit::Unauthorized => {
                return Replication { have: None, silent: Vec::new() };
            }
            // Retry: the cluster may respond later.
            Err(_) => {}
        }
        sleep(POLL_INTERVAL).await;
    }
}
