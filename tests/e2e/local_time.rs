//! `'localtime'` and `'utc'` use the zone of the voters' machines, as the log has recorded it.

use std::fs;

use rq_tests::{
    Node,
    cluster::{Cluster, Forming},
    wait_until,
};
use serde_json::{Value, json};

use crate::desk::Desk;

const BERLIN: &str = "CET-1CEST,M3.5.0,M10.5.0/3";
const TOKYO: &str = "JST-9";

/// The local hour at noon UTC on a day in summer: 14 in Berlin, and 21 in Tokyo.
const HOUR: &str = "strftime('%H', '2026-07-01 12:00', 'localtime')";

fn cluster_in(zones: [&str; 3]) -> Cluster {
    let variables = zones.map(|zone| vec![("TZ".to_owned(), zone.to_owned())]);
    Cluster::builder(3).forming(Forming::Expect).variables(variables.to_vec()).start()
}

fn restart_in(cluster: &mut Cluster, member: usize, zone: &str) {
    cluster.stop(member);
    cluster.node_mut(member).set_variable("TZ", zone);
    cluster.launch_again(member);
    cluster.wait_ready(member);
}

fn create_hours(node: &Node) {
    node.execute(&json!([format!("CREATE TABLE hours (hour DEFAULT ({HOUR}))")]).to_string());
}

fn store_hour(node: &Node) {
    node.execute(r#"["INSERT INTO hours DEFAULT VALUES"]"#);
}

/// Runs a query on the node's own database.
fn own_value(node: &Node, sql: &str) -> Value {
    let response = node.post("/db/query?level=none", json!([sql]).to_string()).json();
    response["results"][0]["values"][0][0].clone()
}

fn own_hour(node: &Node) -> Value {
    own_value(node, &format!("SELECT {HOUR}"))
}

fn stored_hours(node: &Node) -> Value {
    own_value(node, "SELECT group_concat(hour) FROM hours")
}

#[test]
fn a_new_cluster_has_the_zone_of_its_voters_from_its_first_write() {
    let mut cluster = cluster_in([BERLIN; 3]);
    let node = cluster.node(0);
    let first_write = [
        format!("CREATE TABLE hours (hour DEFAULT ({HOUR}))"),
        "CREATE TABLE sales (at)".to_owned(),
        "CREATE TRIGGER sold AFTER INSERT ON sales BEGIN \
         INSERT INTO hours VALUES (strftime('%H', new.at, 'utc')); END"
            .to_owned(),
        "INSERT INTO hours DEFAULT VALUES".to_owned(),
        "INSERT INTO sales VALUES ('2026-01-01 12:00')".to_owned(),
    ];
    node.execute(&json!(first_write).to_string());

    // A transaction, and a script that is long enough to run on a copy of the database.
    let insert = format!("INSERT INTO hours VALUES ({HOUR})");
    let requests = ["BEGIN", &insert, "COMMIT"]
        .map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    node.post("/v3/pipeline", json!({ "requests": requests }).to_string());
    let padding = format!("-- {}\n", "x".repeat(1000)).repeat(20_000);
    assert_eq!(node.post("/db/load", format!("{insert};\n{padding}")).status, 200);

    // The rehearsal runs on a machine in UTC.
    let mut desk = Desk::new();
    desk.connect(node);
    let migration =
        format!("CREATE TABLE t (hour CHECK (hour = '14')); INSERT INTO t VALUES ({HOUR})");
    fs::write(desk.path("migration.sql"), migration).unwrap();
    desk.ok("TZ=UTC rqctl rehearse migration.sql");
    desk.expect("rqctl status", 0, "All is well");

    cluster.wait_settled();
    for node in (0..3).map(|member| cluster.node(member)) {
        assert_eq!(own_hour(node), "14");
        assert_eq!(stored_hours(node), "14,11,14,14");
    }
    cluster.assert_equal_images();
}

#[test]
fn the_previous_zone_holds_until_all_voters_agree() {
    let mut cluster = cluster_in([BERLIN, BERLIN, TOKYO]);
    let mut desk = Desk::new();
    desk.connect(cluster.node(0));
    wait_until("different zones are no problem without the modifiers", || {
        desk.run("rqctl status").0 == 0
    });

    // A use in the schema suffices for the problem.
    create_hours(cluster.node(0));
    wait_until("status names TZ", || {
        let (code, output) = desk.run("rqctl status");
        code != 0 && output.contains("start all voters with the same TZ")
    });
    store_hour(cluster.node(0));

    // Follow the advice.
    restart_in(&mut cluster, 2, BERLIN);
    wait_until("the zone changes", || own_hour(cluster.node(2)) == "14");
    wait_until("the problem ends", || desk.run("rqctl status").0 == 0);
    store_hour(cluster.node(0));

    // Two voters do not decide while the third is down.
    restart_in(&mut cluster, 0, TOKYO);
    restart_in(&mut cluster, 1, TOKYO);
    cluster.stop(2);
    wait_until("status names TZ", || desk.run("rqctl status").1.contains("the same TZ"));
    store_hour(cluster.node(0));
    cluster.launch_again(2);
    cluster.wait_ready(2);

    cluster.wait_settled();
    assert_eq!(stored_hours(cluster.node(2)), "12,14,14");
    cluster.assert_equal_images();
}

#[test]
fn a_replay_and_a_snapshot_use_the_recorded_zone() {
    let mut node = Node::builder().flags(["-node-id=1"]).variable("TZ", BERLIN).start();
    create_hours(&node);
    store_hour(&node);
    node.kill();
    node.set_variable("TZ", TOKYO);
    node.restart();
    store_hour(&node);

    // After a power cut, each entry is applied again in the zone that it had.
    node.kill();
    fs::remove_file(node.directory().join("db.sqlite-wal")).unwrap();
    node.restart();
    assert_eq!(stored_hours(&node), "14,21");

    // Read replicas have no say. The first gets the zones from the log, the second from a snapshot.
    let start_replica = |id: &str| {
        let flags = [format!("-node-id={id}"), format!("-join={}", node.raft_addr())];
        Node::builder().flags(flags).flags(["-raft-non-voter"]).variable("TZ", BERLIN).start()
    };
    let first = start_replica("2");
    assert_eq!(node.post("/snapshot?trailing_logs=1", "").status, 200);
    let second = start_replica("3");
    assert!(second.log().contains("installed in"), "{}", second.log());
    store_hour(&node);
    for replica in [&first, &second] {
        wait_until("the replica has the rows", || stored_hours(replica) == "14,21,21");
        assert_eq!(own_hour(replica), "21");
    }
}

#[test]
fn an_unknown_zone_is_refused_and_never_replaces_the_recorded_one() {
    let mut desk = Desk::new();
    let check = |zone: &str| format!("TZDIR=$PWD TZ='{zone}' rqd -check data");
    for zone in ["Europe/Berlin", ":Europe/Berlin", "CEST", "Etc/GMT+1", "/absent"] {
        desk.expect(&check(zone), 1, "is no time zone on this machine");
    }
    for zone in
        ["", "UTC", "utc", "Etc/UTC", "Etc/GMT+0", ":/etc/localtime", "WET0", "<+00>0", BERLIN]
    {
        desk.ok(&check(zone));
    }
    let mut empty = Node::builder().variable("TZ", "Europe/Nowhere").errors_expected().spawn();
    assert_eq!(empty.process().wait(std::time::Duration::from_secs(60)).code(), Some(1));

    let mut node = Node::builder().flags(["-node-id=1"]).variable("TZ", BERLIN).start();
    create_hours(&node);
    node.stop();
    node.set_variable("TZ", "Europe/Nowhere");
    node.restart();
    store_hour(&node);
    assert_eq!(stored_hours(&node), "14");
    desk.connect(&node);
    let (code, output) = desk.run("rqctl status");
    assert!(code != 0 && output.contains("TZ=Europe/Nowhere is no time zone"), "{output}");
}
