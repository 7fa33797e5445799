//! The section `store` of `/status`.

use jiff::Timestamp;
use rq_api::disk::DiskStatus;
use serde::{Deserialize, Serialize};

use crate::Impairment;

/// Raft and the database. Durations are in Go's format.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StoreDetails {
    /// The node's problems, with their kinds.
    pub impairment_details: Option<Vec<Impairment>>,
    /// Whether the node can apply writes, and what takes the space of its disk.
    pub disk: DiskStatus,
    /// The leadership priority, unless it is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader_priority: Option<u64>,
    /// The path of the database that the last repair replaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaced_database: Option<String>,
    /// The last entry that may have changed the database.
    pub last_change_index: Option<u64>,
    /// When the last entry was applied; the year 1 before the first.
    pub fsm_update_time: Option<Timestamp>,
    /// The snapshots that the node sends or receives.
    pub transfers: Vec<Transfer>,
    /// The value of `-raft-heartbeat-timeout`.
    pub heartbeat_timeout: Option<String>,
    /// The value of `-raft-election-timeout`.
    pub election_timeout: Option<String>,
    /// The value of `-raft-reap-node-timeout`.
    pub reap_timeout: Option<String>,
    /// The value of `-raft-reap-read-only-node-timeout`.
    pub reap_read_only_timeout: Option<String>,
    /// The value of `-auto-vacuum-int`.
    pub auto_vacuum: Schedule,
    /// The value of `-auto-optimize-int`.
    pub auto_optimize: Schedule,
    /// Whether the node has `-cdc-config`.
    pub cdc: ChangeCapture,
    /// The database.
    pub sqlite3: SqliteDetails,
}

/// The transfer of a snapshot.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Transfer {
    /// The internode address of the receiver; `None` if it is this node.
    pub to: Option<String>,
    /// The applied index of the snapshot.
    pub index: u64,
    /// The round, from 1.
    pub round: u64,
    /// The number of pages in the database.
    pub page_count: u64,
    /// The pages of the running round that were compared.
    pub pages_compared: u64,
    /// The pages that were sent or received in all rounds.
    pub pages_sent: u64,
    /// The bytes that were sent; 0 at the receiver.
    pub bytes_sent: u64,
    /// Whether the snapshot has arrived, and is being installed.
    pub installing: bool,
}

/// The schedule of a maintenance task.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Schedule {
    /// The time between two runs, if the task runs at all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval: Option<String>,
}

/// The configuration of change data capture.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ChangeCapture {
    /// Whether the node delivers changes to a webhook.
    pub enabled: Option<bool>,
}

/// The database.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SqliteDetails {
    /// The pages of the database.
    pub mem_stats: PageCounts,
}

/// The pages of a database.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PageCounts {
    /// The size of a page; 0 if the node could not read it.
    pub page_size: u64,
    /// The number of free pages.
    pub freelist_count: u64,
}
