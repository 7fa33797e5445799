//! The options that both kinds of host share.

use std::{ffi::OsString, net::IpAddr, path::PathBuf, time::Duration};

use crate::command::ContainerFence;

/// How an application is run, checked and stopped.
#[derive(Clone, Debug)]
pub struct CommandOptions {
    /// The name of the application; `None` for the command of a mount.
    pub application: Option<String>,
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
    /// A shell command that runs once the application has started on this host.
    pub takeover_command: Option<String>,
    /// The exit codes after which the command is started again on this host.
    pub restart_codes: Vec<u8>,
    /// The floating addresses of the application.
    pub addresses: Vec<IpAddr>,
    /// The containers that belong to the application.
    pub fence: Option<ContainerFence>,
    /// Whether the command runs once, with the terminal, in place of an application that is not running.
    pub is_maintenance: bool,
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
