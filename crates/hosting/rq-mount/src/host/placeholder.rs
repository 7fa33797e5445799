//! The file that a mounted database covers.
//!
//! A placeholder stays after the unmount. An application that starts without its mount then fails,
//! instead of creating an empty local database.
//!
//! The placeholder is a socket file without permissions, which cannot be opened. Earlier releases
//! wrote a notice, as this one does where sockets are unsupported. SQLite reports a notice as "file is
//! not a database", which an application may take for corruption.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::{FileTypeExt as _, OpenOptionsExt as _},
    path::Path,
};

use rustix::fs::{CWD, FileType, Mode, mknodat};

/// The notices at a bound path and in a mount point. Later versions must recognize both texts.
pub(super) const BIND_NOTICE: &str = "This database is on an rq cluster, and appears here while `rqctl mount --bind` runs.\n\
    Delete this file only to move the application back to a local database.\n";
pub(super) const MOUNT_NOTICE: &str = "This database is on an rq cluster, and appears here while `rqctl mount` runs.\n\
    Delete this file only to move the application back to a local database.\n";

/// Puts a placeholder at a path that holds no data, and returns a descriptor on which to mount.
pub(super) fn create(path: &Path, notice: &str) -> io::Result<File> {
    let holds_no_data = is_notice(path)
        || fs::symlink_metadata(path).is_ok_and(|file| file.is_file() && file.len() == 0);
    let create_socket = |path: &Path| mknodat(CWD, path, FileType::Socket, Mode::empty(), 0);
    if holds_no_data {
        let replacement = path.with_added_extension("rq-placeholder");
        if create_socket(&replacement).is_ok() && fs::rename(&replacement, path).is_err() {
            fs::remove_file(replacement)?;
        }
    } else {
        create_socket(path).ok();
    }
    if !is_socket(path) {
        return create_file(path, notice);
    }
    if let Some(Ok(directory)) = path.parent().map(File::open) {
        drop(directory.sync_all());
    }
    let file =
        File::options().read(true).custom_flags(libc::O_PATH | libc::O_NOFOLLOW).open(path)?;
    if !file.metadata()?.file_type().is_socket() {
        return Err(io::Error::other("another program has replaced the placeholder"));
    }
    Ok(file)
}

/// Opens or creates a file, and writes the notice if the file is empty.
pub(super) fn create_file(path: &Path, notice: &str) -> io::Result<File> {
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
    is_socket(path) || is_notice(path)
}

/// A recursive `chmod` may have given the socket permissions, so only its type counts.
fn is_socket(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|file| file.file_type().is_socket())
}

fn is_notice(path: &Path) -> bool {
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
