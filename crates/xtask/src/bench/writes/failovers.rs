//! What clients of the followers see when the leader is killed.

use std::{
    path::PathBuf,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use rq_tests::{
    Request,
    cluster::{Caller, Cluster, RequestOutcome},
};

use super::{
    super::{
        Bench,
        throughput::{EXECUTE, INSERT},
    },
    Setup,
};
use crate::output;

/// How many clients write, and how often the leader is killed.
pub(super) const CLIENTS: usize = 8;
pub(super) const KILLS: usize = 3;

/// How long clients write before and after a kill.
const LOAD_TIME: Duration = Duration::from_millis(500);
/// How long a client waits for a response, and for its next successful write.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How long a client waits after an error.
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(5);

/// How a leader fails.
#[derive(Clone, Copy, Debug)]
pub(super) enum Loss {
    /// The process exits, so its port refuses connections.
    Killed,
    /// The process stops responding.
    Vanished,
}

/// What clients saw.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Outage {
    acknowledged: u64,
    pub(super) errors: u64,
    /// The longest time that a client had no successful write.
    pub(super) pause: Duration,
}

impl Outage {
    fn add(self, other: Self) -> Self {
        Self {
            acknowledged: self.acknowledged + other.acknowledged,
            errors: self.errors + other.errors,
            pause: self.pause.max(other.pause),
        }
    }
}

/// Kills the leader of each program's cluster [`KILLS`] times.
pub(super) fn measure(bench: &mut Bench, programs: &[PathBuf]) -> Vec<Outage> {
    let outages = programs.iter().enumerate().map(|(number, program)| {
        output::note(&format!("failovers of {}", program.display()));
        let mut cluster =
            Setup::THREE_NODES.start(bench, program.clone(), &format!("kills{number}"));
        let outage = (0..KILLS)
            .map(|_| lose_leader(&mut cluster, Loss::Killed))
            .fold(Outage::default(), Outage::add);
        let stored = cluster.node(cluster.wait_leader()).value("SELECT count(*) FROM foo");
        let Outage { acknowledged, errors, .. } = outage;
        if !stored
            .as_u64()
            .is_some_and(|rows| (acknowledged..=acknowledged + errors).contains(&rows))
        {
            let program = program.display();
            bench.warnings.push(format!(
                "{program} has {stored} rows after {acknowledged} inserts and {errors} errors"
            ));
        }
        outage
    });
    outages.collect()
}

/// Ends the leader under load, and then starts it again.
pub(super) fn lose_leader(cluster: &mut Cluster, loss: Loss) -> Outage {
    let leader = cluster.wait_leader();
    let mut followers = cluster.http_addrs();
    followers.remove(leader);
    let is_over = AtomicBool::new(false);
    let outage = thread::scope(|scope| {
        let start = |first| {
            let (caller, is_over) = (Caller::new(followers.clone(), first, TIMEOUT), &is_over);
            scope.spawn(move || write(caller, is_over))
        };
        let clients: Vec<_> = (0..CLIENTS).map(start).collect();
        thread::sleep(LOAD_TIME);
        match loss {
            Loss::Killed => cluster.kill(leader),
            Loss::Vanished => cluster.pause(leader),
        }
        thread::sleep(LOAD_TIME);
        is_over.store(true, Ordering::Relaxed);
        let seen =
            clients.into_iter().map(|client| client.join().expect("a client does not panic"));
        seen.fold(Outage::default(), Outage::add)
    });
    match loss {
        Loss::Killed => cluster.launch_again(leader),
        Loss::Vanished => cluster.resume(leader),
    }
    cluster.wait_ready(leader);
    outage
}

/// Writes until a write succeeds after `is_over` was set.
fn write(mut caller: Caller, is_over: &AtomicBool) -> Outage {
    let insert = Request::post(EXECUTE, INSERT);
    let (mut seen, mut last_success) = (Outage::default(), Instant::now());
    while last_success.elapsed() < TIMEOUT {
        let outcome = caller.call(&insert);
        seen.pause = seen.pause.max(last_success.elapsed());
        // rqlite reports some errors with status 200.
        if matches!(outcome, RequestOutcome::Done(response) if !response.text().contains("\"error\""))
        {
            seen.acknowledged += 1;
            last_success = Instant::now();
            if is_over.load(Ordering::Relaxed) {
                break;
            }
        } else {
            seen.errors += 1;
            thread::sleep(PAUSE_AFTER_ERROR);
        }
    }
    seen
}
