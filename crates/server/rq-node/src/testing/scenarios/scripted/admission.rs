//! Overload in the simulated cluster: which requests wait at the gates, and in which order they go.
//!
//! The time is simulated, so durations are exact and the tests may assert them.

use std::time::Duration;

use futures_util::future::join_all;
use rq_sql::{Statement, Value};
use rq_sync::lock;
use tokio::time::{Instant, timeout};

use super::{long_writes::PendingWrite, mounts::milliseconds, skips::in_cluster};
use crate::{
    Caller, Error, Level, Session, SessionState,
    testing::simulator::{
        node::{COSTLY, values},
        pace::Pace,
        schedules::{appends::caller, story::Story},
    },
};

pub(super) const LEADER: usize = 0;
pub(super) const FOLLOWER: usize = 1;

/// Adds a row to `done`, whose rowids show the order of the writes.
pub(super) fn cheap_write(number: i64) -> String {
    format!("INSERT INTO done VALUES ({number})")
}

pub(super) fn costly_write(number: i64) -> String {
    format!("INSERT INTO done SELECT {number} AS costly")
}

/// Runs a scenario in a cluster of three, in which all nodes know the costs of those writes.
pub(super) fn with_known_costs(scenario: &impl AsyncFn(&mut Story)) {
    in_cluster(3, &async |story| {
        story.ask(LEADER, "CREATE TABLE done (number)").await.unwrap();
        for position in 0..3 {
            story.ask(position, &cheap_write(0)).await.unwrap();
            story.ask(position, &costly_write(0)).await.unwrap();
        }
        story.ask(LEADER, "DELETE FROM done").await.unwrap();
        scenario(story).await;
        story.finish_long_write(0..3).await;
    });
}

impl Story {
    /// Makes every entry take as long as one costly statement.
    pub(super) fn make_entries_costly(&self) {
        for machine in &self.machines {
            *lock(&machine.disks.world.pace) = Some(Pace { period: 1, duration: COSTLY });
        }
    }

    /// The numbers of the committed writes, in their order.
    pub(super) async fn order_of_writes(&self) -> Vec<i64> {
        let read = "SELECT number FROM done ORDER BY rowid";
        let rows = values(&self.life(LEADER).node, read, Level::Strong).await.unwrap();
        let number = |value| match value {
            Value::Integer(number) => number,
            other => panic!("{other:?} is not a number"),
        };
        rows.into_iter().map(number).collect()
    }

    /// The number of requests that wait at a node's gates of this kind.
    pub(super) fn waiting_at(&self, position: usize, kind: &str) -> usize {
        let gates = self.life(position).node.admission_status();
        gates.iter().find(|(name, _)| *name == kind).expect("the kind exists").1.waiting
    }

    /// Begins a transaction that holds the write lock.
    pub(super) async fn hold_write_lock(&self, position: usize) -> Session {
        let mut session = Session::new(self.life(position).node.clone(), SessionState::default());
        session.execute(Statement::new("BEGIN IMMEDIATE"), &caller()).await.unwrap();
        session
    }

    /// Sends these costly writes to the leader, one every millisecond.
    async fn send_costly_writes(&self, numbers: impl Iterator<Item = i64>) -> Vec<PendingWrite> {
        let mut writes = Vec::new();
        for number in numbers {
            writes.push(self.send_write(LEADER, &[&costly_write(number)]));
            milliseconds(1).await;
        }
        writes
    }
}

pub(super) async fn all_succeed(writes: Vec<PendingWrite>) {
    for write in writes {
        write.await.unwrap().unwrap();
    }
}

#[test]
fn costly_writes_wait_in_order_and_a_cheap_one_passes_them() {
    with_known_costs(&async |story| {
        story.make_entries_costly();
        let writes = story.send_costly_writes(1..=20).await;
        assert_eq!(story.waiting_at(LEADER, "write"), 17, "three fill the budget");

        story.ask(FOLLOWER, &cheap_write(100)).await.unwrap();
        all_succeed(writes).await;
        let expected: Vec<_> = (1..=3).chain([100]).chain(4..=20).collect();
        assert_eq!(story.order_of_writes().await, expected);
    });
}

#[test]
fn an_abandoned_write_is_dropped_and_then_the_newest_goes_first() {
    with_known_costs(&async |story| {
        story.slow_down(0..3);
        let mut writes = story.send_costly_writes(1..=4).await;
        milliseconds(1000).await;
        writes.extend(story.send_costly_writes(5..=7).await);
        writes.remove(3).abort();
        milliseconds(1).await;

        story.finish_long_write(0..3).await;
        all_succeed(writes).await;
        assert_eq!(story.order_of_writes().await, [1, 2, 3, 7, 6, 5]);
    });
}

#[test]
fn a_follower_holds_costly_writes_back_and_forwards_a_cheap_one() {
    with_known_costs(&async |story| {
        story.slow_down(0..3);
        let send = |number| story.send_write(FOLLOWER, &[&costly_write(number)]);
        let mut writes: Vec<_> = (1..=170).map(send).collect();
        milliseconds(100).await;
        assert_eq!(story.waiting_at(FOLLOWER, "forwarded"), 10);

        let on_leader = story.waiting_at(LEADER, "write");
        writes.push(story.send_write(FOLLOWER, &[&cheap_write(200)]));
        milliseconds(100).await;
        assert_eq!(story.waiting_at(LEADER, "write"), on_leader + 1);

        story.finish_long_write(0..3).await;
        all_succeed(writes).await;
        assert_eq!(story.order_of_writes().await.len(), 171);
    });
}

#[test]
fn costly_reads_wait_for_a_core_also_in_transactions_and_cheap_ones_do_not() {
    const READ: &str = "SELECT count(*) AS costly FROM done";

    with_known_costs(&async |story| {
        let node = &story.life(LEADER).node;
        values(node, READ, Level::None).await.unwrap();
        let plain = async |_| drop(values(node, READ, Level::None).await.unwrap());
        let in_transaction = async |_| {
            let mut session = Session::new(node.clone(), SessionState::default());
            for sql in ["BEGIN", READ, "COMMIT"] {
                session.execute(Statement::new(sql), &caller()).await.unwrap();
            }
        };
        let bystander = async {
            milliseconds(30).await;
            assert_eq!(story.waiting_at(LEADER, "read"), 16, "each of two cores runs two");
            let cheap = values(node, "SELECT count(*) FROM done", Level::None);
            timeout(Duration::from_millis(1), cheap).await.unwrap().unwrap();
        };

        let began = Instant::now();
        tokio::join!(
            biased;
            join_all((0..10).map(plain)),
            join_all((0..10).map(in_transaction)),
            bystander
        );
        assert!(began.elapsed() >= 5 * COSTLY, "{:?}", began.elapsed());
    });
}

/// A connection to the leader carries 256 calls, which the simulated network does not enforce.
#[test]
fn the_holder_of_the_lock_passes_a_full_queue_of_forwarded_writes() {
    with_known_costs(&async |story| {
        let mut holder = story.hold_write_lock(FOLLOWER).await;
        let send = |number| story.send_write(FOLLOWER, &[&cheap_write(number)]);
        let writes: Vec<_> = (1..=240 + 1536).map(send).collect();
        milliseconds(100).await;

        // The waiting room is full too.
        let leader = story.life(LEADER).node.inner();
        assert_eq!(leader.serving.transactions.lock.status().writes, 240);
        assert_eq!(story.life(FOLLOWER).node.waiting_requests(), 1536);
        assert_eq!(story.ask(FOLLOWER, &cheap_write(-1)).await, Err(Error::Overloaded));

        let began = Instant::now();
        values(&story.life(FOLLOWER).node, "SELECT * FROM done", Level::Linearizable)
            .await
            .unwrap();
        holder.execute(Statement::new(cheap_write(0)), &caller()).await.unwrap();
        holder.execute(Statement::new("COMMIT"), &caller()).await.unwrap();
        assert!(began.elapsed() < Duration::from_millis(100), "{:?}", began.elapsed());

        all_succeed(writes).await;
        let order = story.order_of_writes().await;
        assert_eq!((order[0], order.len()), (0, 1 + 240 + 1536));
    });
}

/// After other writes, a COMMIT takes two calls, and holds the lock between them.
#[test]
fn a_commit_that_must_be_repeated_passes_the_writes_that_wait_for_its_lock() {
    with_known_costs(&async |story| {
        let patient = Caller { releases_lock: true, ..caller() };
        let mut session = Session::new(story.life(FOLLOWER).node.clone(), SessionState::default());
        for sql in ["BEGIN", &cheap_write(0)] {
            session.execute(Statement::new(sql), &patient).await.unwrap();
        }
        let mut holder = story.hold_write_lock(LEADER).await;

        let commit = async {
            session.execute(Statement::new("COMMIT"), &patient).await.unwrap();
            Instant::now()
        };
        let flood = async {
            milliseconds(50).await;
            let send = |number| story.send_write(FOLLOWER, &[&cheap_write(number)]);
            let writes: Vec<_> = (1..=600).map(send).collect();
            milliseconds(50).await;
            holder.execute(Statement::new("ROLLBACK"), &caller()).await.unwrap();
            (writes, Instant::now())
        };
        let (committed, (writes, released)) = tokio::join!(biased; commit, flood);
        assert!(committed - released < Duration::from_millis(500), "{:?}", committed - released);
        all_succeed(writes).await;
    });
}
