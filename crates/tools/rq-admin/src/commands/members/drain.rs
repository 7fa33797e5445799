//! `node drain` and `node resume`: prepare a node to be stopped without interrupting clients.

use std::time::Duration;

use jiff::Timestamp;
use rq_api::membership::{HOLD_MS_MAX, MemberAction};
use rq_client::Client;
use rq_command::{
    Context,
    survey::{ClusterRequests as _, MEMBER_TIMEOUT, MemberRequests as _, member_status, survey},
};
use rq_health::{Cluster, ImpairmentKind, Member};
use rq_terminal::{
    failure::{Exit, Failure},
    long_write,
    progress::WaitIndicator,
    terminal::{self, Danger},
};
use rq_text::counted;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{
    leader,
    membership::{POLL_INTERVAL, last_copy_of_history, quorum_advice},
    rating::{Attempt, RatedCluster, holds_unsupported, until_current},
};

/// How long to wait for the node's open transactions to end. Clients may keep beginning new ones.
const TRANSACTIONS_TIMEOUT: Duration = Duration::from_secs(5);

/// Whether the cluster remembers a drain, and for how long.
#[derive(Clone, Copy)]
pub(super) enum Hold {
    None,
    /// `--hold`, which renews an existing drain of the node.
    Required(Duration),
    /// For a roll that the user has confirmed: the drain is remembered if the cluster supports that.
    /// Unless `takes_over` is set, an existing drain of the node must end first.
    ForRoll {
        duration: Duration,
        takes_over: bool,
    },
}

/// Which node to drain, and how.
#[derive(Clone, Copy)]
pub(super) struct DrainRequest<'a> {
    pub(super) name: &'a str,
    pub(super) hold: Hold,
    /// Whether to wait while the quorum needs the node.
    pub(super) waits: bool,
    pub(super) within: Duration,
}

/// The state in which a node can be stopped.
pub(super) struct Drained {
    pub(super) cluster: Cluster,
    /// When the drain expires, if the cluster remembers it.
    pub(super) until: Option<Timestamp>,
    leader: String,
    open_transactions: u64,
}

/// The result of asking to stop a node.
enum Admission {
    Granted {
        is_held: bool,
        was_leader: bool,
    },
    /// The node is needed at present, for this reason.
    Blocked(String),
    DryRun,
}

/// `node drain`.
pub(super) async fn run(
    context: &Context,
    client: &Client,
    request: &DrainRequest<'_>,
) -> Result<(), Failure> {
    let Some(drained) = drain(context, client, request).await? else { return Ok(()) };
    let Drained { cluster, until, leader, open_transactions } = drained;
    let name = request.name;
    if let Some(warning) = last_copy_of_history(&cluster, cluster.member(name)?) {
        terminal::warn(&warning);
    }
    let mut text = format!(
        "node {name} can be stopped now: node {leader} is the leader, and the other nodes have a quorum. Restart \
         it with the same flags"
    );
    if let Some(until) = until {
        text.push_str(&format!(
            "\nIt counts as down until it has restarted and caught up, or until {until:.0}"
        ));
    }
    let data = json!({
        "drained": name,
        "leader": leader,
        "open_transactions": open_transactions,
        "drained_until": until,
    });
    context.done(&text, name, data)
}

/// One attempt of `node resume`.
pub(super) async fn resume(
    context: &Context,
    client: &Client,
    rated: &RatedCluster,
    name: &str,
) -> Result<Attempt, Failure> {
    rated.cluster.member(name)?;
    rated.require_leader()?;
    let was_drained = rated.cluster.drained_until(name).is_some();
    if was_drained {
        let request = rated.describe(name, MemberAction::Resume);
        if !context.agree(&format!("This ends the drain of node {name}"), None, &[request])? {
            return Ok(Attempt::Done(()));
        }
        if let outdated @ Attempt::Outdated(_) =
            rated.submit(context, client, name, MemberAction::Resume).await?
        {
            return Ok(outdated);
        }
    }
    let text = format!("node {name} is {} drained", if was_drained { "no longer" } else { "not" });
    context
        .done(&text, name, json!({ "resumed": name, "was_drained": was_drained }))
        .map(Attempt::Done)
}

/// Drains a node, and returns once it can be stopped; `None` after a dry run.
pub(super) async fn drain(
    context: &Context,
    client: &Client,
    request: &DrainRequest<'_>,
) -> Result<Option<Drained>, Failure> {
    let DrainRequest { name, within, .. } = *request;
    let (is_held, was_leader) = match queue(context, client, request).await? {
        Admission::Granted { is_held, was_leader } => (is_held, was_leader),
        Admission::Blocked(reason) => return Err(Failure::new(Exit::Refused, reason)),
        Admission::DryRun => return Ok(None),
    };
    let (cluster, leader) = settle(context, client, name, is_held, within).await?;
    if was_leader {
        leader::warn_of_unreached_replicas(client, &cluster, &leader).await;
    }
    let open_transactions =
        wait_for_transactions(context, client, cluster.member(name)?, within).await;
    if open_transactions > 0 {
        terminal::warn(&format!(
            "node {name} still has {}, which stopping it aborts; see rqctl transaction list",
            counted(open_transactions, "open transaction")
        ));
    }
    Ok(Some(Drained { until: cluster.drained_until(name), cluster, leader, open_transactions }))
}

/// Asks to stop the node: once, or repeatedly if the request waits.
async fn queue(
    context: &Context,
    client: &Client,
    request: &DrainRequest<'_>,
) -> Result<Admission, Failure> {
    let end = Instant::now() + request.within;
    let (mut last_reason, mut request, mut is_in_doubt) = (String::new(), *request, false);
    loop {
        let admission =
            until_current(client, async |rated| admit(context, client, rated, &request).await)
                .await;
        let reason = match admission {
            _ if !request.waits || context.global.dry_run => return admission,
            Ok(Admission::Blocked(reason)) => reason,
            // The host itself may be restarting.
            Err(Failure { exit: Exit::NotReady | Exit::Unreachable, message }) => message,
            // The drain may wait in the log behind a long write. Repeating it does no harm.
            Err(Failure { exit: Exit::OutcomeUnknown, .. }) => {
                if let Hold::ForRoll { takes_over, .. } = &mut request.hold {
                    *takes_over = true;
                }
                is_in_doubt = true;
                "the leader has not confirmed the drain".to_owned()
            }
            _ => return admission,
        };
        if Instant::now() >= end {
            if is_in_doubt {
                let resume = context.command(&["node", "resume", request.name]);
                terminal::warn(&format!("the drain may still take effect; to end it: {resume}"));
            }
            return Err(Failure::new(
                Exit::TimedOut,
                format!("do not stop node {} yet: {reason}", request.name),
            ));
        }
        // A spinner would overwrite the prompt of the next attempt.
        if reason != last_reason {
            context.say(&format!("waiting: {reason}"));
            last_reason = reason;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Rates the drain, and then records it or transfers leadership.
async fn admit(
    context: &Context,
    client: &Client,
    rated: &RatedCluster,
    request: &DrainRequest<'_>,
) -> Result<Attempt<Admission>, Failure> {
    let (cluster, name) = (&rated.cluster, request.name);
    let member = cluster.member(name)?;
    if !matches!(request.hold, Hold::None) {
        rated.require_leader()?;
    }
    let hold = match request.hold {
        Hold::None => None,
        Hold::Required(_) if !rated.supports_holds() => return Err(holds_unsupported()),
        Hold::Required(duration) => Some(duration),
        Hold::ForRoll { duration, .. } => rated.supports_holds().then_some(duration),
    };
    if let Some(reason) = obstacle(cluster, request) {
        return Ok(Attempt::Done(Admission::Blocked(reason)));
    }
    if request.waits
        && let Ok(Some(write)) = long_write::find(client).await
    {
        return Ok(Attempt::Done(Admission::Blocked(long_write::describe(&write))));
    }
    let full_voters = cluster.full_voters_needed_without(name);
    if !full_voters.is_empty() {
        terminal::warn(&format!(
            "writes will be refused while node {name} is stopped, because a majority then needs a voter that is \
             below -limit-free-space: {}. To avoid that, free space first: rqctl runbook full-disk",
            full_voters.join(", ")
        ));
    }
    let action = hold.map(|hold| MemberAction::Drain {
        hold_ms: u64::try_from(hold.as_millis()).unwrap_or(u64::MAX).min(HOLD_MS_MAX),
    });
    if !matches!(request.hold, Hold::ForRoll { .. }) && !agree(context, rated, member, action)? {
        return Ok(Attempt::Done(Admission::DryRun));
    }
    if let Some(action) = action {
        // A leader with a recorded drain transfers leadership automatically.
        if let Attempt::Outdated(reason) = rated.submit(context, client, name, action).await? {
            return Ok(Attempt::Outdated(reason));
        }
    } else if member.is_leader() {
        let leader = leader::transfer(client, cluster, None).await?;
        context.say(&format!("node {leader} is now the leader"));
    }
    Ok(Attempt::Done(Admission::Granted {
        is_held: action.is_some(),
        was_leader: member.is_leader(),
    }))
}

/// Explains why the node cannot be drained at present.
fn obstacle(cluster: &Cluster, request: &DrainRequest<'_>) -> Option<String> {
    let name = request.name;
    if let Hold::ForRoll { takes_over: false, .. } = request.hold
        && let Some(until) = cluster.drained_until(name)
    {
        return Some(format!(
            "node {name} is already drained until {until:.0}. If nothing else is restarting it, run rqctl node \
             resume {}",
            rq_text::command_line(&[name])
        ));
    }
    let leader = cluster.leader().and_then(|leader| leader.state.as_ref().ok());
    let mut impairments = leader.iter().flat_map(|state| &state.impairments);
    if request.waits && impairments.any(|it| it.kind == ImpairmentKind::SlowEntry) {
        return Some("a long write is running; see rqctl query list".to_owned());
    }
    missing_quorum(cluster, name)
}

/// Asks for confirmation if the member is the leader; see [`Context::agree`].
fn agree(
    context: &Context,
    rated: &RatedCluster,
    member: &Member,
    action: Option<MemberAction>,
) -> Result<bool, Failure> {
    let name = &member.node.id;
    let requests = match action {
        Some(action) => vec![rated.describe(name, action)],
        None => leader::requests_to_leave(member),
    };
    if member.is_leader() {
        let change = format!(
            "This transfers leadership away from node {name}, so that it can be stopped; writes pause briefly"
        );
        return context.agree(&change, Some(&Danger::Moderate), &requests);
    }
    Ok(requests.is_empty()
        || context.agree(
            &format!("This records that node {name} may be stopped"),
            None,
            &requests,
        )?)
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
        // rqlite reports none, and has none.
        let status = member_status(&client)
            .await
            .inspect_err(|error| {
                terminal::warn(&format!(
                    "the open transactions of node {} were not checked: {error}",
                    member.node.id
                ));
            })
            .ok();
        let open =
            status.and_then(|status| status.details.transactions).map_or(0, |it| it.open as u64);
        if open == 0 || Instant::now() >= end {
            return open;
        }
        waiting.show(&format!("waiting for {}", counted(open, "open transaction")), "");
        sleep(POLL_INTERVAL).await;
    }
}

/// Explains why there would be no quorum while `name` is stopped; `None` if there would be one.
pub(super) fn missing_quorum(cluster: &Cluster, name: &str) -> Option<String> {
    let votes = cluster.votes_while_stopped(name);
    if votes.spare().is_some() {
        return None;
    }
    if votes.voters == 1 {
        return Some(format!(
            "node {name} is the only voter: writes are unavailable while it is stopped"
        ));
    }
    let advice = if votes.voters == 2 {
        "add a third voter first".to_owned()
    } else {
        quorum_advice(cluster, name)
    };
    Some(format!(
        "without node {name} only {} of {} voters are healthy, and the quorum is {}: writes would stop; {advice}",
        votes.reachable,
        votes.voters,
        votes.needed()
    ))
}

/// Waits until another node is the leader and there is a quorum without `name`, and returns the cluster
/// and the leader's ID.
async fn settle(
    context: &Context,
    client: &Client,
    name: &str,
    is_held: bool,
    within: Duration,
) -> Result<(Cluster, String), Failure> {
    let mut waiting = WaitIndicator::begin(context.progress());
    let end = Instant::now() + within;
    loop {
        let missing = match survey(client).await {
            Ok(cluster) => match cluster.leader() {
                None => "there is no leader".to_owned(),
                Some(leader)
                    if is_held && leader.state.is_ok() && cluster.drained_until(name).is_none() =>
                {
                    let message = format!(
                        "do not stop node {name}: its drain has already ended. Drain it again"
                    );
                    return Err(Failure::new(Exit::Refused, message));
                }
                Some(leader) if leader.node.id == name => {
                    match leader.state.as_ref().ok().and_then(rq_health::MemberStatus::refusal) {
                        Some(reason) => format!("it is still the leader, and {reason}"),
                        None => "it is still the leader".to_owned(),
                    }
                }
                Some(leader) => match missing_quorum(&cluster, name) {
                    None => return Ok((cluster.clone(), leader.node.id.clone())),
                    Some(reason) => reason,
                },
            },
            Err(failure) if failure.exit == Exit::Unauthorized => return Err(failure),
            Err(failure) => failure.message,
        };
        if Instant::now() >= end {
            let mut message = format!("do not stop node {name} yet: {missing}");
            if is_held {
                let resume = context.command(&["node", "resume", name]);
                message.push_str(&format!("\nThe node remains drained; to end that: {resume}"));
            }
            return Err(Failure::new(Exit::TimedOut, message));
        }
        if is_held {
            // Waiting for the automatic transfer is normal, so logs get only the result.
            waiting.show("", &format!("waiting: {missing}"));
        } else {
            waiting.show(&format!("waiting: {missing}"), "");
        }
        sleep(POLL_INTERVAL).await;
    }
}
