//! Writes that wait on a leader that is partitioned from all other nodes.

use std::{collections::BTreeSet, time::Duration};

use futures_util::future::join_all;
use rq_sql::{Rights, Value};

use crate::{
    Environment, Error, Formation, Level, Node, Request,
    serving::read::gather::ValueCollector,
    testing::simulator::{
        cluster::{Cluster, address, insert, join},
        node::{TEST_TIMEOUT, simulated, wait_ready, with_parameters, write},
    },
};

fn row(n: i64) -> Request {
    let statements = vec![with_parameters("INSERT INTO t (n) VALUES (?)", vec![Value::Integer(n)])];
    Request::execute(statements, Rights::Unrestricted)
}

async fn rows(node: &Node) -> BTreeSet<i64> {
    let statements = vec![rq_sql::Statement::new("SELECT n FROM t")];
    let read = Request {
        statements,
        level: Level::None,
        ..Request::query(Vec::new(), Level::default(), Rights::Unrestricted)
    };
    let (found, _) = node.query_here(read, ValueCollector::default()).await.unwrap();
    let number = |value| if let Value::Integer(n) = value { n } else { panic!("{value:?}") };
    found.values.into_iter().map(number).collect()
}

/// The clock is simulated, so commits take no time, and only one entry is in flight.
#[tokio::test(start_paused = true)]
async fn every_write_returns_and_only_those_in_flight_may_commit_later() {
    let mut cluster = Cluster::new();
    for (name, seed) in [("a", 1), ("b", 2), ("c", 3)] {
        let formation = if name == "a" { Formation::Alone } else { join(&["a"]) };
        let environment =
            Environment { network: cluster.board.line(&address(name)), ..simulated(seed) };
        cluster.start_on(name, &formation, environment).await;
    }
    for member in &cluster.members {
        wait_ready(&member.node).await;
    }
    let leader = cluster.leader().await.node.clone();
    leader.execute_here(write(&["CREATE TABLE t (n INTEGER PRIMARY KEY)"])).await.unwrap();
    insert(&leader, 0).await.unwrap();
    // All nodes are isolated, so no other leader is elected, and the entry in flight is eventually committed.
    for member in &cluster.members {
        cluster.board.isolate(&address(&member.name), &cluster.addresses(), true);
    }
    let send = |n| {
        let leader = leader.clone();
        tokio::spawn(async move { leader.execute_here(row(n)).await })
    };
    let mark = || leader.inner().serving.writes.batcher.change_mark();
    let (before, first) = (mark(), send(1));
    crate::testing::scenarios::cluster::disks::until("it is proposed", || mark() != before).await;
    let hasty = Request { timeout: Some(Duration::from_millis(20)), ..row(2) };
    let end = leader.execute_here(hasty).await.err();
    assert_eq!(end, Some(Error::DeadlineExceeded));
    let gone = send(3);
    tokio::time::sleep(Duration::from_millis(20)).await;
    gone.abort();
    let behind: Vec<_> = (4..20).map(send).collect();
    let ends = tokio::time::timeout(TEST_TIMEOUT, async { (first.await, join_all(behind).await) });
    let (first, behind) = ends.await.expect("everybody is told");
    assert!(matches!(first.unwrap(), Err(Error::OutcomeUnknown(_))), "it was proposed");
    for end in behind {
        assert_eq!(end.unwrap().err(), Some(Error::LeaderNotFound), "it was not");
    }
    for member in &cluster.members {
        cluster.board.isolate(&address(&member.name), &cluster.addresses(), false);
    }
    for member in &cluster.members {
        wait_ready(&member.node).await;
    }
    let again = cluster.leader().await.node.clone();
    while again.execute_here(row(100)).await.is_err() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let mut found = rows(&again).await;
    // No other node has received this entry.
    found.remove(&1);
    assert_eq!(found, BTreeSet::from([0, 100]));
    cluster.close().await;
}
