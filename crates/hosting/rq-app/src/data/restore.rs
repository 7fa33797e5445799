//! `app restore`: stages an earlier state, stops the application, keeps its current state, and swaps the two.

use rq_command::Context;
use rq_mount_protocol::directory::{AdminAction, Publication};
use rq_recovery::commands::restore::undo::{SavedData, UndoPlan};
use rq_terminal::{
    failure::Failure,
    interruption::{self, unless_stopped},
    terminal::Danger,
};
use serde_json::json;

use super::{
    remote::Remote,
    rollout,
    stored::StoredDirectory,
    suspension::{Wording, keep, plan_undo, resume, stop},
    upload::StagedCopy,
};
use crate::cli::AppSource;

const WORDING: Wording = Wording {
    nothing_done: "nothing was restored",
    advice: "correct that, or restore under another name with --as",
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
        Some(_) => Some(plan_undo(context, &remote, &WORDING).await?),
        None => None,
    };
    let (_scratch, stored) = StoredDirectory::fetch(context, source).await?;
    rollout::warn_about_restore(&remote, &stored, current.as_ref()).await?;
    let shell_advice = rollout::shell_advice(name);
    let images = if stored.deployment.is_some() { " and the images" } else { "" };
    let what = format!("{}{images} of {}", stored.tree.summary(), stored.origin);
    let confirmation =
        |plan: &UndoPlan| plan.confirmation(context, Danger::Severe(name.to_owned()));
    let danger = plan.as_ref().map(confirmation).transpose()?;
    let change = match &plan {
        Some(plan) => format!(
            "This replaces all files of {name} with {what}, and restarts the application. {}",
            plan.describe()
        ),
        None => format!("This creates {name} with {what}"),
    };
    if !context.agree(&change, danger.as_ref(), &remote.requests())? {
        return Ok(());
    }
    let limit = current
        .as_ref()
        .map(|it| it.space.limit)
        .filter(|it| *it > stored.tree.used())
        .unwrap_or(stored.limit);
    let (mut staged, mut is_suspended) =
        (StagedCopy::new(context, &remote, &stored.tree, &stored), false);
    let preparing = async {
        let deployment =
            rollout::prepare_restore(context, &remote, &stored, current.as_ref()).await?;
        let copy = staged.upload(limit, stored.local_patterns.clone(), deployment).await?;
        let Some(plan) = plan else {
            return Ok((Publication { copy, replaces: None }, None));
        };
        is_suspended = true;
        let replaces = Some(stop(context, &remote).await?.version);
        Ok((
            Publication { copy, replaces },
            Box::pin(keep(context, &remote, plan, &WORDING)).await?,
        ))
    };

    // A signal stops only the preparation, and must not leave the application stopped.
    let _postponed = interruption::postpone();
    interruption::set_remainder(WORDING.nothing_done);
    let result = match unless_stopped(Box::pin(preparing)).await {
        Ok((publication, saved)) => {
            interruption::set_remainder("the files may still be restored");
            let published = remote.administer(AdminAction::Publish(publication)).await;
            SavedData::conclude(saved, context, published.map(drop)).await
        }
        Err(failure) => Err(failure),
    };
    let undo = match staged.discard_if_failed(result).await {
        Err(failure) if is_suspended => return Err(resume(context, &remote, failure).await),
        Ok(_) if current.is_none() => Some(context.command(&["app", "remove", name])),
        result => result?,
    };
    remote.warn_about_space().await;
    shell_advice.inspect(|advice| context.say(advice));
    report(context, name, &what, &stored.origin, undo)
}

fn report(
    context: &Context,
    name: &str,
    what: &str,
    origin: &str,
    undo: Option<String>,
) -> Result<(), Failure> {
    let text = format!("restored {name} with {what}");
    let data = json!({ "name": name, "source": origin, "restored": true });
    match undo {
        Some(undo) => context.changed(&text, name, data, &undo),
        None => context.done(&text, name, data),
    }
}
