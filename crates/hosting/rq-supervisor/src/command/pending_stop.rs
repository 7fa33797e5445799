//! The stop command that has yet to run. A file in the cache records it, because systemd kills the watchdog when the
//! supervisor dies. The unit's `ExecStopPost` then runs the command.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    process::ExitCode,
    thread,
    time::Duration,
};

use rustix::process::geteuid;
use serde::{Deserialize, Serialize};

use super::{
    fence::ContainerFence,
    job::Job,
    launcher,
    processes::{STOP_TIMEOUT, collect_child},
};
use crate::{CommandOptions, ErrorKind, cache::CacheDirectory, lines};

/// The first argument of the process that runs a recorded stop command. The cache directory follows.
pub(crate) const ROLE: &str = "--finish-stop";
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// A stop command, and how to run it.
#[derive(Serialize, Deserialize)]
pub(crate) struct PendingStop {
    script: String,
    user: Option<String>,
    timeout: Duration,
}

impl PendingStop {
    pub(super) fn new(options: &CommandOptions) -> Option<Self> {
        let timeout = options.stop_timeout.unwrap_or(STOP_TIMEOUT);
        Some(Self { script: options.stop_command.clone()?, user: options.run_as.clone(), timeout })
    }

    pub(super) fn store(&self, record: &Path) -> io::Result<()> {
        drop(fs::remove_file(record));
        File::options()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(record)?
            .write_all(&lines::encode(self)?)
    }

    pub(super) fn start(&self) -> Job {
        Job::start(
            &mut launcher::shell(&self.script, self.user.as_deref().unwrap_or_default().as_ref()),
            self.timeout,
        )
    }
}

/// The path of the record in a cache directory.
pub(crate) fn record_path(cache: &Path) -> PathBuf {
    cache.join("rq-pending-stop")
}

/// Kills the application's containers, and runs the recorded stop command, if there is one.
pub(crate) fn run(cache: &Path) -> ExitCode {
    // A unit that could not start because another host has the cache must not stop that host's containers.
    if !CacheDirectory(cache.to_owned()).check().is_err_and(|error| error.kind == ErrorKind::InUse)
    {
        ContainerFence::link_in(cache).kill();
    }
    let record = record_path(cache);
    let Err(error) = finish(&record) else { return ExitCode::SUCCESS };
    drop(writeln!(
        io::stderr(),
        "error: {}: {error}; stop the application yourself",
        record.display()
    ));
    ExitCode::FAILURE
}

fn finish(record: &Path) -> io::Result<()> {
    let file = match File::open(record) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        file => file?,
    };
    let metadata = file.metadata()?;
    if metadata.uid() != geteuid().as_raw() || metadata.mode() & 0o022 != 0 {
        return Err(io::Error::other("another user could have written this file"));
    }
    let mut job = serde_json::from_reader::<_, PendingStop>(file)?.start();
    loop {
        collect_child().inspect(|(process, status)| job.record_exit(*process, *status));
        if let Some(result) = job.result() {
            fs::remove_file(record)?;
            return result
                .map_err(|failure| io::Error::other(format!("the stop command {failure}")));
        }
        thread::sleep(POLL_INTERVAL);
    }
}
