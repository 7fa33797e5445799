//! Shows the database of a cluster as an ordinary SQLite file in WAL mode. The crate is empty except on Linux.
//!
//! # Processes
//! - The main process runs the FUSE **file server** (`files`) and the **supervisor** (`supervisor`). The file server keeps
//!   SQLite's locks, and turns them and the writes to the WAL into three events: *begin*, *commit* and *end*.
//! - The **agent** (`agent`) is the cluster's client. It writes other hosts' commits *through the mount*, with an ordinary
//!   SQLite connection. So every change passes through one kernel page cache, and SQLite maintains the WAL index. It is a
//!   separate process, because a process that maps its own mount can deadlock when it dies.
//! - The optional **command** is the application. It runs under a **watchdog** process (`command`).
//!
//! `channel` has the messages between the first two. The module `mount` of `rq-node` describes the cluster's side.
//!
//! `app` is the host of a replicated directory, whose file system is `rq-directory`. That host shares two parts with the
//! mount: `cluster` renews leases, and `application` runs a command under a lease.
//!
//! # Invariants
//! - Only the agent and acknowledged commits change what SQLite reads, and a writer is refused nothing unless its whole
//!   transaction fails (`files/rules`).
//! - The WAL never holds the commit frame of a transaction that the cluster has not acknowledged. So neither recovery nor a
//!   checkpoint can revive a rejected commit.
//! - A read transaction begins only under a usable read lease. The file server enforces that alone, even if the agent hangs.
//! - The file server's dispatch thread never waits. A deferred request has a deadline, and ends as soon as its process
//!   obstructs the agent.
//! - The copy is only a cache, and is never synced. Its stored position counts only if the checksum of all pages matches.

#![cfg(target_os = "linux")]

mod agent;
mod app;
mod application;
mod cache;
mod channel;
mod clock;
mod cluster;
mod command;
mod error;
mod files;
mod options;
mod procfs;
mod supervisor;

use std::{ffi::OsString, process::ExitCode};

pub use app::{check_host, run_host};
pub use cluster::operations::{control, hand_over};
pub use error::{Error, ErrorKind};
pub use options::{CommandOptions, HostOptions, Options, PasswordSource};
pub use rq_mount_protocol::Control;
pub use supervisor::{check, placeholder::remove_placeholders, run};

/// Runs one of the helper processes, which the mount starts as copies of the current program. Call this first in `main`;
/// `None` means that the arguments are not those of a helper.
pub fn run_helper(arguments: &[OsString]) -> Option<ExitCode> {
    match arguments {
        [_, role] if role == agent::ROLE => Some(agent::run()),
        [_, role, rest @ ..] if role == command::watchdog::ROLE => {
            Some(command::watchdog::run(rest))
        }
        [_, role, rest @ ..] if role == command::launcher::ROLE => command::launcher::run(rest),
        [_, role, path] if role == app::syncer::ROLE => Some(app::syncer::run(path.as_ref())),
        _ => None,
    }
}
