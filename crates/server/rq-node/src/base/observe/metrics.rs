//! The node's counters, each with its name in `/debug/vars`.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use crate::base::observe::{events::Events, histogram::Histogram};

/// A number that only grows, or holds the last observation.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    /// Increments the counter.
    pub fn increment(&self) {
        self.add(1);
    }

    /// Adds `amount`.
    pub fn add(&self, amount: u64) {
        self.0.fetch_add(amount, Ordering::Relaxed);
    }

    pub(crate) fn set(&self, value: u64) {
        self.0.store(value, Ordering::Relaxed);
    }

    /// Raises the counter to the given value, if that is greater.
    pub(crate) fn raise(&self, value: u64) {
        self.0.fetch_max(value, Ordering::Relaxed);
    }

    /// The count.
    pub fn get(&self) -> i64 {
        i64::try_from(self.0.load(Ordering::Relaxed)).unwrap_or(i64::MAX)
    }
}

/// The counters of interactive transactions.
#[derive(Debug, Default)]
pub struct TransactionCounters {
    /// Transactions of this node's sessions that committed, with or without writes.
    pub committed: Counter,
    /// Transactions that their clients rolled back.
    pub rolled_back: Counter,
    /// Transactions that the server aborted.
    pub aborted: Counter,
    /// How often a transaction was run again on this node, because the database had changed.
    pub revalidations: Counter,
    /// Transactions of this node's sessions that were aborted by a failed revalidation.
    pub conflicts: Counter,
    /// Concurrent transactions of this node's sessions that continued under the write lock.
    pub lock_fallbacks: Counter,
    /// Concurrent transactions that waited on this node for another, to avoid a conflict.
    pub conflict_waits: Counter,
    /// How often this node took the write lock from a transaction that kept others waiting.
    pub lock_revocations: Counter,
    /// How often a transaction or a write gave up waiting for the write lock.
    pub lock_timeouts: Counter,
}

/// Defines `Metrics`: any fields in braces, then counters with their map and key in `/debug/vars`.
#[macro_export]
macro_rules! counters {
    ({ $($other:tt)* } $($(#[$doc:meta])* $field:ident = $map:literal $key:literal;)*) => {
        /// Everything this crate counts.
        #[derive(Debug, Default)]
        pub(crate) struct Metrics {
            $($(#[$doc])* pub(crate) $field: $crate::Counter,)*
            $($other)*
        }

        impl Metrics {
            /// All counters under the names of `/debug/vars`.
            pub(crate) fn maps(&self) -> $crate::CounterMaps {
                let mut maps = $crate::CounterMaps::new();
                $(maps.entry($map).or_default().insert($key, self.$field.get());)*
                maps
            }
        }
    };
}

counters! {
    {
        /// How long writes take.
        pub(crate) write_times: WriteTimes,
        /// The counters of interactive transactions.
        pub(crate) transactions: TransactionCounters,
        /// The events for the recorder.
        pub(crate) events: Events,
    }
    /// Comparisons of the database with those of the voters.
    checks = "store" "num_checks";
    /// Checks in which a majority of voters had a different database.
    divergences = "store" "num_divergences";
    entries_skipped = "store" "num_entries_skipped";
    writes_cancelled = "store" "num_writes_cancelled";
    reads_beside_writes = "store" "num_reads_beside_long_writes";
    /// Repairs of a diverged database.
    repairs = "store" "num_repairs";
    /// Execute requests run by the engine.
    executions = "db" "executions";
    /// Statements of writes that failed.
    execution_errors = "db" "execution_errors";
    /// Execute requests that were transactions.
    execute_transactions = "db" "execute_transactions";
    /// Query requests run.
    queries = "db" "queries";
    /// Query requests that were transactions.
    query_transactions = "db" "query_transactions";
    /// Unified requests run.
    requests = "db" "requests";
    /// Unified requests that were transactions.
    request_transactions = "db" "request_transactions";
    /// Checkpoints begun.
    checkpoints = "db" "checkpoints";
    /// Checkpoints that failed.
    checkpoint_errors = "db" "checkpoint_errors";
    /// Milliseconds the last checkpoint took.
    checkpoint_duration_ms = "db" "checkpoint_duration_ms";
    /// Milliseconds the database took to open.
    open_duration_ms = "db" "open_duration_ms";
    /// The longest pause of the applier for a checkpoint, in microseconds.
    checkpoint_pause_us_max = "db" "checkpoint_pause_us_max";
    /// Reads cancelled because the WAL had grown beyond its cap.
    reads_cancelled = "db" "reads_cancelled";
    /// Log entries that carried requests.
    batches = "store" "num_batches";
    /// Requests that were carried by log entries.
    batched_requests = "store" "num_batched_requests";
    /// Writes whose response from the leader was lost, and whose results this node found in the log.
    writes_recovered = "store" "num_writes_recovered";
    /// Attempts of writes that were lost before they were committed.
    writes_retried = "store" "num_writes_retried";
    /// Attempts to apply an entry that failed with a local fault.
    apply_retries = "store" "num_apply_retries";
    /// Times the state machine was made durable and the log purged.
    snapshots = "store" "num_snapshots";
    /// Snapshots that failed.
    snapshots_failed = "store" "num_snapshots_failed";
    /// Snapshots requested by a user.
    user_snapshots = "store" "num_user_snapshots";
    /// Snapshots requested by a user that failed.
    user_snapshots_failed = "store" "num_user_snapshots_failed";
    /// Snapshots triggered by the size of the WAL.
    wal_snapshots = "store" "num_wal_snapshots";
    /// Duration of the last snapshot in milliseconds.
    snapshot_create_duration = "store" "snapshot_create_duration";
    /// Automatic VACUUMs.
    auto_vacuums = "store" "num_auto_vacuums";
    /// Automatic VACUUMs that failed.
    auto_vacuums_failed = "store" "num_auto_vacuums_failed";
    /// Duration of the last automatic VACUUM in milliseconds.
    auto_vacuum_duration = "store" "auto_vacuum_duration";
    /// Automatic runs of `PRAGMA optimize`.
    auto_optimizes = "store" "num_auto_optimizes";
    /// Automatic runs of `PRAGMA optimize` that failed.
    auto_optimizes_failed = "store" "num_auto_optimizes_failed";
    /// Duration of the last automatic `PRAGMA optimize` in milliseconds.
    auto_optimize_duration = "store" "auto_optimize_duration";
    /// Rounds that confirmed leadership.
    verify_leader = "store" "num_verify_leader";
    /// Rounds that failed to confirm leadership.
    verify_leader_failed = "store" "num_verify_leader_failed";
    /// Changes of leader seen.
    leader_changes = "store" "leader_changes_observed";
    /// Writes forwarded to the leader.
    remote_executions = "proxy" "remote_executions";
    /// Forwarded writes that failed.
    remote_executions_failed = "proxy" "remote_executions_failed";
    /// Reads forwarded to the leader.
    remote_queries = "proxy" "remote_queries";
    /// Forwarded reads that failed.
    remote_queries_failed = "proxy" "remote_queries_failed";
    /// Unified requests forwarded to the leader.
    remote_requests = "proxy" "remote_requests";
    /// Forwarded unified requests that failed.
    remote_requests_failed = "proxy" "remote_requests_failed";
    /// Metadata requests received from other nodes.
    metadata_rpcs = "cluster" "num_get_node_api_req";
    /// Metadata responses sent.
    metadata_responses = "cluster" "num_get_node_api_resp";
    /// Writes other nodes forwarded to this one.
    execute_rpcs = "cluster" "num_execute_req";
    /// Reads other nodes forwarded to this one.
    query_rpcs = "cluster" "num_query_req";
    /// Unified requests other nodes forwarded to this one.
    unified_rpcs = "cluster" "num_request_req";
    /// Read index requests received from other nodes.
    read_index_rpcs = "cluster" "num_read_index_req";
    /// Load steps received from other nodes.
    load_rpcs = "cluster" "num_load_req";
    /// Requests of other nodes to remove a member.
    remove_rpcs = "cluster" "num_remove_node_req";
    /// Bootstrap notifications and agreement requests received from other nodes.
    notify_rpcs = "cluster" "num_notify_req";
    /// Requests to join.
    join_rpcs = "cluster" "num_join_req";
    /// Leadership transfer requests received from other nodes.
    step_down_rpcs = "cluster" "num_stepdown_req";
    /// Members that joined.
    joins = "store" "num_joins";
    /// Joins of members that were members already.
    ignored_joins = "store" "num_ignored_joins";
    /// Old members removed because their node came back without its data.
    removed_before_joins = "store" "num_removed_before_joins";
    /// Times a member became unreachable.
    failed_heartbeats = "store" "failed_heartbeat_observed";
    /// Members removed because they were unreachable for too long.
    nodes_reaped = "store" "nodes_reaped_ok";
    /// Removals of unreachable members that failed.
    nodes_reaped_failed = "store" "nodes_reaped_failed";
    /// Recoveries from a lost quorum.
    recoveries = "store" "num_recoveries";
    /// Snapshots received from another member and installed.
    restores = "store" "num_restores";
    /// Starts that opened existing data without rebuilding anything.
    restores_skipped = "store" "num_restores_start_skipped";
    /// Initial databases installed in a new cluster.
    initial_loads = "store" "num_auto_restores";
    /// Initial databases skipped because the cluster already had data.
    initial_loads_skipped = "store" "num_auto_restores_skipped";
    /// Initial databases that failed to install.
    initial_loads_failed = "store" "num_auto_restores_failed";
}

/// How long the phases of writes take.
#[derive(Debug, Default)]
pub(crate) struct WriteTimes {
    /// The time from the arrival of a request until the request is put into an entry.
    pub(crate) queue: Histogram,
    /// The time from an append to this node's log until the append is durable.
    pub(crate) log: Histogram,
    /// The time from the proposal of an entry until a quorum has stored it.
    pub(crate) replicate: Histogram,
    /// The time from the commit of an entry until the entry is applied.
    pub(crate) apply: Histogram,
}

/// A duration in milliseconds, the unit of the counters.
pub(crate) fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
