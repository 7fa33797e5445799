//! `node promote` and `node demote`: change whether a member votes.

use std::time::Duration;

use rq_api::{membership::MemberAction, paths};
use rq_client::{Client, Request};
use rq_command::{Context, survey::ClusterRequests as _};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::Danger,
};
use serde_json::json;

use super::{
    membership::{quorum_advice, wait},
    rating::{Attempt, RatedCluster, roles_unsupported},
    remove::agree_to_leave,
};
use crate::cli::NodeState;

/// How long to wait for a role change to become visible, including the time for a new voter to catch up.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);

/// One attempt of `node promote`.
pub(super) async fn promote(
    context: &Context,
    client: &Client,
    rated: &RatedCluster,
    name: &str,
) -> Result<Attempt, Failure> {
    let cluster = &rated.cluster;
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
    if cluster.drained_until(name).is_some() {
        let message = format!(
            "node {name} is drained. Restart it first, or run: {}",
            context.command(&["node", "resume", name])
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    let before = cluster.undrained_votes(None);
    let mut after = before;
    after.voters += 1;
    after.reachable += 1;
    let change = format!("This makes node {name} a voter; {}", before.change_to(after));
    if !context
        .agree_connected(
            &change,
            Some(&Danger::Moderate),
            &[rated.describe(name, MemberAction::Promote)],
        )
        .await?
    {
        return Ok(Attempt::Done(()));
    }
    set(context, client, rated, name, true).await
}

/// One attempt of `node demote`.
pub(super) async fn demote(
    context: &Context,
    client: &Client,
    rated: &RatedCluster,
    name: &str,
) -> Result<Attempt, Failure> {
    let cluster = &rated.cluster;
    let member = cluster.member(name)?;
    if !member.node.is_voter {
        return done(context, name, false, "is already a read replica");
    }
    let (before, after) = (cluster.undrained_votes(None), cluster.undrained_votes(Some(name)));
    if after.voters == 0 {
        let message = format!("node {name} is the only voter: without it, writes are unavailable");
        return Err(Failure::new(Exit::Refused, message));
    }
    let change = format!("makes node {name} a read replica; {}", before.change_to(after));
    if after.spare().is_none() {
        let message = format!("this {change}. Writes would stop: {}", quorum_advice(cluster, name));
        return Err(Failure::new(Exit::Refused, message));
    }
    if !agree_to_leave(context, rated, name, MemberAction::Demote, &change).await? {
        return Ok(Attempt::Done(()));
    }
    // Do not transfer leadership for a change that cannot follow.
    if member.is_leader() && !rated.supports_holds() && lacks_roles(client).await {
        return Err(roles_unsupported(&client.preferred_host().to_string(), name));
    }
    set(context, client, rated, name, false).await
}

/// Whether the server has no endpoint that demotes nodes, like rqlite before 10.6. One that has it
/// refuses a GET with another status.
async fn lacks_roles(client: &Client) -> bool {
    let response = client.send(Request::get(paths::DEMOTE)).await;
    response.is_ok_and(|response| response.status().as_u16() == 404)
}

/// Changes the member's role, waits until that is visible, and reports it.
async fn set(
    context: &Context,
    client: &Client,
    rated: &RatedCluster,
    name: &str,
    votes: bool,
) -> Result<Attempt, Failure> {
    let action = if votes { MemberAction::Promote } else { MemberAction::Demote };
    if let outdated @ Attempt::Outdated(_) = rated.submit(context, client, name, action).await? {
        return Ok(outdated);
    }
    let state = if votes { NodeState::Voter } else { NodeState::Replica };
    // A member that is down cannot confirm its demotion, and need not.
    if votes || rated.cluster.member(name)?.is_reachable() {
        wait(context, client, name, &[state], CHANGE_TIMEOUT).await.map_err(|failure| {
            let message =
                format!("the change was made, but is not visible yet: {}", failure.message);
            Failure::new(Exit::OutcomeUnknown, message)
        })?;
    }
    let (text, back) =
        if votes { ("is now a voter", "demote") } else { ("is now a read replica", "promote") };
    let (text, undo) = (format!("node {name} {text}"), context.command(&["node", back, name]));
    context.changed(&text, name, json!({ "id": name, "voter": votes }), &undo).map(Attempt::Done)
}

fn done(context: &Context, name: &str, votes: bool, text: &str) -> Result<Attempt, Failure> {
    context
        .done(&format!("node {name} {text}"), name, json!({ "id": name, "voter": votes }))
        .map(Attempt::Done)
}
