//! Shows the database of a cluster as an ordinary SQLite file in WAL mode. The crate is empty except on Linux.
//!
//! # Processes
//! - The main process runs the FUSE **file server** (`files`) and the **supervisor** (`host`). The file server keeps
//!   SQLite's locks, and turns them and the writes to the WAL into three events: *begin*, *commit* and *end*.
//! - The **agent** (`agent`) is the cluster's client. It writes other hosts' commits *through the mount*, with an ordinary
//!   SQLite connection. So every change passes through one kernel page cache, and SQLite maintains the WAL index. It is a
//!   separate process, because a process that maps its own mount can deadlock when it dies.
//! - The optional **command** is the application. It runs under a **watchdog** process (`rq-supervisor`).
//!
//! `channel` has the messages between the first two. The module `mount` of `rq-node` describes the cluster's side.
//!
//! # Invariants
//! - Only the agent and acknowledged commits change what SQLite reads, and a writer is refused nothing unless its whole
//!   transaction fails (`files/rules`).
//! - The WAL never holds the commit frame of a transaction that the cluster has not acknowledged. So neither recovery nor a
//!   checkpoint can revive a rejected commit.
//! - A read transaction begins only under a usable read lease. The file server enforces that alone, even if the agent hangs.
//!   If the file server dies, the agent ends all reading (`agent/seal`).
//! - The file server's dispatch thread never waits. A deferred request has a deadline, and ends as soon as its process
//!   obstructs the agent.
//! - The copy is only a cache, and is never synced. Its stored position counts only if the checksum of all pages matches.

#![cfg(target_os = "linux")]

mod agent;
mod cache;
mod channel;
mod files;
mod host;
mod options;

use std::{ffi::OsString, process::ExitCode};

pub use host::{check, placeholder::remove_placeholders, run};
pub use options::Options;

/// Runs the agent, if the arguments are those of that process; see [`rq_supervisor::run_helper`].
pub fn run_helper(arguments: &[OsString]) -> Option<ExitCode> {
    match arguments {
        [_, role] if role == agent::ROLE => Some(agent::run()),
        _ => None,
    }
}
