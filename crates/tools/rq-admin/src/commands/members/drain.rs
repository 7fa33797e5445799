//! `node drain`: prepares a node to be stopped without interrupting clients.

use std::time::Duration;

use rq_client::Client;
use rq_terminal::{
    failure::{Exit, Failure},
    progress::WaitIndicator,
    terminal::{self, Danger},
};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{
    leader,
    membership::{POLL_INTERVAL, last_copy_of_history},
};
use crate::{
    Context,
    cluster::{Cluster, ClusterRequests as _, MEMBER_TIMEOUT, Member, MemberRequests as _},
    counted,
};

/// How long to wait for the node's open transactions to end. Clients may keep beginning new ones.
const TRANSACTIONS_TIMEOUT: Duration = Duration::from_secs(5);

/// `node drain`.
pub(super) async fn drain(
    context: &Context,
    client: &Client,
    name: &str,
    within: Duration,
) -> Result<(), Failure> {
    let cluster = Cluster::survey(client).await?;
    let member = cluster.member(name)?;
    if let Some(reason) = missing_quorum(&cluster, name) {
        return Err(Failure::new(Exit::Refused, reason));
    }
    if cluster.last_old_voter() == Some(name) {
        let reason = format!(
            "node {name} is the last voter with the old SQLite, so no other node can take over. Upgrade it without \
             draining it; requests wait while it restarts"
        );
        return Err(Failure::new(Exit::Refused, reason));
    }
    if member.is_leader() {
        let change = format!(
            "This transfers leadership away from node {name}, so that it can be stopped; writes pause briefly"
        );
        let requests = leader::requests_to_leave(member);
        if !context.agree(&change, Some(&Danger::Moderate), &requests)? {
            return Ok(());
        }
        let leader = leader::transfer(client, &cluster, None).await?;
        context.say(&format!("node {leader} is now the leader"));
    }
    let leader = settle(context, client, name, within).await?;
    if let Some(warning) = last_copy_of_history(&cluster, member) {
        terminal::warn(&warning);
    }
    let open = wait_for_transactions(context, client, member, within).await;
    if open > 0 {
        terminal::warn(&format!(
            "node {name} still has {}, which stopping it aborts; see rqctl transaction list",
            counted(open, "open transaction")
        ));
    }
    let text = format!(
        "node {name} can be stopped now: node {leader} is the leader, and the other nodes have a quorum. Restart \
         it with the same flags"
    );
    context.done(
        &text,
        name,
        json!({ "drained": name, "leader": leader, "open_transactions": open }),
    )
}

/// Waits briefly until a member's sessions have no open transaction, and returns how many remain.
async fn wait_for_transactions(
    context: &Context,
    client: &Client,
    member: &Member,
    within: Duration,
) -> u64 {
    let Ok(client) = member.client(client) else { return 0 };
    let client = client.with_silence_limit(MEMBER_TIMEOUT);
    let mut waiting = WaitIndicator::begin(context.progress());
    let end = Instant::now() + within.min(TRANSACTIONS_TIMEOUT);
    loop {
        // rqlite and older versions report none, and have none.
        let status = client
            .status()
            .await
            .inspect_err(|error| {
                terminal::warn(&format!(
                    "the open transactions of node {} were not checked: {error}",
                    member.node.id
                ));
            })
            .ok();
        let open = status.and_then(|status| status.other.get("transactions")?["open"].as_u64());
        let open = open.unwrap_or_default();
        if open == 0 || Instant::now() >= end {
            return open;
        }
        waiting.show(&format!("waiting for {}", counted(open, "open transaction")), "");
        sleep(POLL_INTERVAL).await;
    }
}

/// Explains why there would be no quorum while `name` is stopped; `None` if there would be one.
fn missing_quorum(cluster: &Cluster, name: &str) -> Option<String> {
    let votes = cluster.votes_while_stopped(name);
    if votes.spare().is_some() {
        return None;
    }
    if votes.voters == 1 {
        return Some(format!(
            "node {name} is the only voter: writes are unavailable while it is stopped"
        ));
    }
    Some(format!(
        "without node {name} only {} of {} voters are healthy, and the quorum is {}: writes would stop. Start the \
         others first; see rqctl status",
        votes.reachable,
        votes.voters,
        votes.needed()
    ))
}

/// Waits until another node is the leader and there is a quorum without `name`, and returns the leader's ID.
async fn settle(
    context: &Context,
    client: &Client,
    name: &str,
    within: Duration,
) -> Result<String, Failure> {
    let mut waiting = WaitIndicator::begin(context.progress());
    let end = Instant::now() + within;
    loop {
        let missing = match Cluster::survey(client).await {
            Ok(cluster) => match cluster.leader() {
                None => "there is no leader".to_owned(),
                Some(leader) if leader.node.id == name => "it is still the leader".to_owned(),
                Some(leader) => match missing_quorum(&cluster, name) {
                    None => return Ok(leader.node.id.clone()),
                    Some(reason) => reason,
                },
            },
            Err(failure) if failure.exit == Exit::Unauthorized => return Err(failure),
            Err(failure) => failure.message,
        };
        if Instant::now() >= end {
            let message = format!("do not stop node {name} yet: {missing}");
            return Err(Failure::new(Exit::TimedOut, message));
        }
        waiting.show(&format!("waiting: {missing}"), "");
        sleep(POLL_INTERVAL).await;
    }
}
