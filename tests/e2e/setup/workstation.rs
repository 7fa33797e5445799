//! An operator's empty home directory, in which the programs run without the developer's settings.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use rq_tests::binaries::{rqctl, rqd, rqsh};
use tempfile::TempDir;

/// The timeout of every wait. Only a hang reaches it.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);

/// The home, working and temporary directory of the commands.
pub(crate) struct Workstation(TempDir);

impl Workstation {
    pub(crate) fn new() -> Self {
        Self(TempDir::new().unwrap())
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap().trim_end().to_owned()
    }

    /// A shell command, with the programs under test in its `PATH`.
    pub(crate) fn command(&self, line: &str) -> Command {
        let directories = [rqd(), rqctl(), rqsh()].map(|program| program.parent().unwrap());
        let path = directories.into_iter().chain(["/usr/bin", "/bin"].map(Path::new));
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", line]).current_dir(&self.0).stdin(Stdio::null()).env_clear();
        shell.env("PATH", std::env::join_paths(path).unwrap());
        shell.env("HOME", self.0.path()).env("TMPDIR", self.0.path());
        shell.envs([rq_tests::SHORT_POLL]);
        shell
    }

    /// Runs a command, and returns its exit code and all its output.
    pub(crate) fn attempt(&self, line: &str) -> (i32, String) {
        let output = self.command(&format!("exec 2>&1; {line}")).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).trim_end().to_owned();
        (output.status.code().unwrap(), text)
    }

    /// Runs a command that must succeed.
    #[track_caller]
    pub(crate) fn run(&self, line: &str) -> String {
        let (code, text) = self.attempt(line);
        assert_eq!(code, 0, "{line}\n{text}");
        text
    }

    /// Runs a command that must fail with this code and message.
    #[track_caller]
    pub(crate) fn assert_fails(&self, line: &str, code: i32, message: &str) {
        let ended = self.attempt(line);
        assert!(ended.0 == code && ended.1.contains(message), "{line}\n{ended:?}");
    }

    /// Repeats a command until it succeeds.
    #[track_caller]
    pub(crate) fn retry(&self, line: &str) -> String {
        let start = Instant::now();
        loop {
            match self.attempt(line) {
                (0, text) => return text,
                (_, text) => assert!(start.elapsed() < TIMEOUT, "{line}\n{text}"),
            }
            thread::sleep(Duration::from_millis(100));
        }
    }
}

/// Waits until a condition holds.
#[track_caller]
pub(crate) fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < TIMEOUT, "timed out waiting until {what}");
        thread::sleep(Duration::from_millis(20));
    }
}
