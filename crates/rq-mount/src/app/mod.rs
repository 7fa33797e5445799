//! `rqctl app run`: competes for the lease of a replicated directory, and mounts the directory afresh for each grant.
//!
//! An epoch takes these steps: take over and mount, run the command, flush, unmount, give up the lease. Renewals continue
//! throughout, but only while the file system responds. This process never opens a file in its own mount.

mod mount_point;
mod session;
pub(crate) mod syncer;

use std::{
    path::PathBuf,
    pin::Pin,
    sync::{Arc, mpsc},
    time::Duration,
};

use nix::unistd::Uid;
use rq_client::Client;
use rq_directory::{Config, Mounted};
use rq_mount_protocol::{Departure, directory::LeaseAction};
use rustix::process::Signal;
use tokio::time::{Instant, sleep, timeout};

use self::{
    mount_point::MountPoint,
    session::{Continuity, HostSession},
};
use crate::{
    Error, ErrorKind, HostOptions,
    application::{Application, Phase, Signals, TICK},
    cache::Cache,
    channel::ConnectionConfig,
    cluster::{connections::Connections, operations, renewals::Attempt},
    command::{Account, STOP_TIMEOUT, send_signal},
    procfs,
    supervisor::{
        mount_points::{self, StaleMounts},
        plan,
    },
};

/// How often the host checks that the directory is still mounted, and that the syncer runs.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

type Takeover = Pin<Box<dyn Future<Output = Result<Mounted, rq_directory::Error>>>>;

struct DirectoryHost {
    options: HostOptions,
    directory: PathBuf,
    cache: Cache,
    connections: Arc<Connections>,
    session: HostSession,
    application: Application,
    /// The protected mount point, once the cluster has confirmed the name.
    mount_point: Option<MountPoint>,
    takeover: Option<Takeover>,
    mounted: Option<Mounted>,
    /// The process ID of the syncer.
    syncer: Option<u32>,
    /// Until when the last changes of the epoch may be flushed.
    flush_deadline: Option<Instant>,
    /// When the last renewal was sent; `None` if the next one is due at once.
    last_renewal: Option<Instant>,
    next_check: Instant,
    /// The warnings of the file system.
    warnings: (mpsc::Sender<String>, mpsc::Receiver<String>),
}

/// Runs the checks that precede [`run_host`], without changing anything on this host or in the cluster.
///
/// # Errors
/// The host would not start.
pub async fn check_host(options: &HostOptions) -> Result<(), Error> {
    check_options(options, StaleMounts::Keep)?.1.check()?;
    // The leader ignores the departure of a host that it does not know.
    let client = Client::new(options.connection.clone())?;
    operations::send(&client, Some(&options.name), LeaseAction::Leave(Departure::default())).await
}

/// Checks now what a standby would otherwise find out at a failover. Returns the mount point and the cache.
fn check_options(options: &HostOptions, stale: StaleMounts) -> Result<(PathBuf, Cache), Error> {
    operations::directory_path(&options.name)?;
    plan::check_lease(options.lease)?;
    let runner = options.command.run_as.as_deref().map(Account::find).transpose()?;
    if !Uid::effective().is_root() && runner.is_some_and(|it| it.user != Uid::effective()) {
        let message = "--run-as needs root for another user; run rqctl as that user instead";
        return Err(Error::new(ErrorKind::Usage, message));
    }
    let directory = plan::resolve(&options.directory)?;
    if directory.to_str().is_none() {
        return Err(Error::new(ErrorKind::Usage, "the path of the directory must be valid UTF-8"));
    }
    let cache = Cache(plan::cache_path(options.cache.clone(), &directory)?);
    if let Some(program) = options.command.words.first()
        && !plan::resolve(program.as_ref()).is_ok_and(|it| it.starts_with(&directory))
    {
        plan::check_program(program)?;
    }
    plan::check_fuse()?;
    mount_points::check_privilege(&directory, options.allow_other)?;
    if mount_points::uncover(&directory, stale)? {
        mount_point::check(&directory)?;
    }
    Ok((directory, cache))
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
    let _cache_lock = cache.lock()?;
    let connection = ConnectionConfig::from(options.connection.clone()).into_options()?;
    let connections = Arc::new(Connections::new(connection, options.password_source.clone())?);
    let mut host = DirectoryHost {
        session: HostSession::new(&connections, &options.name, &cache, true)?,
        application: Application::new(options.command.clone(), Some(options.lease), cache.clone())?,
        options,
        directory,
        cache,
        connections,
        mount_point: None,
        takeover: None,
        mounted: None,
        syncer: None,
        flush_deadline: None,
        last_renewal: None,
        next_check: Instant::now(),
        warnings: mpsc::channel(),
    };
    loop {
        host.renew();
        tokio::select! {
            biased;
            signal = signals.next() => host.application.handle_signal(signal),
            Some(attempt) = host.session.renewals.next() => host.finish_renewal(attempt),
            Some(result) = async { Some(host.takeover.as_mut()?.await) } => host.finish_takeover(result),
            () = sleep(TICK) => {}
        }
        match host.reconcile().await {
            Ok(None) => {}
            Ok(Some(result)) => {
                host.session.leave(host.application.standing().departure()).await;
                return result;
            }
            Err(error) => host.application.fail(error),
        }
    }
}

impl DirectoryHost {
    fn renew(&mut self) {
        let is_due =
            self.last_renewal.is_none_or(|at| at.elapsed() >= self.session.renewals.interval());
        if is_due && self.mounted.as_ref().is_none_or(Mounted::is_responsive) {
            self.last_renewal = Some(Instant::now());
            let mut standing = self.application.standing();
            standing.problem =
                self.mounted.as_ref().and_then(Mounted::trouble).unwrap_or(standing.problem);
            self.session.renew(standing.into_renewal(&self.directory, Some(self.options.lease)));
        }
    }

    fn finish_renewal(&mut self, attempt: Attempt<Continuity>) {
        let continuity = self.session.continuity;
        self.session.finish(attempt, &mut self.application);
        self.last_renewal.take_if(|_| self.session.continuity != continuity);
        self.mounted.iter().for_each(|it| it.set_space(self.session.renewed.space));
    }

    /// Does whatever the state and the time require. Returns the result once the host must exit.
    async fn reconcile(&mut self) -> Result<Option<Result<u8, Error>>, Error> {
        self.application.reap(|process| self.syncer = self.syncer.filter(|it| *it != process));
        self.warnings.1.try_iter().for_each(|message| self.application.warn(&message, &message));
        if self.session.continuity == Continuity::Lost {
            self.application.abandon("the cluster was recovered or replaced");
        }
        if let Some(mounted) = self.mounted.as_ref().filter(|_| self.application.has_lease()) {
            // After a restore, the serial number of this epoch no longer counts.
            if self.application.epoch() == Some(self.session.renewed.leases.epoch) {
                self.session.record_serial(mounted.version().serial);
            }
            mounted.failure().inspect(|error| self.application.abandon(&error.to_string()));
        }
        match self.application.poll(self.syncer) {
            Phase::Idle => self.advance()?,
            Phase::Running => self.keep_running()?,
            Phase::Stuck => self.mounted.iter().for_each(Mounted::abort),
            Phase::Ended if self.flush().await => {
                self.unmount();
                self.last_renewal = None;
                return Ok(self.application.end_epoch());
            }
            Phase::Ended => {}
        }
        Ok(None)
    }

    /// Takes the next step towards a running command.
    fn advance(&mut self) -> Result<(), Error> {
        match self.session.continuity {
            Continuity::Unchecked => return Ok(()),
            Continuity::Lost => {
                self.session =
                    HostSession::new(&self.connections, &self.options.name, &self.cache, false)?;
                self.application.forget_epochs();
                return Ok(());
            }
            Continuity::Broken | Continuity::Confirmed => {}
        }
        let Some(mount_point) = &self.mount_point else { return self.protect_mount_point() };
        if self.mounted.is_some() {
            self.application.inform(&format!("Mounted {}", self.directory.display()));
            self.application.start(Some(&self.directory))?;
            self.last_renewal = None;
        } else if let (None, Some(grant), Some(nodes)) =
            (&self.takeover, self.application.epoch(), &self.session.nodes)
        {
            mount_points::uncover(&self.directory, StaleMounts::Remove)?;
            mount_point.prepare()?;
            let warnings = self.warnings.0.clone();
            self.takeover = Some(Box::pin(Mounted::start(Config {
                name: self.options.name.clone(),
                path: self.directory.clone(),
                local: self.cache.0.join(format!("rq-local-{}", self.options.name)),
                cluster: self.session.renewed.leases.cluster.clone(),
                host: self.session.id,
                grant,
                allow_other: self.options.allow_other || Uid::effective().is_root(),
                nodes: nodes.subscribe(),
                warn: Box::new(move |message| drop(warnings.send(message))),
            })));
        } else if self.takeover.is_none() && self.next_check <= Instant::now() {
            // A standby that cannot take over must not count as one.
            self.next_check = Instant::now() + CHECK_INTERVAL;
            mount_point.check_standby()?;
        }
        Ok(())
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
            self.application.warn("mount point", &message);
        }
        Ok(())
    }

    fn end_takeover(&mut self) {
        self.takeover = None;
        // A failure was logged at the start.
        self.mount_point.iter().for_each(|it| drop(it.protect()));
    }

    fn finish_takeover(&mut self, result: Result<Mounted, rq_directory::Error>) {
        use rq_directory::Error as E;
        self.end_takeover();
        match result {
            Ok(mounted) => self.mounted = Some(mounted),
            Err(E::Fenced(reason)) => self.application.abandon(&reason),
            Err(E::Rejected(reason)) => {
                self.application.fail(Error::new(ErrorKind::Refused, reason));
            }
            Err(E::Local(reason)) => self.application.fail(Error::new(ErrorKind::Local, reason)),
            Err(E::Mount(cause)) => {
                self.application.fail(mount_points::mount_failure(&self.directory, &cause));
            }
        }
    }

    fn keep_running(&mut self) -> Result<(), Error> {
        if Instant::now() < self.next_check || !self.application.has_lease() {
            return Ok(());
        }
        self.next_check = Instant::now() + CHECK_INTERVAL;
        // The table may skip a line while it changes.
        if (0..3).all(|_| procfs::mount_at(&self.directory).is_none()) {
            return Err(self.lost_mount());
        }
        if self.syncer.is_none() {
            self.syncer = Some(syncer::start(&self.directory)?);
        }
        Ok(())
    }

    fn lost_mount(&self) -> Error {
        let message =
            format!("{} was unmounted or moved by another program", self.directory.display());
        Error::new(ErrorKind::Local, message)
    }

    /// Waits briefly for the last changes to be replicated. Returns false if that is worth another wait.
    async fn flush(&mut self) -> bool {
        let Some(mounted) = self.mounted.as_ref().filter(|_| self.application.has_lease()) else {
            return true;
        };
        let deadline = *self.flush_deadline.get_or_insert(Instant::now() + STOP_TIMEOUT);
        let is_done = timeout(TICK, mounted.flush()).await.is_ok();
        self.session.record_serial(mounted.version().serial);
        is_done || Instant::now() >= deadline
    }

    fn unmount(&mut self) {
        self.end_takeover();
        self.flush_deadline = None;
        self.syncer.take().map(|process| send_signal(process, Signal::KILL));
        // A connection that the watchdog has aborted stays mounted. After a failure, the next takeover cleans up.
        if self.mounted.take().is_some() && procfs::mount_at(&self.directory).is_some() {
            drop(mount_points::detach(&self.directory));
        }
    }
}
