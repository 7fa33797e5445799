//! Temporary files and directories that a later run removes if their process is killed.
//!
//! A process holds a file lock on each of them, so one that is not locked is a leftover. Leftovers may hold the plaintext
//! of an encrypted backup.

use std::{
    env,
    fs::{self, File},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::Path,
    thread,
    time::Duration,
};

use rustix::process::geteuid;
use tempfile::{Builder, NamedTempFile, TempDir};

/// The prefix of the names in the temporary directory.
const PREFIX: &str = "rqctl-scratch-";

/// How long a file must stay unlocked, because [`lock_for_reading`] releases its lock for an instant.
const RELOCKING_TIME: Duration = Duration::from_millis(100);

/// A private temporary directory, which is removed on drop.
pub struct ScratchDirectory {
    directory: TempDir,
    _lock: File,
}

impl ScratchDirectory {
    /// Creates a directory, after removing the leftovers of killed runs.
    pub fn create() -> io::Result<Self> {
        remove_temporary();
        let private = fs::Permissions::from_mode(0o700);
        let directory = Builder::new().prefix(PREFIX).permissions(private).tempdir()?;
        Ok(Self { _lock: mark_in_use(directory.path())?, directory })
    }

    /// The path of the directory.
    pub fn path(&self) -> &Path {
        self.directory.path()
    }
}

/// Creates a private temporary file, after removing the leftovers of killed runs.
pub(crate) fn temporary_file() -> io::Result<NamedTempFile> {
    remove_temporary();
    let file = Builder::new().prefix(PREFIX).tempfile()?;
    drop(file.as_file().lock_shared());
    Ok(file)
}

/// Protects a file that is still empty from [`remove`]. SMB enforces locks: it permits writes only under an exclusive
/// lock, and only through the descriptor that holds the lock.
pub(crate) fn lock_for_writing(file: &File) {
    drop(file.lock());
}

/// Keeps protecting a file that is complete, but lets other descriptors read it on SMB.
pub(crate) fn lock_for_reading(file: &File) {
    drop(file.unlock().and_then(|()| file.lock_shared()));
}

/// Protects a directory that is still empty from [`remove`], until the result is dropped.
fn mark_in_use(path: &Path) -> io::Result<File> {
    let file = File::open(path)?;
    // On a file system without locks, `remove` cannot take one either.
    drop(file.lock_shared());
    Ok(file)
}

/// Removes this user's leftovers from the temporary directory.
pub(crate) fn remove_temporary() {
    remove(&env::temp_dir(), |name| name.starts_with(PREFIX), Some(geteuid().as_raw()));
}

/// Removes the entries that are not in use, if `is_ours` selects their name, and they have this
/// `owner`. Errors are ignored: the next run tries again.
pub(crate) fn remove(directory: &Path, is_ours: impl Fn(&str) -> bool, owner: Option<u32>) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        // Any other entry may be the mount point of a share that hangs, so it is not even examined.
        if !is_ours(&entry.file_name().to_string_lossy()) {
            continue;
        }
        let Ok(metadata) = entry.metadata() else { continue };
        let is_plain = metadata.is_dir() || metadata.is_file();
        if !is_plain || owner.is_some_and(|owner| owner != metadata.uid()) {
            continue;
        }
        let path = entry.path();
        let is_empty =
            fs::read_dir(&path).map_or(metadata.len() == 0, |mut it| it.next().is_none());
        // The creator of a new, empty entry may be about to lock it.
        let is_new = is_empty && jiff::Timestamp::now().as_second() - metadata.mtime() < 60;
        // On NFS, an exclusive lock needs write access.
        let open = || File::options().read(true).write(metadata.is_file()).open(&path);
        let is_unlocked = || open().is_ok_and(|file| file.try_lock().is_ok());
        if is_new || !is_unlocked() {
            continue;
        }
        thread::sleep(RELOCKING_TIME);
        if is_unlocked() {
            drop(if metadata.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_of_finished_processes_are_removed() {
        let directory = tempfile::tempdir().unwrap();
        let files = [("killed", "x"), ("running", "x"), ("starting", ""), ("foreign", "x")];
        for (name, content) in files {
            fs::write(directory.path().join(name), content).unwrap();
        }
        let running = File::open(directory.path().join("running")).unwrap();
        for lock in [lock_for_writing, lock_for_reading] {
            lock(&running);
            remove(directory.path(), |name| name != "foreign", None);
        }
        assert_eq!(
            files.map(|(name, _)| directory.path().join(name).exists()),
            [false, true, true, true]
        );
    }
}
