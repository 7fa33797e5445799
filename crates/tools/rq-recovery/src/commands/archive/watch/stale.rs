//! `archive watch --if-stale`: handles databases that lack commits of their archives.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use rq_archive::{Archive, FileOrigin, Supersession, WatchOptions};
use rq_command::files::unreadable;
use rq_sqlite::FileUsage;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};
use rq_text::command_line;

use super::restore::unused_name;
use crate::{
    backup::catalog::whole_seconds, cli::StaleAction, commands::archive::tree::ArchiveTree,
};

/// Compares the databases with their archives. Returns the origins of those that stay in place.
pub(super) async fn check(
    archive: &Archive,
    options: &WatchOptions,
    action: StaleAction,
    identity: Option<&Path>,
) -> Result<BTreeMap<String, FileOrigin>, Failure> {
    let mut origins = examine(archive, options, action).await?;
    if action != StaleAction::Warn {
        require_behind(archive, options, &origins, identity).await?;
    }
    let stale = origins
        .iter()
        .filter_map(|(name, origin)| Some((options.path_of(name), origin.stale.clone()?)));
    let stale: Vec<_> = stale.collect();
    match action {
        StaleAction::Warn => {
            for (path, point) in &stale {
                (options.report_supersession)(path, point);
            }
        }
        StaleAction::Fail if stale.is_empty() => {}
        StaleAction::Fail => {
            let refusals: Vec<_> = stale.iter().map(|(path, point)| refusal(path, point)).collect();
            return Err(Failure::new(Exit::Refused, refusals.join("\n")));
        }
        StaleAction::Restore => {
            for (path, point) in &stale {
                require_unused(path, point)?;
            }
            for (path, point) in &stale {
                let aside = set_aside(path).map_err(|error| unreadable(path.display(), &error))?;
                warn(&format!(
                    "{}. The file was renamed to {}",
                    describe(path, point),
                    aside.display()
                ));
            }
            origins.retain(|_, origin| origin.stale.is_none());
        }
    }
    Ok(origins)
}

/// Warns that a file supersedes a restore point. `identity` is the key file of the archive.
pub(super) fn warn_of_supersession(path: &Path, point: &Supersession, identity: Option<&Path>) {
    let at = format!("tx{}", point.txid);
    let to = format!("{at}-{}", path.file_name().unwrap_or_default().display());
    let mut words = vec!["rqctl", "restore", "run", &point.url, "--at", &at, "--to", &to];
    if let Some(identity) = identity.and_then(Path::to_str) {
        words.extend(["--identity", identity]);
    }
    warn(&format!(
        "{}. The next restore point of this file supersedes {at}. To restore {at} before it is pruned: {}",
        describe(path, point),
        command_line(&words)
    ));
}

async fn examine(
    archive: &Archive,
    options: &WatchOptions,
    action: StaleAction,
) -> Result<BTreeMap<String, FileOrigin>, Failure> {
    let mut names = options.find_databases();
    // The watcher reports the names that can have no archive.
    names.retain(|name| archive.child(name).is_ok());
    let (tree, options) = (ArchiveTree { root: archive.clone(), names }, options.clone());
    let examine = move |name: &str, archive: &Archive| {
        match FileOrigin::examine(
            archive,
            &options.path_of(name),
            &options.settings.scratch,
            options.application,
        ) {
            // The watcher reports the failure, and compares the file once that is possible.
            Err(error) if action == StaleAction::Warn || error.is_local() => Ok(None),
            examined => Ok(Some((name.to_owned(), examined?))),
        }
    };
    tree.map(examine).await.into_iter().filter_map(Result::transpose).collect()
}

/// Fails unless the archives are proven to have all commits of the stale databases.
async fn require_behind(
    archive: &Archive,
    options: &WatchOptions,
    origins: &BTreeMap<String, FileOrigin>,
    identity: Option<&Path>,
) -> Result<(), Failure> {
    let tree = ArchiveTree { root: archive.clone(), names: origins.keys().cloned().collect() };
    let (options, origins) = (options.clone(), origins.clone());
    let find_divergence = move |name: &str, archive: &Archive| {
        let (origin, path) = (&origins[name], options.path_of(name));
        match &origin.stale {
            Some(point) if !origin.is_behind(archive, &path)? => Ok(Some((path, point.clone()))),
            _ => Ok(None),
        }
    };
    let mut refusals = Vec::new();
    for found in tree.map(find_divergence).await {
        refusals.extend(found?.map(|(path, point)| divergence(&path, &point, identity)));
    }
    if refusals.is_empty() { Ok(()) } else { Err(Failure::new(Exit::Refused, refusals.join("\n"))) }
}

/// Explains how to compare a file with its archive, and how to keep either.
fn divergence(path: &Path, point: &Supersession, identity: Option<&Path>) -> String {
    let (file, aside) = (path.display().to_string(), aside_name(path).display().to_string());
    let mut compare = vec!["rqctl", "diff", &point.url, &file, "--rows"];
    if let Some(identity) = identity.and_then(Path::to_str) {
        compare.extend(["--identity", identity]);
    }
    let mut moves = vec![command_line(&["mv", &file, &aside])];
    let wal = format!("{file}-wal");
    if fs::metadata(&wal).is_ok_and(|wal| wal.len() > 0) {
        moves.push(command_line(&["mv", &wal, &format!("{aside}-wal")]));
    }
    format!(
        "{}. The file may also have commits that tx{} lacks. Choose one side, and start again\n  \
         To compare them: {}\n  \
         To continue with the archive: {}\n  \
         To continue with the file: {}",
        describe(path, point),
        point.txid,
        command_line(&compare),
        moves.join(" && "),
        command_line(&["rqctl", "archive", "release", &point.url])
    )
}

fn aside_name(database: &Path) -> PathBuf {
    unused_name(database, |time| format!("{time}.rq-stale"))
}

fn describe(path: &Path, point: &Supersession) -> String {
    format!(
        "{} is stale: it may lack commits of tx{}, which was archived from another copy at {}",
        path.display(),
        point.txid,
        whole_seconds(point.time)
    )
}

fn refusal(path: &Path, point: &Supersession) -> String {
    format!(
        "{}. To continue with the archived data, use --if-stale restore. To continue with the file: {}",
        describe(path, point),
        command_line(&["rqctl", "archive", "release", &point.url])
    )
}

fn require_unused(path: &Path, point: &Supersession) -> Result<(), Failure> {
    let obstacle = match FileUsage::of(path).map_err(|error| unreadable(path.display(), &error))? {
        FileUsage::Unused => return Ok(()),
        FileUsage::Open => "another process has it open; stop that process",
        FileUsage::Unknown => {
            "another process may have it open; stop the application, and move the file and its -wal and -shm files away"
        }
    };
    let message =
        format!("{}. The file cannot be set aside, because {obstacle}", describe(path, point));
    Err(Failure::new(Exit::Refused, message))
}

/// Renames a database and its journals. After a crash in between, the restore moves the journals.
fn set_aside(database: &Path) -> io::Result<PathBuf> {
    let aside = aside_name(database);
    for suffix in ["", "-wal", "-shm", "-journal"] {
        let (mut from, mut to) = (database.as_os_str().to_owned(), aside.as_os_str().to_owned());
        from.push(suffix);
        to.push(suffix);
        if fs::exists(&from)? {
            fs::rename(from, to)?;
        }
    }
    Ok(aside)
}
