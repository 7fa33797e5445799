//! Creates temporary files, under names that tell them from any other file.
//!
//! A watcher keeps them in the application's directory, which the application may back up. So they
//! get the owner and the permissions of their database.

use std::{
    fs::{self, File, Permissions},
    io,
    os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

use tempfile::{Builder, TempDir};

use super::ServiceState;

const SUFFIX: &str = ".rq-temporary";
/// The name of the database in the directory of a restore test.
pub(super) const RESTORED_NAME: &str = "db.sqlite";

/// Creates a file for the spool.
pub(super) fn create_spool_file(shared: &ServiceState) -> io::Result<(File, PathBuf)> {
    let create = |path: &Path| create_file(shared, path);
    Ok(Builder::new()
        .prefix("rq-archive-")
        .suffix(SUFFIX)
        .make_in(&shared.settings.scratch, create)?
        .keep()?)
}

/// Creates the directory of a restore test, with the empty file that the restore fills.
pub(super) fn create_test_directory(shared: &ServiceState) -> io::Result<TempDir> {
    let directory =
        Builder::new().prefix("rq-proof-").suffix(SUFFIX).tempdir_in(&shared.settings.scratch)?;
    // Some file systems have no permissions.
    drop(fs::set_permissions(&directory, Permissions::from_mode(0o755)));
    create_file(shared, &directory.path().join(RESTORED_NAME).with_added_extension("rq.partial"))?;
    Ok(directory)
}

fn create_file(shared: &ServiceState, path: &Path) -> io::Result<File> {
    let file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    if let Some(database) = shared.database.file_copy() {
        database.access.apply(&file);
    }
    Ok(file)
}

/// Creates a watcher's directory for temporary files, unless it exists. Whoever can read its parent
/// can list it.
///
/// # Errors
/// The parent is missing, or is not writable.
pub fn create_scratch_directory(path: &Path) -> io::Result<()> {
    use rustix::fs::{Mode, OFlags, open};

    match fs::create_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return Ok(()),
        created => created?,
    }
    let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let directory = File::from(open(path, flags, Mode::empty())?);
    // Some file systems have no permissions.
    drop(directory.set_permissions(Permissions::from_mode(0o755)));
    rq_blob::keep_directory_owner(&directory, path);
    Ok(())
}

/// Removes the temporary files of a watcher that has ended, and nothing else.
///
/// # Errors
/// The directory cannot be listed, or a file cannot be removed.
pub fn remove_temporary_files(scratch: &Path) -> io::Result<()> {
    for entry in fs::read_dir(scratch)? {
        let entry = entry?;
        if !entry.file_name().to_string_lossy().ends_with(SUFFIX) {
            continue;
        }
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}
