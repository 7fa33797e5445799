//! Crashes a whole node at any file operation, and makes its disks fill, fail and recover.
//!
//! A run is a chain of process lifetimes ("lives") on one data directory. In each, a simulated node opens, every
//! response that its clients ever got is checked, and a random workload runs until a fault hits the Nth operation on
//! either disk: a stop, a torn write, an I/O error, or a full disk. Then the process is killed or the power is cut,
//! possibly during recovery, and the next life begins. After each opening:
//!
//! - every acknowledged write is there once, every unacknowledged one at most once, and no refused one;
//! - `integrity_check` says ok;
//! - the image equals that of an engine that never crashed and was given the same entries;
//! - no applied entry has changed.
//!
//! `RQ_SOAK_POINTS` sets how many lives there are in all, `RQ_SEED` the first run's seed; a failing
//! run prints its own.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use rq_sql::Value;
use rq_storage::LogOptions;
use tempfile::TempDir;

use crate::{
    Environment, Error, Level, Node, Options, Request,
    testing::simulator::{
        history::{History, Reference},
        node::{TEST_TIMEOUT, at_operations, options, simulated_runtime, values, write},
        seeded::Seeded,
        workload::Workload,
        world::{Disks, Event, FAULTS, Fate, scratch_directory},
    },
};

/// The default total number of lives. `cargo xtask e2e` runs [`MANY_POINTS`].
const POINTS: u64 = 32;
/// With this many lives, every kind of fault must have occurred.
const MANY_POINTS: u64 = 300;
/// Lives per run. The last one has no fault.
const LIVES: u64 = 8;
/// Maximum number of workload steps in one life.
const STEPS_MAX: u64 = 40;
/// An upper bound on the file operations of a first start, which takes about fifty. Each gets a fault in turn.
const FIRST_OPERATIONS: u64 = 80;

#[test]
fn acknowledged_writes_survive_crashes_at_any_operation() {
    let number = |name: &str| {
        let text = std::env::var(name).ok()?;
        Some(text.parse::<u64>().unwrap_or_else(|_| panic!("{name} is not a number: {text}")))
    };
    let points = number("RQ_SOAK_POINTS").unwrap_or(POINTS);
    let first = number("RQ_SEED").unwrap_or(1);
    let mut told = Tally::default();
    for seed in first..first + points.div_ceil(LIVES) {
        let outcome = std::panic::catch_unwind(|| run(seed));
        let tally = outcome
            .unwrap_or_else(|_| panic!("failed: repeat with RQ_SEED={seed} RQ_SOAK_POINTS=1"));
        told.add(&tally);
    }
    eprintln!("crash points from seed {first}: {told:?}");
    if points >= MANY_POINTS {
        told.check();
    }
}

/// Counts of events, to detect a suite that exercises nothing.
#[derive(Debug, Default)]
struct Tally {
    lives: u64,
    stopped: u64,
    failed: u64,
    full: u64,
    /// Lives that ended before the node served.
    in_recovery: u64,
    operations: u64,
    acknowledged: u64,
    unknown: u64,
    refused: u64,
    purges: u64,
}

impl Tally {
    fn add(&mut self, other: &Self) {
        self.lives += other.lives;
        self.stopped += other.stopped;
        self.failed += other.failed;
        self.full += other.full;
        self.in_recovery += other.in_recovery;
        self.operations += other.operations;
        self.acknowledged += other.acknowledged;
        self.unknown += other.unknown;
        self.refused += other.refused;
        self.purges += other.purges;
    }

    fn check(&self) {
        assert!(self.stopped * 3 > self.lives, "{self:?}");
        assert!(self.failed > 0 && self.full > 0 && self.in_recovery > 0, "{self:?}");
        assert!(self.acknowledged > self.lives && self.unknown > 0, "{self:?}");
        assert!(self.refused > 0 && self.purges > 0, "{self:?}");
    }
}

fn run(seed: u64) -> Tally {
    let mut story = Story::new(seed, STEPS_MAX);
    for _ in 1..LIVES {
        // The fault is as likely to hit the first operations as the last.
        let after = story.below(32 << story.below(7));
        story.live(Some((after, story.event())));
    }
    story.live(None);
    story.tally
}

#[test]
fn tier2_a_first_start_survives_a_fault_at_each_operation() {
    for event in [Event::Stop, Event::Torn(100), Event::Fail, Event::Full(1)] {
        for after in 0..FIRST_OPERATIONS {
            let mut story = Story::new(after, 2);
            story.live(Some((after, event)));
            story.live(None);
            let tally = story.tally;
            assert_eq!(tally.stopped + tally.failed + tally.full, 1, "{event:?} at {after}");
        }
    }
}

/// Runs maintenance on demand.
#[derive(Clone, Copy, Debug)]
enum Act {
    Vacuum,
    Snapshot,
    Checkpoint,
}

#[test]
fn tier2_housekeeping_may_be_interrupted_at_each_operation() {
    for act in [Act::Vacuum, Act::Snapshot, Act::Checkpoint] {
        for (event, fate) in FAULTS {
            let operations = at_operations(|after| interrupt(act, after, event, fate));
            assert!((3..300).contains(&operations), "{act:?} takes {operations} operations");
        }
    }
}

/// Returns whether `act` performs that many operations.
fn interrupt(act: Act, after: u64, event: Event, fate: Fate) -> bool {
    let mut story = Story::new(1, 12);
    story.fate = Some(fate);
    story.live(None);
    story.act = Some((act, after, event));
    story.live(None);
    story.act = None;
    story.live(None);
    story.tally.stopped + story.tally.failed + story.tally.full > 0
}

struct Story {
    seed: u64,
    chance: Seeded,
    disks: Disks,
    history: History,
    reference: Reference,
    workload: Workload,
    tally: Tally,
    steps_max: u64,
    /// How the life ends; random if `None`.
    fate: Option<Fate>,
    /// The operation that is interrupted after the life's workload.
    act: Option<(Act, u64, Event)>,
    root: TempDir,
}

/// Returned when an injected fault ends a process lifetime before its workload is complete.
#[derive(Debug)]
struct Interrupted;

impl Story {
    fn new(seed: u64, steps_max: u64) -> Self {
        let story = Self {
            seed,
            chance: Seeded::new(seed, 0),
            disks: Disks::new(),
            history: History::default(),
            reference: Reference::new(scratch_directory()),
            workload: Workload::new(seed ^ 0x77),
            tally: Tally::default(),
            steps_max,
            fate: None,
            act: None,
            root: scratch_directory(),
        };
        story.history.listen();
        story
    }

    fn below(&self, limit: u64) -> u64 {
        self.chance.next() % limit
    }

    /// Runs one process lifetime. Without a plan, the only fault is the final kill or power cut.
    fn live(&mut self, plan: Option<(u64, Event)>) {
        self.disks.world.disarm();
        if let Some((after, event)) = plan {
            self.disks.world.arm(after, event);
        }
        let environment = self.disks.environment(self.seed ^ (self.tally.lives << 48));
        let before = self.disks.world.operations();
        let runtime = simulated_runtime();
        let end = runtime.block_on(self.serve(environment));
        assert!(end.is_ok() || self.disks.world.happened().is_some(), "died of nothing");
        assert!(plan.is_some() || self.act.is_some() || end.is_ok());
        drop(runtime);
        self.history.check();
        self.tally.lives += 1;
        self.tally.operations += self.disks.world.operations() - before;
        let happened = self.disks.world.happened();
        match happened {
            Some(Event::Stop | Event::Torn(_)) => self.tally.stopped += 1,
            Some(Event::Fail) => self.tally.failed += 1,
            Some(Event::Full(_)) => self.tally.full += 1,
            None => {}
        }
        let torn = matches!(happened, Some(Event::Torn(_)));
        let by_chance = if torn || self.below(3) > 0 { Fate::PowerCut } else { Fate::Kill };
        self.disks.restart(self.fate.unwrap_or(by_chance), &self.chance);
    }

    fn event(&self) -> Event {
        match self.below(10) {
            0..4 => Event::Stop,
            4..6 => Event::Torn(u16::try_from(self.below(5000)).unwrap()),
            6..8 => Event::Fail,
            _ => Event::Full(1 + self.below(60)),
        }
    }

    /// Opens the node, checks its invariants and runs the workload. No disk operation happens after this returns.
    async fn serve(&mut self, environment: Environment) -> Result<(), Interrupted> {
        let opened = Node::open_alone(self.options(), environment).await;
        let node = match opened {
            Ok(node) => node,
            Err(error) => {
                assert!(self.disks.world.happened().is_some(), "must start unaided: {error}");
                self.tally.in_recovery += 1;
                self.disks.stop();
                return Err(Interrupted);
            }
        };
        let mut end = self.wait_ready(&node).await;
        if end.is_err() {
            self.tally.in_recovery += 1;
        } else {
            end = self.check(&node).await;
        }
        if end.is_ok() {
            end = self.work(&node).await;
        }
        if let Some((act, after, event)) = self.act
            && end.is_ok()
        {
            self.disks.world.arm(after, event);
            self.perform(act, &node).await;
            end = self.alive(&node);
        }
        if end.is_ok() && self.below(4) == 0 {
            let closed = tokio::time::timeout(TEST_TIMEOUT, node.shutdown()).await;
            assert!(closed.is_ok(), "closing hangs");
        }
        self.disks.stop();
        end
    }

    fn options(&self) -> Options {
        let mut options = options(&self.root.path().join("data"));
        options.log = LogOptions { segment_bytes: 12 << 10, cache_bytes: 4 << 10, ..options.log };
        options
    }

    async fn wait_ready(&self, node: &Node) -> Result<(), Interrupted> {
        let waiting = async {
            while !node.is_ready() {
                self.alive(node)?;
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            Ok(())
        };
        let ready = tokio::time::timeout(TEST_TIMEOUT, waiting).await;
        ready.expect("a node becomes ready or stops")
    }

    /// Whether the node can continue.
    fn alive(&self, node: &Node) -> Result<(), Interrupted> {
        let stopped = node.inner().state.health.stopped();
        if self.disks.world.has_stopped() {
            return Err(Interrupted);
        }
        match stopped {
            Some(reason) => {
                assert!(self.disks.world.happened().is_some(), "stopped by itself: {reason}");
                Err(Interrupted)
            }
            None => Ok(()),
        }
    }

    /// Checks the invariants of a serving node.
    async fn check(&mut self, node: &Node) -> Result<(), Interrupted> {
        let level = [Level::None, Level::Weak, Level::Linearizable, Level::Strong]
            [usize::try_from(self.below(4)).unwrap()];
        let found = match self
            .read(node, "SELECT name FROM sqlite_schema WHERE name = 'marks'", level)
            .await?
        {
            tables if tables.is_empty() => Vec::new(),
            _ => {
                self.read(node, "SELECT key, count(*) FROM marks GROUP BY key", Level::None).await?
            }
        };
        let numbers: Vec<i64> = found
            .iter()
            .map(|value| match value {
                Value::Integer(number) => *number,
                other => panic!("{other:?} is no number"),
            })
            .collect();
        let found: BTreeMap<i64, i64> = numbers.chunks(2).map(|pair| (pair[0], pair[1])).collect();
        self.workload.check(found);
        let integrity = self.read(node, "PRAGMA integrity_check", Level::None).await?;
        assert_eq!(integrity, [Value::Text(b"ok".to_vec())]);
        let image = node.inner().state.engine.durability.with_checkpointer(|c| c.image());
        let image = image.expect("it is open").unwrap();
        // A new node is ready before its first entry is applied.
        let Some(applied) = image.applied else { return Ok(()) };
        assert_eq!(applied, node.inner().state.progress.applied());
        let expected = self.reference.image_at(&self.history, applied.index);
        assert_eq!(image.differing_pages(&expected), Vec::<usize>::new(), "at {applied:?}");
        Ok(())
    }

    async fn read(&self, node: &Node, sql: &str, level: Level) -> Result<Vec<Value>, Interrupted> {
        let end = tokio::time::timeout(TEST_TIMEOUT, values(node, sql, level)).await;
        match end.expect("a read ends") {
            Ok(values) => Ok(values),
            Err(error) => {
                assert!(self.disks.world.happened().is_some(), "{sql}: {error}");
                Err(Interrupted)
            }
        }
    }

    async fn work(&mut self, node: &Node) -> Result<(), Interrupted> {
        self.write(node, Workload::tables()).await;
        for _ in 0..self.below(self.steps_max) {
            self.alive(node)?;
            match self.below(16) {
                0 => self.write(node, self.workload.maintenance()).await,
                1..3 => checkpoint(node, self.below(100_000)),
                3..5 => self.snapshot(node, self.below(20)).await,
                5 => tokio::time::sleep(Duration::from_millis(self.below(2000))).await,
                6 => self.squeeze(node).await,
                _ => self.requests(node).await,
            }
        }
        self.alive(node)
    }

    async fn perform(&mut self, act: Act, node: &Node) {
        match act {
            Act::Vacuum => self.write(node, write(&["VACUUM"])).await,
            Act::Snapshot => {
                self.snapshot(node, 2).await;
                // The purge continues after the response.
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            Act::Checkpoint => checkpoint(node, 0),
        }
    }

    /// A write that adds no keys.
    async fn write(&self, node: &Node, write: Request) {
        let end = tokio::time::timeout(TEST_TIMEOUT, node.execute_here(write)).await;
        if let Err(error) = end.expect("a write ends") {
            self.explained(&error);
        }
    }

    /// Sends concurrent requests, so that they share log entries.
    async fn requests(&mut self, node: &Node) {
        let count = 1 + self.below(10);
        let sent: Vec<_> = (0..count).map(|_| self.workload.request()).collect();
        let ends = join_all(sent.iter().map(|sent| node.execute_here(sent.write.clone())));
        let ends = tokio::time::timeout(TEST_TIMEOUT, ends).await.expect("a write ends");
        for (sent, end) in sent.into_iter().zip(ends) {
            match &end {
                Ok(_) => self.tally.acknowledged += 1,
                Err(Error::OutcomeUnknown(_)) => self.tally.unknown += 1,
                Err(_) => self.tally.refused += 1,
            }
            if let Err(error) = &end {
                self.explained(error);
            }
            self.workload.learn(sent, &end);
        }
    }

    /// Asserts that a request failed only because of an injected fault.
    fn explained(&self, error: &Error) {
        assert!(self.disks.world.happened().is_some(), "{error}");
    }

    async fn snapshot(&mut self, node: &Node, keep: u64) {
        let end = tokio::time::timeout(TEST_TIMEOUT, node.snapshot(Some(keep))).await;
        match end.expect("a snapshot ends") {
            Ok(made) => self.tally.purges += u64::from(made),
            Err(error) => self.explained(&error),
        }
    }

    /// Too little free space: writes are refused, and accepted again when space is freed.
    async fn squeeze(&mut self, node: &Node) {
        self.disks.files.set_free_space(Some(0));
        tokio::time::sleep(Duration::from_secs(2)).await;
        let sent = self.workload.request();
        let end = node.execute_here(sent.write.clone()).await;
        assert!(end.is_err(), "no space is left");
        self.tally.refused += 1;
        self.workload.learn(sent, &end);
        self.disks.files.set_free_space(None);
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
}

fn checkpoint(node: &Node, due: u64) {
    node.inner().state.engine.checkpoint_if_due(u64::MAX, due);
}
