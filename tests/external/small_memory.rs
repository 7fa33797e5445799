//! A node limited to 512 MiB of memory rejects oversized requests, and survives writes of long values, even at its next
//! start. `man/limits.md` says which writes need more memory.

use std::{fs, path::PathBuf, process::Command, thread};

use rq_tests::{Node, Random, Request, binaries};
use serde_json::json;
use tempfile::TempDir;

use crate::Suite;

/// The memory of the container.
const BYTES: u64 = 512 << 20;

pub(crate) fn suites() -> Vec<Suite> {
    let need = || Container::create().map(drop);
    vec![Suite { name: "small_memory::large_requests", need, run: large_requests }]
}

/// A control group with little memory, removed when dropped.
struct Container {
    path: PathBuf,
    place: TempDir,
}

impl Container {
    fn create() -> Result<Self, String> {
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
                "" => Some((PathBuf::from("/sys/fs/cgroup").join(path), "memory.max")),
                _ => None,
            }
        };
        let mut reason = "there is no control group for memory".to_owned();
        for (parent, limit) in groups.lines().filter_map(own) {
            let path = parent.join(format!("rq-test-{}", std::process::id()));
            let made =
                fs::create_dir(&path).and_then(|()| fs::write(path.join(limit), BYTES.to_string()));
            match made {
                Ok(()) => {
                    let place = TempDir::new().map_err(|error| error.to_string())?;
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

/// Fills the limit of all bodies with two writes whose log entries are almost as large as the bodies.
fn insert_two_random_texts(node: &Node) {
    let (mut random, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    let request = insert_text(&random.text(63 << 20));
    thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| assert_eq!(node.request(&request).status, 200));
        }
    });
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
    // The default temporary directory may be in memory, where files would count against the limit.
    let directory = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let mut node = Node::builder()
        .program(&container.program())
        .directory(&directory.path().join("data"))
        .start();
    node.execute(r#"["CREATE TABLE t(a)"]"#);
    open_large_transactions(&node);
    let mut connection = node.connect();
    let head = format!("POST /db/execute HTTP/1.1\r\nContent-Length: {}\r\n\r\n", 80 << 20);
    connection.send_bytes(head.as_bytes()).unwrap();
    assert_eq!(connection.receive().unwrap().status, 413);
    assert_eq!(node.request(&insert(60 << 20)).status, 200);
    insert_two_random_texts(&node);
    let written: usize = thread::scope(|scope| {
        // A rejected client may be disconnected while it is still sending.
        let write = || match node.connect().request(&insert(30 << 20)) {
            Ok(response) if response.status == 200 => 1,
            Ok(response) if response.status != 503 => panic!("{}", response.text()),
            _ => 0,
        };
        let writes: Vec<_> = (0..8).map(|_| scope.spawn(write)).collect();
        writes.into_iter().map(|write| write.join().unwrap()).sum()
    });
    assert!(written > 0);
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
    assert_eq!(node.value("SELECT count(*) FROM t"), written + 3);
    assert_eq!(node.stop(), 0);
}
