//! Detects a file system that hangs, by sending it requests through the kernel as an application does.
//!
//! The request is `statfs`, which the kernel never caches, and which needs no cluster. A host whose file system hangs
//! stops renewing its lease, so a standby takes over without any help from that host.

use std::{
    io,
    path::PathBuf,
    sync::{Arc, Mutex},
    thread,
    time::{Duration, Instant},
};

use rq_sync::lock;

/// A file system that has served no probe for this long hangs.
pub const HANG_TIMEOUT: Duration = Duration::from_secs(8);
/// The warning of a host whose file system hangs.
pub const HANG_WARNING: &str = "the file system does not respond, so the lease is not renewed; check the load of this host \
                                and the disk of --cache-dir";
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// A thread that probes a file system until the process exits.
pub struct Prober {
    /// When the probe in progress began.
    waiting_since: Arc<Mutex<Option<Instant>>>,
}

impl Prober {
    /// Starts the thread. The process that serves the file system must not call this, because it could deadlock at exit.
    pub fn start(directory: PathBuf) -> io::Result<Self> {
        let waiting_since = Arc::new(Mutex::new(None));
        let prober = Self { waiting_since: Arc::clone(&waiting_since) };
        thread::Builder::new().name("rq-prober".to_owned()).spawn(move || {
            loop {
                *lock(&waiting_since) = Some(Instant::now());
                // An error is a response too.
                rustix::fs::statfs(&directory).ok();
                *lock(&waiting_since) = None;
                thread::sleep(PROBE_INTERVAL);
            }
        })?;
        Ok(prober)
    }

    /// Whether a probe has waited for [`HANG_TIMEOUT`].
    pub fn is_stuck(&self) -> bool {
        lock(&self.waiting_since).is_some_and(|start| start.elapsed() >= HANG_TIMEOUT)
    }
}
