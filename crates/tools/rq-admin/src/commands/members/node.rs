//! `node`: lists and changes the members of the cluster.

use std::time::Duration;

use clap::ValueEnum as _;
use rq_api::nodes::Contact;
use rq_client::Client;
use serde_json::{Value, json};

use super::{
    add,
    drain::{self, DrainRequest, Hold},
    membership::{require_id, wait},
    rating::until_current,
    remove, roll, vote,
};
use rq_command::{
    Context,
    survey::{ClusterRequests as _, list_current, survey_current},
};
use rq_health::{Cluster, Member};
use rq_terminal::{
    failure::Failure,
    report::{Format, Report, table},
};

use crate::cli::{Node, NodeState};

/// The default timeout for a node to reach a state.
const STATE_TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// The default timeout for `node drain`.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);

/// `node`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, command: &Node) -> Result<(), Failure> {
    let client = context.client()?;
    match command {
        Node::List => print_list(context, &client).await,
        Node::Show { node } => {
            let cluster = survey_current(&client).await?;
            context.print(&show(&cluster, cluster.member(node)?))
        }
        Node::Add { node, replica, within } => {
            let within = context.timeout_or(*within, STATE_TIMEOUT);
            add::add(context, &client, node, *replica, within).await
        }
        Node::Promote { node } => {
            until_current(&client, async |rated| vote::promote(context, &client, rated, node).await)
                .await
        }
        Node::Demote { node } => {
            until_current(&client, async |rated| vote::demote(context, &client, rated, node).await)
                .await
        }
        Node::Drain { node, hold, wait, within } => {
            let request = DrainRequest {
                name: node,
                hold: hold.map_or(Hold::None, Hold::Required),
                waits: *wait,
                within: context.timeout_or(*within, DRAIN_TIMEOUT),
            };
            Box::pin(drain::run(context, &client, &request)).await
        }
        Node::Resume { node } => {
            until_current(&client, async |rated| drain::resume(context, &client, rated, node).await)
                .await
        }
        Node::Roll(args) => {
            Box::pin(roll::run(
                context,
                &client,
                args,
                context.timeout_or(args.within, STATE_TIMEOUT),
            ))
            .await
        }
        Node::Remove { node, force, if_exists } => {
            require_id(node)?;
            until_current(&client, async |rated| {
                if *if_exists && rated.cluster.member(node).is_err() {
                    return remove::report_absent(context, rated, node);
                }
                remove::remove(context, &client, rated, node, *force).await
            })
            .await
        }
        Node::Wait { node, states, within } => {
            require_id(node)?;
            wait(context, &client, node, states, context.timeout_or(*within, STATE_TIMEOUT))
                .await?;
            let states = states.iter().filter_map(NodeState::to_possible_value);
            let states: Vec<_> = states.map(|state| state.get_name().to_owned()).collect();
            let text = format!("node {node}: {}", states.join(", "));
            context.done(&text, node, json!({ "node": node, "states": states }))
        }
    }
}

async fn print_list(context: &Context, client: &Client) -> Result<(), Failure> {
    // The list of nodes has all the table's columns; only other formats need each member's status.
    let is_brief = matches!(context.global.output, Format::Table | Format::Name)
        && context.global.fields.is_empty();
    let cluster =
        if is_brief { list_current(client).await? } else { survey_current(client).await? };
    context.print(&list(&cluster.require_members()?))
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
