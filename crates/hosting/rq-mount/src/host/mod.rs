//! The main process's loop: mounts, keeps an agent running, runs the command, and cleans up.

mod agent_process;
mod mount_points;
pub(crate) mod placeholder;
mod plan;

use std::time::Duration;

use rq_supervisor::{
    Error, ErrorKind, Phase, Signals, Supervisor, TICK, address,
    mounting::{self, StaleMounts},
};
use tokio::{
    sync::mpsc::{self, Receiver, Sender},
    time::{Instant, sleep},
};

use self::{agent_process::AgentProcess, mount_points::MountPoints, plan::Plan};
use crate::{Options, agent::link, channel::Report, files::FileServer};

/// How long the agent may take to leave the cluster.
const AGENT_GRACE: Duration = Duration::from_secs(5);

struct MountHost {
    options: Options,
    plan: Plan,
    report_sender: Sender<Report>,
    agent: AgentProcess,
    /// The file server and its mount points, once the cache is prepared.
    mount: Option<(FileServer, MountPoints)>,
    next_mount_check: Instant,
    supervisor: Supervisor,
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
    plan.cache.directory().check()?;
    mounting::check_privilege(&plan.directory, plan.files.allow_other)?;
    address::check_interfaces(&options.command.addresses)?;
    let only_reads = options.read_only && options.exclusive.is_none();
    link::check_cluster(&rq_client::Client::new(options.connection.clone())?, only_reads).await
}

/// Mounts the database until the command exits, or without a command until SIGTERM or SIGINT. Returns the command's exit
/// code. Run this on the main thread, and exit soon afterwards.
///
/// # Errors
/// The mount cannot start or continue. The command has exited by then.
pub async fn run(options: Options) -> Result<u8, Error> {
    let mut signals = Signals::install()?;
    let plan = Plan::new(&options, StaleMounts::Remove)?;
    let _cache_lock = plan.cache.directory().lock()?;
    let (report_sender, mut reports) = mpsc::channel(256);
    let mut host = MountHost {
        supervisor: Supervisor::new(
            options.command.clone(),
            options.exclusive,
            plan.cache.directory(),
            None,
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
            signal = signals.next() => host.supervisor.handle_signal(signal),
            Some(report) = reports.recv() => if let Err(error) = host.handle_report(report) {
                host.supervisor.fail(error);
            },
            () = sleep(TICK) => {}
        }
        if let Some(result) = host.reconcile() {
            host.shut_down(&mut reports).await;
            return result;
        }
    }
}

impl MountHost {
    fn handle_report(&mut self, report: Report) -> Result<(), Error> {
        match report {
            Report::Prepared { cluster, page_size } => {
                self.plan.set_cluster(cluster);
                let (server, mount_points) =
                    mount_points::mount(&self.plan, page_size, &self.report_sender)?;
                self.agent.attach(&server)?;
                self.mount = Some((server, mount_points));
                if self.options.exclusive.is_some() {
                    self.supervisor.announce_standby();
                }
            }
            Report::ReadLease(end) => {
                self.mount.iter().for_each(|(server, _)| server.extend_lease(end));
            }
            Report::Exclusive(update) => self.supervisor.record_renewal(update),
            Report::Ready { epoch, has_tables } => self.readiness = Some((epoch, has_tables)),
            Report::StandingRequest => self.agent.send(&self.supervisor.standing()),
            Report::Info(message) => self.supervisor.inform(&message),
            Report::Warning { topic, message } => self.supervisor.warn(&topic, &message),
            Report::Alert(message) => self.supervisor.alert(message),
            Report::Fault(message) => self.supervisor.report_fault(message),
            Report::Fatal(error) => return Err(error),
        }
        Ok(())
    }

    /// Does whatever the state and the time require. Returns the result once the mount must end.
    fn reconcile(&mut self) -> Option<Result<u8, Error>> {
        self.reap();
        let phase = self.supervisor.poll(Some(self.agent.id));
        if matches!(phase, Phase::Stuck | Phase::Closing { .. })
            && self.supervisor.epoch().is_some()
        {
            self.mount.iter().for_each(|(server, _)| server.set_epoch(0));
        }
        if matches!(phase, Phase::Closing { .. }) {
            self.is_announced = false;
            return self.supervisor.files_closed();
        }
        if !self.supervisor.is_exiting() {
            match self.keep_running() {
                Ok(()) if phase == Phase::Opening => self.start_command(),
                Ok(()) => {}
                Err(error) => self.supervisor.fail(error),
            }
        }
        None
    }

    fn reap(&mut self) {
        self.supervisor.reap(|process| self.agent.record_exit(process));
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
            self.supervisor.warn("restart", message);
        }
        Ok(())
    }

    /// Announces the mount and starts the command, once its first read will succeed.
    fn start_command(&mut self) {
        let (Some((server, _)), Some((epoch, has_tables))) = (&self.mount, self.readiness) else {
            return;
        };
        let is_active = self.options.exclusive.is_none() || self.supervisor.epoch() == Some(epoch);
        if self.is_announced || !is_active || !server.has_lease() {
            return;
        }
        self.is_announced = true;
        if self.options.exclusive.is_some() {
            server.set_epoch(epoch);
        }
        let path = self.plan.bind.as_ref().unwrap_or(&self.plan.agent.database);
        self.supervisor.inform(&format!("Mounted {}", path.display()));
        if self.options.command.words.is_empty() {
            return;
        }
        if !has_tables {
            (self.options.command.warn)(
                "the database has no tables. If the application has data, stop it and load its file with rqctl load",
            );
        }
        self.supervisor.files_opened();
    }

    /// Unmounts, and lets the agent leave the cluster.
    async fn shut_down(mut self, reports: &mut Receiver<Report>) {
        let standing = self.supervisor.standing();
        self.agent.send(&standing);
        let mut must_leave = self.mount.is_none();
        if let Some((server, mount_points)) = self.mount.take() {
            server.stop();
            // A container runtime may kill this process before the agent has finished. The agent's files stay usable.
            drop(mount_points);
            let deadline = Instant::now() + AGENT_GRACE;
            while !self.agent.is_finished() && Instant::now() < deadline {
                sleep(Duration::from_millis(2)).await;
                self.reap();
            }
            if self.agent.has_exited {
                server.close_index();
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
