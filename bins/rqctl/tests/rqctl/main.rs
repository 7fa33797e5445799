//! Tests against a mock server: exit codes, output streams, files, and what is sent before confirmation.

#![expect(clippy::unwrap_used, reason = "a helper of a test may panic like the test itself")]

#[path = "../../../../crates/base/rq-client/tests/server/mod.rs"]
mod server;

#[path = "../../../../tests/support/deadline.rs"]
mod deadline;
#[path = "../../../../tests/support/default_signals.rs"]
mod default_signals;

#[path = "../../../rqsh/tests/rqsh/pseudo_terminal.rs"]
mod pseudo_terminal;

mod backups;
/// Throughput and latency benchmarks.
mod bench;
mod completion;
mod costs;
mod databases;
mod edges;
#[cfg(target_os = "linux")]
mod hosts;
mod json;
mod keyring;
mod members;
mod plans;
/// Named connection settings.
mod profiles;
mod releases;
mod replicas;
mod rqlite;

/// Importing rows into tables.
mod rows;
mod setup;
mod terminal;
mod total_loss;
mod users;

use std::{
    fs,
    io::{Read as _, Write as _},
    os::unix::fs::PermissionsExt as _,
    path::Path,
    process::{Command, Output, Stdio},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use flate2::{Compression, write::GzEncoder};
use serde_json::{Value, json};
use server::{Seen, Server, Step, closed_address, http_response};
use tempfile::TempDir;

/// The exit code and output of a run.
#[derive(Debug)]
struct Outcome {
    code: Option<i32>,
    stdout: String,
    stderr: String,
}

impl From<Output> for Outcome {
    fn from(output: Output) -> Self {
        Self {
            code: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

/// The program with `home` as its working and home directory, and no terminal for prompts.
fn program(home: &Path, words: &[&str]) -> Command {
    let mut command = deadline::command(env!("CARGO_BIN_EXE_rqctl"));
    command.args(words).env_clear().env("HOME", home).current_dir(home).stdin(Stdio::null());
    command
}

fn run(home: &TempDir, words: &[&str]) -> Outcome {
    program(home.path(), words).output().unwrap().into()
}

fn home() -> TempDir {
    tempfile::tempdir().unwrap()
}

/// A mock cluster of nodes 1 to 3, all on one server. `silent` nodes are unreachable; `leader` is 0 if there is none.
struct MockCluster {
    leader: Arc<AtomicUsize>,
    removed: AtomicUsize,
    silent: Vec<usize>,
    objects: usize,
    copy: Vec<Step>,
}

impl MockCluster {
    fn new(leader: usize, silent: &[usize]) -> Self {
        let (leader, removed) = (Arc::new(AtomicUsize::new(leader)), AtomicUsize::new(0));
        Self { leader, removed, silent: silent.to_vec(), objects: 0, copy: Vec::new() }
    }

    fn start(self) -> Server {
        Server::start(move |seen| self.play(seen))
    }

    fn play(&self, seen: &Seen) -> Vec<Step> {
        let path = seen.line.split('?').next().unwrap();
        let leader = self.leader.load(Ordering::SeqCst);
        match path {
            "GET /nodes" => {
                http_response("200 OK", json!({ "nodes": self.nodes(seen, leader) }).to_string())
            }
            "GET /status" => http_response("200 OK", STATUS),
            "POST /db/query" => {
                let rows =
                    json!({ "columns": ["n"], "types": ["integer"], "values": [[self.objects]] });
                http_response("200 OK", json!({ "results": [rows] }).to_string())
            }
            "POST /leader" => {
                self.leader.store(if leader == 2 { 1 } else { 2 }, Ordering::SeqCst);
                http_response("200 OK", "")
            }
            "DELETE /remove" => {
                let id: Value = serde_json::from_slice(&seen.body).unwrap();
                self.removed.store(id["id"].as_str().unwrap().parse().unwrap(), Ordering::SeqCst);
                http_response("200 OK", "")
            }
            "POST /db/hold" => http_response("200 OK", r#"{"mark":"7"}"#),
            "GET /db/backup" => self.copy.clone(),
            // The server validates the file more thoroughly than the tool does.
            "POST /db/load" | "POST /db/stage" if seen.body.ends_with(b"damaged") => {
                let head = "400 Bad Request\nX-Rq-Error: invalid_request; outcome=not-done";
                http_response(head, "this is damaged")
            }
            "POST /db/load" if seen.body.starts_with(b"broken") => http_response(
                "200 OK",
                r#"{"results":[{"error":"near \"broken\": syntax error"}]}"#,
            ),
            "POST /db/load" => http_response("200 OK", r#"{"results":[]}"#),
            "POST /db/stage" => http_response("200 OK", r#"{"token":"TOKEN","warnings":[]}"#),
            "GET /readyz" if leader == 0 => {
                http_response("503 Service Unavailable", "[+]node ok\n[+]leader does not exist")
            }
            "GET /readyz" => {
                http_response("200 OK", "[+]node ok\n[+]leader ok\n[+]store ok\n[+]db ok")
            }
            _ => http_response("500 Internal Server Error", "the disk is on fire"),
        }
    }

    fn nodes(&self, seen: &Seen, leader: usize) -> Vec<Value> {
        let removed = self.removed.load(Ordering::SeqCst);
        let node = |id: usize| {
            let mut node = json!({
                "id": id.to_string(), "addr": format!("n{id}:4002"), "voter": true, "version": "10",
                "reachable": !self.silent.contains(&id), "leader": id == leader,
            });
            if self.silent.contains(&id) {
                node["error"] = json!("connection refused");
            } else {
                node["api_addr"] = json!(format!("http://{}", seen.header("host").unwrap()));
            }
            node
        };
        (1..=3).filter(|id| *id != removed).map(node).collect()
    }
}

const STATUS: &str = concat!(
    r#"{"build":{"rq":""#,
    env!("CARGO_PKG_VERSION"),
    r#""},"node":{"uptime":"1h2m3.5s"},"store":{"raft":{"term":4,"applied_index":77},
    "sqlite3":{"db_size":8192},"impairments":["entry 7 is tried again: \u001b[2J"]}}"#
);

#[test]
fn status_shows_the_leader_and_problems() {
    let home = home();
    let server = MockCluster::new(1, &[3]).start();
    let ended = run(&home, &["status", "--host", &server.address]);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    for text in [
        "node 1 is the leader, 2 of 3 voters reachable, cannot tolerate another failure",
        "1h2m3s",
        "node 3 is unreachable: connection refused",
        "rqctl node remove 3",
        "entry 7 is tried again: \\u001b[2J",
    ] {
        assert!(ended.stdout.contains(text), "{text:?} is not in\n{}", ended.stdout);
    }
    assert!(!ended.stdout.contains("contact with node"), "{ended:?}");
    let ended = run(&home, &["status", "-o", "json", "--host", &server.address]);
    let status: Value = serde_json::from_str(&ended.stdout).unwrap();
    assert_eq!((&status["leader"], &status["nodes"][1]["behind"]), (&json!("1"), &json!(0)));
    // Like a leader of 0.11.0, the mock reports nothing about the unreachable member.
    assert!(status["nodes"][2]["last_contact"].is_null() && status["nodes"][2]["behind"].is_null());

    let words = ["node", "list", "--fields", "id,behind,error", "--host", &server.address];
    let ended = run(&home, &words);
    let rows: Vec<_> = ended.stdout.lines().map(|line| line.split_whitespace().next()).collect();
    assert_eq!(rows, [Some("ID"), Some("1"), Some("2"), Some("3")], "{ended:?}");
    let ended = run(&home, &[&words[..], &["-o", "name"]].concat());
    assert_eq!(ended.stdout, "1\t0\t\n2\t0\t\n3\t\tconnection refused\n");

    let copy = http_response("503 Service Unavailable", "leader not found");
    let lost = MockCluster { copy, ..MockCluster::new(0, &[2, 3]) }.start();
    let ended = run(&home, &["backup", "create", "copy", "--host", &lost.address]);
    assert_eq!(ended.code, Some(6));
    assert!(ended.stderr.contains("leader not found. You can still back up"), "{ended:?}");
    assert!(ended.stderr.contains("--node 1"), "{ended:?}");
    let words = ["node", "remove", "3", "--force", "--yes", "--host", &lost.address];
    let ended = run(&home, &words);
    assert!(ended.code == Some(6) && ended.stderr.contains("has no leader"), "{ended:?}");
    let ended = run(&home, &["status", "--host", &lost.address]);
    assert_eq!(ended.code, Some(6));
    assert!(ended.stderr.contains("1 of 3 voters reachable, and the quorum is 2"), "{ended:?}");
}

#[test]
fn exit_codes_tell_failures_apart() {
    let home = home();
    let good = MockCluster::new(1, &[]).start().address;
    let unauthorized = Server::start(|_| http_response("401 Unauthorized", "")).address;
    let page =
        Server::start(|_| http_response("200 OK\nContent-Type: text/html", "<html>")).address;
    let lost = Server::start(|_| vec![]).address;
    for (words, code, text) in [
        (vec!["health", "--host", &good], 0, ""),
        (vec!["health", "--host", &MockCluster::new(0, &[]).start().address], 6, "not ready"),
        (vec!["status", "--host", &closed_address()], 5, "refused"),
        (vec!["status", "--host", &unauthorized], 4, "requires authentication"),
        (vec!["status", "--host", &page], 5, "does not respond like an rq node"),
        (vec!["snapshot", "create", "--host", &lost], 7, "check before you retry"),
        // The server's error message is always shown.
        (vec!["snapshot", "create", "--host", &good], 7, "the disk is on fire"),
        (vec!["node", "show", "9", "--host", &good], 9, "its nodes are: 1, 2, 3"),
        (vec!["status", "--host", "ftp://x"], 2, "host:port"),
        (vec!["status", "--cert", "x"], 2, "--key"),
        (vec!["status", "--profile", "none"], 9, "unknown profile"),
        (vec!["statos"], 2, "status"),
        // Suggest the command of that name in another group, not one that is spelled similarly.
        (vec!["remove", "3"], 2, "did you mean 'rqctl node remove'?"),
        (vec!["cluster", "status"], 2, "did you mean 'rqctl status'?"),
        (vec!["node", "decommission", "3"], 2, "did you mean 'rqctl node remove'?"),
        (vec!["query", "SELECT 1"], 2, "use the shell: rqsh -c 'SELECT 1'"),
        (vec!["select * from t"], 2, "rqsh -c 'select * from t'"),
        (vec!["sql", "SELECT 1"], 2, "rqsh -c SQL"),
        (vec!["restore", "old one.sqlite", "--yes"], 2, "restore run 'old one.sqlite' --yes"),
        (vec!["backup", "/backups/"], 2, "backup create /backups/"),
        (vec!["history", "1h"], 2, "history --since 1h"),
        (vec!["node", "restart"], 2, "did you mean 'rqctl node roll'?"),
        (vec!["export"], 2, "did you mean 'rqctl backup create'?"),
        (vec!["rollback"], 2, "did you mean 'rqctl undo'?"),
        (vec!["vacuum"], 2, "did you mean 'rqctl shrink'?"),
        (vec!["members"], 2, "did you mean 'rqctl node list'?"),
        (vec!["xyzzy", "--help"], 2, "rqctl is followed by one of: status, health,"),
        (vec!["join"], 2, "rqctl node add"),
        (vec!["node", "lst", "-h"], 2, "node is followed by one of: list,"),
        (vec!["backup", "restore"], 2, "did you mean 'rqctl restore'?"),
        (vec!["node"], 2, "Usage"),
        (
            vec!["node", "wait", "9", "--within", "2s", "--host", &good],
            124,
            "its nodes are: 1, 2, 3",
        ),
        (
            vec!["node", "wait", "3", "--for", "gone", "--timeout", "2s", "--host", &good],
            124,
            "timed out after 2 s waiting for node 3: it is still a member",
        ),
        (vec!["node", "wait", "3", "--for", "voter,caught-up", "--host", &good], 0, ""),
        (vec!["node", "list", "--fields", "ip", "--host", &good], 2, "available: id, role,"),
    ] {
        let ended = run(&home, &words);
        assert_eq!(ended.code, Some(code), "{words:?}: {ended:?}");
        assert!(ended.stderr.contains(text), "{words:?}: {ended:?}");
    }
    let ended = run(&home, &["status", "-o", "json", "--host", &closed_address()]);
    let failure: Value = serde_json::from_str(&ended.stderr).unwrap();
    assert_eq!((&failure["exit_code"], ended.stdout.as_str()), (&json!(5), ""));
}

#[test]
fn a_node_is_removed_only_with_confirmation_and_a_quorum() {
    let home = home();
    let asked = |server: &Server| {
        let changes = server.lines().into_iter().filter(|line| !line.starts_with("GET"));
        changes.collect::<Vec<_>>()
    };
    let whole = MockCluster::new(1, &[]).start();
    let host = whole.address.as_str();
    for (words, text) in [
        (vec!["node", "remove", "3", "--yes"], "--confirm=3"),
        (vec!["node", "remove", "3", "--confirm=2"], "nothing was changed"),
        (vec!["node", "remove", ""], "empty"),
        (vec!["node", "remove"], "<NODE>"),
        (vec!["leader", "stepdown"], "--yes"),
    ] {
        let ended = run(&home, &[&words[..], &["--host", host]].concat());
        assert!(matches!(ended.code, Some(2 | 11)), "{ended:?}");
        assert!(ended.stderr.contains(text), "{ended:?}");
    }
    assert_eq!(asked(&whole), [""; 0]);
    let words = ["node", "remove", "1", "--confirm=1", "-o", "json", "--host", host];
    let ended = run(&home, &words);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert_eq!(serde_json::from_str::<Value>(&ended.stdout).unwrap()["removed"], "1");
    assert_eq!(asked(&whole), ["POST /leader?wait", "DELETE /remove"]);

    let weak = MockCluster::new(1, &[2]).start();
    let ended = run(&home, &["node", "remove", "3", "--confirm=3", "--host", &weak.address]);
    assert_eq!(ended.code, Some(11), "{ended:?}");
    assert!(ended.stderr.contains("Writes would stop"), "{ended:?}");
    let ended = run(&home, &["node", "remove", "2", "--yes", "--host", &weak.address]);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert_eq!(asked(&weak), ["DELETE /remove"]);
}

/// The bytes of a database that `script` creates.
fn sqlite(script: &str) -> Vec<u8> {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("database");
    fs::write(&file, "").unwrap();
    rq_sqlite::run_script(&file, false, &mut script.as_bytes()).unwrap();
    fs::read(file).unwrap()
}

/// A database of this many 512-byte pages, at least 3.
fn database(pages: usize) -> Vec<u8> {
    // Besides the schema and the row, each page holds 508 bytes of the value.
    let bytes = 508 * (pages - 2) + 139;
    let file = sqlite(&format!(
        "PRAGMA page_size = 512; CREATE TABLE t(a); INSERT INTO t VALUES(zeroblob({bytes}))"
    ));
    assert_eq!(file.len(), 512 * pages);
    file
}

fn backup_server(copy: Vec<Step>) -> Server {
    MockCluster { copy, ..MockCluster::new(1, &[]) }.start()
}

/// The file names in a directory.
fn names(folder: &TempDir) -> Vec<String> {
    let entries = fs::read_dir(folder.path()).unwrap();
    entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

#[test]
fn a_backup_is_complete_or_absent() {
    let home = home();
    let file = database(4);
    let whole = backup_server(http_response("200 OK", &file));
    // The first host is down, so the backup comes from the second.
    let hosts = format!("{},{}", closed_address(), whole.address);
    let ended = run(&home, &["backup", "create", "copy", "--host", &hosts, "-o", "json"]);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert_eq!(serde_json::from_str::<Value>(&ended.stdout).unwrap()["bytes"], 2048);
    assert_eq!(fs::read(home.path().join("copy")).unwrap(), file);

    // An existing, longer file is neither overwritten without `--force` nor partly kept.
    fs::write(home.path().join("copy"), vec![1; 9999]).unwrap();
    let requests = whole.seen().len();
    let ended = run(&home, &["backup", "create", "copy", "--host", &whole.address]);
    assert_eq!((ended.code, whole.seen().len()), (Some(11), requests), "{ended:?}");
    let mut cut = http_response("200 OK", &file);
    let Step::Send(bytes) = &mut cut[0] else { unreachable!() };
    bytes.truncate(bytes.len() - 1);
    let page = http_response("200 OK\nContent-Type: text/html", "<html>");
    let mut damaged = file.clone();
    damaged[512..600].fill(0xff);
    for (copy, code) in [
        (cut, 5),
        (page, 5),
        (http_response("200 OK", &file[..1024]), 8),
        (http_response("200 OK", &damaged), 8),
        (http_response("200 OK", "text"), 8),
        (http_response("200 OK\nX-Rq-Sha256: 00", &file), 8),
        (
            http_response(
                "501 Not Implemented\nX-Rq-Error: not_implemented; outcome=not-done",
                "no",
            ),
            12,
        ),
    ] {
        let server = backup_server(copy);
        let words = ["backup", "create", "copy", "--force", "--host", &server.address];
        let ended = run(&home, &words);
        assert_eq!(ended.code, Some(code), "{ended:?}");
        assert_eq!(fs::read(home.path().join("copy")).unwrap(), vec![1; 9999]);
        let mut names = names(&home);
        names.sort();
        assert_eq!(names, ["copy", "copy.manifest.json"]);
    }
    let ended = run(&home, &["backup", "create", "copy", "--force", "--host", &whole.address]);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert_eq!(fs::read(home.path().join("copy")).unwrap(), file);

    let output =
        program(home.path(), &["backup", "create", "-", "--host", &whole.address]).output();
    assert_eq!(output.unwrap().stdout, file);
}

#[test]
fn data_is_replaced_only_with_confirmation() {
    let home = home();
    let file = database(3);
    fs::write(home.path().join("new.db"), &file).unwrap();
    let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
    compressed.write_all(&file).unwrap();
    fs::write(home.path().join("new.db.gz"), compressed.finish().unwrap()).unwrap();
    let copy = http_response("200 OK", database(4));
    let server = MockCluster { objects: 5, copy, ..MockCluster::new(2, &[]) }.start();
    let loads = || {
        server
            .seen()
            .into_iter()
            .filter(|seen| seen.line.starts_with("POST /db/load") || seen.line == "POST /db/stage")
            .collect::<Vec<_>>()
    };
    let ended = run(&home, &["load", "new.db", "--yes", "--host", &server.address]);
    assert_eq!((ended.code, loads().len()), (Some(11), 0), "{ended:?}");
    assert!(ended.stderr.contains("5 tables") && ended.stderr.contains("--confirm=2"), "{ended:?}");
    fs::write(home.path().join("new.db.zst"), zstd::encode_all(&file[..], 0).unwrap()).unwrap();
    for words in [
        ["load", "new.db"].as_slice(),
        &["load", "new.db.gz"],
        &["load", "new.db.zst"],
        &["restore", "run", "new.db"],
    ] {
        let ended = run(&home, &[words, &["--confirm=2", "--host", &server.address]].concat());
        assert_eq!(ended.code, Some(0), "{ended:?}");
        assert!(loads().pop().unwrap().body == file);
    }
    assert_eq!(loads().len(), 4);

    fs::write(home.path().join("cut.db"), &file[..1000]).unwrap();
    fs::write(home.path().join("cut.db.zst"), b"\x28\xb5\x2f\xfd").unwrap();
    fs::write(home.path().join("open.db"), &file).unwrap();
    fs::write(home.path().join("open.db-wal"), "x").unwrap();
    fs::write(home.path().join("dump.sql"), "CREATE TABLE t (a);").unwrap();
    fs::write(home.path().join("broken.sql"), "broken").unwrap();
    fs::write(home.path().join("foreign.sql"), "damaged").unwrap();
    let end = file.len() - b"damaged".len();
    fs::write(home.path().join("damaged.db"), [&file[..end], b"damaged"].concat()).unwrap();
    for (words, code, text) in [
        (["load", "cut.db"].as_slice(), 8, "1000 bytes"),
        (&["load", "open.db"], 11, "open.db-wal"),
        (&["load", "none.db"], 9, "none.db"),
        (&["load", "cut.db.zst"], 8, "cannot be decompressed"),
        (&["boot", "new.db"], 11, "3 nodes"),
        (&["boot", "dump.sql"], 8, "not a SQLite file"),
        (&["restore", "run", "dump.sql"], 11, "empty"),
        (&["load", "dump.sql"], 0, "was run"),
        (&["load", "broken.sql"], 3, "syntax error"),
        (&["load", "foreign.sql"], 3, "error: foreign.sql: this is damaged"),
        (&["restore", "run", "damaged.db"], 8, "this is damaged"),
    ] {
        let ended = run(&home, &[words, &["--confirm=2", "--host", &server.address]].concat());
        assert_eq!(ended.code, Some(code), "{words:?}: {ended:?}");
        assert!(ended.stderr.contains(text), "{words:?}: {ended:?}");
    }
    assert_eq!(loads().len(), 8);
}

#[test]
fn profiles_are_saved_and_passwords_are_not_shown() {
    let home = home();
    let server = Server::start(|seen| {
        let is_bob = seen.header("authorization") == Some("Basic Ym9iOmE6Yg==");
        if is_bob {
            http_response("405 Method Not Allowed", "")
        } else {
            http_response("401 Unauthorized", "")
        }
    });
    fs::write(home.path().join("good"), "a:b\n").unwrap();
    fs::write(home.path().join("bad"), "secret\n").unwrap();
    let flags = ["--host", &server.address, "--user", "bob", "--password-file"];
    for (name, file) in [("good", "good"), ("bad", "bad")] {
        let ended = run(&home, &[&["profile", "set", name][..], &flags, &[file]].concat());
        assert_eq!(ended.code, Some(0), "{ended:?}");
    }
    let ended = run(&home, &["auth", "check", "-o", "name", "--profile", "good"]);
    assert_eq!((ended.code, ended.stdout.lines().count()), (Some(0), 9), "{ended:?}");
    assert_eq!(run(&home, &["profile", "use", "bad"]).code, Some(0));
    let ended = run(&home, &["auth", "check"]);
    assert_eq!(ended.code, Some(4), "{ended:?}");
    let ended = run(&home, &["status"]);
    assert!(ended.stderr.contains("rejected user \"bob\""), "{ended:?}");
    assert!(!ended.stderr.contains("secret"), "{ended:?}");
    // The default profile's password is not sent to other hosts.
    let other = Server::start(|_| http_response("401 Unauthorized", ""));
    run(&home, &["status", "--host", &other.address]);
    assert_eq!(other.seen()[0].header("authorization"), None);
    let file = home.path().join(".config/rq/config.toml");
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let ended = run(&home, &["profile", "list", "-o", "name"]);
    assert_eq!(ended.stdout, "bad\ngood\n");
    fs::write(&file, "hosts = 1").unwrap();
    let ended = run(&home, &["status"]);
    assert_eq!((ended.code, ended.stderr.contains("config.toml")), (Some(2), true), "{ended:?}");
}

#[test]
fn help_and_requests_go_to_standard_output() {
    let home = home();
    let ended = run(&home, &[]);
    assert_eq!((ended.code, ended.stderr.as_str()), (Some(0), ""));
    assert!(ended.stdout.contains("status"));
    let ended = run(&home, &["help", "exit-codes"]);
    assert!(ended.code == Some(0) && ended.stdout.starts_with("Exit codes"), "{ended:?}");
    let ended = run(&home, &["--host", "db1", "backup", "prune", "--keep", "x", "--help"]);
    assert!(ended.code == Some(0) && ended.stdout.contains("--keep-last"), "{ended:?}");
    let names = run(&home, &["runbook", "-o", "name"]).stdout;
    assert!(names.lines().any(|name| name == "lost-node"), "{names}");
    let ended = run(&home, &["help", "runbook", "lost-node", "-o", "json"]);
    let runbook: Value = serde_json::from_str(&ended.stdout).unwrap();
    assert_eq!(runbook["title"], "Replace a lost node, or move a node to a new disk");
    let server = Server::start(|seen| http_response("200 OK", &seen.body));
    fs::write(home.path().join("body"), "[\"SELECT 1\"]").unwrap();
    let ended = run(&home, &["api", "post", "/db/query", "-d", "@body", "--host", &server.address]);
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), "[\"SELECT 1\"]"), "{ended:?}");
    assert_eq!(server.seen()[0].header("content-type"), Some("application/json"));
    let words = ["api", "post", "/db/query?pretty", "-d", "@body", "-u", "bob", "--show-curl"];
    let ended = run(&home, &[&words[..], &["--host", "https://db1:4001/x"]].concat());
    let expected = "curl --request POST --user bob --header 'Content-Type: application/json' --data-binary @body \
                    'https://db1:4001/x/db/query?pretty'\n";
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), expected), "{ended:?}");
    // A reader that closes the pipe early is not an error.
    let mut child = program(home.path(), &["--help"]).stdout(Stdio::piped()).spawn().unwrap();
    let mut stdout = child.stdout.take().unwrap();
    stdout.read_exact(&mut [0]).unwrap();
    drop(stdout);
    assert!(child.wait().unwrap().success());
}
