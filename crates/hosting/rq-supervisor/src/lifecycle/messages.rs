//! The inputs and outputs of a [`Lifecycle`](super::Lifecycle).

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{
    Error,
    clock::BootTime,
    command::{CommandExit, LeaseDeadlines},
};

/// The options that affect the transitions.
#[derive(Clone, Debug)]
pub(crate) struct Policy {
    /// The duration of the exclusive lease; `None` if the command needs none.
    pub(crate) lease: Option<Duration>,
    pub(crate) stop_timeout: Option<Duration>,
    pub(crate) restart_codes: Vec<u8>,
    pub(crate) needs_addresses: bool,
    /// Whether the process exits at the end of its first epoch.
    pub(crate) is_maintenance: bool,
}

/// The exclusive lease, as one renewal has confirmed it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Grant {
    pub(crate) epoch: u64,
    /// When the renewal was sent.
    pub(crate) sent: BootTime,
    pub(crate) instruction: Instruction,
}

/// What the leader wants of the holder's command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Instruction {
    Run,
    /// Stop in an orderly way.
    Stop,
    /// The data was replaced under the grant.
    Kill,
}

/// What has happened.
#[derive(Debug)]
pub(crate) enum Event {
    /// Only time has passed.
    Tick,
    Renewed(Grant),
    /// A renewal has reached the watchdog too late.
    LeaseExpired,
    FilesOpened,
    FilesClosed,
    /// The files can no longer be used, for this reason.
    FilesInvalid(String),
    AddressesHeld,
    AddressesFailed(String),
    /// No process of the command is left, and the stop command has run.
    CommandExited(CommandExit),
    /// A signal asks this host to stop. A running command has been sent the signal.
    StopSignal,
    /// The application does not work here, for this reason.
    Unhealthy(String),
    /// This process cannot continue.
    Failed(Error),
    /// The standby turns to a cluster whose epochs may be lower.
    ClusterReplaced,
}

/// What the supervisor must do.
#[derive(Debug)]
pub(crate) enum Effect {
    /// Adds or replaces the addresses, with a lifetime that ends no later than this.
    HoldAddresses {
        until: BootTime,
    },
    ReleaseAddresses,
    StartCommand(Option<LeaseDeadlines>),
    /// Replaces the watchdog's deadlines, if a command runs.
    RenewCommand(LeaseDeadlines),
    StopCommandBy(BootTime),
    Inform(String),
    Warn(String),
}

/// What a host must do to its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Nothing, because this host does not have the lease.
    Standby,
    /// Prepare the files of the epoch, and call [`Supervisor::files_opened`](crate::Supervisor::files_opened).
    Opening,
    /// Serve the files.
    Serving,
    /// Fail the waiting requests. The command was killed, but a process cannot die while it waits for a commit.
    Stuck,
    /// Close the files, and call [`Supervisor::files_closed`](crate::Supervisor::files_closed). No process is left.
    Closing {
        /// Whether there is time to replicate the last changes first.
        may_flush: bool,
    },
    /// Nothing, because the process is about to exit.
    Exited,
}
