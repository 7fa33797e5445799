//! What the commands that change the membership share: rating the risk of a change, and waiting for its effect.

use std::time::Duration;

use rq_api::params::Params;
use rq_client::Client;
use rq_command::{
    Context,
    survey::{ClusterRequests as _, MemberRequests as _, list_current},
};
use rq_health::{Cluster, Member, Votes, links::Links};
use rq_history::status::HistoryStatus;
use rq_terminal::{
    failure::{Exit, Failure},
    progress::WaitIndicator,
    terminal::Danger,
};
use tokio::time::{sleep, timeout};

use crate::cli::NodeState;

/// The polling interval while waiting for a state.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Rates a membership change as severe if the cluster then tolerates fewer failures.
fn danger(before: Votes, after: Votes, name: &str) -> Danger {
    if after.spare() < before.spare() { Danger::Severe(name.to_owned()) } else { Danger::Moderate }
}

/// Rates the loss of a member's vote, both during the current drains and after them.
pub(super) fn danger_of_losing(cluster: &Cluster, name: &str) -> Danger {
    match danger(cluster.votes(None), cluster.votes(Some(name)), name) {
        Danger::Moderate => {
            danger(cluster.undrained_votes(None), cluster.undrained_votes(Some(name)), name)
        }
        severe => severe,
    }
}

/// Says what to do when the quorum needs the member `name`.
pub(super) fn quorum_advice(cluster: &Cluster, name: &str) -> String {
    let others = cluster.members.iter().map(|member| &member.node);
    let drained = others
        .filter(|node| node.is_voter && node.id != name)
        .find_map(|node| Some((&node.id, cluster.drained_until(&node.id)?)));
    match drained {
        Some((id, until)) => format!(
            "node {id} is drained until {until:.0}, and counts as down. Wait for its restart, or if none is \
             planned, run {}",
            rq_text::command_line(&["rqctl", "node", "resume", id])
        ),
        None => match Links::of(cluster).broken_among(&cluster.available_voters(Some(name))) {
            Some((from, link)) => {
                format!("{}. Repair that link first (rqctl status)", link.describe(from))
            }
            None => "fix the other voters first (rqctl status)".to_owned(),
        },
    }
}

/// Rejects an empty node ID, which usually comes from an unset variable of a script.
pub(super) fn require_id(name: &str) -> Result<(), Failure> {
    if name.trim().is_empty() {
        return Err(Failure::new(Exit::Usage, "the node ID is empty"));
    }
    Ok(())
}

/// The host of an address or URL, without its port and brackets.
pub(super) fn host_of(address: &str) -> &str {
    let address = without_scheme(address);
    address.rsplit_once(':').map_or(address, |(host, _port)| host).trim_matches(['[', ']'])
}

fn without_scheme(address: &str) -> &str {
    address.split_once("://").map_or(address, |(_, rest)| rest).trim_end_matches('/')
}

/// Rejects a `name` that is no node ID, but the address of a member, which must not pass for gone.
pub(super) fn reject_address(cluster: &Cluster, name: &str) -> Result<(), Failure> {
    let normalize = |address: &str| {
        without_scheme(address.trim()).to_lowercase().replace("localhost", "127.0.0.1")
    };
    let given = normalize(name);
    let owner = cluster.members.iter().find(|member| {
        let (raft, api) = (member.node.address.as_str(), member.api_url());
        member.node.id == name.trim()
            || [raft, api, host_of(raft), host_of(api)].map(normalize).contains(&given)
    });
    match owner {
        Some(Member { node, .. }) => Err(Failure::new(
            Exit::Usage,
            format!(
                "{name:?} is not a node ID, but refers to node {}, which is a member; give the node ID",
                node.id
            ),
        )),
        None => Ok(()),
    }
}

/// Says which part of the history would be lost with a member's disk, if any.
pub(super) fn last_copy_of_history(cluster: &Cluster, member: &Member) -> Option<String> {
    let history = |member: &Member| -> Option<HistoryStatus> { member.details()?.history.clone() };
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
pub(super) async fn lack(
    client: &Client,
    name: &str,
    states: &[NodeState],
) -> Result<Option<String>, Failure> {
    let is_wanted = |state| states.contains(&state);
    let cluster = list_current(client).await?.require_members()?;
    let member = match cluster.member(name) {
        Err(_) if is_wanted(NodeState::Gone) => {
            return reject_address(&cluster, name).map(|()| None);
        }
        Err(absent) => return Ok(Some(absent.message)),
        Ok(_) if is_wanted(NodeState::Gone) => return Ok(Some("it is still a member".to_owned())),
        Ok(member) => member,
    };
    if is_wanted(NodeState::Voter) && !member.node.is_voter {
        let reason = "it is not a voter yet".to_owned();
        return Ok(Some(cause_of_delay(client, member).await.unwrap_or(reason)));
    }
    if is_wanted(NodeState::Replica) && member.node.is_voter {
        return Ok(Some("it is still a voter".to_owned()));
    }
    let member_client = member.client(client)?;
    if states == [NodeState::Replica] {
        return Ok(None);
    }
    // Query the node itself: a replacement with a voter's ID may not be ready yet.
    let params = Params { sync: is_wanted(NodeState::CaughtUp), ..Params::default() };
    let response = member_client.ready(&params).await?;
    if response.is_ready {
        return Ok(None);
    }
    let last = response.checks.last().map_or("no reason given", String::as_str);
    let reason = format!("it is not ready: {last}");
    Ok(Some(cause_of_delay(client, member).await.unwrap_or(reason)))
}

/// Says why a member cannot apply writes, or how much of the database it has received.
async fn cause_of_delay(client: &Client, member: &Member) -> Option<String> {
    let status = Box::pin(member.ask(client)).await.ok()?;
    if let Some(reason) = status.disk.apply.obstacle() {
        return Some(format!(
            "it cannot apply writes, and rqctl status names the remedy: {reason}"
        ));
    }
    Some(format!("it {}", status.transfer_progress(None)?))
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
