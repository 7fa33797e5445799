//! Tests against mocks of rqlite v10 that reproduce its responses: what works, and the errors for what does not.

use super::*;

/// A mock rqlite cluster. The first node is the leader; if there are several, the last is unreachable.
fn rqlite(nodes: usize, file: Vec<u8>) -> Server {
    Server::start(move |seen| {
        let (path, query) = seen.line.split_once('?').unwrap_or((&seen.line, ""));
        match path {
            "GET /nodes" => {
                let nodes = (1..=nodes).map(|id| node(seen, id, id == 1 || id < nodes));
                http_response("200 OK", json!({ "nodes": nodes.collect::<Vec<_>>() }).to_string())
            }
            "GET /status" => http_response("200 OK", STATUS),
            "GET /readyz" => {
                http_response("200 OK", "[+]node ok\n[+]leader ok\n[+]store ok\n[+]db ok")
            }
            "GET /db/backup" => chunked(&copy(&file, query)),
            "POST /db/query" => {
                let rows = r#"{"columns":["count(*)"],"types":["integer"],"values":[[0]]}"#;
                http_response("200 OK", format!(r#"{{"results":[{rows}]}}"#))
            }
            "POST /db/load" if seen.body.starts_with(b"SQLite format") => http_response(
                "200 OK\nContent-Type: text/plain; charset=utf-8",
                r#"{"results":[]}"#,
            ),
            "POST /db/load" if seen.body.starts_with(b"/*!40101") => {
                http_response("200 OK", r#"{"results":[{"error":"near \"SET\": syntax error"}]}"#)
            }
            "POST /db/load" => {
                http_response("200 OK", r#"{"results":[{"last_insert_id":3,"rows_affected":1}]}"#)
            }
            "POST /boot" | "POST /snapshot" | "POST /leader" => http_response("200 OK", ""),
            "DELETE /remove" => http_response("200 OK\nX-Rqlite-Served-By: n1:4001", ""),
            _ => http_response("404 Not Found", ""),
        }
    })
}

fn node(seen: &Seen, id: usize, is_there: bool) -> Value {
    let address = format!("n{id}:4002");
    if !is_there {
        return json!({ "id": id.to_string(), "addr": address, "version": "", "voter": true, "reachable": false,
            "leader": false, "error": "dial tcp: lookup n3: no such host" });
    }
    json!({ "id": id.to_string(), "api_addr": format!("http://{}", seen.header("host").unwrap()), "addr": address,
        "version": "v10.2.7", "voter": true, "reachable": true, "leader": id == 1, "time": 0.000_212, "time_s": "212µs" })
}

const STATUS: &str = r#"{"build":{"commit":"unknown","version":"v10.2.7"},"http":{"auth":"disabled","tls":{"enabled":"false"}},
    "last_backup_time":"2026-01-01T00:00:00Z","mux":{"tls":{"enabled":"false"}},"node":{"uptime":"1h2m3.5s"},"store":{"open":{},
    "ready":true,"node_id":"1","dir_size":9,"raft":{"state":"Leader","term":4,"applied_index":77,"last_contact":0,"voter":true},
    "sqlite3":{"db_size":8192,"version":"3.53.2"}}}"#;

/// The backup for this query string. rqlite uses gzip for any value of `compress`.
fn copy(file: &[u8], query: &str) -> Vec<u8> {
    let sql = b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\nCOMMIT;\n";
    let content = if query.contains("fmt=sql") { sql } else { file };
    if !query.contains("compress") {
        return content.to_vec();
    }
    let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
    compressed.write_all(content).unwrap();
    compressed.finish().unwrap()
}

/// A response with chunked transfer encoding.
fn chunked(body: &[u8]) -> Vec<Step> {
    let head = "HTTP/1.1 200 OK\r\nX-Rqlite-Version: v10.2.7\r\nContent-Type: application/octet-stream\r\nConnection: close\r\n";
    let begin = format!("{head}Transfer-Encoding: chunked\r\n\r\n{:x}\r\n", body.len());
    vec![Step::Send([begin.as_bytes(), body, b"\r\n0\r\n\r\n"].concat())]
}

#[test]
fn an_rqlite_cluster_can_be_inspected_backed_up_and_restored() {
    let home = home();
    let file = database(4);
    fs::write(home.path().join("new.db"), &file).unwrap();
    fs::write(home.path().join("new.sql"), "CREATE TABLE t (a);").unwrap();
    fs::write(home.path().join("other.sql"), "/*!40101 SET NAMES utf8 */;").unwrap();
    let (one, three) = (rqlite(1, file.clone()), rqlite(3, file));
    for (server, words, code, text) in [
        (&three, &["status"][..], 0, "rqlite v10.2.7"),
        (&three, &["status"], 0, "node 3 is unreachable: dial tcp: lookup n3: no such host"),
        (&three, &["node", "list"], 0, "leader"),
        (&three, &["node", "show", "2"], 0, "applied_index"),
        (&three, &["leader", "show"], 0, "n1:4002"),
        (&one, &["health", "--sync"], 0, "ready"),
        (&one, &["backup", "create", "a.sqlite"], 0, "SHA-256"),
        (&one, &["backup", "create", "a.sqlite.gz"], 0, "SHA-256"),
        (&one, &["backup", "create", "a.sql", "--format", "sql"], 0, "SHA-256"),
        (
            &one,
            &["backup", "create", "a.sqlite.zst"],
            12,
            "only gzip compression: use --compress=gzip",
        ),
        (&one, &["boot", "new.db"], 0, "the database was replaced"),
        (&three, &["restore", "run", "new.db"], 0, "will catch up later: 3"),
        (&one, &["load", "new.sql"], 0, "was run"),
        (&one, &["load", "other.sql"], 3, "syntax error"),
        (&one, &["snapshot", "create"], 0, "durable"),
        (&three, &["node", "demote", "2", "--yes", "--confirm=2"], 11, "Writes would stop"),
    ] {
        let ended = run(&home, &[words, &["--host", &server.address]].concat());
        assert_eq!(ended.code, Some(code), "{words:?}: {ended:?}");
        assert!(format!("{}{}", ended.stdout, ended.stderr).contains(text), "{words:?}: {ended:?}");
    }
    assert!(one.lines().contains(&"POST /boot".to_owned()));
    assert!(!home.path().join("a.sqlite.zst").exists());
}

#[test]
fn a_dump_that_cannot_be_restored_is_not_kept() {
    // rqlite dumps the shadow tables of a virtual table too, although creating the virtual table creates them.
    const DUMP: &str = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE VIRTUAL TABLE docs USING fts5(body);\n\
        CREATE TABLE 'docs_config'(k PRIMARY KEY, v) WITHOUT ROWID;\nCOMMIT;\n";
    let (home, server) = (home(), Server::start(|_| chunked(DUMP.as_bytes())));
    let create = ["backup", "create", "a.sql", "--format=sql", "--host", &server.address];
    let ended = run(&home, &create);
    assert_eq!((ended.code, names(&home).len()), (Some(12), 0), "{ended:?}");
    assert!(
        ended.stderr.contains("docs_config") && ended.stderr.contains("--format=sqlite"),
        "{ended:?}"
    );
    assert_eq!(run(&home, &[&create[..], &["--no-check"]].concat()).code, Some(0));
}

#[test]
fn the_name_of_a_table_does_not_excuse_a_broken_dump() {
    const DUMP: &str =
        "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nINSERT INTO disks VALUES(1);\nCOMMIT;\n";
    let (home, server) = (home(), Server::start(|_| chunked(DUMP.as_bytes())));
    let create = ["backup", "create", "a.sql", "--format=sql", "--host", &server.address];
    let ended = run(&home, &create);
    assert_eq!((ended.code, names(&home).len()), (Some(12), 0), "{ended:?}");
    assert!(ended.stderr.contains("no such table: disks"), "{ended:?}");
}

#[test]
fn leader_transfer_goes_to_the_leader_and_waits_for_the_election() {
    // After the transfer, the member list shows the old leader, then none, then the new one.
    let polls = Arc::new(AtomicUsize::new(0));
    let started = Arc::clone(&polls);
    let leader = Server::start(move |request| match request.line.as_str() {
        "GET /status" => http_response("200 OK", STATUS),
        _ => {
            started.store(1, Ordering::SeqCst);
            http_response("200 OK", "")
        }
    });
    let leader_url = format!("http://{}", leader.address);
    let target = Server::start(move |request| match request.line.split('?').next().unwrap() {
        "GET /status" => http_response("200 OK", STATUS),
        "GET /nodes" => {
            let poll =
                polls.try_update(Ordering::SeqCst, Ordering::SeqCst, |n| (n > 0).then_some(n + 1));
            let leader = [1, 1, 0].get(poll.unwrap_or(0)).copied().unwrap_or(2);
            let mut nodes = [1, 2].map(|id| {
                let mut node = node(request, id, true);
                node["leader"] = json!(id == leader);
                node
            });
            nodes[0]["api_addr"] = json!(leader_url);
            http_response("200 OK", json!({ "nodes": nodes }).to_string())
        }
        _ => http_response(
            "500 Internal Server Error",
            "stepdown: cannot transfer leadership to itself",
        ),
    });
    let ended = run(
        &home(),
        &["leader", "transfer", "2", "--yes", "-o", "name", "--host", &target.address],
    );
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), "2\n"), "{ended:?}");
}

#[test]
fn queued_writes_are_not_sent_to_a_follower_with_authentication() {
    let status =
        STATUS.replace(r#""auth":"disabled""#, r#""auth":"enabled""#).replace("Leader", "Follower");
    let follower = Server::start(move |_| http_response("200 OK", &status));
    let ended = run(&home(), &["bench", "--queue", "--host", &follower.address]);
    assert_eq!(ended.code, Some(12), "{ended:?}");
    assert_eq!(follower.lines(), ["GET /status"]);
    // Without the status permission, the node's role is unknown.
    let unknown = Server::start(|_| http_response("401 Unauthorized", ""));
    assert_eq!(run(&home(), &["bench", "--queue", "--host", &unknown.address]).code, Some(12));
}

#[test]
fn a_compressed_backup_is_not_requested_through_a_follower() {
    let leader = rqlite(1, database(4));
    let leader_url = format!("http://{}", leader.address);
    let follower = Server::start(move |request| match request.line.split('?').next().unwrap() {
        "GET /status" => http_response("200 OK", STATUS.replace("Leader", "Follower")),
        "GET /nodes" => {
            let mut leader = node(request, 1, true);
            leader["api_addr"] = json!(leader_url);
            http_response(
                "200 OK",
                json!({ "nodes": [leader, node(request, 2, true)] }).to_string(),
            )
        }
        _ => {
            chunked(&[copy(&database(4), "compress"), b"read tcp: i/o timeout\n".to_vec()].concat())
        }
    });
    let ended = run(&home(), &["backup", "create", "a.gz", "--host", &follower.address]);
    assert_eq!((ended.code, leader.lines().len()), (Some(0), 1), "{ended:?}");
}

#[test]
fn demoting_the_leader_fails_before_leadership_is_transferred() {
    let server = rqlite(4, Vec::new());
    let ended = run(&home(), &["node", "demote", "1", "--confirm=1", "--host", &server.address]);
    assert_eq!(ended.code, Some(12), "{ended:?}");
    assert!(server.lines().iter().all(|line| line.starts_with("GET")), "{:?}", server.lines());
}

/// A mock of three voters. Node 1 is the leader until it steps down, and votes until it is demoted.
fn rqlite_with_leader(can_demote: bool) -> Server {
    use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

    let has_stepped_down = AtomicBool::new(false);
    let is_demoted = AtomicBool::new(false);
    Server::start(move |seen| match seen.line.split('?').next().unwrap() {
        "GET /status" => http_response("200 OK", STATUS),
        "GET /readyz" => http_response("200 OK", "[+]node ok\n[+]leader ok\n[+]store ok"),
        "GET /nodes" => {
            let mut nodes = [1, 2, 3].map(|id| node(seen, id, true));
            nodes[0]["leader"] = json!(!has_stepped_down.load(SeqCst));
            nodes[1]["leader"] = json!(has_stepped_down.load(SeqCst));
            nodes[0]["voter"] = json!(!is_demoted.load(SeqCst));
            http_response("200 OK", json!({ "nodes": nodes }).to_string())
        }
        "POST /leader" => {
            has_stepped_down.store(true, SeqCst);
            http_response("200 OK", "")
        }
        "GET /demote" if can_demote => http_response("405 Method Not Allowed", ""),
        "POST /demote" if can_demote && seen.body == br#"{"id":"1"}"# => {
            is_demoted.store(true, SeqCst);
            http_response("200 OK", "")
        }
        "POST /demote" if can_demote => {
            http_response("404 Not Found", r#"{"error":"node not found in cluster"}"#)
        }
        _ => http_response("404 Not Found", ""),
    })
}

#[test]
fn the_leader_is_demoted_if_the_server_can_demote() {
    for (can_demote, name, is_done, text) in [
        (true, "1", true, "node 1 is now a read replica"),
        (true, "3", false, ": node not found in cluster"),
        (false, "1", false, "cannot promote or demote nodes"),
    ] {
        let server = rqlite_with_leader(can_demote);
        let words = ["node", "demote", name, "--yes", "--confirm", name, "--host", &server.address];
        let ended = run(&home(), &words);
        assert_eq!(ended.code == Some(0), is_done, "{ended:?}");
        assert!(format!("{}{}", ended.stdout, ended.stderr).contains(text), "{ended:?}");
        let has_transferred = server.lines().iter().any(|line| line.starts_with("POST /leader"));
        assert_eq!(has_transferred, is_done);
    }
}
