//! `app create`: copies a local directory into the cluster, and moves the original aside.

use std::{
    fs::{self, File, Permissions},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown},
    path::{Path, PathBuf},
};

use rq_api::status::friendly_bytes;
use rq_mount_protocol::{
    directory::{AdminAction, Inode, Publication, ROOT},
    patterns::Patterns,
};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};
use rustix::{
    fs::{Access, access},
    process::{getegid, geteuid},
};
use serde_json::json;

use super::{
    local::{ASIDE, LOST_AND_FOUND, LocalFiles, is_mount_point, list, refusal},
    remote::Remote,
    tree::failed_at,
    upload::StagedCopy,
};
use crate::{Context, backup::catalog, cli::AppCreate, signals::unless_stopped};

const DEFAULT_LIMIT: u64 = 1_000_000_000;
/// How many excluded paths, and how many links that leave the directory, are named.
const WARNINGS_MAX: usize = 10;

/// `app create`.
pub(super) async fn create(context: &Context, args: &AppCreate) -> Result<(), Failure> {
    let (name, remote) = (&args.name, Remote::new(context, &args.name)?);
    let existing = remote.describe().await?;
    // A run that was interrupted after publishing has left a directory that no host has taken over.
    if existing.as_ref().is_some_and(|it| args.from.is_none() || it.id != it.version.epoch) {
        return Err(remote.name_taken());
    }
    let original = args.from.as_deref().map(|path| Original::new(path, &args.local)).transpose();
    let original = original
        .map_err(|failure| if existing.is_some() { name_taken(&remote, args) } else { failure })?;
    let files = original.as_ref().map_or_else(|| Ok(empty()), Original::scan)?;
    warn_about(&files);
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
    if !context.agree(
        &format!("This creates {what}{}", moved("moves")),
        None,
        &remote.requests(),
    )? {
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

/// The failure for an existing application whose original may have been moved aside only in part.
fn name_taken(remote: &Remote<'_>, args: &AppCreate) -> Failure {
    let mut failure = remote.name_taken();
    if let Some(aside) = args.from.as_ref().map(|it| it.join(ASIDE)).filter(|it| it.is_dir()) {
        failure.message += &format!(
            ". If an interrupted run of this command created the application, the copy is complete: move the remaining files into {}",
            aside.display()
        );
    }
    failure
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

fn warn_about(files: &LocalFiles) {
    files.warnings.iter().take(WARNINGS_MAX).for_each(|it| warn(it));
    if files.warnings.len() > WARNINGS_MAX {
        warn(&format!("{} links in all leave the directory", files.warnings.len()));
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

/// The directory that is copied.
struct Original {
    path: PathBuf,
    /// Where the original is kept: beside `path`, or inside it if `path` cannot be renamed.
    aside: PathBuf,
    local: Patterns,
}

impl Original {
    fn new(path: &Path, local: &[String]) -> Result<Self, Failure> {
        let path = path.canonicalize().map_err(failed_at(path))?;
        if let Some(pattern) = local.iter().find(|it| {
            Path::new(it).starts_with(&path)
                && !path.join(path.strip_prefix("/").unwrap_or(&path)).exists()
        }) {
            return Err(Failure::new(
                Exit::Usage,
                format!(
                    "--local {pattern} matches nothing; write the pattern relative to {}",
                    path.display()
                ),
            ));
        }
        let is_writable = |path: &Path| access(path, Access::WRITE_OK).is_ok();
        let mut aside = path.clone();
        if !is_mount_point(&path)? && path.parent().is_some_and(is_writable) {
            aside.as_mut_os_string().push(ASIDE);
        } else if is_writable(&path) {
            aside.push(ASIDE);
        } else {
            return Err(refusal(
                &path,
                "this user cannot move the files aside; run the command as their owner, or on a copy",
            ));
        }
        if aside.symlink_metadata().is_ok() {
            return Err(refusal(
                &aside,
                "the original would be moved here, but the name is taken; move that directory elsewhere",
            ));
        }
        Ok(Self { path, aside, local: Patterns::new(local) })
    }

    fn scan(&self) -> Result<LocalFiles, Failure> {
        let files = LocalFiles::scan(&self.path, &self.local)?;
        files.check_unused().map(|()| files)
    }

    fn check_unchanged(&self, copied: &LocalFiles) -> Result<(), Failure> {
        if self.scan()?.tree == copied.tree {
            return Ok(());
        }
        Err(refusal(
            &self.path,
            "the files changed while they were copied; stop the application, and try again",
        ))
    }

    /// Moves the original aside after the application `name` was created.
    fn retire(&self, name: &str) -> Result<(), Failure> {
        self.move_aside().map_err(|error| {
let message = format!("{name} was created, but {} could not be moved aside: {error}; move its files elsewhere before you run the application", self.path.display());
Failure::new(Exit::Sql, message) })
    }

    /// Leaves an empty directory without write permission, so that an application that is started by mistake fails.
    fn move_aside(&self) -> io::Result<()> {
        let Self { path, aside, .. } = self;
        let metadata = path.metadata()?;
        let created = if aside.starts_with(path) {
            let contents = list(path)?;
            fs::create_dir(aside)?;
            fs::set_permissions(aside, metadata.permissions())?;
            for file in contents.iter().filter(|it| !it.ends_with(LOST_AND_FOUND)) {
                fs::rename(file, aside.join(file.file_name().unwrap_or_default()))?;
            }
            aside
        } else {
            fs::rename(path, aside)?;
            fs::create_dir(path)?;
            path
        };
        // Only root and the owner can do this, and `app run` protects the directory again.
        drop(chown(created, Some(metadata.uid()), Some(metadata.gid())));
        drop(fs::set_permissions(path, Permissions::from_mode(0o555)));
        File::open(aside.parent().unwrap_or(path))?.sync_all()
    }
}
