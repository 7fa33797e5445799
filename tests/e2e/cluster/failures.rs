//! Node failures and restarts: no acknowledged write is lost, and the remaining nodes keep serving.

use std::{
    fs,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use rq_tests::{
    Connection, Random, Request,
    cluster::{
        Cluster, Counter, Done, Forming, RequestOutcome, StopClientsOnDrop, Workload as _,
        assert_progress, run, wait_for_progress,
    },
};

use super::{RESPONSE_TIMEOUT, caller, forming::assert_one_cluster, seed};

/// Writes a row through a member, which must succeed.
fn insert(cluster: &Cluster, member: usize, text: &str) {
    cluster.node(member).execute(&format!(r#"["INSERT INTO t VALUES('{text}')"]"#));
}

/// The sorted rows of `t`, read from a member at the given consistency level.
fn texts(cluster: &Cluster, member: usize, level: &str) -> Vec<String> {
    let target = format!("/db/query?level={level}");
    let response = cluster.node(member).post(&target, r#"["SELECT x FROM t ORDER BY x"]"#).json();
    let rows = response["results"][0]["values"].as_array().cloned().unwrap_or_default();
    rows.iter().map(|row| row[0].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_killed_leader_is_replaced_and_comes_back() {
    let mut cluster = Cluster::start(3);
    let follower = cluster.a_follower();
    cluster.node(follower).execute(r#"["CREATE TABLE t(x TEXT)"]"#);
    insert(&cluster, follower, "a");
    let leader = cluster.wait_leader();
    cluster.kill(leader);
    let others: Vec<_> = (0..3).filter(|member| *member != leader).collect();
    insert(&cluster, others[0], "b");
    for member in &others {
        assert_eq!(texts(&cluster, *member, "linearizable"), ["a", "b"]);
    }
    cluster.launch_again(leader);
    cluster.wait_ready(leader);
    assert_eq!(texts(&cluster, leader, "linearizable"), ["a", "b"]);
    assert_one_cluster(&cluster, 3, 0);
    cluster.assert_equal_images();
}

#[test]
fn clients_of_the_followers_see_no_error_when_the_leader_is_killed() {
    let mut cluster = Cluster::start(3);
    let leader = cluster.wait_leader();
    cluster.node(leader).execute(r#"["CREATE TABLE t(x TEXT)"]"#);
    let others: Vec<_> = (0..3).filter(|member| *member != leader).collect();
    let (stop, acknowledged) = (AtomicBool::new(false), Mutex::new(Vec::new()));
    thread::scope(|scope| {
        let _stop = StopClientsOnDrop(&stop);
        for target in ["/db/execute", "/db/request", "/db/execute?queue&wait"] {
            for &member in &others {
                let (mut client, stop, acknowledged) =
                    (caller(&cluster, member), &stop, &acknowledged);
                scope.spawn(move || {
                    for number in (0_u64..).take_while(|_| !stop.load(Ordering::Relaxed)) {
                        let text = format!("{target} {member} {number}");
                        let insert = format!(r#"["INSERT INTO t VALUES('{text}')"]"#);
                        let outcome = client.call(&Request::post(target, insert));
                        assert!(matches!(outcome, RequestOutcome::Done(_)), "{text}: {outcome:?}");
                        acknowledged.lock().unwrap().push(text);
                    }
                });
            }
        }
        let count = || acknowledged.lock().unwrap().len();
        cluster.wait("no writes", || (count() >= 100).then_some(()));
        cluster.kill(leader);
        let before = count();
        cluster.wait("no writes after the failover", || (count() >= before + 100).then_some(()));
    });
    let mut expected = acknowledged.into_inner().unwrap();
    expected.sort();
    assert_eq!(texts(&cluster, others[0], "linearizable"), expected);
}

#[test]
fn writes_that_arrive_during_an_election_wait_for_its_result() {
    let mut cluster = Cluster::start(3);
    let follower = cluster.a_follower();
    cluster.node(follower).execute(r#"["CREATE TABLE t(x TEXT)"]"#);
    let others: Vec<_> = (0..3).filter(|member| *member != follower).collect();
    others.iter().for_each(|member| cluster.pause(*member));
    cluster.wait("the leader is not missed", || {
        cluster.status(follower).filter(|status| status.leader.is_empty())
    });
    let targets = ["/db/execute", "/db/execute?queue", "/db/execute?queue&wait", "/db/request"];
    let clients = targets.map(|target| {
        let mut client = caller(&cluster, follower);
        let insert = Request::post(target, format!(r#"["INSERT INTO t VALUES('{target}')"]"#));
        thread::spawn(move || client.call(&insert))
    });
    // The requests must arrive while there is no leader.
    thread::sleep(Duration::from_millis(300));
    others.iter().for_each(|member| cluster.resume(*member));
    for (target, client) in targets.iter().zip(clients) {
        let outcome = client.join().unwrap();
        assert!(matches!(outcome, RequestOutcome::Done(_)), "{target}: {outcome:?}");
    }
    cluster.wait("a write is missing", || {
        (texts(&cluster, follower, "linearizable") == targets).then_some(())
    });
}

#[test]
fn without_a_majority_writes_fail_and_stale_reads_work() {
    let mut cluster = Cluster::builder(3).errors_expected().start();
    let left = cluster.a_follower();
    cluster.node(left).execute(r#"["CREATE TABLE t(x TEXT)"]"#);
    insert(&cluster, left, "a");
    cluster.wait_settled();
    let others: Vec<_> = (0..3).filter(|member| *member != left).collect();
    for member in &others {
        cluster.kill(*member);
    }
    cluster.wait("the leader is not missed", || {
        cluster.status(left).filter(|status| status.leader.is_empty())
    });
    assert_eq!(texts(&cluster, left, "none"), ["a"]);
    for target in [
        "/db/execute?timeout=2s",
        "/db/execute?queue&timeout=2s",
        "/db/query?level=linearizable&timeout=2s",
    ] {
        let mut connection = Connection::open(cluster.http_addr(left)).unwrap();
        let body = r#"["INSERT INTO t VALUES('never')"]"#;
        let body = if target.contains("query") { r#"["SELECT x FROM t"]"# } else { body };
        let response = connection.request(&Request::post(target, body)).unwrap();
        assert_eq!(response.status, 503, "{target}: {}", response.text());
        let error = response.header("x-rq-error").unwrap_or_default();
        assert!(error.ends_with("; outcome=not-done"), "{target}: {error}");
        assert!(response.text().starts_with("leader not found"), "{}", response.text());
    }
    assert_eq!(cluster.node(left).get("/readyz").status, 503);
    for member in &others {
        cluster.launch_again(*member);
    }
    cluster.wait_all_ready();
    insert(&cluster, left, "b");
    assert_eq!(texts(&cluster, others[0], "strong"), ["a", "b"]);
}

#[test]
fn all_killed_at_once_under_load_and_started_again() {
    let (mut random, seed) = seed();
    let mut cluster = Cluster::builder(3).forming(Forming::Expect).start();
    let counter = Counter::default();
    counter.prepare(&mut caller(&cluster, 0));
    for round in 0..3 {
        let ended = AtomicBool::new(false);
        let addresses = cluster.http_addrs();
        thread::scope(|scope| {
            let ending = StopClientsOnDrop(&ended);
            scope.spawn(|| run(&counter, &addresses, 6, RESPONSE_TIMEOUT, seed + round, &ended));
            wait_for_progress(&counter, 6, Done { reads: 0, writes: 3 });
            thread::sleep(Duration::from_millis(500 + random.below(500)));
            (0..3).for_each(|member| cluster.kill(member));
            drop(ending);
        });
        let mut order = vec![0, 1, 2];
        while !order.is_empty() {
            cluster.launch_again(order.swap_remove(random.index(order.len())));
            thread::sleep(Duration::from_millis(random.below(300)));
        }
        cluster.wait_all_ready();
        counter.read_all(&mut caller(&cluster, 0));
        println!("round {round}: {}", counter.summary());
        counter.verdict().assert_linearizable("the counter");
    }
    assert_progress(&counter, 6, Done { reads: 0, writes: 3 });
    assert_one_cluster(&cluster, 3, 0);
    cluster.assert_equal_images();
}

#[test]
fn members_move_to_new_addresses_one_after_the_other() {
    let mut cluster = Cluster::builder(3).forming(Forming::Expect).start();
    cluster.node(0).execute(r#"["CREATE TABLE t(x TEXT)"]"#);
    for member in 0..3 {
        insert(&cluster, member, &format!("before {member}"));
        cluster.stop(member);
        cluster.launch_at_new_addresses(member);
        cluster.wait_ready(member);
        insert(&cluster, member, &format!("moved {member}"));
    }
    let expected: Vec<_> = ["before", "moved"]
        .iter()
        .flat_map(|what| (0..3).map(move |member| format!("{what} {member}")))
        .collect();
    for member in 0..3 {
        assert_eq!(texts(&cluster, member, "linearizable"), expected);
    }
    assert_one_cluster(&cluster, 3, 0);
    let nodes = cluster.node(0).get("/nodes?ver=2").json();
    for (member, node) in nodes["nodes"].as_array().unwrap().iter().enumerate() {
        assert_eq!(node["addr"], cluster.raft_addr(member), "{nodes}");
        assert_eq!(node["api_addr"], format!("http://{}", cluster.http_addr(member)), "{nodes}");
        assert_eq!(node["reachable"], true, "{nodes}");
    }
}

#[test]
fn a_member_comes_back_with_an_empty_disk() {
    let mut cluster = Cluster::builder(3).forming(Forming::Expect).start();
    cluster.node(0).execute(r#"["CREATE TABLE t(x TEXT)"]"#);
    let empty = cluster.a_follower();
    insert(&cluster, empty, "a");
    cluster.kill(empty);
    fs::remove_dir_all(cluster.directory(empty)).unwrap();
    cluster.launch_again(empty);
    cluster.wait_ready(empty);
    insert(&cluster, empty, "b");
    for member in 0..3 {
        assert_eq!(texts(&cluster, member, "linearizable"), ["a", "b"]);
    }
    assert_one_cluster(&cluster, 3, 0);
    cluster.assert_equal_images();
}

#[test]
fn a_dead_follower_does_not_block_log_purging_and_catches_up_by_snapshot() {
    /// The retained log, plus the segments that are being written, preallocated or purged.
    const LIMIT: u64 = 32 << 20;
    const LOG_BYTES: u64 = LIMIT + 4 * (16 << 20);
    let limit = format!("-limit-log-bytes={LIMIT}");
    let mut cluster = Cluster::builder(3).flags([limit]).start();
    let leader = cluster.wait_leader();
    let dead = cluster.a_follower();
    cluster.node(leader).execute(r#"["CREATE TABLE t(n INTEGER PRIMARY KEY, x TEXT)"]"#);
    cluster.kill(dead);
    let others: Vec<_> = (0..3).filter(|member| *member != dead).collect();
    let (mut random, mut most) = (Random::new(1), 0);
    // Incompressible rows in a table that stays small, so that only the log grows.
    let row: String = random.bytes(1 << 19).iter().map(|byte| format!("{byte:02x}")).collect();
    for number in 0..110 {
        let replace = format!(r#"["REPLACE INTO t VALUES(1, '{number}{row}')"]"#);
        // With one follower left, a stall of that follower costs the leader its lease for a while.
        cluster.wait("nothing is written", || {
            let response = cluster.node(leader).post("/db/execute", &replace);
            (response.status == 200 && response.json()["results"][0]["rows_affected"] == 1)
                .then_some(())
        });
        most = others.iter().map(|member| log_bytes(&cluster, *member)).fold(most, u64::max);
    }
    println!("the log took {most} bytes at most");
    assert!(most > LIMIT, "the log was never full: {most} bytes");
    assert!(most <= LOG_BYTES, "a log of {most} bytes");
    cluster.launch_again(dead);
    cluster.wait_ready(dead);
    cluster.wait("no database is received", || {
        let log = cluster.node(dead).log();
        log.contains("received a snapshot").then_some(())
    });
    cluster.assert_equal_images();
}

/// The total size of a member's log files.
fn log_bytes(cluster: &Cluster, member: usize) -> u64 {
    let files = fs::read_dir(cluster.directory(member).join("raft")).unwrap();
    let files = files.flatten().filter(|file| file.file_name() != "reserve");
    // A segment may be purged while the directory is being listed.
    files.filter_map(|file| file.metadata().ok()).map(|metadata| metadata.len()).sum()
}
