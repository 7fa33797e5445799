//! `archive watch --restore`: restores the databases that are archived but missing.
//!
//! Any doubt is an error, because an application that starts without its database creates an empty one.

use std::{
    collections::BTreeMap,
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use rq_archive::{Archive, FileOrigin, Selection, WatchOptions};
use rq_command::{Context, files};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};
use rq_text::command_line;

use crate::{
    backup::catalog,
    commands::archive::{
        store::blocking,
        tree::ArchiveTree,
        tree_restore::{RestoreAction, apply, is_missing},
    },
};

/// Restores the missing databases, except those that were deleted on purpose. Returns the origins of
/// the restored ones.
pub(super) async fn restore_missing(
    context: &Context,
    archive: &Archive,
    options: &WatchOptions,
    runs_application: bool,
) -> Result<BTreeMap<String, FileOrigin>, Failure> {
    let mut origins = BTreeMap::new();
    let mut tree = ArchiveTree::list(archive.clone()).await?;
    if matches!(options.selection, Selection::File) {
        if !is_missing(&options.path) {
            return Ok(origins);
        }
        tree.names.retain(String::is_empty);
    }
    if tree.names.is_empty()
        && let Some(data) = blocking(archive, Archive::find_unknown_data).await?
    {
        return Err(Failure::new(Exit::Invalid, format!("{archive}: {data}")));
    }
    if let Selection::Directory(is_selected) = &options.selection {
        tree.names.retain(|name| is_selected(name));
    }
    for path in tree.names.iter().map(|name| options.path_of(name)) {
        path.try_exists().map_err(|error| files::unreadable(path.display(), &error))?;
    }
    let archived = tree.names.len();
    tree.names.retain(|name| is_missing(&options.path_of(name)));
    if tree.names.len() == archived {
        revive_deleted(&tree).await?;
    } else {
        tree.names = without_deleted(&tree, options).await?;
    }
    for path in tree.names.iter().map(|name| options.path_of(name)) {
        if !runs_application {
            require_own_directory(&path)?;
        }
        set_journals_aside(&path).map_err(|error| files::unreadable(path.display(), &error))?;
    }
    let action = RestoreAction::WriteForApplication(options.path.clone());
    for (name, point) in apply(&tree, None, action).await? {
        let path = options.path_of(&name);
        context.say(&format!("restored {} from {point}", path.display()));
        warn_if_only_root_has_access(&path);
        origins.insert(name, FileOrigin::restored(&point));
    }
    Ok(origins)
}

/// Refuses to restore into the directory of another user, who could not write the restored file.
fn require_own_directory(database: &Path) -> Result<(), Failure> {
    let user = rustix::process::geteuid();
    let directory = database.ancestors().skip(1).find_map(|directory| directory.metadata().ok());
    let owner = directory.map_or(0, |directory| directory.uid());
    if user.is_root() || owner == 0 || owner == user.as_raw() {
        return Ok(());
    }
    let message = format!(
        "{} was not restored: its directory belongs to user {owner}, who may be unable to write a file of this user. Run the watcher as that user, or as root",
        database.display()
    );
    Err(Failure::new(Exit::Refused, message))
}

/// An archive of Litestream or of an earlier release does not record the owner of its file.
fn warn_if_only_root_has_access(path: &Path) {
    let is_private = path.metadata().is_ok_and(|file| file.uid() == 0 && file.mode() & 0o066 == 0);
    if is_private {
        warn(&format!(
            "only root can open {}. If the application runs as another user, chown the file and its directory to that user",
            path.display()
        ));
    }
}

/// A free name for a file that is set aside. `extension` receives the time in seconds.
pub(super) fn unused_name(path: &Path, extension: impl Fn(i64) -> String) -> PathBuf {
    let mut names =
        (catalog::now().as_second()..).map(|time| path.with_added_extension(extension(time)));
    names.find(|name| name.symlink_metadata().is_err()).expect("the range is endless")
}

/// Forgets the deletions before anything is restored, so that the next start completes an interrupted restore.
async fn revive_deleted(tree: &ArchiveTree) -> Result<(), Failure> {
    let revive = |name: &str, archive: &Archive| {
        let Some(time) = archive.deleted()? else { return Ok(()) };
        warn(&format!(
            "{name} was deleted at {}, but is restored because all databases are missing",
            catalog::whole_seconds(time)
        ));
        archive.forget_deletion()
    };
    tree.map(revive).await.into_iter().collect()
}

/// Names the databases that were deleted, and returns the others.
async fn without_deleted(
    tree: &ArchiveTree,
    options: &WatchOptions,
) -> Result<Vec<String>, Failure> {
    let deletions = tree.map(|_, archive| Ok((archive.deleted()?, archive.to_string()))).await;
    let mut lost = Vec::new();
    for (name, deletion) in tree.names.iter().zip(deletions) {
        match deletion? {
            (None, _) => lost.push(name.clone()),
            (Some(time), url) => warn(&format!(
                "{name} was deleted at {}, and is not restored. To bring it back: {}",
                catalog::whole_seconds(time),
                command_line(&[
                    "rqctl",
                    "restore",
                    "run",
                    &url,
                    "--to",
                    &options.path_of(name).to_string_lossy()
                ])
            )),
        }
    }
    Ok(lost)
}

/// SQLite would apply the WAL or journal of a lost file to the restored one.
fn set_journals_aside(database: &Path) -> io::Result<()> {
    for suffix in ["-wal", "-journal"] {
        let mut journal = PathBuf::from(database);
        journal.as_mut_os_string().push(suffix);
        if !is_missing(&journal) {
            let aside = unused_name(&journal, |time| format!("orphaned-{time}"));
            fs::rename(&journal, &aside)?;
            warn(&format!(
                "{} has no database, and was renamed to {}",
                journal.display(),
                aside.display()
            ));
        }
    }
    Ok(())
}
