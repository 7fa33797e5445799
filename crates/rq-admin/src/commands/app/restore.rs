//! `app restore`: stages an earlier state, stops the application, keeps its current state, and swaps the two.

use rq_mount_protocol::directory::{AdminAction, DirectoryOutcome, Publication};
use rq_terminal::{
    failure::{Exit, Failure},
    progress::WaitIndicator,
    terminal::{Danger, warn},
};
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};

use super::{
    remote::{RETRY_INTERVAL, Remote},
    stored::StoredDirectory,
    upload::StagedCopy,
};
use crate::{
    Context, cli::AppSource, cluster::survey, commands::undo::UndoPlan, signals::unless_stopped,
};

/// `app restore`.
pub(super) async fn restore(
    context: &Context,
    source: &AppSource,
    other: Option<&str>,
) -> Result<(), Failure> {
    let name = other.unwrap_or(&source.name);
    let remote = Remote::new(context, name)?;
    let current = remote.describe().await?;
    let plan = match current {
        Some(_) if other.is_some() => return Err(remote.name_taken()),
        Some(_) => Some(UndoPlan::new(context, &survey(&remote.client).await?)),
        None => None,
    };
    let (_scratch, stored) = StoredDirectory::fetch(context, source).await?;
    let (what, danger) = (
        format!("{} of {}", stored.tree.summary(), stored.origin),
        Danger::Severe(name.to_owned()),
    );
    let change = match &plan {
        Some(plan) => format!(
            "This replaces all files of {name} with {what}, and restarts the application. {}",
            plan.describe()
        ),
        None => format!("This creates {name} with {what}"),
    };
    if !context.agree(&change, plan.as_ref().map(|_| &danger), &remote.requests())? {
        return Ok(());
    }
    let limit = current
        .map(|it| it.space.limit)
        .filter(|it| *it > stored.tree.used())
        .unwrap_or(stored.limit);
    let (mut staged, mut is_suspended) =
        (StagedCopy::new(context, &remote, &stored.tree, &stored), false);
    let preparing = async {
        let copy = staged.upload(limit, stored.local_patterns.clone()).await?;
        let Some(plan) = plan else {
            let undo = context.command(&["app", "remove", name]);
            return Ok((Publication { copy, replaces: None }, Some(undo)));
        };
        // A dropped SSH session must not leave the application stopped. The handler outlives this listener.
        drop(signal(SignalKind::hangup()));
        is_suspended = true;
        stop(context, &remote).await?;
        // The swap fails if anything is written after this, so the kept state is complete.
        let replaces = Some(remote.existing().await?.version);
        Ok((Publication { copy, replaces }, Box::pin(keep(context, &remote, plan)).await?))
    };
    let result = match unless_stopped(preparing, "nothing was restored").await {
        Ok((publication, undo)) => {
            remote.administer(AdminAction::Publish(publication)).await.map(|_| undo)
        }
        Err(failure) => Err(failure),
    };
    let undo = match staged.discard_if_failed(result).await {
        Err(failure) if is_suspended => return Err(resume(context, &remote, failure).await),
        result => result?,
    };
    remote.warn_about_space().await;
    let (text, data) = (
        format!("restored {name} with {what}"),
        json!({ "name": name, "source": stored.origin, "restored": true }),
    );
    match undo {
        Some(undo) => context.changed(&text, name, data, &undo),
        None => context.done(&text, name, data),
    }
}

/// Waits until the application has exited, or its lease has expired.
async fn stop(context: &Context, remote: &Remote<'_>) -> Result<(), Failure> {
    let mut indicator = WaitIndicator::begin(context.progress());
    while let DirectoryOutcome::Described(state) =
        remote.administer(AdminAction::Suspend(())).await?
    {
        indicator.show(
            &format!("waiting for {} to stop", remote.name),
            &state.active_host.unwrap_or_default(),
        );
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    Ok(())
}

/// Keeps the current files, and returns the command that restores them. `None` if the user has agreed to lose them.
async fn keep(
    context: &Context,
    remote: &Remote<'_>,
    plan: UndoPlan,
) -> Result<Option<String>, Failure> {
    if !plan.is_possible() {
        warn(&plan.describe());
        return Ok(None);
    }
    let command = ["app", "restore", remote.name, "--from"];
    plan.keep(context, &remote.client, &command, &[]).await.map(Some).map_err(|failure| {
        let advice = match failure.exit {
            exit if exit.is_signal() => return failure,
            Exit::Unauthorized => "use the administrator's profile",
            _ => "correct that, or restore under another name with --as",
        };
        let message = format!(
            "nothing was restored, because the current files could not be kept: {}; {advice}",
            failure.message
        );
        Failure::new(failure.exit, message)
    })
}

/// Lets the application start again after a failed restore. Publishing does so after a successful one.
async fn resume(context: &Context, remote: &Remote<'_>, mut failure: Failure) -> Failure {
    if remote.administer(AdminAction::Resume(false)).await.is_err() {
        let start = context.command(&["app", "start", remote.name]);
        failure.message += &format!(". The application may still be stopped; run {start}");
    }
    failure
}
