//! Engines that apply the same entries have the same pages, whatever else happens to them.

use std::{
    env,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use rq_sql::{Column, End, ResultSink, Rights, SinkError, Statement, ValueRef};
use rq_sqlite::{
    Applied, ApplyError, FaultDisk, FaultHook, FileOperation, OLDEST_RULES, Options, Query,
    RULES_11, ResultLimits, Verdict, WriterOptions,
};

use crate::{
    changes::RecordingListener,
    harness::{Engine, Item, UNLIMITED, Work, execute, transaction},
    hostile::{self, Rng},
};

/// Images are compared each time this many entries have been applied.
const IMAGE_EVERY: u64 = 50;

/// The number of entries in one run, multiplied under `RQ_SOAK`. A multiple of [`IMAGE_EVERY`].
const ENTRIES: u64 = 400;

/// A disk that now and then fails an operation: a local failure, so the entry is retried.
struct UnreliableDisk {
    dice: AtomicU64,
    one_in: u64,
    /// How many more operations may fail, so that an entry with many writes eventually succeeds.
    failures_left: AtomicU64,
}

impl FaultHook for UnreliableDisk {
    fn before(&self, _: &FileOperation<'_>) -> Verdict {
        let mut dice = Rng::new(self.dice.load(Ordering::Relaxed));
        self.dice.store(dice.next(), Ordering::Relaxed);
        let verdict = match dice.below(self.one_in) {
            0 => Verdict::DiskFull,
            1 => Verdict::Fail,
            _ => return Verdict::Proceed,
        };
        let left = self.failures_left.load(Ordering::Relaxed);
        self.failures_left.store(left.saturating_sub(1), Ordering::Relaxed);
        if left == 0 { Verdict::Proceed } else { verdict }
    }
}

/// Uses child processes with different time zones and clocks, in case those leak into results.
#[test]
fn tier2_processes_in_other_time_zones_and_at_other_times_hold_equal_images() {
    /// Set in such a child process, which prints the checksum of its image.
    const CHILD: &str = "RQ_PRINT_IMAGE";
    if env::var_os(CHILD).is_some() {
        let mut run = Run::new(1);
        run.feed(IMAGE_EVERY * 3);
        println!("image {:032x}", run.long_lived.image().checksum());
        return;
    }
    let child = |zone: &str| {
        let name =
            "determinism::tier2_processes_in_other_time_zones_and_at_other_times_hold_equal_images";
        let output = std::process::Command::new(env::current_exe().unwrap())
            .args([name, "--exact", "--nocapture"])
            .env(CHILD, "1")
            .env("TZ", zone)
            .output()
            .unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        let line = text.lines().find_map(|line| line.split_once("image "));
        line.unwrap_or_else(|| panic!("no image in {text}")).1.to_owned()
    };
    let images: Vec<String> =
        ["UTC", "Asia/Kathmandu", "<-13:45>13:45"].into_iter().map(child).collect();
    assert!(images.iter().all(|image| *image == images[0]), "{images:?}");
}

#[test]
fn tier2_hostile_entries_leave_equal_images() {
    let soak = env::var_os("RQ_SOAK").is_some();
    let first = env::var("RQ_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(1);
    let seeds = env::var("RQ_DETERMINISM_SEEDS").map_or(1, |count| count.parse().unwrap());
    let (seeds, entries) = if soak { (20, ENTRIES * 10) } else { (seeds, ENTRIES) };
    for seed in first..first + seeds {
        println!("seed {seed}");
        Run::new(seed).run(entries);
    }
}

struct Run {
    dice: Rng,
    /// An engine that stays open throughout.
    long_lived: Engine,
    /// An engine that is closed, reopened and checkpointed at random, with limited results and a tiny statement cache.
    /// It records row changes.
    reopening: Engine,
    /// An engine on a failing disk that collects no results.
    faulty: Engine,
    unlucky_options: Options,
    disk: Arc<UnreliableDisk>,
    /// The disk failures that occurred.
    failures: Vec<String>,
    page_entries: u64,
    /// A running read on the reopened engine.
    reading: Option<std::thread::JoinHandle<()>>,
}

/// A sink that discards results.
struct NullSink;

impl ResultSink for NullSink {
    fn columns(&mut self, _columns: &[Column]) {}

    fn row(&mut self, _row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        Ok(())
    }

    fn end(&mut self, _end: End, _elapsed: std::time::Duration) {}

    fn reset(&mut self) {}
}

impl Run {
    fn new(seed: u64) -> Self {
        let small = WriterOptions {
            results: ResultLimits { rows: 100_000, bytes: 100_000_000 },
            cached_statements: 2,
            ..WriterOptions::default()
        };
        let mut faulty = Engine::with(small);
        let disk = Arc::new(UnreliableDisk {
            dice: AtomicU64::new(seed),
            one_in: 800,
            failures_left: AtomicU64::new(0),
        });
        let hook: Arc<dyn FaultHook> = Arc::<UnreliableDisk>::clone(&disk);
        let unlucky_options =
            Options { faults: Some(FaultDisk::new(hook)), ..faulty.database_options() };
        let schema = Item::new(Work::Batch(vec![execute(hostile::SCHEMA)]));
        let (mut long_lived, mut reopening) = (Engine::new(), Engine::with(small));
        reopening.tell(Arc::new(RecordingListener::default()));
        for engine in [&mut long_lived, &mut reopening, &mut faulty] {
            engine.apply(&schema);
        }
        let dice = Rng::new(seed);
        Self {
            dice,
            long_lived,
            reopening,
            faulty,
            unlucky_options,
            disk,
            failures: Vec::new(),
            page_entries: 0,
            reading: None,
        }
    }

    fn run(mut self, entries: u64) {
        // From this entry on, compare after each one, to find the entry at which the engines diverge.
        let closely: Option<u64> =
            env::var("RQ_COMPARE_FROM").ok().and_then(|from| from.parse().ok());
        self.feed_and(entries, |run, number, item| {
            if number % IMAGE_EVERY == 0 || closely.is_some_and(|from| number >= from) {
                run.compare(number, item);
            }
        });
        assert!(!self.failures.is_empty(), "the disk never failed");
        assert!(self.page_entries > entries / 20, "{} page entries", self.page_entries);
    }

    fn feed(&mut self, entries: u64) {
        self.feed_and(entries, |_, _, _| {});
    }

    /// Feeds entries to all engines, and calls a function after each.
    fn feed_and(&mut self, entries: u64, mut after: impl FnMut(&mut Self, u64, &Item)) {
        for number in 1..=entries {
            let mut item = hostile::item(&mut self.dice);
            // A cluster that is being upgraded.
            if number < IMAGE_EVERY {
                item.rules = OLDEST_RULES;
            } else if number < 3 * IMAGE_EVERY {
                item.rules = RULES_11;
            }
            if number > IMAGE_EVERY + 10 && self.dice.chance(15) {
                self.run_on_mount(&mut item);
            }
            self.disturb();
            let applied = without_times(self.long_lived.apply(&item));
            let again = without_times(self.reopening.apply(&item));
            assert_eq!(applied, again, "results of entry {number} differ: {item:?}");
            self.retry_until_applied(&item);
            if number == IMAGE_EVERY {
                while self.faulty.try_reopen_with(&self.unlucky_options).is_err() {}
            }
            after(self, number, &item);
        }
        self.stop_reading();
    }

    /// Replaces an entry with the pages that a mount would send. One engine checks them, as the leader does.
    fn run_on_mount(&mut self, item: &mut Item) {
        let sql = hostile::MOUNTED
            [usize::try_from(self.dice.below(hostile::MOUNTED.len() as u64)).unwrap()];
        let Ok(commit) = self.reopening.commit_of(sql) else { return };
        self.long_lived.parts().writer.check_pages(&commit).unwrap();
        item.work = Work::Pages(commit);
        self.page_entries += 1;
    }

    fn disturb(&mut self) {
        if self.dice.chance(10) {
            self.stop_reading();
            self.reopening.reopen();
        }
        if self.dice.chance(20) {
            self.read_for_a_while();
        }
        if self.dice.chance(10) {
            self.reopening.checkpoint();
        }
        if self.dice.chance(5) {
            self.long_lived.checkpoint();
        }
        if self.dice.chance(10)
            && let Err(error) = self.faulty.try_checkpoint()
        {
            self.failures.push(error.to_string());
        }
    }

    /// The faulty engine is opened on a working disk, which then starts to fail. After a failure it either retries or
    /// is reopened.
    fn retry_until_applied(&mut self, item: &Item) {
        self.disk.failures_left.store(4, Ordering::Relaxed);
        loop {
            match self.faulty.try_apply(item, false) {
                Ok(_) => return,
                Err(ApplyError::Local(error)) => self.failures.push(error.to_string()),
                Err(reason) => panic!("{reason}: {item:?}"),
            }
            if self.dice.chance(30) {
                while let Err(error) = self.faulty.try_reopen_with(&self.unlucky_options) {
                    self.failures.push(error.to_string());
                }
            }
        }
    }

    /// Keeps a read transaction open on the reopened engine while entries are applied.
    fn read_for_a_while(&mut self) {
        const SLOW: &str = "SELECT count(*) FROM sqlite_schema, (WITH RECURSIVE n (i) AS \
            (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3000) SELECT i FROM n)";
        self.stop_reading();
        let readers = self.reopening.parts().readers.clone();
        self.reading = Some(std::thread::spawn(move || {
            let statements = [Statement::new("SELECT * FROM sqlite_schema"), Statement::new(SLOW)];
            let query =
                Query { transaction: true, ..Query::new(&statements, &Rights::Unrestricted) };
            // What it reads does not matter, nor whether it succeeds.
            drop(readers.query(&query, &mut NullSink));
        }));
    }

    fn stop_reading(&mut self) {
        if let Some(reading) = self.reading.take() {
            reading.join().unwrap();
        }
    }

    fn compare(&mut self, number: u64, item: &Item) {
        let image = self.long_lived.image();
        for (name, engine) in [("restless", &mut self.reopening), ("unlucky", &mut self.faulty)] {
            let other = engine.image();
            assert_eq!(image.applied, other.applied);
            let differing = image.differing_pages(&other);
            assert!(
                differing.is_empty(),
                "{name}: pages {differing:?} differ after entry {number}, {item:?}; \
                 the disk's last failures: {:?}",
                &self.failures[self.failures.len().saturating_sub(6)..]
            );
        }
    }
}

pub(crate) fn without_times(mut applied: Applied) -> Applied {
    for request in &mut applied.requests {
        for result in &mut request.results {
            result.elapsed = std::time::Duration::ZERO;
        }
    }
    applied
}

#[test]
fn tier2_spilled_pages_of_a_rolled_back_transaction_do_not_count() {
    let (mut long_lived, mut reopened) = (Engine::new(), Engine::new());
    let fill = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 12000) \
                INSERT INTO t SELECT i, random() || printf('%.*c', 4000, 'x') FROM n";
    let items = [
        execute(&["CREATE TABLE t (a, b)", fill]),
        transaction(&[
            "DELETE FROM t",
            fill,
            "UPDATE t SET b = random() || printf('%.*c', 3000, 'y')",
            "gibberish",
        ]),
        execute(&["DELETE FROM t WHERE a % 2", "INSERT INTO t VALUES (1, zeroblob(100000))"]),
    ];
    for request in items {
        let item = Item { settings: UNLIMITED, ..Item::requests(vec![request]) };
        long_lived.apply(&item);
        reopened.reopen();
        reopened.apply(&item);
        assert!(long_lived.image().differing_pages(&reopened.image()).is_empty());
    }
}
