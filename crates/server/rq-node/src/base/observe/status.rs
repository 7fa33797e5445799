//! The status a node reports about itself. Gathering it never waits for the database or for another node.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use rq_api::disk::{ApplyState, DiskUser};

/// A member of the cluster, as the membership entry names it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The member's node ID (`-node-id`).
    pub id: String,
    /// The member's internode address, `host:port`.
    pub raft_addr: String,
    /// The URL of the member's HTTP API, `http://host:port` or `https://…`.
    pub api_url: String,
    /// Whether the member votes.
    pub voter: bool,
}

/// A node's current Raft role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The leader.
    Leader,
    /// A follower or a read replica.
    Follower,
    /// The node is running for leader.
    Candidate,
    /// The node's Raft has stopped.
    Shutdown,
}

/// Why a node waits.
#[derive(Clone, Debug, Default)]
pub(crate) struct Explanation {
    /// The whole text, including the remedy.
    pub(crate) text: String,
    /// The decision with which the operator can end the wait.
    pub(crate) remedy: Option<String>,
}

impl Explanation {
    pub(crate) fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), remedy: None }
    }

    pub(crate) fn with_remedy(cause: &str, remedy: String) -> Self {
        Self { text: format!("{cause}. {remedy}"), remedy: Some(remedy) }
    }
}

/// A condition that prevents an open node from serving some requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Impairment {
    /// Free space is below the floor; writes are refused.
    DiskFull {
        /// The free disk space, in bytes.
        free: u64,
        /// The configured minimum of free space, in bytes.
        floor: u64,
    },
    /// This leader refuses writes, because no majority of the voters is above the floor.
    MajorityFull {
        /// The ID of a voter that is below its floor.
        node: String,
        /// That voter's free disk space, in bytes.
        free: u64,
        /// That voter's minimum of free space, in bytes.
        floor: u64,
    },
    /// The log is waiting for disk space for its next segment.
    LogWaitsForSpace,
    /// The disk has not completed a write to the log for several election timeouts.
    LogHangs,
    /// The state machine could not apply an entry and tries again.
    ApplyStalled {
        /// The index of the affected entry.
        index: u64,
        /// Why the entry could not be applied.
        reason: String,
        /// The end of `reason`, if that names a decision for the operator.
        remedy: Option<String>,
    },
    /// An entry takes long to be applied; later ones wait for it.
    SlowEntry {
        /// The index of the affected entry.
        index: u64,
        /// How long the entry has been running, in seconds.
        seconds: u64,
        /// The running statement, without its values.
        statement: Option<String>,
        /// Who sent the statement. Only the node that received the statement knows that.
        client: Option<String>,
    },
    /// A call of an interactive transaction occupies the leader's writer for long; other writes wait for it.
    SlowTransaction {
        /// The transaction's ID.
        id: u64,
        /// How long the call has been running, in seconds.
        seconds: u64,
        /// The call's statement, without its values.
        statement: Option<String>,
        /// Who sent the statement.
        client: String,
    },
    /// Requests arrive faster than the node can run them.
    Overloaded {
        /// The number of requests that wait for admission.
        waiting: usize,
        /// How long the oldest has waited, in seconds.
        seconds: u64,
    },
    /// The log exceeds its limit and cannot be purged, because no entries are being applied (another impairment says
    /// why). It grows until the disk is full.
    LogGrows {
        /// The log's size in bytes.
        bytes: u64,
        /// The log's limit (`-limit-log-bytes`).
        max: u64,
    },
    /// The database differs from those of other voters.
    Diverged {
        /// The entry after which the databases were compared.
        index: u64,
        /// Whether a majority of voters agrees on another checksum. If so, this database is being repaired.
        is_outvoted: bool,
    },
    /// The database file is damaged. Requests that avoid the damaged pages still succeed.
    Damaged {
        /// The evidence.
        reason: String,
    },
    /// An entry was skipped because SQLite reported corruption, or on a single node, whose disk may be at fault.
    PossibleDamage {
        /// The index of the affected entry.
        index: u64,
        /// How the entry failed.
        reason: String,
    },
    /// The WAL is beyond `-limit-wal-bytes` while another process, whose reads cannot be cancelled, has the database open.
    WalHeld {
        /// A message with the size, the process and the remedy.
        sentence: String,
    },
    /// The members run different versions of SQLite, and this node waits for a copy of the database or for an upgrade.
    Upgrading {
        /// What the node waits for, and the remedy if the operator is needed.
        sentence: String,
        /// Whether this node is the leader, so that all writes wait too.
        blocks_writes: bool,
        /// The end of `sentence`, if that names a decision for the operator.
        remedy: Option<String>,
    },
    /// The node is empty, and creates no cluster because a member of an existing one has data.
    AwaitsCluster {
        /// Which member has the data, and what the operator can do.
        sentence: String,
    },
    /// The node was removed from its cluster and gets no more data.
    Removed {
        /// When the node learned of its removal, in milliseconds since 1970.
        at_ms: i64,
    },
    /// The nodes have different settings, so the behaviour of SQL depends on which is the leader.
    SettingsDiffer {
        /// The settings of this node and the leader's.
        sentence: String,
    },
    /// The node must no longer participate in its cluster. It can rejoin with an empty data directory.
    Excluded {
        /// Why the node was excluded.
        reason: String,
    },
    /// The node has stopped permanently; the process must be restarted.
    Stopped {
        /// The failure that stopped the node.
        reason: String,
    },
}

/// The status of a node at one moment.
#[derive(Clone, Debug)]
pub struct Status {
    /// This node's ID.
    pub node_id: String,
    /// The node's own entry in the membership.
    pub member: Member,
    /// Every member, sorted by id.
    pub members: Vec<Member>,
    /// The leader, if known.
    pub leader: Option<Member>,
    /// The node's role.
    pub role: Role,
    /// See [`crate::Node::is_ready`].
    pub ready: bool,
    /// See [`crate::Node::is_operational`].
    pub operational: bool,
    /// The node's current impairments; empty if the node is healthy.
    pub impairments: Vec<Impairment>,
    /// Snapshots being sent to other members, and one being received.
    pub transfers: Vec<TransferStatus>,
    /// The status of Raft and the log.
    pub raft: RaftStatus,
    /// The status of the database.
    pub database: DatabaseStatus,
    /// The data directory.
    pub directory: PathBuf,
    /// Free bytes on the data directory's file system, as of the last check.
    pub free_bytes: Option<u64>,
    /// Whether the node can apply writes.
    pub apply_state: ApplyState,
    /// Below the limit of free space, the largest users of the disk.
    pub disk_users: Vec<DiskUser>,
    /// The disk space that backups, loads and snapshots in progress take.
    pub temporary_bytes: u64,
    /// On the leader: the voters that do not catch up, by node ID, each with a log index that is overdue there.
    pub lagging_voters: BTreeMap<String, u64>,
    /// On the leader: the other members that have responded to it since its election, by node ID.
    pub followers: BTreeMap<String, FollowerStatus>,
    /// Why this node has lately failed to receive a snapshot.
    pub snapshot_error: Option<String>,
    /// The database that the last repair replaced, until the operator removes the file.
    pub replaced_database: Option<PathBuf>,
    /// The node's Raft and maintenance settings.
    pub settings: SettingsStatus,
}

/// A snapshot transfer in progress.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransferStatus {
    /// The internode address of the receiver; `None` if it is this node.
    pub to: Option<String>,
    /// The applied index of the snapshot when it was offered, or when the current round began.
    pub index: u64,
    /// The round, from 1.
    pub round: u64,
    /// The number of pages in the database.
    pub page_count: u64,
    /// Pages of the running round that were compared.
    pub pages_compared: u64,
    /// Pages sent, or received, in all rounds.
    pub pages_sent: u64,
    /// Bytes sent; 0 at the receiver.
    pub bytes_sent: u64,
    /// Whether the snapshot has arrived completely and is being installed.
    pub installing: bool,
}

/// The Raft part of the status.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RaftStatus {
    /// The current term.
    pub term: u64,
    /// The last entry in the log.
    pub last_log_index: u64,
    /// The last log entry's term.
    pub last_log_term: u64,
    /// The last entry known to be committed.
    pub commit_index: u64,
    /// The last entry applied.
    pub applied_index: u64,
    /// The last applied entry's term.
    pub applied_term: u64,
    /// When the last applied entry was applied, in milliseconds since 1970; 0 before the first.
    pub applied_at_ms: i64,
    /// The index up to which the state machine is durable: the newest snapshot.
    pub snapshot_index: u64,
    /// The newest snapshot's term.
    pub snapshot_term: u64,
    /// The first entry still in the log.
    pub first_log_index: u64,
    /// Bytes of the log on disk.
    pub log_bytes: u64,
    /// Segments of the log on disk.
    pub log_segments: u64,
    /// The number of members other than this node.
    pub peers: u64,
    /// The entry that holds the membership in force.
    pub membership_index: u64,
    /// Whether this node votes.
    pub voter: bool,
    /// Time since the last contact with the leader; `None` for never, zero on the leader.
    pub last_contact: Option<Duration>,
    /// This data directory's Raft ID.
    pub raft_id: u64,
}

/// What the leader knows about another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerStatus {
    /// The time since the member's last response.
    pub last_contact: Duration,
    /// The last entry that the member's log is known to have.
    pub matched_index: u64,
}

/// The database part of the status.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DatabaseStatus {
    /// The path of the database file.
    pub path: PathBuf,
    /// The size of the database file, in bytes.
    pub file_bytes: u64,
    /// The size of the WAL file, in bytes.
    pub wal_bytes: u64,
    /// When the file was last modified, in milliseconds since 1970.
    pub modified_at_ms: i64,
    /// SQLite's version.
    pub sqlite_version: String,
    /// SQLite's compile options.
    pub compile_options: Vec<String>,
    /// Each object of the schema that calls an unlisted function of an extension, with that function.
    pub unlisted_calls: Vec<(String, String)>,
    /// Settings of the connections that read, by the names of their PRAGMAs.
    pub reader_settings: Vec<(&'static str, String)>,
    /// The page size in bytes.
    pub page_size: u64,
    /// The number of pages in the database.
    pub page_count: u64,
    /// The number of free pages in the database.
    pub freelist_count: u64,
    /// The greatest number of pages the database may have.
    pub max_page_count: u64,
    /// The page cache of the writer, in pages.
    pub cache_pages: i64,
    /// Reader connections open.
    pub readers_open: u64,
    /// Reader connections running a query.
    pub readers_busy: u64,
    /// The maximum number of reader connections; 0 means unlimited.
    pub readers_max: u64,
    /// Whether foreign keys are enforced by default.
    pub foreign_keys: bool,
}

/// The Raft and maintenance settings that the status reports.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SettingsStatus {
    /// `-raft-leader-priority`.
    pub leader_priority: u64,
    /// `-raft-apply-timeout`.
    pub apply_timeout: Duration,
    /// `-raft-heartbeat-timeout`.
    pub heartbeat_timeout: Duration,
    /// `-raft-election-timeout`.
    pub election_timeout: Duration,
    /// `-raft-commit-timeout`.
    pub commit_timeout: Duration,
    /// `-raft-leader-lease-timeout`.
    pub lease_timeout: Duration,
    /// `-raft-snap`.
    pub snapshot_threshold: u64,
    /// `-raft-snap-int`.
    pub snapshot_interval: Duration,
    /// `-raft-snap-wal-size`.
    pub snapshot_wal_bytes: u64,
    /// Entries kept in the log before a snapshot.
    pub trailing_logs: u64,
    /// `-auto-vacuum-int`; zero is off.
    pub auto_vacuum_interval: Duration,
    /// `-auto-optimize-int`; zero is off.
    pub auto_optimize_interval: Duration,
}

/// Counters by map (`store`, `db`, …) and key, as `/debug/vars` shows them.
pub type CounterMaps = BTreeMap<&'static str, BTreeMap<&'static str, i64>>;
