//! `app deploy`: replaces the deployment of a Compose project.
//!
//! The order is: stop the project, keep a restore point, and commit the deployment on the condition that the data is still
//! that of the restore point. This command starts no container. Hosts start only the committed deployment, so old images
//! never meet data that new ones have touched, wherever this command is killed.

use std::{
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use rq_client::{Effect, Request, StatusCode};
use rq_command::Context;
use rq_compose::{
    DataLayout, Deployment, Docker, Instance, Project,
    images::{self, Refresh},
    inventory,
};
use rq_mount_protocol::directory::{AdminAction, DeploymentChange, DeploymentRecord};
use rq_recovery::commands::restore::undo::{SavedData, UndoPlan};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, unless_stopped},
    terminal::{Danger, warn},
};
use serde_json::json;

use super::{
    imports::Imports,
    remote::Remote,
    rollout::{self, Hosts},
    suspension::{self, Wording},
};
use crate::cli::AppDeploy;

const WORDING: Wording =
    Wording { nothing_done: "nothing was deployed", advice: "correct that, and try again" };

/// `app deploy`.
pub(super) async fn deploy(context: &Context, args: &AppDeploy) -> Result<(), Failure> {
    let (name, remote) = (&args.name, Remote::new(context, &args.name)?);
    let active_host = remote.existing().await?.active_host;
    let (current_record, current) = rollout::current(&remote).await?;
    let folder = active_folder(name, active_host)?;
    let undo_plan = check_permissions(context, &remote, &current_record).await?;
    let running = running_instance(current, name, &folder)?;
    let (planned, imports) = plan(context, args, &folder, &running)?;
    let (current, deployment) = (&running.deployment, &planned.deployment);
    let mut changes = deployment.changes_since(current, &folder);
    if deployment.layout != current.layout {
        rollout::check_hosts_can_separate(&remote, &current_record).await?;
        changes.push(format!(
            "volumes and outside paths: in {} instead of {}",
            planned.data_directory().display(),
            running.data_directory().display()
        ));
    }
    let backup_advice =
        if args.move_volumes { format!("\n{}", planned.backup_advice()) } else { String::new() };
    if changes.is_empty() {
        let text = format!(
            "{name} already runs these files and images. For newer images, add --pull or --build. To reload a bound configuration file, use rqctl app restart{backup_advice}"
        );
        return context.done(
            &text,
            name,
            json!({ "name": name, "deployed": false, "changes": changes }),
        );
    }
    rollout::warn_about_unreplicated(deployment);
    let record = rollout::record(deployment)?;
    let mut risks = Vec::from_iter((!imports.storage.is_empty()).then(|| imports.describe(None)));
    risks.extend(deployment.downgrades_since(current).iter().map(|service| format!("The new image of {service} is older than the current one, and may not understand the data")));
    if !confirm(context, &remote, &changes, &risks, &undo_plan)? {
        return Ok(());
    }
    rollout::await_host(context, &remote, &record, Hosts::Active).await?;
    if !args.without_standby {
        rollout::await_host(context, &remote, &record, Hosts::Standbys).await?;
    }
    imports.copy_into(&running, &folder)?;
    let shell_advice = rollout::shell_advice(name);
    let undo =
        Box::pin(commit(context, &remote, undo_plan, current_record.revision, record)).await?;
    shell_advice.inspect(|advice| context.say(advice));
    interruption::set_remainder("the deployment is in effect");
    let health = unless_stopped(rollout::await_health(context, &remote)).await;
    let host = health.map_err(|failure| with_undo(failure, &backup_advice, undo.as_deref()))?;
    let (text, data) = (
        format!("deployed {name}, which is healthy on {host}{backup_advice}"),
        json!({ "name": name, "deployed": true, "changes": changes, "active": host }),
    );
    match undo {
        Some(undo) => context.changed(&text, name, data, &undo),
        None => context.done(&text, name, data),
    }
}

/// Shows the changes, and asks if there are risks. Returns false in a dry run.
fn confirm(
    context: &Context,
    remote: &Remote<'_>,
    changes: &[String],
    risks: &[String],
    undo_plan: &UndoPlan,
) -> Result<bool, Failure> {
    let listing = [changes, risks].concat().join("\n");
    let danger = (!risks.is_empty() || !undo_plan.is_possible()).then_some(&Danger::Moderate);
    let mut question =
        format!("This restarts {} with these changes. {}", remote.name, undo_plan.describe());
    if context.global.dry_run {
        question = format!("{listing}\n{question}");
    } else {
        context.say(&listing);
    }
    context.agree(&question, danger, &remote.requests())
}

fn active_folder(name: &str, active_host: Option<String>) -> Result<PathBuf, Failure> {
    rq_compose::mounted_directory(name).ok_or_else(|| {
        let message = match active_host {
            Some(host) => format!("{name} is active on {host}; run this command there, as root"),
            None => format!("no host runs {name}, so its files cannot be read; see rqctl status"),
        };
        Failure::new(Exit::Refused, message)
    })
}

/// Checks that the data directory is mounted, because imported data would otherwise not reach the cluster.
fn running_instance(current: Deployment, name: &str, folder: &Path) -> Result<Instance, Failure> {
    let running = Instance::hosted(current, name, folder);
    let device = |path: &Path| path.metadata().ok().map(|metadata| metadata.dev());
    if running.deployment.layout == DataLayout::Separate
        && device(&running.data_directory()) != device(folder)
    {
        let message = format!(
            "{} is not mounted; restart this host's service with the nodes' release of rqctl",
            running.data_directory().display()
        );
        return Err(Failure::new(Exit::Incompatible, message));
    }
    Ok(running)
}

/// Checks that this user can both deploy and keep the current state.
async fn check_permissions(
    context: &Context,
    remote: &Remote<'_>,
    current: &DeploymentRecord,
) -> Result<UndoPlan, Failure> {
    remote.administer(AdminAction::Prepare(current.clone())).await?;
    // A node checks the permission before it rejects the method.
    for (permission, path) in [("backup", rq_api::paths::BACKUP), ("status", rq_api::paths::STATUS)]
    {
        let request = Request { effect: Effect::Read, ..Request::post(path, String::new().into()) };
        if remote.client.send(request).await?.status() == StatusCode::UNAUTHORIZED {
            let message = format!(
                "{}, because this user lacks the permission {permission}; app, backup and status are needed",
                WORDING.nothing_done
            );
            return Err(Failure::new(Exit::Unauthorized, message));
        }
    }
    suspension::plan_undo(context, remote, &WORDING).await
}

/// Plans the edited files, and fetches their images.
fn plan(
    context: &Context,
    args: &AppDeploy,
    folder: &Path,
    running: &Instance,
) -> Result<(Instance, Imports), Failure> {
    let current = &running.deployment;
    let (docker, history) = (Docker::connect()?, &current.plan.history);
    let project = Project::resolve(folder, current.project.invocation.clone())?;
    project.warnings.iter().for_each(|warning| warn(warning));
    let refresh = if context.global.dry_run {
        Refresh::Nothing
    } else {
        Refresh::Images { pull: args.pull, build: args.build }
    };
    if context.global.dry_run && (args.pull || args.build) {
        warn("a dry run neither pulls nor builds, so it shows no new images");
    }
    let pins =
        images::pin(&docker, folder, &project, &current.pins, refresh, &|text| context.say(text))?;
    let mut deployment = Deployment::new(
        &current.application,
        folder,
        &running.data_directory(),
        project,
        pins,
        history,
        &args.keep_on_host,
    )?;
    deployment.succeed(current);
    // Backup jobs may expect the volumes in the folder.
    deployment.layout = if args.move_volumes { DataLayout::Separate } else { current.layout };
    let instance = Instance::hosted(deployment, &args.name, folder);
    instance.validate()?;
    let mut storage = inventory::locate(&docker, &instance, Some(history))?;
    storage.retain(|new| {
        !current
            .plan
            .storage
            .iter()
            .any(|old| old.source == new.storage.source && old.place == new.storage.place)
    });
    let omitted = instance.deployment.plan.history.excluded_paths(history);
    Ok((instance, Imports { storage, omitted, networks: Vec::new() }))
}

/// Replaces the deployment with the revision `replaced`. Returns the undo.
async fn commit(
    context: &Context,
    remote: &Remote<'_>,
    undo_plan: UndoPlan,
    replaced: u64,
    record: DeploymentRecord,
) -> Result<Option<String>, Failure> {
    let preparing = async {
        let stopped = suspension::stop(context, remote).await?;
        if stopped.deployment != replaced {
            return Err(Failure::new(
                Exit::Refused,
                "another command has deployed or restored the project meanwhile; try again",
            ));
        }
        Ok((
            stopped.version,
            Box::pin(suspension::keep(context, remote, undo_plan, &WORDING)).await?,
        ))
    };

    // A signal stops only the preparation, and must not leave the application stopped.
    let _postponed = interruption::postpone();
    interruption::set_remainder(WORDING.nothing_done);
    let (base, saved) = match unless_stopped(preparing).await {
        Ok(kept) => kept,
        Err(failure) => return Err(suspension::resume(context, remote, failure).await),
    };
    interruption::set_remainder("the deployment may still take effect");
    let deployed =
        match remote.administer(AdminAction::Deploy(DeploymentChange { record, base })).await {
            Ok(_) => Ok(()),
            Err(failure) => Err(suspension::resume(context, remote, failure).await),
        };
    SavedData::conclude(saved, context, deployed).await
}

fn with_undo(mut failure: Failure, advice: &str, undo: Option<&str>) -> Failure {
    failure.message.push_str(advice);
    failure.message.extend(undo.map(|undo| format!("\nTo undo: {undo}")));
    failure
}
