//! What holds for the hosts of both kinds of application: exclusive mounts, and directories.

pub(super) mod addresses;
pub(super) mod app_run;
pub(super) mod commands;
pub(super) mod mishaps;
pub(super) mod older_data;
pub(super) mod rotation;
pub(super) mod stops;
pub(super) mod verdicts;

use std::{fs, path::PathBuf, process::Command, thread, time::Duration};

use rq_tests::{Mount, Node, app, wait_until};
use rustix::process::Signal;
use tempfile::TempDir;

use super::{rqctl, shell, text_of};

/// Long enough for a loaded machine. The first grant of a leader takes as long.
const LEASE: &str = "--lease=8s";
/// An application that only waits. The tests use its database themselves.
const IDLE: &str = "exec sleep 1000";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Mount,
    Directory,
}

/// Runs a test for both kinds at once, because the tests mostly wait for leases.
fn for_both(test: fn(Kind)) {
    thread::scope(|scope| {
        for kind in [Kind::Mount, Kind::Directory] {
            thread::Builder::new()
                .name(format!("{kind:?}"))
                .spawn_scoped(scope, move || test(kind))
                .unwrap();
        }
    });
}

impl Kind {
    /// Prepares a host whose command is a shell script.
    fn host(self, nodes: &[String], flags: &[&str], script: &str) -> Mount {
        let arguments = [flags, &["--", "sh", "-c", script]].concat();
        match self {
            Self::Mount => Mount::new(nodes, &[&["--exclusive"], &arguments[..]].concat()),
            Self::Directory => app::host(nodes, "shop", &arguments),
        }
    }
}

/// A single node with one application.
struct Site {
    kind: Kind,
    node: Node,
    files: TempDir,
}

impl Site {
    fn start(kind: Kind, is_archived: bool) -> Self {
        let files = tempfile::tempdir().unwrap();
        let archive = ["archive", "restore-from"]
            .map(|it| format!("-{it}={}/archive", files.path().display()));
        let builder = Node::builder()
            .flags(["-node-id=1", "-limit-mount-commit=1MiB"])
            .flags(archive.into_iter().filter(|_| is_archived));
        let site = Self {
            kind,
            node: builder.directory(&files.path().join("node")).errors_expected().start(),
            files,
        };
        if kind == Kind::Directory {
            app::create(&site.nodes(), "shop", &["--size=1MB"]);
        }
        site
    }

    fn nodes(&self) -> [String; 1] {
        super::hosts(&self.node)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.files.path().join(name)
    }

    /// Starts a host, and waits until it competes for the lease.
    fn host(&self, name: &str, flags: &[&str], script: &str) -> Mount {
        let mut host =
            self.kind.host(&self.nodes(), &[&[LEASE], flags].concat(), script).named(name);
        host.launch().wait_for("Standby");
        host
    }

    /// Runs a subcommand of `rqctl app` for the application.
    fn app(&self, words: &[&str]) -> Result<String, String> {
        let name = (self.kind == Kind::Directory).then_some("shop");
        rqctl(&self.nodes(), &[&["app"], words, name.as_slice()].concat())
    }

    /// Waits until the verdict contains `text`, and returns the verdict with each problem and advice on a line.
    fn wait_for(&self, text: &str) -> String {
        let mut last = String::new();
        wait_until(&format!("the verdict contains {text:?}"), || {
            thread::sleep(Duration::from_millis(300));
            let verdict = self.node.get("/status?members&key=verdict").json();
            let problems = verdict["problems"]
                .as_array()
                .unwrap()
                .iter()
                .flat_map(|it| [&it["what"], &it["advice"]]);
            let lines: Vec<_> = [&verdict["state"]]
                .into_iter()
                .chain(problems)
                .map(|it| it.as_str().unwrap())
                .collect();
            if std::mem::replace(&mut last, lines.join("\n")) != last {
                println!("{:?}: {last}", self.kind);
            }
            last.contains(text)
        });
        last
    }

    /// Runs the first command in a verdict that begins with these words, and confirms it.
    fn follow(&self, verdict: &str, start: &str) {
        let rest = &verdict[verdict.find(start).expect(verdict)..];
        let command = rest.lines().next().unwrap().split(". ").next().unwrap();
        let mut words: Vec<_> = command.split(' ').skip(1).collect();
        let plan = rqctl(&self.nodes(), &[&words[..], &["--dry-run"]].concat()).unwrap();
        words.extend(plan.split_once("to apply it, use ").and_then(|it| it.1.split(' ').next()));
        rqctl(&self.nodes(), &words).unwrap();
    }
}

fn starts(host: &Mount) -> usize {
    host.log().matches("Mounted").count()
}

fn wait_for_start(host: &Mount, count: usize) {
    wait_until(&format!("the command has started {count} times"), || starts(host) >= count);
}

/// Inserts a row on an active host, and returns its ID.
fn insert(host: &Mount) -> u32 {
    let sql = "CREATE TABLE IF NOT EXISTS t (x); INSERT INTO t VALUES (1) RETURNING rowid";
    shell(&host.database(), sql).unwrap().parse().unwrap()
}

/// Kills a host so that none of its processes can tell the cluster.
fn cut_power(host: &mut Mount) {
    host.signal_host(Signal::STOP);
    host.signal_host(Signal::KILL);
    host.wait();
}

/// Runs a shell script in a directory.
fn sh(directory: &std::path::Path, script: &str) -> Result<String, String> {
    text_of(&Command::new("sh").args(["-ec", script]).current_dir(directory).output().unwrap())
}

fn touch(path: PathBuf) {
    fs::write(path, "").unwrap();
}
