//! Concurrent transactions that keep conflicting wait for each other. All times are simulated.

use std::{cell::Cell, time::Duration};

use futures_util::future::join_all;
use rq_sql::Value;
use tokio::time::{Instant, sleep};

use super::{
    concurrent::{begin, value},
    transactions::{BUSY_SNAPSHOT, Client, three_nodes},
};
use crate::{Node, SessionError, testing::simulator::node::done};

const PAUSE: Duration = Duration::from_millis(2);
const COUNTERS: &str = "CREATE TABLE counters (id INTEGER PRIMARY KEY, n, writer); \
                        INSERT INTO counters (id, n) VALUES (0, 0), (1, 0), (2, 0), (3, 0)";
const READ: &str = "SELECT n FROM counters WHERE id = 0";
const ADD: &str = "UPDATE counters SET n = n + 1 WHERE id = 0";

/// Commits a transaction within the ten attempts of the manual's loop, and returns its conflicts.
async fn with_retries(node: &Node, statements: &[&str]) -> u32 {
    'attempts: for conflicts in 0..10 {
        let mut client = begin(node, &[]).await;
        for sql in statements.iter().chain(&["COMMIT"]) {
            sleep(PAUSE).await;
            match client.try_run(sql).await {
                Ok(_) => {}
                Err(SessionError::Aborted(error)) if error.is_conflict() => continue 'attempts,
                Err(error) => panic!("{sql}: {error}"),
            }
        }
        return conflicts;
    }
    panic!("{statements:?} has exhausted its attempts");
}

/// Has 16 clients commit five transactions each, in which `#` is the client's number and `$` one
/// of four counters. Returns the number of conflicts.
async fn contend(nodes: &[Node], templates: &[&str]) -> u32 {
    let clients = nodes.iter().cycle().take(16).enumerate().map(async |(number, node)| {
        let fill = |sql: &&str| {
            sql.replace('#', &number.to_string()).replace('$', &(number % 4).to_string())
        };
        let statements: Vec<_> = templates.iter().map(fill).collect();
        let statements: Vec<_> = statements.iter().map(String::as_str).collect();
        let mut conflicts = 0;
        for _ in 0..5 {
            conflicts += with_retries(node, &statements).await;
        }
        conflicts
    });
    join_all(clients).await.into_iter().sum()
}

#[tokio::test(start_paused = true)]
async fn transactions_on_a_hot_row_stop_conflicting() {
    let (cluster, nodes) = three_nodes(|_| {}).await;
    done(&nodes[0], &[COUNTERS]).await;
    let claim = "UPDATE counters SET n = n + 1, writer = # WHERE id = 0 RETURNING n";
    for statements in [&[READ, ADD][..], &[claim]] {
        assert!(contend(&nodes, statements).await > 0);
        assert!(contend(&nodes, statements).await < 16, "{statements:?}");
    }
    assert_eq!(value(&nodes[0], READ).await, Value::Integer(4 * 80));
    assert!(nodes[0].transaction_counters().conflict_waits.get() > 0);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn only_the_same_statement_waits_and_only_for_a_bounded_time() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    done(&leader, &[COUNTERS]).await;
    let templates =
        ["SELECT n FROM counters WHERE id = $", "UPDATE counters SET n = n + 1 WHERE id = $"];
    contend(std::slice::from_ref(&follower), &templates).await;
    let waits = || leader.transaction_counters().conflict_waits.get();
    let (waits_before, began) = (waits(), Instant::now());
    let mut idle = begin(&follower, &[READ, ADD]).await;
    begin(&follower, &["SELECT n FROM counters WHERE id = 1", "COMMIT"]).await;
    begin(&follower, &["SELECT 'another kind'", READ, "COMMIT"]).await;
    assert_eq!(waits(), waits_before);
    begin(&follower, &[READ, ADD, "COMMIT"]).await;
    assert_eq!((waits(), began.elapsed().as_secs()), (waits_before + 1, 1));
    assert_eq!(idle.code("COMMIT").await, BUSY_SNAPSHOT);

    // Without further conflicts, the waiting ends.
    sleep(Duration::from_secs(60)).await;
    let _first = begin(&follower, &[READ]).await;
    let _second = begin(&follower, &[READ]).await;
    assert_eq!(waits(), waits_before + 1);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_transaction_that_always_loses_to_ordinary_writes_takes_the_lock() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    done(&leader, &[COUNTERS]).await;
    let writes = async {
        loop {
            done(&leader, &[ADD]).await;
            sleep(PAUSE / 2).await;
        }
    };
    tokio::select! {
        biased;
        conflicts = with_retries(&follower, &[READ, ADD]) => assert_eq!(conflicts, 5),
        () = writes => {}
    }
    assert_eq!(follower.transaction_counters().lock_fallbacks.get(), 1);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_statement_waits_for_the_holder_of_the_lock_but_not_for_its_queue() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    let holders = Cell::new(0);
    let locking = join_all((0..8).map(async |_| {
        let mut client = Client::new(&leader);
        client.run(&["BEGIN IMMEDIATE"]).await;
        sleep(10 * PAUSE).await;
        holders.set(holders.get() + 1);
        client.run(&["ROLLBACK"]).await;
    }));
    let concurrent = async {
        sleep(PAUSE).await;
        begin(&leader, &["INSERT INTO t DEFAULT VALUES"]).await;
        assert_eq!(holders.get(), 1);
    };
    tokio::join!(biased; locking, concurrent);
    cluster.close().await;
}

/// Reads a counter and changes its row. If `is_disturbed`, an ordinary write changes the counter in
/// between, unless the transaction keeps that write waiting. Returns whether the transaction commits.
async fn edit(node: &Node, leader: &Node, id: u32, is_disturbed: bool) -> bool {
    let mut client = begin(node, &[&format!("SELECT n FROM counters WHERE id = {id}")]).await;
    let disturbance = async {
        if is_disturbed {
            done(leader, &[&format!("UPDATE counters SET n = n + 1 WHERE id = {id}")]).await;
        }
    };
    let rest = async {
        sleep(50 * PAUSE).await;
        let update = format!("UPDATE counters SET writer = 1 WHERE id = {id}");
        client.try_run(&update).await.is_ok() && client.try_run("COMMIT").await.is_ok()
    };
    tokio::join!(biased; disturbance, rest).1
}

#[tokio::test(start_paused = true)]
async fn a_transaction_commits_whatever_others_commit_and_wherever_it_is_retried() {
    // The others edit another row, or run the very statements of the loser.
    for (stride, other_id) in [(0, 1), (1, 1), (0, 0), (1, 0)] {
        let (cluster, nodes) = three_nodes(|_| {}).await;
        let leader = &nodes[0];
        done(leader, &[COUNTERS]).await;
        let mut conflicts = 0;
        while !edit(&nodes[(1 + conflicts * stride) % 3], leader, 0, true).await {
            conflicts += 1;
            assert!(conflicts < 10, "stride {stride}, other row {other_id}");
            for node in nodes.iter().cycle().take(24) {
                assert!(edit(node, leader, other_id, false).await);
            }
        }
        assert_eq!(conflicts, 7, "stride {stride}, other row {other_id}");
        cluster.close().await;
    }
}
