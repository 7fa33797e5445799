//! A store that fails is reported, and never keeps a node from serving the cluster's data.

use std::{fs, net::TcpListener, thread, time::Duration};

use rq_tests::{Node, wait_until};
use serde_json::json;

use crate::desk::Desk;

fn file_store(desk: &Desk, directory: &str) -> String {
    let sub = json!({ "dir": desk.path(directory), "name": "db" });
    json!({ "type": "file", "interval": "100ms", "sub": sub }).to_string()
}

#[test]
fn a_replacement_joins_without_asking_the_store() {
    let store = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", store.local_addr().unwrap());
    let (key, secret, region) = ("key", "secret", "us-east-1");
    let archive = json!({
        "url": "s3://bucket/prod", "endpoint": endpoint,
        "access_key_id": key, "secret_access_key": secret, "region": region,
    });
    let backup = json!({ "type": "s3", "sub": {
        "bucket": "bucket", "path": "db", "endpoint": endpoint, "force_path_style": true,
        "access_key_id": key, "secret_access_key": secret, "region": region,
    } });
    for (flag, source) in [("-restore-from", archive), ("-auto-restore", backup)] {
        let leader = Node::start();
        leader.execute(r#"["CREATE TABLE notes AS SELECT 'hello' AS text"]"#);
        let flags =
            [flag, &source.to_string(), "-join", leader.raft_addr(), "-bootstrap-expect", "2"];
        let replacement = Node::builder().flags(flags).start();
        assert_eq!(replacement.value("SELECT text FROM notes"), "hello");
    }
    store.set_nonblocking(true).unwrap();
    store.accept().unwrap_err();
}

#[test]
fn a_replacement_serves_its_clients_while_it_catches_up() {
    let desk = Desk::new();
    let leader = Node::start();
    // The replacement has no data until it has applied this slow write.
    let slow_write = "CREATE TABLE notes AS
        WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 5000000)
        SELECT max(i) AS number FROM c";
    leader.execute(&json!([slow_write]).to_string());

    let backup = file_store(&desk, "missing");
    let flags = ["-auto-restore", &backup, "-join", leader.raft_addr(), "-bootstrap-expect=2"];
    let replacement = Node::builder().flags(flags).spawn();
    wait_until("the leader is known", || replacement.log().contains("now Leader"));

    let statements = ["BEGIN", "SELECT min(number) FROM notes"];
    let requests = statements.map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    let transaction = json!({ "requests": requests }).to_string();
    thread::scope(|scope| {
        scope.spawn(|| replacement.execute(r#"["INSERT INTO notes VALUES (6000000)"]"#));
        scope.spawn(|| assert_eq!(replacement.value("SELECT min(number) FROM notes"), 5_000_000));

        let response = replacement.post("/v2/pipeline", transaction).json();
        let rows = &response["results"][1]["response"]["result"]["rows"];
        assert_eq!(rows[0][0]["value"], "5000000", "{response}");
    });
}

#[test]
fn an_empty_cluster_never_starts_without_its_backup() {
    let desk = Desk::new();
    let addresses = [rq_tests::free_addresses(), rq_tests::free_addresses()];
    let peers = addresses.each_ref().map(|(_, raft)| raft.as_str()).join(",");
    let backup = file_store(&desk, "missing");
    let nodes = addresses.map(|(http, raft)| {
        let flags = ["-auto-restore", &backup, "-bootstrap-expect", "2", "-join", &peers];
        Node::builder().addresses(&http, &raft).flags(flags).errors_expected().spawn()
    });
    let has_stopped = |node: &Node| node.log().contains("rqlite server stopped");
    wait_until("the leader stops", || nodes.iter().any(has_stopped));
    let mut leader = nodes.into_iter().find(has_stopped).unwrap();
    assert_eq!(leader.process().wait(Duration::from_secs(60)).code(), Some(1));
    assert!(leader.log().contains("failed to download auto-restore file"), "{}", leader.log());
}

#[test]
fn a_node_with_data_starts_without_its_backup_directory() {
    let mut desk = Desk::new();
    let config = file_store(&desk, "share/backups");
    let mut node = Node::builder().flags(["-auto-backup", &config]).errors_expected().start();
    node.execute(r#"["CREATE TABLE notes AS SELECT 'hello' AS text"]"#);
    let check = format!("rqd -check -auto-backup '{config}' data");
    desk.ok(&check);
    node.stop();

    // Unlike permissions, a file in place of the directory also stops root.
    desk.ok("rm -r share; touch share");
    desk.expect(&check, 1, "is not writable");
    desk.expect(&check.replace("-check", ""), 1, "is not writable");
    node.restart();
    assert_eq!(node.value("SELECT text FROM notes"), "hello");
    desk.connect(&node);
    wait_until("the failure is reported", || {
        desk.run("rqctl status").1.contains("Not a directory")
    });
    let joined =
        Node::builder().flags(["-auto-backup", &config, "-join", node.raft_addr()]).start();
    wait_until("a follower reports the failure", || {
        joined.get("/status?key=auto_backups").json()["access_error"].is_string()
    });

    fs::remove_file(desk.path("share")).unwrap();
    wait_until("the backups continue", || desk.path("share/backups/db").exists());
}

#[test]
fn the_check_fails_on_an_unusable_archive_directory() {
    let desk = Desk::new();
    desk.ok("touch file; rqd -check -archive archive data");
    desk.expect("rqd -check -archive file/archive data", 1, "-archive: cannot write to");
}

#[test]
fn an_empty_cluster_serves_no_query_and_no_backup_while_it_fetches_its_database() {
    let desk = Desk::new();
    // This store accepts connections, and never responds.
    let store = TcpListener::bind("127.0.0.1:0").unwrap();
    let backup = serde_json::json!({"version": 1, "type": "s3", "timeout": "10m", "sub": {
        "endpoint": format!("http://{}", store.local_addr().unwrap()), "region": "test",
        "access_key_id": "key", "secret_access_key": "secret", "force_path_style": true,
        "bucket": "backups", "path": "db.gz",
    }});
    fs::write(desk.path("restore.json"), backup.to_string()).unwrap();
    let addresses = [rq_tests::free_addresses(), rq_tests::free_addresses()];
    let peers = addresses.each_ref().map(|(_, raft)| raft.as_str()).join(",");
    let restore = desk.name("restore.json");
    let mut nodes = addresses.map(|(http, raft)| {
        let flags = ["-auto-restore", &restore, "-bootstrap-expect", "2", "-join", &peers];
        Node::builder().addresses(&http, &raft).flags(flags).errors_expected().spawn()
    });
    wait_until("there is a leader", || nodes.iter().all(|node| node.log().contains("now Leader")));
    for node in &nodes {
        for target in ["/db/backup", "/db/query?q=SELECT+1"] {
            let response = node.get(target);
            assert!(response.text().contains("not ready"), "{target}: {}", response.text());
        }
    }
    nodes.iter_mut().for_each(Node::kill);
}

#[test]
fn no_member_serves_the_empty_database_while_the_leader_restores() {
    let desk = Desk::new();
    desk.ok("mkdir leader ready; sqlite3 ready/db 'CREATE TABLE t AS SELECT 7 AS v'");
    // The leader's download waits until something is written into this FIFO.
    desk.ok("mkfifo leader/db");
    let (http, raft) = rq_tests::free_addresses();
    let restore = file_store(&desk, "leader");
    let flags = ["-auto-restore", &restore, "-bootstrap-expect", "1", "-join", &raft];
    let leader = Node::builder().addresses(&http, &raft).flags(flags).errors_expected().spawn();
    wait_until("the leader downloads", || leader.log().contains("auto-restore: downloading"));

    // One member has its backup at once, one gives up on it, and two have no backup to restore.
    let location = json!({ "dir": desk.path("missing"), "name": "db" });
    let optional = json!({ "type": "file", "continue_on_failure": true, "sub": location });
    let restoring =
        |source: &str| vec![format!("-auto-restore={source}"), "-bootstrap-expect=2".to_owned()];
    let members = [
        (restoring(&file_store(&desk, "ready")), "auto-restore: downloaded"),
        (restoring(&optional.to_string()), "continuing with node startup anyway"),
        (vec!["-raft-non-voter".to_owned()], "successfully joined"),
        (Vec::new(), "successfully joined"),
    ];
    let members = members.map(|(flags, line)| {
        let member = Node::builder().flags(flags).flags(["-join", &raft]).errors_expected().spawn();
        wait_until(line, || member.log().contains(line));
        member
    });
    let local_read = "/db/query?level=none&q=SELECT+1";
    // A new member refuses even before its leader has told it of the restore.
    for member in members[2..].iter().rev() {
        assert_eq!(member.get(local_read).json()["results"][0]["error"], "store not ready");
    }

    let steps = ["BEGIN", "SELECT count(*) FROM sqlite_schema"];
    let steps = steps.map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    for node in members.iter().chain([&leader]) {
        wait_until("the node has a leader", || node.get("/readyz").text().contains("leader ok"));
        let linearizable = "/db/query?level=linearizable&q=SELECT+1";
        for target in ["/readyz", local_read, linearizable, "/db/backup", "/db/backup?noleader"] {
            let response = node.get(target).text();
            assert!(response.contains("not ready"), "{target}: {response}");
        }
        let response = node.post("/v2/pipeline", json!({ "requests": steps }).to_string()).text();
        assert!(response.contains("not ready"), "{response}");

        // Client libraries take a response without results for a success.
        let response = node.post("/db/execute", r#"["CREATE TABLE early (v)"]"#).json();
        assert_eq!(response["results"][0]["error"], "store not ready", "{response}");
    }

    desk.ok("cat ready/db > leader/db");
    for node in members.iter().chain([&leader]) {
        wait_until("the node is ready", || node.get("/readyz").status == 200);
        assert_eq!(node.value("SELECT v FROM t"), 7);
    }
}

#[test]
fn a_node_that_has_not_joined_yet_refuses_requests_for_lack_of_a_leader() {
    let (_, nobody) = rq_tests::free_addresses();
    let flags = ["-join", &nobody, "-join-attempts=1000"];
    let node = Node::builder().flags(flags).errors_expected().spawn();
    wait_until("the node is open", || node.log().contains("failed to join"));
    for (route, statement) in [("execute", "CREATE TABLE t (v)"), ("query", "SELECT 2")] {
        let response =
            node.post(&format!("/db/{route}?timeout=1s"), json!([statement]).to_string());
        assert_eq!((response.status, response.text().trim()), (503, "leader not found"), "{route}");
    }
}

#[test]
fn followers_start_empty_if_their_leader_does() {
    let desk = Desk::new();
    desk.ok("mkdir ready; sqlite3 ready/db 'CREATE TABLE t (v)'");
    let location = json!({ "dir": desk.path("missing"), "name": "db" });
    let optional = json!({ "type": "file", "continue_on_failure": true, "sub": location });
    let leader = Node::builder().flags([format!("-auto-restore={optional}")]).start();
    let flags = [
        "-auto-restore",
        &file_store(&desk, "ready"),
        "-bootstrap-expect=2",
        "-join",
        leader.raft_addr(),
    ];
    let follower = Node::builder().flags(flags).start();
    assert_eq!(follower.value("SELECT count(*) FROM sqlite_schema"), 0);
}
