//! A node's options. They are validated and complete: the caller supplies the defaults.

use std::{path::PathBuf, sync::Arc, time::Duration};

use rq_security::Users;
use rq_sqlite::{Budget, Settings};

use crate::{
    Error,
    base::{
        observe::slow_log::SlowLog,
        write_limits::{ExplicitLimits, OwnLimits, WriteLimits},
    },
};

/// A node's options.
#[derive(Clone)]
pub struct Options {
    /// The data directory; created if absent.
    pub directory: PathBuf,
    /// The node ID; `None` keeps the stored one, or else the internode address.
    pub node_id: Option<String>,
    /// The advertised internode address, `host:port`.
    pub raft_addr: String,
    /// The advertised URL of the HTTP API.
    pub api_url: String,
    /// The level of the HTTP API, as other nodes show it.
    pub api_version: String,
    /// Whether this node is a read replica: it follows and never votes (`-raft-non-voter`).
    pub replica: bool,
    /// Leadership moves to the healthy voter with the highest value (`-raft-leader-priority`).
    pub leader_priority: u64,
    /// How long a new node waits before it bootstraps a cluster alone. A leader contacts its members several times a
    /// second, so a member that has lost its disk learns of its cluster within this time.
    pub listen_before_founding: Duration,
    /// Users and their permissions; checked again where a forwarded request arrives.
    pub users: Arc<Users>,
    /// When unreachable members are removed.
    pub reap: Reap,
    /// How snapshots are sent.
    pub sending: Sending,
    /// Which statements are logged (`-log-slow`, `-query-log`).
    pub slow_log: SlowLog,
    /// How changes of rows are recorded.
    pub recording: Recording,
    /// Whether foreign keys are enforced by default (`-fk`).
    pub foreign_keys: bool,
    /// The maximum number of reader connections; `None` means unlimited (`-db-max-ro-conns`).
    pub readers_max: Option<usize>,
    /// What each statement of a write may use (`-limit-write-steps`, `-limit-write-pages`, `-limit-write-memory`).
    pub budget: Budget,
    /// Limits on queues, reads and results.
    pub limits: Limits,
    /// Limits on sessions and their transactions.
    pub transactions: TransactionLimits,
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
    /// Whether the node serves reads from an archive, and nothing else (`-follow-archive`).
    pub serves_archive: bool,
    /// The release to which a downgrade must remain possible (`-stay-compatible`).
    pub compatible_with: Option<crate::CompatibleRelease>,
}

/// When unreachable members are removed; zero is never.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reap {
    /// How long a voter, or a member awaiting promotion, may be unreachable (`-raft-reap-node-timeout`).
    pub voters_after: Duration,
    /// How long a read replica may be unreachable (`-raft-reap-read-only-node-timeout`).
    pub replicas_after: Duration,
}

/// Options for recording row changes.
#[derive(Clone, Copy, Debug)]
pub struct Recording {
    /// Record always, not only while there are subscribers (`-record-changes`).
    pub always: bool,
    /// The disk usage in bytes beyond which the oldest records are removed (`-limit-changes-bytes`).
    pub bytes_max: u64,
    /// Whether to keep undelivered changes beyond `bytes_max`, as long as they take less than the free disk space
    /// (`-cdc-config`).
    pub keeps_undelivered: bool,
    /// How long the history keeps a write; zero turns the history off and deletes it (`-history-keep`).
    pub history_keep: Duration,
    /// The maximum size of the history in bytes (`-limit-history-bytes`).
    pub history_bytes_max: u64,
}

impl Default for Recording {
    fn default() -> Self {
        Self {
            always: false,
            bytes_max: 256 << 20,
            keeps_undelivered: false,
            history_keep: Duration::ZERO,
            history_bytes_max: 1 << 30,
        }
    }
}

/// Options for sending snapshots.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sending {
    /// Whether pages are compressed (`-compress-snap-transport`).
    pub compress: bool,
    /// Bandwidth limit for all transfers together, in bytes per second; 0 means unlimited.
    pub bytes_per_second: u64,
}

/// Limits on queues, reads and results.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Maximum number of statements in a forwarded request, checked before any is decoded. The node that received the
    /// request applies the same limit.
    pub statements_max: usize,
    /// Maximum number of parameters in all statements of a forwarded request.
    pub parameters_max: usize,
    /// Maximum size of one write in bytes. Each node briefly holds several copies of it, also when it replays its log
    /// at startup.
    pub request_bytes_max: usize,
    /// Maximum rows in one result of a write. A larger result is replaced by an error, but the write still takes
    /// effect.
    pub result_rows_max: u64,
    /// Maximum bytes in one result of a write. A larger result is replaced by an error, but the write still takes
    /// effect.
    pub result_bytes_max: u64,
    /// Default timeout of a read; zero means unlimited.
    pub query_time_max: Duration,
    /// Bytes of memory that all reads of this process may hold together while they run.
    pub query_memory_max: u64,
    /// The memory of the machine or container in bytes, of which requests and results get shares.
    pub memory_bytes: u64,
    /// Which limits on writes are independent of the memory of the voters.
    pub explicit: ExplicitLimits,
    /// Maximum bytes of queued proposals. Further writes wait for `enqueue_timeout`, then fail.
    pub backlog_bytes_max: u64,
    /// How long a write may wait for capacity in the proposal queue (`-raft-apply-timeout`).
    pub enqueue_timeout: Duration,
    /// How long a write may wait behind a long one (`-limit-request-time`); `None` means no limit.
    pub write_wait_max: Option<Duration>,
    /// Free bytes of the data's file system below which writes are refused.
    pub free_bytes_min: u64,
    /// Bytes of the WAL's file beyond which the oldest reads are cancelled; at least 256 MiB are
    /// always kept of a file that is not in use. Writes wait once they have added this much during a checkpoint.
    pub wal_bytes_max: u64,
}

/// Limits on sessions and their interactive transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionLimits {
    /// A transaction that is idle for this long while other writes wait loses the write lock, and is revalidated when
    /// it continues (`-limit-lock-idle`).
    pub lock_idle: Duration,
    /// A transaction that holds the write lock for this long while other writes wait is aborted (`-limit-lock-hold`).
    pub lock_hold: Duration,
    /// A write or a transaction that waits for the write lock for this long fails (`-limit-lock-wait`).
    pub lock_wait: Duration,
    /// The maximum number of writes and transactions that wait for the write lock. Each occupies a request on some
    /// node, so this must be below `-limit-concurrent-requests`, or the holder's COMMIT could be rejected.
    pub lock_waiters: usize,
    /// A transaction that is idle for this long is aborted (`-limit-transaction-idle`). Whoever keeps the sessions
    /// enforces this.
    pub idle: Duration,
    /// The maximum number of sessions with state on this node (`-limit-sessions`). Whoever keeps the sessions enforces
    /// this.
    pub sessions: usize,
    /// The maximum number of snapshots kept for idle transactions (`-limit-read-snapshots`).
    pub snapshots: usize,
    /// The maximum size of the pages of one commit on a mount, in bytes (`-limit-mount-commit`).
    pub mount_commit_bytes: u64,
}

impl Default for TransactionLimits {
    fn default() -> Self {
        Self {
            lock_idle: Duration::from_secs(1),
            lock_hold: Duration::from_secs(10),
            lock_wait: Duration::from_secs(30),
            lock_waiters: 768,
            idle: Duration::from_secs(600),
            sessions: 20_000,
            snapshots: rq_sqlite::DEFAULT_SNAPSHOTS_MAX,
            mount_commit_bytes: 64 << 20,
        }
    }
}

/// When the state machine is made durable and the log purged.
#[derive(Clone, Copy, Debug)]
pub struct Snapshots {
    /// The number of new entries that triggers a snapshot (`-raft-snap`).
    pub entries: u64,
    /// The WAL size in bytes that triggers a snapshot; zero disables this (`-raft-snap-wal-size`).
    pub wal_bytes: u64,
    /// How often `entries` and `wal_bytes` are checked (`-raft-snap-int`).
    pub interval: Duration,
    /// Entries kept in the log before a snapshot, for followers that lag a little.
    pub trailing_entries: u64,
    /// Log size in bytes that triggers a snapshot regardless of `entries` and `interval`.
    pub log_bytes_max: u64,
}

/// Raft's timing, as the operator's flags state it. [`crate::replication::raft`] maps it on openraft's.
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
    /// The settings this node stamps its entries with while it is the leader.
    pub(crate) fn settings(&self) -> Settings {
        Settings { foreign_keys: self.foreign_keys, budget: self.budget }
    }

    /// The limits on writes, which are this node's own until a smaller voter is known.
    pub(crate) fn write_limits(&self) -> WriteLimits {
        let Limits { memory_bytes, request_bytes_max, parameters_max, explicit, .. } = self.limits;
        let mount_commit_bytes = self.transactions.mount_commit_bytes;
        WriteLimits::new(
            self.settings(),
            OwnLimits {
                memory_bytes,
                request_bytes_max,
                parameters_max,
                mount_commit_bytes,
                explicit,
            },
        )
    }

    /// How long a leader may take to respond. A leader that takes longer may have been replaced.
    pub(crate) fn leader_response_timeout(&self) -> Duration {
        self.timing.election_timeout.max(Duration::from_millis(500))
    }

    /// Rejects operations that need the node's own database, if the node is an archive follower.
    pub(crate) fn check_own_database(&self) -> Result<(), Error> {
        if self.serves_archive { Err(Error::ReadOnly) } else { Ok(()) }
    }
}
