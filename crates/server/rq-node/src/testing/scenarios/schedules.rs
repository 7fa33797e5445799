//! Random schedules of faults in the simulated cluster.
//!
//! `RQ_SCHEDULES` sets the number of schedules, and `RQ_SEED` the seed of the first. A failing schedule prints its seed
//! and the injected faults.

use std::{num::NonZero, ops::Range, thread, time::Duration};

use rq_transport::Lane;

use crate::testing::simulator::schedules::{
    network::Leg,
    run,
    script::{of_three, seconds},
    story::Tally,
    trace::Trace,
};

/// The default number of schedules. `cargo xtask e2e` runs more.
const SCHEDULES: u64 = 2;
/// The number of schedules from which every kind of event must have occurred.
const FULL_COVERAGE_SCHEDULES: u64 = 100;

#[test]
fn clusters_survive_random_faults() {
    let number = |name: &str| {
        let text = std::env::var(name).ok()?;
        Some(text.parse::<u64>().unwrap_or_else(|_| panic!("{name} is not a number: {text}")))
    };
    let schedules = number("RQ_SCHEDULES").unwrap_or(SCHEDULES);
    let first = number("RQ_SEED").unwrap_or(1);
    if let Ok(told) = std::env::var("RQ_LOG") {
        let level = if told == "debug" { tracing::Level::DEBUG } else { tracing::Level::INFO };
        drop(tracing_subscriber::fmt().with_max_level(level).try_init());
    }
    let mut tally = Tally::default();
    for batch in 0..schedules.div_ceil(FULL_COVERAGE_SCHEDULES) {
        let start = first + batch * FULL_COVERAGE_SCHEDULES;
        let end = (first + schedules).min(start + FULL_COVERAGE_SCHEDULES);
        run_on_all_cores(&(start..end)).iter().for_each(|events| tally.add(events));
        eprintln!("seeds {first} to {}: {tally:?}", end - 1);
    }
    if schedules >= FULL_COVERAGE_SCHEDULES {
        tally.check();
    }
}

/// Each schedule has a runtime and a clock of its own, so its seed alone determines its events.
fn run_on_all_cores(seeds: &Range<u64>) -> Vec<Tally> {
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let run_share = |core: usize| -> Vec<Tally> {
        seeds.clone().skip(core).step_by(cores).map(|seed| run(seed, Trace::default())).collect()
    };
    thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|core| scope.spawn(move || run_share(core))).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("no schedule fails")).collect()
    })
}

#[test]
fn tier2_late_responses_confirm_no_read_of_a_deposed_leader() {
    of_three(&async |story| {
        // The leader keeps several entries in flight only if it has measured a long latency.
        story.air.set_round_trip(Duration::from_millis(40));
        story.begin_clients();
        seconds(8).await;
        story.end_clients().await;
        story.hold_lane_across_election(Lane::Append, Leg::Response, true).await;
        assert_eq!(story.tally.held_lanes, 1);
    });
}

#[test]
fn tier2_a_seed_determines_the_schedule() {
    let record = |seed| {
        let trace = Trace::keeping();
        (run(seed, trace.clone()), trace.kept())
    };
    let [one, another] = [3, 4].map(|seed| {
        let (first_tally, first) = record(seed);
        let (second_tally, second) = record(seed);
        assert!(first.len() > 1000, "{} events", first.len());
        let difference = first.iter().zip(&second).find(|(one, other)| one != other);
        assert_eq!(difference, None, "seed {seed}");
        assert_eq!((first.len(), first_tally), (second.len(), second_tally), "seed {seed}");
        first
    });
    assert!(one != another, "two seeds give the same schedule");
}

impl Tally {
    fn add(&mut self, other: &Self) {
        self.schedules += other.schedules;
        self.seconds += other.seconds;
        self.cuts += other.cuts;
        self.held_lanes += other.held_lanes;
        self.pauses += other.pauses;
        self.crashes += other.crashes;
        self.faults += other.faults;
        self.joins += other.joins;
        self.removals += other.removals;
        self.lost_disks += other.lost_disks;
        self.handovers += other.handovers;
        self.purges += other.purges;
        self.installs += other.installs;
        self.skips += other.skips;
        self.upgrades += other.upgrades;
        self.last_resorts += other.last_resorts;
        self.terms += other.terms;
        self.transactions += other.transactions;
        self.concurrent_commits += other.concurrent_commits;
        self.undos += other.undos;
        self.mount_commits += other.mount_commits;
        self.batches += other.batches;
        self.fenced_hosts += other.fenced_hosts;
        self.clients.acknowledged += other.clients.acknowledged;
        self.clients.refused += other.clients.refused;
        self.clients.unknown += other.clients.unknown;
        self.clients.reads += other.clients.reads;
        self.clients.linearizable += other.clients.linearizable;
    }

    fn check(&self) {
        let rare =
            [self.joins, self.removals, self.lost_disks, self.handovers, self.pauses, self.skips];
        assert!(rare.iter().all(|count| *count > 0), "{self:?}");
        assert!(
            self.cuts > 0 && self.crashes > 0 && self.faults > 0 && self.installs > 0,
            "{self:?}"
        );
        assert!(self.held_lanes > 0, "{self:?}");
        assert!(self.terms > self.schedules * 2, "{self:?}");
        assert!(self.transactions > self.schedules, "{self:?}");
        assert!(self.concurrent_commits > self.schedules && self.undos > 0, "{self:?}");
        assert!(self.mount_commits > self.schedules / 2, "{self:?}");
        assert!(self.batches > self.schedules && self.fenced_hosts > 0, "{self:?}");
        assert!(self.upgrades >= self.schedules && self.last_resorts > 0, "{self:?}");
        let clients = self.clients;
        assert!(clients.acknowledged > self.schedules * 20, "{self:?}");
        assert!(clients.refused > 0 && clients.unknown > 0, "{self:?}");
        assert!(clients.linearizable > self.schedules, "{self:?}");
    }
}
