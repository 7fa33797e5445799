//! The definition of every flag: name, type, default and help text.
//!
//! Parsing, the keys of `-config`, `-h`, the man page and the shell completions are all generated from here; [`crate::config`] validates
//! combinations of flags. A flag's type is given by its value name (`bool`, `string`, `int`, `uint`, `size`, `duration`),
//! and its position in the help by [`TOPICS`].
//!
//! The flags in this file are rqlited's, and keep its names and syntax. Additional flags are in [`own`].

mod manual;
mod own;
mod topics;
pub(crate) mod variables;

use std::ffi::OsString;

use clap::{Args, CommandFactory as _, Parser};

pub use crate::goflag::{GoDuration, Switch};
use crate::goflag::{Kind, parse_int, parse_size, parse_uint};
pub use manual::MAN_SECTIONS;
pub use own::{LogFormat, LogLevel, OwnFlags};
pub use topics::TOPICS;
pub use variables::Variables;

/// The summary and description in the man page.
const ABOUT: &str = "a node of a replicated SQLite database with an HTTP API";
const DESCRIPTION: &str = "\
A node keeps its data in the data directory, accepts SQL over HTTP, and acknowledges a write only \
when it is durable. Flags must precede the data directory. They take one or two dashes, and a \
value after = or a space; a boolean flag takes a value only after =. If a flag is repeated, the \
last value is used. Durations are written like 1.5h, 2m30s or 250ms, and sizes like 4096, 10MB or \
1GiB. -h lists the flags by topic.";

/// The flags that are not settings, and so are not keys of a configuration file.
pub(crate) const COMMAND_LINE_ONLY: [&str; 5] =
    ["config", "check", "print-config", "version", "inspect"];

/// The parsed command line, with defaults filled in.
#[derive(Clone, Debug, Parser)]
#[command(
    name = "rqd",
    version,
    about = ABOUT,
    long_about = DESCRIPTION,
    disable_help_flag = true,
    disable_version_flag = true,
    args_override_self = true,
    override_usage = "rqd [flags] <data directory>"
)]
pub struct Cli {
    /// The configuration file.
    #[command(flatten)]
    pub file: FileFlags,
    /// The version and the node ID.
    #[command(flatten)]
    pub general: GeneralFlags,
    /// The HTTP API.
    #[command(flatten)]
    pub http: HttpFlags,
    /// Connections between nodes.
    #[command(flatten)]
    pub internode: InternodeFlags,
    /// Joining, bootstrapping and discovery.
    #[command(flatten)]
    pub cluster: ClusterFlags,
    /// The database.
    #[command(flatten)]
    pub sqlite: SqliteFlags,
    /// Raft.
    #[command(flatten)]
    pub raft: RaftFlags,
    /// The queue of `/db/execute?queue`.
    #[command(flatten)]
    pub queue: QueueFlags,
    /// Authentication, backups and change data capture.
    #[command(flatten)]
    pub services: ServiceFlags,
    /// Metrics over OTLP.
    #[command(flatten)]
    pub otlp: OtlpFlags,
    /// Profiling.
    #[command(flatten)]
    pub profiling: ProfilingFlags,
    /// Flags rqlited does not have.
    #[command(flatten)]
    pub own: OwnFlags,
    /// The settings from the environment.
    #[arg(skip)]
    pub variables: Variables,
    /// Directory for all data of the node; created if it does not exist
    #[arg(value_name = "data directory", value_hint = clap::ValueHint::DirPath)]
    pub args: Vec<OsString>,
}

impl Cli {
    /// The interval between metric exports, and the name of the flag that has set it.
    pub(crate) fn otlp_interval(&self) -> (&'static str, GoDuration) {
        if self.own.explicit.contains("otlp-interval") {
            ("otlp-interval", self.otlp.otlp_interval)
        } else {
            ("otlp-metrics-interval", self.otlp.otlp_metrics_interval)
        }
    }
}

/// Returns the definition as a clap command.
pub fn command() -> clap::Command {
    Cli::command().mut_args(|flag| {
        let flag = match Kind::of(&flag) {
            Kind::Bool => flag.num_args(0..=1).require_equals(true).default_missing_value("true"),
            Kind::Text | Kind::Int | Kind::Uint | Kind::Size | Kind::Duration => flag,
        };
        // As in Go, a default of zero is not shown.
        let is_zero = flag
            .get_default_values()
            .iter()
            .all(|value| ["", "false", "0", "0s", "0h"].iter().any(|zero| value == zero));
        let flag = flag.hide_default_value(is_zero);
        match flag.get_long().and_then(topics::position) {
            Some((order, heading)) => flag.display_order(order).help_heading(heading),
            None => flag,
        }
    })
}

/// Whether a flag accepts inline JSON, and so a table in a configuration file. Its help text states that.
pub(crate) fn accepts_json(flag: &clap::Arg) -> bool {
    flag.get_help().is_some_and(|help| help.to_string().contains("inline JSON"))
}

/// The configuration file. rqlited does not have these flags.
#[derive(Args, Clone, Debug)]
pub struct FileFlags {
    /// TOML file whose keys are the names of these flags, plus data-dir. The command line overrides it
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub config: String,
    /// Validate the settings, and the files and extensions that they name, then exit. Changes nothing and opens no port
    #[arg(long, value_name = "bool", default_value = "false")]
    pub check: Switch,
    /// Print the effective settings as a configuration file, without secrets, then exit
    #[arg(long, value_name = "bool", default_value = "false")]
    pub print_config: Switch,
}

/// The version and the node ID.
#[derive(Args, Clone, Debug)]
pub struct GeneralFlags {
    /// Print the version and build information, then exit
    #[arg(long, value_name = "bool", default_value = "false")]
    pub version: Switch,
    /// Unique ID of this node in the cluster; it cannot change for a data directory. Default: the stored
    /// ID, or at first start the advertised Raft address
    #[arg(long, value_name = "string", default_value = "")]
    pub node_id: String,
}

/// The HTTP API.
#[derive(Args, Clone, Debug)]
pub struct HttpFlags {
    /// Listen address of the HTTP API. For HTTPS, also set -http-cert and -http-key
    #[arg(long, value_name = "string", default_value = "localhost:4001")]
    pub http_addr: String,
    /// HTTP address advertised to clients and other nodes. Default: -http-addr
    #[arg(long, value_name = "string", default_value = "")]
    pub http_adv_addr: String,
    /// Origin whose web pages may call the API, or * for all; sent as Access-Control-Allow-Origin (CORS). Default: none
    #[arg(long, value_name = "string", default_value = "")]
    pub http_allow_origin: String,
    /// CA certificates (PEM file) that verify HTTP clients with -http-verify-client; reloaded on change
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub http_ca_cert: String,
    /// Server certificate (PEM file) of the HTTP API; enables HTTPS. Reloaded on change
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub http_cert: String,
    /// Private key (PEM file) for -http-cert
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub http_key: String,
    /// Require a valid certificate from every HTTP client (mTLS). Requires -http-ca-cert
    #[arg(long, value_name = "bool", default_value = "false")]
    pub http_verify_client: Switch,
    /// Common name (CN) that client certificates must have. Requires -http-verify-client
    #[arg(long, value_name = "string", default_value = "")]
    pub http_verify_common_name: String,
    /// Accepted for compatibility with rqlite; has no effect: no profiles are served
    #[arg(long, value_name = "bool", default_value = "false")]
    pub http_pprof: Switch,
}

/// Connections between nodes.
#[derive(Args, Clone, Debug)]
pub struct InternodeFlags {
    /// Listen address for connections from other nodes
    #[arg(long, value_name = "string", default_value = "localhost:4002")]
    pub raft_addr: String,
    /// Raft address advertised to other nodes. Default: -raft-addr
    #[arg(long, value_name = "string", default_value = "")]
    pub raft_adv_addr: String,
    /// Certificate (PEM file) for connections between nodes; enables TLS for them. Reloaded on change
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub node_cert: String,
    /// Private key (PEM file) for -node-cert
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub node_key: String,
    /// CA certificates (PEM file) that verify other nodes; reloaded on change. Default: the system's trust
    /// store
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub node_ca_cert: String,
    /// Do not verify the certificates of nodes that this node connects to
    #[arg(long, value_name = "bool", default_value = "false")]
    pub node_no_verify: Switch,
    /// Require a valid certificate from every node that connects (mTLS). Requires -node-cert and -node-ca-cert
    #[arg(long, value_name = "bool", default_value = "false")]
    pub node_verify_client: Switch,
    /// Host name to verify in other nodes' certificates. Default: the host being connected to
    #[arg(long, value_name = "string", default_value = "")]
    pub node_verify_server_name: String,
    /// Common name (CN) that the certificates of connecting nodes must have. Requires -node-verify-client
    #[arg(long, value_name = "string", default_value = "")]
    pub node_verify_common_name: String,
    /// Timeout for connecting to another node, including the TLS handshake
    #[arg(long, value_name = "duration", default_value = "30s")]
    pub cluster_connect_timeout: GoDuration,
    /// Compress the snapshots that are sent to new or lagging nodes
    #[arg(long, value_name = "bool", default_value = "false")]
    pub compress_snap_transport: Switch,
    /// Accepted for compatibility with rqlite; has no effect. See -limit-body-bytes
    #[arg(long, value_name = "int", default_value = "1073741824", value_parser = parse_int, allow_hyphen_values = true)]
    pub node_max_request_size: i64,
}

/// Joining, bootstrapping and discovery.
#[derive(Args, Clone, Debug)]
pub struct ClusterFlags {
    /// Comma-separated Raft addresses of nodes through which to join a cluster
    #[arg(long, value_name = "string", default_value = "")]
    pub join: String,
    /// How many times to try the -join addresses before giving up
    #[arg(long, value_name = "int", default_value = "5", value_parser = parse_int, allow_hyphen_values = true)]
    pub join_attempts: i64,
    /// Delay between join attempts
    #[arg(long, value_name = "duration", default_value = "3s")]
    pub join_interval: GoDuration,
    /// User from the -auth file to authenticate as when joining. Default: anonymous
    #[arg(long, value_name = "string", default_value = "")]
    pub join_as: String,
    /// Number of voters that must find each other before they bootstrap a new cluster. 0 bootstraps
    /// immediately; more than 1 requires -join or -disco-mode
    #[arg(long, value_name = "int", default_value = "0", value_parser = parse_int, allow_hyphen_values = true)]
    pub bootstrap_expect: i64,
    /// Timeout for bootstrapping a cluster with -bootstrap-expect
    #[arg(long, value_name = "duration", default_value = "120s")]
    pub bootstrap_expect_timeout: GoDuration,
    /// Node discovery method: consul-kv, etcd-kv, dns or dns-srv. Default: none
    #[arg(long, value_name = "string", default_value = "")]
    pub disco_mode: String,
    /// Key prefix in Consul or etcd; must be unique for each cluster
    #[arg(long, value_name = "string", default_value = "rqlite")]
    pub disco_key: String,
    /// Discovery configuration: the path of a JSON file, or inline JSON
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub disco_config: String,
    /// Join as a read replica, which does not vote. To change the role later, use rqctl node promote or
    /// demote
    #[arg(long, value_name = "bool", default_value = "false")]
    pub raft_non_voter: Switch,
    /// Leadership priority. Leadership moves to the healthy voter with the highest value
    #[arg(long, value_name = "uint", default_value = "0", value_parser = parse_uint)]
    pub raft_leader_priority: u64,
}

/// The database.
#[derive(Args, Clone, Debug)]
pub struct SqliteFlags {
    /// Enforce foreign key constraints. Must be the same on all nodes
    #[arg(long, value_name = "bool", default_value = "false")]
    pub fk: Switch,
    /// Maximum number of read-only database connections. 0 means unlimited
    #[arg(long, value_name = "int", default_value = "256", value_parser = parse_int, allow_hyphen_values = true)]
    pub db_max_ro_conns: i64,
    /// Interval between automatic runs of VACUUM. 0 disables them
    #[arg(long, value_name = "duration", default_value = "0s")]
    pub auto_vacuum_int: GoDuration,
    /// Interval between automatic runs of PRAGMA optimize. 0 disables them
    #[arg(long, value_name = "duration", default_value = "24h")]
    pub auto_optimize_int: GoDuration,
    /// Comma-separated files, directories or archives (zip, tar.gz) of SQLite extensions to load. Must be
    /// the same on all nodes
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::AnyPath)]
    pub extensions_path: String,
    /// Log statements with their values: stderr for all of them, or a JSON file or inline JSON with a
    /// threshold; see rqctl manual operation. -log-slow logs no values
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub query_log: String,
}

/// Raft.
#[derive(Args, Clone, Debug)]
pub struct RaftFlags {
    /// Minimum level of Raft log messages: TRACE, DEBUG, INFO, WARN, ERROR or OFF
    #[arg(long, value_name = "string", default_value = "WARN")]
    pub raft_log_level: String,
    /// Number of log entries that triggers a snapshot
    #[arg(long, value_name = "uint", default_value = "8192", value_parser = parse_uint)]
    pub raft_snap: u64,
    /// SQLite WAL size that triggers a snapshot. 0 disables this trigger
    #[arg(long, value_name = "size", default_value = "4MiB", value_parser = parse_size)]
    pub raft_snap_wal_size: u64,
    /// Interval between checks for whether a snapshot is due
    #[arg(long, value_name = "duration", default_value = "10s")]
    pub raft_snap_int: GoDuration,
    /// The leader sends 8 heartbeats in this time. Must not exceed -raft-election-timeout
    #[arg(long, value_name = "duration", default_value = "1s")]
    pub raft_heartbeat_timeout: GoDuration,
    /// How long a follower waits without a heartbeat before it starts an election. Use at least 3 times the
    /// round-trip time between voters
    #[arg(long, value_name = "duration", default_value = "1s")]
    pub raft_election_timeout: GoDuration,
    /// Accepted for compatibility with rqlite; has no effect. The leader lease is 90% of
    /// -raft-election-timeout
    #[arg(long, value_name = "duration", default_value = "0s")]
    pub raft_leader_lease_timeout: GoDuration,
    /// Accepted for compatibility with rqlite; has no effect
    #[arg(long, value_name = "duration", default_value = "50ms")]
    pub raft_commit_timeout: GoDuration,
    /// How long a write may wait to enter the Raft log. 0 means no timeout
    #[arg(long, value_name = "duration", default_value = "10s")]
    pub raft_apply_timeout: GoDuration,
    /// Shut down Raft on a leader that is removed from its cluster
    #[arg(long, value_name = "bool", default_value = "false")]
    pub raft_remove_shutdown: Switch,
    /// Remove this node from the cluster when it shuts down
    #[arg(long, value_name = "bool", default_value = "false")]
    pub raft_cluster_remove_shutdown: Switch,
    /// Transfer leadership before shutting down
    #[arg(long, value_name = "bool", default_value = "true")]
    pub raft_shutdown_stepdown: Switch,
    /// Remove a voter from the cluster after it has been unreachable for this long. Default: never
    #[arg(long, value_name = "duration")]
    pub raft_reap_node_timeout: Option<GoDuration>,
    /// Remove a read replica from the cluster after it has been unreachable for this long. Default: never
    #[arg(long, value_name = "duration")]
    pub raft_reap_read_only_node_timeout: Option<GoDuration>,
}

/// The queue of `/db/execute?queue`.
#[derive(Args, Clone, Debug)]
pub struct QueueFlags {
    /// Maximum number of requests in the write queue; further requests wait
    #[arg(long, value_name = "int", default_value = "1024", value_parser = parse_int, allow_hyphen_values = true)]
    pub write_queue_capacity: i64,
    /// Maximum number of queued requests in one batch
    #[arg(long, value_name = "int", default_value = "128", value_parser = parse_int, allow_hyphen_values = true)]
    pub write_queue_batch_size: i64,
    /// How long to wait for a batch to fill before writing it. 0 waits until it is full
    #[arg(long, value_name = "duration", default_value = "50ms")]
    pub write_queue_timeout: GoDuration,
    /// Run each batch of queued requests in one transaction
    #[arg(long, value_name = "bool", default_value = "false")]
    pub write_queue_tx: Switch,
    /// Accepted for compatibility with rqlite; has no effect. A batch is retried for as long as it can
    /// succeed
    #[arg(long, value_name = "int", default_value = "1", value_parser = parse_int, allow_hyphen_values = true)]
    pub write_queue_retry: i64,
}

/// Authentication, backups and change data capture.
#[derive(Args, Clone, Debug)]
pub struct ServiceFlags {
    /// JSON file of users, passwords and permissions; reloaded on change. Default: no authentication,
    /// anyone has full access
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub auth: String,
    /// JSON file or inline JSON with the destination and interval of automatic backups. The leader uploads
    /// them, so set it on all nodes
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub auto_backup: String,
    /// JSON file or inline JSON that names a backup to restore into a new cluster. Default: start with an
    /// empty database
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub auto_restore: String,
    /// Destination of change data capture (CDC) events: a URL, stdout, a JSON file or inline JSON. The
    /// leader sends them, so set it on all nodes
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub cdc_config: String,
    /// Accepted for compatibility with rqlite; has no effect. Nodes use the -join-as user for CDC
    #[arg(long, value_name = "string", default_value = "")]
    pub cdc_as: String,
}

/// Metrics over OTLP.
#[derive(Args, Clone, Debug)]
pub struct OtlpFlags {
    /// Address (host:port) of an OpenTelemetry collector to export metrics to. Default: no export
    #[arg(long, value_name = "string", default_value = "")]
    pub otlp_endpoint: String,
    /// Interval between metric exports
    #[arg(long, value_name = "duration", default_value = "30s", overrides_with = "otlp_interval")]
    pub otlp_metrics_interval: GoDuration,
    /// Another name for -otlp-metrics-interval
    #[arg(long, value_name = "duration", default_value = "30s")]
    pub otlp_interval: GoDuration,
    /// Connect to the collector without TLS
    #[arg(long, value_name = "bool", default_value = "false")]
    pub otlp_insecure: Switch,
    /// Do not verify the collector's certificate
    #[arg(long, value_name = "bool", default_value = "false")]
    pub otlp_no_verify: Switch,
    /// CA certificates (PEM file) that verify the collector. Default: the system's trust store
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub otlp_ca_cert: String,
    /// Client certificate (PEM file) for the collector
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub otlp_cert: String,
    /// Private key (PEM file) for -otlp-cert
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub otlp_key: String,
}

/// Profiling flags, accepted for compatibility with existing scripts.
#[derive(Args, Clone, Debug)]
pub struct ProfilingFlags {
    /// Ignored with a warning: no CPU profile is written
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub cpu_profile: String,
    /// Ignored with a warning: no memory profile is written
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub mem_profile: String,
    /// Ignored with a warning: no trace is written
    #[arg(long, value_name = "string", default_value = "", value_hint = clap::ValueHint::FilePath)]
    pub trace_profile: String,
}
