//! Runs `rqctl mount` or `rqctl app run` as a process.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::{Process, binaries};

/// Only a hang reaches this timeout.
const TIMEOUT: Duration = Duration::from_secs(90);

/// A mount with a temporary directory, which has the mount point `mnt` and the cache `cache`.
#[derive(Debug)]
pub struct Mount {
    /// The words that start `rqctl`.
    pub launcher: Vec<String>,
    /// The words between `rqctl` and the mount point.
    pub subcommand: Vec<String>,
    /// The addresses of the nodes.
    pub hosts: Vec<String>,
    /// The flags, and the command if there is one.
    pub arguments: Vec<String>,
    process: Option<Process>,
    directory: TempDir,
}

/// Polls until `condition` holds, and panics with `description` after a timeout.
pub fn wait_until(description: &str, mut condition: impl FnMut() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < TIMEOUT, "timed out waiting until {description}");
        thread::sleep(Duration::from_millis(5));
    }
}

/// Sends a signal to a process that may have exited.
pub fn signal_process(process: u32, signal: Signal) {
    let process = Pid::from_raw(process.cast_signed()).expect("a process ID is not 0");
    kill_process(process, signal).ok();
}

pub(crate) fn children_of(process: u32) -> Vec<u32> {
    let parent = format!("\nPPid:\t{process}\n");
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let children = entries.filter(|it| {
        fs::read_to_string(it.path().join("status")).is_ok_and(|it| it.contains(&parent))
    });
    children.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

impl Mount {
    /// Prepares a mount without starting it.
    pub fn new(hosts: &[String], arguments: &[&str]) -> Self {
        Self::with_program(binaries::rqctl(), hosts, arguments)
    }

    /// Like [`Mount::new`], with another `rqctl`.
    pub fn with_program(rqctl: &Path, hosts: &[String], arguments: &[&str]) -> Self {
        Self {
            launcher: vec![rqctl.display().to_string()],
            subcommand: vec!["mount".to_owned()],
            hosts: hosts.to_vec(),
            arguments: arguments.iter().map(ToString::to_string).collect(),
            process: None,
            directory: TempDir::with_prefix("rq-mount-").expect("a temporary directory"),
        }
    }

    /// Starts a mount, and waits until it serves reads.
    pub fn start(hosts: &[String], arguments: &[&str]) -> Self {
        let mut mount = Self::new(hosts, arguments);
        mount.launch().wait_for("Mounted ");
        mount
    }

    /// Starts the process in the temporary directory, and returns immediately. A running process is killed first.
    pub fn launch(&mut self) -> &mut Self {
        self.process = None;
        let mut command = Command::new("env");
        // The tests themselves may run under `nohup`.
        command.arg("--default-signal").args(&self.launcher).args(&self.subcommand).args([
            "mnt",
            "--cache-dir",
            "cache",
            "--host",
        ]);
        command.arg(self.hosts.join(",")).args(&self.arguments);
        command.current_dir(&self.directory).env("HOME", self.directory.path());
        self.process = Some(Process::start_command(command));
        self
    }

    /// Gives the processes their own host name.
    pub fn named(mut self, name: &str) -> Self {
        let words = ["unshare", "--uts", "sh", "-c", r#"hostname "$0" && exec "$@""#, name];
        self.launcher.splice(..0, words.map(str::to_owned));
        self
    }

    /// A path in the temporary directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// The path of the mounted database.
    pub fn database(&self) -> PathBuf {
        self.path("mnt/app.db")
    }

    /// The main process, which is the file server.
    pub fn process(&self) -> &Process {
        self.process.as_ref().expect("the mount was launched")
    }

    /// The IDs of the main process's children: the agent, and the command's watchdog.
    pub fn children(&self) -> Vec<u32> {
        children_of(self.process().id())
    }

    /// The IDs of the main process's descendants, each after its parent.
    pub fn descendants(&self) -> Vec<u32> {
        let generations = std::iter::successors(Some(self.children()), |parents| {
            (!parents.is_empty()).then(|| parents.iter().copied().flat_map(children_of).collect())
        });
        generations.flatten().collect()
    }

    /// Waits until an agent runs, and returns its process ID.
    pub fn agent(&self) -> u32 {
        let is_agent = |id: &u32| {
            fs::read_to_string(format!("/proc/{id}/cmdline"))
                .is_ok_and(|it| it.contains("--mount-agent"))
        };
        let mut agent = None;
        wait_until("an agent runs", || {
            agent = self.children().into_iter().find(is_agent);
            agent.is_some()
        });
        agent.unwrap_or_default()
    }

    /// Sends a signal to the main process and its descendants, as if to the whole host.
    pub fn signal_host(&self, signal: Signal) {
        let descendants = self.descendants();
        self.process().signal(signal);
        descendants.into_iter().for_each(|process| signal_process(process, signal));
    }

    /// What the process has logged.
    pub fn log(&self) -> String {
        self.process().stderr().join("\n")
    }

    /// Waits until the log contains `text`.
    pub fn wait_for(&self, text: &str) {
        wait_until(&format!("the mount logs {text:?}"), || self.log().contains(text));
    }

    /// Waits until the process exits, and returns its exit code.
    pub fn wait(&mut self) -> Option<i32> {
        self.process.as_mut().expect("the mount was launched").wait(TIMEOUT).code()
    }

    /// Sends SIGTERM, and returns the exit code.
    pub fn stop(&mut self) -> Option<i32> {
        self.process().signal(Signal::TERM);
        self.wait()
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        if thread::panicking() && self.process.is_some() {
            println!("--- mount ---\n{}", self.log());
        }
        self.process = None;
        // This fails if the process has unmounted already.
        drop(Command::new("umount").arg("--lazy").arg(self.path("mnt")).output());
        // The host of a directory leaves its mount point immutable.
        drop(Command::new("chattr").arg("-i").arg(self.path("mnt")).output());
    }
}
