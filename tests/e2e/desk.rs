//! An operator's working and home directory, in which command lines run as the tools print them.

use std::{
    env,
    os::unix::fs::symlink,
    path::PathBuf,
    process::{Command, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

use rq_tests::{Node, binaries};
use tempfile::TempDir;

/// How long a command may run. Only a hang takes that long.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(15);

/// A temporary directory, with the three programs in `PATH`.
pub(crate) struct Desk {
    directory: TempDir,
    hosts: String,
}

impl Drop for Desk {
    fn drop(&mut self) {
        rq_tests::app::unprotect(self.directory.path());
    }
}

impl Desk {
    pub(crate) fn new() -> Self {
        let desk = Self { directory: TempDir::new().unwrap(), hosts: String::new() };
        std::fs::create_dir(desk.path("bin")).unwrap();
        for (name, program) in
            [("rqd", binaries::rqd()), ("rqctl", binaries::rqctl()), ("rqsh", binaries::rqsh())]
        {
            symlink(program, desk.path("bin").join(name)).unwrap();
        }
        desk
    }

    /// Directs later commands to this node.
    pub(crate) fn connect(&mut self, node: &Node) {
        node.http_addr().clone_into(&mut self.hosts);
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// The absolute path of a file, for a flag.
    pub(crate) fn name(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }

    /// Runs a shell command, and returns its exit code and both output streams.
    pub(crate) fn run(&self, line: &str) -> (i32, String) {
        let shell = Command::new("sh")
            .args(["-ec", &format!("exec 2>&1; {line}")])
            .current_dir(&self.directory)
            .env_clear()
            .env("PATH", format!("{}:{}", self.name("bin"), env::var("PATH").unwrap()))
            .envs(["HOME", "TMPDIR"].map(|name| (name, self.directory.path())))
            .env("RQ_HOST", &self.hosts)
            .envs([rq_tests::SHORT_POLL])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();

        // A command that hangs keeps the pipe open even if its shell is killed.
        let (sender, receiver) = mpsc::channel();
        thread::spawn(move || sender.send(shell.wait_with_output().unwrap()));
        let Ok(output) = receiver.recv_timeout(COMMAND_TIMEOUT) else {
            panic!("still running after {COMMAND_TIMEOUT:?}: {line}");
        };
        (
            output.status.code().unwrap(),
            String::from_utf8_lossy(&output.stdout).trim_end().to_owned(),
        )
    }

    /// Runs a command that must exit with `code` and print `text`, and returns its output.
    #[track_caller]
    pub(crate) fn expect(&self, line: &str, code: i32, text: &str) -> String {
        let (actual, output) = self.run(line);
        assert!(
            actual == code && output.contains(text),
            "{line}: expected {code} and {text:?}, got {actual}: {output}"
        );
        output
    }

    /// Runs a command that must succeed, and returns its output.
    #[track_caller]
    pub(crate) fn ok(&self, line: &str) -> String {
        self.expect(line, 0, "")
    }
}

/// The rest of the line after the first `label`.
#[track_caller]
pub(crate) fn after<'a>(output: &'a str, label: &str) -> &'a str {
    let (_, rest) = output.split_once(label).unwrap_or_else(|| panic!("no {label:?} in {output}"));
    rest.lines().next().unwrap()
}
