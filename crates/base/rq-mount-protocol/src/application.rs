//! The messages about an *application*: the command of the exclusive mounts, or of the hosts of one directory.

use prost::Message;

use crate::{Position, directory::ProjectReport};

/// The maximum number of floating addresses of an application.
pub const ADDRESSES_MAX: usize = 16;

/// What a host reports about its application with each renewal. Empty texts mean that nothing is wrong.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Condition {
    /// Why this host cannot run the application, although another host could.
    #[prost(string, tag = "1")]
    pub fault: String,
    /// Why the running application does not work.
    #[prost(string, tag = "2")]
    pub problem: String,
    /// Whether the command has yet to start, or to pass its first health check.
    #[prost(bool, tag = "3")]
    pub is_starting: bool,
    /// The failure because of which the host gave up [`Renewal::ended_epoch`](crate::Renewal::ended_epoch).
    #[prost(string, tag = "4")]
    pub last_failure: String,
    /// How the takeover command has failed.
    #[prost(string, tag = "5")]
    pub takeover_failure: String,
    /// The floating IP addresses that this host would give the application, separated by spaces. A repeated field could
    /// take many times its size in memory.
    #[prost(string, tag = "6")]
    pub addresses: String,
    /// Whether this host has just started, so that its addresses are the operator's latest choice.
    #[prost(bool, tag = "7")]
    pub is_new: bool,
    /// Whether this host wants the lease for one command, while the application is not running.
    #[prost(bool, tag = "8")]
    pub is_maintenance: bool,
    /// Present if this host runs the application as a Compose project.
    #[prost(message, optional, tag = "9")]
    pub project: Option<ProjectReport>,
}

/// What the leader tells a host about the application with each renewal.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Briefing {
    /// Why this host will not get the lease, and must exit.
    #[prost(string, optional, tag = "1")]
    pub refusal: Option<String>,
    /// Why no host runs the application now.
    #[prost(string, optional, tag = "2")]
    pub obstacle: Option<String>,
    /// Mistakes in the configuration of the hosts, each with its remedy.
    #[prost(string, repeated, tag = "3")]
    pub warnings: Vec<String>,
    /// The floating addresses that a host of the application may hold.
    #[prost(string, repeated, tag = "4")]
    pub addresses: Vec<String>,
    /// The host of the last run that has ended; empty if there was none.
    #[prost(string, tag = "5")]
    pub previous_host: String,
    /// Why that run ended.
    #[prost(string, tag = "6")]
    pub last_end: String,
}

/// Why a host leaves.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Departure {
    /// The failure of the command or the host; empty if there was none.
    #[prost(string, tag = "1")]
    pub failure: String,
    /// Whether a signal has asked the host to stop.
    #[prost(bool, tag = "2")]
    pub is_requested: bool,
}

/// The newest writes that a host has seen, from which the leader tells whether the cluster has gone back in time.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct KnownWrites {
    /// The ID of the cluster that committed the writes.
    #[prost(string, tag = "1")]
    pub cluster: String,
    /// The entry of the last write, or a later one.
    #[prost(message, required, tag = "2")]
    pub position: Position,
    /// The value of [`Leases::decision_ms`](crate::Leases::decision_ms) at that time.
    #[prost(int64, tag = "3")]
    pub decision_ms: i64,
    /// Whether the host has compared the data too, and found a difference.
    #[prost(bool, tag = "4")]
    pub are_missing: bool,
    /// The database file on the host that has the writes; empty if the host keeps no copy.
    #[prost(string, tag = "5")]
    pub path: String,
    /// The latest [`Leases::term_start_ms`](crate::Leases::term_start_ms) that a mount has seen with this copy.
    #[prost(int64, tag = "6")]
    pub term_start_ms: i64,
    /// The ID of the directory; 0 from a mount.
    #[prost(fixed64, tag = "7")]
    pub directory: u64,
    /// The highest serial number that the host has seen of that directory.
    #[prost(uint64, tag = "8")]
    pub serial: u64,
}

/// An operator's decision about an application. Repeating one has no further effect, except for a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
pub enum Control {
    /// Lets the application run.
    Start = 0,
    /// Stops the command, and keeps all hosts as standbys.
    Stop = 1,
    /// Stops reporting an application that has no hosts.
    Forget = 2,
    /// Lets the application run, even without writes that the cluster has lost.
    AcceptLoss = 3,
    /// Stops the command, and starts it again on the same host.
    Restart = 4,
}
