//! Writes behind a long entry, and random faults on appliers of unequal speed.
//!
//! `RQ_LONG_WRITE_SCHEDULES` sets the number of random schedules, and `RQ_SEED` the first seed.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use rq_sync::lock;
use tokio::task::JoinHandle;

use super::{mounts::milliseconds, skips::in_cluster};
use crate::{
    CancelError, Error, Level, Request,
    serving::read::gather::ValueCollector,
    testing::simulator::{
        node::{reading, simulated_runtime, write},
        pace::Pace,
        schedules::{
            clients::{self, execute, route},
            script::seconds,
            story::Story,
            trace::Trace,
            watch_panics,
        },
        world::Fate,
    },
};

/// Has a row once the long write is applied.
pub(super) const FIND_LONG_WRITE: &str = "SELECT 1 FROM sqlite_schema WHERE name = 'long'";

/// The response that a client waits for.
pub(super) type PendingWrite = JoinHandle<Result<(), Error>>;

impl Story {
    /// Makes every write on these machines run until [`Self::finish_long_write`].
    pub(super) fn slow_down(&self, positions: impl IntoIterator<Item = usize>) {
        for position in positions {
            let pace = Pace { period: 1, duration: Duration::MAX };
            *lock(&self.machines[position].disks.world.pace) = Some(pace);
        }
    }

    pub(super) async fn finish_long_write(&self, positions: impl IntoIterator<Item = usize>) {
        for position in positions {
            *lock(&self.machines[position].disks.world.pace) = None;
        }
        milliseconds(100).await;
    }

    pub(super) fn send_write(&self, position: usize, statements: &[&str]) -> PendingWrite {
        let ((node, host), request) = (self.target(position), write(statements));
        tokio::spawn(async move { execute(&node, &host, request, 120_000).await.map(drop) })
    }

    /// Sends a write that no machine finishes. Also returns the index of its entry.
    pub(super) async fn begin_long_write(&self, position: usize) -> (u64, PendingWrite) {
        self.slow_down(0..self.machines.len());
        let response = self.send_write(position, &["CREATE TABLE long (x)"]);
        milliseconds(300).await;
        (self.running_index(position), response)
    }

    pub(super) fn running_index(&self, position: usize) -> u64 {
        let progress = &self.life(position).node.inner().state.progress;
        progress.entry_running_for(Duration::ZERO).expect("an entry runs").0.index
    }

    /// Whether a read sees the long write; `None` if the read fails or waits for a second.
    pub(super) async fn sees_long_write(&self, position: usize, level: Level) -> Option<bool> {
        let (read, route) = (reading(FIND_LONG_WRITE, level), route(5_000));
        let read = Request { linearizable_timeout: route.timeout, ..read };
        let response = self.life(position).node.query(read, ValueCollector::default(), &route);
        let (rows, _) = tokio::time::timeout(Duration::from_secs(1), response).await.ok()?.ok()?;
        Some(!rows.values.is_empty())
    }
}

#[test]
fn a_write_that_gives_up_behind_a_long_one_is_not_done() {
    in_cluster(3, &async |story| {
        story.air.set_round_trip(Duration::from_millis(40));
        let (index, long) = story.begin_long_write(0).await;
        let direct = story.send_write(0, &["CREATE TABLE direct (x)"]);
        for sql in ["CREATE TABLE forwarded (x)", "VACUUM", "ANALYZE"] {
            let error = story.ask(1, sql).await.unwrap_err();
            assert!(error.is_retryable(), "{error}");
            assert!(error.to_string().contains(&format!("log entry {index}")), "{error}");
        }
        seconds(30).await;
        assert_eq!(story.life(0).node.status().raft.last_log_index, index);
        story.finish_long_write(0..3).await;
        assert_eq!([long.await.unwrap(), direct.await.unwrap()], [Ok(()), Ok(())]);
        assert_eq!(story.life(0).node.status().raft.last_log_index, index + 1);
    });
}

#[test]
fn a_held_write_moves_to_the_next_leader() {
    in_cluster(3, &async |story| {
        let (_, long) = story.begin_long_write(1).await;
        let held = story.send_write(0, &["CREATE TABLE held (x)"]);
        milliseconds(100).await;
        story.life(0).node.step_down(Some("c"), &route(5_000)).await.unwrap();
        seconds(2).await;
        story.finish_long_write(0..3).await;
        assert_eq!([long.await.unwrap(), held.await.unwrap()], [Ok(()), Ok(())]);
    });
}

/// What the random schedules have exercised.
#[derive(Debug, Default)]
struct Coverage {
    passing_reads: AtomicU64,
    cancels: AtomicU64,
    late_cancels: AtomicU64,
}

/// The story checks that no read is stale, that no entry is both applied and skipped, and that every
/// write had the outcome that its client was told.
#[test]
fn tier2_reads_and_cancels_survive_random_faults_on_unequal_appliers() {
    let number = |name, default| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let first_seed: u64 = number("RQ_SEED", 1);
    let schedules = number("RQ_LONG_WRITE_SCHEDULES", 8);
    let coverage = Arc::new(Coverage::default());
    for seed in first_seed..first_seed + schedules {
        eprintln!("RQ_SEED={seed}");
        watch_panics();
        simulated_runtime().block_on(Box::pin(run_schedule(seed, &coverage)));
    }
    eprintln!("{coverage:?}");
    for count in [&coverage.passing_reads, &coverage.cancels, &coverage.late_cancels] {
        assert!(schedules < 8 || count.load(Ordering::Relaxed) > 0, "{coverage:?}");
    }
}

async fn run_schedule(seed: u64, coverage: &Arc<Coverage>) {
    let mut story = Story::new(seed, Trace::default());
    story.air.set_round_trip(Duration::from_millis([0, 10, 40][story.index_below(3)]));
    story.found([1, 3, 3, 3, 4][story.index_below(5)], false).await;
    story.begin_clients();
    for _ in 0..12 {
        for machine in &story.machines {
            let duration = Duration::from_millis(100 + story.below(300 << story.below(4)));
            *lock(&machine.disks.world.pace) = Some(Pace { period: 4, duration });
        }
        for _ in 0..=story.below(30) {
            milliseconds(story.below(100)).await;
            read_or_cancel(&mut story, coverage);
        }
        let position = story.index_below(story.machines.len());
        match story.below(8) {
            0 | 1 if story.machines[position].life.is_some() => {
                story.crash(position, Fate::PowerCut).await;
                story.start_all().await;
            }
            2 => story.join().await,
            3 => story.isolate_leader(),
            4 => Box::pin(story.step()).await,
            _ => story.air.heal(),
        }
        story.start_maintenance().await;
    }
    story.finish_long_write(0..story.machines.len()).await;
    story.heal().await;
    story.settle().await;
}

/// Starts a linearizable read or a cancel on a random node.
fn read_or_cancel(story: &mut Story, coverage: &Arc<Coverage>) {
    let position = story.index_below(story.machines.len());
    if story.machines[position].running().is_none() {
        return;
    }
    let (node, host) = story.target(position);
    let (ledger, trace) = (Arc::clone(&story.ledger), story.trace.clone());
    let (coverage, history) = (Arc::clone(coverage), story.history.clone());
    let running = node.inner().state.progress.entry_running_for(Duration::ZERO);
    let index = running.map(|(entry, _)| entry.index);
    let cancels = story.below(6) == 0;
    story.clients.push(tokio::spawn(async move {
        let Some(index) = index.filter(|_| cancels) else {
            let rows = clients::read(&ledger, &trace, &node, &host, Level::Linearizable).await;
            if rows.is_some() && Some(node.inner().state.progress.applied().index) < index {
                coverage.passing_reads.fetch_add(1, Ordering::Relaxed);
            }
            return;
        };
        match host.run(node.cancel_write(index, None)).await {
            Some(Ok(())) => {
                history.expect_outcome(index, true);
                coverage.cancels.fetch_add(1, Ordering::Relaxed);
            }
            Some(Err(CancelError::TooLate(_))) => {
                history.expect_outcome(index, false);
                coverage.late_cancels.fetch_add(1, Ordering::Relaxed);
            }
            _ => {}
        }
    }));
}
