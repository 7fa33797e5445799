//! `handover`, and `app handover`, `stop`, `start` and `forget`. Without a name, they concern the exclusive mounts.

use std::time::Duration;

use rq_admin::Context;
use rq_client::{Client, Request};
use rq_mount::{Control, ErrorKind};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::Danger,
};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::mount::failure;

/// How long a command waits for the hosts. By default, an application gets 30 seconds to exit.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long the hosts may take to contact a new leader.
const RECONNECT_TIME: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What the leader reports of an application.
struct LeaseView {
    term: u64,
    /// The `id` and the `host` of the active host; null if there is none, or if a leader of 0.3.0 does not know it yet.
    active: Value,
    /// The state of the application; empty if the leader reports none.
    state: String,
}

/// Moves an application, and succeeds only once the leader reports another active host, on `to` if that is given.
pub(super) async fn hand_over(
    context: &Context,
    name: Option<&str>,
    to: Option<&str>,
) -> Result<(), Failure> {
    let client = context.client()?;
    let to = to.filter(|host| !host.is_empty());
    let deadline = Instant::now() + context.timeout_or(None, TIMEOUT);
    observe(&client, name).await?;
    if !context.agree(
        "This stops the command on the active host, and starts it on a standby",
        None,
        &[],
    )? {
        return Ok(());
    }
    let mut former = None;
    // A leader of 0.3.0 does not store a handover, so the request is repeated in each term.
    let (mut term, mut term_start, mut is_accepted) = (0, Instant::now(), false);
    while Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        let Ok(Some(view)) = observe(&client, name).await else { continue };
        if view.term != term {
            (term, term_start, is_accepted) = (view.term, Instant::now(), false);
        }
        let is_settled = term_start.elapsed() > RECONNECT_TIME;
        let must_send = match view.active["host"].as_str() {
            Some(host)
                if *former.get_or_insert_with(|| view.active["id"].clone())
                    != view.active["id"] =>
            {
                return report_handover(context, name, to, host, &view.active);
            }
            Some(_) => !is_accepted && view.state != "stopping",
            None if former.is_none() && is_settled => {
                let message = match name {
                    Some(name) => format!("no host runs {name}; see rqctl app list"),
                    None => "no mount is active; name an application of rqctl app list, or start rqctl mount --exclusive".to_owned(),
                };
                return Err(Failure::new(Exit::Refused, message));
            }
            None => false,
        };
        if must_send {
            match rq_mount::hand_over(&client, name, to).await {
                Ok(()) => is_accepted = true,
                Err(error)
                    if matches!(error.kind, ErrorKind::NotReady | ErrorKind::Unreachable) => {}
                Err(error) if error.kind == ErrorKind::Refused && !is_settled => {}
                Err(error) => return Err(failure(error)),
            }
        }
    }
    Err(Failure::new(
        Exit::TimedOut,
        "no standby has taken over yet; check rqctl status, and repeat the command",
    ))
}

fn report_handover(
    context: &Context,
    name: Option<&str>,
    to: Option<&str>,
    host: &str,
    active: &Value,
) -> Result<(), Failure> {
    if let Some(to) = to.filter(|to| *to != host) {
        let message = format!(
            "{host} has taken over instead of {to}; check rqctl status, and repeat the command"
        );
        return Err(Failure::new(Exit::Failed, message));
    }
    let text = match name {
        Some(name) => format!("{name} is active on {host} now"),
        None => format!("The mount on {host} is active now"),
    };
    context.done(&text, host, json!({ "active": active }))
}

/// Stops an application, and waits until its command has exited.
pub(super) async fn stop(context: &Context, name: Option<&str>) -> Result<(), Failure> {
    let client = context.client()?;
    observe(&client, name).await?;
    if !context.agree(&format!("This stops {} on all hosts", subject(name)), None, &[])? {
        return Ok(());
    }
    rq_mount::control(&client, name, Control::Stop).await.map_err(failure)?;
    let deadline = Instant::now() + context.timeout_or(None, TIMEOUT);
    while !matches!(observe(&client, name).await, Ok(Some(view)) if view.state == "disabled") {
        if Instant::now() >= deadline {
            return Err(Failure::new(
                Exit::TimedOut,
                "the command has not exited yet; check rqctl status",
            ));
        }
        sleep(POLL_INTERVAL).await;
    }
    let undo = context.command(&[&["app", "start"], name.as_slice()].concat());
    context.changed(
        &format!("{} is stopped", subject(name)),
        subject(name),
        json!({ "name": name }),
        &undo,
    )
}

/// Lets an application run.
pub(super) async fn start(
    context: &Context,
    name: Option<&str>,
    accepts_loss: bool,
) -> Result<(), Failure> {
    let (control, data) = match accepts_loss {
        true => (Control::AcceptLoss, " without the writes that the cluster has lost"),
        false => (Control::Start, ""),
    };
    let danger = accepts_loss.then_some(&Danger::Moderate);
    if !context.agree(&format!("This lets {} run{data}", subject(name)), danger, &[])? {
        return Ok(());
    }
    rq_mount::control(&context.client()?, name, control).await.map_err(failure)?;
    context.done(
        &format!("{} starts as soon as a host is ready", subject(name)),
        subject(name),
        json!({ "name": name }),
    )
}

/// Stops reporting an application.
pub(super) async fn forget(context: &Context, name: Option<&str>) -> Result<(), Failure> {
    if !context.agree(
        &format!("This stops reporting that {} does not run", subject(name)),
        None,
        &[],
    )? {
        return Ok(());
    }
    rq_mount::control(&context.client()?, name, Control::Forget).await.map_err(failure)?;
    context.done(
        &format!("{} is forgotten until a host starts", subject(name)),
        subject(name),
        json!({ "name": name }),
    )
}

fn subject(name: Option<&str>) -> &str {
    name.unwrap_or("the application")
}

/// Reads the leader's status; `None` without a leader.
async fn observe(client: &Client, name: Option<&str>) -> Result<Option<LeaseView>, Failure> {
    let request = Request::get(format!("{}?members&timeout=2s", rq_api::paths::STATUS));
    let body = client.send(request).await?.accept().await?.bytes().await?;
    let status: Value = serde_json::from_slice(&body).unwrap_or_default();
    let members = status["members"].as_object().into_iter().flatten().map(|(_, it)| &it["status"]);
    let leaders = members.filter(|it| it["store"]["raft"]["state"] == "Leader");
    let terms = leaders.filter_map(|it| Some((it["store"]["raft"]["term"].as_u64()?, it)));
    let Some((term, leader)) = terms.max_by_key(|it| it.0) else { return Ok(None) };
    let find = |list: &str, key: &str, value: &str| {
        leader[list].as_array().into_iter().flatten().find(|it| it[key] == value).cloned()
    };
    let application = find("applications", "name", name.unwrap_or_default()).unwrap_or_default();
    let holder = application["active_id"]
        .as_str()
        .map(|id| json!({ "id": id, "host": application["active"] }));
    let active =
        find("mounts", "role", "active").filter(|_| name.is_none()).or(holder).unwrap_or_default();
    let state = application["state"].as_str().unwrap_or_default().to_owned();
    Ok(Some(LeaseView { term, active, state }))
}
