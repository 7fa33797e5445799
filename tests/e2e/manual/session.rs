//! Runs the `console` blocks of a document as one terminal session in an empty directory.
//!
//! - A command follows `$ `, and continues after a trailing backslash, inside single quotes, and up to the `EOF` of a
//!   here-document. The lines after it are its standard output and standard error. It must succeed.
//! - `export` sets variables for the later commands.
//! - `rqd` runs in the background, as if in its own terminal, and the session continues once the node is ready. Its log
//!   is not shown. At the end, every node that no `kill` has stopped must shut down cleanly.
//! - `rqctl demo --no-shell` runs in the background too.
//! - The section `Practice`, with which a runbook ends, runs first.
//! - Ports 40xx and 50xx of `localhost` are mapped to ports reserved for the session, including the defaults 4001 and 4002.

use std::{
    collections::BTreeMap,
    env, fs,
    ops::Range,
    path::Path,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use rq_tests::{LONG_ELECTION_TIMEOUT, PortBlock, Process, binaries, manual::read};
use rustix::process::Signal;
use tempfile::TempDir;

use super::output;

/// How `README.md` starts a node. The session runs the `rqd` under test instead of building another.
const CARGO_RUN: &str = "cargo run --features dev --bin rqd -- ";

/// How documents start a demo. They may omit its output.
const DEMO: &str = "rqctl demo --no-shell";

/// The commands that report or depend on the leader, and that a reader would type again after an election. Writes are
/// not among them: those must survive an election.
const REPEATABLE: [&str; 4] =
    ["rqctl status", "rqctl backup create", "rqctl restore", "curl -s localhost:4001/db/query"];

/// The name under which documents show the session's directory.
const SHOWN_DIRECTORY: &str = "/home/ada";

/// How long a node may take to become ready or to exit.
const TIMEOUT: Duration = Duration::from_secs(120);

/// A command of a document.
#[derive(Debug, PartialEq)]
struct Step {
    command: String,
    /// The lines of the document that show its output.
    output: Range<usize>,
}

/// A directory, an environment and the nodes started so far.
pub(super) struct PageRun {
    /// Declared before the directory and the ports, so that the nodes are dropped first.
    nodes: Vec<Process>,
    /// A running `rqctl demo`, which has nodes of its own.
    demo: Option<Process>,
    /// Whether a command that an election has disturbed is run again.
    tolerates_elections: bool,
    /// How many nodes the commands have killed.
    killed: usize,
    directory: TempDir,
    ports: PortBlock,
    /// Text as the document shows it, and its replacement in this session.
    substitutions: Vec<(String, String)>,
    variables: BTreeMap<String, String>,
}

/// Whether documents are to be rewritten with the real output.
pub(super) fn is_updating() -> bool {
    env::var_os("UPDATE").is_some()
}

impl PageRun {
    pub(super) fn new() -> Self {
        Self {
            nodes: Vec::new(),
            demo: None,
            tolerates_elections: false,
            killed: 0,
            directory: TempDir::new().unwrap(),
            ports: PortBlock::four_digits(),
            substitutions: Vec::new(),
            variables: BTreeMap::new(),
        }
    }

    /// The address of the session's port with this number, from 1 to 99.
    pub(super) fn address(&self, number: u8) -> String {
        format!("localhost:{}{number:02}", self.ports.prefix())
    }

    pub(super) fn directory(&self) -> &str {
        self.directory.path().to_str().unwrap()
    }

    /// Replaces `shown` with `actual` in commands, and the reverse in their output.
    pub(super) fn substitute(&mut self, shown: &str, actual: &str) {
        self.substitutions.push((shown.to_owned(), actual.to_owned()));
    }

    /// Maps the ports that start with the two digits `shown` to the session's ports.
    pub(super) fn map_ports(&mut self, shown: &str) {
        for host in ["localhost", "127.0.0.1"] {
            let actual = format!("{host}:{}", self.ports.prefix());
            self.substitute(&format!("{host}:{shown}"), &actual);
        }
    }

    /// Runs a document and checks or updates its output. `before` is called ahead of each command.
    pub(super) fn run_document(mut self, path: &str, before: impl Fn(&mut Self, &str)) {
        if !path.starts_with("man/runbooks/") {
            self.map_ports("40");
        }
        let text = read(path);
        let mut lines: Vec<_> = text.lines().map(str::to_owned).collect();
        let mut updates = Vec::new();
        let practice = lines.iter().position(|line| line == "## Practice").unwrap_or_default();
        let mut steps = steps(&text);
        steps.sort_by_key(|step| step.output.start < practice);
        for Step { command, output: range } in steps {
            before(&mut self, &command);
            let shown = lines[range.clone()].join("\n");
            let is_repeatable = REPEATABLE.iter().any(|start| command.starts_with(start));
            let printed = if self.tolerates_elections && is_repeatable {
                self.run_between_elections(&command, &shown)
            } else {
                self.run(&command)
            };
            let message = format!("{path}: {command}\nshows:\n{shown}\nprinted:\n{printed}");
            let is_background = node_flags(&command).is_some() || command.starts_with(DEMO);
            let is_omitted = is_background && shown.is_empty();
            if !is_omitted && !output::matches(&command, &shown, &printed) {
                assert!(is_updating(), "{message}");
                updates.push((range, printed));
            }
        }
        self.finish();
        if !updates.is_empty() {
            updates.sort_by_key(|(range, _)| range.start);
            for (range, printed) in updates.into_iter().rev() {
                lines.splice(range, printed.lines().map(str::to_owned));
            }
            fs::write(binaries::workspace_root().join(path), lines.join("\n") + "\n").unwrap();
        }
    }

    /// For a document whose demo has three nodes, where a stall of the machine can cause an election at any time.
    pub(super) fn tolerating_elections(mut self) -> Self {
        self.tolerates_elections = true;
        self
    }

    /// Runs a command until its output is as shown, or the cluster was stable meanwhile.
    fn run_between_elections(&mut self, command: &str, shown: &str) -> String {
        let start = Instant::now();
        loop {
            let before = self.leadership();
            let printed = self.run(&format!("{command} || echo exit code $?"));
            let needs_first =
                shown.contains("node 1 is the leader") && !printed.contains("node 1 is the leader");
            if output::matches(command, shown, &printed)
                || start.elapsed() > TIMEOUT
                || (!needs_first
                    && !printed.ends_with("exit code 6")
                    && before.is_some()
                    && before == self.leadership())
            {
                assert!(!printed.contains("exit code "), "{command}:\n{printed}");
                return printed;
            }
            if needs_first {
                self.run("rqctl leader transfer 1 --yes || true");
            }
        }
    }

    /// The term, if all three nodes are ready and agree on it.
    fn leadership(&mut self) -> Option<u64> {
        let [first, others @ ..] = [1, 3, 5].map(|port| {
            let node = self.address(port);
            let query = format!(
                "curl -sf -o /dev/null {node}/readyz && curl -s '{node}/status?key=store.raft.term'"
            );
            self.run_to_completion(&format!("{query} || true")).trim().parse().ok()
        });
        first.filter(|_| others == [first; 2])
    }

    /// Runs a command and returns its output, or for a node its log so far.
    pub(super) fn run(&mut self, shown: &str) -> String {
        let substitutions = self.substitutions.clone();
        let command =
            substitutions.iter().fold(shown.to_owned(), |text, (from, to)| text.replace(from, to));
        let printed = if let Some(assignments) = command.strip_prefix("export ") {
            let expanded = self.run_to_completion(&format!("printf '%s\\n' {assignments}"));
            let pairs = expanded.lines().map(|pair| pair.split_once('=').unwrap());
            self.variables.extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
            String::new()
        } else if let Some(flags) = node_flags(&command) {
            self.start_node(flags)
        } else if command.starts_with(DEMO) {
            self.start_demo(&command)
        } else {
            self.run_to_completion(&command)
        };
        let printed = substitutions.iter().fold(printed, |text, (to, from)| text.replace(from, to));
        let printed = printed.replace(self.directory(), SHOWN_DIRECTORY);
        printed.trim_end().lines().map(str::trim_end).collect::<Vec<_>>().join("\n")
    }

    /// Stops the remaining nodes, which must all be running and exit cleanly.
    pub(super) fn finish(mut self) {
        assert_eq!(self.exited_nodes(), self.killed, "a node exited without being killed");
        for node in self.nodes.iter_mut().chain(&mut self.demo) {
            if node.try_wait().is_none() {
                node.signal(Signal::TERM);
                let status = node.wait(TIMEOUT);
                assert!(status.success(), "{status}: {}", node.stderr().join("\n"));
            }
        }
    }

    fn run_to_completion(&mut self, command: &str) -> String {
        let target = command.strip_prefix("kill -9 ").or_else(|| command.strip_prefix("kill "));
        let target = target.filter(|target| target.starts_with('$'));
        let victim = target.map(|target| self.run_to_completion(&format!("echo {target}")));
        let output = self.shell(&format!("exec 2>&1; {command}")).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(output.status.success(), "{command}: {}\n{printed}", output.status);
        if let Some(id) = victim.as_deref().map(str::trim) {
            self.killed += usize::from(self.nodes.iter().any(|node| node.id().to_string() == id));
            let start = Instant::now();
            // Counting the exited nodes also reaps them, as the demo does with its own.
            while self.exited_nodes() < self.killed || Path::new("/proc").join(id).exists() {
                assert!(start.elapsed() < TIMEOUT, "{command}: the node is still running");
                thread::sleep(Duration::from_millis(10));
            }
        }
        printed
    }

    /// Starts a demo on the session's ports, and returns what it prints when it is ready.
    fn start_demo(&mut self, command: &str) -> String {
        let wrapper = binaries::tests_root().join("e2e/manual/demo-node.sh");
        let (port, wrapper) = (self.ports.prefix(), wrapper.display());
        let mut shell = self.shell(&format!("exec {command} --port {port}01 --rqd '{wrapper}'"));
        shell.env("DEMO_RQD_PATH", binaries::rqd()).env("DEMO_RQD_FLAG", LONG_ELECTION_TIMEOUT);
        let (mut demo, start) = (Process::start_command(shell), Instant::now());
        while !demo.stdout().iter().any(|line| line.contains("Ctrl-C")) {
            let is_starting = demo.try_wait().is_none() && start.elapsed() < TIMEOUT;
            assert!(is_starting, "{command} is not ready:\n{}", demo.stderr().join("\n"));
            thread::sleep(Duration::from_millis(20));
        }
        self.demo.insert(demo).stdout().join("\n")
    }

    fn exited_nodes(&mut self) -> usize {
        self.nodes.iter_mut().filter_map(Process::try_wait).count()
    }

    fn start_node(&mut self, flags: &str) -> String {
        let file = flags.split(' ').skip_while(|word| *word != "-config").nth(1);
        let file = file.map(|name| fs::read_to_string(self.directory.path().join(name)).unwrap());
        // The keys of a configuration file, written as flags.
        let file =
            file.unwrap_or_default().replace(" = ", " ").replace('"', "").replace('\n', " -");
        let flags = if flags.contains("-http-addr") || file.contains("-http-addr") {
            flags.to_owned()
        } else {
            format!("-http-addr {} -raft-addr {} {flags}", self.address(1), self.address(2))
        };
        let program = binaries::rqd().display();
        let mut node = Process::start_command(
            self.shell(&format!("exec '{program}' {LONG_ELECTION_TIMEOUT} {flags}")),
        );
        let flags = format!("{flags} {file}");
        let address = flags.split(' ').skip_while(|word| *word != "-http-addr").nth(1).unwrap();
        let scheme = if flags.contains("-http-cert") { "https" } else { "http" };
        // A bootstrapping node has no leader until the later commands have started the others.
        let query = if flags.contains("-bootstrap-expect") { "?noleader" } else { "" };
        let mut probe = Command::new("curl");
        probe.args(["-skf", &format!("{scheme}://{address}/readyz{query}")]);
        let start = Instant::now();
        while !probe.output().unwrap().status.success() {
            let is_starting = node.try_wait().is_none() && start.elapsed() < TIMEOUT;
            assert!(is_starting, "rqd {flags} is not ready:\n{}", node.stderr().join("\n"));
            thread::sleep(Duration::from_millis(50));
        }
        let log = node.stderr().join("\n");
        self.nodes.push(node);
        log
    }

    /// A shell in the session's directory, with the tools under test and none of the developer's settings.
    fn shell(&self, command: &str) -> Command {
        let programs = [binaries::rqsh(), binaries::rqctl(), binaries::rqd()];
        let [rqsh, rqctl, rqd] = programs.map(|program| program.parent().unwrap().display());
        let path = format!("{rqsh}:{rqctl}:{rqd}:{}", env::var("PATH").unwrap());
        let mut shell = Command::new("bash");
        shell.args(["-c", command]).current_dir(&self.directory).stdin(Stdio::null()).env_clear();
        shell.env("PATH", path).env("HOME", self.directory()).env("TMPDIR", env::temp_dir());
        if !self.variables.contains_key("RQ_PROFILE") {
            shell.env("RQ_HOST", self.address(1));
        }
        shell.envs([rq_tests::SHORT_POLL]).envs(&self.variables);
        shell
    }
}

impl Drop for PageRun {
    /// Kills the nodes of a practice setup, which are not children of this process. Each holds its lock while it runs.
    fn drop(&mut self) {
        let kill = "for lock in prod/db?/lock; do [ -e $lock ] || continue
            flock -n $lock true || { kill -9 $(cat ${lock%lock}pid); flock $lock true; }; done";
        // A panic here would hide the failure of the test.
        drop(self.shell(kill).output());
    }
}

/// The commands of a document, in its order.
pub(super) fn commands(text: &str) -> impl Iterator<Item = String> {
    steps(text).into_iter().map(|step| step.command)
}

/// The arguments of a command that starts a node.
fn node_flags(command: &str) -> Option<&str> {
    let flags = command.strip_prefix("rqd ").or_else(|| command.strip_prefix(CARGO_RUN))?;
    (!flags.split(' ').any(|flag| ["-check", "-print-config"].contains(&flag))).then_some(flags)
}

fn steps(text: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    let mut in_console = false;
    for (number, line) in text.lines().enumerate() {
        let next_line = number + 1..number + 1;
        if line.starts_with("```") {
            in_console = line == "```console";
        } else if !in_console {
            // Prose, or code that another suite executes.
        } else if let Some(step) = steps.last_mut().filter(|step| is_incomplete(&step.command)) {
            *step = Step { command: format!("{}\n{line}", step.command), output: next_line };
        } else if let Some(command) = line.strip_prefix("$ ") {
            steps.push(Step { command: command.to_owned(), output: next_line });
        } else {
            steps.last_mut().expect("output follows a command").output.end = number + 1;
        }
    }
    steps
}

fn is_incomplete(command: &str) -> bool {
    command.ends_with('\\')
        || command.matches('\'').count() % 2 == 1
        || command.contains("<<") && !command.ends_with("\nEOF")
}

#[test]
fn commands_may_span_lines() {
    let text =
        "```console\n$ a \\\n  b\nout\n$ cat <<EOF\n$ x\nEOF\n$ c '\nd'\n```\n```sh\n$ e\n```\n";
    let expected = [("a \\\n  b", 3..4), ("cat <<EOF\n$ x\nEOF", 7..7), ("c '\nd'", 9..9)];
    let expected = expected.map(|(command, output)| Step { command: command.to_owned(), output });
    assert_eq!(steps(text), expected);
}
