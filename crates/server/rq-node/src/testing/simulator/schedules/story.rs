//! One schedule: a cluster, its clients, and random faults from one seed.
//!
//! # What is never done to a cluster
//! Faults that no cluster can survive are excluded: a disk is lost only when all others are intact and no member is
//! removed in the same round, and at most one member is removed per round. Any other fault may happen at any time, and
//! the cluster must recover.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use rq_sql::Statement;
use rq_sync::lock;
use tokio::task::JoinHandle;

use crate::{
    Formation, Level, Options,
    testing::simulator::{
        history::{History, Reference},
        schedules::{
            appends::{self, Appends},
            clients::{self, Directory, Ledger, SharedLedger, execute, route},
            concurrent,
            journal::Journal,
            machine::{Life, Machine, address},
            mounts::{self, MountLedger},
            network::{FaultRates, SimulatedNetwork},
            trace::Trace,
        },
        seeded::Seeded,
        versions::Release,
        workload::Workload,
        world::{Event, scratch_directory},
    },
};

/// The node IDs, which also limit the number of machines.
const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];
/// Number of concurrent clients.
const CLIENTS: u64 = 3;
/// Rounds per schedule. The cluster must recover at the end of each.
const ROUNDS: u64 = 2;
/// Maximum number of events in a round.
const STEPS_MAX: u64 = 12;

/// One schedule.
pub(crate) struct Story {
    chance: Seeded,
    pub(crate) air: SimulatedNetwork,
    pub(crate) machines: Vec<Machine>,
    /// Changes the options of the machines that are added.
    pub(crate) adjust: fn(&mut Options),
    /// The program of the machines that are added.
    pub(crate) release: Release,
    pub(crate) ledger: SharedLedger,
    appends: Arc<std::sync::Mutex<Appends>>,
    pub(crate) journal: Arc<std::sync::Mutex<Journal>>,
    pub(crate) directory: Directory,
    pub(crate) history: History,
    pub(crate) reference: Reference,
    pub(crate) trace: Trace,
    pub(crate) clients: Vec<JoinHandle<()>>,
    /// Administrative requests in progress.
    admin_requests: Vec<JoinHandle<()>>,
    /// Whether a member is being removed or has lost its disk in this round.
    reduced: bool,
    /// How many machines, counting from the first, were certainly members when the cluster was last healthy.
    settled: usize,
    pub(crate) tally: Tally,
}

/// Counts of events, to detect a suite that exercises nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    pub(crate) schedules: u64,
    /// The simulated time.
    pub(crate) seconds: u64,
    pub(crate) cuts: u64,
    /// The number of times that a lane was held until another leader was elected.
    pub(crate) held_lanes: u64,
    pub(crate) pauses: u64,
    pub(crate) crashes: u64,
    pub(crate) faults: u64,
    pub(crate) joins: u64,
    pub(crate) removals: u64,
    pub(crate) lost_disks: u64,
    pub(crate) handovers: u64,
    pub(crate) purges: u64,
    /// The number of snapshots sent and installed.
    pub(crate) installs: u64,
    pub(crate) terms: u64,
    pub(crate) skips: u64,
    pub(crate) upgrades: u64,
    /// The number of times that an entry ran on a SQLite other than its own.
    pub(crate) last_resorts: u64,
    /// The number of interactive transactions that committed writes.
    pub(crate) transactions: u64,
    pub(crate) concurrent_commits: u64,
    pub(crate) undos: u64,
    pub(crate) mount_commits: u64,
    /// The number of acknowledged batches of directories, and of hosts that were fenced.
    pub(crate) batches: u64,
    pub(crate) fenced_hosts: u64,
    pub(crate) clients: clients::Tally,
}

impl Story {
    pub(crate) fn new(seed: u64, trace: Trace) -> Self {
        crate::replication::raft::runtime::seed_this_thread(seed ^ 0x5eed);
        let history = History::default();
        history.listen();
        Self {
            chance: Seeded::new(seed, 0),
            air: SimulatedNetwork::new(seed ^ 0xa1, trace.clone()),
            machines: Vec::new(),
            adjust: |_| {},
            release: Release::Current,
            ledger: Arc::new(std::sync::Mutex::new(Ledger::new(seed ^ 0x1ed))),
            appends: Arc::default(),
            journal: Arc::default(),
            directory: Directory::default(),
            history,
            reference: Reference::new(scratch_directory()),
            trace,
            clients: Vec::new(),
            admin_requests: Vec::new(),
            reduced: false,
            settled: 0,
            tally: Tally { schedules: 1, ..Tally::default() },
        }
    }

    pub(crate) fn below(&self, limit: u64) -> u64 {
        self.chance.next() % limit
    }

    pub(crate) fn index_below(&self, limit: usize) -> usize {
        usize::try_from(self.below(limit as u64)).unwrap()
    }

    /// Runs the whole schedule.
    pub(crate) async fn run(&mut self) {
        let nodes = [1, 2, 3, 3, 3, 3, 4, 5][self.index_below(8)];
        let together = nodes > 1 && self.below(4) == 0;
        let round_trip_ms = [0, 0, 0, 40, 160, 300][self.index_below(6)];
        self.trace.step(&format!("round-trip time: {round_trip_ms} ms"));
        self.air.set_round_trip(Duration::from_millis(round_trip_ms));
        if self.below(2) == 0 {
            self.adjust = record_history;
        }
        self.found(nodes, together).await;
        let Life { node, host, .. } = self.machines[0].life.as_ref().expect("it was started");
        execute(node, host, Appends::tables(), 10_000).await.expect("the tables are created");
        execute(node, host, concurrent::tables(), 10_000).await.expect("the tables are created");
        let mounts = [0, 2][self.index_below(2)];
        if mounts > 0 {
            let mut tables = MountLedger::tables();
            tables.statements.push(Statement::new(concurrent::MOUNT_TRIGGER));
            execute(node, host, tables, 10_000).await.expect("the tables are created");
        }
        let first_upgrade = self.below(ROUNDS);
        for round in 0..ROUNDS {
            self.begin_clients();
            self.begin_transactions();
            for _ in 0..mounts {
                self.clients.push(mounts::start(&self.ledger, &self.directory, self.chance.next()));
            }
            if self.below(3) == 0 {
                Box::pin(self.hold_random_lane()).await;
            }
            for step in 0..=self.below(STEPS_MAX) {
                if round >= first_upgrade && (step == 0 || self.below(3) == 0) {
                    self.change_release().await;
                }
                self.step().await;
                tokio::time::sleep(Duration::from_millis(self.below(1500))).await;
                self.start_maintenance().await;
            }
            self.heal().await;
        }
        self.settle().await;
        let node = &self.machines[0].running().expect("all run").node;
        let list = crate::testing::simulator::node::values(node, appends::LIST, Level::None)
            .await
            .unwrap();
        self.tally.transactions = lock(&self.appends).check(&list);
        concurrent::check(&self.journal, node, mounts > 0).await;
        self.tally.concurrent_commits = lock(&self.journal).concurrent_commits;
        self.tally.undos = lock(&self.journal).undos;
        if mounts > 0 {
            let list = crate::testing::simulator::node::values(node, mounts::LIST, Level::None)
                .await
                .unwrap();
            self.tally.mount_commits = lock(&self.ledger).mounts.check(&list);
        }
        self.close().await;
    }

    /// Bootstraps a cluster of this many nodes.
    pub(crate) async fn found(&mut self, nodes: usize, together: bool) {
        Box::pin(self.found_empty(nodes, together)).await;
        let Life { node, host, .. } = self.machines[0].life.as_ref().expect("it was started");
        execute(node, host, Workload::tables(), 10_000).await.expect("a calm cluster takes writes");
    }

    /// Like [`Self::found`], without creating tables.
    pub(crate) async fn found_empty(&mut self, nodes: usize, together: bool) {
        self.trace.step(&format!("{nodes} nodes, founding together: {together}"));
        self.air.heal();
        for name in NAMES.iter().take(nodes) {
            self.add_machine(name);
            let formation = if together {
                Formation::Together {
                    addresses: NAMES.iter().take(nodes).map(|name| address(name)).collect(),
                    expect: nodes,
                    timeout: Duration::from_secs(120),
                    credentials: None,
                }
            } else if *name == NAMES[0] {
                Formation::Alone
            } else {
                joining()
            };
            self.start(self.machines.len() - 1, formation).await;
        }
        self.whole().await;
        self.settled = nodes;
    }

    /// Starts the clients.
    pub(crate) fn begin_clients(&mut self) {
        lock(&self.ledger).rest(false);
        for _ in 0..CLIENTS {
            let seed = self.chance.next();
            self.clients.push(clients::start(&self.ledger, &self.directory, &self.trace, seed));
        }
    }

    /// Starts the clients that run interactive transactions.
    fn begin_transactions(&mut self) {
        lock(&self.appends).is_paused = false;
        self.clients.push(concurrent::start(self, self.chance.next()));
        for _ in 0..2 {
            let seed = self.chance.next();
            self.clients.push(appends::start(&self.appends, &self.directory, &self.trace, seed));
        }
    }

    /// Stops the clients.
    pub(crate) async fn end_clients(&mut self) {
        lock(&self.ledger).rest(true);
        lock(&self.appends).is_paused = true;
        let ends = join_all(self.clients.drain(..));
        let ends = tokio::time::timeout(Duration::from_secs(120), ends).await;
        for end in ends.expect("every request ends") {
            end.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
        }
    }

    /// Waits for the administrative requests to finish.
    pub(crate) async fn end_errands(&mut self) {
        let ends = join_all(self.admin_requests.drain(..));
        let ends = tokio::time::timeout(Duration::from_secs(120), ends).await;
        drop(ends.expect("every errand ends"));
    }

    fn add_machine(&mut self, name: &str) {
        let mut machine = Machine::new(name, self.chance.next());
        machine.adjust = self.adjust;
        machine.release = self.release;
        if self.trace.is_keeping() {
            machine.trace_files();
        }
        self.machines.push(machine);
    }

    async fn start(&mut self, position: usize, formation: Formation) {
        let machine = &mut self.machines[position];
        self.trace.step(&format!("start {}", machine.name));
        if !machine.start(&self.air, formation).await {
            self.trace.step(&format!("{} could not start", machine.name));
        }
        self.publish();
    }

    /// Starts every process that is down.
    pub(crate) async fn start_all(&mut self) {
        for position in 0..self.machines.len() {
            if self.machines[position].life.is_none() && self.machines[position].wanted {
                self.start(position, joining()).await;
            }
        }
    }

    /// Starts one process that is down.
    pub(crate) async fn start_only(&mut self, position: usize) {
        self.start(position, joining()).await;
    }

    pub(crate) async fn stop(&mut self, position: usize, orderly: bool) {
        let machine = &mut self.machines[position];
        if let Some(life) = &machine.life {
            self.tally.installs += life.node.inner().replication.transfers.counters().done;
            self.trace.step(&format!("{} {}", if orderly { "stop" } else { "kill" }, machine.name));
            lock(&self.directory).retain(|(node, _)| node.id() != machine.name);
            machine.stop(orderly).await;
            self.tally.crashes += 1;
        }
        self.publish();
    }

    /// Removes what is left of a machine that is no longer a member.
    pub(crate) async fn discard_unwanted(&mut self) {
        while let Some(position) = self.machines.iter().position(|machine| !machine.wanted) {
            self.stop(position, false).await;
            self.machines.remove(position).tell(&self.trace);
        }
    }

    pub(crate) fn publish(&self) {
        let members = self.machines.iter().filter(|machine| machine.wanted);
        self.history.set_holders(members.map(|it| Arc::clone(&it.disks.world)).collect());
        let lives = self.machines.iter().filter_map(|machine| machine.life.as_ref());
        *lock(&self.directory) =
            lives.map(|life| (life.node.clone(), Arc::clone(&life.host))).collect();
    }

    /// Injects one random event.
    pub(crate) async fn step(&mut self) {
        let some = self.index_below(self.machines.len());
        let name = self.machines[some].name.clone();
        match self.below(25) {
            0..3 => self.partition(),
            3..5 => self.isolate_leader(),
            5 => self.cut_one_way(some),
            6..8 => self.change_weather(),
            8 => {
                self.trace.step("the network is whole");
                self.air.heal();
            }
            9..11 => self.pause(some),
            11..13 => self.stop(some, false).await,
            13..16 => self.arm(some),
            16 => self.stop(some, true).await,
            17 => self.start_all().await,
            18 => self.join().await,
            19 => self.remove(some),
            20 => self.lose_disk(some).await,
            21 => self.hand_over(),
            22 => {
                self.trace.step("kill all");
                for position in 0..self.machines.len() {
                    self.stop(position, false).await;
                }
            }
            23 => self.poison(),
            _ => self.keep_house(&name, some),
        }
    }

    /// Restarts a machine with the next SQLite, or rarely with the current one again.
    async fn change_release(&mut self) {
        let (from, to) = match self.below(8) {
            0 if self.tally.upgrades > 0 && self.release == Release::Current => {
                (Release::Next, Release::Current)
            }
            _ => (Release::Current, Release::Next),
        };
        let candidates: Vec<_> = (0..self.machines.len())
            .filter(|it| self.machines[*it].wanted && self.machines[*it].release == from)
            .collect();
        if candidates.is_empty() {
            return;
        }
        if to == Release::Next && candidates.len() == 1 {
            // A downgrade of an upgraded cluster is a documented limit.
            self.release = Release::Next;
        }
        let position = candidates[self.index_below(candidates.len())];
        self.trace.step(&format!("{} gets the release {to:?}", self.machines[position].name));
        self.tally.upgrades += 1;
        self.stop(position, self.below(3) > 0).await;
        self.machines[position].release = to;
        self.start_only(position).await;
    }

    fn partition(&mut self) {
        let sides: Vec<bool> = self.machines.iter().map(|_| self.below(2) == 0).collect();
        self.tally.cuts += 1;
        let both_ways = self.below(4) > 0;
        let names = |side: bool| -> Vec<String> {
            let members = self.machines.iter().zip(&sides).filter(|(_, on)| **on == side);
            members.map(|(machine, _)| machine.name.clone()).collect()
        };
        let (left, right) = (names(true), names(false));
        self.trace.step(&format!("cut {left:?} from {right:?}, both ways: {both_ways}"));
        self.cut(&left, &right, both_ways);
    }

    pub(crate) fn isolate_leader(&mut self) {
        let leads =
            |machine: &&Machine| machine.running().is_some_and(|life| life.node.is_leader());
        let Some(leader) = self.machines.iter().find(leads).map(|machine| machine.name.clone())
        else {
            return;
        };
        let others: Vec<String> = self
            .machines
            .iter()
            .map(|machine| machine.name.clone())
            .filter(|n| *n != leader)
            .collect();
        let both_ways = self.below(3) > 0;
        self.trace.step(&format!("isolate leader {leader}, both ways: {both_ways}"));
        self.tally.cuts += 1;
        self.cut(&[leader], &others, both_ways);
    }

    fn cut(&self, from: &[String], to: &[String], both_ways: bool) {
        for from in from {
            for to in to {
                self.air.cut(&address(from), &address(to));
                if both_ways {
                    self.air.cut(&address(to), &address(from));
                }
            }
        }
    }

    fn cut_one_way(&mut self, from: usize) {
        let to = self.index_below(self.machines.len());
        let (from, to) = (self.machines[from].name.clone(), self.machines[to].name.clone());
        if from != to {
            self.trace.step(&format!("{from} is not heard by {to}"));
            self.tally.cuts += 1;
            self.cut(&[from], &[to], false);
        }
    }

    fn change_weather(&mut self) {
        let fault_rates = FaultRates {
            delay_ms: 1 << self.below(10),
            lost: [0, 10, 50, 200][self.index_below(4)],
            doubled: [0, 50, 300][self.index_below(3)],
            broken: [0, 50, 300][self.index_below(3)],
        };
        self.trace.step(&format!("{fault_rates:?}"));
        self.air.set_fault_rates(fault_rates);
    }

    fn pause(&mut self, position: usize) {
        let machine = &self.machines[position];
        let Some(life) = machine.running() else { return };
        self.trace.step(&format!("pause {}", machine.name));
        self.tally.pauses += 1;
        life.host.pause.set(true);
    }

    fn resume(&self, machine: &Machine) {
        if let Some(life) = machine.life.as_ref().filter(|life| life.host.pause.is_set()) {
            self.trace.step(&format!("{} goes on", machine.name));
            life.host.pause.set(false);
        }
    }

    /// Arms a fault at one of the next operations on a machine's disks.
    fn arm(&mut self, position: usize) {
        let after = self.below(8 << self.below(7));
        let event = match self.below(10) {
            0..5 => Event::Stop,
            5..8 => Event::Torn(u16::try_from(self.below(5000)).unwrap()),
            8 => Event::Fail,
            _ => Event::Full(1 + self.below(60)),
        };
        let machine = &self.machines[position];
        self.trace.step(&format!("{event:?} at {} after {after} operations", machine.name));
        machine.disks.world.arm_another(after, event);
        self.tally.faults += 1;
    }

    pub(crate) async fn join(&mut self) {
        let taken = |name: &str| self.machines.iter().any(|machine| machine.name == name);
        let Some(name) = NAMES.into_iter().find(|name| !taken(name)) else { return };
        self.trace.step(&format!("{name} joins"));
        self.tally.joins += 1;
        self.add_machine(name);
        self.start(self.machines.len() - 1, joining()).await;
    }

    fn remove(&mut self, position: usize) {
        if self.reduced || self.settled < 3 || position >= self.settled {
            return;
        }
        let name = self.machines[position].name.clone();
        self.trace.step(&format!("remove {name}"));
        self.tally.removals += 1;
        self.reduced = true;
        self.machines[position].wanted = false;
        self.publish();
        self.errand(move |life| {
            let (life, name) = ((life.node.clone(), Arc::clone(&life.host)), name.clone());
            Box::pin(async move {
                let route = route(10_000);
                drop(life.1.run(life.0.remove(&name, &route)).await);
            })
        });
    }

    /// Sends a write that fails on every node.
    fn poison(&mut self) {
        self.trace.step("a poisoned write");
        self.errand(|life| {
            let node = life.node.clone();
            let host = Arc::clone(&life.host);
            Box::pin(async move {
                let write =
                    crate::testing::simulator::node::write(&["DELETE FROM marks -- poison"]);
                assert!(execute(&node, &host, write, 10_000).await.is_err(), "it was acknowledged");
            })
        });
    }

    fn hand_over(&mut self) {
        let to = self.index_below(self.machines.len() + 1);
        let to = self.machines.get(to).map(|machine| machine.name.clone());
        self.trace.step(&format!("leadership to {to:?}"));
        self.tally.handovers += 1;
        self.errand(move |life| {
            let (life, to) = ((life.node.clone(), Arc::clone(&life.host)), to.clone());
            Box::pin(async move {
                let route = route(10_000);
                drop(life.1.run(life.0.step_down(to.as_deref(), &route)).await);
            })
        });
    }

    /// Sends an administrative request to a random node.
    fn errand(&mut self, ask: impl Fn(&Life) -> futures_util::future::BoxFuture<'static, ()>) {
        let lives: Vec<&Life> =
            self.machines.iter().filter_map(|machine| machine.running()).collect();
        if !lives.is_empty() {
            let errand = ask(lives[self.index_below(lives.len())]);
            self.admin_requests.push(tokio::spawn(errand));
        }
    }

    async fn lose_disk(&mut self, position: usize) {
        if self.reduced || self.settled < 3 || position >= self.settled {
            return;
        }
        self.reduced = true;
        self.tally.lost_disks += 1;
        self.stop(position, false).await;
        let machine = &mut self.machines[position];
        self.trace.step(&format!("{} loses its disk", machine.name));
        machine.tell(&self.trace);
        machine.lose_disk(self.trace.is_keeping());
        self.start(position, joining()).await;
    }

    fn keep_house(&mut self, name: &str, position: usize) {
        let Some(life) = self.machines[position].running() else { return };
        let keep = self.below(10);
        self.trace.step(&format!("{name} folds its WAL and keeps {keep} entries"));
        life.node.inner().state.engine.checkpoint_if_due(u64::MAX, 1);
        self.tally.purges += 1;
        let (node, host) = (life.node.clone(), Arc::clone(&life.host));
        let purge = async move {
            drop(host.run(node.snapshot(Some(keep))).await);
        };
        self.admin_requests.push(tokio::spawn(purge));
    }

    /// Cleans up dead processes, restarts some of them, and resumes some paused ones.
    pub(crate) async fn start_maintenance(&mut self) {
        for position in 0..self.machines.len() {
            if let Some(reason) = self.machines[position].trouble() {
                let name = &self.machines[position].name;
                tracing::info!("{name}: {reason}");
                self.trace.step(&format!("{name} has stopped"));
                self.stop(position, false).await;
            }
            if self.below(3) == 0 {
                self.resume(&self.machines[position]);
            }
            let down = self.machines[position].life.is_none();
            if down && self.machines[position].wanted && self.below(3) == 0 {
                self.start(position, joining()).await;
            }
        }
        self.watch();
    }

    /// Checks the invariants that hold at all times.
    pub(crate) fn watch(&self) {
        for machine in &self.machines {
            let Some(life) = machine.running() else { continue };
            let inner = life.node.inner();
            let view = inner.replication.consensus.view();
            if view.leads {
                self.air.witness(|witness| {
                    witness.leads(view.term, inner.base.identity.raft_id, &machine.name);
                });
            }
        }
        assert!(
            !crate::testing::simulator::schedules::has_panicked(),
            "something panicked, see above"
        );
        let violation = self.air.witness(|witness| witness.violation().map(str::to_owned));
        assert_eq!(violation, None);
        self.history.check();
    }

    /// Ends all faults, and checks that the cluster recovers with correct data.
    pub(crate) async fn heal(&mut self) {
        self.trace.step("heal");
        self.air.heal();
        for machine in &self.machines {
            self.resume(machine);
            machine.disks.world.disarm_unless_stopped();
        }
        // A paused node learns only now what happened to it.
        tokio::time::sleep(Duration::from_millis(100)).await;
        for position in 0..self.machines.len() {
            if self.machines[position].trouble().is_some() {
                self.stop(position, false).await;
            }
        }
        self.start_all().await;
        self.end_errands().await;
        self.serve_again(false).await;
        self.end_clients().await;
        self.whole().await;
        self.discard_unwanted().await;
        // A lease may have expired meanwhile, which is an entry.
        self.serve_again(true).await;
        self.compare().await;
        self.reduced = false;
        self.settled = self.machines.len();
        self.watch();
    }

    /// The final check, which resolves the writes with an unknown outcome.
    pub(crate) async fn settle(&mut self) {
        // Idle time is most of a schedule's cost, so only some schedules wait for the slow timers.
        let idle_time = Duration::from_secs(if self.below(16) == 0 { 30 } else { 1 });
        tokio::time::sleep_until(self.air.last_arrival() + idle_time).await;
        let mut found = None;
        for machine in &self.machines {
            let Life { node, host, .. } = machine.life.as_ref().expect("all run");
            let level = Level::Linearizable;
            found = clients::read(&self.ledger, &self.trace, node, host, level).await;
            assert!(found.is_some(), "{} reads when all is calm", machine.name);
        }
        lock(&self.ledger).settle(&found.expect("there is a machine"));
        self.serve_again(true).await;
        self.compare().await;
        self.check_integrity().await;
        self.tally.last_resorts = self.history.last_resorts();
        self.tally.skips = self.history.skips();
        self.tally.seconds = self.trace.elapsed().as_secs();
        self.tally.terms = self.air.witness(|witness| witness.terms());
        self.tally.clients = lock(&self.ledger).tally;
    }

    pub(crate) async fn close(&mut self) {
        for position in 0..self.machines.len() {
            self.stop(position, true).await;
            self.machines[position].tell(&self.trace);
        }
    }
}

/// Joins through any member, and retries until it succeeds.
fn joining() -> Formation {
    Formation::Join {
        addresses: NAMES.iter().map(|name| address(name)).collect(),
        attempts: 1_000_000,
        interval: Duration::from_millis(300),
        credentials: None,
    }
}

/// Turns the history of writes on, which undos need.
pub(crate) fn record_history(options: &mut Options) {
    options.recording.history_keep = Duration::from_secs(100_000);
    options.recording.history_bytes_max = 200_000;
}
