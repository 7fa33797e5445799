//! Connects the [`Lifecycle`] to the clock, the processes and the network interfaces.
//!
//! The host passes in signals and renewals, calls [`Supervisor::poll`] at each [`TICK`], and does to its files what the
//! returned [`Phase`] requires.

mod admission;
mod health;
mod signals;
mod standing;
mod takeover;

use std::{
    collections::{HashMap, VecDeque},
    fs, io,
    path::PathBuf,
    time::{Duration, Instant},
};

use rq_mount_protocol::READ_LEASE;
use rustix::process::{Signal, getpid, set_child_subreaper};

use self::{
    admission::Admission, health::HealthCheck, standing::LeaderView, takeover::TakeoverCommand,
};
pub use self::{
    signals::Signals,
    standing::{LeaseUpdate, Standing},
};
use crate::{
    CommandOptions, Error,
    address::{self, FloatingAddresses},
    cache::CacheDirectory,
    clock,
    command::{
        CommandExit, LeaseDeadlines, RunningCommand, STOP_SIGNALS, collect_child, pending_stop,
    },
    lifecycle::{Effect, Event, Lifecycle, Phase, Policy},
    procfs,
};

/// How often deadlines are checked.
pub const TICK: Duration = Duration::from_millis(25);
/// A warning on the same topic is logged at most this often.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// How often the cache's disk and the interfaces are checked, and how long another fault is reported.
const FAULT_CHECK_INTERVAL: Duration = Duration::from_secs(1);
const FAULT_REPORT: Duration = Duration::from_secs(10);
/// How often a standby looks for the processes of containers that the engine has yet to remove.
const FENCE_INTERVAL: Duration = Duration::from_millis(200);

/// Supervises the command of one host, through all its epochs.
pub struct Supervisor {
    options: CommandOptions,
    cache: CacheDirectory,
    /// The mount point of a replicated directory, whose FUSE connection is aborted when the lease ends.
    directory: Option<PathBuf>,
    lifecycle: Lifecycle,
    admission: Admission,
    addresses: FloatingAddresses,
    command: Option<RunningCommand>,
    health: Option<HealthCheck>,
    takeover: Option<TakeoverCommand>,
    /// The children that this process had before it became a supervisor. They are not the command's.
    inherited_children: Vec<u32>,
    /// What the leader said in the last renewal.
    view: LeaderView,
    alert: Option<String>,
    /// Why another host should run the application.
    fault: Option<String>,
    next_fault_check: Instant,
    next_fence_check: Instant,
    /// When each topic was last logged.
    warnings: HashMap<String, Instant>,
}

impl Supervisor {
    /// Makes this process a supervisor. `lease` is `None` if the command needs none, and `directory` is the mount point
    /// of a replicated directory. The caller has locked the cache.
    pub fn new(
        options: CommandOptions,
        lease: Option<Duration>,
        cache: CacheDirectory,
        directory: Option<PathBuf>,
    ) -> io::Result<Self> {
        set_child_subreaper(Some(getpid()))?;
        // A record from before a power cut must not make the stop command run on a standby.
        drop(fs::remove_file(pending_stop::record_path(&cache.0)));
        let policy = Policy {
            lease,
            stop_timeout: options.stop_timeout,
            restart_codes: options.restart_codes.clone(),
            needs_addresses: !options.addresses.is_empty(),
            is_maintenance: options.is_maintenance,
        };
        Ok(Self {
            lifecycle: Lifecycle::new(policy, clock::now()),
            admission: Admission::new(&options),
            addresses: FloatingAddresses::new(options.addresses.clone()),
            options,
            cache,
            directory,
            command: None,
            health: None,
            takeover: None,
            inherited_children: procfs::children(),
            view: LeaderView::default(),
            alert: None,
            fault: None,
            next_fault_check: Instant::now(),
            next_fence_check: Instant::now(),
            warnings: HashMap::new(),
        })
    }

    /// Logs a line about normal operation.
    pub fn inform(&self, message: &str) {
        (self.options.inform)(message);
    }

    /// Logs that this host waits for the lease.
    pub fn announce_standby(&self) {
        if !self.options.is_maintenance && !self.is_exiting() {
            self.inform("Standby: waiting for the exclusive lease");
        }
    }

    /// Logs a problem, unless one with this topic was logged recently.
    pub fn warn(&mut self, topic: &str, message: &str) {
        self.warnings.retain(|_, at| at.elapsed() < WARNING_INTERVAL);
        self.warnings.entry(topic.to_owned()).or_insert_with(|| {
            (self.options.warn)(message);
            Instant::now()
        });
    }

    /// Logs a problem that the cluster's status must show too.
    pub fn alert(&mut self, message: String) {
        self.warn(&message, &message);
        self.alert = Some(message);
    }

    /// Reports a failure that another host would not have, so that a healthy standby takes over.
    pub fn report_fault(&mut self, message: String) {
        self.warn("fault", &message);
        self.fault = self.cache.fault().or(Some(message));
        self.next_fault_check = Instant::now() + FAULT_REPORT;
    }

    /// What the next renewal must report.
    pub fn standing(&self) -> Standing {
        let Self { lifecycle, health, .. } = self;
        let ending = lifecycle.failure.clone().filter(|_| lifecycle.is_ending());
        Standing {
            ended_epoch: lifecycle.ended_epoch,
            alert: self.alert.clone(),
            problem: ending.or_else(|| health.as_ref()?.problem.clone()),
            is_final: lifecycle.phase() == Phase::Exited,
            is_admitted: self.admission.is_complete(),
            fault: self.fault.clone().or_else(|| lifecycle.start_fault()),
            last_failure: lifecycle.failure.clone(),
            takeover_failure: self.takeover.as_ref().and_then(|takeover| takeover.problem.clone()),
            addresses: self.options.addresses.clone(),
            is_starting: self.command.is_none()
                || health.as_ref().is_some_and(|check| !check.has_passed_once()),
            is_new: self.admission.is_recent(),
            is_maintenance: self.options.is_maintenance,
            is_terminating: lifecycle.is_terminating,
        }
    }

    /// The epoch of the exclusive lease, until this host releases it.
    pub fn epoch(&self) -> Option<u64> {
        self.lifecycle.epoch()
    }

    /// Whether the lease had certainly not ended at the last event or poll.
    pub fn has_lease(&self) -> bool {
        self.lifecycle.has_lease()
    }

    /// Whether this host is giving up its lease, although no signal has asked it to stop.
    pub fn is_handing_over(&self) -> bool {
        self.lifecycle.is_ending() && !self.lifecycle.is_terminating
    }

    /// Whether this process exits once its files are closed.
    pub fn is_exiting(&self) -> bool {
        self.lifecycle.result.is_some()
    }

    /// Forwards a signal to the command, and stops this host if the signal asks for that.
    pub fn handle_signal(&mut self, signal: Signal) {
        if signal != Signal::CHILD
            && self.command.as_ref().is_none_or(|command| command.forward(signal))
            && STOP_SIGNALS.contains(&signal)
        {
            self.handle(Event::StopSignal);
        }
    }

    /// Acts on the response to a renewal.
    pub fn record_renewal(&mut self, update: LeaseUpdate) {
        if let Err(error) = self.admission.advance(&self.options, &update) {
            return self.fail(error);
        }
        let former = std::mem::replace(&mut self.view, *update.view.unwrap_or_default());
        if let Some(obstacle) =
            self.view.obstacle.as_ref().filter(|_| self.view.obstacle != former.obstacle)
        {
            self.inform(&format!("Waiting: {obstacle}"));
        }
        for warning in
            self.view.warnings.iter().filter(|warning| !former.warnings.contains(warning))
        {
            (self.options.warn)(warning);
        }
        // A response without a grant proves nothing, because it may be older than the grant.
        if let Some(grant) = update.grant {
            self.handle(Event::Renewed(grant));
        }
    }

    /// Stops the command in an orderly way, and releases the lease. This host stays a standby.
    pub fn give_way(&mut self, cause: String) {
        self.handle(Event::Unhealthy(cause));
    }

    /// Kills the command at once, because its files are no longer valid. This host stays a standby.
    pub fn abandon(&mut self, cause: &str) {
        self.handle(Event::FilesInvalid(cause.to_owned()));
    }

    /// Stops the command, and ends this process with an error.
    pub fn fail(&mut self, error: Error) {
        self.handle(Event::Failed(error));
    }

    /// Ends [`Phase::Opening`], which starts the command.
    pub fn files_opened(&mut self) {
        self.takeover = TakeoverCommand::new(&self.options, &self.view);
        self.handle(Event::FilesOpened);
    }

    /// Ends [`Phase::Closing`], which releases the lease. Returns the result if this process must leave and exit.
    pub fn files_closed(&mut self) -> Option<Result<u8, Error>> {
        assert!(self.command.is_none(), "no command outlives its epoch");
        self.handle(Event::FilesClosed);
        self.announce_standby();
        self.lifecycle.result.clone()
    }

    /// Prepares a standby for a cluster whose epochs may be lower.
    pub fn forget_epochs(&mut self) {
        self.handle(Event::ClusterReplaced);
    }

    /// Collects every child that has exited, orphans included, as the first process of a container must.
    pub fn reap(&mut self, mut record_exit: impl FnMut(u32)) {
        while let Some((process, status)) = collect_child() {
            record_exit(process);
            self.command.iter_mut().for_each(|command| command.record_exit(process, status));
            let checks = self.health.iter_mut().flat_map(|health| &mut health.job);
            for job in checks.chain(self.takeover.iter_mut().flat_map(|takeover| &mut takeover.job))
            {
                job.record_exit(process, status);
            }
        }
    }

    /// Does whatever the state and the time require. `helper` is a child of this process that is not the command's.
    pub fn poll(&mut self, helper: Option<u32>) -> Phase {
        self.handle(Event::Tick);
        let others: Vec<u32> = self.inherited_children.iter().copied().chain(helper).collect();
        if let Some(exit) = self.command.as_mut().and_then(|command| command.poll(&others)) {
            (self.command, self.health) = (None, None);
            let was_running = self.lifecycle.is_running();
            self.handle(Event::CommandExited(exit));
            if was_running
                && self.is_exiting()
                && exit.code == 0
                && self.options.stop_command.is_some()
            {
                (self.options.warn)(
                    "the command exited with code 0, so the stop command was run. If the command only starts a container or \
                     a service, make it stay in the foreground",
                );
            }
        }
        self.check_faults();
        self.check_fence();
        if self.lifecycle.is_running() {
            self.poll_jobs();
        } else if self.lifecycle.has_unkillable_process() {
            let message = "a process of the command has survived SIGKILL, so no other host takes over; check for a \
                           hung disk or network file system, or reboot this host";
            self.warn("unkillable", message);
        }
        self.lifecycle.phase()
    }

    /// An engine that was hung may still start a container after the epoch has ended.
    fn check_fence(&mut self) {
        if let Some(fence) = &self.options.fence
            && self.command.is_none()
            && self.next_fence_check <= Instant::now()
        {
            fence.kill();
            self.next_fence_check = Instant::now() + FENCE_INTERVAL;
        }
    }

    fn check_faults(&mut self) {
        if Instant::now() < self.next_fault_check || !self.admission.is_complete() {
            return;
        }
        self.next_fault_check = Instant::now() + FAULT_CHECK_INTERVAL;
        let fault = self.cache.fault().or_else(|| address::fault(&self.options.addresses));
        if let Some(message) = fault.as_ref().filter(|_| fault != self.fault) {
            (self.options.warn)(message);
        }
        self.fault = fault;
    }

    fn poll_jobs(&mut self) {
        if let Some(problem) = self.takeover.as_mut().and_then(TakeoverCommand::poll) {
            self.warn("takeover", &problem);
        }
        let Some(health) = &mut self.health else { return };
        if !self.lifecycle.is_renewed_within(READ_LEASE) {
            health.excuse();
        }
        if let Some(problem) = health.poll() {
            self.give_way(problem);
        }
    }

    /// Passes an event to the state machine, and then the results of its effects.
    fn handle(&mut self, event: Event) {
        let mut events = VecDeque::from([event]);
        if self.command.as_mut().is_some_and(RunningCommand::has_expired) {
            events.push_front(Event::LeaseExpired);
        }
        while let Some(event) = events.pop_front() {
            for effect in self.lifecycle.handle(clock::now(), event) {
                self.carry_out(effect, &mut events);
            }
        }
        if self.lifecycle.is_ending() || self.lifecycle.is_terminating {
            (self.health, self.takeover) = (None, None);
        }
    }

    fn carry_out(&mut self, effect: Effect, results: &mut VecDeque<Event>) {
        match effect {
            Effect::HoldAddresses { until } => match self.addresses.hold(until) {
                Ok(is_held) => results.extend(is_held.then_some(Event::AddressesHeld)),
                Err(error) => {
                    self.report_fault(error.message.clone());
                    results.push_back(Event::AddressesFailed(error.message));
                }
            },
            Effect::ReleaseAddresses => {
                if let Err(error) = self.addresses.release() {
                    self.report_fault(format!(
                        "cannot remove an address, which has expired instead: {error}"
                    ));
                }
            }
            Effect::StartCommand(lease) => {
                if let Err(error) = self.start_command(lease) {
                    let exit = CommandExit { code: 126, has_left_processes: false };
                    results.extend([Event::Failed(error.into()), Event::CommandExited(exit)]);
                }
            }
            Effect::RenewCommand(lease) => {
                self.command.iter().for_each(|command| command.renew(lease));
            }
            Effect::StopCommandBy(deadline) => {
                self.command.iter_mut().for_each(|command| command.stop_by(deadline));
            }
            Effect::Inform(message) => self.inform(&message),
            Effect::Warn(message) => (self.options.warn)(&message),
        }
    }

    fn start_command(&mut self, lease: Option<LeaseDeadlines>) -> io::Result<()> {
        assert!(self.command.is_none(), "one command runs at a time");
        self.command = Some(RunningCommand::start(
            &self.options,
            lease,
            self.directory.as_deref(),
            &self.cache.0,
        )?);
        self.health = HealthCheck::new(&self.options);
        Ok(())
    }
}
