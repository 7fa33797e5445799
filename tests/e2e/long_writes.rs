//! Reads and writes beside a long write, its cancellation, and `/lock/hold/`, on real nodes.

use std::{fs, io::Write as _, thread, time::Duration};

use rq_tests::{Node, Process, Request, binaries, cluster::Cluster, wait_until};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::{desk::Desk, hrana::Stream};

const NO_STEP_LIMIT: [&str; 2] = ["-limit-write-steps", "0"];

/// Runs until it is cancelled, so that no test races against it.
const ENDLESS: &str =
    "INSERT INTO big WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n";

const TABLES: &str = r#"["CREATE TABLE small (x)", "CREATE TABLE big (x)"]"#;

/// Sends the endless write, and returns the thread that waits for its response.
fn send_endless(node: &Node, target: &str) -> thread::JoinHandle<String> {
    let (mut connection, request) =
        (node.connect(), Request::post(target, json!([ENDLESS]).to_string()));
    thread::spawn(move || connection.request(&request).map(|sent| sent.text()).unwrap_or_default())
}

/// Waits until the node lists a running write, and returns its index.
fn running_write(node: &Node) -> Value {
    let index = || node.get("/db/running").json()["writes"][0]["index"].clone();
    wait_until("the write is listed", || !index().is_null());
    index()
}

fn cancel(node: &Node, index: &Value) {
    let request = Request::new("DELETE", &format!("/db/running/writes/{index}"), "");
    wait_until("the write is cancelled", || node.request(&request).status == 200);
}

fn http_counter(node: &Node, name: &str) -> u64 {
    node.get("/debug/vars").json()["http"][name].as_u64().unwrap()
}

#[test]
fn a_script_ends_if_writes_that_share_a_request_are_cancelled() {
    let (node, mut desk) = (Node::builder().flags(NO_STEP_LIMIT).start(), Desk::new());
    desk.connect(&node);
    node.execute(TABLES);
    let script = format!(
        "INSERT INTO small VALUES (1);\n{ENDLESS};\nINSERT INTO small VALUES (2);\nCREATE TABLE later (x);"
    );
    fs::write(desk.path("s.sql"), script).unwrap();

    thread::scope(|scope| {
        scope.spawn(|| {
            let index = running_write(&node);
            let running = node.get("/db/running").text();
            cancel(&node, &index);
            assert!(running.contains("INSERT INTO big"), "{running}");
        });
        let output = desk.expect("rqsh --keep-going -f s.sql", 3, "not done: a user cancelled");
        assert!(output.contains("the statements on lines 1 to 3"), "{output}");
    });
    assert_eq!(node.value("SELECT count(*) FROM small"), 0);
    assert_eq!(node.value("SELECT count(*) FROM sqlite_schema"), 2);
}

#[test]
fn reads_continue_and_writes_know_their_outcome_until_an_operator_cancels() {
    let (mut cluster, mut desk) = (Cluster::builder(3).flags(NO_STEP_LIMIT).start(), Desk::new());
    let (leader, follower) =
        (cluster.node(cluster.wait_leader()), cluster.node(cluster.a_follower()));
    desk.connect(follower);
    leader.execute(TABLES);
    let long = send_endless(follower, "/db/execute?timeout=5m");
    let index = running_write(leader);

    for member in 0..3 {
        let (node, mut stream) = (cluster.node(member), Stream::new(""));
        assert_eq!(stream.run(node, "SELECT count(*) FROM small"), "0");
        stream.all(node, &["BEGIN", "SELECT * FROM small", "SELECT * FROM big", "COMMIT"]);
        let unified = node.post("/db/request?level=linearizable", r#"["SELECT 7"]"#).json();
        assert_eq!(unified["results"][0]["values"], json!([[7]]));
    }
    let refused = follower.post("/db/execute?timeout=4s", r#"["INSERT INTO small VALUES (1)"]"#);
    let error = refused.json()["results"][0]["error"].to_string();
    assert!(
        error.contains(&format!("not done, because a long write (log entry {index})")),
        "{error}"
    );
    assert_eq!(refused.header("x-rq-error"), Some("timeout_before_proposal; outcome=not-done"));

    assert_eq!(desk.ok("rqctl query list -o name --fields id,kind"), format!("{index}\twrite"));
    desk.expect(&format!("rqctl query cancel {index}"), 11, "--yes");
    desk.expect(&format!("rqctl query cancel {index} --yes"), 0, "cancelled write");
    assert!(long.join().unwrap().contains("not done: a user cancelled this write"));
    follower.execute(r#"["INSERT INTO small VALUES (2)"]"#);
    assert_eq!(follower.value("SELECT group_concat(x) FROM small"), "2");
    wait_until("all is well", || desk.run("rqctl status").1.contains("All is well"));
    let metrics = leader.get("/metrics").text();
    for line in ["rq_writes_cancelled_total 1", "rq_entries_skipped_total 0"] {
        assert!(metrics.lines().any(|found| found == line), "{line}");
    }
    cluster.assert_equal_images();
}

#[test]
fn slow_commands_outlast_the_default_timeouts() {
    let (cluster, mut desk) = (Cluster::builder(3).flags(NO_STEP_LIMIT).start(), Desk::new());
    let member = cluster.a_follower();
    let (leader, follower) = (cluster.node(cluster.wait_leader()), cluster.node(member));
    desk.connect(follower);
    leader.execute(TABLES);
    let start = |program, line: &[&str]| {
        Process::start(program, &[&["--host", follower.http_addr()], line].concat())
    };
    let mut shell = start(binaries::rqsh(), &["-c", ENDLESS]);
    let index = running_write(leader);
    fs::write(desk.path("script.sql"), "INSERT INTO small VALUES (1);").unwrap();
    fs::write(desk.path("rows.csv"), "x\n2\n").unwrap();
    let mut script = start(binaries::rqctl(), &["load", &desk.name("script.sql")]);
    let mut rows = start(binaries::rqctl(), &["load", &desk.name("rows.csv"), "--table", "small"]);
    let mut backup = start(binaries::rqctl(), &["backup", "create", &desk.name("copy.sqlite")]);
    let roll_line = format!("node roll --yes --within 5m --only {} -- false", Cluster::id(member));
    let mut roll = start(binaries::rqctl(), &roll_line.split(' ').collect::<Vec<_>>());
    let limited = leader.get("/db/backup?timeout=2s").text();
    assert!(limited.contains(&format!("a long write (log entry {index})")), "{limited}");

    // The default timeout of a request is 30 seconds.
    thread::sleep(Duration::from_secs(31));
    for process in [&mut shell, &mut script, &mut rows, &mut backup, &mut roll] {
        assert_eq!(process.try_wait(), None, "{:?}", process.stderr());
    }
    cancel(leader, &index);
    for process in [&mut script, &mut rows, &mut backup] {
        assert!(process.wait(Duration::from_secs(60)).success(), "{:?}", process.stderr());
    }
    wait_until("the shell has the outcome", || shell.stderr().concat().contains("not done"));
    wait_until("the roll runs its command", || roll.stderr().concat().contains("running false"));
    roll.wait(Duration::from_secs(60));
    wait_until("no drain remains", || desk.run("rqctl status").1.contains("All is well"));
}

#[test]
fn a_snapshot_that_waits_for_a_long_write_is_not_a_failure() {
    let snapshots = ["-raft-snap", "1", "-raft-snap-int", "2s"];
    let node = Node::builder().flags(NO_STEP_LIMIT).flags(snapshots).start();
    let counter = |name: &str| node.get("/debug/vars").json()["store"][name].as_u64().unwrap();
    node.execute(TABLES);
    let long = send_endless(&node, "/db/execute?timeout=5m");
    let index = running_write(&node);

    // The snapshot becomes due, and the node stops waiting for it after ten seconds.
    thread::sleep(Duration::from_secs(14));
    assert_eq!(counter("num_snapshots_failed"), 0);

    let earlier_snapshots = counter("num_snapshots");
    let mut desk = Desk::new();
    desk.connect(&node);
    desk.ok(&format!("rqctl query cancel {index} --yes"));
    long.join().unwrap();
    wait_until("snapshots resume", || {
        node.execute(r#"["INSERT INTO small VALUES (1)"]"#);
        counter("num_snapshots") > earlier_snapshots
    });
}

#[test]
fn a_member_that_is_down_stops_no_read_but_must_return_for_a_cancel() {
    let mut cluster = Cluster::builder(3).flags(NO_STEP_LIMIT).errors_expected().start();
    let (leader, down, mut desk) = (cluster.wait_leader(), cluster.a_follower(), Desk::new());
    cluster.kill(down);
    desk.connect(cluster.node(leader));
    cluster.node(leader).execute(TABLES);
    let long = send_endless(cluster.node(leader), "/db/execute");
    let cancel = format!("rqctl query cancel {} --yes", running_write(cluster.node(leader)));
    for member in (0..3).filter(|member| *member != down) {
        assert_eq!(Stream::new("").run(cluster.node(member), "SELECT count(*) FROM small"), "0");
    }
    desk.expect(&cancel, 11, &format!("node {} is unreachable", Cluster::id(down)));
    cluster.launch_again(down);
    wait_until("the write is cancelled", || desk.run(&cancel).0 == 0);
    assert!(long.join().unwrap().contains("cancelled"));
}

#[test]
fn ctrl_c_cancels_the_shells_own_write_and_no_other() {
    let (node, mut desk) = (Node::builder().flags(NO_STEP_LIMIT).start(), Desk::new());
    desk.connect(&node);
    node.execute(TABLES);
    let arguments = ["--host", node.http_addr(), "-c", ENDLESS];
    let mut shell = Process::start(binaries::rqsh(), &arguments);
    let index = running_write(&node);
    let cancel = Request::new("DELETE", "/db/running/writes/own", "");
    assert_eq!(node.request(&cancel).status, 400);
    assert_eq!(node.request(&cancel.header("X-Rq-Cancel-Key", "1")).status, 404);
    assert_eq!(running_write(&node), index);

    shell.signal(Signal::INT);
    assert_eq!(shell.wait(Duration::from_secs(60)).code(), Some(130));
    wait_until("the outcome is printed", || shell.stderr().concat().contains("not done"));
    node.execute(r#"["INSERT INTO small VALUES (1)"]"#);
}

#[test]
fn ctrl_c_cancels_a_loaded_script_and_reports_the_outcome() {
    let (node, desk) = (Node::builder().flags(NO_STEP_LIMIT).start(), Desk::new());
    node.execute(TABLES);
    let script = desk.name("script.sql");
    fs::write(&script, format!("INSERT INTO small VALUES (1);\n{ENDLESS};")).unwrap();
    let load = format!(".load {script}");
    let arguments =
        ["--host", node.http_addr(), "--keep-going", "-c", &load, "-c", "DROP TABLE small"];
    let mut shell = Process::start(binaries::rqsh(), &arguments);
    running_write(&node);
    shell.signal(Signal::INT);
    assert_eq!(shell.wait(Duration::from_secs(60)).code(), Some(130));
    wait_until("the outcome is printed", || shell.stderr().concat().contains("not done"));
    node.execute(r#"["INSERT INTO small VALUES (2)"]"#);
    assert_eq!(node.value("SELECT group_concat(x) FROM small"), "2");
}

#[test]
fn a_script_that_a_signal_has_cut_short_is_not_loaded() {
    let (node, desk) = (Node::start(), Desk::new());
    node.execute(TABLES);
    desk.ok("mkfifo script.sql");
    let load = format!(".load {}", desk.name("script.sql"));
    for (signal, code) in [(Signal::INT, 130), (Signal::TERM, 143)] {
        let arguments = ["--host", node.http_addr(), "-c", &load, "-c", "DROP TABLE small"];
        let mut shell = Process::start(binaries::rqsh(), &arguments);
        // This returns once the shell has opened the pipe.
        let mut pipe = fs::File::create(desk.path("script.sql")).unwrap();
        pipe.write_all(b"INSERT INTO small VALUES (1);\n").unwrap();
        shell.signal(signal);
        // Another thread of the shell may be the one that handles the signal.
        thread::sleep(Duration::from_millis(500));
        drop(pipe);
        assert_eq!(shell.wait(Duration::from_secs(60)).code(), Some(code), "{:?}", shell.stderr());
        assert_eq!(node.value("SELECT count(*) FROM small"), 0);
    }
}

#[test]
fn no_statement_begins_after_ctrl_c_despite_keep_going() {
    let (node, desk) = (Node::builder().flags(NO_STEP_LIMIT).start(), Desk::new());
    node.execute(TABLES);
    let (inner, outer, marker) = (desk.name("inner"), desk.name("outer"), desk.name("marker"));
    fs::write(&inner, format!("SELECT missing;\n{ENDLESS};\nDROP TABLE small;")).unwrap();
    fs::write(&outer, format!(".read {inner}\nDROP TABLE small;")).unwrap();
    let touch = format!(".shell touch {marker}");
    let arguments = ["--host", node.http_addr(), "--keep-going", "-f", &outer, "-c", &touch];
    let mut shell = Process::start(binaries::rqsh(), &arguments);
    running_write(&node);
    shell.signal(Signal::INT);
    assert_eq!(shell.wait(Duration::from_secs(60)).code(), Some(130));
    wait_until("the outcome is printed", || shell.stderr().concat().contains("not done"));
    assert_eq!(node.value("SELECT count(*) FROM small"), 0);
    assert!(!desk.path("marker").exists());
}

#[test]
fn a_write_that_is_committed_after_ctrl_c_is_reported() {
    let node = Node::builder().flags(NO_STEP_LIMIT).start();
    node.execute(TABLES);
    for (count, script) in
        [(1, "INSERT INTO small VALUES (1)"), (2, "BEGIN; INSERT INTO small VALUES (2); COMMIT")]
    {
        let long = send_endless(&node, "/db/execute");
        let (index, earlier_requests) = (running_write(&node), http_counter(&node, "executions"));
        let arguments = ["--host", node.http_addr(), "--quiet", "-c", script];
        let mut shell = Process::start(binaries::rqsh(), &arguments);
        wait_until("the write waits", || http_counter(&node, "executions") > earlier_requests);
        shell.signal(Signal::INT);
        wait_until("the shell reacts", || shell.stderr().concat().contains("cancelling"));
        cancel(&node, &index);
        long.join().unwrap();
        assert_eq!(shell.wait(Duration::from_secs(60)).code(), Some(130));
        wait_until("the outcome is printed", || shell.stderr().concat().contains("was committed"));
        assert_eq!(node.value("SELECT count(*) FROM small"), count);
    }
}

#[test]
fn a_cancel_drops_no_other_queued_write() {
    // Three requests make one batch, however slowly they arrive.
    let queue = ["-write-queue-batch-size", "3", "-write-queue-timeout", "1h"];
    let single = Node::builder().flags(NO_STEP_LIMIT).flags(queue).errors_expected().start();
    cancel_beside_queued_writes(&single, &[&single]);
    let cluster = Cluster::builder(2).flags(NO_STEP_LIMIT).flags(queue).errors_expected().start();
    let (leader, follower) =
        (cluster.node(cluster.wait_leader()), cluster.node(cluster.a_follower()));
    cancel_beside_queued_writes(leader, &[leader, follower]);
}

/// Cancels long writes that share an entry with the queued writes of each of `nodes`.
fn cancel_beside_queued_writes(leader: &Node, nodes: &[&Node]) {
    leader.execute(TABLES);
    let insert = |value: u32| format!("INSERT INTO small VALUES ({value})");
    let enqueue = |node: &Node, requests: [Value; 3]| {
        for request in requests {
            assert_eq!(node.post("/db/execute?queue", request.to_string()).status, 200);
        }
    };
    let expect_rows = |expected: &str| {
        let rows = "SELECT group_concat(x ORDER BY rowid) FROM small";
        wait_until("the queued rows arrive", || leader.value(rows) == expected);
        leader.execute(r#"["DELETE FROM small"]"#);
    };
    for &node in nodes {
        // The long write is in the queue's own batch.
        let long_request = json!([insert(3), ENDLESS]);
        enqueue(node, [json!([insert(1), insert(2)]), long_request, json!([insert(4)])]);
        cancel(leader, &running_write(leader));
        expect_rows("1,2,4");

        // The batch waits behind one long write, and then shares a log entry with a second one.
        let first = send_endless(leader, "/db/execute");
        let (first_index, earlier) = (running_write(leader), http_counter(leader, "executions"));
        let second = send_endless(leader, "/db/execute");
        wait_until("the second write waits", || http_counter(leader, "executions") > earlier);
        enqueue(node, [5, 6, 7].map(|value| json!([insert(value)])));
        // If the batch has not reached the leader by then, it only gets an entry of its own.
        thread::sleep(Duration::from_millis(300));
        cancel(leader, &first_index);
        first.join().unwrap();
        wait_until("the second write runs", || running_write(leader) != first_index);
        cancel(leader, &running_write(leader));
        assert!(second.join().unwrap().contains("cancelled"));
        expect_rows("5,6,7");
    }
}

#[test]
fn a_queued_write_and_a_statement_of_a_transaction_are_cancelled() {
    let (node, mut desk) =
        (Node::builder().flags(NO_STEP_LIMIT).errors_expected().start(), Desk::new());
    desk.connect(&node);
    node.execute(TABLES);
    let cancel = |kind| {
        wait_until("it is listed", || desk.ok("rqctl query list -o name --fields kind") == kind);
        desk.ok("rqctl query cancel $(rqctl query list -o name) --yes");
    };
    let queued = send_endless(&node, "/db/execute?queue&wait");
    node.post("/db/execute?queue", r#"["INSERT INTO small VALUES (1)"]"#);
    cancel("write");
    assert!(queued.join().unwrap().contains("cancelled"));
    wait_until("the other request arrives", || node.value("SELECT count(*) FROM small") == 1);

    let mut stream = Stream::new("");
    stream.all(&node, &["BEGIN"]);
    thread::scope(|scope| {
        let statement = scope.spawn(|| stream.run(&node, ENDLESS));
        cancel("transaction");
        assert_eq!(statement.join().unwrap(), "SQLITE_ABORT");
    });
    node.execute(r#"["INSERT INTO small VALUES (2)"]"#);
}

#[test]
fn lock_hold_lets_a_user_with_load_outlast_the_limits_of_the_lock() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("auth.json");
    let users = json!([
        { "username": "*", "perms": ["join", "status", "ready", "query", "execute"] },
        { "username": "ada", "password": "pwd", "perms": ["load"] },
    ]);
    fs::write(&path, users.to_string()).unwrap();
    let auth = format!("-auth={}", path.display());
    let flags = [&auth, "-limit-lock-hold=100ms", "-limit-lock-idle=100ms"];
    let cluster = Cluster::builder(2).flags(flags).start();
    let (leader, follower) =
        (cluster.node(cluster.wait_leader()), cluster.node(cluster.a_follower()));
    leader.execute(TABLES);
    assert_eq!(leader.request(&Request::new("DELETE", "/db/running/writes/1", "")).status, 401);

    let (mut anonymous, mut migration) = (Stream::new(""), Stream::new("ada:pwd"));
    (anonymous.options, migration.options) = ("/lock/hold", "/lock/hold");
    assert_eq!(anonymous.run(follower, "BEGIN"), "401 UNAUTHORIZED");
    migration.all(follower, &["BEGIN", "CREATE INDEX by_x ON big (x)"]);
    // Without the option, either limit would give the lock to this write.
    let blocked = leader.post("/db/execute?db_timeout=1s", r#"["INSERT INTO small VALUES (1)"]"#);
    assert!(blocked.text().contains("deadline exceeded"), "{}", blocked.text());
    migration.all(leader, &["PRAGMA user_version = 2", "COMMIT"]);
    assert_eq!(leader.value("PRAGMA user_version"), 2);
}

#[test]
fn the_limit_of_the_lock_interrupts_a_statement_that_keeps_a_write_waiting() {
    let node = Node::builder().flags(NO_STEP_LIMIT).flags(["-limit-lock-hold=100ms"]).start();
    node.execute(TABLES);
    let steps = ["BEGIN IMMEDIATE", "INSERT INTO big VALUES (1)", ENDLESS];
    let requests = steps.map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    let request = Request::post("/v2/pipeline", json!({ "requests": requests }).to_string());
    let mut connection = node.connect();
    let migration = thread::spawn(move || connection.request(&request).unwrap().text());
    wait_until("the statement runs", || node.get("/db/transactions").text().contains("WITH n"));

    node.execute(r#"["INSERT INTO small VALUES (1)"]"#);
    let response = migration.join().unwrap();
    assert!(response.contains("(-limit-lock-hold)"), "{response}");
    assert_eq!(node.value("SELECT count(*) FROM big"), 0);
}

#[test]
fn a_handover_waits_for_the_holder_of_the_lock() {
    let cluster = Cluster::builder(3).flags(["-limit-lock-idle=10m"]).start();
    let (leader, follower) =
        (cluster.node(cluster.wait_leader()), cluster.node(cluster.a_follower()));
    leader.execute(TABLES);
    let mut stream = Stream::new("");
    stream.all(follower, &["BEGIN IMMEDIATE", "INSERT INTO small VALUES (1)"]);

    thread::scope(|scope| {
        let handover = scope.spawn(|| leader.post("/leader?wait=true", ""));
        wait_until("the handover waits for the lock", || {
            assert!(!handover.is_finished(), "the handover has not waited");
            leader.get("/db/transactions").json()["waiting_writes"] == 1
        });
        stream.all(follower, &["COMMIT"]);
        assert_eq!(handover.join().unwrap().status, 200);
    });
    assert_eq!(follower.value("SELECT count(*) FROM small"), 1);
}

#[test]
fn a_write_that_a_node_only_replays_is_not_listed() {
    let leader = Node::builder().flags(NO_STEP_LIMIT).start();
    leader.execute(TABLES);
    let mut replica = Node::builder()
        .flags(NO_STEP_LIMIT)
        .flags(["-node-id", "replica", "-raft-non-voter", "-join", leader.raft_addr()])
        .start();
    replica.stop();

    // The write grows until it is long enough to be listed, however fast the machine is.
    let mut rows = 1_000_000_u64;
    loop {
        let sql = format!(
            "INSERT INTO big WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n LIMIT {rows}) SELECT count(*) FROM n"
        );
        let response = leader.post("/db/execute?timings", json!([sql]).to_string()).json();
        if response["results"][0]["time"].as_f64().unwrap() > 2.0 {
            break;
        }
        rows *= 2;
    }

    replica.launch_again();
    wait_until("the replica has started", || replica.try_connect().is_ok());
    let (count, written) = (
        "/db/query?level=none&q=SELECT+count(*)+FROM+big",
        leader.value("SELECT count(*) FROM big"),
    );
    wait_until("the replica has caught up", || {
        let running = replica.get("/db/running");
        assert!(!running.text().contains("INSERT"), "{}", running.text());
        let response = replica.get(count);
        response.status == 200 && response.json()["results"][0]["values"][0][0] == written
    });
}
