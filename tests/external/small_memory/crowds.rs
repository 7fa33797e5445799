//! Many clients, each within all limits, cannot exhaust a small node, and its memory returns when they stop.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::TcpStream,
    thread,
};

use rq_tests::{Node, Request, wait_until};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;

use super::{BYTES, Container};

/// The most memory that a node may keep after a load, beyond what it had before.
const REMAINING_BYTES_MAX: u64 = 64 << 20;

/// Runs a load on a new node, and checks its memory while the clients that the load returns are still connected.
fn assert_survived<Clients>(load: impl FnOnce(&Node) -> Clients) {
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files }).unwrap();
    let container = Container::create().unwrap();
    let node = container.node().start();
    node.execute(r#"["CREATE TABLE t (id INTEGER PRIMARY KEY, a)"]"#);
    let before = node.resident_bytes();

    let _clients = load(&node);
    println!("peak: {} MiB", node.peak_resident_bytes() >> 20);
    assert!(node.peak_resident_bytes() < BYTES * 3 / 4);
    wait_until("the memory has returned", || node.resident_bytes() < before + REMAINING_BYTES_MAX);
    assert_eq!(node.get("/readyz").status, 200);
}

pub(super) fn uploads() {
    let text = json!({ "type": "text", "value": "x".repeat(900_000) });
    let statement = json!({ "sql": "REPLACE INTO t VALUES (1, ?)", "args": [text] });
    let requests = json!([{ "type": "execute", "stmt": statement }, { "type": "close" }]);
    let request =
        Request::post("/v2/pipeline", json!({ "requests": requests }).to_string()).encode();

    assert_survived(|node| {
        // A refused client may be disconnected while it is still sending.
        let upload = || {
            let mut connection = node.connect();
            if let Ok(response) =
                connection.send_bytes(&request).and_then(|()| connection.receive())
            {
                assert!([200, 503].contains(&response.status), "{}", response.text());
            }
        };
        thread::scope(|scope| {
            for _ in 0..900 {
                scope.spawn(|| (0..2).for_each(|_| upload()));
            }
        });
        assert_eq!(node.value("SELECT length(a) FROM t"), 900_000);
    });
}

pub(super) fn idle_connections() {
    // White space makes the body large, but cheap to run.
    let large = Request::post("/db/query", format!(r#"["SELECT 1"]{}"#, " ".repeat(1_000_000)));
    let small = Request::get("/readyz");

    assert_survived(|node| {
        let mut pool = Vec::new();
        for number in 0..3000 {
            let mut connection = node.connect();
            let request = if number < 1000 { &large } else { &small };
            assert_eq!(connection.request(request).unwrap().status, 200);
            pool.push(connection);
        }

        // On a slow machine, the first connections may have reached the timeout for idle ones.
        assert_eq!(pool[1000].request(&large).unwrap().status, 200);
        pool
    });
}

/// One subscriber reads nothing. All others must get every row.
pub(super) fn subscribers() {
    assert_survived(|node| {
        let subscribe = |number: usize| {
            // Some of the subscribers cannot share their bytes.
            let filter = if number.is_multiple_of(50) {
                format!("?tables=t,other{number}")
            } else {
                String::new()
            };
            let mut socket = TcpStream::connect(node.http_addr()).unwrap();
            write!(socket, "GET /db/changes{filter} HTTP/1.0\r\n\r\n").unwrap();
            let mut stream = BufReader::new(socket);
            assert!(stream.fill_buf().unwrap().starts_with(b"HTTP/1.0 200"));
            stream
        };
        let mut streams: Vec<_> = (0..1000).map(subscribe).collect();

        for rows in [100, 100, 100, 100, 3000] {
            let insert = format!(
                "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {rows}) \
                 INSERT INTO t (a) SELECT printf('%0200d', i) FROM n"
            );
            node.execute(&json!([insert]).to_string());

            let last_value = format!("{rows:0200}\",\"id\":");
            for stream in &mut streams[1..] {
                let mut lines = stream.lines().map(Result::unwrap);
                let line = lines.find(|line| line.starts_with('{')).unwrap();
                assert!(line[line.len() - 300..].contains(&last_value), "{line:.300}");
            }
        }
        streams
    });
}
