//! The file that a mounted database covers.
//!
//! A placeholder holds a notice, and stays after the unmount. An application that starts without its mount then fails,
//! instead of creating an empty local database.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

/// The notices at a bound path and in a mount point. Later versions must recognize both texts.
pub(super) const BIND_NOTICE: &str = "This database is on an rq cluster, and appears here while `rqctl mount --bind` runs.\n\
    Delete this file only to move the application back to a local database.\n";
pub(super) const MOUNT_NOTICE: &str = "This database is on an rq cluster, and appears here while `rqctl mount` runs.\n\
    Delete this file only to move the application back to a local database.\n";

/// Opens or creates a file, and writes the notice if the file is empty.
pub(super) fn create(path: &Path, notice: &str) -> io::Result<File> {
    let mut file = File::options()
        .append(true)
        .create(true)
        .custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK)
        .open(path)?;
    if !notice.is_empty() && file.metadata()?.len() == 0 {
        file.write_all(notice.as_bytes())?;
        file.sync_all()?;
    }
    Ok(file)
}

pub(super) fn is_placeholder(path: &Path) -> bool {
    [BIND_NOTICE, MOUNT_NOTICE].into_iter().any(|notice| {
        fs::symlink_metadata(path).is_ok_and(|it| it.is_file() && it.len() == notice.len() as u64)
            && fs::read(path).is_ok_and(|it| it == notice.as_bytes())
    })
}

/// Removes the placeholders from a mount point that no application will use again.
///
/// # Errors
/// The directory cannot be read or changed.
pub fn remove_placeholders(directory: &Path) -> io::Result<()> {
    let paths = fs::read_dir(directory)?.flatten().map(|entry| entry.path());
    paths.filter(|path| is_placeholder(path)).try_for_each(fs::remove_file)
}
