//! Options of the HTTP server, already validated: the caller parses flags and reports their errors.

use std::{sync::Arc, time::Duration};

use rq_node::{Counter, internode::TcpNetwork};
use rq_security::{ServerTls, Users};

use crate::limits::Limits;

/// Options of the HTTP server.
#[derive(Clone)]
pub struct Options {
    /// Where to listen, `host:port` (`-http-addr`).
    pub listen: String,
    /// The advertised address, `host:port` (`-http-adv-addr`).
    pub advertised: String,
    /// The TLS configuration; `None` serves plain HTTP.
    pub tls: Option<Arc<ServerTls>>,
    /// Users and their permissions.
    pub users: Arc<Users>,
    /// The value of `Access-Control-Allow-Origin` (`-http-allow-origin`); `None` leaves the header out.
    pub allow_origin: Option<String>,
    /// The names that a request's `Host` may have on loopback without authentication, in addition to those that always
    /// pass. A name may begin with `*.`.
    pub allowed_hosts: Vec<String>,
    /// This node's cluster settings, shown in `/status` only.
    pub cluster: Cluster,
    /// The program's version and build information.
    pub build: Build,
    /// How queued writes are batched.
    pub queue: QueueOptions,
    /// Whether an infinite number fails the whole response, instead of becoming a string.
    pub fail_on_infinity: bool,
    /// Resource limits and timeouts.
    pub limits: Limits,
    /// The number of log lines that the program has dropped, for the metrics.
    pub dropped_log_lines: Arc<Counter>,
}

/// Cluster settings, as `/status` shows them.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// The internode listener; `None` for a standalone node.
    pub network: Option<Arc<TcpNetwork>>,
    /// The certificates of the internode port, if it uses TLS.
    pub tls: Option<Arc<ServerTls>>,
    /// Whether nodes authenticate each other with a shared secret.
    pub secret: bool,
    /// Whether peers without that secret are accepted too.
    pub is_secret_optional: bool,
    /// How long another node may take to accept a connection (`-cluster-connect-timeout`).
    pub connect_timeout: Duration,
    /// After how long without contact voters are removed (`-raft-reap-node-timeout`); zero means never.
    pub reap_voters_after: Duration,
    /// After how long without contact read replicas are removed (`-raft-reap-read-only-node-timeout`); zero means
    /// never.
    pub reap_replicas_after: Duration,
    /// Whether snapshots are sent compressed (`-compress-snap-transport`).
    pub compress: bool,
}

/// The program's version and build information.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Build {
    /// The API version, as reported by `X-Rqlite-Version` and `build.version`: `v10.11.2`.
    pub api_version: String,
    /// The program's own version, as `Server: rqd/…` and `build.rq` state it.
    pub version: String,
    /// The commit that the program was built from, or `unknown`.
    pub commit: String,
    /// When the program was built, or `unknown`.
    pub build_time: String,
    /// The toolchain that the program was built with.
    pub toolchain: String,
    /// The command that the program was built with.
    pub command: String,
}

/// How queued writes are batched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueOptions {
    /// Maximum number of queued requests (`-write-queue-capacity`). Further clients wait.
    pub capacity: usize,
    /// Requests merged into one write (`-write-queue-batch-size`).
    pub batch_size: usize,
    /// How long the first request of a batch waits for others (`-write-queue-timeout`); zero waits
    /// until the batch is full.
    pub timeout: Duration,
    /// Whether each batch is one transaction (`-write-queue-tx`).
    pub transaction: bool,
}

impl Default for QueueOptions {
    fn default() -> Self {
        Self {
            capacity: 1024,
            batch_size: 128,
            timeout: Duration::from_millis(50),
            transaction: false,
        }
    }
}
