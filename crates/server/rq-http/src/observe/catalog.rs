//! The definition of every metric, for `/metrics` and OTLP alike. `collect` provides the values.
//!
//! Names and units follow the conventions of Prometheus. Names never change: alerts and dashboards depend on them,
//! including those in `man/`, which a test compares with the output.

use rq_api::metrics::{Metric, MetricKind};

/// Defines a constant for each row: its name, then the metric's type, name and description.
macro_rules! metrics {
    ($($constant:ident: $kind:ident $name:literal $help:literal;)*) => {
        $(pub(super) const $constant: Metric = Metric { name: $name, kind: MetricKind::$kind, help: $help };)*
    };
}

metrics! {
    // The process
    BUILD_INFO: Gauge "rq_build_info"
        "Always 1; the label gives the version of rqd.";
    NODE_INFO: Gauge "rq_node_info"
        "Always 1; the label gives the node ID.";
    PROCESS_START_TIME_SECONDS: Gauge "process_start_time_seconds"
        "Start time of the process, in seconds since the Unix epoch.";
    PROCESS_RESIDENT_MEMORY_BYTES: Gauge "process_resident_memory_bytes"
        "Resident memory of the process.";
    PROCESS_OPEN_FDS: Gauge "process_open_fds"
        "Open file descriptors, including connections.";
    PROCESS_MAX_FDS: Gauge "process_max_fds"
        "Limit on open file descriptors.";
    PROCESS_CPU_SECONDS_TOTAL: Counter "process_cpu_seconds_total"
        "User and system CPU time used.";
    LOG_LINES_DROPPED_TOTAL: Counter "rq_log_lines_dropped_total"
        "Log lines dropped because standard error was not read fast enough.";

    // Health
    READY: Gauge "rq_ready"
        "Whether the node is ready to serve requests, as /readyz reports.";
    IMPAIRED: Gauge "rq_impaired"
        "Whether the node has a problem of this kind; /status has the details.";
    JOB_STALLED: Gauge "rq_job_stalled"
        "Whether work of this kind is due, and has not advanced for 60 seconds.";
    CERTIFICATE_EXPIRY_TIMESTAMP_SECONDS: Gauge "rq_certificate_expiry_timestamp_seconds"
        "Expiry time of this node's certificate, in seconds since the Unix epoch.";

    // The cluster
    LEADER: Gauge "rq_leader"
        "Whether this node is the leader.";
    LEADER_KNOWN: Gauge "rq_leader_known"
        "Whether this node knows the current leader.";
    LEADER_CONTACT_SECONDS: Gauge "rq_leader_contact_seconds"
        "Time since the last contact with the leader; 0 on the leader.";
    LEADER_CHANGES_TOTAL: Counter "rq_leader_changes_total"
        "Leader changes observed by this node.";
    VOTER: Gauge "rq_voter"
        "Whether this node is a voter.";
    MEMBERS: Gauge "rq_members"
        "Number of cluster members.";
    VOTERS: Gauge "rq_voters"
        "Number of voting members.";
    MEMBER_RTT_SECONDS: Gauge "rq_member_rtt_seconds"
        "Round-trip time from this node to another member.";
    LINK_BROKEN: Gauge "rq_link_broken"
        "Whether this node cannot send this traffic (entries or requests) to another member.";
    MEMBER_CLOCK_SKEW_SECONDS: Gauge "rq_member_clock_skew_seconds"
        "How far another member's clock is ahead of this node's.";
    MEMBERS_SILENT_TOTAL: Counter "rq_members_silent_total"
        "Times that a member became unreachable.";
    DATABASES_SENT_TOTAL: Counter "rq_databases_sent_total"
        "Database snapshots sent to other members.";
    CHECKS_TOTAL: Counter "rq_checks_total"
        "Consistency checks of the database against the voters.";
    DIVERGENCES_TOTAL: Counter "rq_divergences_total"
        "Consistency checks in which the database differed from the majority of voters.";
    REPAIRS_TOTAL: Counter "rq_repairs_total"
        "Repairs of the database with pages from the majority.";
    ENTRIES_SKIPPED_TOTAL: Counter "rq_entries_skipped_total"
        "Log entries that were skipped because they failed on every member.";
    WRITES_CANCELLED_TOTAL: Counter "rq_writes_cancelled_total"
        "Log entries that a user cancelled while they ran.";
    READS_BESIDE_LONG_WRITES_TOTAL: Counter "rq_reads_beside_long_writes_total"
        "Linearizable reads and read leases that did not wait for a long write on this node.";
    WRITES_RECOVERED_TOTAL: Counter "rq_writes_recovered_total"
        "Writes whose response from the leader was lost, and whose results this node found in the log.";
    WRITES_RETRIED_TOTAL: Counter "rq_writes_retried_total"
        "Attempts of writes that were lost before they were committed, so that this node could retry them.";

    // Raft
    RAFT_TERM: Gauge "rq_raft_term"
        "Current Raft term.";
    RAFT_LAST_LOG_INDEX: Gauge "rq_raft_last_log_index"
        "Index of the last entry in the Raft log.";
    RAFT_COMMIT_INDEX: Gauge "rq_raft_commit_index"
        "Index of the last committed entry.";
    RAFT_APPLIED_INDEX: Gauge "rq_raft_applied_index"
        "Index of the last entry applied to the database.";
    ENTRIES_TOTAL: Counter "rq_entries_total"
        "Log entries with writes that this node proposed.";
    ENTRY_REQUESTS_TOTAL: Counter "rq_entry_requests_total"
        "Write requests in the log entries that this node proposed.";
    SNAPSHOTS_TOTAL: Counter "rq_snapshots_total"
        "Raft snapshots taken; each syncs the database and truncates the log.";
    SNAPSHOTS_FAILED_TOTAL: Counter "rq_snapshots_failed_total"
        "Raft snapshots that failed.";
    WRITE_DURATION_SECONDS: Histogram "rq_write_duration_seconds"
        "Write latency by phase: waiting for a batch (queue), the local log (log), a quorum (replicate), and applying (apply).";

    // Applications
    APP_UP: Gauge "rq_app_up"
        "Whether the application runs and works; absent if an operator has stopped or forgotten it.";
    APP_STATE: Gauge "rq_app_state"
        "1, with the application's state as a label.";
    APP_STANDBYS: Gauge "rq_app_standbys"
        "Healthy hosts that are ready to take the application over.";
    APP_FAILOVER_TIMESTAMP_SECONDS: Gauge "rq_app_failover_timestamp_seconds"
        "Time of the last takeover that no operator had requested; absent if there was none.";
    APP_USED_BYTES: Gauge "rq_app_used_bytes"
        "Space that the application's directory uses.";
    APP_LIMIT_BYTES: Gauge "rq_app_limit_bytes"
        "Size limit of the application's directory.";

    // Mounts
    MOUNTS: Gauge "rq_mounts"
        "Mounts of the cluster; 0 except on the leader.";
    MOUNT_STANDBYS: Gauge "rq_mount_standbys"
        "Exclusive mounts that are ready to take over; 0 except on the leader.";
    MOUNT_LAG_ENTRIES: Gauge "rq_mount_lag_entries"
        "Log entries by which the mount lags behind the last change.";
    MOUNT_HOLDS_LOCK: Gauge "rq_mount_holds_lock"
        "Whether the mount holds the write lock.";
    MOUNT_SLOW: Gauge "rq_mount_slow"
        "Whether the mount has delayed a write noticeably in the last ten seconds.";

    // Interactive transactions
    TRANSACTIONS_OPEN: Gauge "rq_transactions_open"
        "Open transactions of this node's sessions.";
    TRANSACTION_OLDEST_AGE_SECONDS: Gauge "rq_transaction_oldest_age_seconds"
        "Age of the oldest open transaction that this node knows; 0 if none.";
    TRANSACTIONS_WAITING: Gauge "rq_transactions_waiting"
        "Transactions that wait for the write lock of this node.";
    WRITES_WAITING: Gauge "rq_writes_waiting"
        "Writes outside transactions that wait for the write lock of this node.";
    TRANSACTIONS_COMMITTED_TOTAL: Counter "rq_transactions_committed_total"
        "Transactions of this node's sessions that committed.";
    TRANSACTIONS_ROLLED_BACK_TOTAL: Counter "rq_transactions_rolled_back_total"
        "Transactions of this node's sessions that their clients rolled back.";
    TRANSACTIONS_ABORTED_TOTAL: Counter "rq_transactions_aborted_total"
        "Transactions of this node's sessions that were aborted by a conflict, a limit or an operator.";
    TRANSACTION_REVALIDATIONS_TOTAL: Counter "rq_transaction_revalidations_total"
        "Times that this node ran a transaction's statements again, because the database had changed.";
    TRANSACTION_CONFLICTS_TOTAL: Counter "rq_transaction_conflicts_total"
        "Transactions of this node's sessions that were aborted because one of their results had changed.";
    TRANSACTION_LOCK_FALLBACKS_TOTAL: Counter "rq_transaction_lock_fallbacks_total"
        "Concurrent transactions of this node's sessions that continued under the write lock.";
    TRANSACTION_CONFLICT_WAITS_TOTAL: Counter "rq_transaction_conflict_waits_total"
        "Concurrent transactions that waited for another on this node, because their kind kept conflicting.";
    WRITE_LOCK_REVOCATIONS_TOTAL: Counter "rq_write_lock_revocations_total"
        "Times that this node took the write lock from a transaction that kept others waiting.";
    WRITE_LOCK_TIMEOUTS_TOTAL: Counter "rq_write_lock_timeouts_total"
        "Transactions and writes that gave up waiting for the write lock.";

    // Storage
    DATABASE_BYTES: Gauge "rq_database_bytes"
        "Size of the database file.";
    DATABASE_FREE_BYTES: Gauge "rq_database_free_bytes"
        "Size of the free pages in the database, which later writes reuse.";
    WAL_BYTES: Gauge "rq_wal_bytes"
        "Size of the SQLite WAL.";
    LOG_BYTES: Gauge "rq_log_bytes"
        "Size of the Raft log.";
    HISTORY_BYTES: Gauge "rq_history_bytes"
        "Size of the history of writes.";
    HISTORY_OLDEST_TIMESTAMP_SECONDS: Gauge "rq_history_oldest_timestamp_seconds"
        "Time of the oldest write in this node's history.";
    DISK_FREE_BYTES: Gauge "rq_disk_free_bytes"
        "Free space on the file system of the data directory.";
    DISK_TEMPORARY_BYTES: Gauge "rq_disk_temporary_bytes"
        "Disk space that backups, loads and snapshots in progress take.";
    LAGGING_VOTERS: Gauge "rq_lagging_voters"
        "On the leader: reachable voters that are more than ten seconds behind.";
    READERS_BUSY: Gauge "rq_readers_busy"
        "Read-only connections that are running a query.";
    READERS_MAX: Gauge "rq_readers_max"
        "Maximum number of read-only connections; 0 means unlimited.";
    ADMISSION_WAITING: Gauge "rq_admission_waiting"
        "Requests of this kind (read, write or forwarded) that wait for their turn.";
    ADMISSION_WAIT_SECONDS_TOTAL: Counter "rq_admission_wait_seconds_total"
        "Time that requests of this kind have waited for their turn.";
    ADMISSION_REFUSALS_TOTAL: Counter "rq_admission_refusals_total"
        "Requests of this kind that were refused because too many waited.";
    CHECKPOINTS_TOTAL: Counter "rq_checkpoints_total"
        "WAL checkpoints started.";
    CHECKPOINT_ERRORS_TOTAL: Counter "rq_checkpoint_errors_total"
        "WAL checkpoints that failed.";
    WRITE_STATEMENT_ERRORS_TOTAL: Counter "rq_write_statement_errors_total"
        "Write statements that failed.";
    READS_CANCELLED_TOTAL: Counter "rq_reads_cancelled_total"
        "Queries cancelled because the WAL reached its size limit.";

    // HTTP
    HTTP_REQUEST_DURATION_SECONDS: Histogram "rq_http_request_duration_seconds"
        "Time from receiving a request to the start of its response.";
    HTTP_REQUESTS_TOTAL: Counter "rq_http_requests_total"
        "Requests by endpoint and status class. SQL errors have status 200.";
    HTTP_UNAUTHORIZED_TOTAL: Counter "rq_http_unauthorized_total"
        "Requests rejected for lack of permission.";
    HTTP_FAILED_LOGINS_TOTAL: Counter "rq_http_failed_logins_total"
        "Requests with a wrong user name or password.";
    HTTP_CONNECTIONS_TOTAL: Counter "rq_http_connections_total"
        "Connections accepted.";
    HTTP_CONNECTIONS_REFUSED_TOTAL: Counter "rq_http_connections_refused_total"
        "Connections rejected at the connection limit or the open-file limit.";
    HTTP_REQUESTS_OVERLOADED_TOTAL: Counter "rq_http_requests_overloaded_total"
        "Requests rejected by the limits on concurrent requests or memory.";
    HTTP_REQUESTS_TIMED_OUT_TOTAL: Counter "rq_http_requests_timed_out_total"
        "Requests that timed out.";

    // Sessions of libSQL clients
    SESSIONS: Gauge "rq_sessions"
        "Sessions that this node keeps, because they have an open transaction or stored SQL.";
    SESSIONS_EXPIRED_TOTAL: Counter "rq_sessions_expired_total"
        "Sessions closed because they were idle for too long.";
    SESSIONS_REJECTED_TOTAL: Counter "rq_sessions_rejected_total"
        "Requests rejected at the limit on sessions.";
    SESSIONS_LOST_TOTAL: Counter "rq_sessions_lost_total"
        "Requests whose session was on a node that is unavailable or has restarted.";
    SESSION_FORWARDS_TOTAL: Counter "rq_session_forwards_total"
        "Requests forwarded to the node that keeps their session.";

    // Automatic backups
    AUTO_BACKUPS_TOTAL: Counter "rq_auto_backups_total"
        "Automatic backups uploaded.";
    AUTO_BACKUPS_FAILED_TOTAL: Counter "rq_auto_backups_failed_total"
        "Automatic backups that failed.";
    AUTO_BACKUP_LAST_TIMESTAMP_SECONDS: Gauge "rq_auto_backup_last_timestamp_seconds"
        "Time of the last automatic backup that this node knows, in seconds since the Unix epoch; 0 if none.";
    AUTO_BACKUP_LAST_BYTES: Gauge "rq_auto_backup_last_bytes"
        "Size of the last automatic backup that this node knows.";
    AUTO_BACKUP_VERIFIED_TIMESTAMP_SECONDS: Gauge "rq_auto_backup_verified_timestamp_seconds"
        "Time of the last verification of an automatic backup that this node knows, in seconds since the Unix epoch; 0 if none.";

    // The archive
    ARCHIVE_FOLLOWED_TIMESTAMP_SECONDS: Gauge "rq_archive_followed_timestamp_seconds"
        "Time at which this node was last up to date with the archive it follows, in seconds since the Unix epoch; 0 if never.";
    ARCHIVE_FILES_TOTAL: Counter "rq_archive_files_total"
        "Files that this node uploaded to the archive.";
    ARCHIVE_BYTES_TOTAL: Counter "rq_archive_bytes_total"
        "Bytes that this node uploaded to the archive.";
    ARCHIVE_SNAPSHOTS_TOTAL: Counter "rq_archive_snapshots_total"
        "Snapshots that this node uploaded to the archive.";
    ARCHIVE_GAPS_TOTAL: Counter "rq_archive_gaps_total"
        "Times that changes got no restore points of their own, or lost them.";
    ARCHIVE_FAILURES_TOTAL: Counter "rq_archive_failures_total"
        "Failed attempts to write or prune the archive.";
    ARCHIVE_WRITING: Gauge "rq_archive_writing"
        "Whether this node is writing the archive.";
    ARCHIVE_LAG_SECONDS: Gauge "rq_archive_lag_seconds"
        "Age of the oldest change that is not archived yet.";
    ARCHIVE_WAITING_BYTES: Gauge "rq_archive_waiting_bytes"
        "Size on disk of the changes that are not archived yet.";
    ARCHIVE_LOST_WINDOWS: Gauge "rq_archive_lost_windows"
        "Time ranges that cannot be restored because files are missing or corrupt.";
    ARCHIVE_PROVED_TIMESTAMP_SECONDS: Gauge "rq_archive_proved_timestamp_seconds"
        "Time of the last restore point that passed a restore test, in seconds since the Unix epoch; 0 if none.";
    ARCHIVE_PROOF_FAILED: Gauge "rq_archive_proof_failed"
        "Whether the last restore test failed.";

    // Change data capture
    CHANGES_SENT_TOTAL: Counter "rq_changes_sent_total"
        "Log entries whose changes were delivered.";
    CHANGES_RETRIES_TOTAL: Counter "rq_changes_retries_total"
        "Retried attempts to deliver changes.";
    CHANGES_DROPPED_TOTAL: Counter "rq_changes_dropped_total"
        "Log entries whose changes were dropped after the last retry.";
    CHANGES_GAPS_TOTAL: Counter "rq_changes_gaps_total"
        "Gaps in the change stream: changes that were missing and could not be delivered.";
    CHANGES_WAITING: Gauge "rq_changes_waiting"
        "Log entries in the batch that is being delivered.";
}
