//! The order in which `-h` and the man page list the flags.

/// Headings with their flags, the most commonly used first. Every flag appears exactly once.
pub const TOPICS: &[(&str, &[&str])] = &[
    (
        "Common flags",
        &[
            "node-id",
            "http-addr",
            "raft-addr",
            "http-adv-addr",
            "raft-adv-addr",
            "join",
            "bootstrap-expect",
            "auth",
            "fk",
            "version",
        ],
    ),
    ("Configuration file", &["config", "check", "print-config"]),
    (
        "Cluster membership and discovery",
        &[
            "raft-non-voter",
            "raft-leader-priority",
            "join-attempts",
            "join-interval",
            "bootstrap-expect-timeout",
            "disco-mode",
            "disco-config",
            "disco-key",
            "raft-reap-node-timeout",
            "raft-reap-read-only-node-timeout",
            "raft-shutdown-stepdown",
            "raft-cluster-remove-shutdown",
            "raft-remove-shutdown",
        ],
    ),
    (
        "HTTPS and CORS",
        &[
            "http-cert",
            "http-key",
            "http-ca-cert",
            "http-verify-client",
            "http-verify-common-name",
            "http-allow-origin",
            "http-allow-host",
        ],
    ),
    (
        "Security between nodes",
        &[
            "join-as",
            "join-as-password-file",
            "cluster-secret-file",
            "node-cert",
            "node-key",
            "node-ca-cert",
            "node-verify-client",
            "node-verify-common-name",
            "node-verify-server-name",
            "node-no-verify",
        ],
    ),
    (
        "Backups and point-in-time recovery",
        &[
            "auto-backup",
            "auto-restore",
            "archive",
            "archive-interval",
            "archive-keep",
            "archive-levels",
            "archive-proof-interval",
            "restore-from",
            "follow-archive",
            "archive-at",
            "encrypt-to",
            "identity",
        ],
    ),
    ("Change data capture", &["cdc-config", "record-changes", "history-keep"]),
    (
        "Database",
        &[
            "extensions-path",
            "deterministic-functions",
            "db-max-ro-conns",
            "auto-vacuum-int",
            "auto-optimize-int",
            "check-interval",
            "stay-compatible",
        ],
    ),
    (
        "Logging and metrics",
        &[
            "log-level",
            "log-format",
            "log-slow",
            "raft-log-level",
            "heartbeat-url",
            "otlp-endpoint",
            "otlp-interval",
            "otlp-insecure",
            "otlp-ca-cert",
            "otlp-cert",
            "otlp-key",
            "otlp-no-verify",
        ],
    ),
    (
        "Queued writes",
        &[
            "write-queue-capacity",
            "write-queue-batch-size",
            "write-queue-timeout",
            "write-queue-tx",
        ],
    ),
    (
        "Raft timeouts and snapshots",
        &[
            "raft-heartbeat-timeout",
            "raft-election-timeout",
            "raft-leader-lease-timeout",
            "raft-commit-timeout",
            "raft-apply-timeout",
            "cluster-connect-timeout",
            "raft-snap",
            "raft-snap-wal-size",
            "raft-snap-int",
            "compress-snap-transport",
        ],
    ),
    (
        "Limits on connections and requests",
        &[
            "limit-connections",
            "limit-concurrent-requests",
            "limit-statements",
            "limit-header-bytes",
            "limit-body-bytes",
            "limit-all-bodies-bytes",
            "limit-header-time",
            "limit-body-pause",
            "limit-idle-time",
            "limit-request-time",
        ],
    ),
    (
        "Limits on transactions",
        &[
            "limit-lock-idle",
            "limit-lock-hold",
            "limit-lock-wait",
            "limit-transaction-idle",
            "limit-sessions",
            "limit-read-snapshots",
            "limit-mount-commit",
        ],
    ),
    (
        "Limits on queries and writes",
        &[
            "limit-query-time",
            "limit-query-memory",
            "limit-result-rows",
            "limit-result-bytes",
            "limit-all-results-bytes",
            "limit-write-steps",
            "limit-write-pages",
            "limit-write-memory",
            "limit-write-backlog-bytes",
        ],
    ),
    (
        "Limits on disk space and bandwidth",
        &[
            "limit-free-space",
            "limit-wal-bytes",
            "limit-log-bytes",
            "limit-changes-bytes",
            "limit-history-bytes",
            "limit-archive-bytes",
            "limit-transfer-rate",
        ],
    ),
    (
        "Diagnostics and compatibility",
        &["inspect", "compat-strict-infinity", "cpu-profile", "mem-profile", "trace-profile"],
    ),
];

/// Returns a flag's position among all flags, and its heading.
pub(super) fn position(name: &str) -> Option<(usize, &'static str)> {
    let flags =
        TOPICS.iter().flat_map(|(heading, flags)| flags.iter().map(move |flag| (*flag, *heading)));
    flags
        .enumerate()
        .find_map(|(order, (flag, heading))| (flag == name).then_some((order, heading)))
}
