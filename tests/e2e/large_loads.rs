//! Loading large databases and SQL scripts into a running cluster, through any node and during failures.

use std::{fs, process::Command, thread, time::Duration};

use rq_tests::{
    Connection, Request, Response,
    cluster::{Cluster, Forming},
};
use rusqlite::Connection as Sqlite;
use serde_json::json;
use tempfile::TempDir;

/// The timeout of every wait. Only a hang reaches it.
const TIMEOUT: Duration = Duration::from_secs(120);

/// A database of the given size that is fast to create and to compress.
fn database(megabytes: i64) -> Vec<u8> {
    let directory = TempDir::new().unwrap();
    let path = directory.path().join("large.db");
    let connection = Sqlite::open(&path).unwrap();
    connection
        .execute_batch(
            "PRAGMA journal_mode = OFF; CREATE TABLE large(n INTEGER PRIMARY KEY, x BLOB)",
        )
        .unwrap();
    for n in 0..megabytes {
        connection.execute("INSERT INTO large VALUES(?, zeroblob(1000000))", [n]).unwrap();
    }
    drop(connection);
    fs::read(path).unwrap()
}

/// A SQL script that adds this much data each time it runs. It is too large for one log entry, so it runs on a copy of
/// the database.
fn text(megabytes: i64) -> Vec<u8> {
    let rows =
        "INSERT INTO large(x) VALUES(zeroblob(1000000));\n".repeat(megabytes.try_into().unwrap());
    format!(
        "BEGIN; ROLLBACK; CREATE TABLE IF NOT EXISTS large(n INTEGER PRIMARY KEY, x BLOB);\n{rows}"
    )
    .into()
}

fn cluster(flags: &[&str]) -> Cluster {
    // Use small thresholds, so that logs are purged and members receive snapshots.
    let small = ["-raft-snap=30", "-raft-snap-int=50ms"];
    let flags = small.iter().chain(flags).copied();
    let cluster =
        Cluster::builder(3).forming(Forming::Expect).flags(flags).errors_expected().start();
    let leader = cluster.wait_leader();
    let response = cluster
        .node(leader)
        .execute(r#"["CREATE TABLE old(x)", "INSERT INTO old VALUES('still here')"]"#);
    assert!(response["results"][1]["error"].is_null(), "{response}");
    cluster
}

fn post(address: &str, target: &str, body: &[u8]) -> std::io::Result<Response> {
    let mut connection = Connection::open_within(address, TIMEOUT)?;
    connection.set_read_timeout(TIMEOUT)?;
    connection.request(&Request::post(target, body))
}

/// The sizes of the files that a member is receiving for a load.
fn arriving(cluster: &Cluster, member: usize) -> Vec<u64> {
    let files = fs::read_dir(cluster.directory(member).join("incoming"));
    let files = files.into_iter().flatten().flatten();
    let files = files.filter(|file| !file.file_name().to_string_lossy().starts_with("unlogged"));
    files.filter_map(|file| Some(file.metadata().ok()?.len())).collect()
}

/// Whether a member has received part of a load.
fn is_arriving(cluster: &Cluster, member: usize) -> bool {
    arriving(cluster, member).iter().any(|bytes| *bytes > 0)
}

/// Whether a member is receiving a load, or the load has already finished.
fn has_begun(cluster: &Cluster, member: usize) -> bool {
    let tables = "/db/query?level=none&q=SELECT+name+FROM+sqlite_schema";
    is_arriving(cluster, member) || cluster.node(member).get(tables).text().contains("\"large\"")
}

#[test]
fn a_follower_accepts_a_database_above_the_request_size_limit() {
    let mut cluster = cluster(&[]);
    let file = database(150);
    let follower = cluster.a_follower();
    let response = post(cluster.http_addr(follower), "/db/load", &file).unwrap();
    assert_eq!(response.status, 200, "{}", response.text());
    assert!(!response.text().contains("error"), "{}", response.text());
    for member in 0..3 {
        cluster.wait("the database is not everywhere", || {
            let response =
                cluster.node(member).get("/db/query?level=none&q=SELECT%20count(*)%20FROM%20large");
            (response.json()["results"][0]["values"] == json!([[150]])).then_some(())
        });
    }
    let leader = cluster.wait_leader();
    let response = cluster.node(leader).execute(r#"["INSERT INTO large VALUES(-1, 'after')"]"#);
    assert!(response["results"][0]["error"].is_null(), "{response}");
    cluster.assert_equal_images();
}

#[test]
fn a_follower_that_missed_a_load_waits_until_an_application_closes_its_database() {
    let mut cluster = cluster(&[]);
    let (leader, follower) = (cluster.wait_leader(), cluster.a_follower());
    let has_table = |cluster: &Cluster, name: &str| {
        let tables = "/db/query?level=none&q=SELECT+name+FROM+sqlite_schema";
        cluster.node(follower).get(tables).text().contains(name).then_some(())
    };
    cluster.wait("the follower lacks the old table", || has_table(&cluster, "\"old\""));
    cluster.stop(follower);
    let response = post(cluster.http_addr(leader), "/db/load", &database(1)).unwrap();
    assert_eq!(response.status, 200, "{}", response.text());
    let application = Sqlite::open(cluster.directory(follower).join("db.sqlite")).unwrap();
    application.query_row("SELECT x FROM old", [], |_| Ok(())).unwrap();
    cluster.launch_again(follower);
    cluster.wait("the follower does not report the application", || {
        cluster.node(follower).log().contains("has it open").then_some(())
    });
    drop(application);
    cluster.wait("the follower lacks the new table", || has_table(&cluster, "\"large\""));
    cluster.assert_equal_images();
}

#[test]
fn a_load_is_atomic_whichever_node_is_killed() {
    killed_meanwhile(&database(40), [40, 40]);
}

#[test]
fn a_long_script_runs_once_whichever_node_is_killed() {
    killed_meanwhile(&text(20), [20, 40]);
}

/// Kills a follower during one load and the leader during another, and starts them again at once.
fn killed_meanwhile(file: &[u8], rows: [u64; 2]) {
    let mut cluster = cluster(&[]);
    for (victim_leads, rows) in [false, true].into_iter().zip(rows) {
        let leader = cluster.wait_leader();
        let others: Vec<_> = (0..3).filter(|member| *member != leader).collect();
        let (victim, target) =
            if victim_leads { (leader, others[0]) } else { (others[0], others[1]) };
        let address = cluster.http_addr(target).to_owned();
        let response = thread::scope(|scope| {
            let load = scope.spawn(|| post(&address, "/db/load", file));
            while !is_arriving(&cluster, victim) && !load.is_finished() {
                thread::sleep(Duration::from_millis(1));
            }
            cluster.kill(victim);
            cluster.launch_again(victim);
            load.join().unwrap().unwrap()
        });
        // The node that received the request finds the new leader.
        assert_eq!(response.status, 200, "{}", response.text());
        assert!(!response.text().contains("error"), "{}", response.text());
        cluster.wait_ready(victim);
        assert_eq!(cluster.node(target).value("SELECT count(*) FROM large"), json!(rows));
        cluster.assert_equal_images();
        for member in 0..3 {
            cluster.launch_again(member);
        }
        cluster.wait_all_ready();
        assert_eq!(arriving(&cluster, victim), [0; 0], "a file is left over");
    }
}

#[test]
fn one_of_two_concurrent_loads_wins_completely() {
    let mut cluster = cluster(&[]);
    let files = [database(30), database(40)];
    thread::scope(|scope| {
        for (member, file) in files.iter().enumerate() {
            let address = cluster.http_addr(member);
            scope.spawn(move || {
                let response = post(address, "/db/load", file).unwrap();
                assert_eq!((response.status, &*response.text()), (200, r#"{"results":[]}"#));
            });
        }
    });
    let leader = cluster.wait_leader();
    let rows = cluster.node(leader).rows("SELECT count(*), max(n) FROM large");
    assert!([json!([[30, 29]]), json!([[40, 39]])].contains(&json!(rows)), "{rows:?}");
    cluster.assert_equal_images();
}

#[test]
fn two_concurrent_long_scripts_both_run() {
    let mut cluster = cluster(&[]);
    thread::scope(|scope| {
        for (member, megabytes) in [(0, 5), (1, 7)] {
            let address = cluster.http_addr(member);
            scope.spawn(move || {
                let response = post(address, "/db/load", &text(megabytes)).unwrap();
                assert_eq!((response.status, &*response.text()), (200, r#"{"results":[]}"#));
            });
        }
    });
    assert_eq!(cluster.node(cluster.wait_leader()).value("SELECT count(*) FROM large"), 12);
    cluster.assert_equal_images();
}

#[test]
fn a_load_whose_client_disconnects_leaves_no_files() {
    client_goes(&database(150), json!([["large"]]));
}

#[test]
fn a_long_script_whose_client_disconnects_leaves_no_files_and_writes_continue() {
    client_goes(&text(60), json!([["old"], ["large"]]));
}

fn client_goes(file: &[u8], tables_if_done: serde_json::Value) {
    let mut cluster = cluster(&[]);
    let member = cluster.wait_leader();
    let mut client = Connection::open_within(cluster.http_addr(member), TIMEOUT).unwrap();
    client.send(&Request::post("/db/load", file)).unwrap();
    cluster.wait("nothing arrives", || has_begun(&cluster, member).then_some(()));
    drop(client);
    cluster.wait("files are left over", || {
        (0..3).all(|member| arriving(&cluster, member).is_empty()).then_some(())
    });
    // On a busy machine, the load may have completed before the node noticed the disconnect.
    let tables = cluster.node(member).rows("SELECT name FROM sqlite_schema");
    assert!([json!([["old"]]), tables_if_done].contains(&json!(tables)), "{tables:?}");
    cluster.wait("writes still wait", || {
        let response =
            cluster.node(member).post("/db/execute", r#"["CREATE TABLE IF NOT EXISTS after(x)"]"#);
        (response.text() == r#"{"results":[{}]}"#).then_some(())
    });
    cluster.assert_equal_images();
}

#[test]
fn a_script_above_the_write_limit_runs_on_a_copy() {
    let mut cluster = cluster(&["-limit-body-bytes=100000"]);
    let mut text = "BEGIN;\nCREATE TABLE many(x);\n".to_owned();
    for n in 0..5000 {
        text.push_str(&format!("INSERT INTO many VALUES('row; {n}\n');\n"));
    }
    let follower = cluster.a_follower();
    let load = |text: &str| post(cluster.http_addr(follower), "/db/load", text.as_bytes()).unwrap();
    let failed = load(&format!("{text}INSERT INTO missing VALUES(1);\nCOMMIT;\n"));
    assert!(failed.text().contains("line 10003: no such table: missing"), "{}", failed.text());
    let endless = format!(
        "{text}WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT 1 FROM n) SELECT count(*) FROM n;"
    );
    let late =
        post(cluster.http_addr(follower), "/db/load?db_timeout=300ms", endless.as_bytes()).unwrap();
    assert!(late.text().contains("did not finish within 300ms"), "{}", late.text());
    cluster.node(follower).execute(r#"["UPDATE old SET x = x"]"#);
    let loaded = load(&format!("{text}COMMIT;\n"));
    assert_eq!(loaded.status, 200, "{}", loaded.text());
    assert!(!loaded.text().contains("error"), "{}", loaded.text());
    let node = cluster.node(follower);
    assert_eq!(node.value("SELECT count(*) FROM many"), json!(5000));
    assert_eq!(node.value("SELECT x FROM old"), json!("still here"));
    cluster.assert_equal_images();
}

/// Sends a load except for its last statement, and returns the connection and the unsent rest.
fn begin_text(cluster: &Cluster, first: &str, expects: bool) -> (Connection, Vec<u8>) {
    let (padding, last) = (" ".repeat(200_000), "INSERT INTO old VALUES('last');");
    let mut request = Request::post("/db/load", format!("{first}{padding}{last}"));
    if expects {
        request = request.header("Expect", "100-continue");
    }
    let mut bytes = request.encode();
    let rest = bytes.split_off(bytes.len() - last.len());
    let address = cluster.http_addr(cluster.a_follower());
    let mut client = Connection::open_within(address, TIMEOUT).unwrap();
    client.send_bytes(&bytes).unwrap();
    (client, rest)
}

/// The sizes of the files in the scratch directories of all members.
fn scratch(cluster: &Cluster) -> Vec<u64> {
    let folders = (0..3).flat_map(|member| fs::read_dir(cluster.directory(member).join("scratch")));
    folders.flatten().flatten().filter_map(|file| Some(file.metadata().ok()?.len())).collect()
}

#[test]
fn a_long_script_is_streamed_and_its_sender_blocks_no_writer() {
    for (writes, expected) in
        [(false, "still here,3000000,last"), (true, "still here,meanwhile,3000000,last")]
    {
        let mut cluster = cluster(&["-limit-body-bytes=100000"]);
        cluster.wait_settled();
        let (mut client, rest) =
            begin_text(&cluster, "INSERT INTO old VALUES(zeroblob(3000000));", false);
        let has_run = || scratch(&cluster).iter().any(|length| *length > 3_000_000);
        cluster.wait("the text does not run", || has_run().then_some(()));
        if writes {
            cluster.node(0).execute(r#"["INSERT INTO old VALUES('meanwhile')"]"#);
        }
        client.send_bytes(&rest).unwrap();
        assert_eq!(client.receive().unwrap().text(), r#"{"results":[]}"#);
        cluster.wait("files are left over", || scratch(&cluster).is_empty().then_some(()));
        let rows = "SELECT group_concat(iif(typeof(x) = 'blob', length(x), x)) FROM old";
        assert_eq!(cluster.node(0).value(rows), expected);
        cluster.assert_equal_images();
    }
}

#[test]
fn the_error_of_a_long_script_is_sent_before_the_upload_ends() {
    let mut cluster = cluster(&["-limit-body-bytes=100000"]);
    cluster.wait_settled();
    // A truncated script must not be applied as if it were complete.
    let (client, _) = begin_text(&cluster, "DELETE FROM old;", false);
    cluster.wait("the text does not run", || (scratch(&cluster).len() > 1).then_some(()));
    drop(client);
    cluster.wait("files are left over", || scratch(&cluster).is_empty().then_some(()));
    for expects in [true, false] {
        cluster.wait_settled();
        let (mut client, rest) = begin_text(&cluster, "DELETE FROM old;\nNONSENSE;", expects);
        if !expects {
            client.set_read_timeout(Duration::from_millis(500)).unwrap();
            client.receive().unwrap_err();
            client.set_read_timeout(TIMEOUT).unwrap();
            client.send_bytes(&rest).unwrap();
        }
        let response = client.receive().unwrap();
        assert!(
            response.status == 400 && response.text().contains("line 2: "),
            "{}",
            response.text()
        );
    }
    assert_eq!(cluster.node(0).value("SELECT x FROM old"), "still here");
}

#[test]
fn a_long_dump_into_a_new_database_is_run_on_a_copy() {
    let node = rq_tests::Node::builder().flags(["-fk"]).start();
    let dump = "PRAGMA foreign_keys=OFF; BEGIN; CREATE TABLE child(a REFERENCES parent); INSERT INTO child VALUES(1);
        CREATE TABLE parent(a PRIMARY KEY); INSERT INTO parent VALUES(1); COMMIT;";
    let response = node.post("/db/load", format!("-- {}\n{dump}", "x".repeat(16 << 20)));
    assert_eq!(response.text(), r#"{"results":[]}"#, "a write would have a result");
    assert_eq!(node.value("SELECT a FROM child JOIN parent USING (a)"), json!(1));
}

#[test]
fn reads_writes_and_snapshots_continue_while_a_cluster_is_booted() {
    let mut cluster = cluster(&[]);
    let member = cluster.wait_leader();
    let leader = cluster.node(member);
    let mut client = leader.connect();
    client.set_read_timeout(TIMEOUT).unwrap();
    client
        .send(&Request::post("/boot", database(60)).header("Accept", "application/x-ndjson"))
        .unwrap();
    cluster.wait("nothing arrives", || has_begun(&cluster, member).then_some(()));
    loop {
        assert!(leader.post("/snapshot?trailing_logs=1", "").status < 300);
        assert_eq!(leader.post("/db/execute", r#"["INSERT INTO old VALUES(1)"]"#).status, 200);
        if leader.value("SELECT name FROM sqlite_schema") == "large" {
            break;
        }
    }
    let lines = client.receive().unwrap().text();
    assert!(lines.contains(r#""stage":"done""#), "{lines}");
    assert_eq!(leader.value("SELECT count(*) FROM large"), 60);
    cluster.assert_equal_images();
}

#[test]
fn reads_and_snapshots_continue_while_a_long_script_is_loaded() {
    let mut cluster = cluster(&[]);
    let leader = cluster.node(cluster.wait_leader());
    thread::scope(|scope| {
        let load = scope.spawn(|| post(leader.http_addr(), "/db/load", &text(30)).unwrap());
        while !load.is_finished() {
            assert!(leader.post("/snapshot?trailing_logs=1", "").status < 300);
            let read = leader.get("/db/query?level=none&q=SELECT%20x%20FROM%20old");
            assert_eq!(read.json()["results"][0]["values"], json!([["still here"]]));
            thread::sleep(Duration::from_millis(10));
        }
        assert_eq!(load.join().unwrap().text(), r#"{"results":[]}"#);
    });
    assert_eq!(leader.value("SELECT count(*) FROM large"), 30);
    cluster.assert_equal_images();
}

#[test]
fn curl_gets_the_real_error_with_http_2_and_for_a_corrupt_compressed_script() {
    let node = rq_tests::Node::builder().flags(["-limit-body-bytes=100000"]).start();
    let folder = TempDir::new().unwrap();
    let url = format!("{}/db/load", node.http_addr());
    // Random bytes are incompressible, so the upload takes a while.
    let rest = "head -c 1500000 /dev/urandom | base64";
    for (body, flags, cause) in [
        (
            format!("(echo '-- MySQL dump 10.13'; echo 'SET NAMES utf8;'; {rest})"),
            "--http2-prior-knowledge",
            "dump of MySQL",
        ),
        (format!("(echo 'NONSENSE;'; {rest})"), "--http2-prior-knowledge", "line 1: "),
        (
            format!("(echo 'NONSENSE;'; {rest}) | gzip | head -c -4"),
            "--http1.1",
            "decompressing the body",
        ),
    ] {
        let script = format!(
            "{body} > body; curl -sS {flags} --limit-rate 3M -H 'Expect: 100-continue' {url} --data-binary @body 2>&1"
        );
        let output = Command::new("sh").args(["-c", &script]).current_dir(&folder).output();
        let said = String::from_utf8(output.unwrap().stdout).unwrap();
        assert!(said.contains(cause), "{script}: {said}");
    }
}
