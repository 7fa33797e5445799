//! The main process's loop: mounts, keeps an agent running, runs the command, and cleans up.

mod agent_process;
pub(crate) mod mount_points;
pub(crate) mod placeholder;
pub(crate) mod plan;

use std::time::Duration;

use tokio::{
    sync::mpsc::{self, Receiver, Sender},
    time::{Instant, sleep},
};

use self::{
    agent_process::AgentProcess,
    mount_points::{MountPoints, StaleMounts},
    plan::Plan,
};
use crate::{
    Error, ErrorKind, Options,
    agent::link,
    application::{Application, Phase, Signals, TICK},
    channel::Report,
    files::FileServer,
};

/// How long the agent may take to leave the cluster.
const AGENT_GRACE: Duration = Duration::from_secs(5);

struct Supervisor {
    options: Options,
    plan: Plan,
    report_sender: Sender<Report>,
    agent: AgentProcess,
    /// The file server and its mount points, once the cache is prepared.
    mount: Option<(FileServer, MountPoints)>,
    next_mount_check: Instant,
    application: Application,
    /// The epoch for which the copy is ready, and whether the database had tables then.
    readiness: Option<(u64, bool)>,
    is_announced: bool,
}

/// Runs the checks that precede a mount, without changing anything on this host or in the cluster.
///
/// # Errors
/// The mount would not start.
pub async fn check(options: &Options) -> Result<(), Error> {
    let plan = Plan::new(options, StaleMounts::Keep)?;
    plan.cache.check()?;
    mount_points::check_privilege(&plan.directory, plan.files.allow_other)?;
    link::check_cluster(&rq_client::Client::new(options.connection.clone())?).await
}

/// Mounts the database until the command exits, or without a command until SIGTERM or SIGINT. Returns the command's exit
/// code. Run this on the main thread, and exit soon afterwards.
///
/// # Errors
/// The mount cannot start or continue. The command has exited by then.
pub async fn run(options: Options) -> Result<u8, Error> {
    let mut signals = Signals::install()?;
    let plan = Plan::new(&options, StaleMounts::Remove)?;
    let _cache_lock = plan.cache.lock()?;
    let (report_sender, mut reports) = mpsc::channel(256);
    let mut supervisor = Supervisor {
        application: Application::new(
            options.command.clone(),
            options.exclusive,
            plan.cache.clone(),
        )?,
        agent: AgentProcess::start(&plan.agent, report_sender.clone())?,
        options,
        plan,
        report_sender,
        mount: None,
        next_mount_check: Instant::now(),
        readiness: None,
        is_announced: false,
    };
    loop {
        tokio::select! {
            biased;
            signal = signals.next() => supervisor.application.handle_signal(signal),
            Some(report) = reports.recv() => if let Err(error) = supervisor.handle_report(report) {
                supervisor.application.fail(error);
            },
            () = sleep(TICK) => {}
        }
        if let Some(result) = supervisor.reconcile() {
            supervisor.shut_down(&mut reports).await;
            return result;
        }
    }
}

impl Supervisor {
    fn handle_report(&mut self, report: Report) -> Result<(), Error> {
        match report {
            Report::Prepared { cluster, page_size } => {
                let (server, mount_points) =
                    mount_points::mount(&self.plan, page_size, &self.report_sender)?;
                self.plan.agent.cluster = Some(cluster);
                self.agent.attach(&server)?;
                self.mount = Some((server, mount_points));
                if self.options.exclusive.is_some() {
                    self.application.announce_standby();
                }
            }
            Report::ReadLease(end) => {
                self.mount.iter().for_each(|(server, _)| server.extend_lease(end));
            }
            Report::Exclusive(update) => self.application.record_renewal(update),
            Report::Ready { epoch, has_tables } => self.readiness = Some((epoch, has_tables)),
            Report::StandingRequest => self.agent.send(&self.application.standing()),
            Report::Info(message) => self.application.inform(&message),
            Report::Warning { topic, message } => self.application.warn(&topic, &message),
            Report::Alert(message) => self.application.alert(message),
            Report::Fault(message) => self.application.report_fault(message),
            Report::Fatal(error) => return Err(error),
        }
        Ok(())
    }

    /// Does whatever the state and the time require. Returns the result once the mount must end.
    fn reconcile(&mut self) -> Option<Result<u8, Error>> {
        self.reap();
        let phase = self.application.poll(Some(self.agent.id));
        if matches!(phase, Phase::Stuck | Phase::Ended) && self.application.epoch().is_some() {
            self.mount.iter().for_each(|(server, _)| server.set_epoch(0));
        }
        if phase == Phase::Ended {
            self.is_announced = false;
            return self.application.end_epoch();
        }
        if !self.application.is_exiting()
            && let Err(error) = self.keep_running().and_then(|()| self.start_command())
        {
            self.application.fail(error);
        }
        None
    }

    fn reap(&mut self) {
        self.application.reap(|process| self.agent.record_exit(process));
    }

    /// Replaces an agent that has exited, and notices the loss of a mount point or the cache.
    fn keep_running(&mut self) -> Result<(), Error> {
        let needs_agent = self.agent.is_due_for_restart()
            && self.report_sender.capacity() == self.report_sender.max_capacity();
        let Some((server, mount_points)) = &self.mount else {
            let crash = || {
                Error::new(
                    ErrorKind::Local,
                    "the mount's agent was killed while it fetched the database",
                )
            };
            return if needs_agent { Err(crash()) } else { Ok(()) };
        };
        if self.next_mount_check <= Instant::now() {
            self.next_mount_check = Instant::now() + Duration::from_secs(1);
            if let Some(path) = mount_points.find_missing() {
                let message = format!(
                    "{} was unmounted or moved by another program, so nothing there is replicated any more",
                    path.display()
                );
                return Err(Error::new(ErrorKind::Local, message));
            }
            if self.plan.cache.database("").try_exists().is_ok_and(|exists| !exists) {
                let message =
                    format!("the cache {} was deleted; mount again", self.plan.cache.0.display());
                return Err(Error::new(ErrorKind::Local, message));
            }
        }
        if needs_agent {
            self.agent = AgentProcess::start(&self.plan.agent, self.report_sender.clone())?;
            self.agent.attach(server)?;
            let message = "the mount's agent has exited, and was restarted; an open write transaction fails, and the \
                           outcome of a commit in progress is unknown";
            self.application.warn("restart", message);
        }
        Ok(())
    }

    /// Announces the mount and starts the command, once its first read will succeed.
    fn start_command(&mut self) -> Result<(), Error> {
        let (Some((server, _)), Some((epoch, has_tables))) = (&self.mount, self.readiness) else {
            return Ok(());
        };
        let is_active = self.options.exclusive.is_none() || self.application.epoch() == Some(epoch);
        if self.is_announced || !is_active || !server.has_lease() {
            return Ok(());
        }
        self.is_announced = true;
        if self.options.exclusive.is_some() {
            server.set_epoch(epoch);
        }
        let path = self.plan.bind.as_ref().unwrap_or(&self.plan.agent.database);
        self.application.inform(&format!("Mounted {}", path.display()));
        if self.options.command.words.is_empty() {
            return Ok(());
        }
        if !has_tables {
            (self.options.command.warn)(
                "the database has no tables. If the application has data, stop it and load its file with rqctl load",
            );
        }
        Ok(self.application.start(None)?)
    }

    /// Unmounts, and lets the agent leave the cluster.
    async fn shut_down(mut self, reports: &mut Receiver<Report>) {
        let standing = self.application.standing();
        self.agent.send(&standing);
        let mut must_leave = self.mount.is_none();
        if let Some((server, mount_points)) = self.mount.take() {
            server.stop();
            // A container runtime may kill this process before the agent has finished. The agent's files stay usable.
            drop(mount_points);
            let deadline = Instant::now() + AGENT_GRACE;
            while !self.agent.has_exited && Instant::now() < deadline {
                sleep(Duration::from_millis(2)).await;
                self.reap();
            }
        }
        while let Ok(report) = reports.try_recv() {
            // An agent that was still starting has not found the database.
            must_leave |= matches!(report, Report::Fatal(_));
            if matches!(report, Report::Warning { .. } | Report::Alert(_) | Report::Fault(_)) {
                drop(self.handle_report(report));
            }
        }
        self.agent.kill();
        if must_leave {
            link::leave(
                self.options.connection.clone(),
                self.plan.agent.mount,
                standing.departure(),
            )
            .await;
        }
    }
}
