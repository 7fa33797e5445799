//! Entries that fail: what is skipped, and the schedules in which a simpler rule would lose an acknowledged write.
//!
//! Every scenario also checks that no entry is both applied and skipped, and that all nodes end with the same pages.

use rq_sql::Statement;
use rq_sqlite::SessionState;
use rq_sync::lock;

use crate::{
    Caller, Error, Impairment, Level, Session,
    testing::simulator::{
        node::{simulated_runtime, values, write},
        poison::Poison,
        schedules::{
            clients::{execute, route},
            script::seconds,
            story::Story,
            trace::Trace,
            watch_panics,
        },
        world::Fate,
    },
};

const POISON: &str = "CREATE TABLE poison (x)";

/// Runs a scenario in a cluster whose first node is the leader.
pub(super) fn in_cluster(nodes: usize, scenario: &impl AsyncFn(&mut Story)) {
    watch_panics();
    simulated_runtime().block_on(async {
        let mut story = Story::new(1, Trace::default());
        story.adjust = |options| options.snapshots.entries = 1_000_000;
        story.found(nodes, false).await;
        assert_eq!(story.leader(), Some(0));
        seconds(1).await;
        scenario(&mut story).await;
        story.watch();
        assert_eq!(story.parked(), [0; 0], "the scenario leaves nothing for the operator");
        story.heal().await;
        story.settle().await;
    });
}

impl Story {
    fn set_poison(&self, positions: impl IntoIterator<Item = usize>, poison: Poison) {
        for position in positions {
            *lock(&self.machines[position].disks.world.poison) = poison;
        }
    }

    /// The positions of the running nodes that are parked.
    pub(super) fn parked(&self) -> Vec<usize> {
        let running = (0..self.machines.len()).filter(|it| self.machines[*it].life.is_some());
        running
            .filter(|it| self.life(*it).node.inner().state.engine.parking.parked().is_some())
            .collect()
    }

    fn parked_index(&self, position: usize) -> u64 {
        self.life(position)
            .node
            .inner()
            .state
            .engine
            .parking
            .parked()
            .expect("the node is parked")
            .index
    }

    #[track_caller]
    pub(super) fn assert_advice(&self, position: usize, advice: &str) {
        let fault = self.life(position).node.apply_fault().unwrap_or_default();
        assert!(fault.contains(advice), "{fault}");
    }

    async fn has_poison_table(&self, position: usize) -> bool {
        let sql = "SELECT 1 FROM sqlite_schema WHERE name = 'poison'";
        !values(&self.life(position).node, sql, Level::None).await.unwrap().is_empty()
    }

    /// Restarts crashed processes for a minute, as a service manager would. Returns the number of crashes.
    async fn supervise(&mut self) -> usize {
        let mut crashes = 0;
        for _ in 0..60 {
            for position in 0..self.machines.len() {
                if self.machines[position].trouble().is_some() {
                    self.crash(position, Fate::Kill).await;
                    self.start_only(position).await;
                    crashes += 1;
                }
            }
            seconds(1).await;
            self.watch();
        }
        crashes
    }

    /// Commits a poisoned entry while the third node is down, so that the others promise and wait.
    async fn park_two(&mut self) {
        self.crash(2, Fate::Kill).await;
        assert!(self.ask(0, POISON).await.is_err());
        assert_eq!(self.parked(), [0, 1]);
    }
}

fn skipped() -> Result<(), Error> {
    Err(Error::Request(
        rq_api::error::Code::SqliteFailure,
        rq_sql::messages::SKIPPED_WRITE.to_owned(),
    ))
}

#[test]
fn tier2_an_entry_that_fails_everywhere_is_skipped_without_an_election() {
    in_cluster(3, &async |story| {
        let term = story.life(0).node.inner().replication.consensus.term();
        story.begin_clients();
        for position in 0..3 {
            assert_eq!(story.ask(position, POISON).await, skipped());
            seconds(1).await;
        }
        assert_eq!(story.life(0).node.inner().replication.consensus.term(), term);
        assert_eq!(story.life(2).node.counters()["store"]["num_entries_skipped"], 3);
        // The skips survive a power cut, and reach a node that joins later.
        story.crash(1, Fate::PowerCut).await;
        story.join().await;
        story.set_poison(0..4, Poison::Harmless);
        story.start_all().await;
        seconds(10).await;
    });
}

#[test]
fn an_entry_that_crashes_every_node_is_skipped() {
    in_cluster(3, &async |story| {
        story.set_poison(0..3, Poison::Crashes);
        assert!(story.ask(1, POISON).await.is_err());
        assert_eq!(story.supervise().await, 3 * 3);
        assert_eq!(story.history.skips(), 1);
    });
}

#[test]
fn a_single_node_skips_and_reports_possible_damage() {
    in_cluster(1, &async |story| {
        // A reboot before the entry is no obstacle.
        story.crash(0, Fate::PowerCut).await;
        story.start_all().await;
        seconds(5).await;
        assert_eq!(story.ask(0, POISON).await, skipped());
        assert!(matches!(
            story.life(0).node.status().impairments[..],
            [Impairment::PossibleDamage { .. }]
        ));
    });
}

#[test]
fn a_node_that_fails_alone_is_repaired() {
    for (position, poison, crashes) in [(0, Poison::Corrupts, 0), (2, Poison::Crashes, 4)] {
        in_cluster(3, &async |story| {
            story.set_poison(0..3, Poison::Harmless);
            story.set_poison([position], poison);
            story.ask(1, POISON).await.unwrap();
            assert_eq!(story.supervise().await, crashes);
            assert_eq!(story.life(position).node.counters()["store"]["num_repairs"], 1);
            assert!(story.has_poison_table(position).await);
        });
    }
}

#[test]
fn the_operator_decides_if_only_a_minority_has_applied() {
    in_cluster(3, &async |story| {
        story.set_poison([0], Poison::Harmless);
        story.ask(0, POISON).await.unwrap();
        seconds(10).await;
        story.assert_advice(1, "rqctl recover repair --from a");
        assert!(story.life(1).node.skip_entry(story.parked_index(1)).await.is_err());
        story.life(1).node.repair_from("a").await.unwrap();
        seconds(10).await;
        assert!(story.has_poison_table(2).await);
    });
}

#[test]
fn the_operator_decides_while_a_member_is_down() {
    in_cluster(3, &async |story| {
        story.park_two().await;
        let index = story.parked_index(1);
        story.assert_advice(1, "node c is unreachable");
        story.assert_advice(1, &format!("rqctl recover skip {index}"));
        assert!(story.keys(1, Level::None).await);
        assert!(story.life(1).node.skip_entry(index + 1).await.is_err());
        story.life(1).node.skip_entry(index).await.unwrap();
        seconds(5).await;
        story.ask(0, "CREATE TABLE later (x)").await.unwrap();
    });
}

/// The leader dies without responding. The commit is in the log of the client's node, which proves nothing.
#[test]
fn a_skipped_commit_whose_response_was_lost_is_neither_acknowledged_nor_sent_again() {
    in_cluster(3, &async |story| {
        let caller = Caller {
            route: route(60_000),
            level: Level::Linearizable,
            rights: crate::SessionRights::UNRESTRICTED,
            releases_lock: false,
            holds_lock: false,
            begin: crate::BeginOption::AsWritten,
        };
        let mut session = Session::new(story.life(1).node.clone(), SessionState::default());
        for sql in ["BEGIN", POISON] {
            session.execute(Statement::new(sql), &caller).await.unwrap();
        }
        story.set_poison([0], Poison::Crashes);
        let (commit, _) =
            tokio::join!(session.execute(Statement::new("COMMIT"), &caller), story.supervise());
        assert!(commit.is_err(), "a skipped commit was acknowledged");
        assert_eq!(story.history.skips(), 1);
    });
}

#[test]
fn a_skipped_write_whose_response_was_lost_is_not_sent_again() {
    in_cluster(3, &async |story| {
        story.set_poison([0], Poison::Crashes);
        let node = story.life(1).node.clone();
        let host = std::sync::Arc::clone(&story.life(1).host);
        let (written, _) =
            tokio::join!(execute(&node, &host, write(&[POISON]), 60_000), story.supervise());
        assert!(written.is_err());
        assert_eq!(story.history.skips(), 1);
    });
}

/// The entry would succeed on the new node, whose promise nobody waits for.
#[test]
fn tier2_a_joining_node_does_not_apply_ahead_of_the_deciders() {
    in_cluster(3, &async |story| {
        story.park_two().await;
        story.join().await;
        story.set_poison([3], Poison::Harmless);
        seconds(20).await;
        assert!(!story.has_poison_table(3).await);
        assert_eq!(story.parked_index(3), story.parked_index(0));
        story.start_all().await;
        seconds(20).await;
        assert_eq!(story.history.skips(), 1);
    });
}

/// The second node has promised and missed the decision. It would run the entry if a node that began with a snapshot
/// reported it as applied.
#[test]
fn a_snapshot_does_not_make_a_skipped_entry_look_applied() {
    in_cluster(3, &async |story| {
        story.park_two().await;
        story.cut_off(1);
        story.start_all().await;
        seconds(20).await;
        assert_eq!((story.history.skips(), story.parked()), (1, vec![1]));
        story.air.heal();
        story.set_poison([1], Poison::Harmless);
        story.crash(1, Fate::Kill).await;
        for position in [0, 2] {
            story.life(position).node.snapshot(Some(0)).await.unwrap();
        }
        seconds(1).await;
        story.join().await;
        seconds(20).await;
        let newcomer = story.life(3).node.inner();
        assert_eq!(story.life(3).node.counters()["store"]["num_restores"], 1);
        assert_eq!(
            newcomer.metadata().parking.unwrap().skipped.len(),
            1,
            "the entry is reported as applied"
        );
    });
}

/// The leader acknowledges the entry, loses it in a power cut, and then fails on it like all others.
#[test]
fn tier2_an_entry_from_before_a_power_cut_is_not_skipped() {
    // Without crashes, the node parks before it has a read index.
    for (nodes, poison, crashes) in [
        (1, Poison::Crashes, 3),
        (3, Poison::Crashes, 9),
        (1, Poison::Corrupts, 0),
        (3, Poison::Corrupts, 0),
    ] {
        in_cluster(nodes, &async |story| {
            story.set_poison(0..nodes, poison);
            story.set_poison([0], Poison::Harmless);
            story.ask(0, POISON).await.unwrap();
            story.set_poison([0], poison);
            story.crash(0, Fate::PowerCut).await;
            story.start_all().await;
            assert_eq!(story.supervise().await, crashes);
            assert_eq!(story.parked().len(), nodes);
            story.assert_advice(nodes - 1, "node a may have applied it before a reboot");
            // A version without the bug saves the write.
            story.set_poison(0..nodes, Poison::Harmless);
            story.stop(0, true).await;
            story.start_all().await;
            seconds(20).await;
            assert!(story.has_poison_table(nodes - 1).await);
        });
    }
}

#[test]
fn a_promise_outlives_a_reboot() {
    in_cluster(3, &async |story| {
        story.park_two().await;
        story.set_poison(0..2, Poison::Harmless);
        for position in 0..2 {
            story.crash(position, Fate::PowerCut).await;
        }
        story.start_all().await;
        seconds(20).await;
        assert_eq!(story.history.skips(), 1);
    });
}
