//! Updates of SQLite: each rule of `control/upgrading`, in the schedule that loses a write or stops without it.
//!
//! Each write stores the version of the SQLite that runs it.

use std::time::Duration;

use rq_sql::Value;

use crate::{
    Impairment, Level,
    testing::simulator::{
        node::{simulated_runtime, values},
        schedules::{machine::address, script::seconds, story::Story, trace::Trace, watch_panics},
        versions::Release,
        world::Fate,
    },
};

const INSERT: &str = "INSERT INTO versions VALUES (simulated_version())";
const OLD: &str = "3.55.0";
const NEW: &str = "3.56.0";

/// Runs a scenario in a cluster whose first node is the leader, and checks the rows on all nodes afterwards.
fn check(nodes: usize, release: Release, expected: &[&str], scenario: &impl AsyncFn(&mut Story)) {
    watch_panics();
    simulated_runtime().block_on(async {
        let mut story = Story::new(1, Trace::default());
        story.adjust = |options| options.snapshots.entries = 1_000_000;
        story.release = release;
        story.found(nodes, false).await;
        story.ask(0, "CREATE TABLE versions (v)").await.unwrap();
        seconds(1).await;
        scenario(&mut story).await;
        story.heal().await;
        let expected: Vec<_> =
            expected.iter().map(|it| Value::Text(it.as_bytes().to_vec())).collect();
        for position in 0..story.machines.len() {
            let rows =
                values(&story.life(position).node, "SELECT v FROM versions", Level::None).await;
            assert_eq!(rows.unwrap(), expected, "node {position}");
        }
    });
}

impl Story {
    async fn install(&mut self, position: usize, release: Release) {
        self.stop(position, true).await;
        self.machines[position].release = release;
        self.start_only(position).await;
    }

    /// One step of a rollout: returns at the first moment at which the restarted node is ready.
    async fn roll_out(&mut self, position: usize, release: Release) {
        self.install(position, release).await;
        for _ in 0..6000 {
            if self.life(position).node.is_ready() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        panic!("not ready: {}", self.waits_for(position));
    }

    fn waits_for(&self, position: usize) -> String {
        let impairments = self.life(position).node.status().impairments.into_iter();
        let sentences = impairments.filter_map(|impairment| match impairment {
            Impairment::Upgrading { sentence, .. } => Some(sentence),
            _ => None,
        });
        sentences.collect()
    }

    /// The first node acknowledges a write that no other node applies, and then stops. The others are upgraded.
    async fn acknowledge_alone(&mut self, fate: Fate) -> u64 {
        self.roll_out(1, Release::Next).await;
        self.stop(2, true).await;
        // The second node stores the entry, but still pauses after its last copy.
        self.ask(0, "SELECT 1").await.unwrap();
        tokio::time::sleep(Duration::from_millis(400)).await;
        self.ask(0, INSERT).await.unwrap();
        self.air.cut(&address("b"), &address("a"));
        let index = self.life(0).node.last_change();
        self.crash(0, fate).await;
        self.air.heal();
        self.install(2, Release::Next).await;
        seconds(15).await;
        let awaited = self.waits_for(1);
        assert!(
            awaited.contains("start node a") && awaited.contains(&format!("recover apply {index}")),
            "{awaited}"
        );
        assert_eq!(self.history.last_resorts(), 0, "the reports of a majority are not enough");
        index
    }
}

#[test]
fn an_upgraded_follower_that_is_elected_keeps_the_effect_of_the_former_leader() {
    check(3, Release::Current, &[OLD, NEW], &async |story| {
        story.acknowledge_alone(Fate::Kill).await;
        story.roll_out(0, Release::Current).await;
        story.ask(1, INSERT).await.unwrap();
    });
}

#[test]
fn a_write_before_the_first_upgrade_keeps_its_effect() {
    check(3, Release::Current, &[OLD], &async |story| {
        story.ask(0, INSERT).await.unwrap();
        for position in [1, 2] {
            story.crash(position, Fate::PowerCut).await;
        }
        for position in [1, 2] {
            story.install(position, Release::Next).await;
        }
    });
}

#[test]
fn no_node_runs_an_entry_that_another_has_passed_even_after_a_power_cut() {
    check(3, Release::Current, &[OLD], &async |story| {
        story.acknowledge_alone(Fate::Kill).await;
        story.cut_off(0);
        story.install(0, Release::Next).await;
        // Rule 3.
        story.crash(0, Fate::PowerCut).await;
    });
}

#[test]
fn an_entry_whose_effect_no_member_has_runs_on_the_new_sqlite() {
    check(3, Release::Current, &[NEW], &async |story| {
        story.acknowledge_alone(Fate::PowerCut).await;
        story.install(0, Release::Next).await;
    });
    check(1, Release::Current, &[NEW], &async |story| {
        story.ask(0, INSERT).await.unwrap();
        story.crash(0, Fate::PowerCut).await;
        story.roll_out(0, Release::Next).await;
    });
}

#[test]
fn the_operator_can_continue_without_a_lost_member() {
    check(3, Release::Current, &[NEW], &async |story| {
        let index = story.acknowledge_alone(Fate::Kill).await;
        story.machines[0].wanted = false;
        story.publish();
        assert!(story.life(1).node.apply_entry(index + 1).await.is_err());
        story.life(1).node.apply_entry(index).await.unwrap();
        seconds(5).await;
        assert_eq!(story.waits_for(1) + &story.waits_for(2), "");
    });
}

#[test]
fn a_rollout_never_waits_for_the_stopped_node() {
    check(3, Release::Current, &[OLD, NEW], &async |story| {
        story.begin_clients();
        story.roll_out(2, Release::Next).await;
        story.ask(2, INSERT).await.unwrap();
        story.roll_out(1, Release::Next).await;
        assert!(matches!(story.leader(), Some(1 | 2)), "rules 4 and 5");
        story.stop(0, true).await;
        story.ask(1, INSERT).await.unwrap();
        story.roll_out(0, Release::Next).await;
    });
}

#[test]
fn a_copy_does_not_keep_out_the_snapshot_that_the_log_needs() {
    check(3, Release::Current, &[OLD, OLD], &async |story| {
        story.roll_out(2, Release::Next).await;
        story.ask(0, INSERT).await.unwrap();
        while story.waits_for(2).is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        story.cut_off(2);
        for sql in ["SELECT 1", "SELECT 2", "SELECT 3", INSERT] {
            story.ask(0, sql).await.unwrap();
        }
        seconds(10).await;
        story.life(0).node.snapshot(Some(0)).await.unwrap();
        // The parked node reaches only the follower, whose database is ahead of its own log.
        story.air.heal();
        story.air.cut(&address("a"), &address("c"));
        story.air.cut(&address("c"), &address("a"));
        seconds(10).await;
        assert_ne!(story.waits_for(2), "");
        story.air.heal();
        seconds(10).await;
        assert_eq!(story.waits_for(2), "");
        assert_eq!(story.life(2).node.inner().base.metrics.restores.get(), 1);
    });
}

#[test]
fn a_downgrade_and_a_joining_node_keep_the_effects_of_both_versions() {
    check(3, Release::Current, &[NEW, OLD], &async |story| {
        for release in [Release::Next, Release::Current] {
            story.roll_out(1, release).await;
            story.roll_out(2, release).await;
            story.ask(0, INSERT).await.unwrap();
        }
        story.join().await;
    });
}

#[test]
fn the_last_resort_is_decided_again_after_a_wait() {
    check(3, Release::Current, &[NEW], &async |story| {
        let index = story.acknowledge_alone(Fate::PowerCut).await;
        let engine = &story.life(1).node.inner().state.engine;
        engine.parking.permit_any_sqlite(index);
        engine.parking.set_parked(engine.parking.parked());
        engine.applier.resume();
        assert_eq!(story.history.last_resorts(), 0);
        story.install(0, Release::Next).await;
    });
}
