//! `node`: lists and changes the members of the cluster.

use std::time::Duration;

use clap::ValueEnum as _;
use rq_api::{nodes::Contact, paths};
use rq_client::Client;
use serde_json::{Value, json};

use super::{
    add, drain, leader,
    membership::{danger, last_copy_of_history, wait},
    vote,
};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Format, Report, table},
};

use crate::{
    Context,
    cli::{Node, NodeState},
    cluster::{Cluster, ClusterRequests as _, Member},
};

/// The default timeout for a node to reach a state.
const STATE_TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// The default timeout for `node drain`.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);

/// How long to wait for a removal to become visible.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);

/// `node`.
pub async fn run(context: &Context, command: &Node) -> Result<(), Failure> {
    let client = context.client()?;
    match command {
        Node::List => {
            // The list of nodes has all the table's columns; only other formats need each member's status.
            let is_brief = matches!(context.global.output, Format::Table | Format::Name)
                && context.global.fields.is_empty();
            let cluster = if is_brief {
                Cluster::list(&client).await?
            } else {
                Cluster::survey(&client).await?
            };
            context.print(&list(&cluster.require_members()?))
        }
        Node::Show { node } => {
            let cluster = Cluster::survey(&client).await?;
            context.print(&show(&cluster, cluster.member(node)?))
        }
        Node::Add { node, replica, within } => {
            let within = context.timeout_or(*within, STATE_TIMEOUT);
            add::add(context, &client, node, *replica, within).await
        }
        Node::Promote { node } => vote::promote(context, &client, node).await,
        Node::Demote { node } => vote::demote(context, &client, node).await,
        Node::Drain { node, within } => {
            drain::drain(context, &client, node, context.timeout_or(*within, DRAIN_TIMEOUT)).await
        }
        Node::Remove { node, force } => remove(context, &client, node, *force).await,
        Node::Wait { node, states, within } => {
            wait(context, &client, node, states, context.timeout_or(*within, STATE_TIMEOUT))
                .await?;
            let states = states.iter().filter_map(NodeState::to_possible_value);
            let states: Vec<_> = states.map(|state| state.get_name().to_owned()).collect();
            let text = format!("node {node}: {}", states.join(", "));
            context.done(&text, node, json!({ "node": node, "states": states }))
        }
    }
}

fn list(cluster: &Cluster) -> Report {
    let row = |member: &Member| {
        let trouble = match &member.node.contact {
            Contact::Reached { .. } => String::new(),
            Contact::Failed { error } => error.clone(),
        };
        let (id, role) = (member.node.id.clone(), member.role_label().to_owned());
        vec![id, role, member.api_url().to_owned(), member.node.address.clone(), trouble]
    };
    Report {
        data: cluster.members.iter().map(|member| member.data(cluster)).collect(),
        names: cluster.members.iter().map(|member| member.node.id.clone()).collect(),
        text: table(&["NODE", "ROLE", "API", "RAFT", "ERROR"], cluster.members.iter().map(row)),
    }
}

fn show(cluster: &Cluster, member: &Member) -> Report {
    let data = member.data(cluster);
    let mut rows: Vec<_> = data
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(_, value)| **value != Value::Null)
        .map(|(key, value)| {
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            vec![key.clone(), value]
        })
        .collect();
    if let Err(reason) = &member.state {
        rows.push(vec!["state".to_owned(), format!("unknown: {reason}")]);
    }
    Report { text: table(&[], rows), names: vec![member.node.id.clone()], data }
}

/// Removes a node from the cluster. Unless `force` is set, refuses if that would lose the quorum.
async fn remove(
    context: &Context,
    client: &Client,
    name: &str,
    force: bool,
) -> Result<(), Failure> {
    if name.is_empty() {
        return Err(Failure::new(Exit::Usage, "the node ID is empty"));
    }
    let cluster = Cluster::survey(client).await?;
    let member = cluster.member(name)?;
    if cluster.leader().is_none() {
        let message = "the cluster has no leader, so no node can be removed; see rqctl status";
        return Err(Failure::new(Exit::NotReady, message));
    }
    let (before, after) = (cluster.votes(None), cluster.votes(Some(name)));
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
            "this {change}. Writes would stop: fix the other voters first (rqctl status), or use --force"
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    if let Some(warning) = last_copy_of_history(&cluster, member) {
        rq_terminal::terminal::warn(&warning);
    }
    let mut requests = leader::requests_to_leave(member);
    let target = format!("{}{}", paths::REMOVE, if force { "?force" } else { "" });
    let body = rq_api::bodies::MemberId::json(name);
    requests.push(format!("DELETE {target} {body}"));
    if !context.agree(&format!("This {change}"), Some(&danger(before, after, name)), &requests)? {
        return Ok(());
    }
    if member.is_leader() {
        let leader = leader::transfer(client, &cluster, None).await?;
        context.say(&format!("node {leader} is now the leader"));
    }
    if force {
        client.force_remove(name).await?;
    } else {
        client.remove(name).await?;
    }
    // Query the other nodes: the removed one may never learn of its removal.
    let others = cluster.others(name, client).await;
    if let Err(failure) = wait(context, &others, name, &[NodeState::Gone], REMOVAL_TIMEOUT).await {
        let message = format!(
            "node {name} was removed, but the change is not visible yet: {}",
            failure.message
        );
        return Err(Failure::new(Exit::OutcomeUnknown, message));
    }
    let text = format!(
        "node {name} was removed; stop it and disable its service, or -join may add it again. To add it back, \
         move its data directory aside and start it with -join"
    );
    context.done(
        &text,
        name,
        json!({ "removed": name, "voters": after.voters, "voters_needed": after.needed() }),
    )
}
