//! `leader`: shows the leader and transfers leadership.

use std::time::{Duration, Instant};

use rq_api::paths;
use rq_client::Client;
use rq_command::{
    Context,
    survey::{
        ClusterRequests as _, MemberRequests as _, list_current, list_members, survey_current,
    },
};
use rq_health::{Cluster, LAG_ALLOWED, Member};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Report, table},
    terminal::{self, Danger},
};
use serde_json::json;
use tokio::time::sleep;

use crate::cli;

/// How long to wait for the new leader to become known. rqlite responds before the election has finished.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(10);

/// How often to check for the new leader.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// `leader`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, command: &cli::Leader) -> Result<(), Failure> {
    let client = context.client()?;
    let target = match command {
        cli::Leader::Show => return show(context, &client).await,
        cli::Leader::Transfer { node } => Some(node.as_str()),
        cli::Leader::Stepdown => None,
    };
    let cluster = survey_current(&client).await?;
    let leader = leader_of(&cluster)?;
    if let Some(name) = target {
        let member = cluster.member(name)?;
        if member.node.id == leader {
            let text = format!("node {name} is already the leader");
            return context.done(&text, name, json!({ "leader": name, "before": name }));
        }
        if !member.node.is_voter || !member.is_reachable() {
            let reason = if member.node.is_voter { "is unreachable" } else { "is not a voter" };
            return Err(Failure::new(
                Exit::Refused,
                format!("node {name} cannot become the leader: it {reason}"),
            ));
        }
        if cluster.drained_until(name).is_some() {
            let resume = context.command(&["node", "resume", name]);
            let message = format!(
                "node {name} cannot become the leader while it is drained; to end the drain: {resume}"
            );
            return Err(Failure::new(Exit::Refused, message));
        }
        if let Some(lag) = cluster.lag(member).filter(|lag| *lag > LAG_ALLOWED) {
            let message = format!(
                "node {name} is {lag} entries behind, and writes would wait until it catches up: see rqctl node wait"
            );
            return Err(Failure::new(Exit::Refused, message));
        }
    }
    if cluster.votes(Some(&leader)).reachable == 0 {
        let message = format!("node {leader} remains the leader: no other voter is reachable");
        return Err(Failure::new(Exit::Refused, message));
    }
    let to = target.map_or_else(|| "another node".to_owned(), |name| format!("node {name}"));
    let change =
        format!("This transfers leadership from node {leader} to {to}; writes pause briefly");
    if !context.agree_connected(&change, Some(&Danger::Moderate), &[request(target)]).await? {
        return Ok(());
    }
    let began = Instant::now();
    let now = transfer(&client, &cluster, target).await?;
    let took = began.elapsed().as_millis();
    let term = cluster.member(&now)?.ask(&client).await.map(|state| state.term).ok();
    warn_of_unreached_replicas(&client, &cluster, &now).await;
    let data = json!({ "leader": now, "before": leader, "term": term, "ms": took });
    let term = term.map_or_else(String::new, |term| format!(" in term {term}"));
    let text = format!(
        "node {now} is now the leader{term}, replacing node {leader}; the transfer took {took} ms"
    );
    context.changed(&text, &now, data, &context.command(&["leader", "transfer", &leader]))
}

/// Warns if a new leader cannot reach some read replicas, which then receive no writes.
pub(super) async fn warn_of_unreached_replicas(client: &Client, cluster: &Cluster, leader: &str) {
    if cluster.members.iter().all(|member| member.node.is_voter) {
        return;
    }
    let Ok(direct) = cluster.member(leader).and_then(|leader| leader.client(client)) else {
        return;
    };
    let Ok(seen) = list_members(&direct).await else { return };

    let replicas = seen.members.iter().filter(|member| !member.node.is_voter);
    let unreached = replicas.filter(|replica| !replica.is_reachable());
    let names: Vec<_> = unreached.map(|replica| replica.node.id.as_str()).collect();
    if !names.is_empty() {
        terminal::warn(&format!(
            "node {leader}, the new leader, cannot reach these read replicas, which receive no writes: {}. If they \
             are running, check the network, or transfer the leadership to another voter",
            names.join(", ")
        ));
    }
}

async fn show(context: &Context, client: &Client) -> Result<(), Failure> {
    let cluster = list_current(client).await?;
    let name = leader_of(&cluster)?;
    let leader = cluster.member(&name)?;
    let row = vec![name.clone(), leader.api_url().to_owned(), leader.node.address.clone()];
    context.print(&Report {
        data: leader.data(&cluster),
        text: table(&["LEADER", "API", "RAFT"], [row]),
        names: vec![name],
    })
}

fn leader_of(cluster: &Cluster) -> Result<String, Failure> {
    let leader = cluster.leader().map(|leader| leader.node.id.clone());
    leader
        .ok_or_else(|| Failure::new(Exit::NotReady, "the cluster has no leader; see rqctl status"))
}

/// Describes the transfer request, for `--dry-run`.
fn request(target: Option<&str>) -> String {
    let target = target
        .map_or_else(String::new, |name| format!(" {}", rq_api::bodies::MemberId::json(name)));
    format!("POST {}?wait{target}", paths::LEADER)
}

/// The requests that move leadership away from a member before it is changed; empty if it is not the leader.
pub(super) fn requests_to_leave(member: &Member) -> Vec<String> {
    member.is_leader().then(|| request(None)).into_iter().collect()
}

/// Transfers leadership, waits for the new leader, and returns its node ID. `cluster` is the state before.
pub(super) async fn transfer(
    client: &Client,
    cluster: &Cluster,
    target: Option<&str>,
) -> Result<String, Failure> {
    let before = leader_of(cluster)?;
    // Prefer the leader itself: a follower of rqlite rejects a transfer to itself instead of forwarding it.
    let leader = cluster.member(&before)?;
    let direct = leader.client(client).ok().filter(|_| leader.state.is_ok());
    direct.as_ref().unwrap_or(client).transfer_leadership(target).await?;
    let deadline = Instant::now() + ELECTION_TIMEOUT;
    loop {
        let leader = list_current(client).await.and_then(|cluster| leader_of(&cluster));
        match (leader, target) {
            (Ok(leader), Some(target)) if leader != before && leader != target => {
                let message = format!("node {leader} became the leader instead of node {target}");
                return Err(Failure::new(Exit::Failed, message));
            }
            (Ok(leader), _) if leader != before => return Ok(leader),
            _ if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
            _ => {
                let message = format!(
                    "node {before} accepted the transfer, but no new leader is known after {} s; see rqctl status",
                    ELECTION_TIMEOUT.as_secs()
                );
                return Err(Failure::new(Exit::OutcomeUnknown, message));
            }
        }
    }
}
