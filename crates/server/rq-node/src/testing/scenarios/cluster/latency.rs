//! Clusters with steady network latency, in simulated time. Durations are exact there, so the tests may assert them.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use rq_sql::Rights;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use crate::{
    Clock, Environment, Error, Formation, LatencyWarning, Level, Node, Options, Request, Route,
    serving::read::gather::ValueCollector,
    testing::simulator::{
        cluster::{Cluster, Member, address, insert, join, route},
        node::{TEST_TIMEOUT, simulated, simulated_runtime, wait_ready, write},
        seeded::Seeded,
    },
};

const VOTERS: [&str; 3] = ["a", "b", "c"];

/// A wall clock that follows the simulated time.
#[derive(Debug)]
struct OffsetClock {
    start: Instant,
    offset_ms: i64,
}

impl Clock for OffsetClock {
    fn now_ms(&self) -> i64 {
        1_700_000_000_000
            + self.offset_ms
            + i64::try_from(self.start.elapsed().as_millis()).unwrap()
    }
}

/// A cluster whose nodes run in simulated time.
struct SimulatedCluster {
    cluster: Cluster,
    seed: u64,
    start: Instant,
}

impl SimulatedCluster {
    /// Bootstraps three voters with the given round-trip times, and creates the table `t`.
    async fn form(seed: u64, round_trips_ms: [u64; 3], adjust: impl Fn(&mut Options)) -> Self {
        let this = Self::bootstrap(seed, round_trips_ms, adjust).await;
        for member in &this.cluster.members {
            wait_ready(&member.node).await;
        }
        let create = write(&["CREATE TABLE t (n INTEGER PRIMARY KEY)"]);
        this.node(0).execute(create, &route()).await.unwrap();
        this
    }

    /// Starts three voters that bootstrap a cluster in the background.
    async fn bootstrap(seed: u64, round_trips_ms: [u64; 3], adjust: impl Fn(&mut Options)) -> Self {
        crate::replication::raft::runtime::seed_this_thread(seed);
        let mut this = Self { cluster: Cluster::new(), seed, start: Instant::now() };
        let addresses = VOTERS.map(address).to_vec();
        let formation =
            Formation::Together { addresses, expect: 3, timeout: TEST_TIMEOUT, credentials: None };
        for (name, round_trip_ms) in VOTERS.into_iter().zip(round_trips_ms) {
            let node = this.open(name, round_trip_ms, 0, &adjust).await;
            let formation = formation.clone();
            tokio::spawn(async move { node.form(&formation).await });
        }
        this
    }

    async fn open(
        &mut self,
        name: &str,
        round_trip_ms: u64,
        offset_ms: i64,
        adjust: impl Fn(&mut Options),
    ) -> Node {
        let Cluster { board, members, .. } = &mut self.cluster;
        board.set_round_trip(&address(name), Duration::from_millis(round_trip_ms));
        let directory = TempDir::new().unwrap();
        let mut options = Cluster::node_options(&directory, name);
        adjust(&mut options);
        let environment = Environment {
            network: board.line(&address(name)),
            clock: Arc::new(OffsetClock { start: self.start, offset_ms }),
            ..simulated(self.seed * 10 + members.len() as u64)
        };
        let node = Node::open(options, environment).await.unwrap();
        members.push(Member { node: node.clone(), directory, name: name.to_owned() });
        node
    }

    fn node(&self, position: usize) -> &Node {
        &self.cluster.members[position].node
    }

    /// Asserts that all nodes stay ready, and that the leader keeps its lease and term, without any writes.
    async fn assert_stable(&self, duration: Duration) {
        let leader = &self.cluster.leader().await.node;
        let (term, end) = (leader.inner().replication.consensus.term(), Instant::now() + duration);
        while Instant::now() < end {
            assert!(leader.is_leader(), "the lease has expired");
            assert!(self.cluster.members.iter().all(|member| member.node.is_ready()));
            sleep(Duration::from_millis(10)).await;
        }
        assert_eq!(leader.inner().replication.consensus.term(), term);
    }

    /// Disconnects a member, and removes it from the list. The caller shuts it down.
    fn disconnect(&mut self, name: &str) -> Member {
        self.cluster.board.isolate(&address(name), &self.cluster.addresses(), true);
        let position = self.cluster.members.iter().position(|member| member.name == name);
        self.cluster.members.remove(position.unwrap())
    }

    /// Disconnects the leader, and returns how long it takes until another node is the leader.
    async fn fail_over(&mut self) -> Duration {
        let name = self.cluster.leader().await.name.clone();
        let (old, began) = (self.disconnect(&name), Instant::now());
        self.cluster.leader().await;
        let elapsed = began.elapsed();
        old.node.shutdown().await;
        elapsed
    }
}

/// Runs a linearizable read with the HTTP API's default timeouts.
async fn read(node: &Node) -> Result<Vec<rq_sql::Value>, Error> {
    let read = Request {
        statements: vec![rq_sql::Statement::new("SELECT count(*) FROM t")],
        level: Level::Linearizable,
        linearizable_timeout: Duration::from_secs(10),
        ..Request::query(Vec::new(), Level::default(), Rights::Unrestricted)
    };
    let route = Route { timeout: Duration::from_secs(30), ..route() };
    Ok(node.query(read, ValueCollector::default(), &route).await?.0.values)
}

fn seeds(default: u64) -> std::ops::Range<u64> {
    0..std::env::var("RQ_SCHEDULES").map_or(default, |count| count.parse().unwrap())
}

#[test]
fn default_timeouts_work_at_round_trip_times_up_to_300_ms() {
    for round_trip_ms in [2, 60, 120, 160, 240, 300] {
        let mut failovers = Vec::new();
        for seed in seeds(1) {
            simulated_runtime().block_on(async {
                let mut cluster = SimulatedCluster::form(seed, [round_trip_ms; 3], |_| {}).await;
                cluster.assert_stable(Duration::from_secs(6)).await;
                for (position, rows) in (0..3).zip(1..) {
                    insert(cluster.node(position), rows).await.unwrap();
                    // Staggered, so that most reads arrive during the confirmation round of another.
                    let reads = (0..12_u8).map(async |number| {
                        sleep(Duration::from_millis(70) * number.into()).await;
                        read(cluster.node(usize::from(number % 3))).await
                    });
                    for found in join_all(reads).await {
                        assert_eq!(
                            found,
                            Ok(vec![rq_sql::Value::Integer(rows)]),
                            "{round_trip_ms} ms"
                        );
                    }
                    assert_eq!(cluster.node(position).latency_warnings(), []);
                }
                let follower = (0..3).map(|at| cluster.node(at)).find(|node| !node.is_leader());
                let follower = follower.unwrap();
                follower.step_down(Some(follower.id()), &route()).await.unwrap();
                cluster.assert_stable(Duration::from_secs(3)).await;
                failovers.push(cluster.fail_over().await);
                insert(&cluster.cluster.leader().await.node, 4).await.unwrap();
                cluster.cluster.close().await;
            });
        }
        failovers.sort();
        eprintln!("failover at {round_trip_ms} ms: {failovers:?}");
        assert!(failovers[failovers.len() / 2] < Duration::from_secs(6), "{failovers:?}");
    }
}

#[test]
fn failover_on_a_lan_takes_about_one_second() {
    let measure = |seed| {
        simulated_runtime().block_on(async {
            let mut cluster = SimulatedCluster::form(seed, [2; 3], |_| {}).await;
            sleep(Duration::from_millis(3000 + seed * 37 % 150)).await;
            let elapsed = cluster.fail_over().await;
            cluster.cluster.close().await;
            elapsed
        })
    };
    let mut failovers: Vec<_> = seeds(7).map(measure).collect();
    failovers.sort();
    eprintln!("failover: {failovers:?}");
    assert!(failovers[failovers.len() * 3 / 4] < Duration::from_millis(1100), "{failovers:?}");
}

#[test]
fn concurrent_writes_take_little_more_than_one_round_trip() {
    const CLIENTS: u32 = 32;
    const WRITES: u32 = 8;
    for round_trip_ms in [20, 80, 160] {
        simulated_runtime().block_on(async {
            let cluster = SimulatedCluster::form(1, [round_trip_ms; 3], |_| {}).await;
            let (leader, chance) = (&cluster.cluster.leader().await.node, Seeded::new(1, 0));
            let clients = (0..CLIENTS).map(async |client| {
                let mut waited = Duration::ZERO;
                for number in 0..WRITES {
                    // Without pauses the clients would fall into step, and never meet an entry in flight.
                    sleep(Duration::from_millis(chance.next() % round_trip_ms)).await;
                    let began = Instant::now();
                    insert(leader, (client * WRITES + number).into()).await.unwrap();
                    waited += began.elapsed();
                }
                waited
            });
            let mean = join_all(clients).await.into_iter().sum::<Duration>() / (CLIENTS * WRITES);
            let round_trips = mean.div_duration_f64(Duration::from_millis(round_trip_ms));
            eprintln!("at {round_trip_ms} ms a write takes {round_trips:.2} round trips");
            assert!(round_trips <= 1.15, "{round_trips} round trips of {round_trip_ms} ms");
            cluster.cluster.close().await;
        });
    }
}

#[test]
fn a_distant_voter_keeps_the_quorum_when_the_near_follower_fails() {
    simulated_runtime().block_on(async {
        let mut cluster = SimulatedCluster::form(1, [2, 2, 300], |_| {}).await;
        if cluster.node(2).is_leader() {
            cluster.node(2).step_down(Some("a"), &route()).await.unwrap();
        }
        sleep(Duration::from_secs(3)).await;
        let leader = cluster.cluster.leader().await.node.clone();
        let near = cluster.disconnect(if leader.id() == "a" { "b" } else { "a" });
        cluster.assert_stable(Duration::from_secs(10)).await;
        insert(&leader, 1).await.unwrap();
        assert_eq!(read(&leader).await, Ok(vec![rq_sql::Value::Integer(1)]));
        near.node.shutdown().await;
        cluster.cluster.close().await;
    });
}

#[test]
fn a_distant_replica_is_neither_unreachable_nor_reaped() {
    for round_trip_ms in [300, 800] {
        simulated_runtime().block_on(async {
            let reap =
                |options: &mut Options| options.reap.replicas_after = Duration::from_secs(10);
            let mut cluster = SimulatedCluster::form(1, [2; 3], reap).await;
            let replica =
                cluster.open("d", round_trip_ms, 0, |options| options.replica = true).await;
            replica.form(&join(&["a"])).await.unwrap();
            wait_ready(&replica).await;
            sleep(Duration::from_secs(5)).await;
            let leader = cluster.cluster.leader().await.node.clone();
            cluster.assert_stable(Duration::from_secs(20)).await;
            assert_eq!(leader.members().len(), 4);
            assert_eq!(leader.counters()["store"]["failed_heartbeat_observed"], 0);
            assert_eq!((leader.latency_warnings(), replica.latency_warnings()), (vec![], vec![]));
            assert_eq!(read(&replica).await, Ok(vec![rq_sql::Value::Integer(0)]));
            cluster.cluster.close().await;
        });
    }
}

#[test]
fn a_round_trip_time_beyond_the_timeouts_causes_a_warning_whose_advice_works() {
    simulated_runtime().block_on(async {
        let cluster = SimulatedCluster::bootstrap(1, [700; 3], |_| {}).await;
        sleep(Duration::from_secs(30)).await;
        let [warning] = cluster.node(0).latency_warnings().try_into().unwrap();
        assert_eq!(warning.kind, LatencyWarning::ROUND_TRIP);
        let text = warning.to_string();
        assert!(text.contains("is 700 ms, but the Raft timeouts support at most 333 ms"), "{text}");
        assert!(text.contains("-raft-heartbeat-timeout=3s -raft-election-timeout=3s"), "{text}");
        cluster.cluster.close().await;

        let advised = |options: &mut Options| {
            options.timing.heartbeat_timeout = Duration::from_secs(3);
            options.timing.election_timeout = Duration::from_secs(3);
        };
        let mut cluster = SimulatedCluster::form(1, [700; 3], advised).await;
        cluster.assert_stable(Duration::from_secs(20)).await;
        assert_eq!(cluster.node(0).latency_warnings(), []);
        cluster.fail_over().await;
        insert(&cluster.cluster.leader().await.node, 1).await.unwrap();
        cluster.cluster.close().await;
    });
}

#[test]
fn clock_skew_is_measured_apart_from_latency_and_causes_a_warning() {
    simulated_runtime().block_on(async {
        let mut cluster = SimulatedCluster::form(1, [200; 3], |_| {}).await;
        let skewed = cluster.open("d", 200, -5000, |_| {}).await;
        skewed.form(&join(&["a"])).await.unwrap();
        sleep(Duration::from_secs(20)).await;
        let measured = cluster.node(0).latencies().into_iter();
        let measured: Vec<_> = measured
            .map(|(id, latency)| {
                (id, latency.round_trip.as_millis(), latency.clock_skew_ms.unwrap())
            })
            .collect();
        let expected =
            [("b", 0), ("c", 0), ("d", -5000)].map(|(id, skew)| (id.to_owned(), 200, skew));
        assert_eq!(measured, expected);
        let [warning] = cluster.node(0).latency_warnings().try_into().unwrap();
        let expected = "clock skew: the clock of node d is 5.0 s behind the clock of node a";
        assert_eq!(warning.problem, expected);
        cluster.cluster.close().await;
    });
}
