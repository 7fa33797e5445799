//! Describes the disk of the data directory for `/status`.

use std::path::Path;

use rq_api::disk::DiskStatus;
use rq_node::Status;

pub(super) fn status(status: &Status) -> DiskStatus {
    let mut disk = DiskStatus::default();
    disk.apply = status.apply_state.clone();
    disk.users.clone_from(&status.disk_users);
    disk.copy_on_write = copy_on_write(&status.directory).map(str::to_owned);
    disk
}

/// The name of the file system, if it writes each changed page of the database to a new place.
#[cfg(target_os = "linux")]
fn copy_on_write(directory: &Path) -> Option<&'static str> {
    use rustix::fs::{IFlags, ioctl_getflags, statfs};
    const BTRFS: i128 = 0x9123_683e;
    const ZFS: i128 = 0x2fc1_2fc1;

    match i128::from(statfs(directory).ok()?.f_type) {
        BTRFS => {
            // Closing the database file would drop SQLite's locks. This file was created together
            // with that one, and the flag of neither can change afterwards.
            let sibling = std::fs::File::open(directory.join("raft/reserve")).ok()?;
            if ioctl_getflags(sibling).ok()?.contains(IFlags::NOCOW) { None } else { Some("btrfs") }
        }
        ZFS => Some("ZFS"),
        _ => None,
    }
}

#[cfg(not(target_os = "linux"))]
fn copy_on_write(_: &Path) -> Option<&'static str> {
    None
}
