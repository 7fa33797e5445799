//! Detection and repair of a replica whose database has diverged.

use std::{fs, os::unix::fs::FileExt as _};

use rq_tests::cluster::Cluster;
use rusqlite::Connection;
use serde_json::Value;

fn start(voters: usize) -> Cluster {
    let mut cluster = Cluster::builder(voters).flags(["-check-interval", "200ms"]).start();
    cluster.node(0).execute(
        r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES ('right')", "CREATE TABLE more (a)", "INSERT INTO more VALUES (randomblob(3000000))"]"#,
    );
    cluster.wait_settled();
    cluster.wait("nothing is compared", || {
        (0..voters).all(|member| count(&cluster, member, "num_checks") > 0).then_some(())
    });
    cluster
}

fn count(cluster: &Cluster, member: usize, name: &str) -> u64 {
    let counters = cluster.node(member).get("/debug/vars").json();
    counters["store"][name].as_u64().or(counters["snapshot"][name].as_u64()).unwrap()
}

fn meddle(cluster: &Cluster, member: usize, sql: &str) {
    Connection::open(cluster.directory(member).join("db.sqlite"))
        .unwrap()
        .execute_batch(sql)
        .unwrap();
}

fn own_value(cluster: &Cluster, member: usize) -> Value {
    cluster.node(member).get("/db/query?level=none&q=SELECT+a+FROM+t").json()["results"][0]["values"][0][0].clone()
}

#[test]
fn a_diverged_leader_steps_down_and_is_repaired_while_clients_write() {
    let mut cluster = start(3);
    let leader = cluster.wait_leader();
    meddle(&cluster, leader, "UPDATE t SET a = 'wrong'");
    let mut acknowledged = 0;
    cluster.wait("it is not repaired", || {
        for _ in 0..20 {
            let response = cluster
                .node((leader + 1) % 3)
                .post("/db/execute", r#"["INSERT INTO more VALUES (1)"]"#);
            acknowledged += u64::from(response.text().contains("rows_affected"));
        }
        (count(&cluster, leader, "num_repairs") == 1).then_some(())
    });
    assert_eq!(own_value(&cluster, leader), "right");
    let kept = cluster.node(leader).get("/status?key=store.replaced_database").json();
    let kept = kept.as_str().unwrap();
    let evidence =
        Connection::open(kept).unwrap().query_row("SELECT a FROM t", [], |row| row.get(0));
    assert_eq!(evidence, Ok("wrong".to_owned()));
    cluster
        .wait("the log names no file", || cluster.node(leader).log().contains(kept).then_some(()));
    assert!(cluster.node(leader).log().contains("differs from that of most voters"));
    let all = |name| (0..3).map(|member| count(&cluster, member, name)).sum::<u64>();
    assert!(all("pages_sent") < 100 && all("num_divergences") == 1, "{}", cluster.logs());
    cluster.kill(leader);
    cluster.launch_again(leader);
    cluster.wait_all_ready();
    assert!(cluster.node(0).value("SELECT count(*) FROM more").as_u64() > Some(acknowledged));
    cluster.assert_equal_images();
}

#[test]
fn disk_corruption_in_an_idle_cluster_is_found_and_repaired() {
    let mut cluster = start(3);
    let member = cluster.a_follower();
    meddle(&cluster, member, "PRAGMA wal_checkpoint(TRUNCATE)");
    let before = count(&cluster, member, "num_checks");
    cluster.wait("nothing is compared", || {
        (count(&cluster, member, "num_checks") > before + 2).then_some(())
    });
    let path = cluster.directory(member).join("db.sqlite");
    let place = fs::read(&path).unwrap().windows(5).position(|bytes| bytes == b"right").unwrap();
    fs::File::options().write(true).open(path).unwrap().write_all_at(b"n", place as u64).unwrap();
    cluster
        .wait("it is not repaired", || (count(&cluster, member, "num_repairs") == 1).then_some(()));
    assert_eq!(own_value(&cluster, member), "right");
    cluster.node(member).execute(r#"["INSERT INTO more VALUES (1)"]"#);
    cluster.assert_equal_images();
}

#[test]
fn without_a_majority_nothing_is_overwritten_until_the_operator_chooses() {
    let cluster = start(2);
    meddle(&cluster, 0, "UPDATE t SET a = 'wrong'");
    let told = |member| {
        cluster
            .node(member)
            .get("/status?key=store.impairments")
            .text()
            .contains("none has a majority")
    };
    cluster.wait("nobody tells", || (told(0) && told(1)).then_some(()));
    assert_eq!([0, 1].map(|member| own_value(&cluster, member)), ["wrong", "right"]);
    let rqctl =
        |words: &[&str]| crate::operator::rqctl(std::slice::from_ref(cluster.node(0)), words);
    let (_, stdout, stderr) = rqctl(&["status"]);
    assert!((stdout + &stderr).contains("rqctl recover repair --from NODE"));
    assert_eq!(rqctl(&["recover", "repair", "--from", "nobody", "--confirm", "nobody"]).0, 9);
    let right = Cluster::id(1);
    let (code, _, stderr) = rqctl(&["recover", "repair", "--from", &right, "--confirm", &right]);
    assert_eq!(code, 0, "{stderr}");
    cluster.node(0).execute(r#"["INSERT INTO more VALUES (1)"]"#);
    cluster.wait("it is still told", || (!told(0) && !told(1)).then_some(()));
    assert_eq!(own_value(&cluster, 0), "right");
}
