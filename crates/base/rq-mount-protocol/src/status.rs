//! The applications in the leader's `/status`, for the node that reports them and the tools that read them.

use std::fmt;

use prost::Message;
use serde::{Deserialize, Serialize};

/// An application, as the leader sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ApplicationStatus {
    /// The name of the directory; empty for the application of the exclusive mounts.
    pub name: String,
    /// Whether the application runs.
    pub state: ApplicationState,
    /// Why the application does not work, if a host or the leader knows.
    pub cause: String,
    /// The name of the host that holds the lease.
    pub active: Option<String>,
    /// The random ID of that host, in hexadecimal.
    pub active_id: Option<String>,
    /// The names of the hosts that can take over.
    pub standbys: Vec<String>,
    /// The other hosts that report a fault, each with its fault.
    pub faults: Vec<(String, String)>,
    /// The time of the last grant, in milliseconds since 1970.
    pub last_takeover_ms: Option<i64>,
    /// The floating IP addresses.
    pub addresses: Vec<String>,
    /// The Compose projects that must run on the same host, because shared networks connect them with this application.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub companions: Vec<String>,
    /// Problems that do not stop the application, each with its remedy.
    pub warnings: Vec<(String, String)>,
    /// The time of the last takeover that no operator had requested, in milliseconds since 1970.
    pub last_failover_ms: Option<i64>,
    /// Why the lease last ended; empty after the first start.
    pub reason: String,
    /// The writes about which the operator must decide before the next start.
    pub missing_writes: Option<MissingWrites>,
    /// The space that the directory uses.
    pub used_bytes: Option<u64>,
    /// The size limit of the directory.
    pub limit_bytes: Option<u64>,
}

/// Whether an application runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ApplicationState {
    /// The command runs, and its host reports no trouble.
    Running,
    /// The command is about to start, or has yet to pass its first health check.
    Starting,
    /// The command has been asked to exit.
    Stopping,
    /// The command runs, but fails its health check or cannot commit.
    Failing,
    /// The command keeps exiting.
    Restarting,
    /// No host runs the command, after a failure.
    Down,
    /// The cluster lacks writes, and the operator must decide.
    Waiting,
    /// A restore of the directory has stopped the command.
    Restoring,
    /// The last host has stopped in an orderly way, or no host has appeared yet.
    Stopped,
    /// The operator has stopped the application.
    Disabled,
    /// The operator does not expect the application to run.
    Forgotten,
    /// A later release has reported a state that this one does not know.
    #[default]
    #[serde(other)]
    Unknown,
}

/// The name of the state, as in JSON.
impl fmt::Display for ApplicationState {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(formatter)
    }
}

/// Acknowledged writes that the cluster may lack. The leader stores this message in its registry.
#[derive(Clone, PartialEq, Eq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct MissingWrites {
    /// The host that has seen the writes; empty for the archive.
    #[prost(string, tag = "1")]
    pub host: String,
    /// The path of the host's copy, or the URL of the archive; empty if the host keeps no copy.
    #[prost(string, tag = "2")]
    pub source: String,
    /// The archive's restore point.
    #[prost(uint64, optional, tag = "3")]
    pub txid: Option<u64>,
    /// The log index that the writes reach.
    #[prost(uint64, tag = "4")]
    pub index: u64,
    /// If the writes are from a cluster that is not known to precede this one, when their term began. Their index then
    /// says nothing about their age.
    #[prost(int64, optional, tag = "5")]
    pub unrelated_since_ms: Option<i64>,
}
