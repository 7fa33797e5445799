//! The process that becomes the command. It changes the user, and asks the kernel to kill it when the watchdog dies.

use std::{
    ffi::{OsStr, OsString},
    io::{self, Write as _},
    os::unix::process::{CommandExt as _, parent_id},
    process::{Command, ExitCode, Stdio},
};

use rustix::{
    fs::{Access, access, stat},
    io::Errno,
    process::{Signal, geteuid, set_parent_process_death_signal},
};

use super::{account::Account, processes::this_program};

/// The first argument of the launcher's process.
pub(crate) const ROLE: &str = "--mount-command";
/// Tells the launcher the mount point of a replicated directory.
pub(super) const DIRECTORY_VARIABLE: &str = "RQ_LAUNCHER_DIRECTORY";

/// A launcher for a shell command, in a process group of its own and without input. An empty user means this one.
pub(crate) fn shell(script: &str, user: &OsStr) -> Command {
    let mut command = this_program(ROLE);
    command.arg(std::process::id().to_string()).arg(user).args(["/bin/sh", "-c", script]);
    command.stdin(Stdio::null()).env_remove(DIRECTORY_VARIABLE).process_group(0);
    command
}

/// Replaces this process with the command. Returns only after a failure, with a shell's exit code for it.
pub(crate) fn run(arguments: &[OsString]) -> Option<ExitCode> {
    let [watchdog, user, program, arguments @ ..] = arguments else { return None };
    let mut command = Command::new(program);
    // The application needs no credentials of the cluster.
    command.args(arguments).env_remove("RQ_PASSWORD").env_remove(DIRECTORY_VARIABLE);
    let error = prepare(&mut command, watchdog, user).err().unwrap_or_else(|| command.exec());
    drop(writeln!(io::stderr(), "error: cannot run {}: {error}", program.display()));
    Some(ExitCode::from(if error.kind() == io::ErrorKind::NotFound { 127 } else { 126 }))
}

fn prepare(command: &mut Command, watchdog: &OsStr, user: &OsStr) -> io::Result<()> {
    // A mount may have covered the working directory since the supervisor entered it.
    drop(std::env::current_dir().and_then(std::env::set_current_dir));
    if !user.is_empty() {
        let account = Account::find(&user.to_string_lossy()).map_err(io::Error::other)?;
        // A new directory belongs to whoever created it, perhaps on another machine.
        if let Some(root) = std::env::var_os(DIRECTORY_VARIABLE).filter(|_| geteuid().is_root())
            && std::fs::read_dir(&root)?.next().is_none()
        {
            std::os::unix::fs::chown(
                root,
                Some(account.user.as_raw()),
                Some(account.group.as_raw()),
            )?;
        }
        account.assume(command)?;
    }
    std::env::var_os(DIRECTORY_VARIABLE).inspect(|root| warn_if_unwritable(root));
    // A change of user would clear this setting.
    set_parent_process_death_signal(Some(Signal::KILL))?;
    if watchdog == parent_id().to_string().as_str() {
        Ok(())
    } else {
        Err(io::Error::other("the watchdog has exited"))
    }
}

fn warn_if_unwritable(root: &OsStr) {
    if access(root, Access::WRITE_OK) == Err(Errno::ACCESS)
        && let Ok(status) = stat(root)
        && status.st_uid != geteuid().as_raw()
    {
        let (root, owner, user) = (root.display(), status.st_uid, geteuid().as_raw());
        drop(writeln!(
            io::stderr(),
            "warning: the command runs as user {user}, and cannot write to {root}, whose owner is user {owner}. Change \
             --run-as, or stop the application and run chown -R with rqctl app exec"
        ));
    }
}
