//! The process that makes the kernel write shared mappings to the directory every second, instead of after half a minute.
//! The process also sends the probes by which the host notices that its file system hangs.
//!
//! The file server cannot do that: a process that waits for its own file system can deadlock when it dies.

use std::{
    fs::File,
    io,
    os::unix::process::CommandExt as _,
    path::Path,
    process::{ExitCode, Stdio},
    thread,
    time::Duration,
};

use rq_supervisor::{command::this_program, liveness::Prober};
use rustix::{
    fs::{fstatfs, syncfs},
    process::{Signal, set_parent_process_death_signal},
};

/// The first argument of the process. The mount point follows.
pub(crate) const ROLE: &str = "--mount-syncer";
const INTERVAL: Duration = Duration::from_secs(1);
/// The type of a FUSE file system in `statfs`.
const FUSE_MAGIC: rustix::fs::FsWord = 0x6573_5546;

/// Starts the process, and returns its ID.
pub(crate) fn start(directory: &Path) -> io::Result<u32> {
    let mut command = this_program(ROLE);
    command.arg(directory).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    Ok(command.process_group(0).spawn()?.id())
}

/// Runs until the process is killed, or the file system is gone.
pub(crate) fn run(directory: &Path) -> ExitCode {
    rustix::thread::set_name(c"rq-syncer").ok();
    set_parent_process_death_signal(Some(Signal::KILL)).ok();
    // A sync may wait for the cluster, so the probes need a thread of their own.
    if Prober::start(directory.to_owned()).is_err() {
        return ExitCode::FAILURE;
    }
    let Ok(root) = File::open(directory) else { return ExitCode::FAILURE };
    while fstatfs(&root).is_ok_and(|it| it.f_type == FUSE_MAGIC) {
        thread::sleep(INTERVAL);
        syncfs(&root).ok();
    }
    ExitCode::FAILURE
}
