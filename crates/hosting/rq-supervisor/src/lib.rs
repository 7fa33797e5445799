//! Runs an application while its host holds a lease. The crate is empty except on Linux.
//!
//! Both kinds of host use this crate: `rq-mount` and `rq-directory-host`. Each supplies the files and the renewals.
//!
//! - `lifecycle` is the state machine that decides when the application starts and stops. Read it first.
//! - [`Supervisor`] carries out those decisions, and runs the health and takeover commands.
//! - [`address`] holds the floating IP addresses.
//! - [`command`] ensures that no process of the application outlives the supervisor or the lease.
//! - [`cluster`] sends renewals and operators' requests.

#![cfg(target_os = "linux")]

pub mod address;
pub mod cache;
pub mod checks;
pub mod clock;
pub mod cluster;
pub mod command;
mod error;
mod lifecycle;
pub mod lines;
pub mod liveness;
pub mod mounting;
mod options;
pub mod procfs;
mod supervisor;

use std::{ffi::OsString, process::ExitCode};

pub use error::{Error, ErrorKind};
pub use lifecycle::Phase;
pub use options::{CommandOptions, PasswordSource};
pub use supervisor::{LeaseUpdate, Signals, Standing, Supervisor, TICK};

/// Runs one of the helper processes, which are copies of the current program. Call this first in `main`; `None` means
/// that the arguments are not those of a helper.
pub fn run_helper(arguments: &[OsString]) -> Option<ExitCode> {
    match arguments {
        [_, role, rest @ ..] if role == command::watchdog::ROLE => {
            Some(command::watchdog::run(rest))
        }
        [_, role, rest @ ..] if role == command::launcher::ROLE => command::launcher::run(rest),
        [_, role, cache] if role == command::pending_stop::ROLE => {
            Some(command::pending_stop::run(cache.as_ref()))
        }
        _ => None,
    }
}
