//! `app restore`: stages an earlier state, stops the application, keeps its current state, and swaps the two.

use rq_mount_protocol::directory::{AdminAction, DirectoryOutcome, Publication};
use rq_terminal::{
    failure::{Exit, Failure},
    progress::WaitIndicator,
    terminal::Danger,
};
use serde_json::json;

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
            return Ok((
                Publication { copy, replaces: None },
                Some(context.command(&["app", "remove", name])),
            ));
        };
        is_suspended = true;
        stop(context, &remote).await?;
        // The swap fails if anything is written after this, so the kept state is complete.
        let replaces = Some(remote.existing().await?.version);
        let undo = Box::pin(plan.execute_for(
            context,
            &remote.client,
            &danger,
            &["app", "restore", name, "--from"],
            &[],
        ))
        .await?;
        Ok((Publication { copy, replaces }, undo))
    };
    let result = match unless_stopped(preparing, "nothing was restored").await {
        Ok((publication, undo)) => {
            remote.administer(AdminAction::Publish(publication)).await.map(|_| undo)
        }
        Err(failure) => Err(failure),
    };
    let result = staged.discard_if_failed(result).await;
    if is_suspended
        && let Err(failure) = remote.administer(AdminAction::Resume(result.is_ok())).await
    {
        let (exit, outcome) = result.map_or_else(
            |it| (it.exit, it.message),
            |_| (Exit::Sql, format!("{name} was restored")),
        );
        let start = context.command(&["app", "start", name]);
        return Err(Failure::new(
            exit,
            format!(
                "{outcome}. The application may still be stopped ({}); run {start}",
                failure.message
            ),
        ));
    }
    let undo = result?;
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
