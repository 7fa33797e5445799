//! Turns the arguments of `archive watch` into the watcher's options. Changes nothing.

use std::{
    io::{self, ErrorKind},
    path::{self, Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use rq_archive::{ApplicationUser, Archive, PlainFile, Selection, Settings, WatchOptions};
use rq_command::{blocking::in_thread, files::unreadable};
use rq_mount_protocol::patterns::Patterns;
use rq_terminal::failure::{Exit, Failure};

use super::stale::warn_of_supersession;
use crate::{
    backup::catalog::is_directory,
    cli::{ArchiveWatch, StaleAction},
    commands::archive::{
        store::{blocking, find_catalog},
        tree_restore::is_missing,
    },
};

/// The most data to buffer on disk for a database while the store is unavailable.
const SPOOL_BYTES: u64 = 1 << 30;
/// Another watcher counts as gone after this much longer than `--interval` without a restore point.
const TAKEOVER_DELAY: Duration = Duration::from_secs(30);

/// Decides whether a file or a directory is watched, and checks that the location suits it.
pub(super) async fn resolve(
    args: &ArchiveWatch,
    archive: &Archive,
    identity: Option<PathBuf>,
) -> Result<WatchOptions, Failure> {
    let name = args.path.display();
    let usage = |message: String| Err(Failure::new(Exit::Usage, message));
    if name.to_string().contains("://") {
        return usage(
            "the first argument is the local file or directory, and the second the archive"
                .to_owned(),
        );
    }
    let path = if args.restores() { future_path(&args.path) } else { args.path.canonicalize() };
    let path = path.map_err(|error| unreadable(&name, &error))?;
    let (selection, scratch) = if names_directory(&args.path, archive).await? {
        if find_catalog(archive).await?.is_some() {
            return usage(format!(
                "{archive} is the archive of a single database, but {name} is a directory; use another location"
            ));
        }
        let (patterns, skipped) = (Patterns::new(&args.pattern), Patterns::new(&args.skip_file));
        let is_selected = move |name: &str| {
            (patterns.is_empty() || patterns.matches(name.as_bytes()))
                && !skipped.matches(name.as_bytes())
        };
        (Selection::Directory(Arc::new(is_selected)), path.join(".rq-archive"))
    } else if args.pattern.is_empty() {
        let scratch = path.with_added_extension("rq-archive");
        if !(args.restores() && is_missing(&path)) {
            check_file(args, &path, &scratch)?;
        }
        if let Some(own) = find_archive_below(&path, archive).await {
            return usage(format!(
                "{archive} has the archives of a directory; watch that directory, or archive {name} to {own}"
            ));
        }
        (Selection::File, scratch)
    } else {
        return usage(format!("--pattern requires a directory, and {name} is not one"));
    };
    let settings = Settings {
        interval: args.interval,
        levels: args.levels,
        keep: (!args.once).then_some(args.keep.period),
        proof_interval: (!args.once).then_some(args.proof_interval),
        poll_interval: rq_archive::OWNER_POLL_INTERVAL,
        spool_bytes: SPOOL_BYTES,
        scratch,
    };
    let skipped_links = Patterns::new(&args.skip_link);
    Ok(WatchOptions {
        path,
        selection,
        skips_link: Arc::new(move |name| skipped_links.matches(name.as_bytes())),
        accepts_stale: args.if_stale == Some(StaleAction::Warn),
        enables_wal: args.enable_wal,
        application: application_user(args),
        settings,
        takeover_delay: TAKEOVER_DELAY.saturating_add(args.interval),
        report_supersession: Arc::new(move |path, point| {
            warn_of_supersession(path, point, identity.as_deref());
        }),
    })
}

/// Fails if a symbolic link leads to a database that would not be archived.
pub(super) async fn refuse_linked_databases(options: &WatchOptions) -> Result<(), Failure> {
    let options = options.clone();
    let refusals = in_thread(move |_| options.find_linked_databases()).await?;
    if refusals.is_empty() { Ok(()) } else { Err(Failure::new(Exit::Refused, refusals.join("\n"))) }
}

/// The archive that a watcher of its directory has made for `file`. A new archive at `root` would hide all such archives.
async fn find_archive_below(file: &Path, root: &Archive) -> Option<Archive> {
    let below = root.child(file.file_name()?.to_str()?).ok()?;
    find_catalog(&below).await.ok().flatten()?;
    find_catalog(root).await.ok()?.is_none().then_some(below)
}

fn application_user(args: &ArchiveWatch) -> ApplicationUser {
    if args.command.is_empty() { ApplicationUser::Unknown } else { ApplicationUser::Inherited }
}

fn check_file(args: &ArchiveWatch, path: &Path, scratch: &Path) -> Result<(), Failure> {
    match PlainFile::open(path, scratch, application_user(args)) {
        Ok(_) => Ok(()),
        Err(rq_archive::Error::NotInWalMode(_)) if args.enable_wal => Ok(()),
        Err(error @ rq_archive::Error::OtherOwner { .. }) => {
            Err(Failure::new(Exit::Refused, format!("{}: {error}", args.path.display())))
        }
        Err(error) => Err(Failure::new(Exit::Invalid, format!("{}: {error}", args.path.display()))),
    }
}

/// For a missing path, the archive decides. If that is empty too, a name with an extension means a file.
async fn names_directory(path: &Path, archive: &Archive) -> Result<bool, Failure> {
    if is_directory(&path.into()) || path.exists() {
        return Ok(is_directory(&path.into()));
    }
    let names = blocking(archive, Archive::databases).await?;
    Ok(names.first().map_or(path.extension().is_none(), |name| !name.is_empty()))
}

/// The canonical path that a file will have once it exists. That path is the owner of its archive.
fn future_path(path: &Path) -> io::Result<PathBuf> {
    let path = path::absolute(path)?;
    match (path.canonicalize(), path.parent().zip(path.file_name())) {
        (Err(error), Some((parent, name))) if error.kind() == ErrorKind::NotFound => {
            match path.read_link() {
                Ok(target) => future_path(&parent.join(target)),
                Err(_) => Ok(future_path(parent)?.join(name)),
            }
        }
        (result, _) => result,
    }
}
