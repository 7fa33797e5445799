//! Runs a command while this host holds the exclusive lease, for a mount or a directory.
//!
//! The owner passes in signals and renewals, calls [`Application::poll`] at each [`TICK`], and does to its file system
//! what the returned [`Phase`] requires.

mod health;
mod signals;
mod standing;

use std::{
    collections::HashMap,
    io,
    path::Path,
    time::{Duration, Instant},
};

use rq_mount_protocol::READ_LEASE;
use rustix::process::{Signal, WaitOptions, getpid, set_child_subreaper, wait};

use self::health::HealthCheck;
pub(crate) use self::{
    signals::Signals,
    standing::{LeaseUpdate, Standing},
};
use crate::{
    CommandOptions, Error,
    cache::Cache,
    clock::{self, BootTime},
    command::{LeaseDeadlines, RunningCommand, STOP_SIGNALS, STOP_TIMEOUT},
    procfs,
};

/// How often deadlines are checked.
pub(crate) const TICK: Duration = Duration::from_millis(25);
/// A warning on the same topic is logged at most this often.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// How long a command may take to exit after a failure of the mount.
const FAILURE_GRACE: Duration = Duration::from_secs(1);
/// How long after its deadline a killed command counts as stuck.
const KILL_TIME: Duration = Duration::from_millis(200);
/// How often the cache's disk is checked, and how long a failed write to it is reported.
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);
const FAULT_REPORT: Duration = Duration::from_secs(10);

/// What the owner of an [`Application`] must do.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The command may start, once the files of [`Application::epoch`] are ready.
    Idle,
    /// The command runs, or is being stopped.
    Running,
    /// The command was killed, but a process cannot die while it waits for a commit: the waiting requests must fail.
    Stuck,
    /// No process is left. The owner closes the files of the epoch, and calls [`Application::end_epoch`].
    Ended,
}

/// The command of one host, through all its epochs.
pub(crate) struct Application {
    options: CommandOptions,
    cache: Cache,
    /// The duration of the exclusive lease; `None` if the command needs none.
    lease_duration: Option<Duration>,
    lease: Option<LeaseUpdate>,
    command: Option<RunningCommand>,
    health: Option<HealthCheck>,
    /// When the command is killed, once the epoch is ending.
    deadline: Option<BootTime>,
    /// The children that this process had before it became a supervisor. They are not the command's.
    inherited_children: Vec<u32>,
    standing: Standing,
    next_disk_check: Instant,
    /// When each topic was last logged.
    warnings: HashMap<String, Instant>,
    /// The result of this process, once it is decided. The command exits first.
    result: Option<Result<u8, Error>>,
}

impl Application {
    pub(crate) fn new(
        options: CommandOptions,
        lease_duration: Option<Duration>,
        cache: Cache,
    ) -> io::Result<Self> {
        set_child_subreaper(Some(getpid()))?;
        Ok(Self {
            options,
            cache,
            lease_duration,
            lease: None,
            command: None,
            health: None,
            deadline: None,
            inherited_children: procfs::children(),
            standing: Standing::default(),
            next_disk_check: Instant::now(),
            warnings: HashMap::new(),
            result: None,
        })
    }

    pub(crate) fn inform(&self, message: &str) {
        (self.options.inform)(message);
    }

    pub(crate) fn announce_standby(&self) {
        self.inform("Standby: waiting for the exclusive lease");
    }

    pub(crate) fn warn(&mut self, topic: &str, message: &str) {
        self.warnings.retain(|_, at| at.elapsed() < WARNING_INTERVAL);
        self.warnings.entry(topic.to_owned()).or_insert_with(|| {
            (self.options.warn)(message);
            Instant::now()
        });
    }

    /// Logs a problem that the cluster's status must show too.
    pub(crate) fn alert(&mut self, message: String) {
        self.warn(&message, &message);
        self.standing.alert = message;
    }

    /// Reports a failed write to the cache, so that a healthy standby takes over.
    pub(crate) fn report_fault(&mut self, message: String) {
        self.warn("fault", &message);
        self.standing.fault = self.cache.fault().unwrap_or(message);
        self.next_disk_check = Instant::now() + FAULT_REPORT;
    }

    pub(crate) fn standing(&self) -> Standing {
        let problem = match &self.health {
            _ if self.deadline.is_some() => self.standing.last_failure.clone(),
            health => health.as_ref().map(|it| it.problem.clone()).unwrap_or_default(),
        };
        let is_starting =
            self.command.is_none() || self.health.as_ref().is_some_and(|it| !it.has_passed_once());
        Standing { problem, is_starting, ..self.standing.clone() }
    }

    /// The epoch of the exclusive lease, if this host holds it.
    pub(crate) fn epoch(&self) -> Option<u64> {
        self.lease.map(|lease| lease.epoch)
    }

    pub(crate) fn handle_signal(&mut self, signal: Signal) {
        let is_stop = STOP_SIGNALS.contains(&signal);
        match &self.command {
            _ if signal == Signal::CHILD => {}
            Some(command) => self.standing.is_terminating |= command.forward(signal) && is_stop,
            None if is_stop => {
                self.standing.is_terminating = true;
                self.result.get_or_insert(Ok(0));
            }
            None => {}
        }
    }

    pub(crate) fn record_renewal(&mut self, update: LeaseUpdate) {
        match &mut self.lease {
            // The cluster has given the lease away. Without an epoch, the response may be older than the grant.
            Some(lease) if lease.epoch < update.epoch => lease.sent = BootTime::ZERO,
            Some(lease) if lease.epoch > update.epoch || lease.sent.is_zero() => {}
            _ if update.epoch <= self.standing.ended_epoch => {}
            lease => *lease = Some(update),
        }
        if self.lease.is_some_and(|lease| lease.is_revoked) {
            self.abandon("the cluster was restored");
        }
    }

    /// Kills the command at once, because its files are no longer valid. This host stays a standby.
    pub(crate) fn abandon(&mut self, failure: &str) {
        if let Some(lease) = &mut self.lease {
            lease.sent = BootTime::ZERO;
            self.stop_by(clock::now(), failure);
        }
    }

    /// Stops the command, and ends this process with an error.
    pub(crate) fn fail(&mut self, error: Error) {
        self.result.get_or_insert(Err(error));
    }

    pub(crate) fn is_exiting(&self) -> bool {
        self.result.is_some()
    }

    /// Collects every child that has exited, orphans included, as the first process of a container must.
    pub(crate) fn reap(&mut self, mut record_exit: impl FnMut(u32)) {
        while let Ok(Some((process, status))) = wait(WaitOptions::NOHANG) {
            let process = process.as_raw_pid().unsigned_abs();
            record_exit(process);
            self.command.iter_mut().for_each(|command| command.record_exit(process, status));
            self.health.iter_mut().for_each(|health| health.record_exit(process, status));
        }
    }

    /// Starts the command. See [`RunningCommand::start`] for the directory.
    pub(crate) fn start(&mut self, directory: Option<&Path>) -> io::Result<()> {
        assert!(self.command.is_none(), "one command runs at a time");
        assert_eq!(
            self.lease.is_some(),
            self.lease_duration.is_some(),
            "an exclusive command has its lease"
        );
        self.command =
            Some(RunningCommand::start(&self.options, self.lease_deadlines(), directory)?);
        self.health = HealthCheck::new(&self.options);
        Ok(())
    }

    /// Does whatever the state and the time require. `helper` is a child of this process that is not the command's.
    pub(crate) fn poll(&mut self, helper: Option<u32>) -> Phase {
        if self.lease_duration.is_some() && self.next_disk_check <= Instant::now() {
            self.next_disk_check = Instant::now() + DISK_CHECK_INTERVAL;
            self.standing.fault = self.cache.fault().unwrap_or_default();
        }
        self.enforce_lease();
        self.check_health();
        if self.result.is_some() {
            self.stop_by(clock::now() + FAILURE_GRACE, "");
        }
        if let Some(command) = &self.command {
            let others: Vec<u32> = self.inherited_children.iter().copied().chain(helper).collect();
            let Some(code) = command.poll(&others) else {
                let is_stuck = self.deadline.is_some_and(|at| clock::now() >= at + KILL_TIME);
                return if is_stuck { Phase::Stuck } else { Phase::Running };
            };
            if self.deadline.is_none() || self.standing.is_terminating {
                self.result.get_or_insert(Ok(code));
            }
            (self.command, self.health) = (None, None);
        }
        if self.deadline.is_some() || self.result.is_some() { Phase::Ended } else { Phase::Idle }
    }

    /// Gives up the lease. Returns the result if this process must exit, which then gives up the lease by leaving.
    pub(crate) fn end_epoch(&mut self) -> Option<Result<u8, Error>> {
        assert!(self.command.is_none(), "no command outlives its epoch");
        self.deadline = None;
        let lease = self.lease.take();
        let Some(result) = self.result.take() else {
            self.standing.ended_epoch = lease?.epoch;
            self.announce_standby();
            return None;
        };
        self.standing.is_final = true;
        self.standing.last_failure = match &result {
            Ok(code) if *code == 0 || self.standing.is_terminating => String::new(),
            Ok(code) => format!("the command exited with code {code}"),
            Err(error) => error.message.clone(),
        };
        Some(result)
    }

    /// Prepares for a cluster whose epochs may be lower.
    pub(crate) fn forget_epochs(&mut self) {
        assert!(self.lease.is_none(), "the last epoch has ended");
        self.standing.ended_epoch = 0;
    }

    /// Whether the lease has certainly not ended.
    pub(crate) fn has_lease(&self) -> bool {
        self.lease_deadlines().is_some_and(|it| clock::now() < it.kill)
    }

    fn lease_deadlines(&self) -> Option<LeaseDeadlines> {
        let (lease, duration) = self.lease.zip(self.lease_duration)?;
        Some(LeaseDeadlines::new(
            lease.sent,
            if lease.sent.is_zero() { Duration::ZERO } else { duration },
        ))
    }

    /// Stops the command before the exclusive lease ends, or for a handover.
    fn enforce_lease(&mut self) {
        let Some((lease, deadlines)) = self.lease.zip(self.lease_deadlines()) else { return };
        let is_expiring = match &mut self.command {
            Some(command) => {
                command.renew(deadlines);
                command.has_expired()
            }
            None => clock::now() >= deadlines.terminate,
        };
        if is_expiring {
            self.stop_by(
                deadlines.kill.max(clock::now()),
                "the exclusive lease could not be renewed",
            );
        } else if lease.must_hand_over && self.deadline.is_none() {
            self.inform("Handing over: stopping the command");
            self.stop_by(clock::now() + self.stop_timeout(), "");
        } else if self.standing.is_terminating
            && self.options.stop_timeout.is_some()
            && self.deadline.is_none()
        {
            // The watchdog has got the signal, and enforces the same deadline.
            self.standing.last_failure.clear();
            self.deadline = Some(clock::now() + self.stop_timeout());
        }
    }

    fn check_health(&mut self) {
        self.health.take_if(|_| self.deadline.is_some() || self.standing.is_terminating);
        let Some(health) = &mut self.health else { return };
        health.poll();
        if self.lease.is_some_and(|lease| clock::now() > lease.sent + READ_LEASE) {
            health.excuse();
        }
        if health.has_given_up() {
            let failure = health.problem.clone();
            self.stop_by(clock::now() + self.stop_timeout(), &failure);
        }
    }

    fn stop_timeout(&self) -> Duration {
        self.options.stop_timeout.unwrap_or(STOP_TIMEOUT)
    }

    /// Begins to end the epoch, or moves the deadline earlier. The first call names the failure, if there is one.
    fn stop_by(&mut self, deadline: BootTime, failure: &str) {
        let is_first = self.deadline.is_none();
        self.deadline = Some(self.deadline.map_or(deadline, |it| it.min(deadline)));
        self.command.iter_mut().for_each(|command| command.stop_by(deadline));
        if is_first {
            failure.clone_into(&mut self.standing.last_failure);
            if !failure.is_empty() && self.command.is_some() {
                (self.options.warn)(&format!("{failure}, so the command is stopped"));
            }
        }
    }
}
