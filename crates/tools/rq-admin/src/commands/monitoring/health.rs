//! `health`: checks whether the cluster is ready, for probes.

use std::time::Duration;

use futures_util::future::join_all;
use rq_api::params::Params;
use rq_client::{Client, Readiness};
use rq_command::{
    Context,
    survey::{ClusterRequests as _, MEMBER_TIMEOUT, MemberRequests as _, list_members},
};
use rq_health::{Member, MemberStatus};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Report, table},
    terminal::warn,
};
use serde_json::json;

use crate::cli;

/// How long members may take to catch up unless `--timeout` says otherwise.
const SYNC_TIMEOUT: Duration = Duration::from_secs(30);

/// `health`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, args: &cli::Health) -> Result<(), Failure> {
    let limit = if args.sync { context.timeout_or(None, SYNC_TIMEOUT) } else { MEMBER_TIMEOUT };
    // A node sends nothing while it catches up.
    let client = context.client()?.with_silence_limit(context.limits().silence.max(limit));
    let (noleader, sync, timeout) = (args.live, args.sync, limit.into());
    let params = Params { noleader, sync, timeout, ..Params::default() };
    let mut responses = if args.all {
        let cluster = list_members(&client).await?.require_members()?;
        let asked = cluster.members.iter().map(|member| async {
            let readiness = match member.client(&client) {
                Ok(client) => ask(&client, &params, limit).await,
                Err(failure) => Readiness { is_ready: false, checks: vec![failure.message] },
            };
            // The leader's status is requested below.
            if !args.live && !member.is_leader() && readiness.is_ready {
                member.ask(&client).await.iter().for_each(|state| warn_of_damage(member, state));
            }
            (member.node.id.clone(), readiness)
        });
        join_all(asked).await
    } else {
        vec![("cluster".to_owned(), client.ready(&params).await?)]
    };
    if !args.live
        && let Some((leader, reason)) = refusal(context, &client).await
    {
        let asked = responses.iter_mut().find(|(name, _)| !args.all || *name == leader);
        if let Some((_, readiness)) = asked.filter(|(_, readiness)| readiness.is_ready) {
            readiness.is_ready = false;
            readiness.checks.push(format!("node {leader} is the leader, and {reason}"));
        }
    }
    let unready: Vec<_> = responses
        .iter()
        .filter(|(_, readiness)| !readiness.is_ready)
        .map(|(name, readiness)| format!("{name} ({})", last(readiness)))
        .collect();
    context.print_unless_quiet(&report(&responses))?;
    if unready.is_empty() {
        return Ok(());
    }
    Err(Failure::new(Exit::NotReady, format!("not ready: {}", unready.join(", "))))
}

/// Returns the leader's ID and the reason if it rejects or blocks writes. Readiness does not show this: it only covers
/// reads. Also warns if the leader's database is damaged.
async fn refusal(context: &Context, client: &Client) -> Option<(String, String)> {
    let report_skipped = |reason: &String| {
        context.say(&format!("whether the leader accepts writes was not checked: {reason}"));
    };
    let cluster =
        list_members(client).await.inspect_err(|failure| report_skipped(&failure.message)).ok()?;
    let leader = cluster.leader()?;
    let state = leader.ask(client).await.inspect_err(report_skipped).ok()?;
    warn_of_damage(leader, &state);
    Some((leader.node.id.clone(), state.refusal().or(state.blocked_reason())?.to_owned()))
}

/// A damaged node stays ready, because the requests that avoid the damaged pages still succeed.
fn warn_of_damage(member: &Member, state: &MemberStatus) {
    if let Some(damage) = state.damage() {
        warn(&format!("node {}: {damage}", member.node.id));
    }
}

/// Checks a member's readiness. An unreachable member is not ready.
async fn ask(client: &Client, params: &Params, limit: Duration) -> Readiness {
    let unready = |reason| Readiness { is_ready: false, checks: vec![reason] };
    match tokio::time::timeout(limit, client.ready(params)).await {
        Ok(readiness) => readiness.unwrap_or_else(|error| unready(error.to_string())),
        Err(_) => unready(format!("no response within {} s", limit.as_secs_f64())),
    }
}

/// The node's last readiness check, which is the failed one if the node is not ready.
fn last(readiness: &Readiness) -> &str {
    readiness.checks.last().map_or("no reason given", String::as_str)
}

fn report(responses: &[(String, Readiness)]) -> Report {
    let rows = responses.iter().map(|(name, readiness)| {
        let (state, reason) =
            if readiness.is_ready { ("ready", "") } else { ("not ready", last(readiness)) };
        vec![name.clone(), state.to_owned(), reason.to_owned()]
    });
    let data = responses.iter().map(
        |(name, readiness)| json!({ "name": name, "ready": readiness.is_ready, "checks": readiness.checks }),
    );
    Report {
        text: table(&[], rows),
        data: data.collect(),
        names: responses
            .iter()
            .filter(|(_, readiness)| readiness.is_ready)
            .map(|(name, _)| name.clone())
            .collect(),
    }
}
