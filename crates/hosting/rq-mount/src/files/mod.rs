//! The FUSE file server. It shows the database, its WAL and its WAL index, and nothing else.
//!
//! `fuse` decodes the kernel's requests, `rules` decides them, and `state` carries the decisions out.

mod closed_index;
mod fuse;
mod rules;
mod state;
mod warnings;

use std::{
    io::{self, BufReader},
    os::unix::net::UnixStream,
    path::Path,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use fuser::{Config, MountOption, Notifier, Session, SessionACL};
use rq_supervisor::{
    clock::{self, BootTime},
    lines, procfs,
};
use rq_sync::lock;
use tokio::sync::mpsc::Sender;

pub(crate) use self::state::FileSettings;
use self::{
    closed_index::IndexPhase,
    rules::{CacheTask, Event, FileKind},
    state::{BARRIER_OFFSET, FileState},
};
use crate::{cache::Cache, channel::Report};

/// How often timeouts are checked. After a suspend of the host, the read barrier is set within this time.
const TICK: Duration = Duration::from_millis(50);
/// How long a commit in progress may take once the mount stops.
const STOP_GRACE: Duration = Duration::from_secs(3);
/// How long an application may then take to roll back its transaction.
const ROLLBACK_GRACE: Duration = Duration::from_millis(500);

/// How long open connections then get I/O errors. SQLite's busy handler retries within 100 ms.
const FAILURE_GRACE: Duration = Duration::from_millis(500);

/// A mounted file system; cheap to clone. Its threads run until the process exits.
#[derive(Clone)]
pub(crate) struct FileServer(Arc<Mutex<FileState>>);

impl FileServer {
    /// Mounts the copy in `cache`. Applications cannot read before [`Self::extend_lease`].
    pub(crate) fn mount(
        directory: &Path,
        cache: &Cache,
        page_size: u32,
        settings: FileSettings,
        reports: Sender<Report>,
    ) -> io::Result<Self> {
        let mut config = Config::default();
        config.acl = if settings.allow_other { SessionACL::All } else { SessionACL::Owner };
        config.mount_options = vec![
            MountOption::FSName(procfs::SOURCE.to_owned()),
            MountOption::Subtype(procfs::SOURCE.to_owned()),
            MountOption::DefaultPermissions,
        ];
        let server =
            Self(Arc::new(Mutex::new(FileState::new(cache, page_size, settings, reports)?)));
        let session = Session::new(server.clone(), directory, &config)?;
        lock(&server.0).device = procfs::mount_at(directory).map(|entry| entry.device);
        let notifier = session.notifier();
        let timer = server.clone();
        thread::Builder::new().name("rq-files".to_owned()).spawn(move || session.run())?;
        thread::Builder::new()
            .name("rq-timer".to_owned())
            .spawn(move || timer.keep_time(&notifier))?;
        Ok(server)
    }

    /// Makes the process with this ID the agent, in place of one that has exited.
    pub(crate) fn attach_agent(&self, process: u32, socket: UnixStream) -> io::Result<()> {
        let mut decisions = BufReader::new(socket.try_clone()?);
        let mut state = lock(&self.0);
        state.agent = Some((process, socket));
        state.observe(Event::AgentStarted);
        let server = self.clone();
        let read = move || {
            while let Some(decision) = lines::receive(&mut decisions) {
                lock(&server.0).observe(Event::Agent(decision));
            }
        };
        thread::Builder::new().name("rq-decisions".to_owned()).spawn(read).map(drop)
    }

    /// Lets applications begin to read until `end`.
    pub(crate) fn extend_lease(&self, end: BootTime) {
        lock(&self.0).observe(Event::Lease(end));
    }

    pub(crate) fn has_lease(&self) -> bool {
        clock::now() < lock(&self.0).rules.lease_end()
    }

    /// Sets the epoch of the exclusive lease for files that are opened from now on; 0 on a standby.
    pub(crate) fn set_epoch(&self, epoch: u64) {
        lock(&self.0).observe(Event::Epoch(epoch));
    }

    /// Ends the read lease permanently, and tells the agent to leave the cluster. Blocks until a commit in progress has
    /// ended, or has been reported as unknown.
    pub(crate) fn stop(&self) {
        lock(&self.0).observe(Event::Stopping);
        self.wait_until(STOP_GRACE, |state| !state.rules.has_unfinished_commit());
        lock(&self.0).observe(Event::Stopped);
    }

    /// Makes the later transactions of open connections fail at once. The agent must have finished.
    pub(crate) fn close_index(&self) {
        let mut state = lock(&self.0);
        state.index_phase = IndexPhase::Closing;
        state.timer.notify_one();
        drop(state);
        if self.wait_until(ROLLBACK_GRACE, |state| state.index_phase >= IndexPhase::Failing) {
            self.wait_until(2 * FAILURE_GRACE, |state| state.index_phase == IndexPhase::Closed);
        }
    }

    /// Returns whether the condition was met before the timeout.
    fn wait_until(&self, timeout: Duration, condition: impl Fn(&FileState) -> bool) -> bool {
        let deadline = clock::now() + timeout;
        while !condition(&lock(&self.0)) {
            if clock::now() >= deadline {
                return false;
            }
            thread::sleep(Duration::from_millis(2));
        }
        true
    }

    /// Stores the two headers of `closed_index`. The notifications fail if no application has the
    /// files open.
    fn fail_connections(&self, notifier: &Notifier) {
        let headers = closed_index::headers();
        lock(&self.0).index_phase = IndexPhase::Failing;
        // With a negative offset, the kernel drops only the attributes.
        if notifier.inval_inode(FileKind::Wal.inode(), -1, 0).is_ok() {
            drop(notifier.store(FileKind::Index.inode(), 0, &vec![0; headers.len()]));
            lock(&self.0).observe(Event::WalUnreadable);
            self.wait_until(FAILURE_GRACE, |state| !state.rules.has_open_files());
        }
        drop(notifier.store(FileKind::Index.inode(), 0, &headers));
        lock(&self.0).index_phase = IndexPhase::Closed;
    }

    /// Enforces the timeouts, and changes the kernel's cached pages. The kernel may wait for the dispatch thread meanwhile,
    /// so this runs on a thread of its own, without the lock.
    fn keep_time(&self, notifier: &Notifier) {
        let timer = Arc::clone(&lock(&self.0).timer);
        loop {
            let mut state = lock(&self.0);
            state.observe(Event::Tick);
            // A writer that rolls back would adopt the header without checking it.
            if state.index_phase == IndexPhase::Closing && !state.rules.has_transaction() {
                drop(state);
                return self.fail_connections(notifier);
            }
            let Some(task) = state.rules.next_cache_task() else {
                let until_expiry =
                    state.rules.lease_end().checked_sub(clock::now()).unwrap_or(TICK);
                drop(timer.wait_timeout(state, until_expiry.min(TICK)));
                continue;
            };
            drop(state);
            let result = match task {
                CacheTask::SetBarrier(is_set) => {
                    notifier.store(FileKind::Index.inode(), BARRIER_OFFSET, &[is_set.into()])
                }
                CacheTask::Invalidate(overwrite) => notifier
                    .inval_inode(FileKind::Database.inode(), 0, 0)
                    .map(|()| lock(&self.0).observe(Event::Invalidated(overwrite))),
            };
            if let Err(error) = result {
                let message = format!("cannot update the kernel's cache: {error}; mount again");
                lock(&self.0).report(Report::warning("kernel cache", message));
                thread::sleep(TICK);
            }
        }
    }
}
