//! Concurrent transactions on a simulated cluster: groups, generated IDs, fallbacks and failover.

use std::time::Duration;

use futures_util::future::join_all;
use rq_history::Origin;
use rq_sql::Value;
use tokio::time::{Instant, sleep};

use super::transactions::{BUSY, BUSY_SNAPSHOT, Client, three_nodes};
use crate::{
    ClientScope, Level, Node, SessionError,
    testing::simulator::{
        cluster::{address, count},
        node::done,
    },
};

const FOREIGN_KEY: i32 = 787;
const INSERT: &str = "INSERT INTO t DEFAULT VALUES RETURNING n";
const AUTO_TABLE: &str = "CREATE TABLE auto (n INTEGER PRIMARY KEY AUTOINCREMENT)";
const AUTO_INSERT: &str = "INSERT INTO auto DEFAULT VALUES RETURNING n";

pub(super) async fn begin(node: &Node, statements: &[&str]) -> Client {
    let mut client = Client::new(node);
    client.run(&["PRAGMA foreign_keys = ON", "BEGIN CONCURRENT"]).await;
    client.run(statements).await;
    client
}

/// Runs a statement outside a transaction, and returns its first value.
pub(super) async fn value(node: &Node, sql: &str) -> Value {
    Client::new(node).value(sql).await
}

/// Commits in order, and returns the result codes. A holder of the lock makes the commits wait.
pub(super) async fn commit_together(leader: &Node, clients: &mut [Client]) -> Vec<i32> {
    let mut holder = Client::new(leader);
    holder.run(&["BEGIN IMMEDIATE"]).await;
    let commits = join_all((0..).zip(clients).map(async |(position, client)| {
        sleep(Duration::from_millis(10 * position)).await;
        match client.try_run("COMMIT").await {
            Ok(_) => 0,
            Err(SessionError::Statement(error) | SessionError::Aborted(error)) => error.code,
            Err(error) => panic!("{error}"),
        }
    }));
    let release = async {
        sleep(Duration::from_millis(300)).await;
        holder.run(&["ROLLBACK"]).await;
    };
    tokio::join!(biased; commits, release).0
}

#[tokio::test(start_paused = true)]
async fn inserts_and_additions_share_one_entry_and_keep_their_ids() {
    let (cluster, nodes) = three_nodes(|_| {}).await;
    let leader = &nodes[0];
    let trigger = "CREATE TRIGGER noted AFTER INSERT ON t BEGIN \
                   INSERT INTO auto VALUES (NULL); INSERT INTO words VALUES ('word'); END";
    let words = "CREATE VIRTUAL TABLE words USING fts5 (text)";
    done(leader, &[AUTO_TABLE, words, trigger, "CREATE TABLE total AS SELECT 0 AS n"]).await;
    let mut clients = Vec::new();
    for (id, node) in (1..).zip(&nodes) {
        let mut client = begin(node, &["UPDATE total SET n = n + 1"]).await;
        assert_eq!(client.value(INSERT).await, Value::Integer(id));
        client.run(&[&format!("INSERT INTO other VALUES (last_insert_rowid() = {id})")]).await;
        clients.insert(0, client);
    }
    assert_eq!(value(leader, INSERT).await, Value::Integer(4));
    let scope = ClientScope::new(Some(Origin::default()));
    assert_eq!(scope.run(commit_together(leader, &mut clients)).await, [0; 3]);
    let mut writes: Vec<_> = scope.writes().iter().map(|id| (id.index, id.position)).collect();
    writes.sort_unstable();
    assert_eq!(writes, [1, 2, 3].map(|position| (writes[0].0, position)));
    let all = "SELECT concat_ws(' ', (SELECT group_concat(n) FROM t), (SELECT group_concat(n) FROM auto), \
               (SELECT sum(x) FROM other), (SELECT n FROM total), (SELECT count(*) FROM words('word')))";
    for node in &nodes {
        assert_eq!(value(node, all).await, Value::text("1,2,3,4 1,2,3,4 3 3 4"));
    }
    assert_eq!(value(leader, AUTO_INSERT).await, Value::Integer(5));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn an_ordinary_column_named_oid_does_not_abort_a_transaction_that_has_lost_the_lock() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    done(&leader, &["CREATE TABLE lines (oid, item)"]).await;
    let insert = "INSERT INTO lines (oid, item) VALUES (7, 1)";
    for (sql, code) in [
        (insert, 0),
        ("INSERT INTO other SELECT max(OID) FROM lines", 0),
        ("DELETE FROM other WHERE oid = -1", BUSY_SNAPSHOT),
        ("REPLACE INTO other (oid, x) SELECT 100, max(oid) FROM lines", BUSY_SNAPSHOT),
        ("REPLACE INTO other (oid) VALUES (100)", BUSY_SNAPSHOT),
        ("INSERT INTO lines (oid) SELECT max(oid) FROM other", BUSY_SNAPSHOT),
    ] {
        let mut client = Client::new(&leader);
        client.run(&["BEGIN", insert, sql]).await;
        done(&leader, &[insert]).await;
        assert_eq!(commit_together(&leader, &mut [client]).await, [code], "{sql}");
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_statement_can_mix_many_explicit_and_generated_ids() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    for (rows, fallbacks) in [(2000, 0), (110_000, 1)] {
        let mixed = format!(
            "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {rows}) \
             INSERT INTO t SELECT iif(i % 2, 10 * i, NULL) FROM n"
        );
        begin(&follower, &[&mixed, INSERT, "COMMIT"]).await;
        assert_eq!(count(&leader, Level::Linearizable).await, Ok(rows + 1));
        assert_eq!(follower.transaction_counters().lock_fallbacks.get(), fallbacks);
        done(&leader, &["DELETE FROM t"]).await;
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_transaction_confirms_the_leadership_once() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    for name in ["b", "c"] {
        cluster.board.set_round_trip(&address(name), Duration::from_millis(20));
    }
    for (reads, waits) in [(&[][..], true), (&["SELECT count(*) FROM other"], false)] {
        let mut client = begin(&leader, reads).await;
        let began = Instant::now();
        client.run(&[INSERT]).await;
        assert_eq!(!began.elapsed().is_zero(), waits, "in simulated time");
        client.run(&["COMMIT"]).await;
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_read_that_starts_over_returns_each_row_once() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    let long = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 5000) SELECT i FROM n";
    let mut client = begin(&leader, &["SELECT count(*) FROM other"]).await;
    assert_eq!(client.try_run(long).await.unwrap().rows.rows.len(), 5000);
    done(&leader, &[INSERT]).await;
    assert_eq!(client.value("SELECT count(*) < 5 FROM t").await, Value::Integer(1));
    client.run(&[INSERT, "COMMIT"]).await;
    assert_eq!(leader.transaction_counters().lock_fallbacks.get(), 0);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_fails_is_left_out_of_its_group() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    done(&leader, &["CREATE TABLE child (n REFERENCES t DEFERRABLE INITIALLY DEFERRED)"]).await;
    let check = "SELECT count(*) FROM t";
    let mut clients = [
        begin(&leader, &[check, "INSERT INTO t VALUES (1)"]).await,
        // Write skew: both have seen an empty table.
        begin(&leader, &["INSERT INTO other VALUES (1)", check, "INSERT INTO t VALUES (2)"]).await,
        begin(&leader, &["INSERT INTO child VALUES (9)"]).await,
        begin(&leader, &["INSERT INTO t VALUES (3)"]).await,
        begin(&leader, &["INSERT OR ROLLBACK INTO t VALUES (1)"]).await,
        begin(&leader, &["INSERT INTO t SELECT 4 + count(*) FROM other"]).await,
    ];
    let codes = commit_together(&leader, &mut clients).await;
    assert_eq!(codes, [0, BUSY_SNAPSHOT, FOREIGN_KEY, 0, BUSY_SNAPSHOT, 0]);
    clients[2].run(&["INSERT INTO t VALUES (9)", "COMMIT"]).await;
    assert_eq!(value(&leader, "SELECT group_concat(n) FROM t").await, Value::text("1,3,4,9"));
    let statistics = leader.statements();
    assert_eq!(statistics.iter().find(|counts| counts.sql == check).unwrap().conflicts, 1);
    assert_eq!(leader.transaction_counters().conflicts.get(), 2);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn an_id_that_another_write_has_used_is_a_conflict() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    done(&leader, &[AUTO_TABLE]).await;
    for (insert, other_write) in [
        (INSERT, "INSERT INTO t VALUES (1)"),
        (INSERT, "UPDATE t SET n = 2"),
        (AUTO_INSERT, "INSERT INTO auto VALUES (1); DELETE FROM auto"),
        (
            AUTO_INSERT,
            "ALTER TABLE auto RENAME TO b; INSERT INTO b VALUES (2); DELETE FROM b; \
             ALTER TABLE b RENAME TO auto",
        ),
    ] {
        let mut client = begin(&follower, &[insert]).await;
        done(&leader, &[other_write]).await;
        let error = client.try_run("COMMIT").await.unwrap_err().to_string();
        assert!(error.contains("may have used an ID"), "{other_write}: {error}");
    }
    begin(&follower, &[AUTO_INSERT, "REPLACE INTO auto VALUES (3)", "COMMIT"]).await;
    assert_eq!(value(&leader, "SELECT group_concat(n) FROM auto").await, Value::text("3"));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn ids_are_those_of_sqlite_once_no_transaction_has_reserved_any() {
    let idle = Duration::from_secs(2);
    let (cluster, [leader, follower, _]) =
        three_nodes(|options| options.transactions.idle = idle).await;
    begin(&follower, &[INSERT, "ROLLBACK"]).await;
    assert_eq!(value(&leader, INSERT).await, Value::Integer(1));
    begin(&follower, &[INSERT, "DELETE FROM t", "COMMIT"]).await;
    assert_eq!(value(&leader, INSERT).await, Value::Integer(1));
    let _abandoned = begin(&follower, &[INSERT]).await;
    sleep(idle).await;
    assert_eq!(value(&leader, INSERT).await, Value::Integer(2));
    done(&leader, &[&format!("INSERT INTO t VALUES ({})", i64::MAX - 1)]).await;
    begin(&follower, &[INSERT, INSERT, "COMMIT"]).await;
    assert_eq!(count(&leader, Level::Linearizable).await, Ok(5));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn only_a_statement_that_reserves_ids_waits_for_a_write_in_flight() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    let mut client = begin(&leader, &["INSERT INTO other VALUES (1)"]).await;
    for name in ["b", "c"] {
        cluster.board.set_round_trip(&address(name), Duration::from_millis(20));
    }
    let later = async {
        sleep(Duration::from_millis(1)).await;
        let began = Instant::now();
        client.run(&["INSERT INTO other VALUES (2)"]).await;
        assert_eq!(began.elapsed(), Duration::ZERO, "in simulated time");
        client.value(INSERT).await
    };
    let ids = tokio::join!(biased; value(&leader, INSERT), later);
    assert_eq!(ids, (Value::Integer(1), Value::Integer(2)));
    client.run(&["COMMIT"]).await;
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_locking_transaction_keeps_its_floors_and_makes_statements_wait() {
    let (cluster, [leader, follower, _]) =
        three_nodes(|options| options.transactions.lock_wait = Duration::from_millis(100)).await;
    let mut concurrent = begin(&leader, &[INSERT]).await;
    let mut locking = Client::new(&follower);
    locking.run(&["BEGIN IMMEDIATE"]).await;
    assert_eq!(locking.value(INSERT).await, Value::Integer(2));
    assert_eq!((concurrent.code(INSERT).await, concurrent.code("COMMIT").await), (BUSY, BUSY));
    concurrent.run(&["ROLLBACK"]).await;
    leader.inner().replication.consensus.barrier().await.unwrap();
    locking.run(&["COMMIT"]).await;
    assert_eq!(value(&follower, "SELECT group_concat(n) FROM t").await, Value::text("2"));
    assert_eq!(leader.transaction_counters().lock_timeouts.get(), 2);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_large_transaction_or_a_schema_change_continues_under_the_lock() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    let slow =
        "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 30000) SELECT sum(i) FROM n";
    let long = format!("SELECT 1 -- {}", "x".repeat(300_000));
    let costly = "INSERT INTO other VALUES (hex(zeroblob(5000000)))";
    let causes = [
        vec!["CREATE TABLE new (a)"],
        vec!["SELECT 1"; 100],
        vec![slow],
        vec![costly],
        vec![&long],
    ];
    for (number, statements) in (1..).zip(causes) {
        let mut client = begin(&follower, &[INSERT]).await;
        let mut other = begin(&leader, &[INSERT]).await;
        client.run(&statements).await;
        assert!(leader.transactions().transactions.iter().any(|open| open.holds_lock));
        assert_eq!(follower.transaction_counters().lock_fallbacks.get(), number);
        client.run(&[INSERT, "COMMIT"]).await;
        other.run(&["COMMIT"]).await;
    }
    assert_eq!(count(&follower, Level::Linearizable).await, Ok(15));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_group_commits_once_whenever_its_leader_is_cut_off() {
    for delay_ms in [0, 7, 14, 21, 28] {
        let (cluster, [leader, second, third]) = three_nodes(|_| {}).await;
        done(&leader, &[AUTO_TABLE, "INSERT INTO other VALUES (0)"]).await;
        let add = "UPDATE other SET x = x + 1";
        let mut clients = [begin(&second, &[add]).await, begin(&third, &[AUTO_INSERT, add]).await];
        for member in cluster.addresses() {
            cluster.board.set_round_trip(&member, Duration::from_millis(10));
        }
        let cut = async {
            sleep(Duration::from_millis(delay_ms)).await;
            cluster.board.isolate(&address("a"), &cluster.addresses(), true);
        };
        tokio::join!(biased; cut, join_all(clients.iter_mut().map(|client| client.run(&["COMMIT"]))));
        assert_eq!(value(&second, "SELECT x FROM other").await, Value::Integer(2), "{delay_ms}");
        cluster.close().await;
    }
}

#[tokio::test(start_paused = true)]
async fn upserts_of_a_new_counter_conflict_only_if_they_have_shown_an_id() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    for (id, codes, sum) in [("id", [0, 0], 2), ("id INTEGER PRIMARY KEY", [0, BUSY_SNAPSHOT], 1)] {
        done(&leader, &[&format!("DROP TABLE t; CREATE TABLE t ({id}, name UNIQUE, n)")]).await;
        let add = "INSERT INTO t (name, n) VALUES ('a', 1) ON CONFLICT DO UPDATE SET n = n + 1";
        let mut clients = [begin(&leader, &[add]).await, begin(&leader, &[add]).await];
        assert_eq!(commit_together(&leader, &mut clients).await, codes);
        assert_eq!(value(&leader, "SELECT n FROM t").await, Value::Integer(sum));
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn members_that_store_much_end_their_group() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    let large = "INSERT INTO other VALUES (hex(zeroblob(1500000)))";
    let mut clients = join_all((0..4).map(async |_| begin(&leader, &[large]).await)).await;
    let scope = ClientScope::new(Some(Origin::default()));
    assert_eq!(scope.run(commit_together(&leader, &mut clients)).await, [0; 4]);
    assert_ne!(scope.writes()[0].index, scope.writes()[3].index);
    assert_eq!(leader.transaction_counters().lock_fallbacks.get(), 0);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_statement_that_fails_halfway_leaves_no_rows() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    let mut client = begin(&leader, &[INSERT]).await;
    client.code("INSERT OR IGNORE INTO t VALUES (7), ('text')").await;
    for _ in 0..2 {
        assert_eq!(client.value("SELECT group_concat(n) FROM t").await, Value::text("1"));
        done(&leader, &["INSERT INTO other VALUES (1)"]).await;
    }
    client.run(&["COMMIT"]).await;
    assert_eq!(count(&leader, Level::Linearizable).await, Ok(1));
    cluster.close().await;
}
