//! How a node is to be run. Checked and complete: defaults are the caller's business.

use std::{path::PathBuf, sync::Arc, time::Duration};

use rq_security::Users;
use rq_sqlite::{Budget, Settings};

use crate::Error;

/// How a node is to be run.
#[derive(Clone)]
pub struct Options {
    /// The data directory; created if absent.
    pub directory: PathBuf,
    /// The operator's name for this node; `None` keeps the stored one, or else the internode address.
    pub node_id: Option<String>,
    /// The advertised internode address, `host:port`.
    pub raft_addr: String,
    /// The advertised URL of the HTTP API.
    pub api_url: String,
    /// The level of the HTTP API, as other nodes show it.
    pub api_version: String,
    /// Whether this node is a read replica: it follows and never votes (`-raft-non-voter`).
    pub replica: bool,
    /// How long a new node that is to found a cluster alone waits whether members of another one call it by its name:
    /// then it has lost its disk. They call several times a second.
    pub listen_before_founding: Duration,
    /// Who may do what; checked again where a forwarded request arrives.
    pub users: Arc<Users>,
    /// When silent members are removed.
    pub reap: Reap,
    /// How the database is sent to members that need all of it.
    pub sending: Sending,
    /// Log statements that take longer than this; zero logs none (`-log-slow`).
    pub slow_statement: Duration,
    /// How changes of rows are recorded.
    pub recording: Recording,
    /// Whether foreign keys are enforced by default (`-fk`).
    pub foreign_keys: bool,
    /// The most reader connections; `None` is without limit (`-db-max-ro-conns`).
    pub readers_max: Option<usize>,
    /// What each written statement may use (`-limit-write-steps`, `-limit-write-pages`, `-limit-write-memory`).
    pub budget: Budget,
    /// The bounds of what a node keeps waiting, reads and answers.
    pub limits: Limits,
    /// When the state machine is made durable and the log purged.
    pub snapshots: Snapshots,
    /// The log's segments and cache; its execution and salts are the environment's.
    pub log: rq_storage::LogOptions,
    /// Raft's timing.
    pub timing: Timing,
    /// VACUUM at this interval; zero is never (`-auto-vacuum-int`).
    pub auto_vacuum_interval: Duration,
    /// Refresh statistics at this interval; zero is never (`-auto-optimize-int`).
    pub auto_optimize_interval: Duration,
    /// Compare the database with those of the voters at this interval; zero is never (`-check-interval`). Needs threads.
    pub check_interval: Duration,
    /// Whether it serves reads from an archive, and nothing else (`-follow-archive`).
    pub serves_archive: bool,
}

/// When silent members are removed; zero is never.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reap {
    /// Members that vote or are to vote (`-raft-reap-node-timeout`).
    pub voters_after: Duration,
    /// Read replicas (`-raft-reap-read-only-node-timeout`).
    pub replicas_after: Duration,
}

/// How changes of rows are recorded for those who follow them.
#[derive(Clone, Copy, Debug)]
pub struct Recording {
    /// Always, not only while somebody follows (`-record-changes`).
    pub always: bool,
    /// Bytes on disk beyond which the oldest are removed (`-limit-changes-bytes`).
    pub bytes_max: u64,
    /// Keep what was not delivered beyond that, as long as it takes less than the disk has free (`-cdc-config`).
    pub keeps_undelivered: bool,
}

impl Default for Recording {
    fn default() -> Self {
        Self { always: false, bytes_max: 256 << 20, keeps_undelivered: false }
    }
}

/// How the database is sent to members that need all of it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sending {
    /// Whether pages are compressed (`-compress-snap-transport`).
    pub compress: bool,
    /// Bytes a second that all such transfers together may send; 0 is without limit.
    pub bytes_per_second: u64,
}

/// The bounds of what a node keeps waiting, reads and answers.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Statements of a request that another node passes on; more is refused before any is read. Clients meet the
    /// same limit where they send it.
    pub statements_max: usize,
    /// Parameters of all statements of such a request; more is refused likewise.
    pub parameters_max: usize,
    /// Bytes of one write; more is refused. Each node holds several copies of it for a moment, also when it applies its
    /// log at a start.
    pub request_bytes_max: usize,
    /// Rows of one result of a write; more replaces the answer, never the effect.
    pub result_rows_max: u64,
    /// Bytes of one result of a write; more replaces the answer, never the effect.
    pub result_bytes_max: u64,
    /// Time of a read that names none itself; zero is without limit.
    pub query_time_max: Duration,
    /// Bytes of memory that all reads of this process may hold together while they run.
    pub query_memory_max: u64,
    /// Bytes of proposals that may wait; more waits for `enqueue_timeout`, then fails.
    pub backlog_bytes_max: u64,
    /// How long a write may wait for room in the queue of proposals (`-raft-apply-timeout`).
    pub enqueue_timeout: Duration,
    /// Free bytes of the data's file system below which writes are refused.
    pub free_bytes_min: u64,
    /// Bytes of the WAL's file beyond which the oldest reads are cancelled; at least 256 MiB are
    /// always kept of a file that is not in use. Writes wait once they have added this much during a checkpoint.
    pub wal_bytes_max: u64,
}

/// When the state machine is made durable and the log purged.
#[derive(Clone, Copy, Debug)]
pub struct Snapshots {
    /// Entries since the last snapshot (`-raft-snap`).
    pub entries: u64,
    /// Bytes of the WAL; zero is off (`-raft-snap-wal-size`).
    pub wal_bytes: u64,
    /// How often both are looked at (`-raft-snap-int`).
    pub interval: Duration,
    /// Entries kept behind a snapshot, for followers that lag a little.
    pub trailing_entries: u64,
    /// Bytes of the log beyond which entries and interval do not matter.
    pub log_bytes_max: u64,
}

/// Raft's timing, as the operator's flags state it. [`crate::raft`] maps it on openraft's.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// `-raft-heartbeat-timeout`.
    pub heartbeat_timeout: Duration,
    /// `-raft-election-timeout`.
    pub election_timeout: Duration,
    /// `-raft-leader-lease-timeout`.
    pub lease_timeout: Duration,
    /// `-raft-commit-timeout`.
    pub commit_timeout: Duration,
}

impl Options {
    /// The settings this node stamps its entries with while it leads.
    pub(crate) fn settings(&self) -> Settings {
        Settings { foreign_keys: self.foreign_keys, budget: self.budget }
    }

    /// How long a leader may take to answer, or be silent. One that needs longer may no longer lead.
    pub(crate) fn leader_answer_timeout(&self) -> Duration {
        self.timing.election_timeout.max(Duration::from_millis(500))
    }

    /// Refuses what needs a database of the node's own, if the node serves an archive.
    pub(crate) fn check_own_database(&self) -> Result<(), Error> {
        if self.serves_archive { Err(Error::ReadOnly) } else { Ok(()) }
    }
}
