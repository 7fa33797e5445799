//! Starts and ends an epoch, and reports its state to the supervisor.

use std::{
    io,
    path::PathBuf,
    sync::{Arc, Once, OnceLock},
    thread,
    time::Duration,
};

use fuser::{MountOption, Session, SessionACL, SessionUnmounter};
use rq_mount_protocol::directory::{Space, Version};
use rq_sync::lock;
use tokio::{
    runtime,
    sync::oneshot,
    time::{Instant, sleep},
};

use crate::{
    Config, Error, MountTarget,
    fuse::Dispatcher,
    link::Link,
    server::{Server, State},
    view::View,
};

/// The source and the subtype in the mount table.
const SOURCE: &str = "rq";
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a request that failed with `ENOSPC` is reported.
const FULL_REPORT_TIME: Duration = Duration::from_secs(10);
/// How often a flush checks for writable handles, and after how long it names one.
const RELEASE_INTERVAL: Duration = Duration::from_millis(5);
const RELEASE_WARNING_DELAY: Duration = Duration::from_secs(2);

/// A mounted directory. Dropping this aborts and lazily unmounts the file system. If the FUSE connection was aborted
/// from outside, the caller must remove the stale mount.
pub struct Mounted {
    /// The mount point.
    pub path: PathBuf,
    server: Arc<Server>,
    unmounter: SessionUnmounter,
    first_flush: OnceLock<Instant>,
    release_warning: Once,
    /// The network thread runs until this is dropped.
    _network: oneshot::Sender<()>,
}

impl Mounted {
    /// Takes the directory over, loads its metadata and mounts it. Waits while the cluster is unavailable.
    /// `target` is awaited after the takeover.
    ///
    /// # Errors
    /// The grant has ended, or the mount failed.
    pub async fn start(
        config: Config,
        target: impl Future<Output = Result<MountTarget, Error>>,
    ) -> Result<Self, Error> {
        let thread_error = |error| Error::Local(format!("cannot start a thread: {error}"));
        let runtime = runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(thread_error)?;
        let started = runtime.spawn(Server::start(Link::new(config)));
        let (network, stopped) = oneshot::channel();
        spawn("rq-network", move || runtime.block_on(stopped).unwrap_or_default())
            .map_err(thread_error)?;
        let server = started.await.map_err(|error| thread_error(error.into()))??;

        let target = target.await.inspect_err(|_| server.abort())?;
        let mut session = mount(&server, &target).await.map_err(|error| {
            server.abort();
            Error::Mount(error.to_string().trim().to_owned())
        })?;
        let unmounter = session.unmount_callable();
        let mounted = Self {
            path: target.path.clone(),
            server: Arc::clone(&server),
            unmounter,
            first_flush: OnceLock::new(),
            release_warning: Once::new(),
            _network: network,
        };
        let dispatch = move || {
            let path = target.path.display();
            server.fail(Error::Local(match session.run() {
                Ok(()) => format!("{path} was unmounted, or its FUSE connection was aborted"),
                Err(error) => format!("the file system at {path} failed: {error}"),
            }));
        };
        spawn("rq-files", dispatch).map_err(thread_error)?;
        Ok(mounted)
    }

    /// Updates the size limit and the nodes' free space.
    pub fn set_space(&self, space: Space) {
        self.server.set_space(space);
    }

    /// When the file system last served a `statfs` request of the kernel.
    pub fn last_probe(&self) -> Instant {
        lock(&self.server.status).last_probe
    }

    /// Whether the network thread runs, and no request is stuck with the lock. Waiting for the cluster is not a hang.
    pub fn is_responsive(&self) -> bool {
        lock(&self.server.status).heartbeat.elapsed() < HEARTBEAT_TIMEOUT
    }

    /// Why the epoch has ended. Requests that need the cluster then block until [`Self::abort`].
    pub fn failure(&self) -> Option<Error> {
        self.server.failure.borrow().clone()
    }

    /// Waits until [`Self::failure`] has a result.
    pub async fn failed(&self) -> Error {
        let mut failures = self.server.failure.subscribe();
        let failure = failures.wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
        failure.expect("the server keeps the sender")
    }

    /// What currently hinders the application.
    pub fn trouble(&self) -> Option<String> {
        let last_full = lock(&self.server.status).last_full;
        self.server.link.trouble().or_else(|| {
            last_full.filter(|time| time.elapsed() < FULL_REPORT_TIME)?;
            Some("writes fail for lack of space; delete files, run rqctl app resize, or free disk space".to_owned())
        })
    }

    /// Why a call to the cluster has been failing for at least this long.
    pub fn stall(&self, time: Duration) -> Option<String> {
        self.server.link.stall(time)
    }

    /// The last state that the cluster has acknowledged.
    pub fn version(&self) -> Version {
        lock(&self.server.status).version
    }

    /// Waits until the kernel has released every writable handle, and a quorum has all changes. Before Linux 6.16, the
    /// mapped pages of a process can arrive after its exit. The caller limits the time, and may call this repeatedly.
    ///
    /// # Errors
    /// The epoch has ended first.
    pub async fn flush(&self) -> Result<(), Error> {
        let start = self.first_flush.get_or_init(Instant::now);
        while let Some(path) = self.barrier().await? {
            if start.elapsed() >= RELEASE_WARNING_DELAY {
                let message = format!(
                    "waiting for {path:?}, which is still open for writing; stop any other process that uses the \
                     directory"
                );
                self.release_warning.call_once(|| (self.server.link.config.warn)(message));
            }
            sleep(RELEASE_INTERVAL).await;
        }
        Ok(())
    }

    /// Waits until a quorum has all accepted changes. Returns a file that may have changed since.
    async fn barrier(&self) -> Result<Option<String>, Error> {
        let (sender, flushed) = oneshot::channel();
        let barrier = |state: &mut State| {
            state.rules.barrier();
            Ok(state.writable_file())
        };
        self.server.serve(0, barrier, |result| sender.send(result).unwrap_or_default());
        tokio::select! {
            biased;
            Ok(Ok(file)) = flushed => Ok(file),
            error = self.failed() => Err(error),
        }
    }

    /// Fails all waiting and later requests with `EIO`, and sends no further batch. A process cannot exit while it
    /// waits in a barrier, so call this after killing the application.
    pub fn abort(&self) {
        self.server.abort();
        self.server.fail(Error::Local("the file system was stopped".to_owned()));
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        self.abort();
        // After a failure, the supervisor finds the mount point still covered.
        drop(self.unmounter.unmount());
    }
}

async fn mount(server: &Arc<Server>, target: &MountTarget) -> io::Result<Session<Dispatcher>> {
    let view = match target.separated {
        Some(name) => separate(server, name).await?,
        None => View::Plain,
    };
    let mut options = fuser::Config::default();
    options.acl = if server.link.config.allow_other { SessionACL::All } else { SessionACL::Owner };
    options.mount_options = vec![
        MountOption::FSName(SOURCE.to_owned()),
        MountOption::Subtype(SOURCE.to_owned()),
        MountOption::DefaultPermissions,
        MountOption::NoSuid,
        MountOption::NoDev,
    ];
    Session::new(Dispatcher::new(Arc::clone(server), view), &target.path, &options)
}

async fn separate(server: &Arc<Server>, name: &'static str) -> io::Result<View> {
    let (sender, view) = oneshot::channel();
    server.serve(
        0,
        |state| View::separate(&mut state.rules, name.as_bytes()),
        |result| sender.send(result).unwrap_or_default(),
    );
    view.await.unwrap_or(Err(libc::EIO)).map_err(|errno| {
        io::Error::other(format!("{name}: {}", io::Error::from_raw_os_error(errno)))
    })
}

fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> io::Result<()> {
    thread::Builder::new().name(name.to_owned()).spawn(run).map(drop)
}
