//! A fault that holds one lane's requests or responses across an election, and releases them follower by follower.
//!
//! The deposed leader then receives responses that were true when they were sent. They must neither renew its lease nor
//! confirm a read.

use std::{sync::Arc, time::Duration};

use rq_sql::{Statement, Value};
use rq_transport::Lane;
use tokio::time::sleep;

use crate::{
    Level, Request,
    testing::simulator::{
        node::write,
        schedules::{clients, machine::address, network::Leg, story::Story},
        seeded::Seeded,
    },
};

/// The number and size of the writes that fill the pipeline to a follower, so that later requests are sent late.
const LARGE_WRITES: usize = 8;
const LARGE_WRITE_BYTES: usize = 140_000;
/// How often, and how many times, the fault checks for a new leader. The held calls must not time out meanwhile.
const ELECTION_POLL: Duration = Duration::from_millis(100);
const ELECTION_POLLS: usize = 35;

impl Story {
    /// Holds a random lane of a healthy cluster.
    pub(super) async fn hold_random_lane(&mut self) {
        let lane = [Lane::Append, Lane::Append, Lane::Append, Lane::Control, Lane::Service]
            [self.index_below(5)];
        let leg = if self.below(4) == 0 { Leg::Request } else { Leg::Response };
        sleep(Duration::from_millis(self.below(2000))).await;
        self.hold_lane_across_election(lane, leg, self.below(2) == 0).await;
    }

    /// Holds the leader's calls on one lane, isolates the leader until it is replaced, and then releases the calls.
    pub(crate) async fn hold_lane_across_election(
        &mut self,
        lane: Lane,
        leg: Leg,
        fills_pipeline: bool,
    ) {
        let Some(leader) = self.leader().filter(|_| self.machines.len() >= 3) else { return };
        let mut followers: Vec<_> =
            self.machines.iter().map(|machine| address(&machine.name)).collect();
        let caller = followers.remove(leader);
        self.trace.step(&format!("hold each {leg:?} on the {lane:?} lane of {caller}"));
        for follower in &followers {
            self.air.hold(&caller, follower, lane, leg);
        }
        for _ in 0..LARGE_WRITES {
            if fills_pipeline {
                self.start_large_write(leader);
            }
            sleep(Duration::from_millis(50)).await;
        }
        sleep(Duration::from_millis(200)).await;
        self.cut_off(leader);
        let isolation = tokio::time::Instant::now();

        let successor = self.wait_for_successor(leader).await;
        if let Some(successor) = successor {
            self.tally.held_lanes += 1;
            let (life, chance) = (self.life(successor), Seeded::new(self.below(u64::MAX), 0));
            for _ in 0..4 {
                clients::write(&self.ledger, &self.trace, &life.node, &life.host, &chance).await;
            }
        }
        let mut is_misdated = false;
        while !followers.is_empty() {
            let follower = followers.remove(self.index_below(followers.len()));
            self.trace.step(&format!("release the calls to {follower}"));
            if leg == Leg::Request {
                self.air.reconnect(&caller, &follower);
            }
            self.air.release(&caller, &follower).await;
            // After an early election, a correctly dated response may still be younger than the lease.
            let age = self.life(leader).node.inner().replication.consensus.since_quorum_ack();
            is_misdated |= age.is_some_and(|age| age < isolation.elapsed());
            self.start_linearizable_read(leader);
            sleep(Duration::from_millis(5 + self.below(100))).await;
        }
        sleep(Duration::from_millis(200)).await;
        self.watch();
        assert!(
            successor.is_none() || !is_misdated,
            "late responses count as contact with {caller} after its isolation"
        );
        self.air.heal();
    }

    /// Waits until another node is the only leader.
    async fn wait_for_successor(&self, deposed: usize) -> Option<usize> {
        for _ in 0..ELECTION_POLLS {
            sleep(ELECTION_POLL).await;
            if self.leader().is_some() && !self.life(deposed).node.is_leader() {
                return self.leader();
            }
        }
        None
    }

    /// Starts a write that has no effect, and that hardly shrinks when it is compressed.
    fn start_large_write(&mut self, position: usize) {
        let chance = Seeded::new(self.below(u64::MAX), 0);
        let padding: Vec<_> =
            (0..LARGE_WRITE_BYTES / 8).flat_map(|_| chance.next().to_le_bytes()).collect();
        let statement =
            Statement::with("DELETE FROM marks WHERE ? IS NULL", [Value::Blob(padding)]);
        let request = Request { statements: vec![statement], ..write(&[]) };
        let life = self.life(position);
        let (node, host) = (life.node.clone(), Arc::clone(&life.host));
        self.clients.push(tokio::spawn(async move {
            // A client that still waited would make the deposed leader append further entries.
            drop(clients::execute(&node, &host, request, 100).await);
        }));
    }

    fn start_linearizable_read(&mut self, position: usize) {
        let life = self.life(position);
        let (node, host) = (life.node.clone(), Arc::clone(&life.host));
        let (ledger, trace) = (Arc::clone(&self.ledger), self.trace.clone());
        self.clients.push(tokio::spawn(async move {
            clients::read(&ledger, &trace, &node, &host, Level::Linearizable).await;
        }));
    }
}
