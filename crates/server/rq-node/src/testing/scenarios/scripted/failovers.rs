//! Writes whose leader fails or whose response is lost: each gets its real result, and is committed once.
//!
//! The time is simulated, so durations are exact and the tests may assert them.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use rq_sql::{Outcome, Value};
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep},
};

use crate::{
    Error, Level, Options, Request,
    testing::simulator::{
        node::{Written, mixed, values, write},
        schedules::{
            clients::{execute, route},
            machine::Life,
            script::{of_three_with, seconds},
            story::Story,
        },
    },
};

/// The default timeout of the HTTP API, in milliseconds.
const TIMEOUT_MS: u64 = 30_000;

/// Keeps the whole log, so that no node skips entries unless a test makes it.
pub(super) fn keep_log(options: &mut Options) {
    options.snapshots.entries = 1 << 40;
}

/// Runs a scenario with the table `once`, and passes it the position of the leader.
fn with_table(scenario: &impl AsyncFn(&mut Story, usize)) {
    of_three_with(keep_log, &async |story| {
        story.create_table().await;
        let leader = story.leader().expect("a cluster that takes writes has a leader");
        scenario(story, leader).await;
    });
}

/// A write that returns a value which no other execution would return.
fn insert() -> Request {
    write(&["INSERT INTO once VALUES (random()) RETURNING n"])
}

/// The value that [`insert`] has inserted.
fn inserted(written: &Written) -> i64 {
    match &written.results[0].outcome {
        Outcome::Rows(rows) if let Value::Integer(value) = rows.rows[0][0] => value,
        other => panic!("{other:?}"),
    }
}

/// Clients that write until they are stopped, and accept no error.
pub(super) struct Writers {
    stop: Arc<AtomicBool>,
    tasks: Vec<JoinHandle<(Vec<i64>, Duration)>>,
}

impl Writers {
    /// Returns the inserted values, and the longest time that a write took.
    pub(super) async fn finish(self) -> (Vec<i64>, Duration) {
        self.stop.store(true, Ordering::Relaxed);
        let ends: Vec<_> = join_all(self.tasks).await.into_iter().map(Result::unwrap).collect();
        let longest = ends.iter().map(|(_, longest)| *longest).max().unwrap();
        (ends.into_iter().flat_map(|(values, _)| values).collect(), longest)
    }
}

impl Story {
    pub(super) async fn create_table(&self) {
        self.ask(0, "CREATE TABLE once (n)").await.unwrap();
    }

    /// Starts one client for each position, which pauses for `pause_ms` after each write.
    pub(super) fn start_writers(&self, positions: &[usize], pause_ms: u64) -> Writers {
        let stop = Arc::new(AtomicBool::new(false));
        let tasks = positions.iter().zip(0_u64..).map(|(position, number)| {
            let Life { node, host, .. } = self.life(*position);
            let (node, host, stop) = (node.clone(), Arc::clone(host), Arc::clone(&stop));
            tokio::spawn(async move {
                let (mut values, mut longest) = (Vec::new(), Duration::ZERO);
                while !stop.load(Ordering::Relaxed) {
                    let request = if number % 4 < 2 { insert() } else { mixed(insert()) };
                    let began = Instant::now();
                    values
                        .push(inserted(&execute(&node, &host, request, TIMEOUT_MS).await.unwrap()));
                    longest = longest.max(began.elapsed());
                    sleep(Duration::from_millis(pause_ms + number)).await;
                }
                (values, longest)
            })
        });
        Writers { tasks: tasks.collect(), stop }
    }

    async fn insert(&self, position: usize) -> Result<i64, Error> {
        let Life { node, host, .. } = self.life(position);
        execute(node, host, insert(), TIMEOUT_MS).await.map(|written| inserted(&written))
    }

    async fn rows(&self) -> Vec<Value> {
        let node = &self.life(self.leader().expect("there is a leader")).node;
        values(node, "SELECT n FROM once ORDER BY n", Level::Strong).await.unwrap()
    }

    /// Asserts that the table holds exactly the values that clients were told.
    pub(super) async fn assert_rows(&self, mut expected: Vec<i64>) {
        expected.sort_unstable();
        assert_eq!(self.rows().await, expected.into_iter().map(Value::Integer).collect::<Vec<_>>());
    }

    /// How many writes a node has found in the log, and how many it has sent again.
    fn recovered_and_retried(&self, position: usize) -> (i64, i64) {
        let metrics = &self.life(position).node.inner().base.metrics;
        (metrics.writes_recovered.get(), metrics.writes_retried.get())
    }

    /// Drops everything that one node sends to another, responses included.
    fn mute(&self, from: usize, to: usize) {
        self.air.cut(&self.machines[from].address(), &self.machines[to].address());
    }
}

#[test]
fn a_write_whose_connection_breaks_is_committed_once_whenever_it_arrives() {
    with_table(&async |story, leader| {
        let (follower, mut told) = ((leader + 1) % 3, Vec::new());
        // Before, together with and after its revocation.
        for delay_ms in (0..16).chain([100, 3000]) {
            story.air.break_next_write(Duration::from_millis(delay_ms));
            told.push(story.insert(follower).await.unwrap());
        }
        seconds(5).await;
        story.assert_rows(told).await;
        let (recovered, retried) = story.recovered_and_retried(follower);
        assert!(recovered > 0 && retried > 0 && recovered + retried == 18, "{recovered} {retried}");
    });
}

#[test]
fn a_write_that_reaches_its_leader_in_a_later_term_is_rejected() {
    with_table(&async |story, leader| {
        let follower = (leader + 1) % 3;
        story.air.break_next_write(Duration::from_secs(10));
        let elect_twice = async {
            sleep(Duration::from_millis(1)).await;
            // The write is not revoked: only its term keeps it out of the log.
            story.mute(follower, leader);
            story.lead((leader + 2) % 3).await;
        };
        let (told, ()) = tokio::join!(biased; story.insert(follower), elect_twice);
        story.air.heal();
        story.lead(leader).await;
        seconds(15).await;
        story.assert_rows(vec![told.unwrap()]).await;
        assert_eq!(story.recovered_and_retried(follower), (0, 1));
    });
}

#[test]
fn clients_of_the_followers_see_no_error_when_the_leader_is_killed() {
    with_table(&async |story, _| {
        let (mut told, mut resolved) = (Vec::new(), 0);
        for round in 0..3 {
            let leader = story.leader().expect("there is a leader");
            let followers = [(leader + 1) % 3, (leader + 2) % 3];
            let writers = story.start_writers(&followers.repeat(4), 10);
            sleep(Duration::from_millis(50 + round)).await;
            story.stop(leader, false).await;
            let (values, longest) = writers.finish().await;
            eprintln!("the longest write took {longest:?}");
            assert!(longest < Duration::from_millis(500), "{longest:?}");
            told.extend(values);
            let counts = followers.map(|follower| story.recovered_and_retried(follower));
            resolved += counts.iter().map(|(recovered, retried)| recovered + retried).sum::<i64>();
            story.start_only(leader).await;
            story.whole().await;
        }
        assert!(resolved > 0, "writes were in flight");
        story.assert_rows(told).await;
    });
}

#[test]
fn clients_of_a_deposed_leader_get_their_results_when_it_is_reconnected() {
    with_table(&async |story, leader| {
        let writers = story.start_writers(&[leader; 4], 10);
        sleep(Duration::from_millis(50)).await;
        story.cut_off(leader);
        sleep(Duration::from_millis(2500)).await;
        story.air.heal();
        let (told, _) = writers.finish().await;
        assert_ne!(story.leader(), Some(leader));
        assert_ne!(story.recovered_and_retried(leader), (0, 0));
        story.assert_rows(told).await;
    });
}

#[test]
fn a_lagging_follower_responds_when_it_has_caught_up() {
    with_table(&async |story, leader| {
        let follower = (leader + 1) % 3;
        story.mute(leader, follower);
        let heal = async {
            seconds(5).await;
            assert_eq!(story.rows().await.len(), 1, "the others have committed it");
            story.air.heal();
        };
        let (told, ()) = tokio::join!(biased; story.insert(follower), heal);
        story.assert_rows(vec![told.unwrap()]).await;
        assert_eq!(story.recovered_and_retried(follower), (1, 0));
    });
}

#[test]
fn the_outcome_stays_unknown_if_the_follower_skips_the_entry() {
    with_table(&async |story, leader| {
        let follower = (leader + 1) % 3;
        story.mute(leader, follower);
        let purge = async {
            seconds(1).await;
            story.life(leader).node.snapshot(Some(0)).await.unwrap();
            seconds(10).await;
            story.air.heal();
        };
        let (told, ()) = tokio::join!(biased; story.insert(follower), purge);
        assert!(matches!(told, Err(Error::OutcomeUnknown(_))), "{told:?}");
        assert_eq!(story.life(follower).node.inner().base.metrics.restores.get(), 1);
        assert_eq!(story.rows().await.len(), 1);
    });
}

#[test]
fn the_outcome_stays_unknown_at_the_timeout_without_a_quorum() {
    with_table(&async |story, leader| {
        story.cut_off(leader);
        let (Life { node, host, .. }, began) = (story.life(leader), Instant::now());
        let told = host.run(node.execute(insert(), &route(5_000))).await.unwrap();
        assert!(matches!(told, Err(Error::OutcomeUnknown(_))), "{told:?}");
        assert_eq!(began.elapsed().as_secs(), 5);
    });
}

#[test]
fn a_leader_that_is_paused_briefly_or_only_refuses_connections_is_not_replaced() {
    with_table(&async |story, leader| {
        let Life { node, host, .. } = story.life(leader);
        let term = node.inner().replication.consensus.term();
        host.pause.set(true);
        sleep(Duration::from_millis(650)).await;
        host.pause.set(false);
        seconds(3).await;
        story.air.refuse(&story.machines[leader].address());
        seconds(3).await;
        // One follower that misses the heartbeats is not a majority.
        story.mute(leader, (leader + 1) % 3);
        seconds(3).await;
        assert_eq!(
            (story.leader(), node.inner().replication.consensus.term()),
            (Some(leader), term)
        );
    });
}

#[test]
fn a_running_leader_that_was_replaced_early_serves_no_weak_read() {
    with_table(&async |story, leader| {
        let followers = [(leader + 1) % 3, (leader + 2) % 3];
        seconds(1).await;
        story.air.refuse(&story.machines[leader].address());
        for follower in followers {
            story.mute(leader, follower);
        }
        story.insert(followers[0]).await.unwrap();
        let old = &story.life(leader).node;
        assert!(old.is_leader(), "its lease has not expired");
        let read = values(old, "SELECT n FROM once", Level::Weak).await;
        assert_eq!(read, Err(Error::LeaderNotFound));
    });
}
