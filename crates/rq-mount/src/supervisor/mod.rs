//! The main process's loop: mounts, keeps an agent running, runs the command, and cleans up.

mod agent_process;
mod mount_points;
pub(crate) mod placeholder;
mod plan;

use std::{collections::HashMap, io, task::Poll, time::Duration};

use rustix::process::{Signal, WaitOptions, getpid, set_child_subreaper, wait};
use tokio::{
    signal::unix::{SignalKind, signal},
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
    channel::{Report, Standing},
    clock::{self, BootTime},
    command::{FORWARDED, LeaseDeadlines, RunningCommand, STOP_SIGNALS},
    files::FileServer,
    procfs,
};

/// How often deadlines are checked.
const TICK: Duration = Duration::from_millis(25);
/// A warning on the same topic is logged at most this often.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// How long a command may take to exit at a handover, and after a failure of the mount.
const HANDOVER_GRACE: Duration = Duration::from_secs(30);
const FAILURE_GRACE: Duration = Duration::from_secs(1);
/// How long the agent may take to leave the cluster.
const AGENT_GRACE: Duration = Duration::from_secs(5);

/// The exclusive lease that this mount holds.
#[derive(Clone, Copy)]
struct ExclusiveLease {
    epoch: u64,
    /// When the last successful renewal was sent.
    renewal: BootTime,
    must_hand_over: bool,
}

struct Supervisor {
    options: Options,
    plan: Plan,
    report_sender: Sender<Report>,
    agent: AgentProcess,
    /// The file server and its mount points, once the cache is prepared.
    mount: Option<(FileServer, MountPoints)>,
    next_mount_check: Instant,
    command: Option<RunningCommand>,
    /// The children that this process had before it became a mount. They are not the command's.
    inherited_children: Vec<u32>,
    exclusive: Option<ExclusiveLease>,
    /// The epoch for which the copy is ready, and whether the database had tables then.
    readiness: Option<(u64, bool)>,
    is_announced: bool,
    standing: Standing,
    /// When each topic was last logged.
    warnings: HashMap<String, Instant>,
    /// Whether a signal has asked the command to exit.
    is_terminating: bool,
    /// The result of the mount, once it is decided. The command exits first.
    result: Option<Result<u8, Error>>,
}

/// Runs the checks that precede a mount, without changing anything on this host or in the cluster.
///
/// # Errors
/// The mount would not start.
pub async fn check(options: &Options) -> Result<(), Error> {
    let plan = Plan::new(options, StaleMounts::Keep)?;
    plan.cache.check()?;
    mount_points::check_privilege(&plan)?;
    link::check_cluster(&rq_client::Client::new(options.connection.clone())?).await
}

/// Mounts the database until the command exits, or without a command until SIGTERM or SIGINT. Returns the command's exit
/// code. Run this on the main thread, and exit soon afterwards.
///
/// # Errors
/// The mount cannot start or continue. The command has exited by then.
pub async fn run(options: Options) -> Result<u8, Error> {
    let mut signals = Vec::new();
    for number in FORWARDED.into_iter().chain([Signal::CHILD]) {
        signals.push((number, signal(SignalKind::from_raw(number.as_raw()))?));
    }
    let plan = Plan::new(&options, StaleMounts::Remove)?;
    let _cache_lock = plan.cache.lock()?;
    set_child_subreaper(Some(getpid())).map_err(io::Error::from)?;
    let (report_sender, mut reports) = mpsc::channel(256);
    let mut supervisor = Supervisor {
        inherited_children: procfs::children(),
        agent: AgentProcess::start(&plan.agent, report_sender.clone())?,
        options,
        plan,
        report_sender,
        mount: None,
        next_mount_check: Instant::now(),
        command: None,
        exclusive: None,
        readiness: None,
        is_announced: false,
        standing: Standing::default(),
        warnings: HashMap::new(),
        is_terminating: false,
        result: None,
    };
    loop {
        let next_signal = std::future::poll_fn(|context| {
            let mut ready = signals
                .iter_mut()
                .filter_map(|(it, stream)| stream.poll_recv(context).is_ready().then_some(*it));
            ready.next().map_or(Poll::Pending, Poll::Ready)
        });
        let handled = tokio::select! {
            biased;
            signal = next_signal => {
                supervisor.handle_signal(signal);
                Ok(())
            }
            Some(report) = reports.recv() => supervisor.handle_report(report),
            () = sleep(TICK) => Ok(()),
        };
        if let Err(error) = handled.and(supervisor.reconcile()) {
            supervisor.result.get_or_insert(Err(error));
        }
        if let Some(result) = supervisor.result.take_if(|_| supervisor.command.is_none()) {
            supervisor.shut_down(&mut reports).await;
            return result;
        }
    }
}

impl Supervisor {
    fn handle_signal(&mut self, signal: Signal) {
        let is_stop = STOP_SIGNALS.contains(&signal);
        match &self.command {
            _ if signal == Signal::CHILD => {}
            Some(command) => self.is_terminating |= command.forward(signal) && is_stop,
            None if is_stop => drop(self.result.get_or_insert(Ok(0))),
            None => {}
        }
    }

    fn handle_report(&mut self, report: Report) -> Result<(), Error> {
        match report {
            Report::Prepared { cluster, page_size } => {
                let (server, mount_points) =
                    mount_points::mount(&self.plan, page_size, &self.report_sender)?;
                self.plan.agent.cluster = Some(cluster);
                self.agent.attach(&server)?;
                self.mount = Some((server, mount_points));
                if self.options.exclusive.is_some() {
                    (self.options.inform)("Standby: waiting for the exclusive lease");
                }
            }
            Report::ReadLease(end) => {
                self.mount.iter().for_each(|(server, _)| server.extend_lease(end));
            }
            Report::Exclusive { epoch, sent, must_hand_over } => match &mut self.exclusive {
                // The cluster has given the lease away. Without an epoch, the response may be older than the grant.
                Some(lease) if lease.epoch < epoch => lease.renewal = Duration::ZERO,
                Some(lease) if lease.epoch > epoch => {}
                _ if epoch <= self.standing.ended_epoch => {}
                lease => *lease = Some(ExclusiveLease { epoch, renewal: sent, must_hand_over }),
            },
            Report::Ready { epoch, has_tables } => self.readiness = Some((epoch, has_tables)),
            Report::StandingRequest => self.agent.send(&self.standing),
            Report::Info(message) => (self.options.inform)(&message),
            Report::Warning { topic, message } => self.warn(topic, &message),
            Report::Alert(message) => {
                self.warn(message.clone(), &message);
                self.standing.alert = message;
            }
            Report::Fatal(error) => return Err(error),
        }
        Ok(())
    }

    fn warn(&mut self, topic: String, message: &str) {
        self.warnings.retain(|_, at| at.elapsed() < WARNING_INTERVAL);
        self.warnings.entry(topic).or_insert_with(|| {
            (self.options.warn)(message);
            Instant::now()
        });
    }

    /// Does whatever the state and the time require.
    fn reconcile(&mut self) -> Result<(), Error> {
        self.reap();
        self.enforce_lease();
        if let Some(command) = &mut self.command {
            if self.result.is_some() {
                command.stop_by(clock::now() + FAILURE_GRACE);
            }
            let others: Vec<u32> =
                self.inherited_children.iter().copied().chain([self.agent.id]).collect();
            if let Some(code) = command.poll(&others) {
                if !command.is_stopping() || self.is_terminating {
                    self.result.get_or_insert(Ok(code));
                }
                self.command = None;
                self.end_epoch();
            }
        }
        if self.result.is_some() {
            return Ok(());
        }
        self.keep_running()?;
        self.start_command()
    }

    /// Collects every child that has exited, orphans included, as the first process of a container must.
    fn reap(&mut self) {
        while let Ok(Some((process, status))) = wait(WaitOptions::NOHANG) {
            let process = process.as_raw_pid().unsigned_abs();
            self.agent.record_exit(process);
            self.command.iter_mut().for_each(|command| command.record_exit(process, status));
        }
    }

    fn lease_deadlines(&self) -> Option<LeaseDeadlines> {
        Some(LeaseDeadlines::new(self.exclusive?.renewal, self.options.exclusive?))
    }

    /// Stops the command before the exclusive lease ends, or for a handover.
    fn enforce_lease(&mut self) {
        let Some((lease, deadlines)) = self.exclusive.zip(self.lease_deadlines()) else { return };
        let is_expiring = match &mut self.command {
            Some(command) => {
                command.renew(deadlines);
                command.has_expired()
            }
            None => clock::now() >= deadlines.terminate,
        };
        if !is_expiring && !lease.must_hand_over {
            return;
        }
        let Some(command) = &mut self.command else { return self.end_epoch() };
        match (command.is_stopping(), is_expiring) {
            (true, _) => {}
            (false, true) => (self.options.warn)(
                "the exclusive lease could not be renewed, so the command is stopped",
            ),
            (false, false) => (self.options.inform)("Handing over: stopping the command"),
        }
        let end = deadlines.kill;
        command.stop_by(if is_expiring { end } else { clock::now() + HANDOVER_GRACE });
        if let Some((server, _)) = self.mount.as_ref().filter(|_| clock::now() >= end) {
            // A process cannot die while it waits for a commit.
            server.set_epoch(0);
        }
    }

    /// Gives up the exclusive lease. No process of the command is left.
    fn end_epoch(&mut self) {
        let Some(lease) = self.exclusive.take() else { return };
        self.mount.iter().for_each(|(server, _)| server.set_epoch(0));
        // A mount that exits must not compete again; it gives up the lease by leaving.
        if self.result.is_none() {
            self.standing.ended_epoch = lease.epoch;
            self.is_announced = false;
            (self.options.inform)("Standby: waiting for the exclusive lease");
        }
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
            self.warn("restart".to_owned(), message);
        }
        Ok(())
    }

    /// Announces the mount and starts the command, once its first read will succeed.
    fn start_command(&mut self) -> Result<(), Error> {
        let (Some((server, _)), Some((epoch, has_tables))) = (&self.mount, self.readiness) else {
            return Ok(());
        };
        let is_active =
            self.options.exclusive.is_none() || self.exclusive.is_some_and(|it| it.epoch == epoch);
        if self.is_announced || !is_active || !server.has_lease() {
            return Ok(());
        }
        self.is_announced = true;
        if self.options.exclusive.is_some() {
            server.set_epoch(epoch);
        }
        let path = self.plan.bind.as_ref().unwrap_or(&self.plan.agent.database);
        (self.options.inform)(&format!("Mounted {}", path.display()));
        if self.options.command.is_empty() {
            return Ok(());
        }
        if !has_tables {
            (self.options.warn)(
                "the database has no tables. If the application has data, stop it and load its file with rqctl load",
            );
        }
        let Options { command, run_as, inform, .. } = &self.options;
        self.command = Some(RunningCommand::start(
            command,
            run_as.as_deref(),
            self.lease_deadlines(),
            *inform,
        )?);
        Ok(())
    }

    /// Unmounts, and lets the agent leave the cluster.
    async fn shut_down(mut self, reports: &mut Receiver<Report>) {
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
            if matches!(report, Report::Warning { .. } | Report::Alert(_)) {
                drop(self.handle_report(report));
            }
        }
        self.agent.kill();
        if must_leave {
            link::leave(self.options.connection.clone(), self.plan.agent.mount).await;
        }
    }
}
