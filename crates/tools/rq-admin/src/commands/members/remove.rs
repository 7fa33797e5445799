//! `node remove`: permanently removes a member.

use std::time::Duration;

use rq_api::membership::MemberAction;
use rq_client::Client;
use rq_command::{Context, survey::ClusterRequests as _};
use rq_terminal::failure::{Exit, Failure};
use serde_json::json;

use super::{
    forming, leader,
    membership::{danger_of_losing, last_copy_of_history, quorum_advice, reject_address, wait},
    rating::{Attempt, RatedCluster},
};
use crate::cli::NodeState;

/// How long to wait for a removal to become visible.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);

/// Reports that the node of `node remove --if-exists` is not a member.
pub(super) fn report_absent(
    context: &Context,
    rated: &RatedCluster,
    name: &str,
) -> Result<Attempt, Failure> {
    rated.require_leader()?;
    reject_address(&rated.cluster, name)?;
    let votes = rated.cluster.votes(None);
    let data = json!({ "removed": null, "voters": votes.voters, "voters_needed": votes.needed() });
    context.done(&format!("node {name} is not a member"), name, data).map(Attempt::Done)
}

/// Removes a node from the cluster. Unless `force` is set, refuses if that would lose the quorum.
pub(super) async fn remove(
    context: &Context,
    client: &Client,
    rated: &RatedCluster,
    name: &str,
    force: bool,
) -> Result<Attempt, Failure> {
    let cluster = &rated.cluster;
    let member = cluster.member(name)?;
    rated.require_leader()?;
    let (before, after) = (cluster.undrained_votes(None), cluster.undrained_votes(Some(name)));
    let change = format!(
        "permanently removes node {name} ({}); {}",
        member.role_label(),
        before.change_to(after)
    );
    if after.voters == 0 {
        return Err(Failure::new(
            Exit::Refused,
            format!("node {name} is the last voter and cannot be removed"),
        ));
    }
    if after.spare().is_none() && !force {
        let message = format!(
            "this {change}. Writes would stop: {}; --force overrides this",
            quorum_advice(cluster, name)
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    if let Some(warning) = last_copy_of_history(cluster, member) {
        rq_terminal::terminal::warn(&warning);
    }
    let action = if force { MemberAction::ForceRemove } else { MemberAction::Remove };
    if !agree_to_leave(context, rated, name, action, &change).await? {
        return Ok(Attempt::Done(()));
    }
    if let outdated @ Attempt::Outdated(_) = rated.submit(context, client, name, action).await? {
        return Ok(outdated);
    }
    // Query the other nodes: the removed one may never learn of its removal.
    let others = cluster.others(name, client).await;
    // A usage error means that the node is gone, and that its ID is also the host of another member.
    if let Err(failure) = wait(context, &others, name, &[NodeState::Gone], REMOVAL_TIMEOUT).await
        && failure.exit != Exit::Usage
    {
        let message = format!(
            "node {name} was removed, but the change is not visible yet: {}",
            failure.message
        );
        return Err(Failure::new(Exit::OutcomeUnknown, message));
    }
    let mut text = format!(
        "node {name} was removed; stop it and disable its service, or -join may add it again. To add it back, \
         move its data directory aside and start it with -join"
    );
    if let Some(advice) = forming::advice_after_removal(cluster, member) {
        text.push_str(&format!(
            "\nSo that the cluster can form again after losing all disks, {advice}"
        ));
    }
    context
        .done(
            &text,
            name,
            json!({ "removed": name, "voters": after.voters, "voters_needed": after.needed() }),
        )
        .map(Attempt::Done)
}

/// Asks for consent to a removal or a demotion, which `change` describes.
pub(super) async fn agree_to_leave(
    context: &Context,
    rated: &RatedCluster,
    name: &str,
    action: MemberAction,
    change: &str,
) -> Result<bool, Failure> {
    let mut requests = leader::requests_to_leave(rated.cluster.member(name)?);
    requests.push(rated.describe(name, action));
    let danger = danger_of_losing(&rated.cluster, name);
    context.agree_connected(&format!("This {change}"), Some(&danger), &requests).await
}
