//! The process that becomes the command. It changes the user, and asks the kernel to kill it when the watchdog dies.

use std::{
    ffi::{OsStr, OsString},
    io::{self, Write as _},
    os::unix::process::{CommandExt as _, parent_id},
    process::{Command, ExitCode},
};

use rustix::process::{Signal, set_parent_process_death_signal};

use super::account::Account;

/// The first argument of the launcher's process.
pub(crate) const ROLE: &str = "--mount-command";

/// Replaces this process with the command. Returns only after a failure, with a shell's exit code for it.
pub(crate) fn run(arguments: &[OsString]) -> Option<ExitCode> {
    let [watchdog, user, program, arguments @ ..] = arguments else { return None };
    let mut command = Command::new(program);
    // The application needs no credentials of the cluster.
    command.args(arguments).env_remove("RQ_PASSWORD");
    let error = prepare(&mut command, watchdog, user).err().unwrap_or_else(|| command.exec());
    drop(writeln!(io::stderr(), "error: cannot run {}: {error}", program.display()));
    Some(ExitCode::from(if error.kind() == io::ErrorKind::NotFound { 127 } else { 126 }))
}

fn prepare(command: &mut Command, watchdog: &OsStr, user: &OsStr) -> io::Result<()> {
    if !user.is_empty() {
        Account::find(&user.to_string_lossy()).map_err(io::Error::other)?.assume(command)?;
    }
    // A change of user would clear this setting.
    set_parent_process_death_signal(Some(Signal::KILL))?;
    if watchdog == parent_id().to_string().as_str() {
        Ok(())
    } else {
        Err(io::Error::other("the watchdog has exited"))
    }
}
