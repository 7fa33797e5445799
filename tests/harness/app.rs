//! Creates replicated directories, and runs their hosts.

use std::{path::Path, process::Command};

use crate::{Mount, binaries};

/// Runs `rqctl app create NAME` with these flags, and panics if that fails.
pub fn create(hosts: &[String], name: &str, flags: &[&str]) {
    let home = tempfile::tempdir().expect("a temporary directory");
    let mut command = Command::new(binaries::rqctl());
    command.args(["app", "create", name, "--yes", "--host", &hosts.join(",")]).args(flags);
    let output = command.env("HOME", home.path()).output().expect("rqctl starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Prepares `rqctl app run NAME mnt` with these flags and this command. [`Mount::launch`] starts it.
pub fn host(hosts: &[String], name: &str, arguments: &[&str]) -> Mount {
    let mut host = Mount::new(hosts, arguments);
    host.subcommand = ["app", "run", name].map(str::to_owned).into();
    host
}

/// Lets root remove the immutable directories that `rqctl app create --from` has left at or below this path.
pub fn unprotect(path: &Path) {
    drop(Command::new("chattr").args(["-R", "-i"]).arg(path).output());
}
