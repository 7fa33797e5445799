//! Real nodes with default flags, connected through proxies that add latency.

use std::{
    fs,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{
    Connection, Node, Request,
    binaries::{rqctl, tests_root},
    cluster::{Cluster, ClusterBuilder, Forming},
};
use rustix::process::Signal;
use serde_json::{Value, json};

/// The number of rows in Chinook's table `Track`.
const TRACKS: u64 = 3503;

fn three_voters(round_trip_ms: u64) -> ClusterBuilder {
    let builder = Cluster::builder(3).forming(Forming::Expect).errors_expected();
    builder.round_trip(Duration::from_millis(round_trip_ms))
}

/// The standard output of `rqctl status`.
fn status(cluster: &Cluster) -> String {
    let arguments = ["--host", cluster.http_addr(0), "status"];
    let output = Command::new(rqctl()).args(arguments).output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

fn load(node: &Node, body: &[u8]) {
    let response = node.post("/db/load", body);
    assert_eq!(
        (response.status, response.header("x-rq-error")),
        (200, None),
        "{}",
        response.text()
    );
}

fn linearizable_value(node: &Node, sql: &str) -> Value {
    let response = node.post("/db/query?level=linearizable", json!([sql]).to_string());
    assert_eq!(response.status, 200, "{}", response.text());
    response.json()["results"][0]["values"][0][0].clone()
}

/// A SQLite file with Chinook and the additional table `second`.
fn second_database(chinook: &[u8]) -> Vec<u8> {
    let node = Node::start();
    load(&node, chinook);
    node.execute(r#"["CREATE TABLE second AS SELECT randomblob(1000) AS x FROM Track"]"#);
    node.get("/db/backup").body
}

/// Loads `database`, and kills all nodes as soon as one of them begins to replace its database file.
fn kill_during_load(cluster: &mut Cluster, database: &[u8]) {
    let paths = [0, 1, 2].map(|member| cluster.directory(member).join("raft/database.json"));
    let read_notes = || paths.each_ref().map(|path| fs::read(path).ok());
    let (before, began) = (read_notes(), Instant::now());
    let mut connection = Connection::open(cluster.http_addr(cluster.wait_leader())).unwrap();
    thread::scope(|scope| {
        // The request fails when its node is killed.
        scope.spawn(|| drop(connection.request(&Request::post("/db/load", database))));
        while read_notes() == before {
            assert!(began.elapsed() < Duration::from_secs(120), "the load does not progress");
            thread::sleep(Duration::from_micros(100));
        }
        (0..3).for_each(|member| cluster.node_mut(member).process().signal(Signal::KILL));
    });
    (0..3).for_each(|member| cluster.kill(member));
}

#[test]
fn nodes_160_ms_apart_load_chinook_and_survive_being_killed_during_a_second_load() {
    let chinook = fs::read(tests_root().join("data/chinook/chinook.sql")).unwrap();
    let second = second_database(&chinook);
    let mut cluster = three_voters(160).flags([rq_tests::SHORT_ELECTION_TIMEOUT]).start();
    load(cluster.node(cluster.a_follower()), &chinook);
    cluster.wait_settled();
    assert_eq!(linearizable_value(cluster.node(0), "SELECT count(*) FROM Track"), TRACKS);

    kill_during_load(&mut cluster, &second);
    (0..3).for_each(|member| cluster.launch_again(member));
    cluster.wait_all_ready();
    // A node had begun to apply the load, so the load was committed.
    for member in 0..3 {
        for table in ["Track", "second"] {
            let rows =
                linearizable_value(cluster.node(member), &format!("SELECT count(*) FROM {table}"));
            assert_eq!(rows, TRACKS, "{table} on {}", Cluster::id(member));
        }
    }
    cluster.node(cluster.a_follower()).execute(r#"["INSERT INTO second VALUES (1)"]"#);
    assert_eq!(cluster.node(0).value("PRAGMA integrity_check"), "ok");
    cluster.assert_equal_images();
}

#[test]
fn nodes_300_ms_apart_report_their_latency_and_fail_over() {
    let mut cluster = three_voters(300).flags([rq_tests::SHORT_ELECTION_TIMEOUT]).start();
    cluster.node(0).execute(r#"["CREATE TABLE t(x)"]"#);
    let nodes = cluster.node(0).get("/nodes").json();
    assert_eq!(nodes["n1"].get("rtt"), None, "{nodes}");
    for id in ["n2", "n3"] {
        assert!(nodes[id]["rtt"].as_f64().is_some_and(|rtt| rtt >= 0.3), "{nodes}");
        assert!(nodes[id]["clock_skew"].is_number(), "{nodes}");
    }
    let metrics = cluster.node(0).get("/metrics").text();
    for name in ["rq_member_rtt_seconds", "rq_member_clock_skew_seconds"] {
        assert!(metrics.contains(&format!("\n{name}{{member=\"n2\"}} ")), "{metrics}");
    }
    let shown = status(&cluster);
    assert!(shown.contains(" RTT ") && shown.contains(" SKEW "), "{shown}");

    let leader = cluster.wait_leader();
    cluster.kill(leader);
    let next = cluster.wait_leader_among(&[(leader + 1) % 3, (leader + 2) % 3]);
    cluster.node(next).execute(r#"["INSERT INTO t VALUES (1)"]"#);
}

#[test]
fn the_log_and_rqctl_status_name_the_flags_to_raise() {
    let mut cluster = three_voters(550).flags([rq_tests::SHORT_ELECTION_TIMEOUT]).prepare();
    (0..3).for_each(|member| cluster.launch(member));
    let advice = "-raft-heartbeat-timeout=3s -raft-election-timeout=3s";
    let has_warning = |text: String| {
        (text.contains("the round-trip time between voters") && text.contains(advice)).then_some(())
    };
    cluster.wait("no warning is logged", || has_warning(cluster.node(0).log()));
    cluster.wait("rqctl status shows no warning", || has_warning(status(&cluster)));
}
