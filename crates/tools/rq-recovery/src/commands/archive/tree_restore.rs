//! Restores all archives below a prefix into a directory, and previews or tests that restore.

use std::{
    fs,
    path::{Path, PathBuf},
};

use rq_api::status::friendly_bytes;
use rq_archive::{Archive, At, Error, Point};
use rq_command::{Context, Location};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption,
    report::{Report, table},
    terminal::warn,
};
use rq_text::counted;
use serde_json::json;

use super::{
    store::{open_at, with_tree_advice},
    target,
    tree::{self, ArchiveTree, Archives},
};
use crate::{
    backup::{catalog, integrity::scratch},
    cli::{ArchiveUrl, RecoveryTarget, RestoreFrom},
    commands::restore::file,
};

/// What is done with the restore point of each database.
#[derive(Clone)]
pub(super) enum RestoreAction {
    /// Nothing.
    Plan,
    /// The point is restored below this temporary directory, checked, and removed.
    Test(PathBuf),
    /// The point is restored below `to`, or as `to` if the location is a single archive.
    Write { to: PathBuf, checks: bool },
    /// Like `Write`, into the path that a watcher archives.
    WriteForApplication(PathBuf),
}

/// `restore run --to DIR` and its plan. Returns false, without a change, if the arguments mean another kind of restore.
pub(in crate::commands) async fn run(
    context: &Context,
    from: &RestoreFrom,
    is_plan: bool,
) -> Result<bool, Failure> {
    let Some(to) = &from.to else { return Ok(false) };
    let Some(mut tree) = find_source(context, &from.source, to).await? else { return Ok(false) };
    let at = from.at.as_ref().map(common_time).transpose()?;
    if from.if_missing {
        tree.names.retain(|name| is_missing(&to.join(name)));
    }
    for name in &tree.names {
        file::check_target(&to.join(name)).map_err(|failure| {
            Failure::new(
                Exit::Refused,
                format!(
                    "nothing was restored: {}. --if-missing skips existing databases",
                    failure.message
                ),
            )
        })?;
    }
    let change = format!(
        "This writes {} from {} into {}",
        counted(tree.names.len(), "database"),
        tree.root,
        to.display()
    );
    if is_plan {
        context.print(&report(&tree, at, RestoreAction::Plan).await?)?;
    } else if context.agree(&change, None, &tree.names)? {
        let mut report =
            report(&tree, at, RestoreAction::Write { to: to.clone(), checks: !from.no_check })
                .await?;
        report.data["restored"] = json!(!report.names.is_empty());
        report.text.push_str(&format!(
            "restored {} into {}\n",
            counted(report.names.len(), "database"),
            to.display()
        ));
        context.print_change(&report)?;
    }
    Ok(true)
}

/// Adds advice to the error of another kind of restore, if its source has the archives of a directory.
pub(in crate::commands) async fn advise(
    context: &Context,
    source: &Location,
    failure: Failure,
) -> Failure {
    match open_at(context, &source.to_string()) {
        Ok(root) if failure.exit == Exit::NotFound => with_tree_advice(&root, failure).await,
        _ => failure,
    }
}

/// `archive show --at`, and with `tests`, `archive verify --at`.
pub(super) async fn inspect(
    context: &Context,
    url: &ArchiveUrl,
    at: &RecoveryTarget,
    tests: bool,
) -> Result<(), Failure> {
    let (at, tree) = match tree::find(context, url).await? {
        Archives::Many(tree) => (common_time(at)?, tree),
        Archives::One(catalog) => (
            target::resolve(&catalog, at).await?,
            ArchiveTree { root: catalog.archive, names: vec![String::new()] },
        ),
    };
    if !tests {
        return context.print(&report(&tree, Some(at), RestoreAction::Plan).await?);
    }
    let directory = scratch()?;
    let mut report =
        report(&tree, Some(at), RestoreAction::Test(directory.path().join("restored"))).await?;
    report.data["sound"] = true.into();
    report.text.push_str(&format!(
        "{} passed the restore test\n",
        counted(report.names.len(), "database")
    ));
    context.print_unless_quiet(&report)
}

/// Whether a database is missing, or has only been opened. A file that cannot be examined counts as present.
pub(super) fn is_missing(path: &Path) -> bool {
    matches!(path.try_exists(), Ok(false)) || file::is_empty(path)
}

/// Applies `action` to each archive, even if others fail. Returns the databases that have a restore point for `at`.
pub(super) async fn apply(
    tree: &ArchiveTree,
    at: Option<At>,
    action: RestoreAction,
) -> Result<Vec<(String, Point)>, Failure> {
    interruption::set_remainder("not all databases were restored");
    let results = tree.map(move |name, archive| apply_to(name, archive, at, &action)).await;
    let (mut points, mut failures) = (Vec::new(), Vec::new());
    for (name, result) in tree.names.iter().zip(results) {
        match result {
            Ok(point) => points.extend(point.map(|point| (name.clone(), point))),
            Err(failure) => failures.push(failure),
        }
    }
    tree.fail_for(&failures, "cannot be restored").map(|()| points)
}

fn apply_to(
    name: &str,
    archive: &Archive,
    at: Option<At>,
    action: &RestoreAction,
) -> Result<Option<Point>, Error> {
    let mut catalog = archive.catalog()?;
    let plan = match catalog.plan(at.unwrap_or_default()) {
        Err(error @ (Error::Empty | Error::NoPoint(_)))
            if at.is_some() || catalog.highest() == 0 =>
        {
            warn(&format!("{archive} is skipped: {error}"));
            return Ok(None);
        }
        plan => plan?,
    };
    catalog.check_keys(&plan)?;
    if at.is_none()
        && let Some(objection) = catalog.restore_objection(&plan)?
    {
        return Err(Error::NoPoint(format!("{objection}. Choose one with rqctl restore run --at")));
    }
    plan.warning().inspect(|warning| warn(&format!("{archive}: {warning}")));
    if let Some(time) = archive.deleted()? {
        warn(&format!("{name} was deleted at {}, but is included", catalog::whole_seconds(time)));
    }
    let (to, checks) = match action {
        RestoreAction::Plan => return Ok(Some(plan.point)),
        RestoreAction::Test(to) => (to, true),
        RestoreAction::Write { to, checks } => (to, *checks),
        RestoreAction::WriteForApplication(to) => (to, false),
    };
    let path = if name.is_empty() { to.clone() } else { to.join(name) };
    file::remove_if_empty(&path);
    if matches!(action, RestoreAction::WriteForApplication(_)) {
        catalog.restore_for_application(plan.point.txid, &path)?;
    } else {
        rq_blob::create_parents(&path).map_err(rq_blob::Error::file(&path))?;
        catalog.restore_new(plan.point.txid, &path, &mut drop)?;
    }
    for (file, reason) in &catalog.damaged {
        warn(&format!(
            "{archive}: {file} is damaged ({reason}); its contents were restored from other files"
        ));
    }
    let checked = if checks { rq_sqlite::check_file(&path) } else { Ok(()) };
    if matches!(action, RestoreAction::Test(_)) {
        drop(fs::remove_file(&path));
    }
    checked.map_err(|error| {
        Error::Differs(format!("{} was restored as it was archived, but: {error}", plan.point))
    })?;
    Ok(Some(plan.point))
}

async fn report(
    tree: &ArchiveTree,
    at: Option<At>,
    action: RestoreAction,
) -> Result<Report, Failure> {
    let points = apply(tree, at, action).await?;
    if points.is_empty() && !tree.names.is_empty() {
        return Err(Failure::new(
            Exit::NotFound,
            format!("no database in {} has such a restore point", tree.root),
        ));
    }
    let row = |(name, point): &(String, Point)| {
        let name = if name.is_empty() { tree.root.to_string() } else { name.clone() };
        vec![
            name,
            format!("tx{}", point.txid),
            format!("{:.3}", point.time),
            friendly_bytes(point.database_bytes),
        ]
    };
    let databases: Vec<_> =
        points.iter().map(|(name, point)| json!({ "database": name, "point": point })).collect();
    Ok(Report {
        data: json!({ "url": tree.root.to_string(), "databases": databases }),
        text: if points.is_empty() {
            String::new()
        } else {
            table(&["DATABASE", "POINT", "TIME", "SIZE"], points.iter().map(row))
        },
        names: points.into_iter().map(|(name, _)| name).collect(),
    })
}

/// The archives below `source`, if `to` names a directory. A new name without an extension may be a file or a directory.
async fn find_source(
    context: &Context,
    source: &Location,
    to: &Path,
) -> Result<Option<ArchiveTree>, Failure> {
    let target = Location::of(to);
    let is_directory = catalog::is_directory(&target);
    let may_be_directory = to.extension().is_none() && !to.exists();
    if target.local() != Some(to)
        || !(is_directory || may_be_directory)
        || !catalog::may_be_archive(source)
    {
        return Ok(None);
    }
    let listed = async { ArchiveTree::list(open_at(context, &source.to_string())?).await }.await;
    let tree = if is_directory { Some(listed?) } else { listed.ok() };
    let Some(tree) = tree.filter(ArchiveTree::has_many) else { return Ok(None) };
    Ok((is_directory || catalog::list(&catalog::Directory::of(source)?).await?.is_empty())
        .then_some(tree))
}

/// Each archive has its own IDs and holds, so only a time means the same in all.
fn common_time(target: &RecoveryTarget) -> Result<At, Failure> {
    match target {
        RecoveryTarget::Point(at @ (At::Latest | At::Time(_))) => Ok(*at),
        _ => Err(Failure::new(
            Exit::Usage,
            "for several databases, --at requires a time like 2026-11-20T10:00Z or \"10m ago\"",
        )),
    }
}
