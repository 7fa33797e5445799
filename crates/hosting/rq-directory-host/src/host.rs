//! The loop of a host: renews the lease, and mounts the directory afresh for each grant.
//!
//! The supervisor's state machine decides, and [`DirectoryHost::reconcile`] makes the files follow its [`Phase`]. Renewals
//! continue throughout, but only while the file system responds. This process never opens a file in its own mount.

use std::{
    fs::File,
    path::{Path, PathBuf},
    pin::Pin,
    sync::{Arc, mpsc},
    time::Duration,
};

use nix::unistd::Uid;
use rq_directory::{Config, Mounted};
use rq_mount_protocol::directory::DeploymentRecord;
use rq_supervisor::{
    Error, ErrorKind, Phase, Signals, Supervisor, TICK,
    cache::CacheDirectory,
    cluster::{connections::Connections, renewals::Attempt, time_limits},
    command::{STOP_TIMEOUT, send_signal},
    liveness::{HANG_TIMEOUT, HANG_WARNING},
    mounting::{self, StaleMounts},
    procfs,
};
use rustix::process::Signal;
use tokio::time::{Instant, sleep, timeout};

use crate::{
    HostOptions,
    mount_point::MountPoint,
    preflight::check_options,
    project::{self, HostedProject},
    separation,
    session::{Continuity, HostSession},
    syncer,
};

/// How often the host checks its mount point, its cache and its syncer.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A host whose file operations wait this long, although its renewals succeed, gives way to a standby.
const STALL_MAX: Duration = Duration::from_secs(20);

/// The file system of the current epoch.
enum Files {
    Closed,
    /// The host takes the directory over, and loads its metadata.
    Opening(Pin<Box<dyn Future<Output = Result<Takeover, rq_directory::Error>>>>),
    /// The file system is mounted on a project's data directory, and this process binds the folder.
    Binding {
        mounted: Mounted,
        process: u32,
    },
    Open {
        mounted: Mounted,
        /// The process ID of the syncer, while that runs.
        syncer: Option<u32>,
    },
}

/// A directory that this host has taken over and mounted.
struct Takeover {
    mounted: Mounted,
    /// The deployment of a Compose project, as of the takeover.
    deployment: Option<DeploymentRecord>,
}

impl Files {
    fn mounted(&self) -> Option<&Mounted> {
        match self {
            Self::Open { mounted, .. } | Self::Binding { mounted, .. } => Some(mounted),
            Self::Closed | Self::Opening(_) => None,
        }
    }

    /// Waits for the end of the takeover; `None` if there is none.
    async fn opened(&mut self) -> Option<Result<Takeover, rq_directory::Error>> {
        let Self::Opening(takeover) = self else { return None };
        Some(takeover.await)
    }
}

struct DirectoryHost {
    options: HostOptions,
    directory: PathBuf,
    cache: CacheDirectory,
    cache_lock: File,
    connections: Arc<Connections>,
    session: HostSession,
    supervisor: Supervisor,
    project: Option<HostedProject>,
    /// The protected mount point, once the cluster has confirmed the name.
    mount_point: Option<MountPoint>,
    files: Files,
    next_renewal: Instant,
    next_check: Instant,
    /// When the latest syncer began to probe the file system.
    probed_since: Instant,
    /// The warnings of the file system.
    warnings: (mpsc::Sender<String>, mpsc::Receiver<String>),
}

/// Runs the command whenever this host holds the lease, until the command exits by itself or after a signal. Returns the
/// command's exit code. Run this on the main thread, and exit soon afterwards.
///
/// # Errors
/// The host cannot start or continue. The command has exited by then.
pub async fn run_host(mut options: HostOptions) -> Result<u8, Error> {
    let mut signals = Signals::install()?;
    options.command.stop_timeout.get_or_insert(STOP_TIMEOUT);
    let (directory, cache) = check_options(&options, StaleMounts::Remove)?;
    let cache_lock = cache.lock()?;
    cache.remember_addresses();
    let connection = rq_client::Options {
        limits: time_limits(options.connection.limits.connect),
        ..options.connection.clone()
    };
    let connections = Arc::new(Connections::new(connection, options.password_source.clone())?);
    let project = options
        .is_compose
        .then(|| HostedProject::start(&mut options, &directory, &cache.0))
        .transpose()?;

    let mut host = DirectoryHost {
        project,
        session: HostSession::new(&connections, &options.name, &cache, true)?,
        supervisor: Supervisor::new(
            options.command.clone(),
            Some(options.lease),
            cache.clone(),
            Some(directory.clone()),
        )?,
        options,
        directory,
        cache,
        cache_lock,
        connections,
        mount_point: None,
        files: Files::Closed,
        next_renewal: Instant::now(),
        next_check: Instant::now(),
        probed_since: Instant::now(),
        warnings: mpsc::channel(),
    };
    host.session.renewals.has_run_before &= !host.options.command.is_maintenance;
    host.keep_local_files(false);
    loop {
        host.renew();
        tokio::select! {
            biased;
            signal = signals.next() => host.supervisor.handle_signal(signal),
            Some(attempt) = host.session.renewals.next() => host.finish_renewal(attempt),
            Some(result) = host.files.opened() => host.finish_takeover(result),
            () = sleep(TICK) => {}
        }
        match host.reconcile().await {
            Ok(None) => {}
            Ok(Some(result)) => {
                host.session.leave(host.supervisor.standing().departure()).await;
                return result;
            }
            Err(error) => host.supervisor.fail(error),
        }
    }
}

impl DirectoryHost {
    fn renew(&mut self) {
        if Instant::now() < self.next_renewal {
            return;
        }
        if self.is_hung() {
            return self.supervisor.warn("unresponsive", HANG_WARNING);
        }
        self.next_renewal = Instant::now() + self.session.renewals.interval();
        let mut standing = self.supervisor.standing();
        standing.problem = self.files.mounted().and_then(Mounted::trouble).or(standing.problem);
        let report = self
            .project
            .as_mut()
            .map(|project| project.report(&mut self.supervisor, &mut standing));
        let mut renewal = standing.into_renewal(&self.directory, Some(self.options.lease));
        renewal.condition.get_or_insert_default().project = report;
        self.session.renew(renewal);
    }

    /// Whether a thread of the file system has stopped working.
    fn is_hung(&self) -> bool {
        let Files::Open { mounted, syncer } = &self.files else { return false };
        let without_probe = mounted.last_probe().max(self.probed_since).elapsed();
        !mounted.is_responsive() || (syncer.is_some() && without_probe >= HANG_TIMEOUT)
    }

    fn finish_renewal(&mut self, attempt: Attempt<Continuity>) {
        let continuity = self.session.continuity;
        self.session.finish(attempt, &mut self.supervisor);
        // A failure shortens the interval.
        let pause = if self.session.continuity == continuity {
            self.session.renewals.interval()
        } else {
            Duration::ZERO
        };
        self.next_renewal = self.next_renewal.min(Instant::now() + pause);
        self.files.mounted().inspect(|mounted| mounted.set_space(self.session.renewed.space));
    }

    /// Does whatever the state and the time require. Returns the result once the host must exit.
    async fn reconcile(&mut self) -> Result<Option<Result<u8, Error>>, Error> {
        self.observe_files();
        let syncer =
            if let Files::Open { syncer, .. } = &mut self.files { syncer } else { &mut None };
        let mut exited = Vec::new();
        self.supervisor.reap(|process| exited.push(process));
        syncer.take_if(|process| exited.contains(process));
        let syncer = *syncer;
        self.finish_binding(&exited)?;
        let phase = self.supervisor.poll(syncer);
        if let Some(project) = self.project.as_mut().filter(|_| !self.supervisor.is_exiting()) {
            if exited.contains(&project.keeper()) {
                return Err(Error::new(
                    ErrorKind::Local,
                    "the process that watches Docker has exited",
                ));
            }
            project.prepare(&self.session)?;
        }
        if self.mount_point.is_none()
            && self.session.continuity != Continuity::Unchecked
            && self.supervisor.standing().is_admitted
            && !self.supervisor.is_exiting()
        {
            self.protect_mount_point()?;
        }
        match (phase, &self.files) {
            (Phase::Standby, _) => self.stand_by()?,
            (Phase::Opening, Files::Closed) => self.begin_takeover()?,
            (Phase::Opening, Files::Open { .. }) => {
                self.supervisor.inform(&format!("Mounted {}", self.directory.display()));
                self.supervisor.files_opened();
                self.next_renewal = Instant::now();
            }
            (Phase::Serving, _) => self.keep_serving()?,
            (Phase::Stuck, Files::Open { mounted, .. }) => mounted.abort(),
            (Phase::Closing { may_flush: true }, Files::Open { mounted, .. })
                if timeout(TICK, mounted.flush()).await.is_err() => {}
            (Phase::Closing { .. }, _) => {
                self.observe_files();
                self.unmount();
                self.project.iter_mut().for_each(HostedProject::end_run);
                self.next_renewal = Instant::now();
                return Ok(self.supervisor.files_closed());
            }
            (Phase::Opening | Phase::Stuck | Phase::Exited, _) => {}
        }
        Ok(None)
    }

    /// Tells the supervisor and the session what has happened to the files.
    fn observe_files(&mut self) {
        self.warnings.1.try_iter().for_each(|message| self.supervisor.warn(&message, &message));
        if self.session.continuity == Continuity::Lost {
            self.supervisor.abandon("the cluster was recovered or replaced");
        }
        if let Some(mounted) = self.files.mounted().filter(|_| self.supervisor.has_lease()) {
            // After a restore, the serial number of this epoch no longer counts.
            if self.supervisor.epoch() == Some(self.session.renewed.leases.epoch) {
                self.session.record_serial(mounted.version().serial);
            }
            mounted.failure().inspect(|error| self.supervisor.abandon(&error.to_string()));
        }
    }

    fn is_check_due(&mut self) -> bool {
        let is_due = self.next_check <= Instant::now();
        if is_due {
            self.next_check = Instant::now() + CHECK_INTERVAL;
        }
        is_due
    }

    fn stand_by(&mut self) -> Result<(), Error> {
        if self.session.continuity == Continuity::Lost {
            self.session =
                HostSession::new(&self.connections, &self.options.name, &self.cache, false)?;
            self.supervisor.forget_epochs();
        }
        // A standby that cannot take over must not count as one.
        if self.is_check_due() {
            self.restore_cache()?;
            self.mount_point.iter().try_for_each(MountPoint::check_standby)?;
        }
        Ok(())
    }

    /// Creates the cache again if it was deleted, with the record of what this host has seen.
    fn restore_cache(&mut self) -> Result<(), Error> {
        if self.cache.is_deleted() {
            self.cache_lock = self.cache.lock()?;
            self.session.reopen_record()?;
        }
        Ok(())
    }

    fn local_files(&self) -> PathBuf {
        self.cache.0.join(format!("rq-local-{}", self.options.name))
    }

    fn keep_local_files(&self, has_failed: bool) {
        if let Some(message) = rq_directory::keep_local_files(&self.local_files(), has_failed) {
            (self.options.command.warn)(&message);
        }
    }

    fn protect_mount_point(&mut self) -> Result<(), Error> {
        if let Err(error) =
            self.mount_point.insert(MountPoint::open(self.directory.clone())?).protect()
            && error.kind() != std::io::ErrorKind::ReadOnlyFilesystem
        {
            let message = format!(
                "cannot make {} immutable: {error}. Ensure that root cannot start the application while nothing is \
                 mounted there",
                self.directory.display()
            );
            self.supervisor.warn("mount point", &message);
        }
        Ok(())
    }

    fn begin_takeover(&mut self) -> Result<(), Error> {
        self.restore_cache()?;
        let (Some(mount_point), Some(grant), Some(nodes)) =
            (&self.mount_point, self.supervisor.epoch(), &self.session.nodes)
        else {
            return Ok(());
        };
        mounting::uncover(&self.directory, StaleMounts::Remove)?;
        mount_point.prepare()?;
        let warnings = self.warnings.0.clone();
        let config = Config {
            name: self.options.name.clone(),
            local: self.local_files(),
            cluster: self.session.renewed.leases.cluster.clone(),
            host: self.session.id,
            grant,
            allow_other: self.options.allow_other || Uid::effective().is_root(),
            nodes: nodes.subscribe(),
            warn: Box::new(move |message| drop(warnings.send(message))),
        };
        let fetch = project::current_deployment(&self.session, &config);
        let (name, folder) = (self.options.name.clone(), self.directory.clone());
        self.files = Files::Opening(Box::pin(async move {
            let mut deployment = None;
            let target = async {
                deployment = fetch.await;
                let document = deployment.as_ref().map(|record| &record.document[..]);
                separation::target(&name, folder, document)
                    .map_err(|error| rq_directory::Error::Local(error.message))
            };
            let mounted = Mounted::start(config, target).await?;
            Ok(Takeover { mounted, deployment })
        }));
        Ok(())
    }

    fn open(&mut self, Takeover { mounted, deployment }: Takeover) -> Result<(), Error> {
        if let Some((project, record)) = self.project.as_mut().zip(deployment) {
            project.begin_run(&record)?;
        }
        self.files = if mounted.path == self.directory {
            Files::Open { mounted, syncer: None }
        } else {
            Files::Binding {
                process: separation::start_binding(&mounted.path, &self.directory)?,
                mounted,
            }
        };
        Ok(())
    }

    fn finish_binding(&mut self, exited: &[u32]) -> Result<(), Error> {
        if matches!(&self.files, Files::Binding { process, .. } if exited.contains(process))
            && let Files::Binding { mounted, .. } = self.take_files()
        {
            self.files = Files::Open { mounted, syncer: None };
            if !is_mounted(&self.directory) {
                return Err(mounting::mount_failure(&self.directory, "the bind mount has failed"));
            }
        }
        Ok(())
    }

    fn finish_takeover(&mut self, result: Result<Takeover, rq_directory::Error>) {
        use rq_directory::Error as E;
        self.take_files();
        match result {
            Ok(takeover) => self.open(takeover).unwrap_or_else(|error| self.supervisor.fail(error)),
            Err(E::Fenced(reason)) => self.supervisor.abandon(&reason),
            Err(E::Rejected(reason)) => {
                self.supervisor.fail(Error::new(ErrorKind::Refused, reason));
            }
            Err(E::Local(reason)) => self.supervisor.fail(Error::new(ErrorKind::Local, reason)),
            Err(E::Mount(cause)) => {
                self.supervisor.fail(mounting::mount_failure(&self.directory, &cause));
            }
        }
    }

    fn keep_serving(&mut self) -> Result<(), Error> {
        if !self.supervisor.has_lease() || !self.is_check_due() {
            return Ok(());
        }
        let root = self.files.mounted().map_or(&self.directory, |mounted| &mounted.path);
        if let Some(path) = [&self.directory, root].into_iter().find(|path| !is_mounted(path)) {
            let message = format!("{} was unmounted or moved by another program", path.display());
            return Err(Error::new(ErrorKind::Local, message));
        }
        if self.local_files().try_exists().is_ok_and(|exists| !exists) {
            let cache = self.cache.0.display();
            self.supervisor.give_way(format!(
                "the cache {cache} was deleted (--cache-dir chooses a safer place)"
            ));
        }
        if let Some(stall) = self
            .files
            .mounted()
            .and_then(|mounted| mounted.stall(STALL_MAX.max(self.options.lease * 2)))
        {
            // The command cannot finish its work, so the successor need not wait for that.
            if self.supervisor.is_handing_over() {
                let message = "killing the command, because its file operations have stalled";
                self.supervisor.warn("stall", message);
                self.supervisor.abandon(&stall);
            }
            self.supervisor.report_fault(stall);
        }
        if let Files::Open { syncer: process @ None, .. } = &mut self.files {
            *process = Some(syncer::start(&self.directory)?);
            self.probed_since = Instant::now();
        }
        Ok(())
    }

    /// Marks the files as closed, and protects the mount point again. A failure of that was logged at the start.
    fn take_files(&mut self) -> Files {
        self.mount_point.iter().for_each(|mount_point| drop(mount_point.protect()));
        std::mem::replace(&mut self.files, Files::Closed)
    }

    fn unmount(&mut self) {
        let (mounted, helper) = match self.take_files() {
            Files::Open { mounted, syncer } => (mounted, syncer),
            Files::Binding { mounted, process } => (mounted, Some(process)),
            Files::Closed | Files::Opening(_) => return,
        };
        helper.map(|process| send_signal(process, Signal::KILL));
        let paths = [self.directory.clone(), mounted.path.clone()];
        drop(mounted);
        // A bind mount stays, and so does a connection that the watchdog has aborted. After a failure, the next takeover
        // cleans up.
        for path in paths.iter().filter(|path| is_mounted(path)) {
            drop(mounting::detach(path));
        }
        self.keep_local_files(!self.supervisor.standing().departure().failure.is_empty());
    }
}

/// The mount table may skip a line while it changes.
fn is_mounted(path: &Path) -> bool {
    (0..3).any(|_| procfs::mount_at(path).is_some())
}
