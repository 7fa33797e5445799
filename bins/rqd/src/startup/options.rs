//! Converts the checked configuration to the options of each part.

use std::{sync::Arc, time::Duration};

use rq_http::{Build, Cluster, QueueOptions};
use rq_node::Budget;
use rq_security::{ServerTls, Users};

use super::cluster::Internode;
use crate::{config::Config, version};

/// The version of rqlite's API that is implemented.
pub(super) const API_VERSION: &str = "v10.11.2";

/// The maximum size of a write: its entry must fit into the log.
const WRITE_BYTES_MAX: usize = 512 << 20;
/// The lower bound of the write size limit, however small the body limit is.
const WRITE_BYTES_MIN: usize = 16 << 20;
/// How long a new node listens for an existing cluster before it bootstraps one. Members call each other several times
/// a second, and retry a failed connection within a third of a second.
const LISTEN_BEFORE_FOUNDING: Duration = Duration::from_millis(600);

/// The tools set `RQ_TEMPORARY_NODE` for a node with a new random secret, which no cluster can contact.
fn listen_before_founding() -> Duration {
    match std::env::var_os("RQ_TEMPORARY_NODE") {
        Some(_) => Duration::ZERO,
        None => LISTEN_BEFORE_FOUNDING,
    }
}

/// Returns the options of the HTTP server.
pub(crate) fn http_options(
    config: &Config,
    users: Arc<Users>,
    tls: Option<Arc<ServerTls>>,
    internode: &Internode,
) -> rq_http::Options {
    let limits = &config.limits;
    rq_http::Options {
        listen: config.http.bind.as_str().to_owned(),
        advertised: config.http.advertised.as_str().to_owned(),
        tls,
        users,
        allow_origin: config.http.allow_origin.clone(),
        allowed_hosts: allowed_hosts(config),
        fail_on_infinity: config.strict_infinity,
        dropped_log_lines: crate::telemetry::dropped_lines(),
        cluster: Cluster {
            network: Some(Arc::clone(&internode.network)),
            tls: internode.tls.clone(),
            secret: config.internode.secret.is_some(),
            is_secret_optional: config.internode.is_secret_optional,
            connect_timeout: config.internode.connect_timeout,
            reap_voters_after: config.cluster.reap_voters_after.unwrap_or_default(),
            reap_replicas_after: config.cluster.reap_replicas_after.unwrap_or_default(),
            compress: config.internode.compress,
        },
        build: Build {
            api_version: API_VERSION.to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            commit: version::COMMIT.to_owned(),
            build_time: "unknown".to_owned(),
            toolchain: version::COMPILER.to_owned(),
            command: "rustc".to_owned(),
        },
        queue: QueueOptions {
            capacity: config.queue.capacity,
            batch_size: config.queue.batch_size,
            timeout: config.queue.timeout.unwrap_or_default(),
            transaction: config.queue.transaction,
        },
        limits: rq_http::Limits {
            head_bytes_max: limits.header_bytes,
            body_bytes_max: limits.body_bytes.unwrap_or_default(),
            bodies_bytes_max: limits.all_bodies_bytes.unwrap_or_default(),
            statements_max: limits.statements.unwrap_or_default(),
            parameters_max: limits.parameters,
            result_rows_max: limits.result_rows.unwrap_or_default(),
            result_bytes_max: saturated(limits.result_bytes),
            results_bytes_max: saturated(limits.all_results_bytes),
            requests_max: limits.concurrent_requests.unwrap_or_default(),
            connections_max: limits.connections.unwrap_or_default(),
            head_time_max: limits.header_time.unwrap_or_default(),
            body_pause_max: limits.body_pause.unwrap_or_default(),
            idle_time_max: limits.idle_time.unwrap_or_default(),
            request_time_max: limits.request_time.unwrap_or_default(),
            ..rq_http::Limits::default()
        },
    }
}

/// The host names that the operator has listed, and the node's own.
fn allowed_hosts(config: &Config) -> Vec<String> {
    let addresses =
        [&config.http.bind, &config.http.advertised, &config.raft_bind, &config.raft_advertised];
    let mut hosts = config.http.allowed_hosts.clone();
    hosts.extend(addresses.map(|address| address.host().to_owned()));
    hosts.push(rustix::system::uname().nodename().to_string_lossy().into_owned());
    hosts
}

/// A limit on bytes in memory; zero means unlimited.
fn saturated(limit: Option<u64>) -> usize {
    limit.map_or(0, |limit| usize::try_from(limit).unwrap_or(usize::MAX))
}

fn recording(config: &Config) -> rq_node::Recording {
    rq_node::Recording {
        always: config.record_changes || config.changes_to.is_some(),
        bytes_max: config.limits.changes_bytes,
        history_keep: config.history_keep,
        history_bytes_max: config.limits.history_bytes,
        keeps_undelivered: config.changes_to.is_some(),
    }
}

/// Returns the options of the node.
pub(crate) fn node_options(config: &Config, users: &Arc<Users>) -> rq_node::Options {
    let limits = &config.limits;
    let timing = &config.raft.timing;
    rq_node::Options {
        directory: config.data_directory.clone(),
        node_id: config.node_id.clone(),
        listen_before_founding: listen_before_founding(),
        raft_addr: config.raft_advertised.as_str().to_owned(),
        api_url: config.api_url(),
        api_version: API_VERSION.to_owned(),
        replica: config.cluster.replica,
        leader_priority: config.cluster.leader_priority,
        users: Arc::clone(users),
        reap: rq_node::Reap {
            voters_after: config.cluster.reap_voters_after.unwrap_or_default(),
            replicas_after: config.cluster.reap_replicas_after.unwrap_or_default(),
        },
        sending: rq_node::Sending {
            compress: config.internode.compress,
            bytes_per_second: limits.transfer_rate,
        },
        slow_log: config.log.slow,
        recording: recording(config),
        foreign_keys: config.sqlite.foreign_keys,
        readers_max: config.sqlite.read_connections_max,
        budget: Budget {
            steps: limits.write_steps.unwrap_or_default(),
            pages: limits.write_pages.unwrap_or_default(),
            memory: limits.write_memory,
        },
        limits: node_limits(config),
        transactions: limits.transactions,
        snapshots: rq_node::Snapshots {
            entries: config.raft.snapshot_entries,
            wal_bytes: config.raft.snapshot_wal_bytes.unwrap_or_default(),
            interval: config.raft.snapshot_interval,
            trailing_entries: config.raft.trailing_entries,
            log_bytes_max: limits.log_bytes.unwrap_or(u64::MAX),
        },
        log: rq_node::LogOptions::default(),
        timing: rq_node::Timing {
            heartbeat_timeout: timing.heartbeat_timeout,
            election_timeout: timing.election_timeout,
            lease_timeout: timing.leader_lease_timeout,
            commit_timeout: timing.commit_timeout,
        },
        auto_vacuum_interval: config.sqlite.vacuum_interval.unwrap_or_default(),
        auto_optimize_interval: config.sqlite.optimize_interval.unwrap_or_default(),
        check_interval: config.check_interval,
        compatible_with: config.compatible_with,
        serves_archive: config.archive.follow.is_some(),
    }
}

fn node_limits(config: &Config) -> rq_node::Limits {
    let limits = &config.limits;
    rq_node::Limits {
        statements_max: limits.statements.unwrap_or(usize::MAX),
        parameters_max: limits.parameters,
        explicit: limits.explicit,
        memory_bytes: limits.memory.unwrap_or(u64::MAX),
        request_bytes_max: match saturated(limits.body_bytes) {
            0 => WRITE_BYTES_MAX,
            // Short values take more space decoded than in the body.
            bytes => bytes.saturating_mul(2).clamp(WRITE_BYTES_MIN, WRITE_BYTES_MAX),
        },
        result_rows_max: limits.result_rows.unwrap_or(u64::MAX),
        result_bytes_max: limits.result_bytes.unwrap_or(u64::MAX),
        query_time_max: limits.query_time.unwrap_or_default(),
        query_memory_max: limits.query_memory,
        backlog_bytes_max: limits.write_backlog_bytes.unwrap_or(u64::MAX),
        enqueue_timeout: config.raft.apply_timeout.unwrap_or(crate::config::FOREVER),
        // The node must report *not done* before the HTTP server abandons the request. For
        // libSQL's clients, that happens up to 5 s before the limit, or after half of it.
        write_wait_max: limits
            .request_time
            .map(|limit| limit.saturating_sub(Duration::from_secs(6)).max(limit / 3)),
        free_bytes_min: limits.free_space_bytes,
        wal_bytes_max: limits.wal_bytes.unwrap_or(u64::MAX),
    }
}

/// The time zone that this node proposes for SQL. `rqctl rehearse` gives its temporary node the
/// zone of the real cluster in `RQ_LEADER_ZONE`.
pub(super) fn machine_zone() -> Result<rq_node::Zone, String> {
    match std::env::var("RQ_LEADER_ZONE") {
        Ok(text) => text.parse().map_err(|error| format!("RQ_LEADER_ZONE: {error}")),
        Err(_) => Ok(rq_node::Zone::of_machine()),
    }
}
