//! Keeps applications from reading old data after the file server has died.
//!
//! Without a file server every lock request fails, and so does every request to unlock. A process
//! that held a read lock therefore keeps that lock, and would begin further reads without a system
//! call. Only the WAL index, which is shared memory, can still stop those reads.
//!
//! The agent's main thread cannot change the index before the lease ends: that thread may be waiting
//! for the cluster, or be inside SQLite, which retries a failed lock for ten seconds. So a thread
//! with a mapping of its own does nothing but wait for the death of the file server.

#![expect(unsafe_code, reason = "no system call can write the index once its server has died")]

use std::{
    fs::File,
    io,
    ops::Range,
    os::fd::IntoRawFd as _,
    path::Path,
    ptr,
    sync::atomic::{AtomicU32, Ordering},
    thread,
    time::Duration,
};

use rq_mount_protocol::READ_LEASE;

/// The positions in the WAL index, in words, of the read barrier, of the number of checkpointed
/// frames, and of the marks of the readers that use the WAL.
const BARRIER: usize = 13;
const CHECKPOINTED_FRAMES: usize = 24;
const READ_MARKS: Range<usize> = 26..30;
const UNUSED_MARK: u32 = u32::MAX;

const REPEAT_INTERVAL: Duration = Duration::from_millis(5);
const NO_TIMEOUT: i32 = -1;

type IndexWords = [AtomicU32; READ_MARKS.end];

/// Seals the WAL index when the file server dies. Drop this only when the agent is about to exit.
pub(super) struct IndexSealer(&'static IndexWords);

impl IndexSealer {
    /// Starts the thread. `database` is the path in the mount.
    pub(super) fn start(database: &Path) -> io::Result<Self> {
        let index = map_index(database)?;
        thread::Builder::new().name("rq-sealer".to_owned()).spawn(move || {
            // A signal interrupts the wait.
            while !has_server_died(NO_TIMEOUT) {}
            // A restart of the WAL that already has its locks overwrites the whole seal.
            loop {
                seal(index);
                thread::sleep(REPEAT_INTERVAL);
            }
        })?;
        Ok(Self(index))
    }
}

impl Drop for IndexSealer {
    fn drop(&mut self) {
        if has_server_died(0) {
            // This gives the applications time to finish what they have the locks for.
            thread::sleep(READ_LEASE);
            seal(self.0);
        }
    }
}

/// Makes every new read transaction need a lock that its process does not have yet.
fn seal(index: &IndexWords) {
    index[BARRIER].store(1, Ordering::SeqCst);
    // A writer whose commit was acknowledged may rewrite the header much later, which removes the
    // barrier. A reader then finds frames that are not checkpointed, and no mark for them.
    index[CHECKPOINTED_FRAMES].store(0, Ordering::SeqCst);
    for mark in &index[READ_MARKS] {
        mark.store(UNUSED_MARK, Ordering::SeqCst);
    }
}

fn map_index(database: &Path) -> io::Result<&'static IndexWords> {
    let path = format!("{}-shm", database.display());
    // The descriptor is never closed, because that would drop SQLite's locks on the file.
    let descriptor = File::options().read(true).write(true).open(path)?.into_raw_fd();
    let access = libc::PROT_READ | libc::PROT_WRITE;
    let length = size_of::<IndexWords>();
    // SAFETY: the kernel chooses an unused address.
    let address =
        unsafe { libc::mmap(ptr::null_mut(), length, access, libc::MAP_SHARED, descriptor, 0) };
    if address == libc::MAP_FAILED {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the mapping is aligned and never removed, and the file server keeps the index at
    // 32 KiB or more. Other processes change these words, which atomic types permit.
    Ok(unsafe { &*address.cast::<IndexWords>() })
}

/// Waits until the file server's end of the socket on standard input is closed, without reading.
fn has_server_died(timeout_ms: i32) -> bool {
    let mut socket = libc::pollfd { fd: libc::STDIN_FILENO, events: 0, revents: 0 };
    // SAFETY: the pointer is valid for one element.
    unsafe { libc::poll(&raw mut socket, 1, timeout_ms) > 0 }
}
