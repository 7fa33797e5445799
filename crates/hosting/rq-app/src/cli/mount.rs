//! Arguments of `rqctl mount`.

use std::{ffi::OsString, net::IpAddr, path::PathBuf, time::Duration};

use clap::{ArgGroup, Args, ValueHint, builder::NonEmptyStringValueParser};
use rq_terminal::settings::duration;

/// A mount has other defaults than `app run`.
const MOUNT_STOP_TIMEOUT_HELP: &str = "How long a stop may take before SIGKILL, while the lease is renewed \
    [default: 30s; no limit after a signal to the mount]";

/// The arguments of `rqctl mount`.
#[derive(Args, Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
#[command(group = ArgGroup::new("supervised").args(["health_command", "stop_command", "stop_timeout", "address", "takeover_command", "restart_on"]).multiple(true).requires("exclusive"))]
#[command(mut_arg("stop_timeout", |flag| flag.help(MOUNT_STOP_TIMEOUT_HELP)))]
pub struct Mount {
    /// Empty directory in which the database appears; created if absent
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub directory: PathBuf,
    /// Command to run once the database is current. The mount ends with it, and exits with its exit code
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<OsString>,
    /// File name of the database
    #[arg(long, default_value = "app.db")]
    pub name: String,
    /// Also show the database at this path, where it cannot be renamed or deleted. Needs root
    #[arg(long, value_name = "PATH", value_hint = ValueHint::FilePath)]
    pub bind: Option<PathBuf>,
    /// Directory of the local copy [default: below ~/.cache/rq/mounts]
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub cache_dir: Option<PathBuf>,
    /// Reject writes
    #[arg(long)]
    pub read_only: bool,
    /// Read without a lease: other writers do not wait for this host, and reads continue without the cluster
    #[arg(long)]
    pub stale_reads: bool,
    /// Run the command on one host at a time. Other mounts with this flag wait as standbys
    #[arg(long, requires = "command")]
    pub exclusive: bool,
    /// How long after a failure of the active host a standby takes over
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration, requires = "exclusive")]
    pub lease: Duration,
    /// Run the command as this user. Needs root
    #[arg(long, value_name = "USER[:GROUP]", requires = "command")]
    pub run_as: Option<String>,
    /// Owner of the files [default: that of --run-as, or the current user]
    #[arg(long, value_name = "USER[:GROUP]")]
    pub owner: Option<String>,
    /// Permissions of the files, in octal
    #[arg(long, default_value = "600", value_parser = |text: &str| u16::from_str_radix(text, 8))]
    pub mode: u16,
    /// Let other users use the files, as far as --mode permits. Implied by another owner
    #[arg(long)]
    pub allow_other: bool,
    /// How the command is checked and stopped.
    #[command(flatten)]
    pub supervision: Supervision,
}

/// The flags that exclusive mounts share with `rqctl app run`.
#[derive(Args, Clone, Debug, Default)]
pub struct Supervision {
    /// Floating IPv4 or IPv6 address that the active host holds: a free one in the hosts' subnet. Repeatable. Needs root
    #[arg(long, value_name = "IP", value_parser = floating_address)]
    pub address: Vec<IpAddr>,
    /// Shell command to run once the application has started on this host. It is retried until it succeeds
    ///
    /// Its environment has `RQ_APP`, `RQ_APP_HOST`, `RQ_APP_PREVIOUS_HOST` and `RQ_APP_REASON`.
    #[arg(long, value_name = "COMMAND", value_hint = ValueHint::CommandString, value_parser = NonEmptyStringValueParser::new())]
    pub takeover_command: Option<String>,
    /// Exit code after which the command is started again on the same host. Repeatable
    #[arg(long, value_name = "CODE", value_delimiter = ',')]
    pub restart_on: Vec<u8>,
    /// Shell command that checks the application every 2 seconds. Three failures in a row move or restart it
    #[arg(long, value_name = "COMMAND", value_hint = ValueHint::CommandString, value_parser = NonEmptyStringValueParser::new())]
    pub health_command: Option<String>,
    /// How long the application may take to pass its first health check
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = duration, requires = "health_command")]
    pub health_grace: Duration,
    /// Shell command that stops the application. SIGTERM follows
    #[arg(long, value_name = "COMMAND", value_hint = ValueHint::CommandString, value_parser = NonEmptyStringValueParser::new())]
    pub stop_command: Option<String>,
    /// How long a stop may take before SIGKILL, while the lease is renewed [default: 30s; 15m for a Compose project]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub stop_timeout: Option<Duration>,
}

fn floating_address(text: &str) -> Result<IpAddr, &'static str> {
    text.parse()
        .map_err(|_| "expected an IP address such as 10.0.0.50, without a prefix length or a port")
}
