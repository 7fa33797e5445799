//! The sections of `/status` about how a node was started.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The process.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ProcessDetails {
    /// When the process started, by RFC 3339.
    pub start_time: Option<String>,
}

/// The flags that the tools copy or review.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Setup {
    /// Whether the node has `-encrypt-to`.
    pub encrypt_to: Option<bool>,
    /// Whether the node has `-identity`.
    pub identity: Option<bool>,
    /// Whether the node has `-restore-from`.
    pub restore_from: Option<bool>,
    /// The flags with which the node would form a cluster again, unless it discovers its peers.
    pub forming: Option<Forming>,
    /// The value of `-stay-compatible`.
    pub stay_compatible: Option<String>,
    /// The settings that remove nothing, because their retention is ambiguous.
    pub retention_problems: Vec<String>,
    /// The values of the flags that a migration can reach, by their names without `-limit-`.
    pub limits: Option<Map<String, Value>>,
    /// The names of the limits that a voter with less memory lowers.
    pub adaptive_limits: Vec<String>,
    /// The memory from which the node derives its limits.
    pub memory_bytes: Option<u64>,
    /// The value of `TZ`, if the machine has no such time zone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unknown_zone: Option<String>,
}

/// The flags with which a node forms a cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Forming {
    /// The addresses of `-join`.
    pub join: Vec<String>,
    /// The value of `-bootstrap-expect`, or 0.
    pub bootstrap_expect: usize,
}

/// The cluster's time zone, as one node sees it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LocalTime {
    /// The recorded zone.
    pub zone: String,
    /// Whether the node's machine has the same offsets in the coming year.
    pub matches_machine: bool,
    /// Whether SQL uses the zone.
    pub is_used: bool,
}

/// The extensions of SQLite.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ExtensionDetails {
    /// The calls in the schema that may give each node another value.
    pub unlisted_calls: Vec<UnlistedCall>,
    /// The functions that the operator has declared deterministic.
    pub deterministic_functions: BTreeSet<String>,
}

/// The call of an extension's function that is not declared deterministic.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnlistedCall {
    /// The object of the schema that has the call.
    pub object: String,
    /// The name of the function.
    pub function: String,
}
