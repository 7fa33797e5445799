//! `snapshot`: makes a database durable and truncates the Raft log, or removes old snapshots.

use rq_api::paths;
use rq_client::Client;
use rq_command::{
    Context,
    survey::{ClusterRequests as _, MemberRequests as _, list_members, wait_for_long_write},
};
use rq_terminal::failure::Failure;
use serde_json::json;

/// Returns a client for the named node, or else for a host that is ready.
async fn client(context: &Context, node: Option<&str>) -> Result<Client, Failure> {
    let mut client = context.client()?;
    match node {
        Some(name) => client = list_members(&client).await?.member(name)?.client(&client)?,
        None => client.prefer_ready_host().await,
    }
    Ok(client)
}

/// `snapshot create`.
#[crate::boxed(?Send)]
pub async fn create(context: &Context, node: Option<&str>) -> Result<(), Failure> {
    let client = client(context, node).await?;
    let host = client.preferred_host();
    let change = format!("This makes the database of {host} durable and truncates its Raft log");
    if !context.agree(&change, None, &[format!("POST {}", paths::SNAPSHOT)])? {
        return Ok(());
    }
    Box::pin(wait_for_long_write(&client, context.limits().total)).await?;
    let is_new = client.snapshot().await?;
    let text = if is_new {
        "the database is durable, and the Raft log was truncated"
    } else {
        "nothing to do"
    };
    context.done(text, node.unwrap_or_default(), json!({ "changed": is_new }))
}

/// `snapshot reap`.
#[crate::boxed(?Send)]
pub async fn reap(context: &Context, node: Option<&str>) -> Result<(), Failure> {
    let client = client(context, node).await?;
    let change = format!("This removes the old snapshots of {}", client.preferred_host());
    if !context.agree(&change, None, &[format!("POST {}", paths::REAP)])? {
        return Ok(());
    }
    let reaped @ rq_api::bodies::Reaped { snapshots_reaped: snapshots, wals_checkpointed: logs } =
        client.reap().await?;
    let text = format!("snapshots reaped: {snapshots}, WALs checkpointed: {logs}");
    let data = json!(reaped);
    context.done(&text, node.unwrap_or_default(), data)
}
