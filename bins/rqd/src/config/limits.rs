//! Converts the limit flags to typed settings.

use std::time::Duration;

use rq_node::{ExplicitLimits, TransactionLimits};

use crate::{
    cli::OwnFlags,
    config::{ConfigError, duration_or_never},
};

/// Longer than any process runs.
pub(crate) const FOREVER: Duration = Duration::from_secs(u32::MAX as u64);

/// The size below which no real client's headers would fit.
const HEADER_BYTES_MIN: usize = 8192;

/// The amount of memory that the defaults assume.
const ASSUMED_MEMORY: u64 = 8 << 30;
/// The minimum of a limit that is scaled down to the available memory.
const SHARE_MIN: u64 = 1 << 20;
/// The minimum memory limit for values. A lower one would be dominated by SQLite's own overhead.
const VALUES_MIN: u64 = 64 << 20;

/// The node's resource limits; `None` means unlimited. Each flag's help says what happens at its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The memory of the machine or container.
    pub memory: Option<u64>,
    /// Which limits on writes are independent of the memory of the voters.
    pub explicit: ExplicitLimits,
    /// The maximum number of parameters of one request.
    pub parameters: usize,
    /// The maximum size of a request's line and headers; at least 8192.
    pub header_bytes: usize,
    /// The maximum size of a request's body.
    pub body_bytes: Option<u64>,
    /// The maximum size of all request bodies held at the same time.
    pub all_bodies_bytes: Option<u64>,
    /// The maximum number of statements of one request.
    pub statements: Option<usize>,
    /// The maximum number of requests in progress.
    pub concurrent_requests: Option<usize>,
    /// The maximum number of open connections.
    pub connections: Option<usize>,
    /// The timeout for a request's headers to arrive, and for a TLS handshake.
    pub header_time: Option<Duration>,
    /// The timeout for the next chunk of a request's body to arrive.
    pub body_pause: Option<Duration>,
    /// The timeout for an idle connection.
    pub idle_time: Option<Duration>,
    /// The timeout from a request's headers to its response.
    pub request_time: Option<Duration>,
    /// The maximum number of rows of one result.
    pub result_rows: Option<u64>,
    /// The maximum size of one response.
    pub result_bytes: Option<u64>,
    /// The maximum size of all responses being made or sent at the same time.
    pub all_results_bytes: Option<u64>,
    /// The timeout for a query.
    pub query_time: Option<Duration>,
    /// The maximum total memory of all running queries.
    pub query_memory: u64,
    /// The maximum number of virtual machine steps for a write request.
    pub write_steps: Option<u64>,
    /// The maximum number of pages one write request may add to the database.
    pub write_pages: Option<u64>,
    /// The maximum memory for the values of a write statement.
    pub write_memory: u64,
    /// The maximum size of writes that wait to be handed to Raft.
    pub write_backlog_bytes: Option<u64>,
    /// The total bandwidth for snapshot transfers, in bytes per second; 0 means unlimited.
    pub transfer_rate: u64,
    /// The maximum size of recorded changes.
    pub changes_bytes: u64,
    /// The maximum size of the history of writes.
    pub history_bytes: u64,
    /// The maximum size of the recorder's files; 0 turns the recorder off.
    pub recorder_bytes: u64,
    /// The free space below which writes are rejected; 0 disables the check.
    pub free_space_bytes: u64,
    /// The maximum size of the SQLite WAL.
    pub wal_bytes: Option<u64>,
    /// The maximum size of the Raft log.
    pub log_bytes: Option<u64>,
    /// The limits on sessions and their transactions.
    pub transactions: TransactionLimits,
}

impl Limits {
    /// Converts the limit flags. Fails for negative durations and for sizes below their minimum.
    ///
    /// `memory` is the memory available to this process. The defaults assume 8 GiB; with less,
    /// memory limits that are not set explicitly are scaled down.
    pub(crate) fn check(flags: &OwnFlags, memory: Option<u64>) -> Result<Self, ConfigError> {
        let is_explicit = |name: &str| flags.explicit.contains(name);
        let share = |name: &str, flag: u64| match memory {
            Some(memory) if !is_explicit(name) => {
                flag.min(memory / (ASSUMED_MEMORY / flag)).max(SHARE_MIN)
            }
            _ => flag,
        };
        // One value alone may be as large as a body, and is held more than once.
        let values = |name: &str, flag: u64, divisor: u64| match memory {
            _ if flag < VALUES_MIN => {
                Err(ConfigError::fatal(format!("-{name} must be at least {}MiB", VALUES_MIN >> 20)))
            }
            Some(memory) if !is_explicit(name) => Ok(flag.min(memory / divisor).max(VALUES_MIN)),
            _ => Ok(flag),
        };
        let header_bytes = match number(flags.limit_header_bytes) {
            Some(bytes) if bytes >= HEADER_BYTES_MIN => bytes,
            _ => {
                return Err(ConfigError::fatal(format!(
                    "-limit-header-bytes must be at least {}KiB",
                    HEADER_BYTES_MIN >> 10
                )));
            }
        };
        Ok(Self {
            memory,
            explicit: ExplicitLimits {
                request_size: is_explicit("limit-body-bytes"),
                write_memory: is_explicit("limit-write-memory"),
                mount_commit: is_explicit("limit-mount-commit"),
            },
            parameters: parameters(memory),
            header_bytes,
            body_bytes: amount(share("limit-body-bytes", flags.limit_body_bytes)),
            all_bodies_bytes: amount(all_bodies_bytes(flags, memory)),
            statements: number(flags.limit_statements),
            concurrent_requests: number(flags.limit_concurrent_requests),
            connections: number(flags.limit_connections),
            header_time: duration_or_never("limit-header-time", flags.limit_header_time)?,
            body_pause: duration_or_never("limit-body-pause", flags.limit_body_pause)?,
            idle_time: duration_or_never("limit-idle-time", flags.limit_idle_time)?,
            request_time: duration_or_never("limit-request-time", flags.limit_request_time)?,
            result_rows: amount(flags.limit_result_rows),
            result_bytes: amount(share("limit-result-bytes", flags.limit_result_bytes)),
            all_results_bytes: amount(share(
                "limit-all-results-bytes",
                flags.limit_all_results_bytes,
            )),
            query_time: duration_or_never("limit-query-time", flags.limit_query_time)?,
            query_memory: values("limit-query-memory", flags.limit_query_memory, 4)?,
            write_steps: amount(flags.limit_write_steps),
            write_pages: amount(flags.limit_write_pages),
            write_memory: values("limit-write-memory", flags.limit_write_memory, 2)?,
            write_backlog_bytes: amount(share(
                "limit-write-backlog-bytes",
                flags.limit_write_backlog_bytes,
            )),
            transfer_rate: flags.limit_transfer_rate,
            history_bytes: amount(flags.limit_history_bytes).unwrap_or(u64::MAX),
            recorder_bytes: flags.limit_recorder_bytes,
            changes_bytes: amount(flags.limit_changes_bytes).unwrap_or(u64::MAX),
            free_space_bytes: flags.limit_free_space,
            wal_bytes: amount(flags.limit_wal_bytes),
            log_bytes: amount(flags.limit_log_bytes),
            transactions: transaction_limits(flags, memory)?,
        })
    }
}

/// By default, the largest body leaves space only for much smaller ones.
fn all_bodies_bytes(flags: &OwnFlags, memory: Option<u64>) -> u64 {
    let flag = flags.limit_all_bodies_bytes;
    match memory {
        Some(memory) if !flags.explicit.contains("limit-all-bodies-bytes") => {
            let chosen_body = if flags.explicit.contains("limit-body-bytes") {
                amount(flags.limit_body_bytes).unwrap_or(u64::MAX)
            } else {
                0
            };
            flag.min(chosen_body.clamp(memory / 32 * 5, memory / 4)).max(SHARE_MIN)
        }
        _ => flag,
    }
}

/// A decoded parameter takes about 64 bytes, and the parameters may take as much as a body.
fn parameters(memory: Option<u64>) -> usize {
    let affordable = memory.and_then(|memory| number(memory / 8 / 64));
    affordable.unwrap_or(usize::MAX).min(rq_http::Limits::default().parameters_max)
}

fn transaction_limits(
    flags: &OwnFlags,
    memory: Option<u64>,
) -> Result<TransactionLimits, ConfigError> {
    let mount_commit_bytes = match memory {
        Some(memory) if !flags.explicit.contains("limit-mount-commit") => {
            rq_node::default_mount_commit_bytes(memory)
        }
        _ => amount(flags.limit_mount_commit).unwrap_or(u64::MAX).min(512 << 20),
    };
    let time = |name, flag| Ok(duration_or_never(name, flag)?.unwrap_or(FOREVER));
    Ok(TransactionLimits {
        lock_idle: time("limit-lock-idle", flags.limit_lock_idle)?,
        lock_hold: time("limit-lock-hold", flags.limit_lock_hold)?,
        lock_wait: time("limit-lock-wait", flags.limit_lock_wait)?,
        lock_waiters: number(flags.limit_concurrent_requests)
            .map_or(usize::MAX, |requests| (requests - requests.div_ceil(4)).max(1)),
        idle: time("limit-transaction-idle", flags.limit_transaction_idle)?,
        sessions: number(flags.limit_sessions).unwrap_or(usize::MAX),
        snapshots: number(flags.limit_read_snapshots).unwrap_or(usize::MAX),
        mount_commit_bytes,
    })
}

/// Converts a limit for which zero means unlimited.
fn amount(limit: u64) -> Option<u64> {
    Some(limit).filter(|limit| *limit > 0)
}

/// Like [`amount`], saturating at `usize::MAX`.
fn number(limit: u64) -> Option<usize> {
    amount(limit).map(|limit| usize::try_from(limit).unwrap_or(usize::MAX))
}
