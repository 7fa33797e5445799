//! Reads deployments from the cluster, and waits for the hosts before and after a change.

use std::{collections::BTreeSet, time::Duration};

use rq_command::{Context, survey::survey};
use rq_compose::{DataLayout, Deployment};
use rq_health::applications::{self, ApplicationState};
use rq_mount_protocol::directory::{
    AdminAction, DeploymentRecord, Description, DirectoryOutcome, HostPreparation, Operation,
};
use rq_terminal::{
    failure::{Exit, Failure},
    progress::WaitIndicator,
    terminal::warn,
};
use tokio::time::{Instant, sleep};

use super::{
    remote::{Remote, unexpected},
    stored::StoredDirectory,
};

/// How long hosts may take to fetch images, and a project to become healthy, unless `--timeout` is set.
const TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(400);
/// How long hosts may take to contact a new leader.
const RECONNECT_TIME: Duration = Duration::from_secs(3);
/// How long a project must work, or fail, before that is reported.
const STEADY_TIME: Duration = Duration::from_secs(4);
const FAILING_TIME: Duration = Duration::from_secs(20);

/// The hosts of which one must be ready for a deployment.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Hosts {
    Active,
    Standbys,
    /// Any host, unless none is connected.
    All,
}

/// Gives a deployment a new revision.
pub(super) fn record(deployment: &Deployment) -> Result<DeploymentRecord, Failure> {
    let record =
        DeploymentRecord { revision: fastrand::u64(1..), document: deployment.encode()?.into() };
    record.check().map(|()| record).map_err(|problem| Failure::new(Exit::Refused, problem))
}

pub(super) async fn current(
    remote: &Remote<'_>,
) -> Result<(DeploymentRecord, Deployment), Failure> {
    let DirectoryOutcome::Deployment(record) = remote.call(Operation::ReadDeployment(0)).await?
    else {
        return Err(unexpected());
    };
    Deployment::decode(&record.document).map(|deployment| (record, deployment))
}

/// Checks that no connected host would put the volumes back into the folder. A host of any release
/// may still be running, because it keeps its lease.
pub(super) async fn check_hosts_can_separate(
    remote: &Remote<'_>,
    current: &DeploymentRecord,
) -> Result<(), Failure> {
    let DirectoryOutcome::Prepared(preparation) =
        remote.administer(AdminAction::Prepare(current.clone())).await?
    else {
        return Err(unexpected());
    };
    let Some(HostPreparation { host, .. }) =
        preparation.hosts.iter().find(|host| !host.can_separate_data)
    else {
        return Ok(());
    };
    Err(Failure::new(
        Exit::Incompatible,
        format!(
            "nothing was moved, because the host {host} runs an unsupported release; upgrade and restart it first"
        ),
    ))
}

/// Warns of the data that a restore leaves out, or moves.
pub(super) async fn warn_about_restore(
    remote: &Remote<'_>,
    stored: &StoredDirectory,
    existing: Option<&Description>,
) -> Result<(), Failure> {
    let Some(restored) = &stored.deployment else { return Ok(()) };
    warn_about_unreplicated(restored);
    if existing.is_some_and(|directory| directory.deployment != 0)
        && current(remote).await?.1.layout != restored.layout
    {
        let place = match restored.layout {
            DataLayout::InFolder => "the project's folder".to_owned(),
            DataLayout::Separate => rq_compose::data_directory(remote.name).display().to_string(),
        };
        warn(&format!(
            "this restore moves the volumes back to {place}, where they were at that time; adjust your backup jobs"
        ));
    }
    Ok(())
}

/// Warns before a deployment or a restore, if services write data that stays on the hosts.
pub(super) fn warn_about_unreplicated(deployment: &Deployment) {
    if let Some(list) = deployment.plan.unreplicated_data() {
        warn(&format!(
            "not replicated: {list}. After an undo or a restore, the old images run on that data as it is then, even in a copy"
        ));
    }
}

/// The advice for a shell in the project's folder, which a restart leaves in a mount that has ended.
pub(super) fn shell_advice(name: &str) -> Option<String> {
    let (folder, current) = (rq_compose::mounted_directory(name)?, std::env::current_dir().ok()?);
    let command = rq_text::command_line(&["cd", &current.to_string_lossy()]);
    current
        .starts_with(folder)
        .then(|| format!("once the project runs again, your shell needs: {command}"))
}

/// Returns the deployment to restore with the files, once a host could run that deployment.
pub(super) async fn prepare_restore(
    context: &Context,
    remote: &Remote<'_>,
    stored: &StoredDirectory,
    existing: Option<&Description>,
) -> Result<Option<DeploymentRecord>, Failure> {
    let Some(mut deployment) = stored.deployment.clone() else { return Ok(None) };
    if existing.is_some_and(|directory| directory.deployment != 0) {
        deployment.succeed(&current(remote).await?.1);
        let record = record(&deployment)?;
        return await_host(context, remote, &record, Hosts::All).await.map(|()| Some(record));
    }
    record(&deployment).map(Some)
}

/// Lets all hosts prepare for a deployment, and waits until one of `hosts` could run it.
pub(super) async fn await_host(
    context: &Context,
    remote: &Remote<'_>,
    record: &DeploymentRecord,
    hosts: Hosts,
) -> Result<(), Failure> {
    let (start, mut absent_since, mut shown) = (Instant::now(), None, BTreeSet::new());
    let (subject, advice) = match hosts {
        Hosts::Active => ("the active host is not", ""),
        Hosts::Standbys => ("no standby is", ". To deploy nevertheless, add --without-standby"),
        Hosts::All => ("no host is", ""),
    };
    loop {
        let DirectoryOutcome::Prepared(mut preparation) =
            remote.administer(AdminAction::Prepare(record.clone())).await?
        else {
            return Err(unexpected());
        };
        preparation
            .hosts
            .retain(|host| hosts == Hosts::All || host.is_active == (hosts == Hosts::Active));
        let mut obstacles = String::new();
        for HostPreparation { host, fault, .. } in &preparation.hosts {
            absent_since = None;
            match fault.as_deref() {
                Some("") => return Ok(()),
                Some(fault) => obstacles.push_str(&format!("; on {host}, {fault}")),
                None => {}
            }
        }
        // The request may have waited for an election, during which no host could reconnect.
        let is_absent = preparation.hosts.is_empty()
            && absent_since.get_or_insert_with(Instant::now).elapsed() > RECONNECT_TIME;
        if is_absent && hosts == Hosts::All {
            context.say("no host is connected, so none has checked that it can run these images");
            return Ok(());
        }
        if is_absent || start.elapsed() > context.timeout_or(None, TIMEOUT) {
            return Err(Failure::new(
                Exit::NotReady,
                format!("nothing was changed, because {subject} ready{obstacles}{advice}"),
            ));
        }
        if !obstacles.is_empty() && shown.insert(obstacles.clone()) {
            context.say(&format!("waiting, because {subject} ready{obstacles}"));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Waits until all services run and are healthy. Returns the active host.
pub(super) async fn await_health(
    context: &Context,
    remote: &Remote<'_>,
) -> Result<String, Failure> {
    let (name, deadline) = (remote.name, Instant::now() + context.timeout_or(None, TIMEOUT));
    let mut indicator = WaitIndicator::begin(context.progress());
    let (mut state, mut since, mut cause) =
        (ApplicationState::Unknown, Instant::now(), String::new());
    while Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        let Ok(cluster) = survey(&remote.client).await else { continue };
        let Some(application) =
            applications::list(&cluster).into_iter().find(|application| application.name == name)
        else {
            continue;
        };
        if application.state != state {
            (state, since) = (application.state, Instant::now());
        }
        indicator.show(&format!("waiting for {name} to become healthy"), &state.to_string());
        match state {
            ApplicationState::Running if since.elapsed() >= STEADY_TIME => {
                return Ok(application.active.unwrap_or_default());
            }
            ApplicationState::Failing | ApplicationState::Restarting => {
                cause = format!(": {}", application.cause);
                if since.elapsed() >= FAILING_TIME {
                    return Err(Failure::new(
                        Exit::Failed,
                        format!("{name} was deployed, but does not work{cause}"),
                    ));
                }
            }
            _ => {}
        }
    }
    Err(Failure::new(
        Exit::TimedOut,
        format!("{name} was deployed, but is not healthy yet{cause}; see rqctl status"),
    ))
}
