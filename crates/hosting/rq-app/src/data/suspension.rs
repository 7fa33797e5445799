//! Stops an application and keeps its state, for a restore or a deployment that can then be undone.

use std::{pin::pin, time::Duration};

use rq_command::{Context, survey::survey};
use rq_mount_protocol::directory::{AdminAction, Description, DirectoryOutcome};
use rq_recovery::commands::restore::undo::{SavedData, UndoPlan};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption,
    progress::WaitIndicator,
    terminal::warn,
};

use super::remote::{RETRY_INTERVAL, Remote};

/// How often the suspension of the application is renewed while its files are kept.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);

/// The words with which a command reports that it could not keep the current state.
pub(super) struct Wording {
    pub(super) nothing_done: &'static str,
    pub(super) advice: &'static str,
}

pub(super) async fn plan_undo(
    context: &Context,
    remote: &Remote<'_>,
    wording: &Wording,
) -> Result<UndoPlan, Failure> {
    let plan = UndoPlan::new(context, &survey(&remote.client).await?);
    if let Some(reason) = plan.unwritable() {
        let message =
            format!("{}, because the current files cannot be kept: {reason}", wording.nothing_done);
        return Err(Failure::new(Exit::Usage, message));
    }
    Ok(plan)
}

/// Waits until the application has exited, or its lease has expired. Returns the state that a change must require, so
/// that the kept state is complete.
pub(super) async fn stop(context: &Context, remote: &Remote<'_>) -> Result<Description, Failure> {
    // A dropped SSH session must not leave the application stopped.
    interruption::ignore_hangups();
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
    remote.existing().await
}

/// Keeps the current files. Returns `None` if the user has agreed to lose them.
pub(super) async fn keep(
    context: &Context,
    remote: &Remote<'_>,
    mut plan: UndoPlan,
    wording: &Wording,
) -> Result<Option<SavedData>, Failure> {
    if !plan.is_possible() {
        warn(&plan.describe());
        return Ok(None);
    }
    let mut keeping = pin!(async {
        // Unlike the plan's own way to wait, this needs no permission for SQL.
        plan.is_archived =
            plan.has_archive() && remote.administer(AdminAction::AwaitArchive(())).await.is_ok();
        plan.keep(context, &remote.client, &["app", "restore", remote.name, "--from"]).await
    });
    let kept = loop {
        match tokio::time::timeout(RENEWAL_INTERVAL, &mut keeping).await {
            Ok(kept) => break kept,
            // A renewal is never left in flight, where it could stop the restored application.
            Err(_) => drop(remote.administer(AdminAction::Suspend(())).await?),
        }
    };
    kept.map(Some).map_err(|failure| {
        let advice = match failure.exit {
            Exit::Unauthorized => "use the administrator's profile",
            _ => wording.advice,
        };
        let message = format!(
            "{}, because the current files could not be kept: {}; {advice}",
            wording.nothing_done, failure.message
        );
        Failure::new(failure.exit, message)
    })
}

/// Lets the application start again after a failure. A successful change does so itself.
pub(super) async fn resume(
    context: &Context,
    remote: &Remote<'_>,
    mut failure: Failure,
) -> Failure {
    if remote.administer(AdminAction::Resume(false)).await.is_err() {
        let start = context.command(&["app", "start", remote.name]);
        failure.message += &format!(". The application may still be stopped; run {start}");
    }
    failure
}
