//! The budget of disk space, on disks of unequal and changing size, with caches of unequal size.
//!
//! The disks refuse what does not fit, and a simulated node stops where a real one would stall.
//! `RQ_DISK_SCHEDULES` sets the number of random clusters, and `RQ_SEED` the seed of the first.

use futures_util::future::join_all;
use rq_sql::{ErrorKind, Outcome};

use crate::{
    Error, Impairment, Level, Options,
    testing::simulator::{
        node::{simulated_runtime, values, write},
        schedules::{
            clients::execute, machine::Life, script::seconds, story::Story, trace::Trace,
            watch_panics,
        },
    },
};

const MIB: u64 = 1 << 20;
const FREE_BYTES_MIN: u64 = 3 * MIB;
/// The rows of `events` take 3 MB.
const TABLES: [&str; 3] = [
    "CREATE TABLE small (x)",
    "CREATE TABLE events (id INTEGER PRIMARY KEY, kind, payload)",
    "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 3000)
     INSERT INTO events SELECT i, i % 4, zeroblob(900) FROM c",
];
const SMALL_INSERT: &str = "INSERT INTO small VALUES (1)";
const SCATTERED_DELETE: &str = "DELETE FROM events WHERE kind = 1";

/// What became of a request.
#[derive(Clone, Debug, PartialEq)]
enum Verdict {
    Done,
    OverBudget(String),
    Refused(String),
}

fn limit_free_space(options: &mut Options) {
    options.limits.free_bytes_min = FREE_BYTES_MIN;
    // Only a lack of space purges the log.
    options.snapshots = crate::testing::simulator::node::options(&options.directory).snapshots;
}

/// Runs a scenario on a cluster that has the [`TABLES`], and then compares the replicas.
fn with_cluster(seed: u64, nodes: usize, scenario: impl AsyncFnOnce(&mut Story)) {
    watch_panics();
    simulated_runtime().block_on(Box::pin(async {
        let mut story = Story::new(seed, Trace::default());
        story.adjust = limit_free_space;
        story.found(nodes, false).await;
        for sql in TABLES {
            assert_eq!(story.send(0, sql).await, Verdict::Done);
        }
        scenario(&mut story).await;
        story.enlarge_disks().await;
        story.check_integrity().await;
    }));
}

impl Story {
    async fn send(&self, position: usize, sql: &str) -> Verdict {
        let Life { node, host, .. } = self.life(position);
        match execute(node, host, write(&[sql]), 20_000).await {
            Ok(written) => match &written.results[0].outcome {
                Outcome::Error(error) if error.kind == ErrorKind::Budget => {
                    Verdict::OverBudget(error.message.clone())
                }
                Outcome::Error(error) => panic!("{sql}: {error}"),
                _ => Verdict::Done,
            },
            Err(error @ Error::DiskFull { .. }) => Verdict::Refused(error.to_string()),
            Err(error) => panic!("{sql}: {error}; {:?}", node.inner().state.health.stopped()),
        }
    }

    /// Gives each node this much free space beside an empty WAL, and waits until all know of it.
    async fn set_free_space(&self, free: impl Fn(usize) -> u64) {
        seconds(1).await;
        for (position, machine) in self.machines.iter().enumerate() {
            let applier = &self.life(position).node.inner().state.engine.applier;
            assert_eq!(applier.with_writer(|writer| writer.empty_wal(false)), Some(Ok(true)));
            machine.resize_disk(Some(free(position)));
        }
        seconds(6).await;
    }

    /// Lets the nodes that have run out of space catch up, and compares all replicas.
    async fn enlarge_disks(&mut self) {
        self.machines.iter().for_each(|machine| machine.resize_disk(None));
        seconds(5).await;
        Box::pin(self.heal()).await;
    }

    /// The nodes that have applied every committed entry.
    async fn current_nodes(&self) -> Vec<usize> {
        seconds(1).await;
        let applied = |position: &usize| self.life(*position).node.applied_index();
        let leader = self.life(self.leader().expect("there is a leader")).node.inner();
        let committed = leader.replication.consensus.view().commit_index;
        (0..self.machines.len()).filter(|position| applied(position) >= committed).collect()
    }

    /// A write that needs up to a few megabytes of the WAL, the file, or temporary files.
    fn random_write(&self) -> String {
        let (first, rows) = (self.below(3000), 1 << self.below(13));
        let range = format!("id BETWEEN {first} AND {}", first + rows);
        match self.below(8) {
            0 => format!("DELETE FROM events WHERE kind = {} AND {range}", self.below(4)),
            1 | 2 => format!("UPDATE events SET kind = (kind + 1) % 4 WHERE {range}"),
            3 | 4 => format!("INSERT INTO small VALUES (zeroblob({}))", rows * 600),
            5 => {
                let update =
                    format!("SAVEPOINT a; UPDATE events SET kind = 3 - kind WHERE {range};");
                format!("BEGIN; {} COMMIT", update.repeat(6))
            }
            6 => "DELETE FROM small WHERE rowid % 3 = 0".to_owned(),
            _ => "VACUUM".to_owned(),
        }
    }

    /// Sends bursts of writes to disks of random sizes. A minority of them may be full.
    async fn run_random_round(&mut self) {
        let (nodes, leader) = (self.machines.len(), self.leader().unwrap());
        let is_full = |position| (1..=(nodes - 1) / 2).any(|it| (leader + it) % nodes == position);
        let free = |position| match is_full(position) && self.below(2) == 0 {
            true => self.below(MIB),
            false => 2 * MIB + self.below(12 * MIB),
        };
        let free = Vec::from_iter((0..nodes).map(free));
        for position in 0..nodes {
            let pages = [10, 100, 4096][self.index_below(3)];
            let applier = &self.life(position).node.inner().state.engine.applier;
            applier.with_writer(move |writer| writer.set_page_cache(pages));
        }
        self.set_free_space(|position| free[position]).await;
        for _ in 0..4 {
            let writes = Vec::from_iter((0..=self.below(12)).map(|_| self.random_write()));
            let leader = self.leader().unwrap();
            join_all(writes.iter().map(|sql| self.send(leader, sql))).await;
            let current = self.current_nodes().await;
            assert!(current.len() > nodes / 2, "only {current:?} apply {writes:?} with {free:?}");
            seconds(3).await;
            let deletion = "DELETE FROM events WHERE id = (SELECT min(id) FROM events)";
            assert_eq!(self.send(self.leader().unwrap(), deletion).await, Verdict::Done);
        }
        self.enlarge_disks().await;
    }
}

#[test]
fn tier2_no_sequence_of_writes_stalls_a_majority_or_makes_replicas_differ() {
    let variable =
        |name, default: u64| std::env::var(name).map_or(default, |value| value.parse().unwrap());
    let first = variable("RQ_SEED", 1);
    for seed in first..first + variable("RQ_DISK_SCHEDULES", 4) {
        eprintln!("RQ_SEED={seed}");
        let nodes = [1, 3, 3, 5][usize::try_from(seed % 4).unwrap()];
        with_cluster(seed, nodes, async |story| {
            for _ in 0..2 {
                Box::pin(story.run_random_round()).await;
            }
        });
    }
}

#[test]
fn the_second_largest_disk_of_three_sets_the_budget_and_a_full_follower_stops_nothing() {
    with_cluster(1, 3, async |story| {
        let leader = story.leader().unwrap();
        let (full, tight) = ((leader + 1) % 3, (leader + 2) % 3);
        story.set_free_space(|it| [1 << 30, 0, 5 * MIB][(it + 3 - leader) % 3]).await;
        let Verdict::OverBudget(message) = story.send(leader, SCATTERED_DELETE).await else {
            panic!("the DELETE needs 3 MB of WAL")
        };
        assert!(message.contains(&format!("node {} has", story.machines[tight].name)), "{message}");
        let smaller = format!("{SCATTERED_DELETE} AND id < 1000");
        for sql in [&smaller, SMALL_INSERT] {
            assert_eq!(story.send(leader, sql).await, Verdict::Done);
        }
        let current = story.current_nodes().await;
        assert!(current.len() == 2 && !current.contains(&full), "{current:?}");
    });
}

#[test]
fn requests_that_exceed_an_entry_together_are_each_done_once() {
    with_cluster(1, 3, async |story| {
        story.set_free_space(|_| 7 * MIB).await;
        let follower = (story.leader().unwrap() + 1) % 3;
        let update = |part| format!("UPDATE events SET kind = kind + 10 WHERE id / 301 = {part}");
        let writes = Vec::from_iter((0..10).map(update));
        let before = story.life(follower).node.applied_index();
        let verdicts = join_all(writes.iter().map(|sql| story.send(follower, sql))).await;
        assert_eq!(verdicts, vec![Verdict::Done; 10]);
        let (node, sql) =
            (&story.life(story.leader().unwrap()).node, "SELECT DISTINCT kind / 10 FROM events");
        assert_eq!(values(node, sql, Level::Strong).await, Ok(vec![rq_sql::Value::Integer(1)]));
        assert!(node.applied_index() > before + 2, "some requests got entries of their own");
    });
}

#[test]
fn below_the_limit_of_a_majority_only_deletions_are_admitted() {
    with_cluster(1, 3, async |story| {
        let leader = story.leader().unwrap();
        story.set_free_space(|it| if it == leader { 1 << 30 } else { 2 * MIB }).await;
        for sql in [SMALL_INSERT, "UPDATE events SET payload = NULL WHERE id = 1", "VACUUM"] {
            let Verdict::Refused(message) = story.send((leader + 1) % 3, sql).await else {
                panic!("{sql} is admitted")
            };
            assert!(message.contains("a majority") && message.contains("shrink"), "{message}");
        }
        let impairments = story.life(leader).node.status().impairments;
        assert!(matches!(impairments[..], [Impairment::MajorityFull { .. }]), "{impairments:?}");
        assert!(matches!(story.send(leader, SCATTERED_DELETE).await, Verdict::OverBudget(_)));
        for sql in ["DELETE FROM events WHERE id < 300", "BEGIN; DROP TABLE events; COMMIT"] {
            assert_eq!(story.send(leader, sql).await, Verdict::Done);
        }
        assert_eq!(story.current_nodes().await.len(), 3);
    });
}

#[test]
fn a_vacuum_is_refused_if_any_voter_lacks_the_space() {
    with_cluster(1, 3, async |story| {
        let leader = story.leader().unwrap();
        let tight = (leader + 1) % 3;
        story.set_free_space(|it| if it == tight { 4 * MIB } else { 1 << 30 }).await;
        let Verdict::Refused(message) = story.send(leader, "VACUUM").await else { panic!() };
        let node = format!("node {} has", story.machines[tight].name);
        assert!(message.contains(&node) && message.contains("enlarge its disk"), "{message}");
        story.cut_off(tight);
        assert_eq!(story.send(leader, "VACUUM").await, Verdict::Done);
    });
}

#[test]
fn a_node_empties_its_wal_for_an_entry_and_purges_its_log_early() {
    with_cluster(1, 1, async |story| {
        story.set_free_space(|_| 8 * MIB).await;
        let node = &story.life(0).node;
        // The clock stands still, so no regular checkpoint comes in between.
        for _ in 0..3 {
            for part in 0..2 {
                let sql = format!("UPDATE events SET kind = kind + 1 WHERE id / 1501 = {part}");
                let verdict = story.send(0, &sql).await;
                assert!(!matches!(verdict, Verdict::OverBudget(_)), "{verdict:?}");
            }
        }
        story.set_free_space(|_| 40 * MIB).await;
        let random = crate::testing::simulator::seeded::Seeded::new(1, 0);
        for _ in 0..100 {
            let noise = String::from_iter((0..1000).map(|_| format!("{:016x}", random.next())));
            let sql = format!("DELETE FROM small WHERE x IN ('{noise}', '{}')", "0".repeat(9));
            assert_eq!(story.send(0, &sql).await, Verdict::Done);
        }
        let log = &node.inner().replication.log;
        let before = log.state().bytes_on_disk;
        seconds(2).await;
        assert_eq!(log.state().bytes_on_disk, before, "the disk has space for the log");
        story.set_free_space(|_| MIB).await;
        assert!(log.state().bytes_on_disk < before * 3 / 4, "{:?}", log.state());
    });
}
