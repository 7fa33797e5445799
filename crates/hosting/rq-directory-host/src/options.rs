//! The options of a host.

use std::{path::PathBuf, time::Duration};

use rq_supervisor::{CommandOptions, PasswordSource};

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
    /// Whether the application is a Compose project, which has no command of its own.
    pub is_compose: bool,
    /// The application.
    pub command: CommandOptions,
}
