//! Keeps a full disk from killing the process through the mapped WAL index, the `-shm` file.
//!
//! A file system that copies on write needs a new block whenever a mapped page changes after it was
//! written back. Without one, the process gets SIGBUS. Two measures prevent that on Linux:
//!
//! - The index is created without copy-on-write. It is never durable, so it needs no checksums.
//! - Before Linux 6.17 that flag does not help a mapping, and another program may have created the
//!   index. So a thread that gets SIGBUS on a full disk or quota waits for space, as a write does.

#![expect(unsafe_code, reason = "sets a flag of a file, and handles a signal")]

use std::{
    ffi::{CStr, CString, c_int, c_void},
    mem,
    os::{fd::BorrowedFd, unix::ffi::OsStrExt as _},
    path::Path,
    ptr,
    sync::{
        OnceLock,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use rustix::{
    fs::{
        FallocateFlags, IFlags, Mode, OFlags, fallocate, ftruncate, ioctl_getflags, ioctl_setflags,
        open, statvfs,
    },
    io::Errno,
};

/// The first connection to a database truncates the index to this length, under an exclusive lock.
const RESET_LENGTH: libc::off_t = 3;

/// A disk with less free space than this explains a SIGBUS. btrfs never hands out its last blocks.
const FULL_DISK_BYTES: u64 = 8 << 20;
/// A quota that refuses this much explains a SIGBUS too. A page fault reserves far less.
const FULL_QUOTA_BYTES: u64 = 1 << 20;
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Space may have been freed just after the fault, so a fault is repeated this often in any case.
const UNEXPLAINED_FAULTS_MAX: u32 = 100;

static DIRECTORY: OnceLock<CString> = OnceLock::new();
static UNEXPLAINED_FAULTS: AtomicU32 = AtomicU32::new(0);

/// Replaces SQLite's `ftruncate`.
pub(super) unsafe extern "C" fn truncate(descriptor: c_int, length: libc::off_t) -> c_int {
    if length == RESET_LENGTH {
        // SAFETY: SQLite keeps its file open during this call.
        let file = unsafe { BorrowedFd::borrow_raw(descriptor) };
        // btrfs accepts the flag only for an empty file, and other file systems refuse it.
        let flags = ftruncate(file, 0).and_then(|()| ioctl_getflags(file));
        flags.and_then(|flags| ioctl_setflags(file, flags | IFlags::NOCOW)).ok();
    }
    // SAFETY: SQLite's own arguments are passed through.
    unsafe { libc::ftruncate(descriptor, length) }
}

/// Makes a thread wait if it gets SIGBUS while the disk of this directory is full. Only the first
/// call in a process has an effect.
pub fn survive_full_disk(directory: &Path) {
    let Ok(directory) = CString::new(directory.as_os_str().as_bytes()) else { return };
    if DIRECTORY.set(directory).is_err() {
        return;
    }
    // SAFETY: an action of zeros is valid.
    let mut action: libc::sigaction = unsafe { mem::zeroed() };
    action.sa_sigaction = wait_for_space as *const () as usize;
    action.sa_flags = libc::SA_SIGINFO;
    // SAFETY: the handler has the signature that its flag demands, and only makes system calls.
    unsafe { libc::sigaction(libc::SIGBUS, &raw const action, ptr::null_mut()) };
}

/// Whether the disk or the quota of a directory is used up. Only makes system calls.
fn is_out_of_space(directory: &CStr) -> bool {
    let is_disk_full = statvfs(directory).is_ok_and(|disk| {
        disk.f_blocks > 0 && disk.f_bavail.saturating_mul(disk.f_frsize) < FULL_DISK_BYTES
    });
    if is_disk_full {
        return true;
    }

    // `statvfs` does not show the quota of a btrfs subvolume, so try to fill a file without a name.
    let probe = open(directory, OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC, Mode::empty());
    let allocated =
        probe.and_then(|file| fallocate(file, FallocateFlags::empty(), 0, FULL_QUOTA_BYTES));
    matches!(allocated, Err(Errno::DQUOT | Errno::NOSPC))
}

/// Returning from this handler repeats the access that has failed.
extern "C" fn wait_for_space(signal: c_int, details: &libc::siginfo_t, _: *mut c_void) {
    if DIRECTORY.get().is_some_and(|directory| is_out_of_space(directory)) {
        UNEXPLAINED_FAULTS.store(0, Ordering::Relaxed);
    }
    let faults = UNEXPLAINED_FAULTS.fetch_add(1, Ordering::Relaxed);
    if details.si_code == libc::BUS_ADRERR && faults < UNEXPLAINED_FAULTS_MAX {
        return std::thread::sleep(RETRY_DELAY);
    }
    // SAFETY: restoring the default action is allowed in a handler.
    unsafe { libc::signal(signal, libc::SIG_DFL) };
    // SAFETY: the signal is delivered when this handler returns, and ends the process.
    unsafe { libc::raise(signal) };
}
