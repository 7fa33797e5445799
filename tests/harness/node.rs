//! One `rqd` process on a data directory and ports of its own.

use std::{
    ffi::OsString,
    io,
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::{
    Connection, Process, Request, Response, binaries, elections, free_addresses,
    peak_resident_bytes, resident_bytes,
};

/// The variable with which the owner of an archive counts as gone after 2.5 s, instead of 15 s.
pub const SHORT_POLL: (&str, &str) = ("RQ_ARCHIVE_POLL", "500ms");

/// The same for release 0.12.0, which the upgrade tests run.
const SHORT_HEARTBEAT: (&str, &str) = ("RQ_ARCHIVE_HEARTBEAT", "1s");

/// The line that a single node logs when it accepts writes.
const READY_LINE: &str = "node HTTP API available at";

/// How long to wait for a node to become ready or to exit. Only a hang reaches this timeout.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Mounts its first argument over `/etc/hosts`, and executes the remaining arguments.
const HOSTS_SCRIPT: &str = r#"mount --bind "$1" /etc/hosts && shift && exec "$@""#;

/// The configuration of a node to start.
#[derive(Clone, Debug, Default)]
pub struct NodeBuilder {
    flags: Vec<String>,
    directory: Option<PathBuf>,
    addresses: Option<(String, String)>,
    program: Option<PathBuf>,
    variables: Vec<(String, String)>,
    namespace: Option<String>,
    hosts: Option<PathBuf>,
    errors_expected: bool,
}

impl NodeBuilder {
    /// Adds flags, such as `-fk`.
    #[must_use]
    pub fn flags<F: Into<String>>(mut self, flags: impl IntoIterator<Item = F>) -> Self {
        self.flags.extend(flags.into_iter().map(Into::into));
        self
    }

    /// Uses this data directory instead of a fresh temporary one, and keeps it.
    #[must_use]
    pub fn directory(mut self, directory: &Path) -> Self {
        self.directory = Some(directory.to_owned());
        self
    }

    /// Uses this program instead of the one Cargo builds.
    #[must_use]
    pub fn program(mut self, program: &Path) -> Self {
        self.program = Some(program.to_owned());
        self
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn variable(mut self, name: &str, value: &str) -> Self {
        self.variables.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Uses these addresses, `host:port` of the HTTP API and of the internode port, instead of free
    /// ones of this machine.
    #[must_use]
    pub fn addresses(mut self, http: &str, raft: &str) -> Self {
        self.addresses = Some((http.to_owned(), raft.to_owned()));
        self
    }

    /// Runs the node in the named network namespace.
    #[must_use]
    pub fn namespace(mut self, name: &str) -> Self {
        self.namespace = Some(name.to_owned());
        self
    }

    /// Makes the node, which must be in a network namespace, use this file as `/etc/hosts`. Changes to the file take
    /// effect immediately.
    #[must_use]
    pub fn hosts(mut self, file: &Path) -> Self {
        self.hosts = Some(file.to_owned());
        self
    }

    /// Allows the node to log errors. Otherwise a logged error fails the test when the node exits.
    #[must_use]
    pub fn errors_expected(mut self) -> Self {
        self.errors_expected = true;
        self
    }

    /// Starts the node and waits until it is ready.
    pub fn start(self) -> Node {
        let mut node = self.spawn();
        // A new node first listens for an existing cluster. Frequent polls would cost more CPU time than its start.
        node.poll_until_ready(Duration::from_millis(25));
        node
    }

    /// Starts the node and returns immediately.
    pub fn spawn(self) -> Node {
        let (temporary, directory) = match &self.directory {
            Some(directory) => (None, directory.clone()),
            None => {
                let temporary = TempDir::with_prefix("rq-node-").expect("a temporary directory");
                let directory = temporary.path().join("data");
                (Some(temporary), directory)
            }
        };
        let (http, raft) = self.addresses.clone().unwrap_or_else(free_addresses);
        let process = launch(&self, &http, &raft, &directory);
        Node { builder: self, temporary, directory, http, raft, process, checked: false }
    }
}

/// A running node. Dropping it kills the process, removes a temporary directory, and fails the test
/// if the node logged an error or panicked.
#[derive(Debug)]
pub struct Node {
    builder: NodeBuilder,
    temporary: Option<TempDir>,
    directory: PathBuf,
    http: String,
    raft: String,
    process: Process,
    checked: bool,
}

impl Node {
    /// Starts a node with default flags in a new directory, and waits until it is ready.
    pub fn start() -> Self {
        NodeBuilder::default().start()
    }

    /// Returns a builder for a node.
    pub fn builder() -> NodeBuilder {
        NodeBuilder::default()
    }

    /// `host:port` of the HTTP API.
    pub fn http_addr(&self) -> &str {
        &self.http
    }

    /// `host:port` of the internode port.
    pub fn raft_addr(&self) -> &str {
        &self.raft
    }

    /// The data directory.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The process.
    pub fn process(&mut self) -> &mut Process {
        &mut self.process
    }

    /// Resident memory in bytes.
    pub fn resident_bytes(&self) -> u64 {
        resident_bytes(self.process.id()).expect("a running process on Linux has a status file")
    }

    /// The peak resident memory in bytes.
    pub fn peak_resident_bytes(&self) -> u64 {
        peak_resident_bytes(self.process.id())
            .expect("a running process on Linux has a status file")
    }

    /// Opens a connection.
    pub fn connect(&self) -> Connection {
        self.try_connect()
            .unwrap_or_else(|error| panic!("connecting to {}: {error}\n{}", self.http, self.log()))
    }

    /// Opens a connection.
    ///
    /// # Errors
    /// The node does not accept connections.
    pub fn try_connect(&self) -> io::Result<Connection> {
        Connection::open(&self.http)
    }

    /// Sends one request on a connection of its own.
    pub fn request(&self, request: &Request) -> Response {
        self.connect().request(request).unwrap_or_else(|error| {
            panic!("{} {}: {error}\n{}", request.method, request.target, self.log())
        })
    }

    /// Sends a GET request.
    pub fn get(&self, target: &str) -> Response {
        self.request(&Request::get(target))
    }

    /// Sends a POST request.
    pub fn post(&self, target: &str, body: impl AsRef<[u8]>) -> Response {
        self.request(&Request::post(target, body))
    }

    /// Sends a POST request, and retries while there is no leader. A stall of the machine can cost a leader its lease.
    fn post_to_leader(&self, target: &str, body: &str) -> Response {
        let begin = Instant::now();
        loop {
            let response = self.post(target, body);
            let code = response.header("x-rq-error").and_then(|error| error.split(';').next());
            if !matches!(code, Some("leader_not_found" | "not_leader"))
                || begin.elapsed() > Duration::from_secs(10)
            {
                return response;
            }
            thread::sleep(Duration::from_millis(50));
        }
    }

    /// Runs statements, given as a JSON body, and panics unless every one succeeds.
    pub fn execute(&self, body: &str) -> Value {
        let response = self.post_to_leader("/db/execute", body);
        let json = response.json();
        let failed = json.get("error").is_some()
            || json["results"]
                .as_array()
                .is_none_or(|results| results.iter().any(|result| result.get("error").is_some()));
        assert!(response.status == 200 && !failed, "{body}: {} {json}", response.status);
        json
    }

    /// The rows of one query.
    pub fn rows(&self, sql: &str) -> Vec<Value> {
        let body = Value::from(vec![sql]).to_string();
        let json = self.post_to_leader("/db/query", &body).json();
        assert!(
            json["results"][0].is_object() && json["results"][0].get("error").is_none(),
            "{sql}: {json}"
        );
        json["results"][0]["values"].as_array().cloned().unwrap_or_default()
    }

    /// The single value of one query.
    pub fn value(&self, sql: &str) -> Value {
        let rows = self.rows(sql);
        assert!(rows.len() == 1, "{sql}: {rows:?}");
        rows[0][0].clone()
    }

    /// Everything the node has logged.
    pub fn log(&self) -> String {
        self.process.stderr().join("\n")
    }

    /// Waits until `/readyz` returns 200.
    pub fn wait_ready(&mut self) {
        self.poll_until_ready(Duration::from_millis(2));
    }

    fn poll_until_ready(&mut self, interval: Duration) {
        let start = Instant::now();
        loop {
            if let Some(status) = self.process.try_wait() {
                self.checked = true;
                self.process.wait(TIMEOUT);
                panic!("the node ended with {status} instead of becoming ready:\n{}", self.log());
            }
            let response = Connection::open(&self.http)
                .and_then(|mut connection| connection.request(&Request::get("/readyz")));
            // If `/readyz` requires credentials, rely on the log.
            let ready = response.is_ok_and(|response| match response.status {
                200 => true,
                401 => self.log().contains(READY_LINE),
                _ => false,
            });
            if ready {
                return;
            }
            assert!(start.elapsed() < TIMEOUT, "the node is not ready:\n{}", self.log());
            thread::sleep(interval);
        }
    }

    /// Sends SIGTERM, waits for the process to exit, and returns its exit code.
    pub fn stop(&mut self) -> i32 {
        // On a busy machine, a process that has just started may not have installed its signal handler yet.
        let start = Instant::now();
        while is_killed_by_term(&self.process.id().to_string()) && start.elapsed() < TIMEOUT {
            thread::sleep(Duration::from_millis(2));
        }
        self.process.signal(Signal::TERM);
        let status = self.process.wait(TIMEOUT);
        status.code().unwrap_or_else(|| panic!("ended by a signal ({status}):\n{}", self.log()))
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&mut self) {
        self.process.signal(Signal::KILL);
        self.process.wait(TIMEOUT);
        self.check_log();
    }

    /// Starts the node again on the same directory and addresses after [`Node::stop`] or
    /// [`Node::kill`], and waits until it is ready.
    pub fn restart(&mut self) {
        self.launch_again();
        self.wait_ready();
    }

    /// Like [`Node::restart`], but does not wait, because a cluster member may need other members to become ready.
    /// Kills the node first if it is still running.
    pub fn launch_again(&mut self) {
        if self.process.try_wait().is_none() {
            self.kill();
        }
        self.check_log();
        self.process = launch(&self.builder, &self.http, &self.raft, &self.directory);
        self.checked = false;
    }

    /// The node's flags, except its addresses.
    pub fn flags(&self) -> &[String] {
        &self.builder.flags
    }

    /// Changes addresses and flags for the next start.
    pub fn reconfigure(&mut self, addresses: Option<(String, String)>, flags: &[String]) {
        if let Some((http, raft)) = addresses {
            (self.http, self.raft) = (http, raft);
        }
        self.builder.flags = flags.to_vec();
    }

    /// Sets an environment variable from the next start on.
    pub fn set_variable(&mut self, name: &str, value: &str) {
        self.builder.variables.push((name.to_owned(), value.to_owned()));
    }

    /// Uses another program from the next start on.
    pub fn use_program(&mut self, program: &Path) {
        self.builder.program = Some(program.to_owned());
    }

    /// Like [`Node::restart`], but replaces the flags.
    pub fn restart_with(&mut self, flags: &[&str]) {
        self.builder.flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
        self.restart();
    }

    /// A node logs an error when a watched file disappears. A test that deletes such a file before stopping its node
    /// would fail occasionally; this check makes it fail every time.
    fn check_watched_files(&self) {
        const WATCHED: [&str; 4] = ["-cert", "-key", "-auth", "-secret-file"];
        if self.checked || self.builder.errors_expected {
            return;
        }
        let words: Vec<_> = self.builder.flags.iter().flat_map(|it| it.splitn(2, '=')).collect();
        for pair in words.windows(2) {
            let (flag, file) = (pair[0], Path::new(pair[1]));
            let is_watched = WATCHED.iter().any(|end| flag.ends_with(end)) && file.is_absolute();
            assert!(!is_watched || file.exists(), "the file of {flag} was deleted before its node");
        }
    }

    fn check_log(&mut self) {
        if self.checked {
            return;
        }
        self.checked = true;
        let bad: Vec<_> =
            self.process.stderr().into_iter().filter(|line| is_error_line(line)).collect();
        let tolerated =
            self.builder.errors_expected && !bad.iter().any(|line| line.contains("panicked at"));
        assert!(bad.is_empty() || tolerated, "the node logged errors:\n{}", bad.join("\n"));
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.process.signal(Signal::KILL);
        if thread::panicking() {
            return;
        }
        self.process.wait(TIMEOUT);
        self.check_watched_files();
        self.check_log();
        drop(self.temporary.take());
    }
}

/// Whether a log line reports an error or a panic.
fn is_error_line(line: &str) -> bool {
    ["[ERROR]", "\"level\":\"ERROR\"", "panicked at", "stack backtrace"]
        .iter()
        .any(|mark| line.contains(mark))
}

fn launch(builder: &NodeBuilder, http: &str, raft: &str, directory: &Path) -> Process {
    let program = builder.program.clone().unwrap_or_else(|| binaries::rqd().to_owned());
    let mut words: Vec<OsString> = Vec::new();
    if let Some(name) = &builder.namespace {
        words.extend(["nsenter".into(), format!("--net=/run/netns/{name}").into(), "--".into()]);
    }
    if let Some(hosts) = &builder.hosts {
        words.extend(["unshare", "--mount", "--", "sh", "-c", HOSTS_SCRIPT, "sh"].map(Into::into));
        words.push(hosts.into());
    }
    words.push(program.into());
    let mut command = Command::new(&words[0]);
    command.args(&words[1..]).args(elections::timeout_flag());
    command.args(["-http-addr", http, "-raft-addr", raft]).args(&builder.flags).arg(directory);
    // Tests must never use the developer's AWS credentials.
    for (name, _) in
        std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("AWS_"))
    {
        command.env_remove(name);
    }
    command.envs([SHORT_POLL, SHORT_HEARTBEAT]);
    command.envs(builder.variables.iter().map(|(name, value)| (name, value)));
    Process::start_command(command)
}

/// Whether a process is running and has no SIGTERM handler.
fn is_killed_by_term(id: &str) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{id}/status")).unwrap_or_default();
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:"));
    let caught = caught.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    !status.contains("(zombie)")
        && caught.is_some_and(|mask| mask & (1 << (Signal::TERM.as_raw() - 1)) == 0)
}
