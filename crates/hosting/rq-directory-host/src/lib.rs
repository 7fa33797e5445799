//! `rqctl app run`: connects the file system of `rq-directory` to `rq-supervisor`. The crate is empty except on Linux.

#![cfg(target_os = "linux")]

mod host;
mod mount_point;
mod options;
mod preflight;
mod project;
mod separation;
mod session;
mod syncer;

use std::{ffi::OsString, process::ExitCode};

pub use host::run_host;
pub use options::HostOptions;
pub use preflight::check_host;

/// Runs the syncer or a helper of a Compose project, if the arguments ask for one; see [`rq_supervisor::run_helper`].
pub fn run_helper(arguments: &[OsString]) -> Option<ExitCode> {
    match arguments {
        [_, role, path] if role == syncer::ROLE => Some(syncer::run(path.as_ref())),
        [_, role, data, folder] if role == separation::ROLE => {
            Some(separation::run(data.as_ref(), folder.as_ref()))
        }
        _ => rq_compose::host::run_helper(arguments),
    }
}
