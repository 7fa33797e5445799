//! The subcommands of `app`.

use std::{ffi::OsString, path::PathBuf, time::Duration};

use clap::{Args, Subcommand, ValueHint};
use rq_mount_protocol::directory::parse_name;
use rq_terminal::settings::duration;

use super::{data::AppData, mount::Supervision};

/// The arguments of `rqctl app`.
#[derive(Clone, Debug, Subcommand)]
pub enum App {
    /// The commands that concern the stored files.
    #[command(flatten)]
    Data(AppData),
    /// Run an application on its directory, or wait as a standby
    ///
    /// Run the same command on two or more hosts. It ends when COMMAND exits by itself or after a signal, with the exit
    /// code of COMMAND. It needs Linux, FUSE and the permission "app:NAME".
    Run(AppRun),
    /// Make this machine a host: install and start "app run" as the systemd service rq-app@NAME
    ///
    /// Takes the arguments of "app run", and needs root. The service keeps the current directory, PATH and profile; its
    /// default --cache-dir is /var/lib/rq-app/NAME. Repeat the command to change the settings, which restarts the service.
    Enable(AppRun),
    /// Hand an application over to a standby, and remove its systemd service from this machine
    Disable {
        /// Name of the application
        #[arg(value_parser = parse_name)]
        name: String,
    },
    /// Run one command on the directory of a stopped application
    ///
    /// Use this to initialize, migrate or repair the files, after "app stop" or before any host runs. COMMAND has the
    /// terminal, and its exit code is that of rqctl. DIR may be the directory of a host that is standing by.
    Exec(AppExec),
    /// List the applications, with their hosts and their space
    List {
        /// Show only this application, with its local patterns and largest paths
        #[arg(value_parser = parse_name)]
        name: Option<String>,
    },
    /// Move an application to a standby, and wait until it is healthy
    Handover {
        /// The application.
        #[command(flatten)]
        app: AppName,
        /// Host name of the standby; nothing happens if that host is active [default: the one that has waited longest]
        #[arg(long, value_name = "HOST", value_hint = ValueHint::Hostname)]
        to: Option<String>,
    },
    /// Restart an application on its active host
    Restart(AppName),
    /// Stop an application until "app start"; its hosts wait as standbys
    Stop(AppName),
    /// Let a stopped or waiting application run
    Start {
        /// The application.
        #[command(flatten)]
        app: AppName,
        /// Continue without the writes that the cluster has lost
        #[arg(long)]
        accept_loss: bool,
    },
    /// Stop reporting an application that has no hosts; its data stays
    Forget(AppName),
}

/// The application that a command concerns.
#[derive(Args, Clone, Debug)]
pub struct AppName {
    /// Name of the application [default: the command of the exclusive mounts]
    #[arg(value_parser = parse_name)]
    pub name: Option<String>,
}

/// The arguments of `rqctl app run`.
#[derive(Args, Clone, Debug)]
pub struct AppRun {
    /// Name of the application
    #[arg(value_parser = parse_name)]
    pub name: String,
    /// Empty directory in which the files appear; created if absent. It rejects writes while nothing is mounted
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub directory: PathBuf,
    /// Command to run while this host is active
    #[arg(last = true, required_unless_present = "compose", value_name = "COMMAND")]
    pub command: Vec<OsString>,
    /// Run the Docker Compose project of "app create --compose", instead of a command. Needs root
    #[arg(long, conflicts_with_all = ["command", "run_as", "restart_on", "stop_command"])]
    pub compose: bool,
    /// How long after a failure of the active host a standby takes over
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    pub lease: Duration,
    /// Run all commands as this user. Needs root
    #[arg(long, value_name = "USER[:GROUP]")]
    pub run_as: Option<String>,
    /// Directory of this host's local files and state [default: below ~/.cache/rq/mounts]
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub cache_dir: Option<PathBuf>,
    /// Let other users use the files, as far as their modes permit. Implied for root
    #[arg(long)]
    pub allow_other: bool,
    /// How the command is checked and stopped.
    #[command(flatten)]
    pub supervision: Supervision,
}

/// The arguments of `rqctl app exec`.
#[derive(Args, Clone, Debug)]
pub struct AppExec {
    /// Name of the application
    #[arg(value_parser = parse_name)]
    pub name: String,
    /// Empty directory in which the files appear; created if absent
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub directory: PathBuf,
    /// Command to run
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub command: Vec<OsString>,
    /// The command is stopped within this time if the cluster becomes unreachable
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    pub lease: Duration,
    /// Run the command as this user. Needs root
    #[arg(long, value_name = "USER[:GROUP]")]
    pub run_as: Option<String>,
    /// Directory of this host's local files and state [default: below ~/.cache/rq/mounts]
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub cache_dir: Option<PathBuf>,
    /// Let other users use the files, as far as their modes permit. Implied for root
    #[arg(long)]
    pub allow_other: bool,
}
