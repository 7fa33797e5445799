//! `node promote` and `node demote`: change whether a member votes.

use std::time::Duration;

use rq_api::paths;
use rq_client::{Client, Error};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::Danger,
};
use serde_json::json;

use super::{
    leader,
    membership::{danger, wait},
};
use crate::{
    Context,
    cli::NodeState,
    cluster::{Cluster, ClusterRequests as _},
    rqlite::RqliteNode,
};

/// How long to wait for a role change to become visible, including the time for a new voter to catch up.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);

/// `node promote`.
pub(super) async fn promote(context: &Context, client: &Client, name: &str) -> Result<(), Failure> {
    let cluster = Cluster::survey(client).await?;
    let member = cluster.member(name)?;
    if member.node.is_voter {
        return done(context, name, true, "is already a voter");
    }
    if !member.is_reachable() {
        let message = format!(
            "node {name} is unreachable, and as a voter it would count towards the quorum. Start it first"
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    let before = cluster.votes(None);
    let mut after = before;
    after.voters += 1;
    after.reachable += 1;
    let change = format!("This makes node {name} a voter; {}", before.change_to(after));
    if !context.agree(&change, Some(&Danger::Moderate), &[request(name, true)])? {
        return Ok(());
    }
    set(context, client, name, true).await
}

/// `node demote`.
pub(super) async fn demote(context: &Context, client: &Client, name: &str) -> Result<(), Failure> {
    let cluster = Cluster::survey(client).await?;
    let member = cluster.member(name)?;
    if !member.node.is_voter {
        return done(context, name, false, "is already a read replica");
    }
    let (before, after) = (cluster.votes(None), cluster.votes(Some(name)));
    if after.voters == 0 {
        let message = format!("node {name} is the only voter: without it, writes are unavailable");
        return Err(Failure::new(Exit::Refused, message));
    }
    let change = format!("makes node {name} a read replica; {}", before.change_to(after));
    if after.spare().is_none() {
        let message =
            format!("this {change}. Writes would stop: fix the other voters first (rqctl status)");
        return Err(Failure::new(Exit::Refused, message));
    }
    let mut requests = leader::requests_to_leave(member);
    requests.push(request(name, false));
    if !context.agree(&format!("This {change}"), Some(&danger(before, after, name)), &requests)? {
        return Ok(());
    }
    if member.is_leader() {
        // Do not transfer leadership for a change that cannot follow.
        if RqliteNode::probe(client).await.is_some() {
            return Err(unsupported(&client.preferred_host().to_string(), name));
        }
        let leader = leader::transfer(client, &cluster, None).await?;
        context.say(&format!("node {leader} is now the leader"));
    }
    set(context, client, name, false).await
}

/// The request that promotes or demotes a member.
fn request(name: &str, votes: bool) -> String {
    let path = if votes { paths::PROMOTE } else { paths::DEMOTE };
    format!("POST {path} {}", rq_api::bodies::MemberId::json(name))
}

/// Changes the member's role, waits until that is visible, and reports it.
async fn set(context: &Context, client: &Client, name: &str, votes: bool) -> Result<(), Failure> {
    match client.set_vote(name, votes).await {
        Err(Error::Refused { status: 404, host, .. }) => return Err(unsupported(&host, name)),
        changed => changed?,
    }
    let state = if votes { NodeState::Voter } else { NodeState::Replica };
    wait(context, client, name, &[state], CHANGE_TIMEOUT).await.map_err(|failure| {
        let message = format!("the change was made, but is not visible yet: {}", failure.message);
        Failure::new(Exit::OutcomeUnknown, message)
    })?;
    let (text, back) =
        if votes { ("is now a voter", "demote") } else { ("is now a read replica", "promote") };
    let (text, undo) = (format!("node {name} {text}"), context.command(&["node", back, name]));
    context.changed(&text, name, json!({ "id": name, "voter": votes }), &undo)
}

fn done(context: &Context, name: &str, votes: bool, text: &str) -> Result<(), Failure> {
    context.done(&format!("node {name} {text}"), name, json!({ "id": name, "voter": votes }))
}

/// The error for a server that has no endpoints to promote and demote nodes.
fn unsupported(host: &str, name: &str) -> Failure {
    let message = format!(
        "{host} cannot promote or demote nodes: remove node {name}, move its data directory aside, and start it with \
         -join, with or without -raft-non-voter"
    );
    Failure::new(Exit::Incompatible, message)
}
