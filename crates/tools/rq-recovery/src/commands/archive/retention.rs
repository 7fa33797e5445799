//! `archive prune`, `hold`, `unhold` and `release`: retention and ownership of an archive.

use std::time::Duration;

use rq_archive::{At, Catalog, Error, Head, Hold, OwnerCheck, OwnerState, Tiers};
use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::Danger,
};
use rq_text::command_line;
use serde_json::json;

use super::{
    compare::{history, hold_point, position},
    store::{amount, with},
};
use crate::backup::catalog;

/// How often `archive release` looks for the owner's answer.
const OWNER_POLL: Duration = Duration::from_millis(500);

/// `archive prune`.
pub(super) async fn prune(context: &Context, catalog: Catalog, keep: Tiers) -> Result<(), Failure> {
    let is_dry_run = context.global.dry_run;
    let looking = with(&catalog, move |catalog| {
        catalog.remember(&catalog.archive.proof()?.damaged);
        // Reading the store's clock takes a write.
        let expired = if is_dry_run {
            catalog.expired(keep, catalog::now())?
        } else {
            catalog.expired_by_store(keep, catalog::now())?.0
        };
        Ok((expired, catalog.archive.holds()?))
    });
    let ((expired, holds), url) = (looking.await?, catalog.archive.to_string());
    let (data, what) = (json!({ "url": url, "removed": expired }), amount(&expired));
    if expired.is_empty() {
        let hold = holds.iter().find(|hold| hold.txid.is_none());
        let reason = hold.map_or("all files are needed".to_owned(), |hold| {
            format!("hold {} keeps all restore points", hold.name)
        });
        return context.done(&format!("nothing to remove: {reason}"), &url, data);
    }
    let change =
        format!("This permanently removes {what} of {} from {url}", amount(&catalog.files));
    let requests: Vec<_> = expired.iter().map(|file| format!("DELETE {}", file.name)).collect();
    if !context.agree(&change, Some(&Danger::Moderate), &requests)? {
        return Ok(());
    }
    with(&catalog, move |catalog| catalog.archive.remove(&expired)).await?;
    context.done(&format!("removed {what}"), &url, data)
}

/// `archive hold`.
pub(super) async fn hold(
    context: &Context,
    catalog: Catalog,
    name: String,
    at: Option<At>,
) -> Result<(), Failure> {
    let choosing = with(&catalog, move |catalog| {
        let Some(at) = at else { return Ok(None) };
        let plan = catalog.plan(at)?;
        // Without the key, times are not exact enough to choose the point that a restore would.
        if matches!(at, At::Time(_)) {
            catalog.check_keys(&plan)?;
        }
        Ok(Some(plan.point))
    });
    let point = choosing.await?;
    if find(&catalog, &name).await?.is_some() {
        let message = format!(
            "hold {name} already exists: choose another name, or remove it with rqctl archive unhold"
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    if name.parse::<At>().is_ok() {
        rq_terminal::terminal::warn(&format!(
            "--at {name} will not select this hold, because {name} also names a restore point"
        ));
    }
    let what = point.map_or("all restore points".to_owned(), |point| point.to_string());
    if !context.agree(&format!("This keeps {what}"), None, &[])? {
        return Ok(());
    }
    let hold =
        Hold { name: name.clone(), txid: point.map(|point| point.txid), placed: catalog::now() };
    let data = json!(hold);
    with(&catalog, move |catalog| catalog.archive.hold(&hold)).await?;
    let undo = command_line(&["rqctl", "archive", "unhold", &catalog.archive.to_string(), &name]);
    context.changed(&format!("hold {name} keeps {what}"), &name, data, &undo)
}

/// `archive unhold`.
pub(super) async fn unhold(
    context: &Context,
    catalog: Catalog,
    name: String,
) -> Result<(), Failure> {
    let Some(hold) = find(&catalog, &name).await? else {
        return Err(Failure::new(
            Exit::NotFound,
            format!("no hold named {name}; rqctl archive show lists the holds"),
        ));
    };
    let change = format!(
        "This removes hold {name}: the next prune deletes the restore points that only this hold keeps"
    );
    if !context.agree(&change, Some(&Danger::Moderate), &[])? {
        return Ok(());
    }
    let (data, removed) = (json!(hold), name.clone());
    with(&catalog, move |catalog| catalog.archive.unhold(&removed)).await?;
    context.done(&format!("hold {name} was removed"), &name, data)
}

async fn find(catalog: &Catalog, name: &str) -> Result<Option<Hold>, Failure> {
    let holds = with(catalog, |catalog| catalog.archive.holds()).await?;
    Ok(holds.into_iter().find(|hold| hold.name == name))
}

/// `archive release`.
pub(super) async fn release(context: &Context, catalog: Catalog) -> Result<(), Failure> {
    let (url, owner) = (
        catalog.archive.to_string(),
        catalog.head.as_ref().map_or("another program", |head| &head.owner),
    );
    let newest = catalog.highest();
    let comparison = async {
        let stored = position(&catalog, newest)?;
        // The owner itself says nothing about the cluster that comes next.
        let history = history(&context.client().ok()?)
            .await
            .filter(|it| it.logs[0].cluster != stored.cluster)?;
        Some(history.compare(&stored, "the cluster", "the archive"))
    }
    .await;
    let is_safe = newest == 0 || comparison.as_ref().is_some_and(|it| it.relation.lacks_nothing());
    match comparison {
        Some(comparison) if is_safe => context.say(&comparison.text),
        Some(comparison) => rq_terminal::terminal::warn(&comparison.text),
        None => {}
    }
    let mut change = format!(
        "This releases {url} from {owner}. The next cluster or file that archives there becomes the newest restore point, even if it is empty"
    );
    if let Some(host) = with(&catalog, |catalog| catalog.rival_host()).await? {
        let warning = format!(
            "a cluster on host {host} has tried to take the archive over, and may be the first to get it"
        );
        rq_terminal::terminal::warn(&warning);
        change.push_str(&format!(
            ". Unless the cluster on {host} should have it, stop that one first"
        ));
    }
    if !context.agree(&change, Some(&Danger::Moderate), &[])? {
        return Ok(());
    }
    require_stopped_owner(context, &catalog).await?;
    if !is_safe {
        context.say_despite_quiet(&format!(
            "the archived data is kept as {}",
            hold_point(&catalog, "release", newest).await?.description
        ));
    }
    let releasing = with(&catalog, |catalog| match catalog.release(None) {
        Err(Error::Fenced) => Ok(false),
        released => released.map(|()| true),
    });
    if !releasing.await? {
        return Err(Failure::new(
            Exit::Refused,
            format!("{owner} is still writing to {url}: stop it first"),
        ));
    }
    context.done(&format!("{url} was released"), &url, json!({ "url": url, "released": true }))
}

/// Challenges the owner, and fails if it answers.
pub(super) async fn require_stopped_owner(
    context: &Context,
    catalog: &Catalog,
) -> Result<(), Failure> {
    let Some(Head { owner, .. }) = &catalog.head else { return Ok(()) };
    let mut check = OwnerCheck::new(catalog);
    let mut has_said = false;
    loop {
        let state;
        (state, check) = with(catalog, move |_| Ok((check.poll()?, check))).await?;
        match state {
            OwnerState::Silent => return Ok(()),
            OwnerState::Running(host) => {
                let host = host.map(|host| format!(" on host {host}")).unwrap_or_default();
                let message = format!(
                    "{owner} still runs{host}, and archives to {}: stop all its nodes first. To run another cluster \
                     beside it, remove or change -archive of that other cluster",
                    catalog.archive
                );
                return Err(Failure::new(Exit::Refused, message));
            }
            OwnerState::Unknown(limit) if !has_said => {
                has_said = true;
                let seconds = limit.as_millis().div_ceil(1000);
                context
                    .say(&format!("waiting up to {seconds} s to see whether {owner} still runs"));
            }
            OwnerState::Unknown(_) => {}
        }
        tokio::time::sleep(OWNER_POLL).await;
    }
}
