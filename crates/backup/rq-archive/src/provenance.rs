//! Tells the copies of a plain file apart, and records which of them has written an archive.
//!
//! Copies on different disks have the same path, so the head names the inode. A copy that was
//! restored also carries the checksum of its restore point, in an extended attribute.

use std::{
    fs::{self, File, Permissions},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown},
    path::Path,
};

use jiff::Timestamp;
use rustix::fs::{XattrFlags, getxattr, removexattr, setxattr};
use serde::{Deserialize, Serialize};

const ANCESTOR_ATTRIBUTE: &str = "user.rq.restore-point";
/// Marks a file that was found stale, because its next commit would hide that it was rolled back.
const STALE_ATTRIBUTE: &str = "user.rq.stale";

/// One copy of a database, at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FileCopy {
    pub(crate) inode: u64,
    /// The creation time, because inode numbers are reused.
    pub(crate) created: Option<Timestamp>,
    /// The last modification of the database or its WAL.
    pub(crate) modified: Timestamp,
    pub(crate) access: FileAccess,
}

/// The owner and the permissions of a database.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct FileAccess {
    pub(crate) user: u32,
    pub(crate) group: u32,
    mode: u32,
}

/// The watcher and the file from which restore points come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Author {
    /// When the watcher found the file.
    pub(crate) process: Timestamp,
    pub(crate) file: FileCopy,
}

impl FileCopy {
    pub(crate) fn of(path: &Path) -> io::Result<Self> {
        // In this order, a checkpoint cannot move a commit out of sight.
        let wal = wal_metadata(path);
        let file = fs::metadata(path)?;
        let modified = file.modified()?.max(wal.as_ref().unwrap_or(&file).modified()?);
        Ok(Self {
            inode: file.ino(),
            created: file.created().ok().and_then(|time| time.try_into().ok()),
            modified: modified.try_into().unwrap_or_default(),
            access: FileAccess { user: file.uid(), group: file.gid(), mode: file.mode() & 0o777 },
        })
    }

    /// Like [`Self::of`], but a file that is marked as stale continues no earlier copy.
    pub(crate) fn to_compare(path: &Path) -> io::Result<Self> {
        let mut copy = Self::of(path)?;
        if getxattr(path, STALE_ATTRIBUTE, &mut [0_u8; 1][..]).is_ok() {
            copy.modified = Timestamp::UNIX_EPOCH;
        }
        Ok(copy)
    }

    pub(crate) fn is_same_file(&self, other: &Self) -> bool {
        (self.inode, self.created) == (other.inode, other.created)
    }

    /// Whether this is the file `earlier`, and has not been rolled back with its disk.
    pub(crate) fn continues(&self, earlier: &Self) -> bool {
        self.is_same_file(earlier) && self.modified >= earlier.modified
    }
}

impl FileAccess {
    /// Makes a new file accessible to the users of the database, as far as this process may.
    pub(crate) fn apply(self, file: &File) {
        // Only root can give a file away, and some file systems have no owners.
        drop(fchown(file, Some(self.user), None));
        let has_group = fchown(file, None, Some(self.group)).is_ok();
        let allowed = if has_group { 0o666 } else { 0o606 };
        drop(file.set_permissions(Permissions::from_mode(self.mode & allowed | 0o600)));
    }
}

/// The attributes of a database's WAL, unless that is missing or empty.
pub(crate) fn wal_metadata(database: &Path) -> Option<fs::Metadata> {
    let mut wal = database.as_os_str().to_owned();
    wal.push("-wal");
    fs::metadata(wal).ok().filter(|wal| wal.len() > 0)
}

/// The checksum of a restore point that the file once equaled, if that is recorded.
pub(crate) fn ancestor_of(path: &Path) -> Option<u64> {
    let mut value = [0; 8];
    getxattr(path, ANCESTOR_ATTRIBUTE, &mut value[..]).ok()?;
    Some(u64::from_be_bytes(value))
}

/// Records that the file equals a restore point, if the file system has extended attributes.
pub(crate) fn record_ancestor(path: &Path, checksum: u64) {
    if ancestor_of(path) != Some(checksum) {
        setxattr(path, ANCESTOR_ATTRIBUTE, &checksum.to_be_bytes(), XattrFlags::empty())
            .unwrap_or_default();
    }
}

/// Marks the file as stale, if the file system has extended attributes.
pub(crate) fn mark_stale(path: &Path) {
    setxattr(path, STALE_ATTRIBUTE, b"1", XattrFlags::empty()).unwrap_or_default();
}

/// Removes the mark of [`mark_stale`], if there is one.
pub(crate) fn unmark_stale(path: &Path) {
    removexattr(path, STALE_ATTRIBUTE).unwrap_or_default();
}
