//! Simulated clients and the responses they got. Each write has a known effect, and each read knows what it must see.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_sql::{Rights, Statement, Value};
use rq_sync::lock;
use tokio::task::JoinHandle;

use crate::{
    Error, Level, Node, Request, Route,
    serving::read::gather::ValueCollector,
    testing::simulator::{
        node::Written,
        schedules::{mounts::MountLedger, network::Host, trace::Trace},
        seeded::Seeded,
        workload::{Fate, Workload},
    },
};

/// The nodes that clients may use, by ID.
pub(crate) type Directory = Arc<Mutex<Vec<(Node, Arc<Host>)>>>;

/// What clients did and saw.
#[derive(Debug)]
pub(crate) struct Ledger {
    workload: Workload,
    /// Keys that a linearizable read starting now must see: those acknowledged, or seen by a completed read.
    visible: BTreeSet<i64>,
    /// Keys whose writes were reported to the client as not done.
    refused: BTreeSet<i64>,
    /// Keys any read has seen: whatever a node has applied is committed.
    seen: BTreeSet<i64>,
    /// Whether clients should stop.
    pub(crate) is_paused: bool,
    pub(crate) mounts: MountLedger,
    pub(crate) tally: Tally,
}

/// The number of requests per outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    pub(crate) acknowledged: u64,
    pub(crate) refused: u64,
    pub(crate) unknown: u64,
    pub(crate) reads: u64,
    pub(crate) linearizable: u64,
}

/// The ledger of a run; clones share it.
pub(crate) type SharedLedger = Arc<Mutex<Ledger>>;

impl Ledger {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            workload: Workload::new(seed),
            visible: BTreeSet::new(),
            refused: BTreeSet::new(),
            seen: BTreeSet::new(),
            is_paused: false,
            mounts: MountLedger::default(),
            tally: Tally::default(),
        }
    }

    /// Stops or resumes the clients.
    pub(crate) fn rest(&mut self, is_paused: bool) {
        self.is_paused = is_paused;
    }

    fn told(
        &mut self,
        sent: crate::testing::simulator::workload::Sent,
        end: &Result<Written, Error>,
    ) {
        self.workload.learn(sent, end);
        self.mounts.acknowledge(end.as_ref().map_or(0, |written| written.index));
        let tracked = self.workload.tracked.last().expect("one was just learned");
        match tracked.fate {
            Fate::Done => {
                self.tally.acknowledged += 1;
                self.visible.extend(&tracked.keys);
            }
            Fate::NotDone => {
                self.tally.refused += 1;
                self.refused.extend(&tracked.keys);
                let found: Vec<_> =
                    tracked.keys.iter().filter(|key| self.seen.contains(key)).collect();
                assert!(found.is_empty(), "{found:?} were said not to be done, but seen before");
            }
            Fate::Unknown => self.tally.unknown += 1,
        }
    }

    /// Checks the result of a read.
    fn judge(&mut self, found: &BTreeMap<i64, i64>, must: &BTreeSet<i64>, strict: bool, who: &str) {
        self.tally.reads += 1;
        for (key, times) in found {
            assert_eq!(*times, 1, "{who}: key {key} is there {times} times");
            assert!(!self.refused.contains(key), "{who}: key {key} was said not to be done");
        }
        self.seen.extend(found.keys());
        if strict {
            self.tally.linearizable += 1;
            let missing: Vec<_> = must.iter().filter(|key| !found.contains_key(key)).collect();
            assert!(missing.is_empty(), "{who}: does not see {missing:?}");
            self.visible.extend(found.keys());
        }
    }

    /// Checks the final data: a write with an unknown outcome must have been applied completely or not at all.
    pub(crate) fn settle(&mut self, found: &BTreeMap<i64, i64>) {
        let missing: Vec<_> = self.seen.iter().filter(|key| !found.contains_key(key)).collect();
        assert!(missing.is_empty(), "{missing:?} were seen once and are gone");
        self.workload.check(found.clone());
    }
}

/// The routing options of a request. A short timeout detects a lost response sooner.
pub(crate) fn route(timeout_ms: u64) -> Route {
    let timeout = Duration::from_millis(timeout_ms);
    Route { credentials: None, forward: true, timeout, retries: 0 }
}

/// Runs one client until it is stopped: sequential requests, each to a random node.
pub(crate) fn start(
    ledger: &SharedLedger,
    directory: &Directory,
    trace: &Trace,
    seed: u64,
) -> JoinHandle<()> {
    let (ledger, directory, trace) = (Arc::clone(ledger), Arc::clone(directory), trace.clone());
    let chance = Seeded::new(seed, 0);
    tokio::spawn(async move {
        while !lock(&ledger).is_paused {
            tokio::time::sleep(Duration::from_millis(chance.next() % 120)).await;
            let chosen = {
                let nodes = lock(&directory);
                let count = nodes.len() as u64;
                (count > 0).then(|| nodes[usize::try_from(chance.next() % count).unwrap()].clone())
            };
            let Some((node, host)) = chosen else { continue };
            let level = match chance.next() % 10 {
                0..7 => {
                    write(&ledger, &trace, &node, &host, &chance).await;
                    continue;
                }
                7 => Level::None,
                8 => Level::Linearizable,
                _ => Level::Strong,
            };
            // The result has been checked already.
            drop(read(&ledger, &trace, &node, &host, level).await);
        }
    })
}

/// Sends a random write, and records its outcome.
pub(super) async fn write(
    ledger: &SharedLedger,
    trace: &Trace,
    node: &Node,
    host: &Arc<Host>,
    chance: &Seeded,
) {
    let sent = lock(ledger).workload.request();
    let wait_timeout = [300, 2_000, 10_000, 10_000][usize::try_from(chance.next() % 4).unwrap()];
    let end = execute(node, host, sent.write.clone(), wait_timeout).await;
    trace.note(|| format!("client of {}: {}", node.id(), told(&end)));
    lock(ledger).told(sent, &end);
}

/// Runs a write in this process. After a timeout its outcome is unknown.
pub(crate) async fn execute(
    node: &Node,
    host: &Host,
    write: Request,
    timeout_ms: u64,
) -> Result<Written, Error> {
    let unknown = |why: &str| Error::OutcomeUnknown(why.to_owned());
    let route = route(timeout_ms);
    let done = host.run(node.execute(write, &route));
    match tokio::time::timeout(route.timeout * 3, done).await {
        Ok(Some(end)) => end,
        Ok(None) => Err(unknown("the process died")),
        Err(_) => Err(unknown("the client gave up")),
    }
}

fn told(end: &Result<Written, Error>) -> String {
    match end {
        Ok(written) => format!("done at {}", written.index),
        Err(error) => error.to_string(),
    }
}

/// Reads all keys in this process, and checks the result.
pub(crate) async fn read(
    ledger: &SharedLedger,
    trace: &Trace,
    node: &Node,
    host: &Arc<Host>,
    level: Level,
) -> Option<BTreeMap<i64, i64>> {
    let must = lock(ledger).visible.clone();
    let read = Request {
        statements: vec![Statement::new("SELECT key, count(*) FROM marks GROUP BY key")],
        level,
        linearizable_timeout: Duration::from_secs(10),
        ..Request::query(Vec::new(), Level::default(), Rights::Unrestricted)
    };
    let route = route(10_000);
    let asked = host.run(node.query(read, ValueCollector::default(), &route));
    let end = tokio::time::timeout(Duration::from_secs(60), asked).await;
    let strict = matches!(level, Level::Linearizable | Level::Strong);
    let who = format!("a read of level {level:?} on {}", node.id());
    match end {
        Err(_) => panic!("{who} does not end"),
        Ok(None) => None,
        Ok(Some(Err(error))) => {
            trace.note(|| format!("{who}: {error}"));
            None
        }
        Ok(Some(Ok((collected, _)))) => {
            if let Some(error) = collected.error {
                // A new member that has not received the first entries yet.
                assert!(!strict && error.contains("no such table"), "{who}: {error}");
                return None;
            }
            let found = pairs(&collected.values);
            trace.note(|| format!("{who}: {} keys", found.len()));
            lock(ledger).judge(&found, &must, strict, &who);
            Some(found)
        }
    }
}

fn pairs(values: &[Value]) -> BTreeMap<i64, i64> {
    let number = |value: &Value| match value {
        Value::Integer(number) => *number,
        other => panic!("{other:?} is no number"),
    };
    values.chunks(2).map(|pair| (number(&pair[0]), number(&pair[1]))).collect()
}
