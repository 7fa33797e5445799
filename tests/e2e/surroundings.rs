//! Operational mistakes and failures: directories of other programs, lost disks, mismatched settings and a lost
//! majority. In each case the node must say what happened and what to do.

use std::{
    fs,
    io::Read as _,
    os::fd::AsRawFd as _,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Connection, Node, NodeBuilder, Process, Request, binaries, free_addresses};
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::members::three;

/// The timeout of every wait. Only a hang reaches it.
const TIMEOUT: Duration = Duration::from_secs(60);

fn wait(failure_message: &str, mut holds: impl FnMut() -> bool) {
    let start = Instant::now();
    while !holds() {
        assert!(start.elapsed() < TIMEOUT, "{failure_message}");
        thread::sleep(Duration::from_millis(10));
    }
}

fn status(node: &Node, key: &str) -> Value {
    node.get(&format!("/status?key={key}")).json()
}

/// Starts `rqd` on a data directory, waits for it to exit, and returns its messages.
fn refusal(directory: &str, flags: &[&str]) -> String {
    let (http, raft) = free_addresses();
    let addresses = ["-http-addr", &http, "-raft-addr", &raft];
    let arguments: Vec<_> = addresses.iter().chain(flags).chain(&[directory]).copied().collect();
    let mut process = Process::start(binaries::rqd(), &arguments);
    assert_eq!(process.wait(TIMEOUT).code(), Some(1), "{:?}", process.stderr());
    process.stderr().join("\n")
}

#[test]
fn a_directory_with_the_data_of_another_program_is_refused() {
    for (file, expected) in [
        ("wsnapshots/FULL_NEEDED", "a node of rqlite 10 (wsnapshots)"),
        ("rsnapshots/x", "a node of rqlite 8 or 9 (rsnapshots)"),
        ("raft.db", "a node of rqlite 7 or older (raft.db)"),
        ("PG_VERSION", "the data of PostgreSQL (PG_VERSION)"),
    ] {
        let place = TempDir::new().unwrap();
        let path = place.path().join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, "x").unwrap();
        let said = refusal(place.path().to_str().unwrap(), &[]);
        assert!(said.contains(expected), "{said}");
        assert!(said.contains("start on an empty directory"), "{said}");
        assert_eq!(said.contains("rqctl boot data.sqlite"), said.contains("rqlite"), "{said}");
        let checked = refusal(place.path().to_str().unwrap(), &["-check"]);
        assert!(checked.contains(expected), "{checked}");
        assert!(!place.path().join("node.json").exists());
    }
}

#[test]
fn a_sqlite_file_is_not_taken_for_the_nodes_data() {
    let place = TempDir::new().unwrap();
    let file = place.path().join("shop.db");
    rusqlite::Connection::open(&file).unwrap().execute_batch("CREATE TABLE t(a)").unwrap();
    let said = refusal(place.path().to_str().unwrap(), &[]);
    assert!(said.contains(&format!("rqctl boot {}", file.display())), "{said}");
    let said = refusal(file.to_str().unwrap(), &[]);
    assert!(said.contains("shop.db is a file, but a node keeps its data in a directory"), "{said}");
    assert!(said.contains("rqctl boot"), "{said}");
    let checked = refusal(file.to_str().unwrap(), &["-check"]);
    assert!(checked.contains("shop.db is a file"), "{checked}");
}

#[test]
fn a_member_that_lost_its_disk_serves_nothing_alone() {
    let mut nodes = three(&[]);
    nodes[0].execute(r#"["CREATE TABLE t(a)"]"#);
    let first = nodes[0].raft_addr().to_owned();
    nodes[2].kill();
    fs::remove_dir_all(nodes[2].directory()).unwrap();
    nodes[2].reconfigure(None, &["-node-id".to_owned(), "3".to_owned()]);
    // The other members contact the node almost immediately. If they are delayed, it bootstraps a cluster like any new
    // node, so retry.
    for _ in 0..3 {
        nodes[2].launch_again();
        wait("it does not notice", || {
            nodes[2].process().try_wait().is_some() || nodes[2].log().contains("bootstrapping")
        });
        if nodes[2].process().try_wait().is_some() {
            break;
        }
        nodes[2].kill();
        fs::remove_dir_all(nodes[2].directory()).unwrap();
    }
    nodes[2].process().wait(TIMEOUT);
    assert!(nodes[2].log().contains("3 is a member of cluster"), "{}", nodes[2].log());
    assert!(!nodes[2].log().contains("bootstrapping"), "{}", nodes[2].log());
    fs::remove_dir_all(nodes[2].directory()).unwrap();
    nodes[2].restart_with(&["-node-id", "3", "-join", &first]);
    wait("it has no copy", || {
        nodes[2].get("/db/query?level=none&q=SELECT%20count(*)%20FROM%20t").text().contains("[[0]]")
    });
    assert!(status(&nodes[2], "store.impairments").as_array().is_some_and(Vec::is_empty));
}

#[test]
fn a_member_that_was_removed_says_so() {
    let mut nodes = three(&[]);
    wait("not everybody votes", || status(&nodes[0], "store.quorum.needed") == 2);
    let request = Request::new("DELETE", "/remove", r#"{"id":"3"}"#);
    assert_eq!(nodes[0].request(&request).status, 200);
    let says = |node: &Node| {
        let response = node.get("/readyz");
        response.status == 503 && response.text().contains("removed from the cluster at 20")
    };
    wait("it does not say so", || says(&nodes[2]));
    assert!(status(&nodes[2], "store.impairments").to_string().contains("an empty data directory"));
    wait("it is not logged", || nodes[2].log().contains("this node was removed from its cluster"));
    // A restart does not make the node a member again, with or without `-join`.
    let first = nodes[0].raft_addr().to_owned();
    let flags = ["-node-id", "3", "-join", &first].map(str::to_owned);
    for count in [2, 4] {
        assert_eq!(nodes[2].stop(), 0);
        nodes[2].reconfigure(None, &flags[..count]);
        nodes[2].launch_again();
        wait("it has forgotten", || nodes[2].try_connect().is_ok() && says(&nodes[2]));
    }
    assert_eq!(nodes[0].get("/nodes").json().as_object().unwrap().len(), 2);
    assert_eq!(nodes[2].stop(), 0);
    fs::remove_dir_all(nodes[2].directory()).unwrap();
    nodes[2].launch_again();
    wait("it is no member again", || {
        nodes[2].try_connect().is_ok() && status(&nodes[2], "store.impairments") == json!([])
    });
}

#[test]
fn mismatched_settings_are_reported() {
    let first = Node::builder().flags(["-node-id", "1", "-fk"]).start();
    let join = ["-node-id", "2", "-join", first.raft_addr()].map(str::to_owned);
    let second = Node::builder().flags(join).start();
    let sentence = "-fk is false on this node and true on the leader";
    wait("the status does not say so", || {
        status(&second, "store.impairments").to_string().contains(sentence)
    });
    wait("the log does not say so", || second.log().contains(sentence));
    for node in [&first, &second] {
        let shown = node.get("/nodes?ver=2").json();
        assert!(shown["nodes"][1]["warning"].as_str().unwrap().contains(sentence), "{shown}");
        assert_eq!(shown["nodes"][0].get("warning"), None);
    }
}

/// A client that checks both the leader and readiness gets consistent responses, whichever leaders the node knew
/// before.
#[test]
fn a_leader_is_named_when_the_node_is_ready() {
    let mut node = Node::start();
    for _ in 0..10 {
        node.kill();
        node.launch_again();
        wait("it does not lead again", || {
            if node.try_connect().is_err() {
                return false;
            }
            let named =
                status(&node, "store.leader.addr").as_str().is_some_and(|addr| !addr.is_empty());
            let ready = node.get("/readyz").status == 200;
            assert!(ready || !named, "a leader is named, and the node is not ready");
            ready
        });
    }
}

#[test]
fn a_lost_majority_is_logged_once() {
    let mut nodes = three(&[]);
    wait("not everybody votes", || status(&nodes[0], "store.quorum.needed") == 2);
    let before = nodes[0].log().lines().count();
    nodes[1].kill();
    nodes[2].kill();
    let says =
        |node: &Node, text: &str| node.log().lines().filter(|line| line.contains(text)).count();
    wait("it does not say so", || says(&nodes[0], "2 of 3 voters unreachable for ") == 1);
    thread::sleep(Duration::from_secs(3));
    assert_eq!(says(&nodes[0], "quorum lost"), 1);
    let log = nodes[0].log();
    let lines: Vec<_> = log.lines().skip(before).collect();
    assert!(lines.len() <= 12, "{} lines:\n{}", lines.len(), lines.join("\n"));
    nodes[1].restart();
    wait("it does not say that it is over", || says(&nodes[0], "quorum restored") == 1);
}

#[test]
fn sighup_does_not_stop_a_daemon() {
    let mut node = Node::start();
    node.process().signal(Signal::HUP);
    wait("it says nothing", || node.log().contains("reloaded automatically"));
    node.execute(r#"["CREATE TABLE t(a)"]"#);
    assert_eq!(node.stop(), 0);
}

#[test]
fn the_owner_of_a_busy_directory_or_port_is_named() {
    let node = Node::start();
    let said = refusal(node.directory().to_str().unwrap(), &[]);
    assert!(said.contains("is in use by process "), "{said}");
    let place = TempDir::new().unwrap();
    let flags = ["-http-addr", node.http_addr()];
    let said = refusal(place.path().join("data").to_str().unwrap(), &flags);
    assert!(said.contains(node.http_addr()) && said.contains("in use"), "{said}");
}

/// Another program that writes to the database holds SQLite's lock; nothing is lost, and the status names the cause.
#[test]
fn a_lock_by_another_program_is_reported() {
    let node: Node = NodeBuilder::default().errors_expected().start();
    node.execute(r#"["CREATE TABLE t(a)"]"#);
    let other = rusqlite::Connection::open(node.directory().join("db.sqlite")).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    thread::scope(|scope| {
        let write = scope.spawn(|| node.post("/db/execute", r#"["INSERT INTO t VALUES(1)"]"#));
        wait("the status does not say so", || {
            status(&node, "store.impairments").to_string().contains("another program")
        });
        other.execute_batch("ROLLBACK").unwrap();
        assert_eq!(write.join().unwrap().status, 200);
    });
    assert_eq!(node.value("SELECT count(*) FROM t"), 1);
}

#[test]
fn a_follower_that_cannot_apply_fails_its_probes_and_fresh_reads() {
    let leader = Node::start();
    let follower = Node::builder().flags(["-raft-non-voter", "-join", leader.raft_addr()]);
    let follower = follower.errors_expected().start();
    leader.execute(r#"["CREATE TABLE t(a)"]"#);
    assert_eq!(follower.get("/readyz?sync").status, 200);
    let fresh_read = || follower.get("/db/query?level=none&freshness=1m&q=SELECT+count(*)+FROM+t");
    let health = || {
        let arguments = ["--host", follower.http_addr(), "health"];
        Process::start(binaries::rqctl(), &arguments).wait(TIMEOUT).success()
    };
    let other = rusqlite::Connection::open(follower.directory().join("db.sqlite")).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    leader.execute(r#"["INSERT INTO t VALUES(1)"]"#);
    wait("/readyz stays green", || follower.get("/readyz").text().contains("cannot be applied"));
    assert_eq!(follower.get("/readyz").status, 503);
    assert_eq!(follower.get("/readyz?noleader").status, 200, "a restart would not help");
    assert!(!health());
    assert_eq!(fresh_read().json()["error"], "stale read");
    other.execute_batch("ROLLBACK").unwrap();
    wait("it does not recover", || follower.get("/readyz?sync").status == 200);
    assert!(health());
    assert_eq!(fresh_read().json()["results"][0]["values"], json!([[1]]));
}

#[test]
fn a_low_limit_of_open_files_is_raised() {
    let folder = TempDir::new().unwrap();
    let (http, raft) = free_addresses();
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", r#"ulimit -Sn 64; exec "$0" "$@""#]).arg(binaries::rqd());
    shell.args(["-http-addr", &http, "-raft-addr", &raft]).arg(folder.path());
    let _node = Process::start_command(shell);
    let open = || Connection::open_within(&http, TIMEOUT);
    wait("it does not listen", || open().is_ok());
    let mut clients: Vec<_> = (0..100).map(|_| open().unwrap()).collect();
    for client in clients.iter_mut().rev() {
        client.request(&Request::get("/readyz")).unwrap();
    }
}

#[test]
fn an_undrained_standard_error_blocks_nothing_and_gets_the_last_lines() {
    let directory = TempDir::new().unwrap();
    let (http, raft) = free_addresses();
    let (mut log, stderr) = std::io::pipe().unwrap();
    // The shell passes the pipe on as standard error; `Process` would replace that stream with one that it drains.
    let path = format!("/proc/{}/fd/{}", std::process::id(), stderr.as_raw_fd());
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", r#"exec "$@" 2>"$0""#, &path]).arg(binaries::rqd());
    shell.args(["-log-slow=1ns", "-http-addr", &http, "-raft-addr", &raft]).arg(directory.path());
    let mut node = Process::start_command(shell);
    let send = |request: &Request| Connection::open_within(&http, TIMEOUT)?.request(request);
    wait("it is not ready", || send(&Request::get("/readyz")).is_ok_and(|it| it.status == 200));
    drop(stderr);
    // Every statement counts as slow, and is logged.
    let statement = format!("CREATE TABLE IF NOT EXISTS t(a{})", "a".repeat(2000));
    let write = Request::post("/db/execute", json!(vec![statement; 100]).to_string());
    wait("no lines are dropped", || {
        assert_eq!(send(&write).unwrap().status, 200);
        let metrics = send(&Request::get("/metrics")).unwrap().text();
        let dropped = metrics.lines().find_map(|it| it.strip_prefix("rq_log_lines_dropped_total "));
        dropped.expect("the metric exists") != "0"
    });
    node.signal(Signal::TERM);
    let mut text = String::new();
    log.read_to_string(&mut text).unwrap();
    assert!(node.wait(TIMEOUT).success());
    assert!(text.contains("log lines were dropped") && text.contains("server stopped"));
}

/// Opens more connections than a node with at most 256 descriptors can serve, and returns those that it serves.
fn exhaust_connections(http: &str) -> Vec<Connection> {
    let mut clients: Vec<_> =
        (0..300).map(|_| Connection::open_within(http, TIMEOUT).unwrap()).collect();
    let last = clients.last_mut().unwrap().receive().unwrap();
    assert_eq!((last.status, last.header("retry-after")), (503, Some("1")));
    clients
        .retain_mut(|client| client.request(&Request::get("/")).is_ok_and(|it| it.status == 302));
    clients
}

#[test]
fn clients_cannot_take_the_descriptors_that_the_node_needs() {
    let directory = TempDir::new().unwrap();
    let (http, raft) = free_addresses();
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", r#"ulimit -n 256; exec "$0" "$@""#]).arg(binaries::rqd());
    shell.args(["-http-addr", &http, "-raft-addr", &raft]).arg(directory.path());
    let node = Process::start_command(shell);
    let count = |text: &str| node.stderr().iter().filter(|line| line.contains(text)).count();
    wait("it does not start", || count("API available") == 1);
    let mut clients = exhaust_connections(&http);
    assert_eq!(clients.len(), 90);
    // These need new descriptors: a peer's connection, a page reader, a temporary file.
    let _peer = Node::builder().flags(["-raft-non-voter", "-join", &raft]).start();
    assert_eq!(clients[0].request(&Request::get("/db/backup")).unwrap().status, 200);
    assert_eq!(count("lowers -limit-connections to 90"), 1);
    assert_eq!((count("rejecting connections"), count("[ERROR]")), (1, 0));
}

#[cfg(target_os = "linux")]
#[test]
fn clients_get_503_when_no_descriptor_is_left() {
    use rustix::process::{Pid, Resource, Rlimit, prlimit};
    let mut node = Node::start();
    let id = Pid::from_raw(node.process().id().try_into().unwrap());
    prlimit(id, Resource::Nofile, Rlimit { current: Some(128), maximum: Some(128) }).unwrap();
    drop(exhaust_connections(node.http_addr()));
    wait("it does not recover", || {
        let ready = node.try_connect().and_then(|mut it| it.request(&Request::get("/readyz")));
        ready.is_ok_and(|response| response.status == 200)
    });
    assert_eq!(node.log().matches("the open-file limit is reached").count(), 1);
}
