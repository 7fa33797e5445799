//! Checks the command line and converts it to a typed, complete configuration.
//!
//! [`Config::check`] applies the rules of rqlited in its order and with its messages, because scripts test for them;
//! then our own. It stops at the first problem. It opens, binds and creates nothing; on disk it only checks whether
//! paths of extensions exist. Settings that are valid but unsafe are the subject of `refusals`.

mod address;
mod archive;
mod cluster;
mod json;
mod limits;
mod memory;
mod profiles;
mod rules;
mod slow_log;
mod timing;

use std::{
    ffi::OsString,
    fmt, io,
    path::{self, PathBuf},
    time::Duration,
};

use rq_node::CompatibleRelease;
use rq_security::{ClientCertificates, ServerTlsOptions};
use rq_text::duration::ambiguous_minutes;

pub use crate::cli::{LogFormat, LogLevel};
pub use address::HostPort;
pub use archive::ArchiveConfig;
pub use cluster::{ClusterConfig, Forming, InternodeConfig, InternodeTls, JoinAs};
pub use json::JsonSource;
pub(crate) use limits::FOREVER;
pub use limits::Limits;
pub use timing::RaftTiming;

use crate::{
    cli::{Cli, QueueFlags, SqliteFlags, variables::HTTP_ALLOW_HOST},
    goflag::GoDuration,
};

/// The validated configuration of a node.
#[derive(Clone, Debug)]
pub struct Config {
    /// Whether to validate the files and exit, instead of starting a node.
    pub only_check: bool,
    /// The absolute path of the data directory, not yet checked.
    pub data_directory: PathBuf,
    /// The node ID; `None` uses the stored ID, or else the advertised Raft address.
    pub node_id: Option<String>,
    /// The HTTP API.
    pub http: HttpConfig,
    /// The address the internode port is bound to.
    pub raft_bind: HostPort,
    /// The address at which other nodes reach this one.
    pub raft_advertised: HostPort,
    /// Connections between nodes.
    pub internode: InternodeConfig,
    /// How this node joins or forms a cluster, and its role there.
    pub cluster: ClusterConfig,
    /// The database.
    pub sqlite: SqliteConfig,
    /// Raft's timeouts and snapshot thresholds.
    pub raft: RaftConfig,
    /// The queue of `/db/execute?queue`.
    pub queue: QueueConfig,
    /// The credentials file; `None` disables authentication.
    pub credentials: Option<PathBuf>,
    /// The configuration of automatic backups; `None` disables them.
    pub auto_backup: Option<JsonSource>,
    /// Files, directories and archives with SQLite extensions.
    pub extension_paths: Vec<PathBuf>,
    /// The functions of extensions that the operator lists as deterministic.
    pub deterministic_functions: Vec<String>,
    /// The monitor that the leader notifies while all is well.
    pub heartbeat: Option<rq_outbound::Heartbeat>,
    /// Where metrics are sent.
    pub metrics: Option<MetricsConfig>,
    /// The destination of change data capture (`-cdc-config`).
    pub changes_to: Option<String>,
    /// Whether row changes are recorded even without a subscriber.
    pub record_changes: bool,
    /// The configuration that names the backup to restore into a new cluster.
    pub auto_restore: Option<JsonSource>,
    /// The node's archive settings.
    pub archive: ArchiveConfig,
    /// The interval between consistency checks against the voters; zero disables them.
    pub check_interval: Duration,
    /// The release to which a downgrade must remain possible.
    pub compatible_with: Option<CompatibleRelease>,
    /// How long the history of writes is kept.
    pub history_keep: Duration,
    /// The retention flags whose values are ambiguous. They do not prevent a start, but remove nothing.
    pub retention_problems: Vec<String>,
    /// Resource limits.
    pub limits: Limits,
    /// Whether an infinite number fails the whole response.
    pub strict_infinity: bool,
    /// The log format and levels.
    pub log: LogConfig,
    /// Warnings to log at start about settings that are accepted, but have no effect or an unexpected one.
    pub warnings: Vec<String>,
    /// The refusals of unsafe settings, for `-check` to report. Without that flag, they have prevented the start.
    pub refusals: Vec<String>,
}

/// The HTTP API.
#[derive(Clone, Debug)]
pub struct HttpConfig {
    /// The address it is bound to.
    pub bind: HostPort,
    /// The address at which clients reach it.
    pub advertised: HostPort,
    /// The value of the `Access-Control-Allow-Origin` header; `None` sends none.
    pub allow_origin: Option<String>,
    /// The names of `-http-allow-host` and its environment variable.
    pub allowed_hosts: Vec<String>,
    /// The TLS files; `None` serves plain HTTP.
    pub tls: Option<ServerTlsOptions>,
}

/// The database.
#[derive(Clone, Copy, Debug)]
pub struct SqliteConfig {
    /// Whether foreign keys are enforced.
    pub foreign_keys: bool,
    /// The maximum number of read-only connections; `None` means unlimited.
    pub read_connections_max: Option<usize>,
    /// The interval between runs of VACUUM; `None` disables them.
    pub vacuum_interval: Option<Duration>,
    /// The interval between runs of `PRAGMA optimize`; `None` disables them.
    pub optimize_interval: Option<Duration>,
}

/// Raft's timeouts and snapshot thresholds. Flags that are zero have been replaced by their defaults.
#[derive(Clone, Copy, Debug)]
pub struct RaftConfig {
    /// The heartbeat and election timeouts.
    pub timing: RaftTiming,
    /// The number of log entries that triggers a snapshot.
    pub snapshot_entries: u64,
    /// How many log entries before a snapshot are kept.
    pub trailing_entries: u64,
    /// The WAL size that triggers a snapshot; `None` disables this trigger.
    pub snapshot_wal_bytes: Option<u64>,
    /// The interval between checks for whether a snapshot is due.
    pub snapshot_interval: Duration,
    /// How long a write may wait to be handed to Raft; `None` is no limit.
    pub apply_timeout: Option<Duration>,
}

/// The OTLP collector.
#[derive(Clone, Debug)]
pub struct MetricsConfig {
    /// Its address, host:port.
    pub endpoint: String,
    /// The interval between exports.
    pub interval: Duration,
    /// The TLS settings; `None` disables TLS.
    pub tls: Option<rq_otlp::TlsFiles>,
}

/// The queue of `/db/execute?queue`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueConfig {
    /// The maximum number of queued requests, at least one; further requests wait.
    pub capacity: usize,
    /// How many requests are written together, at least one.
    pub batch_size: usize,
    /// How long a request waits for others; `None` waits until there are enough.
    pub timeout: Option<Duration>,
    /// Whether requests written together share one transaction.
    pub transaction: bool,
}

/// The log format and levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// The log format.
    pub format: LogFormat,
    /// The minimum level of all messages except Raft's.
    pub level: LogLevel,
    /// The minimum level of Raft's messages.
    pub raft_level: LogLevel,
    /// Which statements are logged.
    pub slow: rq_node::SlowLog,
}

/// Why a command line cannot be run. The process exits with 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigError {
    /// Printed after `fatal: `.
    Fatal(String),
    /// Shown as it is.
    Bare(String),
    /// Shown as a log line.
    Logged(String),
}

impl ConfigError {
    fn fatal(text: impl Into<String>) -> Self {
        Self::Fatal(text.into())
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fatal(text) => write!(formatter, "fatal: {text}"),
            Self::Bare(text) | Self::Logged(text) => formatter.write_str(text),
        }
    }
}

impl Config {
    /// Validates a command line and fills in the defaults.
    ///
    /// The caller must handle `-version` first. The order of the rules is part of the interface: it decides which of
    /// several errors is reported.
    pub fn check(cli: &Cli) -> Result<Self, ConfigError> {
        rules::reap_timeouts(cli)?;
        let data_directory = data_directory(&cli.args)?;
        rules::extensions_exist(cli)?;
        rules::certificates(cli)?;
        let addresses = rules::addresses(cli)?;
        rules::cluster_formation(cli, &addresses)?;
        rules::otlp(cli)?;
        rules::discovery(cli)?;
        Ok(Self {
            archive: ArchiveConfig::check(cli, &data_directory)?,
            history_keep: history_keep(&cli.own.history_keep)?,
            retention_problems: retention_problems(cli),
            check_interval: non_negative("check-interval", cli.own.check_interval)?,
            // `refusals` reports an invalid value.
            compatible_with: cli.own.stay_compatible.parse().ok(),
            only_check: cli.file.check.0,
            data_directory,
            node_id: given(&cli.general.node_id),
            http: HttpConfig {
                bind: addresses.http_bind,
                advertised: addresses.http_advertised,
                allow_origin: given(&cli.http.http_allow_origin),
                allowed_hosts: allowed_hosts(cli)?,
                tls: https(cli),
            },
            raft_bind: addresses.raft_bind,
            raft_advertised: addresses.raft_advertised,
            internode: InternodeConfig::check(cli)?,
            cluster: ClusterConfig::check(cli)?,
            sqlite: sqlite(&cli.sqlite)?,
            queue: queue(&cli.queue)?,
            credentials: given(&cli.services.auth).map(PathBuf::from),
            auto_backup: JsonSource::of(&cli.services.auto_backup),
            extension_paths: given(&cli.sqlite.extensions_path)
                .map(|list| list.split(',').map(PathBuf::from).collect())
                .unwrap_or_default(),
            deterministic_functions: deterministic_functions(cli),
            metrics: metrics(cli)?,
            heartbeat: heartbeat(&cli.own.heartbeat_url)?,
            changes_to: given(&cli.services.cdc_config),
            record_changes: cli.own.record_changes.0,
            auto_restore: JsonSource::of(&cli.services.auto_restore),
            limits: Limits::check(&cli.own, memory::available())?,
            strict_infinity: cli.own.compat_strict_infinity.0,
            log: log(cli)?,
            warnings: [cluster::warnings(cli), profiles::warnings(cli)].concat(),
            refusals: Vec::new(),
            // Last, as rqlited notices these only when it opens its store.
            raft: raft(cli)?,
        })
    }

    /// Returns the URL of the HTTP API as it is advertised to others.
    pub fn api_url(&self) -> String {
        let scheme = if self.http.tls.is_some() { "https" } else { "http" };
        format!("{scheme}://{}", self.http.advertised)
    }
}

fn history_keep(text: &str) -> Result<Duration, ConfigError> {
    if ambiguous_minutes("-history-keep", text).is_some() {
        return Ok(rq_text::duration::FOREVER);
    }
    let parsed =
        text.parse().map_err(|error| ConfigError::fatal(format!("-history-keep: {error}")))?;
    non_negative("history-keep", parsed)
}

fn retention_problems(cli: &Cli) -> Vec<String> {
    let flags =
        [("-history-keep", &cli.own.history_keep), ("-archive-keep", &cli.own.archive_keep)];
    flags.into_iter().filter_map(|(flag, value)| ambiguous_minutes(flag, value)).collect()
}

/// Finds the data directory among the arguments after the flags.
pub(crate) fn data_directory(args: &[OsString]) -> Result<PathBuf, ConfigError> {
    let missing = || ConfigError::fatal("data directory path is required");
    let (directory, rest) = args.split_first().ok_or_else(missing)?;
    if !rest.is_empty() {
        let rest = rq_text::arguments_without_credentials(rest);
        return Err(ConfigError::Bare(format!(
            "arguments after data directory ({}) are not accepted ([{}])",
            directory.to_string_lossy(),
            rest.join(" ")
        )));
    }
    let directory = match directory.to_str() {
        Some(text) => PathBuf::from(text.trim()),
        None => PathBuf::from(directory),
    };
    if directory.as_os_str().is_empty() {
        return Err(missing());
    }
    path::absolute(&directory).map_err(|error: io::Error| {
        ConfigError::fatal(format!("failed to make {} absolute: {error}", directory.display()))
    })
}

fn allowed_hosts(cli: &Cli) -> Result<Vec<String>, ConfigError> {
    let lists = [
        ("-http-allow-host", &cli.own.http_allow_host),
        (HTTP_ALLOW_HOST, &cli.variables.http_allow_host),
    ];
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);

    let mut hosts = Vec::new();
    for (setting, list) in lists {
        for host in list.split(',').map(str::trim).filter(|host| !host.is_empty()) {
            if !host.strip_prefix("*.").unwrap_or(host).bytes().all(is_allowed) {
                return Err(ConfigError::fatal(format!(
                    "{setting}: {host:?} is not a host name; write it without a scheme or port, as in \
                     db.example or *.example"
                )));
            }
            hosts.push(host.to_owned());
        }
    }
    Ok(hosts)
}

fn https(cli: &Cli) -> Option<ServerTlsOptions> {
    let flags = &cli.http;
    let clients = if flags.http_verify_client.0 {
        ClientCertificates::Required {
            authority: given(&flags.http_ca_cert).map(PathBuf::from),
            common_name: given(&flags.http_verify_common_name),
        }
    } else {
        ClientCertificates::NotAsked
    };
    Some(ServerTlsOptions {
        certificate: given(&flags.http_cert)?.into(),
        key: given(&flags.http_key)?.into(),
        clients,
    })
}

fn sqlite(flags: &SqliteFlags) -> Result<SqliteConfig, ConfigError> {
    Ok(SqliteConfig {
        foreign_keys: flags.fk.0,
        read_connections_max: usize::try_from(flags.db_max_ro_conns)
            .ok()
            .filter(|connections| *connections > 0),
        vacuum_interval: duration_or_never("auto-vacuum-int", flags.auto_vacuum_int)?,
        optimize_interval: duration_or_never("auto-optimize-int", flags.auto_optimize_int)?,
    })
}

fn heartbeat(url: &str) -> Result<Option<rq_outbound::Heartbeat>, ConfigError> {
    let heartbeat = (!url.is_empty()).then(|| rq_outbound::Heartbeat::new(url)).transpose();
    heartbeat.map_err(|reason| ConfigError::fatal(format!("-heartbeat-url: {reason}")))
}

fn metrics(cli: &Cli) -> Result<Option<MetricsConfig>, ConfigError> {
    let flags = &cli.otlp;
    let (interval_flag, interval) = cli.otlp_interval();
    let Some(endpoint) = given(&flags.otlp_endpoint) else { return Ok(None) };
    let tls = rq_otlp::TlsFiles {
        ca_cert_file: flags.otlp_ca_cert.clone(),
        cert_file: flags.otlp_cert.clone(),
        key_file: flags.otlp_key.clone(),
        insecure_skip_verify: flags.otlp_no_verify.0,
        server_name: String::new(),
    };
    Ok(Some(MetricsConfig {
        endpoint,
        interval: non_negative(interval_flag, interval)?,
        tls: (!flags.otlp_insecure.0).then_some(tls),
    }))
}

fn queue(flags: &QueueFlags) -> Result<QueueConfig, ConfigError> {
    let positive = |name: &str, number: i64| match usize::try_from(number) {
        Ok(number) if number > 0 => Ok(number),
        _ => Err(ConfigError::fatal(format!("-{name} must be greater than 0"))),
    };
    Ok(QueueConfig {
        capacity: positive("write-queue-capacity", flags.write_queue_capacity)?,
        batch_size: positive("write-queue-batch-size", flags.write_queue_batch_size)?,
        timeout: duration_or_never("write-queue-timeout", flags.write_queue_timeout)?,
        transaction: flags.write_queue_tx.0,
    })
}

fn raft(cli: &Cli) -> Result<RaftConfig, ConfigError> {
    /// The defaults that apply when the threshold is zero.
    const SNAPSHOT_ENTRIES: u64 = 8192;
    const TRAILING_ENTRIES: u64 = 10_240;
    let flags = &cli.raft;
    let (snapshot_entries, trailing_entries) = match flags.raft_snap {
        0 => (SNAPSHOT_ENTRIES, TRAILING_ENTRIES),
        entries => (entries, entries.saturating_add(entries / 4)),
    };
    let by_time_alone = flags.raft_snap_int == GoDuration::default();
    Ok(RaftConfig {
        apply_timeout: duration_or_never("raft-apply-timeout", flags.raft_apply_timeout)?,
        snapshot_entries,
        trailing_entries,
        // As in rqlite, an interval of zero disables the WAL size trigger.
        snapshot_wal_bytes: Some(flags.raft_snap_wal_size)
            .filter(|bytes| *bytes > 0 && !by_time_alone),
        snapshot_interval: timing::snapshot_interval(flags)?,
        timing: RaftTiming::check(flags)?,
    })
}

fn log(cli: &Cli) -> Result<LogConfig, ConfigError> {
    let raft_level = match cli.raft.raft_log_level.to_ascii_uppercase().as_str() {
        "TRACE" => LogLevel::Trace,
        "DEBUG" => LogLevel::Debug,
        "WARN" => LogLevel::Warn,
        "ERROR" => LogLevel::Error,
        "OFF" => LogLevel::Off,
        // An unknown level means INFO, as in rqlite.
        _ => LogLevel::Info,
    };
    let slow = slow_log::check(cli)?;
    let (format, level) = (cli.own.log_format, cli.own.log_level);
    Ok(LogConfig { format, level, raft_level, slow })
}

/// Returns a flag's value, or `None` if it is empty.
fn given(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

/// Converts a duration that may be zero but not negative.
fn non_negative(flag: &str, duration: GoDuration) -> Result<Duration, ConfigError> {
    duration.to_std().ok_or_else(|| ConfigError::fatal(format!("-{flag} must not be negative")))
}

/// Converts a duration for which zero means never.
fn duration_or_never(flag: &str, duration: GoDuration) -> Result<Option<Duration>, ConfigError> {
    Ok(Some(non_negative(flag, duration)?).filter(|duration| !duration.is_zero()))
}

/// The names in `-deterministic-functions` and in its variable.
fn deterministic_functions(cli: &Cli) -> Vec<String> {
    let lists = [&cli.own.deterministic_functions, &cli.variables.deterministic_functions];
    let names = lists.into_iter().flat_map(|list| list.split(','));
    let names = names.map(|name| name.trim().trim_end_matches("()"));
    names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests;
