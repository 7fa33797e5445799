//! Copies a directory recursively.

use std::{
    ffi::OsString,
    fs::{self, File},
    io,
    os::unix::fs::{MetadataExt as _, chown},
    path::{Path, PathBuf},
};

use rq_terminal::progress::Progress;

/// Copies `from` to `to`, preserving permissions, and owners as far as this user may. `to` appears only when it is
/// complete. It may be inside `from`, which is the only lasting place if `from` is the root of a container's volume.
///
/// # Errors
/// `to` already exists, or cannot be written.
pub fn copy(from: &Path, to: &Path, progress: &mut Progress) -> io::Result<()> {
    if to.exists() {
        return Err(io::ErrorKind::AlreadyExists.into());
    }
    let mut partial = OsString::from(to);
    partial.push(".rq.partial");
    let partial = Path::new(&partial);
    // Remove the remains of an interrupted copy.
    match fs::remove_dir_all(partial) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    fs::create_dir(partial)?;
    let excluded = [partial.canonicalize()?, from.canonicalize()?.join("lost+found")];
    let copied =
        copy_recursively(from, partial, &excluded, progress).and_then(|()| fs::rename(partial, to));
    if copied.is_err() {
        drop(fs::remove_dir_all(partial));
    }
    copied
}

/// Fills the directory `to`. `excluded` are the canonical paths of directories to leave out.
fn copy_recursively(
    from: &Path,
    to: &Path,
    excluded: &[PathBuf],
    progress: &mut Progress,
) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        let kind = fs::metadata(&from)?;
        if kind.is_dir() && !excluded.contains(&from.canonicalize()?) {
            fs::create_dir(&to)?;
            copy_recursively(&from, &to, excluded, progress)?;
        } else if kind.is_file() {
            progress.add(fs::copy(&from, &to)?);
            rq_blob::sync_file(&File::open(&to)?)?;
            own(&from, &to)?;
        }
    }
    fs::set_permissions(to, fs::metadata(from)?.permissions())?;
    own(from, to)
}

/// Sets the owner of `to` to that of `from`.
fn own(from: &Path, to: &Path) -> io::Result<()> {
    let (from, copy) = (fs::metadata(from)?, fs::metadata(to)?);
    if (from.uid(), from.gid()) == (copy.uid(), copy.gid()) {
        return Ok(());
    }
    match chown(to, Some(from.uid()), Some(from.gid())) {
        // Only root may give files away. In Kubernetes, root owns a volume, and the node writes through its group.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        result => result,
    }
}
