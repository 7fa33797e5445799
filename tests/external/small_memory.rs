//! A node limited to 512 MiB of memory rejects oversized requests, and survives writes of long values, even at its next
//! start. So does a cluster of such nodes.

mod crowds;

use std::{
    fs,
    path::PathBuf,
    process::Command,
    sync::atomic::{AtomicUsize, Ordering},
    thread,
};

use rq_tests::{Node, NodeBuilder, Random, Request, binaries, wait_until};
use serde_json::json;
use tempfile::TempDir;

use crate::Suite;

/// The memory of the container.
const BYTES: u64 = 512 << 20;

pub(crate) fn suites() -> Vec<Suite> {
    let need = || Container::create().map(drop);
    vec![
        Suite { name: "small_memory::large_requests", need, run: large_requests },
        Suite { name: "small_memory::expanding_requests", need, run: expanding_requests },
        Suite { name: "small_memory::a_cluster", need, run: a_cluster },
        Suite { name: "small_memory::a_larger_leader", need, run: a_larger_leader },
        Suite { name: "small_memory::large_undos", need, run: large_undos },
        Suite { name: "small_memory::rehearsed_undos", need, run: rehearsed_undos },
        Suite { name: "small_memory::large_schemas", need, run: large_schemas },
        Suite { name: "small_memory::indirect_schema_changes", need, run: indirect_schema_changes },
        Suite { name: "small_memory::relayed_requests", need, run: relayed_requests },
        Suite { name: "small_memory::compressed_uploads", need, run: compressed_uploads },
        Suite { name: "small_memory::reads_yield_to_writes", need, run: reads_yield_to_writes },
        Suite { name: "small_memory::a_burst_of_reads", need, run: a_burst_of_reads },
        Suite { name: "small_memory::crowds::uploads", need, run: crowds::uploads },
        Suite {
            name: "small_memory::crowds::idle_connections",
            need,
            run: crowds::idle_connections,
        },
        Suite { name: "small_memory::crowds::subscribers", need, run: crowds::subscribers },
    ]
}

/// A control group with little memory, removed when dropped.
struct Container {
    path: PathBuf,
    place: TempDir,
}

impl Container {
    fn create() -> Result<Self, String> {
        static CREATED: AtomicUsize = AtomicUsize::new(0);
        let number = CREATED.fetch_add(1, Ordering::Relaxed);
        let groups = fs::read_to_string("/proc/self/cgroup").map_err(|error| error.to_string())?;
        let own = |line: &str| {
            let (_, rest) = line.split_once(':')?;
            let (controllers, path) = rest.split_once(':')?;
            let path = path.trim_start_matches('/');
            match controllers {
                "memory" => Some((
                    PathBuf::from("/sys/fs/cgroup/memory").join(path),
                    "memory.limit_in_bytes",
                )),
                "" => Some((delegating_ancestor(path)?, "memory.max")),
                _ => None,
            }
        };
        let mut reason = "there is no control group for memory".to_owned();
        for (parent, limit) in groups.lines().filter_map(own) {
            let path = parent.join(format!("rq-test-{}-{number}", std::process::id()));
            let made =
                fs::create_dir(&path).and_then(|()| fs::write(path.join(limit), BYTES.to_string()));
            match made {
                Ok(()) => {
                    // Swap would hide an excess. The file exists only in cgroup v2 with swap.
                    drop(fs::write(path.join("memory.swap.max"), "0"));
                    // The default temporary directory may be in memory, which counts against the limit.
                    let place = TempDir::new_in(env!("CARGO_TARGET_TMPDIR"))
                        .map_err(|error| error.to_string())?;
                    return Ok(Self { path, place });
                }
                Err(error) => {
                    drop(fs::remove_dir(&path));
                    reason = format!("{}: {error}", path.display());
                }
            }
        }
        Err(reason)
    }

    fn node(&self) -> NodeBuilder {
        Node::builder().program(&self.program()).directory(&self.place.path().join("data"))
    }

    /// A wrapper script that starts `rqd` inside the control group.
    fn program(&self) -> PathBuf {
        let (program, group) = (binaries::rqd().display(), self.path.display());
        let script = format!("#!/bin/sh\necho $$ > {group}/cgroup.procs\nexec {program} \"$@\"\n");
        let path = self.place.path().join("rqd");
        // A file written here could still be open in another test's fork, and would then not be executable.
        let source = path.with_extension("sh");
        fs::write(&source, script).unwrap();
        assert!(Command::new("install").args([&source, &path]).status().unwrap().success());
        path
    }
}

/// The nearest group of cgroup v2 whose children can limit their memory. A group that has processes
/// cannot enable controllers for its children, so that is not our own group, unless it is the root.
fn delegating_ancestor(own_group: &str) -> Option<PathBuf> {
    let directory = PathBuf::from("/sys/fs/cgroup").join(own_group);
    let ancestor = directory.ancestors().find(|group| {
        let controllers =
            fs::read_to_string(group.join("cgroup.subtree_control")).unwrap_or_default();
        controllers.split_whitespace().any(|name| name == "memory")
    });
    ancestor.map(PathBuf::from)
}

impl Drop for Container {
    fn drop(&mut self) {
        drop(fs::remove_dir(&self.path));
    }
}

/// A write of one long text.
fn insert(bytes: usize) -> Request {
    insert_text(&"x".repeat(bytes))
}

fn insert_text(text: &str) -> Request {
    Request::post("/db/execute", format!(r#"["INSERT INTO t VALUES('{text}')"]"#))
}

/// A write whose log entry is almost as large as its body.
fn insert_random_text(bytes: usize) -> Request {
    let (mut random, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    insert_text(&random.text(bytes))
}

/// Sends a request to each node at the same time, and returns how many were served.
fn send_at_once(nodes: &[&Node], request: &Request) -> usize {
    // A rejected client may be disconnected while it is still sending.
    let send = |node: &Node| match node.connect().request(request) {
        Ok(response) if response.status == 200 => 1,
        Ok(response) if ![400, 413, 500, 503].contains(&response.status) => {
            panic!("{}", response.text())
        }
        _ => 0,
    };
    let served = thread::scope(|scope| {
        let clients: Vec<_> = nodes.iter().map(|node| scope.spawn(|| send(node))).collect();
        clients.into_iter().map(|client| client.join().unwrap()).sum()
    });
    for node in nodes {
        assert_eq!(node.get("/status").status, 200);
    }
    served
}

/// Small requests that repeat a stored text, each of which would leave 250 MB in its open transaction.
fn open_large_transactions(node: &Node) {
    let text = format!("SELECT length('{}') AS n", "x".repeat(500_000));
    let mut requests = vec![
        json!({ "type": "store_sql", "sql_id": 1, "sql": text }),
        json!({ "type": "execute", "stmt": { "sql": "BEGIN READONLY" } }),
    ];
    requests.resize(502, json!({ "type": "execute", "stmt": { "sql_id": 1 } }));
    for _ in 0..3 {
        let response =
            node.post("/v3/pipeline", json!({ "requests": requests }).to_string()).text();
        assert!(response.contains("take too much memory"), "{response:.300}");
    }
}

fn large_requests() {
    let container = Container::create().unwrap();
    let mut node = container.node().start();
    node.execute(r#"["CREATE TABLE t(a)"]"#);
    open_large_transactions(&node);
    let mut connection = node.connect();
    let head = format!("POST /db/execute HTTP/1.1\r\nContent-Length: {}\r\n\r\n", 80 << 20);
    connection.send_bytes(head.as_bytes()).unwrap();
    assert_eq!(connection.receive().unwrap().status, 413);
    assert_eq!(node.request(&insert(60 << 20)).status, 200);
    let large = send_at_once(&[&node; 2], &insert_random_text(63 << 20));
    let written = send_at_once(&[&node; 8], &insert(30 << 20));
    assert!(large > 0 && written > 0);
    let response = node.get("/db/query?q=SELECT%20a%20FROM%20t").text();
    assert!(response.contains("too large") || response.contains("too many"), "{response:.300}");
    // A statement that needs more memory than this node, or any other that applies it, has.
    let values = ["hex(zeroblob(50000000))"; 6].join(",");
    let request = format!(r#"["CREATE TABLE u(a,b,c,d,e,f)", "INSERT INTO u VALUES({values})"]"#);
    let response = node.request(&Request::post("/db/execute", request)).text();
    assert!(response.contains("out of memory: a value"), "{response:.300}");
    node.kill();
    node.restart();
    assert_eq!(node.value("SELECT count(*) FROM u"), 0);
    assert_eq!(node.value("SELECT count(*) FROM t"), written + large + 1);
    assert_eq!(node.stop(), 0);
}

/// Requests that take many times their size in memory.
fn expanding_requests() {
    let container = Container::create().unwrap();
    let mut node = container.node().start();
    node.execute(r#"["CREATE TABLE t(a)", "INSERT INTO t VALUES (zeroblob(120e6))"]"#);
    let list = format!("DELETE FROM t WHERE a IN ({}1);", "1,".repeat(5_000_000));
    assert!(node.post("/db/execute", json!([list]).to_string()).text().contains("too complex"));
    let on_copy = node.post("/db/load", format!("VACUUM; {list}")).text();
    assert!(on_copy.contains("-limit-write-memory"), "{on_copy}");
    let statement = format!(r#"["SELECT 1"{}]"#, ",1".repeat(2000));
    let rows = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 400000) SELECT i FROM n";
    let transaction =
        ["BEGIN", rows].map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    for (clients, request) in [
        (60, Request::post("/db/execute", format!("[{}]", vec![statement; 100].join(",")))),
        (1, Request::post("/leader", format!("[{}1]", "1,".repeat(20 << 20)))),
        (1, Request::post("/db/sql", format!(r#"["SELECT '{}'"]"#, "<".repeat(50 << 20)))),
        (24, Request::post("/v2/pipeline", json!({ "requests": transaction }).to_string())),
        (8, Request::get("/db/backup?fmt=sql")),
        (4, Request::get("/db/history?rows=5")),
    ] {
        send_at_once(&vec![&node; clients], &request);
    }
    node.kill();
    node.restart();
    assert_eq!(node.value("SELECT count(*) FROM t"), 1);
}

fn large_schemas() {
    let container = Container::create().unwrap();
    let node = container.node().start();
    let view =
        |number| format!("CREATE VIEW v{number} AS SELECT 1 IN ({}1);", "1,".repeat(240_000));
    let write = |sql: String| node.post("/db/execute", json!([sql]).to_string()).text();
    assert!(!write(view(0)).contains("error"));
    assert!(write(view(1)).contains("schema too large"));
    let query = r#"["WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 50000) SELECT max(i) FROM n"]"#;
    assert_eq!(send_at_once(&[&node; 32], &Request::post("/db/query", query)), 32);
    assert!(send_at_once(&[&node; 12], &Request::get("/db/backup?fmt=sql")) > 0);
    assert!(!write(format!("DROP VIEW v0; {}", view(1))).contains("error"));

    let file = container.place.path().join("views.db");
    let views: String = (0..6).map(view).collect();
    rusqlite::Connection::open(&file).unwrap().execute_batch(&views).unwrap();
    let response = node.post("/boot", fs::read(file).unwrap()).text();
    assert!(response.contains("schema too large"), "{response}");
    assert_eq!(node.value("SELECT count(*) FROM sqlite_schema"), 1);
}

/// Direct edits, temporary objects, loaded scripts and undos are subject to the schema's limit too.
fn indirect_schema_changes() {
    let container = Container::create().unwrap();
    let node = container.node().start();
    let write = |sql: &str| node.post("/db/execute", json!([sql]).to_string());
    let assert_refused = |response: String| {
        assert!(response.contains("schema too large"), "{response:.500}");
        assert_eq!(node.value("SELECT count(*) FROM sqlite_schema"), 0);
    };
    let edit = |number| {
        format!(
            "PRAGMA writable_schema = ON;
             INSERT INTO sqlite_schema VALUES ('view', 'v{number}', 'v{number}', 0,
                 'CREATE VIEW v{number} AS SELECT 1 IN (' || replace(hex(zeroblob(4e5)), '00', '1,') || '1)');
             PRAGMA writable_schema = OFF;"
        )
    };
    for number in 0..10 {
        assert_refused(write(&edit(number)).text());
    }
    let edits: String = (0..20).map(edit).collect();
    assert_refused(node.post("/db/load", format!("VACUUM; {edits}")).text());

    let condition = format!("1 IN ({}1)", "1,".repeat(200_000));
    let view = |number| format!("CREATE TEMP VIEW v{number} AS SELECT {condition};");
    assert_refused(write(&((0..30).map(view).collect::<String>() + "SELECT 1")).text());

    let drops = ["a", "b"].map(|name| {
        write(&format!("CREATE TABLE {name} (x CHECK ({condition}))"));
        write(&format!("DROP TABLE {name}")).header("x-rq-write").unwrap().to_owned()
    });
    let undo =
        |ids: &[String]| node.post("/db/undo", json!({ "writes": { "ids": ids } }).to_string());
    assert_refused(undo(&drops).text());
    assert_eq!(undo(&drops[1..]).status, 200);
}

fn relayed_requests() {
    let containers = [(); 2].map(|()| Container::create().unwrap());
    let leader = containers[0].node().flags(["-node-id=leader"]).errors_expected().start();
    let flags = ["-node-id=replica", "-join", leader.raft_addr(), "-raft-non-voter"];
    let replica = containers[1].node().flags(flags).errors_expected().start();
    leader.execute(r#"["CREATE TABLE t(a)"]"#);
    let (mut random, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    let body = format!(r#"["INSERT INTO t VALUES('{}')"]"#, random.text(39 << 20));
    let mut connection = replica.connect();
    let head =
        format!("POST /relay/leader/db/execute HTTP/1.1\r\nContent-Length: {}\r\n\r\n", 41 << 20);
    connection.send_bytes(head.as_bytes()).unwrap();
    assert_eq!(connection.receive().unwrap().status, 413);
    for (sender, recipient) in [(&replica, "leader"), (&leader, "replica")] {
        let request = Request::post(&format!("/relay/{recipient}/db/execute"), body.clone());
        send_at_once(&[sender], &request);
        send_at_once(&[&leader, &replica, sender], &request);
    }
    let read = Request::post("/relay/leader/db/query", r#"["SELECT printf('%.*c', 8e6, 'x')"]"#);
    send_at_once(&[&replica; 16], &read);
    assert_ne!(leader.value("SELECT count(*) FROM t"), 0);
}

/// Uploads of a few kilobytes, each of which fills a window of 128 MiB, as `zstd --long` uses it.
fn compressed_uploads() {
    const FRAME_HEADER: [u8; 6] = [0x28, 0xb5, 0x2f, 0xfd, 0, 17 << 3];
    const BLOCK_OF_SPACES: [u8; 4] = [2, 0, 16, b' '];
    let container = Container::create().unwrap();
    let node = container.node().start();
    let truncated = [FRAME_HEADER.to_vec(), BLOCK_OF_SPACES.repeat(1100)].concat();
    assert_eq!(send_at_once(&[&node; 8], &Request::post("/db/load", truncated)), 0);
    let valid = [&FRAME_HEADER[..], &[(18 << 3) + 1, 0, 0], b"CREATE TABLE t(a);"].concat();
    assert_eq!(node.post("/db/load", valid).status, 200);
    assert_eq!(node.value("SELECT count(*) FROM t"), 0);
}

fn reads_yield_to_writes() {
    let container = Container::create().unwrap();
    let node = container.node().start();
    node.execute(r#"["CREATE TABLE t(a)"]"#);
    let value = |letter| format!("printf('%.*c', 36000000, '{letter}')");
    let counter = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";
    let endless = json!([format!("{counter} SELECT {}, (SELECT max(i) FROM n)", value('r'))]);
    let values = ['a', 'b', 'c', 'd'].map(value).join(",");
    let write = json!([format!("INSERT INTO t VALUES (length(max({values})))")]);
    // A read that begins during the write is refused instead of cancelled.
    wait_until("a read is cancelled", || {
        let request = Request::post("/db/query", endless.to_string());
        let mut connection = node.connect();
        let read = thread::spawn(move || connection.request(&request).unwrap().text());
        wait_until("the read ends", || {
            node.post("/db/execute", write.to_string());
            read.is_finished()
        });
        read.join().unwrap().contains("a large write needs its memory")
    });
    assert_eq!(node.value("SELECT max(a) FROM t"), 36_000_000);
    assert_eq!(node.value(&format!("SELECT length({})", value('r'))), 36_000_000);
}

fn a_cluster() {
    let containers = [(); 2].map(|()| Container::create().unwrap());
    let leader = containers[0].node().errors_expected().start();
    let flags = ["-join", leader.raft_addr(), "-raft-non-voter"];
    let mut replica = containers[1].node().flags(flags).errors_expected().start();
    leader.execute(r#"["CREATE TABLE t(a)"]"#);
    let largest = insert_random_text(63 << 20);
    assert!(replica.request(&largest).text().contains("send it to the leader"));
    assert_eq!(leader.request(&largest).status, 200);
    send_at_once(&[&leader, &leader, &replica], &largest);
    send_at_once(&[&replica; 40], &Request::post("/db/query", r#"["SELECT zeroblob(11e6)"]"#));

    // These entries are tiny in the log, and the replica receives them together.
    replica.kill();
    let write = json!([["INSERT INTO t VALUES (length(?))", "x".repeat(30 << 20)]]).to_string();
    for _ in 0..18 {
        leader.execute(&write);
    }
    leader.execute(r#"["CREATE TABLE last(a)"]"#);
    replica.restart();
    wait_until("the replica has caught up", || {
        replica.get("/db/query?level=none&q=SELECT+*+FROM+last").text().contains("columns")
    });
}

/// A leader with more memory admits only what its follower can hold.
fn a_larger_leader() {
    let container = Container::create().unwrap();
    let leader = Node::builder().errors_expected().start();
    let follower = container.node().flags(["-join", leader.raft_addr()]).errors_expected().start();
    wait_until("the nodes agree on the limits", || {
        let nodes = leader.get("/nodes").text();
        nodes.matches(r#""reachable":true"#).count() == 2 && !nodes.contains("-limit-write-memory")
    });
    leader.execute(r#"["CREATE TABLE t(a)"]"#);
    let response = leader.request(&insert(70 << 20));
    assert_eq!(response.status, 413);
    assert!(response.text().contains("the memory of the smallest voter: split the request"));
    let mut statement = vec![json!(1); 1000];
    statement[0] = json!(format!("INSERT INTO t VALUES {}", vec!["(?)"; 999].join(",")));
    let short_values = json!(vec![statement; 1100]).to_string();
    for target in ["/db/execute", "/db/execute?queue"] {
        assert_eq!(leader.post(target, &short_values).status, 413, "{target}");
    }
    let values = ["hex(zeroblob(5e7 + random() % 2))"; 6].join(", ");
    let write = json!([format!("INSERT INTO t VALUES (length(max({values})))")]);
    let response = leader.post("/db/execute", write.to_string()).text();
    assert!(response.contains("memory"), "{response}");

    for _ in 0..2 {
        assert_eq!(leader.request(&insert(35 << 20)).status, 200);
    }
    wait_until("the follower has applied both halves", || {
        follower.get("/db/query?level=none&q=SELECT+count(*)+FROM+t").text().contains("[[2]]")
    });
}

/// A plan and its undo are both served or both refused, and the node survives.
fn large_undos() {
    let container = Container::create().unwrap();
    let node = container.node().start();
    let write = |sql: &str| {
        let response = node.post("/db/execute", json!([sql]).to_string());
        response.header("x-rq-write").expect(sql).to_owned()
    };
    for (rows, width, mistake, is_served) in [
        (130_000, 2000, "DELETE FROM t", false),
        (3_000_000, 1, "UPDATE t SET body = NULL", false),
        (130_000, 2000, "ALTER TABLE t DROP body", false),
        (30_000, 2000, "DELETE FROM t", true),
        (1_000_000, 20, "ALTER TABLE t DROP body", true),
    ] {
        write(&format!(
            "DROP TABLE IF EXISTS t; CREATE TABLE t (id INTEGER PRIMARY KEY, body);
             WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows})
             INSERT INTO t SELECT i, printf('%0{width}d', i) FROM n"
        ));
        let id = write(mistake);
        for dry_run in [true, false] {
            let request = json!({ "writes": { "ids": [id] }, "dry_run": dry_run });
            let response = node.post("/db/undo", request.to_string());
            let outcome = (response.status == 200, response.text().contains("too large"));
            assert_eq!(outcome, (is_served, !is_served), "{mistake}: {}", response.text());
        }
    }
    assert_eq!(node.value("SELECT count(body) FROM t"), 1_000_000);
}

/// A rehearsal on a larger machine promises no undo for which the leader lacks the memory.
fn rehearsed_undos() {
    let container = Container::create().unwrap();
    let node = container.node().start();
    let table = "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, body);
         WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000)
         INSERT INTO t SELECT i, i, zeroblob(100000) FROM n";
    assert_eq!(node.post("/db/execute", json!([table]).to_string()).status, 200);
    let script = container.place.path().join("migration.sql");
    fs::write(&script, "ALTER TABLE t ALTER name TO name TEXT DEFAULT 'none'").unwrap();

    let mut rehearse = Command::new(binaries::rqctl());
    rehearse.arg(format!("--host={}", node.http_addr())).arg("rehearse").arg(script);
    rehearse.arg("--rqd").arg(binaries::rqd()).env("TMPDIR", container.place.path());
    let output = rehearse.output().unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(report.contains("Undo could not") && report.contains("too large"), "{output:?}");
}

fn a_burst_of_reads() {
    let container = Container::create().unwrap();
    let node = container.node().start();
    let fill = "CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 8000) \
                SELECT printf('%0100d', i) AS a FROM n";
    node.execute(&json!([fill]).to_string());

    let pipeline =
        json!({ "requests": [{ "type": "execute", "stmt": { "sql": "SELECT * FROM t" } }] });
    let requests = [
        Request::post("/db/query", r#"["SELECT * FROM t"]"#),
        Request::post("/v2/pipeline", pipeline.to_string()),
    ];
    for request in &requests {
        thread::scope(|scope| {
            for _ in 0..300 {
                scope.spawn(|| {
                    for _ in 0..3 {
                        assert!([200, 503].contains(&node.request(request).status));
                    }
                });
            }
        });
    }
    assert!(node.peak_resident_bytes() < BYTES * 3 / 4, "{}", node.peak_resident_bytes());
}
