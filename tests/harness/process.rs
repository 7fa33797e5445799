//! A child process whose output is collected line by line while it runs.

use std::{
    ffi::OsStr,
    fs,
    io::{BufRead as _, BufReader, Read},
    path::Path,
    process::{Child, Command, ExitStatus, Stdio},
    sync::{Arc, Mutex},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use rustix::process::Signal;

use crate::mount::{children_of, signal_process};

/// The interval between polls.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// How long a process may take to stop. A thread that waits for a disk stops only afterwards.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// A running program. Dropping it kills it.
#[derive(Debug)]
pub struct Process {
    child: Child,
    stdout: Arc<Mutex<Vec<String>>>,
    stderr: Arc<Mutex<Vec<String>>>,
    collectors: Vec<JoinHandle<()>>,
}

impl Process {
    /// Starts a program with no standard input.
    pub fn start<A: AsRef<OsStr>>(program: &Path, arguments: &[A]) -> Self {
        let mut command = Command::new(program);
        command.args(arguments);
        Self::start_command(command)
    }

    /// Starts a command with no standard input, and captures its output.
    pub fn start_command(mut command: Command) -> Self {
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child =
            command.spawn().unwrap_or_else(|error| panic!("starting {command:?}: {error}"));
        let stdout = Arc::<Mutex<Vec<String>>>::default();
        let stderr = Arc::<Mutex<Vec<String>>>::default();
        let collectors = vec![
            collect(child.stdout.take().expect("piped"), Arc::clone(&stdout)),
            collect(child.stderr.take().expect("piped"), Arc::clone(&stderr)),
        ];
        Self { child, stdout, stderr, collectors }
    }

    /// The process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// The lines of standard output so far.
    pub fn stdout(&self) -> Vec<String> {
        self.stdout.lock().expect("no collector panics").clone()
    }

    /// The lines of standard error so far.
    pub fn stderr(&self) -> Vec<String> {
        self.stderr.lock().expect("no collector panics").clone()
    }

    /// Sends a signal; SIGINT and SIGHUP go to the process group, as from a terminal. Does nothing if
    /// the process has exited. After `STOP`, waits until it has stopped.
    pub fn signal(&self, signal: Signal) {
        signal_job(self.id(), signal);
        // Other threads keep running, and may respond to a request, until one of them has handled the signal.
        let began = Instant::now();
        while signal == Signal::STOP && self.has_running_thread() && began.elapsed() < STOP_TIMEOUT
        {
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Whether a thread is neither stopped nor dead.
    fn has_running_thread(&self) -> bool {
        let threads =
            fs::read_dir(format!("/proc/{}/task", self.id())).into_iter().flatten().flatten();
        let mut states =
            threads.filter_map(|thread| fs::read_to_string(thread.path().join("stat")).ok());
        states.any(|stat| {
            stat.rsplit_once(") ")
                .is_some_and(|(_, state)| !state.starts_with(['T', 't', 'Z', 'X']))
        })
    }

    /// The exit status, if the process has exited.
    pub fn try_wait(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("a child can be waited for")
    }

    /// Waits until the process has exited and all its output has been read.
    pub fn wait(&mut self, at_most: Duration) -> ExitStatus {
        let start = Instant::now();
        let status = loop {
            if let Some(status) = self.try_wait() {
                break status;
            }
            assert!(
                start.elapsed() < at_most,
                "process {} still runs after {at_most:?}; stderr:\n{}",
                self.id(),
                self.stderr().join("\n")
            );
            thread::sleep(POLL_INTERVAL);
        };
        for collector in self.collectors.drain(..) {
            collector.join().expect("a collector does not panic");
        }
        status
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Both calls fail only if the process has already exited.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// Signals a process. The signals of a terminal also reach the descendants in its process group.
///
/// That group is the test's own, so that Ctrl-C on `cargo test` leaves no program behind.
pub(crate) fn signal_job(leader: u32, signal: Signal) {
    let mut members = vec![leader];
    if [Signal::INT, Signal::HUP].contains(&signal) {
        let mut unvisited = vec![leader];
        while let Some(parent) = unvisited.pop() {
            let mut children = children_of(parent);
            children.retain(|child| group_of(*child) == group_of(leader));
            members.extend(&children);
            unvisited.extend(children);
        }
    }
    for member in members {
        signal_process(member, signal);
    }
}

/// The process group of a process. `getpgid` cannot name one outside of the PID namespace.
fn group_of(process: u32) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    stat.rsplit_once(") ")?.1.split(' ').nth(2).map(str::to_owned)
}

fn collect(stream: impl Read + Send + 'static, lines: Arc<Mutex<Vec<String>>>) -> JoinHandle<()> {
    thread::spawn(move || {
        let mut reader = BufReader::new(stream);
        let mut line = Vec::new();
        while reader.read_until(b'\n', &mut line).is_ok_and(|length| length > 0) {
            let text = String::from_utf8_lossy(&line).trim_end_matches('\n').to_owned();
            lines.lock().expect("no reader panics").push(text);
            line.clear();
        }
    })
}

/// The resident memory of a process in bytes, or `None` if the system does not report it.
pub fn resident_bytes(process: u32) -> Option<u64> {
    memory(process, "VmRSS:")
}

/// The peak resident memory of a process in bytes, or `None` if the system does not report it.
pub fn peak_resident_bytes(process: u32) -> Option<u64> {
    memory(process, "VmHWM:")
}

fn memory(process: u32, field: &str) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix(field))?;
    let kilobytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kilobytes * 1024)
}
