//! `app create`: copies a local directory into the cluster, and moves the original aside.

use rq_api::status::friendly_bytes;
use rq_mount_protocol::directory::{AdminAction, Inode, Publication, ROOT};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};
use rustix::process::{getegid, geteuid};
use serde_json::json;

use super::{
    local::{LocalFiles, processes_within},
    original::Original,
    remote::Remote,
    upload::StagedCopy,
};
use crate::{Context, backup::catalog, cli::AppCreate, signals::unless_stopped};

const DEFAULT_LIMIT: u64 = 1_000_000_000;
/// How many excluded paths, and how many other warnings of a kind, are printed.
const WARNINGS_MAX: usize = 10;

/// `app create`.
pub(super) async fn create(context: &Context, args: &AppCreate) -> Result<(), Failure> {
    let (name, remote) = (&args.name, Remote::new(context, &args.name)?);
    let existing = remote.describe().await?;
    let original = args.from.as_deref().map(|path| Original::new(path, name, &args.local));
    let original = match (original.transpose(), &existing) {
        (Ok(Some(original)), Some(_)) if original.partial.is_dir() => {
            return finish_move(context, name, &original);
        }
        (original, None) => original?,
        // A run that was interrupted after publishing has left a directory that no host has taken over.
        (Ok(original @ Some(_)), Some(it)) if it.id == it.version.epoch => original,
        _ => return Err(remote.name_taken()),
    };
    let files = original.as_ref().map_or_else(|| Ok(empty()), Original::scan)?;
    warn_about(&files);
    original.iter().for_each(warn_about_working_directories);
    let used = files.tree.used();
    let limit = existing
        .as_ref()
        .map(|it| it.space.limit)
        .or(args.size)
        .unwrap_or(DEFAULT_LIMIT.max(2 * used));
    if used > limit && existing.is_none() {
        return Err(Failure::new(
            Exit::Refused,
            format!("the files need {}; choose a larger --size", friendly_bytes(used)),
        ));
    }
    let what = format!(
        "{name} with {} and a size limit of {}",
        files.tree.summary(),
        friendly_bytes(limit)
    );
    let aside = original.as_ref().map(|it| it.aside.display().to_string());
    let moved = |verb| {
        aside.as_ref().map(|it| format!(", and {verb} the original to {it}")).unwrap_or_default()
    };
    let plan = format!("This creates {what}{}", moved("moves"));
    if !context.agree(&plan, None, &remote.requests())? {
        return Ok(());
    }
    let mut staged = StagedCopy::new(context, &remote, &files.tree, &files);
    let copying = async {
        if let Some(existing) = existing {
            return staged
                .equals(existing.version)
                .await?
                .then_some(())
                .ok_or_else(|| remote.name_taken());
        }
        let copy = staged.upload(limit, args.local.clone()).await?;
        original.as_ref().map_or(Ok(()), |it| it.check_unchanged(&files))?;
        let publication = Publication { copy, replaces: None };
        remote.administer(AdminAction::Publish(publication)).await.map(drop)
    };
    let result = unless_stopped(copying, "no local file was changed; run the command again").await;
    staged.discard_if_failed(result).await?;
    original.as_ref().map_or(Ok(()), |it| it.retire(name))?;
    remote.warn_about_space().await;
    let directory = original.map_or("DIR".to_owned(), |it| it.path.display().to_string());
    let text = format!(
        "created {what}{}\nOn each host, run: {} -- COMMAND",
        moved("moved"),
        context.command(&["app", "run", name, &directory])
    );
    context.done(
        &text,
        name,
        json!({ "name": name, "limit_bytes": limit, "used_bytes": used, "original": aside }),
    )
}

/// Moves the remaining files aside, after a run that had created the application.
fn finish_move(context: &Context, name: &str, original: &Original) -> Result<(), Failure> {
    let aside = original.aside.display().to_string();
    if !context.agree(&format!("This moves the rest of the original to {aside}"), None, &[])? {
        return Ok(());
    }
    original.retire(name)?;
    let text = format!("{name} was already created; moved the rest of the original to {aside}");
    context.done(&text, name, json!({ "name": name, "original": aside }))
}

/// A directory without files, which belongs to this user.
fn empty() -> LocalFiles {
    let (mut files, now) =
        (LocalFiles::default(), catalog::now().as_nanosecond().try_into().unwrap_or_default());
    let (uid, gid) = (geteuid().as_raw(), getegid().as_raw());
    files.tree.inodes.insert(
        ROOT,
        Inode {
            id: ROOT,
            mode: 0o040_755,
            uid,
            gid,
            links: 1,
            mtime: now,
            ctime: now,
            ..Inode::default()
        },
    );
    files
}

/// Such a process is no reason to refuse, because it is often the operator's shell.
fn warn_about_working_directories(original: &Original) {
    for process in processes_within(&original.path).take(WARNINGS_MAX) {
        warn(&format!(
            "the working directory of {process} is among these files; if that process is the application, stop it first"
        ));
    }
}

fn warn_about(files: &LocalFiles) {
    files.warnings.iter().take(WARNINGS_MAX).for_each(|it| warn(it));
    if files.warnings.len() > WARNINGS_MAX {
        warn(&format!("{} more such warnings are omitted", files.warnings.len() - WARNINGS_MAX));
    }
    if !files.excluded.is_empty() {
        let mut names: Vec<_> =
            files.excluded.iter().take(WARNINGS_MAX).map(|it| it.display().to_string()).collect();
        if files.excluded.len() > WARNINGS_MAX {
            names.push(format!("and {} more", files.excluded.len() - WARNINGS_MAX));
        }
        warn(&format!(
            "--local excludes these paths, so the application must be able to start without their contents: {}",
            names.join(", ")
        ));
    }
    let sees_owners =
        geteuid().is_root() || files.tree.inodes.values().all(|it| it.uid == geteuid().as_raw());
    if !(files.tree.entries.is_empty() || sees_owners && cfg!(target_os = "linux")) {
        warn(
            "this user cannot see every process that may use the files; make sure that the application is stopped",
        );
    }
}
