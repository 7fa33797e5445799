//! The life of an application on one host, as a state machine without I/O or a clock.
//!
//! ```text
//!          grant          files open        addresses held        stop           no process left
//! Standby ──────▶ Opening ─────────▶ Starting ──────────▶ Running ────▶ Stopping ──────▶ Closing ──▶ Exited
//!    ▲                                   ▲── --restart-on ───┘                              │
//!    └──────────────────────────── files closed: the lease is released ─────────────────────┘
//! ```
//!
//! A state without a process goes directly to `Closing` when the epoch must end.
//!
//! # Invariants
//! 1. **The application and its addresses end before the lease does.** Each [`Effect`] that starts or prolongs either
//!    carries a deadline, which the watchdog or the kernel enforces. The lease is released only after both are gone.
//! 2. **A host that does not run the application does not keep the lease.** Every state between two runs has a deadline,
//!    and a host that misses one says why. Only a process that survives SIGKILL keeps `Stopping` from ending.
//!
//! `search` checks both under random orders of events.

mod messages;
#[cfg(test)]
mod search;

use std::time::Duration;

pub use self::messages::Phase;
pub(crate) use self::messages::{Effect, Event, Grant, Instruction, Policy};
use crate::{
    Error, ErrorKind,
    clock::BootTime,
    command::{CommandExit, LeaseDeadlines, STOP_TIMEOUT},
};

/// How long a host may take from a grant to the start of the command. The time doubles after each miss, so that a large
/// directory on a slow network starts eventually.
const START_TIMEOUT: Duration = Duration::from_secs(20);
const START_TIMEOUT_MAX: Duration = Duration::from_secs(640);
/// How long a host that could not start is the last resort.
const START_FAULT_TIME: Duration = Duration::from_secs(30);
/// How long a command may take to exit after a failure of its host.
const FAILURE_GRACE: Duration = Duration::from_secs(1);
/// How long after its deadline a killed command counts as stuck.
const KILL_TIME: Duration = Duration::from_millis(200);
/// How long a killed process may remain before that is logged.
const UNKILLABLE_TIME: Duration = Duration::from_secs(10);
/// How long the last changes of an epoch may take to be replicated.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(30);
/// A command is restarted in place after at most this many short runs in a row.
const SHORT_RUNS_MAX: u32 = 5;
const SHORT_RUN: Duration = Duration::from_secs(10);
/// The kernel removes an expired address up to a second late.
const ADDRESS_MARGIN: Duration = Duration::from_millis(1250);
const NOT_RENEWED: &str = "the exclusive lease could not be renewed";
const DAEMONIZED: &str = "the command exited and left processes in the background, which were stopped. Make the \
    application stay in the foreground";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Another host has the lease, or none does.
    Standby,
    /// The files are being prepared.
    Opening {
        since: BootTime,
    },
    /// The files are ready, and the addresses are being added.
    Starting {
        since: BootTime,
        short_runs: u32,
    },
    Running {
        since: BootTime,
        short_runs: u32,
    },
    /// The command has been asked to exit, and is killed at the deadline.
    Stopping {
        deadline: BootTime,
    },
    /// The files are flushed until the deadline, and closed.
    Closing {
        deadline: BootTime,
    },
    /// The process is about to leave the cluster.
    Exited,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lease {
    /// This host is a standby, or its command needs no lease.
    Absent,
    /// The last successful renewal was sent at `sent`.
    Held { epoch: u64, sent: BootTime, duration: Duration },
    /// The grant may no longer be used, but has not been released yet.
    Void { epoch: u64 },
}

/// See the module documentation.
#[derive(Debug)]
pub(crate) struct Lifecycle {
    policy: Policy,
    state: State,
    lease: Lease,
    /// The time of the last event.
    now: BootTime,
    /// Whether an address may be on an interface.
    has_addresses: bool,
    start_timeout: Duration,
    /// The last epoch that this host has released.
    pub(crate) ended_epoch: Option<u64>,
    /// The failure that ends this epoch, or has ended the last one.
    pub(crate) failure: Option<String>,
    /// Until when a failed start is reported, and its cause.
    start_fault: Option<(BootTime, String)>,
    /// Whether a signal has asked this host to stop.
    pub(crate) is_terminating: bool,
    /// The result of this process, once it is decided. The epoch ends first.
    pub(crate) result: Option<Result<u8, Error>>,
    effects: Vec<Effect>,
}

impl Lifecycle {
    pub(crate) fn new(policy: Policy, now: BootTime) -> Self {
        Self {
            state: if policy.lease.is_some() {
                State::Standby
            } else {
                State::Opening { since: now }
            },
            policy,
            lease: Lease::Absent,
            now,
            has_addresses: false,
            start_timeout: START_TIMEOUT,
            ended_epoch: None,
            failure: None,
            start_fault: None,
            is_terminating: false,
            result: None,
            effects: Vec::new(),
        }
    }

    /// Applies an event. The caller carries out the effects in order, before it sends another renewal.
    pub(crate) fn handle(&mut self, now: BootTime, event: Event) -> Vec<Effect> {
        self.now = now;
        // The end of the lease comes first, because it causes exits and I/O errors that must not take the blame.
        self.enforce_deadlines();
        match (event, self.state) {
            (_, State::Exited) | (Event::Tick, _) => {}
            (Event::Renewed(grant), _) => self.renew(grant),
            (Event::LeaseExpired, _) => self.expire(),
            (Event::FilesOpened, State::Opening { since }) => self.prepare_start(since, 0),
            (Event::AddressesHeld, State::Starting { short_runs, .. }) => self.start(short_runs),
            (Event::AddressesFailed(cause), State::Starting { .. }) => self.give_up_start(cause),
            (Event::CommandExited(exit), _) => self.finish_command(exit),
            (Event::FilesClosed, State::Closing { .. }) => self.release(),
            (Event::StopSignal, _) => self.terminate(),
            (Event::Unhealthy(cause), _) => self.stop_by(self.orderly_deadline(), Some(cause)),
            (Event::FilesInvalid(cause), _) => self.void_lease(cause),
            (Event::Failed(error), _) => self.exit_with(Err(error)),
            (Event::ClusterReplaced, State::Standby) => self.ended_epoch = None,
            // The epoch has begun to end since these were caused.
            (Event::FilesOpened | Event::AddressesHeld | Event::AddressesFailed(_), _) => {}
            (event @ (Event::FilesClosed | Event::ClusterReplaced), state) => {
                unreachable!("{event:?} in the state {state:?}")
            }
        }
        std::mem::take(&mut self.effects)
    }

    /// What the host must do to its files.
    pub(crate) fn phase(&self) -> Phase {
        match self.state {
            State::Standby => Phase::Standby,
            State::Opening { .. } => Phase::Opening,
            State::Stopping { deadline } if self.now >= deadline + KILL_TIME => Phase::Stuck,
            State::Starting { .. } | State::Running { .. } | State::Stopping { .. } => {
                Phase::Serving
            }
            State::Closing { deadline } => {
                Phase::Closing { may_flush: self.has_lease() && self.now < deadline }
            }
            State::Exited => Phase::Exited,
        }
    }

    pub(crate) fn epoch(&self) -> Option<u64> {
        match self.lease {
            Lease::Absent => None,
            Lease::Held { epoch, .. } | Lease::Void { epoch } => Some(epoch),
        }
    }

    /// Whether the lease has certainly not ended.
    pub(crate) fn has_lease(&self) -> bool {
        self.lease_deadlines().is_some_and(|deadlines| self.now < deadlines.kill)
    }

    /// Whether a renewal that was sent within this time has succeeded.
    pub(crate) fn is_renewed_within(&self, time: Duration) -> bool {
        matches!(self.lease, Lease::Held { sent, .. } if self.now <= sent + time)
    }

    /// Whether the command runs, and has not been asked to exit.
    pub(crate) fn is_running(&self) -> bool {
        matches!(self.state, State::Running { .. }) && !self.is_terminating
    }

    pub(crate) fn is_ending(&self) -> bool {
        matches!(self.state, State::Stopping { .. } | State::Closing { .. })
    }

    /// Whether a process is left long after it was killed, and after the stop command's time.
    pub(crate) fn has_unkillable_process(&self) -> bool {
        let time = self.policy.stop_timeout.unwrap_or(STOP_TIMEOUT) + UNKILLABLE_TIME;
        matches!(self.state, State::Stopping { deadline } if self.now >= deadline + time)
    }

    /// Why this standby has recently failed to start the command.
    pub(crate) fn start_fault(&self) -> Option<String> {
        let (end, cause) = self.start_fault.as_ref()?;
        (self.now < *end).then(|| cause.clone())
    }

    fn lease_deadlines(&self) -> Option<LeaseDeadlines> {
        let Lease::Held { sent, duration, .. } = self.lease else { return None };
        Some(LeaseDeadlines::new(sent, duration))
    }

    fn orderly_deadline(&self) -> BootTime {
        self.now + self.policy.stop_timeout.unwrap_or(STOP_TIMEOUT)
    }

    fn enforce_deadlines(&mut self) {
        let Some(deadlines) = self.lease_deadlines() else { return };
        if self.now >= deadlines.terminate {
            self.expire();
        }
        if self.now >= deadlines.kill {
            self.release_addresses();
        }
        if let State::Opening { since } | State::Starting { since, .. } = self.state
            && self.now >= since + self.start_timeout
        {
            let timeout = self.start_timeout;
            self.start_timeout = START_TIMEOUT_MAX.min(timeout * 2);
            self.give_up_start(format!(
                "the takeover did not finish within {timeout:?}; check the connections from this host to the nodes"
            ));
        }
    }

    fn renew(&mut self, Grant { epoch, sent, instruction }: Grant) {
        let Some(duration) = self.policy.lease else { return };
        match self.lease {
            Lease::Absent if self.state == State::Standby && Some(epoch) > self.ended_epoch => {
                self.state = State::Opening { since: self.now };
            }
            Lease::Held { epoch: held, sent: last, .. } if held == epoch && last <= sent => {}
            // The cluster has ended the grant, and has made another since.
            Lease::Held { epoch: held, .. } if held < epoch => {
                return self.void_lease(NOT_RENEWED.to_owned());
            }
            _ => return,
        }
        self.lease = Lease::Held { epoch, sent, duration };
        self.effects.push(Effect::RenewCommand(LeaseDeadlines::new(sent, duration)));
        match instruction {
            Instruction::Kill => {
                self.void_lease("the application's data was restored or removed".to_owned());
            }
            Instruction::Stop if !self.is_ending() => {
                self.effects.push(Effect::Inform("Handing over: stopping the command".to_owned()));
                self.stop_by(self.orderly_deadline(), None);
            }
            Instruction::Stop | Instruction::Run => {}
        }
        if self.has_addresses || matches!(self.state, State::Starting { .. }) {
            self.hold_addresses();
        }
    }

    fn hold_addresses(&mut self) {
        let Lease::Held { sent, duration, .. } = self.lease else { return };
        let until = (sent + duration).saturating_sub(ADDRESS_MARGIN);
        // The kernel counts a lifetime in whole seconds.
        if self.now + Duration::from_secs(1) <= until {
            self.has_addresses = true;
            self.effects.push(Effect::HoldAddresses { until });
        }
    }

    fn release_addresses(&mut self) {
        if std::mem::take(&mut self.has_addresses) {
            self.effects.push(Effect::ReleaseAddresses);
        }
    }

    fn prepare_start(&mut self, since: BootTime, short_runs: u32) {
        if self.policy.needs_addresses {
            self.state = State::Starting { since, short_runs };
            self.hold_addresses();
        } else {
            self.start(short_runs);
        }
    }

    fn start(&mut self, short_runs: u32) {
        assert_eq!(
            self.has_lease(),
            self.policy.lease.is_some(),
            "an exclusive command has its lease"
        );
        self.state = State::Running { since: self.now, short_runs };
        (self.start_timeout, self.start_fault) = (START_TIMEOUT, None);
        self.effects.push(Effect::StartCommand(self.lease_deadlines()));
    }

    fn give_up_start(&mut self, cause: String) {
        self.start_fault = Some((self.now + START_FAULT_TIME, cause.clone()));
        self.stop_by(self.now, Some(cause));
    }

    fn finish_command(&mut self, CommandExit { code, has_left_processes }: CommandExit) {
        match self.state {
            State::Running { .. } | State::Stopping { .. } if self.is_terminating => {
                self.failure = None;
                self.result.get_or_insert(Ok(code));
            }
            State::Running { since, short_runs } if self.policy.restart_codes.contains(&code) => {
                let short_runs = if self.now < since + SHORT_RUN { short_runs + 1 } else { 0 };
                if short_runs <= SHORT_RUNS_MAX {
                    self.effects.push(Effect::Inform(format!(
                        "Restarting the command, which exited with code {code}"
                    )));
                    return self.prepare_start(self.now, short_runs);
                }
                self.record_failure(format!(
                    "the command keeps exiting with code {code} of --restart-on"
                ));
            }
            State::Running { .. } => {
                self.result = Some(Ok(code));
                self.failure = (code != 0).then(|| format!("the command exited with code {code}"));
                if code == 0 && has_left_processes {
                    self.record_failure(DAEMONIZED.to_owned());
                }
            }
            State::Stopping { .. } => {}
            state => unreachable!("no command runs in the state {state:?}"),
        }
        self.close();
    }

    fn record_failure(&mut self, cause: String) {
        self.effects.push(Effect::Warn(cause.clone()));
        self.failure = Some(cause);
    }

    fn terminate(&mut self) {
        self.is_terminating = true;
        match self.state {
            // The watchdog has got the signal, and enforces the same deadline.
            State::Running { .. } if self.policy.stop_timeout.is_some() => {
                self.failure = None;
                self.state = State::Stopping { deadline: self.orderly_deadline() };
            }
            State::Running { .. } | State::Stopping { .. } => {}
            _ if self.policy.is_maintenance => {
                self.exit_with(Err(Error::new(
                    ErrorKind::Local,
                    "a signal ended the wait for the directory",
                )));
            }
            _ => self.exit_with(Ok(0)),
        }
    }

    fn exit_with(&mut self, result: Result<u8, Error>) {
        self.result.get_or_insert(result);
        if self.state == State::Standby {
            self.failure = None;
            self.close();
        }
        self.stop_by(self.now + FAILURE_GRACE, None);
    }

    fn expire(&mut self) {
        if let Some(deadlines) = self.lease_deadlines() {
            self.stop_by(deadlines.kill.max(self.now), Some(NOT_RENEWED.to_owned()));
        }
    }

    /// Kills the command at once, and forbids further writes.
    fn void_lease(&mut self, cause: String) {
        if let Lease::Held { epoch, .. } = self.lease {
            self.lease = Lease::Void { epoch };
            self.effects
                .push(Effect::RenewCommand(LeaseDeadlines { terminate: self.now, kill: self.now }));
            self.stop_by(self.now, Some(cause));
            self.release_addresses();
        }
    }

    /// Begins to end the epoch, or moves the deadline earlier. Only the first call names the failure.
    fn stop_by(&mut self, deadline: BootTime, failure: Option<String>) {
        match self.state {
            State::Opening { .. } | State::Starting { .. } => {
                self.effects.extend(
                    failure.iter().map(|cause| {
                        Effect::Warn(format!("this host gives up the lease: {cause}"))
                    }),
                );
                self.failure = failure;
                return self.close();
            }
            State::Running { .. } => {
                self.effects.extend(
                    failure
                        .iter()
                        .map(|cause| Effect::Warn(format!("{cause}, so the command is stopped"))),
                );
                self.failure = failure;
            }
            State::Stopping { deadline: current } if deadline < current => {}
            _ => return,
        }
        self.state = State::Stopping { deadline };
        self.effects.push(Effect::StopCommandBy(deadline));
    }

    fn close(&mut self) {
        self.release_addresses();
        self.state = State::Closing { deadline: self.now + FLUSH_TIMEOUT };
    }

    /// Gives up the lease: with the next renewal, or by leaving the cluster.
    fn release(&mut self) {
        assert!(!self.has_addresses, "no address outlives its epoch");
        if self.policy.is_maintenance && self.result.is_none() {
            let cause = self
                .failure
                .as_deref()
                .unwrap_or("an operator has stopped or restored the application");
            self.result = Some(Err(Error::new(
                ErrorKind::Local,
                format!("the command did not finish: {cause}"),
            )));
        }
        if let Some(Err(error)) = &self.result {
            self.failure = Some(error.message.clone());
        }
        if self.result.is_some() {
            self.state = State::Exited;
        } else {
            (self.state, self.ended_epoch) = (State::Standby, self.epoch());
        }
        self.lease = Lease::Absent;
    }
}
