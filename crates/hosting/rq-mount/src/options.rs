//! The options of a mount.

use std::{path::PathBuf, time::Duration};

use rq_supervisor::{CommandOptions, PasswordSource};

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
