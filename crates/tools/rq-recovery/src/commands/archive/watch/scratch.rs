//! The watcher's temporary directory, whose lock keeps a second watcher out.
//!
//! A watcher also locks a file in the directory while it starts or stops. Without that lock, it has
//! restored all databases, and will archive every commit so far.

use std::{
    fs::{self, File, TryLockError},
    io::{self, ErrorKind},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use rq_archive::{create_scratch_directory, remove_temporary_files};
use rq_terminal::failure::{Exit, Failure};
use rustix::fs::{Mode, OFlags};
use tokio::time::sleep;

const TRANSITION_LOCK: &str = "rq-transition.lock";
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The temporary directory next to the databases. It is locked while this value exists, and then
/// removed, unless other programs have put files there.
pub(super) struct Scratch {
    path: PathBuf,
    lock: File,
    transition: File,
}

/// The result of an attempt to lock the directory.
enum LockAttempt {
    Taken(Scratch),
    /// Another watcher is archiving.
    Occupied,
    /// Another watcher is starting or stopping.
    InTransition,
}

impl Scratch {
    /// Locks the directory, or fails if there is another watcher.
    pub(super) fn take(path: &Path) -> Result<Self, Failure> {
        if let LockAttempt::Taken(scratch) = attempt(path)? {
            return Ok(scratch);
        }
        let message = "another rqctl archive watch is already running for this file or directory; for a deploy that overlaps with it, use --overlap";
        Err(Failure::new(Exit::Locked, message))
    }

    /// Locks the directory, unless another watcher is archiving. Waits for one that starts or stops.
    pub(super) async fn take_if_vacant(path: &Path) -> Result<Option<Self>, Failure> {
        loop {
            match attempt(path)? {
                LockAttempt::Taken(scratch) => return Ok(Some(scratch)),
                LockAttempt::Occupied => return Ok(None),
                LockAttempt::InTransition => sleep(RETRY_DELAY).await,
            }
        }
    }

    /// Locks the directory once the other watcher has gone. Failures are reported and retried,
    /// because the application is already running.
    pub(super) async fn inherit(path: &Path) -> Self {
        let mut has_warned = false;
        loop {
            match attempt(path) {
                Ok(LockAttempt::Taken(scratch)) => return scratch,
                Err(failure) if !has_warned => {
                    rq_terminal::terminal::warn(&format!("{}; retrying", failure.message));
                    has_warned = true;
                }
                Ok(_) | Err(_) => {}
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// Lets an overlapping watcher run its command.
    pub(super) fn announce_started(&self) {
        // This fails only on a file system without locks.
        drop(self.transition.unlock());
    }

    /// Tells an overlapping watcher that later commits will not be archived by this one.
    pub(super) fn announce_stopping(&self) {
        // The other watcher holds the lock only during an attempt.
        drop(self.transition.lock());
    }
}

fn attempt(path: &Path) -> Result<LockAttempt, Failure> {
    let attempt = match try_lock(path) {
        // The other watcher has just removed the directory.
        Err(error) if error.kind() == ErrorKind::NotFound => try_lock(path),
        attempt => attempt,
    };
    attempt.map_err(|error| Failure::new(Exit::Failed, format!("{}: {error}", path.display())))
}

fn try_lock(path: &Path) -> io::Result<LockAttempt> {
    let is_taken = |file: &File| matches!(file.try_lock(), Err(TryLockError::WouldBlock));
    rq_blob::create_parents(path)?;
    create_scratch_directory(path)?;
    let flags = OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let mode = Mode::from_raw_mode(0o644);
    let transition = File::from(rustix::fs::open(path.join(TRANSITION_LOCK), flags, mode)?);
    // The application must be able to read its directory, whatever the umask.
    rustix::fs::fchmod(&transition, mode).unwrap_or_default();
    if is_taken(&transition) || transition.metadata()?.nlink() == 0 {
        return Ok(LockAttempt::InTransition);
    }
    let lock = File::open(path)?;
    if is_taken(&lock) {
        return Ok(LockAttempt::Occupied);
    }
    remove_temporary_files(path)?;
    Ok(LockAttempt::Taken(Scratch { path: path.to_owned(), lock, transition }))
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // The next run removes what is left.
        drop(remove_temporary_files(&self.path));
        // A successor that creates a new transition lock must not find the directory occupied.
        drop(self.lock.unlock());
        drop(fs::remove_file(self.path.join(TRANSITION_LOCK)));
        drop(fs::remove_dir(&self.path));
    }
}
