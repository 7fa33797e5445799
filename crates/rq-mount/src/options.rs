//! The options of a mount, and of a host of a directory.

use std::{ffi::OsString, path::PathBuf, time::Duration};

/// The options of a mount, as the operator gave them.
#[derive(Clone, Debug)]
pub struct Options {
    /// How to reach the cluster.
    pub connection: rq_client::Options,
    /// Where to read the password again when a node rejects it.
    pub password_source: Option<PasswordSource>,
    /// The mount point; created if absent.
    pub directory: PathBuf,
    /// The file name of the database.
    pub name: String,
    /// The directory of the local copy; `None` derives one from the mount point.
    pub cache: Option<PathBuf>,
    /// Another path at which the database and its two companion files appear.
    pub bind: Option<PathBuf>,
    /// Whether applications may only read.
    pub read_only: bool,
    /// Whether to read without a lease.
    pub stale_reads: bool,
    /// The duration of the exclusive lease, if the command may run on one host only.
    pub exclusive: Option<Duration>,
    /// The owner of the files, as `USER[:GROUP]`.
    pub owner: Option<String>,
    /// The permission bits of the files.
    pub mode: u16,
    /// Whether other users may use the mount, as far as `mode` permits.
    pub allow_other: bool,
    /// The application.
    pub command: CommandOptions,
}

/// The options of a host of a replicated directory.
#[derive(Clone, Debug)]
pub struct HostOptions {
    /// How to reach the cluster.
    pub connection: rq_client::Options,
    /// Where to read the password again when a node rejects it.
    pub password_source: Option<PasswordSource>,
    /// The name of the directory in the cluster.
    pub name: String,
    /// The mount point; created if absent.
    pub directory: PathBuf,
    /// The directory of this host's local files and state; `None` derives one from the mount point.
    pub cache: Option<PathBuf>,
    /// The duration of the exclusive lease.
    pub lease: Duration,
    /// Whether other users may use the files, although this process is not root.
    pub allow_other: bool,
    /// The application.
    pub command: CommandOptions,
}

/// How an application is run, checked and stopped.
#[derive(Clone, Debug)]
pub struct CommandOptions {
    /// The program to run, and its arguments; empty for none.
    pub words: Vec<OsString>,
    /// The user who runs all commands, as `USER[:GROUP]`.
    pub run_as: Option<String>,
    /// A shell command that succeeds while the application works.
    pub health_command: Option<String>,
    /// How long after the start failed health checks are ignored, unless one has succeeded.
    pub health_grace: Duration,
    /// A shell command that stops the application.
    pub stop_command: Option<String>,
    /// How long a stop may take. `None` means 30 seconds, and no limit after a signal.
    pub stop_timeout: Option<Duration>,
    /// Prints a line about normal operation.
    pub inform: fn(&str),
    /// Prints a line about a problem.
    pub warn: fn(&str),
}

/// Where a password can be read repeatedly, as the first line.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub enum PasswordSource {
    /// A regular file.
    File(PathBuf),
    /// The output of a shell command.
    Command(String),
}
