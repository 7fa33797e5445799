//! Runs a scripted sequence of faults instead of a random one.

use std::time::Duration;

use crate::{
    Error, Level, Options,
    testing::simulator::{
        node::{simulated_runtime, write},
        schedules::{
            clients::{self, execute},
            machine::{Life, address},
            story::Story,
            trace::Trace,
            watch_panics,
        },
        world::Fate,
    },
};

/// Runs a scenario for two seeds, each with a cluster of three.
pub(crate) fn of_three(scenario: &impl AsyncFn(&mut Story)) {
    of_three_with(|_| {}, scenario);
}

/// Like [`of_three`], with other options.
pub(crate) fn of_three_with(adjust: fn(&mut Options), scenario: &impl AsyncFn(&mut Story)) {
    for seed in 1..=2 {
        watch_panics();
        simulated_runtime().block_on(async {
            let mut story = Story::new(seed, Trace::default());
            story.adjust = adjust;
            story.found(3, false).await;
            scenario(&mut story).await;
            story.watch();
            story.heal().await;
            story.settle().await;
        });
    }
}

pub(crate) async fn seconds(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

impl Story {
    pub(crate) fn life(&self, position: usize) -> &Life {
        self.machines[position].life.as_ref().expect("it runs")
    }

    /// The position of the leader, if there is one.
    pub(crate) fn leader(&self) -> Option<usize> {
        self.machines
            .iter()
            .position(|machine| machine.running().is_some_and(|life| life.node.is_leader()))
    }

    /// The number of nodes that know of an unfinished change of voters.
    pub(crate) fn between_voters(&self) -> usize {
        let lives = self.machines.iter().filter_map(|machine| machine.running());
        lives.filter(|life| life.node.inner().replication.consensus.is_joint_consensus()).count()
    }

    pub(crate) async fn keys(&self, position: usize, level: Level) -> bool {
        let Life { node, host, .. } = self.life(position);
        clients::read(&self.ledger, &self.trace, node, host, level).await.is_some()
    }

    pub(crate) fn cut_off(&self, position: usize) {
        let name = &self.machines[position].name;
        for other in self.machines.iter().filter(|other| other.name != *name) {
            self.air.cut(&address(name), &address(&other.name));
            self.air.cut(&address(&other.name), &address(name));
        }
    }

    pub(crate) async fn crash(&mut self, position: usize, fate: Fate) {
        self.machines[position].fate = Some(fate);
        self.stop(position, false).await;
    }

    /// Sends a request of a client to one node.
    pub(crate) async fn ask(&self, position: usize, sql: &str) -> Result<(), Error> {
        let Life { node, host, .. } = self.life(position);
        execute(node, host, write(&[sql]), 5_000).await.map(drop)
    }
}
