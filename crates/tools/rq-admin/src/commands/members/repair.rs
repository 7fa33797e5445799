//! `recover skip`, `apply` and `repair`: decide for running nodes what they cannot decide safely themselves.

use rq_api::{error::Code, paths};
use rq_client::{Client, Error};
use rq_command::{
    Context,
    survey::{ClusterRequests as _, MemberRequests as _, survey},
};
use rq_health::{ImpairmentKind, MemberStatus};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::{Danger, warn},
};
use serde_json::json;

/// `recover skip`. One node is enough: the others follow it.
#[crate::boxed(?Send)]
pub async fn skip(context: &Context, index: u64) -> Result<(), Failure> {
    let client = context.client()?;
    let change = format!(
        "This makes all nodes skip entry {index}: its writes are lost, even if they were acknowledged"
    );
    let name = index.to_string();
    if !context
        .agree_connected(
            &change,
            Some(&Danger::Severe(name.clone())),
            &[format!("POST {}", paths::SKIP)],
        )
        .await?
    {
        return Ok(());
    }
    on_stopped_node(&client, async |node| node.skip_entry(index).await).await?;
    context.done(&format!("entry {index} was skipped"), &name, json!({ "skipped": index }))
}

/// `recover apply`. One node is enough: the others copy its database.
#[crate::boxed(?Send)]
pub async fn apply(context: &Context, index: u64) -> Result<(), Failure> {
    let client = context.client()?;
    let change = format!(
        "This runs the entries from {index} on with another version of SQLite: their effect may differ from what was \
         acknowledged"
    );
    let name = index.to_string();
    let requests = [format!("POST {}", paths::APPLY)];
    if !context.agree_connected(&change, Some(&Danger::Severe(name.clone())), &requests).await? {
        return Ok(());
    }
    on_stopped_node(&client, async |node| node.apply_entry(index).await).await?;
    context.done(
        &format!("the node continues with entry {index}"),
        &name,
        json!({ "applied": index }),
    )
}

/// Sends a decision about an entry. If the host refuses it, offers it to each member that has
/// stopped: behind one address, the operator cannot choose the node.
async fn on_stopped_node(
    client: &Client,
    decide: impl AsyncFn(&Client) -> Result<(), Error>,
) -> Result<(), Failure> {
    let mut refusal = match decide(client).await {
        Err(error) if error.code() == Some(Code::Membership) => error,
        result => return Ok(result?),
    };
    let members = survey(client).await.map(|cluster| cluster.members).unwrap_or_default();
    for member in &members {
        let mut impairments = member.state.iter().flat_map(|state| &state.impairments);
        let has_stopped = impairments.any(|impairment| {
            matches!(impairment.kind, ImpairmentKind::ApplyStalled | ImpairmentKind::Upgrading)
                && impairment.remedy.is_some()
        });
        if !has_stopped {
            continue;
        }
        match decide(&member.client(client)?).await {
            // The reason of a stopped member says more than that of the first host.
            Err(error) if error.code() == Some(Code::Membership) => refusal = error,
            result => return Ok(result?),
        }
    }
    Err(refusal.into())
}

/// `recover repair`.
#[crate::boxed(?Send)]
pub async fn repair(context: &Context, from: &str) -> Result<(), Failure> {
    let client = context.client()?;
    let cluster = survey(&client).await?;
    let source = cluster.member(from)?;
    let is_damaged = |state: &MemberStatus| {
        state.impairments.iter().any(|impairment| impairment.kind == ImpairmentKind::Damaged)
    };
    if source.state.as_ref().is_ok_and(is_damaged) {
        let risk = format!(
            "node {from} reports that its database is damaged, and every member would get that damage"
        );
        if !cluster.members.iter().flat_map(|member| &member.state).all(is_damaged) {
            return Err(Failure::new(Exit::Refused, format!("{risk}; name a healthy node")));
        }
        warn(&risk);
    }
    let source = &source.node.id;
    let others: Vec<_> =
        cluster.members.iter().filter(|member| member.node.id != *source).collect();
    if others.is_empty() {
        return Err(Failure::new(Exit::Refused, format!("node {source} is the only member")));
    }
    let change = format!(
        "This replaces the database of every other member with that of node {source}. Data that only they hold is \
         lost, unless you first run: rqctl backup create --node NODE FILE"
    );
    if !context
        .agree_connected(
            &change,
            Some(&Danger::Severe(source.clone())),
            &[format!("POST {}", paths::REPAIR)],
        )
        .await?
    {
        return Ok(());
    }
    let mut repaired = Vec::new();
    let mut failures = Vec::new();
    for member in others {
        let id = member.node.id.as_str();
        let repair = async { Ok::<_, Failure>(member.client(&client)?.repair_from(source).await?) };
        match repair.await {
            Ok(()) => repaired.push(id),
            Err(failure) => {
                failures.push((failure.exit, format!("node {id}: {}", failure.message)));
            }
        }
    }
    if let Some((exit, _)) = failures.first() {
        let reasons: Vec<_> = failures.iter().map(|(_, reason)| reason.as_str()).collect();
        return Err(Failure::new(
            *exit,
            format!("not every member was repaired; {}", reasons.join("; ")),
        ));
    }
    let text = format!("all members have the database of node {source}");
    context.done(&text, source, json!({ "from": source, "repaired": repaired }))
}
