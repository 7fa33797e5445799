//! Checks the privileges for a FUSE mount, and removes the mounts that a crash has left.

use std::{fs, io, path::Path, process::Command};

use rustix::{
    io::Errno,
    mount::{UnmountFlags, unmount},
    thread::{CapabilitySet, capabilities, capability_is_in_bounding_set},
};

use crate::{Error, ErrorKind, cache::check_writable, procfs};

/// The programs that mount and unmount for an unprivileged user.
const HELPERS: [&str; 2] = ["fusermount3", "fusermount"];

/// What to do with the mount points that a crash has left.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum StaleMounts {
    /// Unmount them.
    Remove,
    /// Change nothing, as in a dry run.
    Keep,
}

/// Checks that this user may create the directory, or mount on it.
pub fn check_access(directory: &Path) -> Result<(), Error> {
    if is_privileged() && directory.exists() {
        return Ok(());
    }
    check_writable(directory).map_err(|error| {
        let cause = format!("{error}; create the directory, and give this user write access to it");
        Error::file("use the mount point", directory, cause)
    })
}

/// Predicts whether the kernel or a helper would permit the mount. A real mount finds out by trying.
pub fn check_privilege(directory: &Path, allow_other: bool) -> Result<(), Error> {
    if is_privileged() {
        return Ok(());
    }
    let allows_other =
        |text: String| text.lines().any(|line| line.trim().starts_with("user_allow_other"));
    let cause = if capability_is_in_bounding_set(CapabilitySet::SYS_ADMIN) == Ok(false) {
        "the capability CAP_SYS_ADMIN is not available"
    } else if HELPERS.iter().all(|helper| Command::new(helper).arg("-V").output().is_err()) {
        "fusermount3 was not found"
    } else if allow_other && !fs::read_to_string("/etc/fuse.conf").is_ok_and(allows_other) {
        "--allow-other needs the line user_allow_other in /etc/fuse.conf"
    } else {
        return Ok(());
    };
    Err(mount_failure(directory, cause))
}

/// Whether this process may mount without a helper.
pub fn is_privileged() -> bool {
    capabilities(None).is_ok_and(|it| it.effective.contains(CapabilitySet::SYS_ADMIN))
}

/// The error for a refused mount, with the usual remedies.
pub fn mount_failure(directory: &Path, cause: &str) -> Error {
    let message = format!(
        "{cause}. Mounting needs root, or fusermount3 (package fuse3) and write access to the directory; a container \
         needs --cap-add SYS_ADMIN. AppArmor may confine fusermount3 to home directories, /mnt, /media and /tmp"
    );
    Error::file("mount", directory, message)
}

/// Unmounts what a crashed mount has left at this path. Returns false if a stale mount is kept, and still covers the path.
///
/// # Errors
/// A running mount uses the path, or the stale one cannot be removed.
pub fn uncover(path: &Path, stale: StaleMounts) -> Result<bool, Error> {
    while procfs::mount_at(path).is_some() {
        // Unlike `stat`, this is never served from the kernel's cache.
        if !matches!(rustix::fs::statfs(path), Err(Errno::NOTCONN | Errno::CONNABORTED)) {
            // The kernel does not tell whether the mount of another user is stale.
            let message = format!(
                "{} is already mounted; stop that rqctl process first. If it has crashed, run umount --lazy on the \
                 path as root",
                path.display()
            );
            return Err(Error::new(ErrorKind::InUse, message));
        }
        if stale == StaleMounts::Keep {
            return Ok(false);
        }
        detach(path).map_err(|error| {
            Error::file(
                "remove the stale mount",
                path,
                format!("{error}; run umount --lazy on it as root"),
            )
        })?;
    }
    Ok(true)
}

/// Unmounts a path even if it is in use.
pub fn detach(path: &Path) -> io::Result<()> {
    let Err(error) = unmount(path, UnmountFlags::DETACH | UnmountFlags::NOFOLLOW) else {
        return Ok(());
    };
    let helps = |helper| {
        Command::new(helper).arg("-uz").arg(path).output().is_ok_and(|it| it.status.success())
    };
    if error == Errno::PERM && HELPERS.into_iter().any(helps) { Ok(()) } else { Err(error.into()) }
}
