//! What the commands that change the membership share: rating the risk of a change, and waiting for its effect.

use std::time::Duration;

use rq_api::params::Params;
use rq_client::Client;
use rq_history::status::HistoryStatus;
use rq_terminal::{
    failure::{Exit, Failure},
    progress::WaitIndicator,
    terminal::Danger,
};
use tokio::time::{sleep, timeout};

use crate::{
    Context,
    cli::NodeState,
    cluster::{Cluster, ClusterRequests as _, Member, MemberRequests as _, Votes},
};

/// The polling interval while waiting for a state.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Rates a membership change as severe if the cluster then tolerates fewer failures.
pub(super) fn danger(before: Votes, after: Votes, name: &str) -> Danger {
    if after.spare() < before.spare() { Danger::Severe(name.to_owned()) } else { Danger::Moderate }
}

/// Says which part of the history would be lost with a member's disk, if any.
pub(super) fn last_copy_of_history(cluster: &Cluster, member: &Member) -> Option<String> {
    let history = |member: &Member| -> Option<HistoryStatus> {
        Some(rq_api::status::read(member.state.as_ref().ok()?.document.get("history")?.clone()))
    };
    let name = &member.node.id;
    let others = cluster.members.iter().filter(|other| other.node.id != *name);
    let since =
        history(member)?.only_copy_since(&others.filter_map(history).collect::<Vec<_>>())?;
    Some(format!(
        "node {name} has the last known copy of a part of the history, which reaches back to \
         {since:.0}. Without its data directory, those writes can no longer be listed or undone"
    ))
}

/// Waits until a member is in all of `states`. Retries while the cluster is unreachable, but fails immediately on
/// errors that waiting cannot fix.
pub(super) async fn wait(
    context: &Context,
    client: &Client,
    name: &str,
    states: &[NodeState],
    limit: Duration,
) -> Result<(), Failure> {
    let mut missing = "it did not respond in time".to_owned();
    let mut waiting = WaitIndicator::begin(context.progress());
    let looking = async {
        loop {
            match lack(client, name, states).await {
                Ok(None) => return Ok(()),
                Ok(Some(reason)) => missing = reason,
                Err(failure) if matches!(failure.exit, Exit::Unauthorized | Exit::Usage) => {
                    return Err(failure);
                }
                Err(failure) => missing = failure.message,
            }
            // Logs get only the final result.
            waiting.show("", &format!("waiting for node {name}: {missing}"));
            sleep(POLL_INTERVAL).await;
        }
    };
    if let Ok(ended) = timeout(limit, looking).await {
        return ended;
    }
    let seconds = limit.as_secs_f64();
    let message = format!("timed out after {seconds} s waiting for node {name}: {missing}");
    Err(Failure::new(Exit::TimedOut, message))
}

/// Explains why a member is not yet in all of `states`; `None` if it is.
async fn lack(
    client: &Client,
    name: &str,
    states: &[NodeState],
) -> Result<Option<String>, Failure> {
    let is_wanted = |state| states.contains(&state);
    let cluster = Cluster::list(client).await?.require_members()?;
    let member = match cluster.member(name) {
        Err(_) if is_wanted(NodeState::Gone) => return Ok(None),
        Err(absent) => return Ok(Some(absent.message)),
        Ok(_) if is_wanted(NodeState::Gone) => return Ok(Some("it is still a member".to_owned())),
        Ok(member) => member,
    };
    if is_wanted(NodeState::Voter) && !member.node.is_voter {
        return Ok(Some("it is not a voter yet".to_owned()));
    }
    if is_wanted(NodeState::Replica) && member.node.is_voter {
        return Ok(Some("it is still a voter".to_owned()));
    }
    let client = member.client(client)?;
    if states == [NodeState::Replica] {
        return Ok(None);
    }
    // Query the node itself: a replacement with a voter's ID may not be ready yet.
    let params = Params { sync: is_wanted(NodeState::CaughtUp), ..Params::default() };
    let response = client.ready(&params).await?;
    let last = response.checks.last().map_or("no reason given", String::as_str);
    Ok((!response.is_ready).then(|| format!("it is not ready: {last}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removal_is_severe_if_it_lowers_fault_tolerance() {
        let votes = |voters, reachable| Votes { voters, reachable };
        for (before, after, is_severe) in [
            (votes(3, 3), votes(2, 2), true),
            (votes(3, 2), votes(2, 2), false),
            (votes(4, 4), votes(3, 3), false),
            (votes(5, 5), votes(4, 4), true),
            (votes(2, 1), votes(1, 1), false),
            (votes(3, 3), votes(3, 3), false),
        ] {
            let severe = matches!(danger(before, after, "n"), Danger::Severe(_));
            assert_eq!(severe, is_severe, "{before:?} → {after:?}");
        }
    }
}
