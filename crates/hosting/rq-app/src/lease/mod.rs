//! `handover`, and `app handover`, `restart`, `stop`, `start` and `forget`. Without a name, they concern the exclusive mounts.

mod companions;

use std::time::Duration;

use rq_client::{Client, Request};
use rq_command::{
    Context,
    survey::{require_supported_node, survey},
};
use rq_health::{
    MemberStatus, applications,
    details::{MemberResponse, Survey},
};
use rq_mount_protocol::{ApplicationState, ApplicationStatus, Control};
use rq_supervisor::{ErrorKind, cluster::operations};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::Danger,
};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::mount::failure;

/// How long a command waits for the hosts. By default, an application gets 30 seconds to exit.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long a handover or a restart waits. By default, an application gets another minute to become healthy.
const MOVE_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a new run must work before it is reported, so that a command that exits at once is no success.
const STEADY_TIME: Duration = Duration::from_secs(1);
/// How long the hosts may take to contact a new leader.
const RECONNECT_TIME: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What the leader reports of an application.
struct LeaseView {
    term: u64,
    /// The host that has the lease.
    active: Option<ActiveHost>,
    /// The state of the application, if the leader reports one.
    state: Option<ApplicationState>,
    /// Why the application does not work, and why its last run ended.
    cause: String,
    reason: String,
    /// The time of the last grant.
    granted_ms: Option<i64>,
}

/// The holder of a lease.
struct ActiveHost {
    id: String,
    name: Option<String>,
    /// The holder as the JSON output shows it.
    json: Value,
}

impl LeaseView {
    fn host(&self) -> Option<&str> {
        self.active.as_ref()?.name.as_deref()
    }

    fn host_id(&self) -> Option<&str> {
        Some(&self.active.as_ref()?.id)
    }

    fn host_json(&self) -> Value {
        self.active.as_ref().map_or(Value::Null, |host| host.json.clone())
    }

    fn has_other_grant_than(&self, earlier: &Self) -> bool {
        self.host_id() != earlier.host_id()
            || self.granted_ms.zip(earlier.granted_ms).is_some_and(|(new, old)| new != old)
    }
}

/// Where the next run of an application takes place.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Destination<'a> {
    /// On the standby with this host name, or on any standby.
    Standby(Option<&'a str>),
    SameHost,
}

/// Moves an application, and succeeds only once it works on another host, or on `to` if that is given.
pub async fn hand_over(
    context: &Context,
    name: Option<&str>,
    to: Option<&str>,
) -> Result<(), Failure> {
    let client = connect(context, name).await?;
    let to = to.filter(|host| !host.is_empty());
    if let Some((view, to)) = observe(&client, name).await?.zip(to)
        && view.host() == Some(to)
        && view.state != Some(ApplicationState::Stopping)
    {
        if view.state == Some(ApplicationState::Down) {
            let message = format!("{} is down: {}; see rqctl status", subject(name), view.cause);
            return Err(Failure::new(Exit::Refused, message));
        }
        let text = format!("{} is already active on {to}", subject(name));
        return context.done(&text, to, json!({ "active": view.host_json() }));
    }
    let project = companions::warn_before(&client, name, to).await;
    if let Some(name) = project.filter(|_| context.global.dry_run) {
        companions::print_moves(context, &client, name, to).await;
    }
    if !context.agree(
        "This stops the command on the active host, and starts it on a standby",
        None,
        &[],
    )? {
        return Ok(());
    }
    let deadline = Instant::now() + context.timeout_or(None, MOVE_TIMEOUT);
    let run = request_run(&client, name, Destination::Standby(to), deadline).await?;
    // The project may not become healthy without its companions.
    if let Some(name) = project {
        companions::print_moves(context, &client, name, run.host()).await;
    }
    await_health(&client, name, &run, deadline).await?;
    report_handover(context, name, to, run.host().unwrap_or_default(), &run.host_json())
}

/// Moves an application to any standby, and returns that host's name once the application works there.
pub(super) async fn move_to_standby(
    context: &Context,
    client: &Client,
    name: &str,
) -> Result<String, Failure> {
    let deadline = Instant::now() + context.timeout_or(None, MOVE_TIMEOUT);
    let project = companions::warn_before(client, Some(name), None).await;
    let run = request_run(client, Some(name), Destination::Standby(None), deadline).await?;
    if let Some(name) = project {
        companions::print_moves(context, client, name, run.host()).await;
    }
    await_health(client, Some(name), &run, deadline).await?;
    Ok(run.host().unwrap_or_default().to_owned())
}

/// Restarts an application on its active host, and succeeds only once it works again.
pub(super) async fn restart(context: &Context, name: Option<&str>) -> Result<(), Failure> {
    let client = connect(context, name).await?;
    observe(&client, name).await?;
    if !context.agree(&format!("This restarts {} on its active host", subject(name)), None, &[])? {
        return Ok(());
    }
    let deadline = Instant::now() + context.timeout_or(None, MOVE_TIMEOUT);
    let run = request_run(&client, name, Destination::SameHost, deadline).await?;
    await_health(&client, name, &run, deadline).await?;
    let host = run.host().unwrap_or_default();
    context.done(
        &format!("{} was restarted on {host}", subject(name)),
        host,
        json!({ "active": run.host_json() }),
    )
}

/// Ends the current run, and waits for the next grant.
async fn request_run(
    client: &Client,
    name: Option<&str>,
    destination: Destination<'_>,
    deadline: Instant,
) -> Result<LeaseView, Failure> {
    let mut former: Option<LeaseView> = None;
    let (mut term, mut term_start, mut is_accepted) = (0, Instant::now(), false);
    while Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        let Ok(Some(view)) = observe(client, name).await else { continue };
        if view.term != term {
            (term, term_start) = (view.term, Instant::now());
        }
        let is_settled = term_start.elapsed() > RECONNECT_TIME;
        let is_stopping = view.state == Some(ApplicationState::Stopping);
        match (view.host(), &former) {
            (None, None) if is_settled => {
                let message = match name {
                    Some(name) => format!("no host runs {name}; see rqctl app list"),
                    None => "no mount is active; name an application of rqctl app list, or start rqctl mount --exclusive".to_owned(),
                };
                return Err(Failure::new(Exit::Refused, message));
            }
            (None, Some(_)) if is_accepted && view.state == Some(ApplicationState::Down) => {
                return Err(failed_start(&view));
            }
            (None, _) => continue,
            (host, _) if destination == Destination::Standby(host) && !is_stopping => {
                return Ok(view);
            }
            (_, Some(former)) if view.has_other_grant_than(former) => {
                let has_returned =
                    destination != Destination::SameHost && view.host_id() == former.host_id();
                return if has_returned { Err(failed_start(&view)) } else { Ok(view) };
            }
            _ => {}
        }
        former.get_or_insert(view);
        let result = match destination {
            _ if is_accepted || is_stopping => continue,
            Destination::Standby(to) => operations::hand_over(client, name, to).await,
            Destination::SameHost => operations::restart(client, name).await,
        };
        match result {
            Ok(()) => is_accepted = true,
            Err(error)
                if error.is_transient() || (error.kind == ErrorKind::Refused && !is_settled) => {}
            Err(error) => return Err(failure(error)),
        }
    }
    Err(Failure::new(
        Exit::TimedOut,
        "no host has taken over yet; check rqctl status, and repeat the command",
    ))
}

/// Waits until the command of a new grant runs, and has passed its health check.
async fn await_health(
    client: &Client,
    name: Option<&str>,
    run: &LeaseView,
    deadline: Instant,
) -> Result<(), Failure> {
    let mut last_trouble = Instant::now();
    let mut cause = String::new();
    while Instant::now() < deadline {
        match observe(client, name).await {
            Ok(Some(view)) if view.has_other_grant_than(run) => return Err(failed_start(&view)),
            Ok(Some(view)) if view.state == Some(ApplicationState::Running) => {
                if last_trouble.elapsed() >= STEADY_TIME {
                    return Ok(());
                }
            }
            Ok(Some(view)) if view.state == Some(ApplicationState::Failing) => {
                (last_trouble, cause) = (Instant::now(), format!(" ({})", view.cause));
            }
            _ => last_trouble = Instant::now(),
        }
        sleep(POLL_INTERVAL).await;
    }
    let host = run.host().unwrap_or_default();
    Err(Failure::new(
        Exit::TimedOut,
        format!(
            "{host} has taken over, but {} is not healthy yet{cause}; check rqctl status",
            subject(name)
        ),
    ))
}

fn failed_start(view: &LeaseView) -> Failure {
    Failure::new(
        Exit::Failed,
        format!("the new run has failed: {}; rqctl status shows which host is active", view.reason),
    )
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
    let client = connect(context, name).await?;
    observe(&client, name).await?;
    if !context.agree(&format!("This stops {} on all hosts", subject(name)), None, &[])? {
        return Ok(());
    }
    operations::control(&client, name, Control::Stop).await.map_err(failure)?;
    let deadline = Instant::now() + context.timeout_or(None, TIMEOUT);
    while !matches!(observe(&client, name).await, Ok(Some(view)) if view.state == Some(ApplicationState::Disabled))
    {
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
    operations::control(&connect(context, name).await?, name, control).await.map_err(failure)?;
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
    operations::control(&connect(context, name).await?, name, Control::Forget)
        .await
        .map_err(failure)?;
    context.done(
        &format!("{} is forgotten until a host starts", subject(name)),
        subject(name),
        json!({ "name": name }),
    )
}

/// Returns a client. Fails with the names of the applications if the cluster has directories and `name` is missing.
async fn connect(context: &Context, name: Option<&str>) -> Result<Client, Failure> {
    let client = context.client()?;
    // Not every command needs the permission to read the status, so a failed survey is no error.
    if name.is_none()
        && let Ok(cluster) = Box::pin(survey(&client)).await
    {
        let applications = applications::list(&cluster).into_iter();
        let names: Vec<_> = applications.map(|application| application.name).collect();
        if !names.is_empty() && !names.iter().any(String::is_empty) {
            let message = format!(
                "rqctl app needs the name of an application; this cluster has: {}",
                names.join(", ")
            );
            return Err(Failure::new(Exit::Refused, message));
        }
    }
    Ok(client)
}

fn subject(name: Option<&str>) -> &str {
    name.unwrap_or("the application")
}

/// Reads the leader's status; `None` without a leader.
async fn observe(client: &Client, name: Option<&str>) -> Result<Option<LeaseView>, Failure> {
    let request = Request::get(format!("{}?members&timeout=2s", rq_api::paths::STATUS));
    let response = client.send(request).await?;
    require_supported_node(&response)?;
    let body = response.accept().await?.bytes().await?;
    let Some(leader) = newest_leader(&body)? else { return Ok(None) };

    let mut applications = leader.details.applications.into_iter().flatten();
    let application = applications.find(|it| it.name == name.unwrap_or_default());
    let state = application.as_ref().map(|application| application.state);
    let ApplicationStatus { active, active_id, cause, reason, last_takeover_ms, .. } =
        application.unwrap_or_default();

    // The application without a name runs on the active mount.
    let mut mounts = leader.details.mounts.into_iter().flatten();
    let active = match mounts.find(|mount| name.is_none() && mount.role == "active") {
        Some(mount) => {
            Some(ActiveHost { json: json!(mount), id: mount.id, name: Some(mount.host) })
        }
        None => active_id.map(|id| ActiveHost {
            json: json!({ "id": id, "host": active }),
            id,
            name: active,
        }),
    };
    Ok(Some(LeaseView {
        term: leader.term,
        active,
        state,
        cause,
        reason,
        granted_ms: last_takeover_ms,
    }))
}

/// Finds the leader of the highest term in the response of `/status?members`.
fn newest_leader(body: &[u8]) -> Result<Option<MemberStatus>, Failure> {
    let unreadable = |part: &str| {
        let message = format!("the status of the cluster cannot be read: {part}; see rqctl status");
        Failure::new(Exit::Incompatible, message)
    };
    let survey: Survey =
        serde_json::from_slice(body).map_err(|error| unreadable(&error.to_string()))?;
    let statuses = survey.members.values().filter_map(|response| match response {
        MemberResponse::Status(status) => Some(MemberStatus::read(status)),
        MemberResponse::Error(_) => None,
    });

    let leader = statuses.filter(MemberStatus::is_leader).max_by_key(|status| status.term);
    match leader.as_ref().and_then(|leader| leader.unreadable.first()) {
        Some(part) => Err(unreadable(part)),
        None => Ok(leader),
    }
}
