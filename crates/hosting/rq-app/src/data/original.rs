//! The local directory that `app create` copies, and then moves aside.

use std::{
    fs::{self, File, Permissions},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown},
    path::{Path, PathBuf},
};

use rq_mount_protocol::patterns::Patterns;
use rq_terminal::failure::{Exit, Failure};
use rustix::fs::{Access, access};

use super::{
    imports::Imports,
    local::{ASIDE, LOST_AND_FOUND, LocalFiles, is_mount_point, list, refusal},
    tree::failed_at,
};

/// The directory that is copied.
pub(super) struct Original {
    pub(super) path: PathBuf,
    /// Where the original is kept: beside `path`, or inside it if `path` cannot be renamed.
    pub(super) aside: PathBuf,
    /// Collects the contents of a `path` that cannot be renamed. It exists only until the last file is moved.
    pub(super) partial: PathBuf,
    local: Patterns,
    /// The volumes and paths of a Compose project, which are copied too.
    pub(super) imports: Option<Imports>,
}

impl Original {
    pub(super) fn new(path: &Path, name: &str, local: &[String]) -> Result<Self, Failure> {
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
        let (mut aside, partial) = (path.clone(), path.join(format!("{ASIDE}.{name}")));
        if !is_mount_point(&path)? && !partial.is_dir() && path.parent().is_some_and(is_writable) {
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
        Ok(Self { path, aside, partial, local: Patterns::new(local), imports: None })
    }

    pub(super) fn scan(&self) -> Result<LocalFiles, Failure> {
        if self.partial.exists() {
            return Err(refusal(
                &self.partial,
                "an interrupted run has moved files here; use the same cluster again, or move them back",
            ));
        }
        let mut files = LocalFiles::scan(&self.path, &self.local)?;
        self.imports.iter().try_for_each(|imports| imports.graft(&mut files, &self.local))?;
        files.check_unused().map(|()| files)
    }

    pub(super) fn check_unchanged(&self, copied: &LocalFiles) -> Result<(), Failure> {
        if self.scan()?.tree == copied.tree {
            return Ok(());
        }
        Err(refusal(
            &self.path,
            "the files changed while they were copied; stop the application, and try again",
        ))
    }

    /// Moves the original aside after the application `name` was created.
    pub(super) fn retire(&self, name: &str) -> Result<(), Failure> {
        self.move_aside().map_err(|error| {
            let message = format!(
                "{name} was created, but {} could not be moved aside: {error}; correct that and repeat the \
                 command, or move the files elsewhere",
                self.path.display()
            );
            Failure::new(Exit::Sql, message)
        })
    }

    /// Leaves an empty directory that rejects writes, so that an application that is started by mistake fails.
    fn move_aside(&self) -> io::Result<()> {
        let Self { path, aside, partial, .. } = self;
        let metadata = path.metadata()?;
        let created = if !aside.starts_with(path) && try_rename(path, aside)? {
            fs::create_dir(path)?;
            path
        } else {
            fs::create_dir_all(partial)?;
            fs::set_permissions(partial, metadata.permissions())?;
            for file in
                list(path)?.iter().filter(|it| *it != partial && !it.ends_with(LOST_AND_FOUND))
            {
                move_into(file, partial)?;
            }
            fs::rename(partial, aside)?;
            aside
        };
        // Only root and the owner can do this, and `app run` protects the directory again.
        drop(chown(created, Some(metadata.uid()), Some(metadata.gid())));
        drop(fs::set_permissions(path, Permissions::from_mode(0o555)));
        #[cfg(target_os = "linux")]
        drop(super::local::set_immutable(path, true));
        File::open(aside.parent().unwrap_or(path))?.sync_all()
    }
}

/// Returns false if a directory cannot be renamed because it is in a lower layer of overlayfs.
fn try_rename(from: &Path, to: &Path) -> io::Result<bool> {
    match fs::rename(from, to) {
        Err(error)
            if error.kind() == io::ErrorKind::CrossesDevices
                && from.symlink_metadata()?.is_dir() =>
        {
            Ok(false)
        }
        result => result.map(|()| true),
    }
}

/// Moves a file or a subdirectory, if necessary file by file. Continues an interrupted move, and overwrites nothing.
fn move_into(path: &Path, directory: &Path) -> io::Result<()> {
    let target = directory.join(path.file_name().unwrap_or_default());
    let metadata = path.symlink_metadata()?;
    match target.symlink_metadata() {
        Ok(existing) if existing.is_dir() && metadata.is_dir() => {}
        Ok(_) => return Err(io::Error::other(format!("{} exists", target.display()))),
        Err(_) if try_rename(path, &target)? => return Ok(()),
        Err(_) => fs::create_dir(&target)?,
    }
    // Only root can give a directory away.
    drop(chown(&target, Some(metadata.uid()), Some(metadata.gid())));
    fs::set_permissions(&target, metadata.permissions())?;
    list(path)?.iter().try_for_each(|child| move_into(child, &target))?;
    File::open(&target)?.set_modified(metadata.modified()?)?;
    fs::remove_dir(path)
}
