//! Backpressure when a majority responds but stores nothing: latency rises first, then writes are rejected with advice,
//! and no accepted write is lost.

use std::time::Duration;

use tokio::time::Instant;

use crate::{
    EffectKnown, Error, Formation, Level, Options,
    testing::{
        scenarios::waiting::padded,
        simulator::{
            cluster::{Cluster, address, count, join},
            node::{TEST_TIMEOUT, Written, wait_ready, write},
        },
    },
};

/// The capacity of the backlog.
const BACKLOG_CAPACITY: u64 = 16 << 10;

#[tokio::test(start_paused = true)]
async fn a_lagging_majority_causes_latency_and_then_rejections() {
    const ENQUEUE_TIMEOUT: Duration = Duration::from_millis(200);
    let mut cluster = Cluster::new();
    let environment = cluster.environment("a");
    let small = |options: &mut Options| {
        options.limits.backlog_bytes_max = BACKLOG_CAPACITY;
        options.limits.enqueue_timeout = ENQUEUE_TIMEOUT;
    };
    cluster.start_with("a", &Formation::Alone, environment, small).await;
    for name in ["b", "c"] {
        cluster.start(name, &join(&["a"])).await;
    }
    for member in &cluster.members {
        wait_ready(&member.node).await;
    }
    let leader = cluster.members[0].node.clone();
    leader.execute_here(write(&["CREATE TABLE t (x, y)"])).await.unwrap();
    let hold = |held| ["b", "c"].map(|name| cluster.board.hold_entries(&address(name), held));
    let send = |key| {
        let node = leader.clone();
        tokio::spawn(async move { node.execute_here(padded(key)).await })
    };

    // Writes that fit into the backlog wait beyond the enqueue timeout, and succeed.
    hold(true);
    let waiting = send(0);
    tokio::time::sleep(ENQUEUE_TIMEOUT * 3).await;
    assert!(!waiting.is_finished(), "there is room for it");
    hold(false);
    waiting.await.unwrap().unwrap();

    hold(true);
    let sent: Vec<_> = (1..=60).map(send).collect();
    let over = |one: &tokio::task::JoinHandle<Result<Written, Error>>| one.is_finished();
    let began = Instant::now();
    while sent.iter().filter(|one| over(one)).count() < 44 {
        assert!(began.elapsed() < TEST_TIMEOUT, "the others are refused");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert!(leader.is_leader(), "the others are there");
    assert_eq!(count(&leader, Level::Weak).await, Ok(1), "reads continue");
    hold(false);
    let mut accepted = 0;
    for end in sent {
        match tokio::time::timeout(TEST_TIMEOUT, end).await.expect("it ends").unwrap() {
            Ok(_) => accepted += 1,
            Err(error) => {
                assert_eq!(error, Error::EnqueueTimeout);
                assert_eq!(error.outcome(), EffectKnown::NotDone);
                assert!(error.is_retryable() && error.retry_after().is_some());
            }
        }
    }
    assert!((8..=16).contains(&accepted), "{accepted} of about 1,000 bytes in {BACKLOG_CAPACITY}");
    for member in &cluster.members {
        assert_eq!(count(&member.node, Level::Linearizable).await, Ok(1 + accepted));
    }
    leader.execute_here(padded(99)).await.unwrap();
    cluster.close().await;
}
