//! The messages about an *application*: the command of the exclusive mounts, or of the hosts of one directory.

use prost::Message;

use crate::Position;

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
}

/// An operator's decision about an application. Repeating one has no further effect.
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
}
