//! Mounts the database of the demo.

use std::{
    env, fs,
    io::{self, Read as _},
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use super::layout::Layout;

/// A mount that ends when this is dropped, or when the demo is killed.
pub(super) struct DemoMount {
    process: Child,
    directory: PathBuf,
    /// Whether the mount point was absent, or empty, before the demo. The demo leaves it that way.
    was_absent: bool,
    was_empty: bool,
}

impl DemoMount {
    /// Starts the mount without these variables, and waits until it serves reads.
    pub(super) fn start(directory: &Path, layout: &Layout, unset: &[&str]) -> io::Result<Self> {
        let mut command = Command::new(env::current_exe()?);
        for name in unset {
            command.env_remove(name);
        }
        command
            .arg("mount")
            .arg(Path::new(".").join(directory))
            .arg("--cache-dir")
            .arg(layout.directory.join("mount"));
        // The command reports that it has started, and runs until its input is closed.
        command
            .args(["--quiet", "--", "/bin/sh", "-c", "echo; read -r _"])
            .env("RQ_HOST", layout.hosts().join(","));
        let was_absent = !directory.exists();
        let was_empty = fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_none());
        let process =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0).spawn()?;
        let mut mount = Self { process, directory: directory.to_owned(), was_absent, was_empty };
        match mount.process.stdout.take().map(|mut output| output.read_exact(&mut [0])) {
            Some(Ok(())) => Ok(mount),
            _ => Err(io::Error::other("the database could not be mounted")),
        }
    }
}

impl Drop for DemoMount {
    fn drop(&mut self) {
        // Waiting closes the input.
        drop(self.process.wait());
        if self.was_absent || self.was_empty {
            #[cfg(target_os = "linux")]
            drop(rq_mount::remove_placeholders(&self.directory));
        }
        if self.was_absent {
            drop(fs::remove_dir(&self.directory));
        }
    }
}
