//! Flags rqlited does not have: logging, the cluster secret, the archive, limits, compatibility.
//!
//! The help text of each limit says what happens when it is exceeded. 0 disables a limit unless
//! the help text gives a minimum.

use std::collections::BTreeSet;

use clap::{Args, ValueEnum};
use rq_archive::Tiers;

use crate::goflag::{GoDuration, Switch, parse_size, parse_uint};

/// Flags rqlited does not have.
#[derive(Args, Clone, Debug)]
pub struct OwnFlags {
    /// The names of all flags that the command line or the configuration file sets.
    #[arg(skip)]
    pub explicit: BTreeSet<String>,
    /// The names of those flags whose value is empty, or only white space.
    #[arg(skip)]
    pub empty: BTreeSet<String>,
    /// Print the state of a stopped node's data directory as JSON, then exit. Changes nothing; used by
    /// rqctl recover
    #[arg(long, value_name = "bool", default_value = "false")]
    pub inspect: Switch,
    /// Log format: text, or json for one object per line
    #[arg(long, value_name = "string", default_value = "text", value_enum, ignore_case = true)]
    pub log_format: LogFormat,
    /// Minimum level of log messages other than Raft's: trace, debug, info, warn, error or off
    #[arg(long, value_name = "string", default_value = "info", value_enum, ignore_case = true)]
    pub log_level: LogLevel,
    /// Log statements that take longer than this, without their values. 0 disables the slow query log
    #[arg(long, value_name = "duration", default_value = "0s")]
    pub log_slow: GoDuration,
    /// URL that the leader requests every minute while all is well, for a monitor that alerts on silence. Set
    /// it on all nodes. With -auth, the -join-as user needs the status permission
    #[arg(long, value_name = "string", default_value = "")]
    pub heartbeat_url: String,
    /// Comma-separated host names, such as that of a local proxy, to accept in the Host header; *.NAME matches
    /// all names below NAME. A node on loopback without -auth refuses foreign names, to prevent DNS rebinding
    #[arg(long, value_name = "string", default_value = "")]
    pub http_allow_host: String,
    /// File with a shared secret of at least 16 bytes, with which nodes authenticate each other; reloaded
    /// on change. Default: no secret
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub cluster_secret_file: String,
    /// File with the password of the -join-as user. Required if the -auth file has only its hash
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub join_as_password_file: String,
    /// Always record row changes, so that a subscriber can resume after more than ten minutes. Default:
    /// record them only while there is a subscriber
    #[arg(long, value_name = "bool", default_value = "false")]
    pub record_changes: Switch,
    /// How long the history of writes is kept, for rqctl history and rqctl undo. Deleted rows stay
    /// readable for this long. 0 turns the history off and deletes it
    #[arg(long, value_name = "duration", default_value = "7d")]
    pub history_keep: String,
    /// Interval between checks for damaged pages and for consistency with the voters; a node that differs
    /// from the majority repairs itself. Must be the same on all nodes. 0 disables the checks
    #[arg(long, value_name = "duration", default_value = "10s")]
    pub check_interval: GoDuration,
    /// Comma-separated functions of extensions that writes may call although they are not declared
    /// deterministic. They must use no clock, file or network. The environment variable
    /// `RQ_DETERMINISTIC_FUNCTIONS` lists further ones
    #[arg(long, value_name = "string", default_value = "")]
    pub deterministic_functions: String,
    /// Keeps a downgrade to the previous release possible; the value is 0.12. The cluster
    /// then uses no feature or format that this release cannot read. Set it on all nodes from their
    /// first start with the new version
    #[arg(long, value_name = "string", default_value = "")]
    pub stay_compatible: String,
    /// Directory or URL (s3://, gs://, az://, sftp://, webdavs://) to which the leader archives every change, for point-in-time
    /// recovery. Set it on all nodes. Credentials come from the environment, or from inline JSON with url and
    /// the store's settings
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::DirPath)]
    pub archive: String,
    /// Interval between restore points while the database changes; also the poll interval of
    /// -follow-archive
    #[arg(long, value_name = "duration", default_value = "1s")]
    pub archive_interval: GoDuration,
    /// Intervals between the archive's level 2 files, level 3 files and snapshots
    #[arg(long, value_name = "string", default_value = Tiers::LEVELS)]
    pub archive_levels: String,
    /// Retention of all restore points, of level 2 points, and of level 3 points and snapshots
    #[arg(long, value_name = "string", default_value = Tiers::KEEP)]
    pub archive_keep: String,
    /// Interval between restore tests, in which a follower restores and verifies the newest restore point.
    /// 0 disables them
    #[arg(long, value_name = "duration", default_value = "6h")]
    pub archive_proof_interval: GoDuration,
    /// Archive to restore into a new cluster: a directory, a URL or inline JSON. Ignored if the node or cluster has data
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::DirPath)]
    pub restore_from: String,
    /// Serve read-only queries from this archive, without contacting its cluster: a directory, a URL or
    /// inline JSON
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::DirPath)]
    pub follow_archive: String,
    /// Restore point for -restore-from or -follow-archive: a time such as 2026-11-20T10:00Z, a Raft index,
    /// or a point such as tx5012. -follow-archive then stays at that point and fetches pages on demand
    #[arg(long, value_name = "string", default_value = "")]
    pub archive_at: String,
    /// Comma-separated age public keys, or files of them, to which the archive and automatic backups are
    /// encrypted; may be repeated. With -archive, it requires -identity
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::AnyPath)]
    pub encrypt_to: String,
    /// File with the private keys for an encrypted archive or -auto-restore
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub identity: String,
    /// Maximum size of the request line and headers, at least 8KiB. Larger requests get 431
    #[arg(long, value_name = "size", default_value = "1MiB", value_parser = parse_size)]
    pub limit_header_bytes: u64,
    /// Maximum size of a request body. Larger requests get 413
    #[arg(long, value_name = "size", default_value = "1GiB", value_parser = parse_size)]
    pub limit_body_bytes: u64,
    /// Maximum total size of the bodies of all requests in progress. Further requests get 503 with
    /// Retry-After
    #[arg(long, value_name = "size", default_value = "2GiB", value_parser = parse_size)]
    pub limit_all_bodies_bytes: u64,
    /// Maximum number of statements in a request. Larger requests get 400
    #[arg(long, value_name = "uint", default_value = "100000", value_parser = parse_uint)]
    pub limit_statements: u64,
    /// Maximum number of requests in progress, excluding those whose body is still arriving. Further
    /// requests get 503 with Retry-After; /status and /readyz are counted separately
    #[arg(long, value_name = "uint", default_value = "1024", value_parser = parse_uint)]
    pub limit_concurrent_requests: u64,
    /// Maximum number of open HTTP connections; lowered to fit the open-file limit. Further connections get
    /// 503 (no response over TLS) and are closed
    #[arg(long, value_name = "uint", default_value = "10000", value_parser = parse_uint)]
    pub limit_connections: u64,
    /// Timeout for receiving a request's headers, and for a TLS handshake. The connection is then closed
    #[arg(long, value_name = "duration", default_value = "10s")]
    pub limit_header_time: GoDuration,
    /// Timeout for receiving the next chunk of a request body. The request then gets 408
    #[arg(long, value_name = "duration", default_value = "30s")]
    pub limit_body_pause: GoDuration,
    /// Timeout for an idle connection, which is then closed
    #[arg(long, value_name = "duration", default_value = "2m")]
    pub limit_idle_time: GoDuration,
    /// Timeout from the request headers to the response, and again for the client to read the response. The
    /// request then gets 408 or 503, or the connection is closed
    #[arg(long, value_name = "duration", default_value = "10m")]
    pub limit_request_time: GoDuration,
    /// Maximum number of rows in a result. A larger result is replaced by an error; a write still takes
    /// effect
    #[arg(long, value_name = "uint", default_value = "10000000", value_parser = parse_uint)]
    pub limit_result_rows: u64,
    /// Maximum size of a response. A result that does not fit is replaced by an error; a write still takes
    /// effect
    #[arg(long, value_name = "size", default_value = "256MiB", value_parser = parse_size)]
    pub limit_result_bytes: u64,
    /// Maximum total size of all responses being built or sent. Further requests get 503 with Retry-After;
    /// a completed write gets an error in place of its result. Open transactions and stored SQL may take half of it.
    /// Change streams have a budget of the same size
    #[arg(long, value_name = "size", default_value = "1GiB", value_parser = parse_size)]
    pub limit_all_results_bytes: u64,
    /// Timeout for a query, unless the request sets a shorter one. The statement then fails
    #[arg(long, value_name = "duration", default_value = "5m")]
    pub limit_query_time: GoDuration,
    /// Maximum total memory of all running queries, at least 64MiB. A statement that needs more fails
    #[arg(long, value_name = "size", default_value = "2GiB", value_parser = parse_size)]
    pub limit_query_memory: u64,
    /// How long a transaction may be idle while other writes wait. It then loses the write lock, and continues
    /// unless they change what it has read
    #[arg(long, value_name = "duration", default_value = "1s")]
    pub limit_lock_idle: GoDuration,
    /// How long a transaction may hold the write lock while other writes wait. It is aborted after its
    /// current statement
    #[arg(long, value_name = "duration", default_value = "10s")]
    pub limit_lock_hold: GoDuration,
    /// How long a transaction or a write waits for the write lock. The statement then fails, and is not run
    #[arg(long, value_name = "duration", default_value = "30s")]
    pub limit_lock_wait: GoDuration,
    /// How long a transaction may be idle. It is then aborted
    #[arg(long, value_name = "duration", default_value = "10m")]
    pub limit_transaction_idle: GoDuration,
    /// Maximum number of sessions with an open transaction or other state. Further ones get status 503
    #[arg(long, value_name = "uint", default_value = "20000", value_parser = parse_uint)]
    pub limit_sessions: u64,
    /// Maximum number of read snapshots kept for idle transactions. Beyond it the least recently used is closed, and
    /// its transaction continues unless what it has read has changed
    #[arg(long, value_name = "uint", default_value = "64", value_parser = parse_uint)]
    pub limit_read_snapshots: u64,
    /// Maximum size of the pages that one transaction on a mount changes, at most 512MiB. A larger commit fails.
    /// By default a sixteenth of the smallest voter's memory, and at least 64MiB
    #[arg(long, value_name = "size", default_value = "512MiB", value_parser = parse_size)]
    pub limit_mount_commit: u64,
    /// Maximum number of SQLite virtual machine steps for a write request. A statement that needs more
    /// fails and is rolled back
    #[arg(long, value_name = "uint", default_value = "2000000000", value_parser = parse_uint)]
    pub limit_write_steps: u64,
    /// Maximum number of pages that a write request may add to the database, or a statement write to temporary
    /// files. A statement that needs more fails and is rolled back
    #[arg(long, value_name = "uint", default_value = "1048576", value_parser = parse_uint)]
    pub limit_write_pages: u64,
    /// Maximum memory for the values of a write statement, at least 64MiB. A statement that needs more
    /// fails and is rolled back
    #[arg(long, value_name = "size", default_value = "1GiB", value_parser = parse_size)]
    pub limit_write_memory: u64,
    /// Maximum total size of writes that are waiting for the disk or for a quorum. A further write waits
    /// for -raft-apply-timeout, then gets 503 with Retry-After and has no effect
    #[arg(long, value_name = "size", default_value = "64MiB", value_parser = parse_size)]
    pub limit_write_backlog_bytes: u64,
    /// Maximum total bandwidth per second for sending snapshots to other nodes. 0 means unlimited
    #[arg(long, value_name = "size", default_value = "0", value_parser = parse_size)]
    pub limit_transfer_rate: u64,
    /// Maximum size of recorded row changes, in steps of 16MiB. The oldest are then deleted, and
    /// subscribers that need them are told of the gap. Changes that -cdc-config has yet to deliver are kept
    /// until they are as large as the remaining free space
    #[arg(long, value_name = "size", default_value = "256MiB", value_parser = parse_size)]
    pub limit_changes_bytes: u64,
    /// Maximum size of the history of writes, which also takes at most a tenth of the disk. The oldest
    /// writes are then deleted. A write that needs over half of the limit cannot be undone
    #[arg(long, value_name = "size", default_value = "1GiB", value_parser = parse_size)]
    pub limit_history_bytes: u64,
    /// Maximum size of the samples and events for rqctl report, which also take at most 1% of the disk.
    /// The oldest are then deleted. 0 turns recording off, and deletes them all
    #[arg(long, value_name = "size", default_value = "32MiB", value_parser = parse_size)]
    pub limit_recorder_bytes: u64,
    /// Maximum size of the changes buffered on disk while the archive's storage is unavailable. Further
    /// changes are merged into one restore point when it returns
    #[arg(long, value_name = "size", default_value = "1GiB", value_parser = parse_size)]
    pub limit_archive_bytes: u64,
    /// Minimum free space on the data directory's file system. If the leader or a majority is below it, writes get 507, except DELETE, DROP and rqctl shrink; reads continue
    #[arg(long, value_name = "size", default_value = "64MiB", value_parser = parse_size)]
    pub limit_free_space: u64,
    /// Maximum size of the SQLite WAL. The oldest queries are then cancelled, and writes that outpace the
    /// disk wait
    #[arg(long, value_name = "size", default_value = "1GiB", value_parser = parse_size)]
    pub limit_wal_bytes: u64,
    /// Raft log size that triggers a snapshot, regardless of -raft-snap
    #[arg(long, value_name = "size", default_value = "256MiB", value_parser = parse_size)]
    pub limit_log_bytes: u64,
    /// Fail a response that contains an infinite number with status 500, instead of returning "Infinity"
    #[arg(long, value_name = "bool", default_value = "false")]
    pub compat_strict_infinity: Switch,
}

/// The log format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// `[component] 2026/07/24 12:54:16 message`, in local time.
    Text,
    /// One JSON object per line, in UTC.
    Json,
}

/// The minimum level of log messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LogLevel {
    /// Everything.
    Trace,
    /// Details for debugging.
    Debug,
    /// Normal events.
    Info,
    /// Conditions that an operator should check.
    Warn,
    /// Failures that need action.
    Error,
    /// Nothing.
    Off,
}
