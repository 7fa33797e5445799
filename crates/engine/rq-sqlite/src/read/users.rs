//! Finds other processes that have the database open.

use std::{fs, os::unix::fs::MetadataExt as _, path::Path, process};

use crate::{file::sibling_path, read::readers::Readers};

impl Readers {
    /// The ID of another process that has the database open, if the operating system reports one. While there is one,
    /// the file cannot be replaced.
    pub fn other_user(&self) -> Option<u32> {
        other_user(self.file().0)
    }
}

/// Each connection that has read anything holds a lock on the `-shm` file. Linux lists all locks in `/proc/locks`.
fn other_user(database: &Path) -> Option<u32> {
    let file = fs::metadata(sibling_path(database, "-shm")).ok()?;
    let locks = fs::read_to_string("/proc/locks").ok()?;
    lock_holders(&locks, file.dev(), file.ino()).find(|holder| *holder != process::id())
}

/// The processes that hold locks on a file, from lines like `7: POSIX  ADVISORY  READ  1234 08:01:5678 128 128`: the
/// process, then the device in hexadecimal and the inode number.
fn lock_holders(locks: &str, device: u64, number: u64) -> impl Iterator<Item = u32> {
    // Linux's encoding of device numbers: the lowest 8 bits of the minor number, 12 bits of the major number, then the
    // rest of the minor number.
    let (major, minor) = ((device >> 8) & 0xfff, (device & 0xff) | ((device >> 12) & 0xf_ff00));
    let file = format!(" {major:02x}:{minor:02x}:{number} ");
    locks.lines().filter_map(move |line| {
        let (before, _) = line.split_once(&file)?;
        before.split_whitespace().last()?.parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holders_of_locks_are_found() {
        let locks = "1: FLOCK  ADVISORY  WRITE 11 00:17:5678 0 EOF\n\
                     2: POSIX  ADVISORY  READ  12 103:101:567 128 128\n\
                     3: POSIX  ADVISORY  READ  13 103:101:5678 128 128\n\
                     3: -> POSIX  ADVISORY  WRITE 14 103:101:5678 128 128\n\
                     4: OFDLCK ADVISORY  READ  -1 103:101:5678 0 0\n\n";
        let holders = |device| lock_holders(locks, device, 5678).collect::<Vec<_>>();
        assert_eq!((holders(0x11_0301), holders(0x17)), (vec![13, 14], vec![11]));
    }
}
