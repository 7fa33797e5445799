//! `app export`: writes a stored directory to a local directory or a tar file, which appears only when it is complete.
//!
//! The tree has been checked, so each path is new, and leads only through directories that the export has created.

use std::{
    collections::HashMap,
    ffi::OsStr,
    fs::{self, File, Permissions},
    io::{self, BufWriter},
    os::unix::{
        ffi::OsStrExt as _,
        fs::{FileExt as _, PermissionsExt as _, lchown, symlink},
    },
    path::{Path, PathBuf},
};

use rq_blob::{AtomicFile, TemporaryName};
use rq_command::Context;
use rq_mount_protocol::directory::{FileRange, FileType, Inode, ROOT};
use rq_terminal::{failure::Failure, interruption, progress::Progress, terminal::warn};
use rustix::{
    fs::{Access, AtFlags, CWD, Timespec, Timestamps, access, statvfs, utimensat},
    io::Errno,
    process::geteuid,
};
use serde_json::json;

use super::{
    local::{ASIDE, LOST_AND_FOUND, is_mount_point, list, refusal},
    stored::StoredDirectory,
    tar_writer::TarWriter,
    tree::{Contents as _, failed_at, is_hole, permissions},
};
use crate::cli::AppSource;

const NANOSECONDS: i64 = 1_000_000_000;

/// `app export`.
pub(super) async fn export(
    context: &Context,
    source: &AppSource,
    to: &Path,
) -> Result<(), Failure> {
    let (name, is_tar) = (to.display().to_string(), to.extension().is_some_and(|it| it == "tar"));
    if name == "-"
        || name.contains("://")
        || [".tar.gz", ".tgz", ".tar.zst", ".zip"].iter().any(|it| name.ends_with(it))
    {
        return Err(refusal(
            to,
            "--to takes a local directory, or a file whose name ends with .tar",
        ));
    }
    let to = &to.canonicalize().or_else(|_| std::path::absolute(to)).map_err(failed_at(to))?;
    // Unlike `stat`, this is never served from the kernel's cache.
    if matches!(statvfs(to), Err(Errno::NOTCONN | Errno::CONNABORTED)) {
        return Err(refusal(
            to,
            "a process that was killed has left its mount here; run umount --lazy on the path as root",
        ));
    }
    let is_empty = list(to).is_ok_and(|paths| {
        paths.iter().all(|it| it.ends_with(LOST_AND_FOUND) || it.ends_with(ASIDE))
    });
    if to.symlink_metadata().is_ok() && (is_tar || !is_empty) {
        return Err(refusal(
            to,
            "the target exists; choose a new name or an empty directory, or stop rqctl app run if it is mounted there",
        ));
    }
    let parent = to.parent().unwrap_or(to);
    parent.metadata().map_err(failed_at(parent))?;
    let is_in_place = is_empty
        && (is_mount_point(to)?
            || access(parent, Access::WRITE_OK).is_err()
            || to.join(ASIDE).exists()
            || std::env::current_dir().is_ok_and(|it| it == *to));
    let (_scratch, mut stored) = StoredDirectory::fetch(context, source).await?;
    let advice = super::leaving::prepare_export(&mut stored, to)?;
    let what =
        format!("{} of {} from {} to {name}", stored.tree.summary(), source.name, stored.origin);
    if !context.agree(&format!("This exports {what}"), None, &[])? {
        return Ok(());
    }
    if stored.tree.inodes.values().any(|it| permissions(it) != it.mode & 0o7777) {
        warn(
            "the set-user-ID and set-group-ID bits of files, which have no effect under rqctl app run, are cleared",
        );
    }
    #[cfg(target_os = "linux")]
    drop(super::local::set_immutable(to, false));
    let progress =
        Progress::begin("exporting", Some(stored.tree.content_bytes()), context.progress());
    let mut export = Export { stored: &stored, progress, first_names: HashMap::new() };
    interruption::set_remainder("nothing was exported");
    let result = if is_tar {
        export.write_tar(to).await
    } else {
        export.write_directory(to, if is_in_place { to } else { parent }).await
    };
    drop(export);
    result.map_err(failed_at(to))?;
    let data = json!({ "name": source.name, "source": stored.origin, "to": name, "bytes": stored.tree.content_bytes() });
    context.done(&format!("exported {what}{advice}"), &name, data)
}

/// An export in progress.
struct Export<'a> {
    stored: &'a StoredDirectory,
    progress: Progress,
    /// The path under which each inode was written.
    first_names: HashMap<u32, PathBuf>,
}

impl Export<'_> {
    /// The earlier path of an inode, if `path` is a further hard link.
    async fn earlier_name(&mut self, path: &Path, inode: &Inode) -> Option<PathBuf> {
        // Yielding lets Ctrl-C interrupt the export.
        tokio::task::yield_now().await;
        Some(&*self.first_names.entry(inode.id).or_insert_with(|| path.to_owned()))
            .filter(|it| *it != path)
            .cloned()
    }

    /// The ranges to copy. The holes count as done.
    fn data_ranges(&mut self, inode: &Inode) -> io::Result<Vec<FileRange>> {
        let ranges =
            self.stored.data_ranges(inode).map_err(|failure| io::Error::other(failure.message))?;
        self.progress
            .add(inode.size - ranges.iter().map(|range| u64::from(range.length)).sum::<u64>());
        Ok(ranges)
    }

    async fn copy(
        &mut self,
        ranges: Vec<FileRange>,
        mut write: impl FnMut(&[u8], u64) -> io::Result<()>,
    ) -> io::Result<()> {
        for range in ranges {
            write(
                &self.stored.read(range).map_err(|it| io::Error::other(it.message))?,
                range.offset,
            )?;
            self.progress.add(range.length.into());
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Builds the tree in a private directory within `workspace`, which is the target or its parent.
    async fn write_directory(&mut self, to: &Path, workspace: &Path) -> io::Result<()> {
        let (tree, private) = (&self.stored.tree, Permissions::from_mode(0o700));
        if workspace == to {
            // `create` and `run` leave the directory without write permission.
            fs::set_permissions(to, private.clone())?;
        }
        let partial = tempfile::Builder::new()
            .prefix("rq-export-")
            .suffix(".partial")
            .permissions(private)
            .tempdir_in(workspace)?;
        let mut directories = Vec::new();
        for (relative, inode) in tree.walk() {
            let path = partial.path().join(&relative);
            self.create(&path, inode)
                .await
                .map_err(|error| io::Error::other(format!("{}: {error}", relative.display())))?;
            if inode.file_type() == Some(FileType::Directory) {
                directories.push((path, inode));
            }
        }
        for (path, inode) in directories.iter().rev() {
            let directory = File::open(path)?;
            set_attributes(path, inode)?;
            directory.sync_all()?;
        }
        if workspace == to {
            for path in list(partial.path())? {
                move_into(&path, to)?;
            }
        } else {
            fs::rename(partial.path(), to)?;
        }
        drop(partial);
        let changed = [File::open(to)?, File::open(workspace)?];
        set_attributes(to, &tree.inodes[&ROOT])?;
        changed.iter().try_for_each(File::sync_all)
    }

    async fn create(&mut self, path: &Path, inode: &Inode) -> io::Result<()> {
        if let Some(earlier) = self.earlier_name(path, inode).await {
            return Ok(rustix::fs::linkat(CWD, earlier, CWD, path, AtFlags::empty())?);
        }
        match inode.file_type() {
            Some(FileType::Directory) => return fs::create_dir(path),
            Some(FileType::Symlink) => symlink(OsStr::from_bytes(&inode.target), path)?,
            Some(FileType::Regular) => {
                let file = File::create_new(path)?;
                file.set_len(inode.size)?;
                let ranges = self.data_ranges(inode)?;
                self.copy(ranges, |bytes, offset| {
                    if is_hole(bytes) { Ok(()) } else { file.write_all_at(bytes, offset) }
                })
                .await?;
                return set_attributes(path, inode).and_then(|()| file.sync_all());
            }
            #[cfg(target_os = "linux")]
            Some(FileType::Fifo) => rustix::fs::mkfifoat(CWD, path, rustix::fs::Mode::empty())?,
            _ => {
                return Err(io::Error::other(
                    "this system cannot create such a file; export to a tar file",
                ));
            }
        }
        set_attributes(path, inode)
    }

    async fn write_tar(&mut self, to: &Path) -> io::Result<()> {
        let (tree, file) = (&self.stored.tree, AtomicFile::create(to, TemporaryName::Upload)?);
        let mut tar = TarWriter::new(BufWriter::new(file.as_file()));
        for (path, inode) in
            std::iter::once((PathBuf::from("."), &tree.inodes[&ROOT])).chain(tree.walk())
        {
            let earlier = self.earlier_name(&path, inode).await;
            let has_contents = earlier.is_none() && inode.file_type() == Some(FileType::Regular);
            let ranges = if has_contents { self.data_ranges(inode)? } else { Vec::new() };
            tar.begin(&path, inode, earlier.as_deref(), &ranges)?;
            self.copy(ranges, |bytes, _| tar.write(bytes)).await?;
        }
        tar.finish()?;
        file.commit_new()
    }
}

/// Moves a file or a subdirectory. Only root can move a subdirectory without write permission on it.
fn move_into(path: &Path, directory: &Path) -> io::Result<()> {
    let (target, metadata) =
        (directory.join(path.file_name().unwrap_or_default()), path.symlink_metadata()?);
    if geteuid().is_root() || !metadata.is_dir() {
        return fs::rename(path, target);
    }
    fs::set_permissions(path, Permissions::from_mode(0o700))?;
    fs::rename(path, &target)?;
    fs::set_permissions(target, metadata.permissions())
}

/// Sets the owner (only as root), the permissions and the time, without following a link.
fn set_attributes(path: &Path, inode: &Inode) -> io::Result<()> {
    if geteuid().is_root() {
        lchown(path, Some(inode.uid), Some(inode.gid))?;
    }
    if inode.file_type() != Some(FileType::Symlink) {
        fs::set_permissions(path, Permissions::from_mode(permissions(inode)))?;
    }
    let time = Timespec {
        tv_sec: inode.mtime.div_euclid(NANOSECONDS),
        tv_nsec: inode.mtime.rem_euclid(NANOSECONDS),
    };
    Ok(utimensat(
        CWD,
        path,
        &Timestamps { last_access: time, last_modification: time },
        AtFlags::SYMLINK_NOFOLLOW,
    )?)
}
