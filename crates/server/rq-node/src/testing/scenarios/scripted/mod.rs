//! Scripted scenarios in the simulated cluster, each with an exact expected outcome.

mod admission;
mod budgets;
mod cancels;
mod directories;
mod drains;
mod failovers;
mod links;
mod lock_queue;
mod long_reads;
mod long_writes;
mod mounts;
mod priorities;
mod restores;
mod skips;
mod space;
mod upgrades;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_sql::Rights;
use rq_sync::lock;
use tokio::time::Instant;

use crate::{
    Error, Level,
    replication::raft::consensus::LEADERSHIP_INTERVAL,
    testing::simulator::{
        node::write,
        schedules::{
            clients::{execute, route},
            machine::Life,
            script::{of_three, of_three_with, seconds},
            story::Story,
        },
    },
};

#[test]
fn a_leader_without_a_quorum_steps_down_and_another_takes_over() {
    of_three(&async |story| {
        let old = story.leader().expect("a cluster that takes writes has a leader");
        story.cut_off(old);
        assert!(story.ask(old, "INSERT INTO marks VALUES (-1, 'lost')").await.is_err());
        assert!(!story.keys(old, Level::Linearizable).await, "nobody confirms it");
        assert!(!story.life(old).node.is_leader(), "it knows that it has no quorum");
        assert!(!story.keys(old, Level::Weak).await, "it does not believe to lead");
        assert!(story.keys(old, Level::None).await, "its own data it still shows");
        let new = story.leader().expect("the others have elected one");
        assert!(new != old && story.keys(new, Level::Linearizable).await);
        // The node is lost, with the entries that only it had.
        story.air.heal();
        seconds(10).await;
        story.ask(new, "DELETE FROM marks WHERE key = -1").await.unwrap();
    });
}

/// The node's proposals may still be committed, but it never learns of that, as if its disk could not store the new
/// leader's vote.
#[test]
fn a_leader_that_gave_leadership_away_keeps_nobody_waiting() {
    of_three(&async |story| {
        let old = story.leader().expect("a cluster that takes writes has a leader");
        story.cut_off(old);
        let consensus = &story.life(old).node.inner().replication.consensus;
        let giving = async {
            tokio::time::sleep(Duration::from_millis(10)).await;
            assert!(consensus.leads(), "its lease is not over");
            consensus.mark_transferred(consensus.term());
            assert!(!consensus.leads() && consensus.leader().is_none());
            Instant::now()
        };
        let writing = story.ask(old, "INSERT INTO marks VALUES (-1, 'lost')");
        let (end, given) = tokio::join!(writing, giving);
        assert!(matches!(end, Err(Error::OutcomeUnknown(_))), "{end:?}");
        let waited = given.elapsed();
        assert!(waited <= LEADERSHIP_INTERVAL, "a client waits {waited:?}");
        seconds(10).await;
        let new = story.leader().expect("the others have elected one");
        story.air.heal();
        seconds(10).await;
        story.ask(new, "DELETE FROM marks WHERE key = -1").await.unwrap();
    });
}

#[test]
fn a_removed_node_that_still_runs_disturbs_nobody() {
    of_three(&async |story| {
        let leader = story.leader().expect("a cluster that takes writes has a leader");
        let removed = (leader + 1) % 3;
        let term = story.life(leader).node.inner().replication.consensus.term();
        let name = story.machines[removed].name.clone();
        story.life(leader).node.remove(&name, &route(5_000)).await.unwrap();
        story.machines[removed].wanted = false;
        seconds(60).await;
        assert_eq!(story.leader(), Some(leader));
        assert_eq!(
            story.life(leader).node.inner().replication.consensus.term(),
            term,
            "nobody stood"
        );
        assert!(!story.life(removed).node.is_ready(), "it is a member no more");
        assert!(!story.keys(removed, Level::Linearizable).await);
    });
}

#[test]
fn tier2_a_node_that_lost_its_disk_has_no_vote_until_it_is_a_new_member() {
    of_three(&async |story| {
        let leader = story.leader().expect("a cluster that takes writes has a leader");
        let (lost, other) = ((leader + 1) % 3, (leader + 2) % 3);
        let number = story.life(lost).node.inner().base.identity.raft_id;
        // Of three nodes, one survives with its data, and one is empty.
        story.stop(other, false).await;
        story.stop(lost, false).await;
        story.machines[lost].lose_disk(false);
        story.start_only(lost).await;
        seconds(60).await;
        assert_eq!(story.leader(), None, "a quorum needs one that has its disk");
        assert!(
            story.life(lost).node.inner().base.identity.raft_id != number,
            "it is another member"
        );
        story.start_only(other).await;
        seconds(20).await;
        let members = story.life(other).node.inner().replication.consensus.members();
        assert_eq!(members.len(), 3, "{members:?}");
        assert!(members.iter().all(|member| member.raft_id != number), "{members:?}");
    });
}

/// Another node becomes the leader within two election timeouts of the last acknowledgement, even if leadership has
/// moved back since.
#[test]
fn tier2_a_leader_whose_log_is_full_transfers_leadership_in_time() {
    of_three(&async |story| {
        let full = story.leader().expect("a cluster that takes writes has a leader");
        let limit = story.life(full).node.inner().base.options.timing.election_timeout * 2;
        for time in 1..=2 {
            story.lead(full).await;
            let took = story.fill_log_of_leader(full, time).await;
            eprintln!("time {time}: another leads {took:?} after the last acknowledgement");
            assert!(
                took <= limit,
                "time {time}: another leads {took:?} after the last acknowledgement"
            );
            story.machines[full].disks.world.fill_log(false);
            seconds(3).await;
        }
        seconds(20).await;
        let leader = story.leader().expect("somebody leads");
        story.ask(leader, "DELETE FROM marks WHERE key < 0").await.unwrap();
    });
}

impl Story {
    /// Transfers leadership to a node.
    async fn lead(&self, position: usize) {
        let began = Instant::now();
        while self.leader() != Some(position) {
            assert!(began.elapsed() < Duration::from_secs(60), "it takes leadership");
            let Life { node, host, .. } = self.life(position);
            let name = &self.machines[position].name;
            // This fails if there is no leader at the moment, or the target is already the leader.
            drop(host.run(node.step_down(Some(name), &route(5_000))).await);
            seconds(1).await;
        }
    }

    /// Fills the leader's log disk under write load, until another node is the leader. Returns the time since the last
    /// acknowledgement.
    async fn fill_log_of_leader(&self, full: usize, time: i64) -> Duration {
        let last = Arc::new(Mutex::new(Instant::now()));
        self.machines[full].disks.world.fill_log(true);
        let writing = {
            let Life { node, host, .. } = self.life(full);
            let (node, host, last) = (node.clone(), Arc::clone(host), Arc::clone(&last));
            tokio::spawn(async move {
                for key in 1.. {
                    let key = -(key + 1_000_000 * time);
                    let insert = format!("INSERT INTO marks VALUES ({key}, hex(zeroblob(4000)))");
                    if execute(&node, &host, write(&[&insert]), 60_000).await.is_err() {
                        return;
                    }
                    *lock(&last) = Instant::now();
                    if !node.is_leader() {
                        return;
                    }
                }
            })
        };
        let began = Instant::now();
        while self.leader().is_none_or(|leader| leader == full) {
            assert!(began.elapsed() < Duration::from_secs(60), "it hands over");
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        let took = lock(&last).elapsed();
        writing.abort();
        took
    }
}

#[test]
fn requests_wait_for_a_leader_without_spinning() {
    of_three(&async |story| {
        for position in 0..3 {
            story.cut_off(position);
        }
        seconds(10).await;
        // Simulated time does not advance while a task is busy, so this completes only if no task is spinning.
        for position in 0..3 {
            let end = story.ask(position, "INSERT INTO marks VALUES (-2, 'lost')").await;
            assert_eq!(end, Err(Error::LeaderNotFound));
        }
    });
}

#[test]
fn a_change_of_voters_that_its_leader_did_not_finish_is_finished_by_the_next() {
    of_three(&async |story| {
        let leader = story.leader().expect("a cluster that takes writes has a leader");
        let removed = (leader + 1) % 3;
        story.join().await;
        let name = story.machines[removed].name.clone();
        for changed in ["promoted", "removed"] {
            let leader = story.leader().expect("a cluster that takes writes has a leader");
            if changed == "removed" {
                story.machines[removed].wanted = false;
                let Life { node, host, .. } = story.life((removed + 1) % 4);
                let (node, host, name) = (node.clone(), host.clone(), name.clone());
                tokio::spawn(async move {
                    let route = route(5_000);
                    drop(host.run(node.remove(&name, &route)).await);
                });
            }
            // The entry must be on enough nodes that the next leader has it.
            while story.between_voters() < 3 {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            story.stop(leader, false).await;
            seconds(10).await;
            // A removed node would join again.
            if story.machines[leader].wanted {
                story.start_only(leader).await;
            }
            seconds(10).await;
            let members = if changed == "removed" { 3 } else { 4 };
            for machine in story.machines.iter().filter(|machine| machine.wanted) {
                let consensus =
                    &machine.running().expect("it runs").node.inner().replication.consensus;
                assert!(!consensus.is_joint_consensus(), "{changed}: {}", machine.name);
                assert_eq!(consensus.view().members.len(), members, "{changed}");
            }
        }
    });
}

#[test]
fn a_demotion_that_the_next_leader_finishes_keeps_the_member() {
    of_three(&async |story| {
        story.join().await;
        story.whole().await;
        seconds(1).await;
        let leader = story.leader().expect("a cluster that takes writes has a leader");
        let name = story.machines[(leader + 1) % 4].name.clone();
        let node = story.life(leader).node.clone();
        let host = Arc::clone(&story.life(leader).host);
        let target = name.clone();
        story.air.set_round_trip(Duration::from_millis(40));
        tokio::spawn(async move {
            drop(host.run(node.set_vote(&target, false, &route(5_000))).await);
        });
        while story.between_voters() < 4 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        story.stop(leader, false).await;
        seconds(5).await;
        let node = &story.life(story.leader().expect("the others have elected one")).node;
        let members = node.inner().replication.consensus.members();
        assert!(members.iter().any(|it| it.peer.name == name && !it.voter), "{members:?}");
        node.set_vote(&name, true, &route(5_000)).await.unwrap();
        seconds(2).await;
    });
}

/// Only the new node and the old leader have the entry that adds the node.
#[test]
fn a_join_that_is_lost_with_its_leader_is_repeated() {
    of_three(&async |story| {
        for newcomer in [3, 4] {
            let leader = story.leader().expect("a cluster that takes writes has a leader");
            story.cut_off(leader);
            story.join().await;
            while story.life(newcomer).node.inner().replication.consensus.members().len()
                <= newcomer
            {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            // The attempt fails while the new node still has a leader.
            for machine in &story.machines[..newcomer] {
                story.air.refuse(&machine.address());
            }
            story.stop(leader, false).await;
            seconds(1).await;
            story.air.heal();
            seconds(12).await;
            let node = &story.life(newcomer).node;
            assert_eq!((node.is_ready(), node.removed_at_ms()), (true, None));
            story.heal().await;
        }
    });
}

#[test]
fn calls_after_a_shutdown_that_timed_out_fail_without_a_panic() {
    of_three(&async |story| {
        let consensus = &story.life(0).node.inner().replication.consensus;
        assert_eq!(futures_util::FutureExt::now_or_never(consensus.shutdown()), None);
        seconds(1).await;
        assert!(matches!(consensus.barrier().await, Err(Error::Stopped(_))));
        story.stop(0, true).await;
    });
}

#[test]
fn a_follower_asks_for_prompt_commit_notices_after_a_read_but_not_after_a_health_check() {
    of_three(&async |story| {
        let follower = (story.leader().unwrap() + 1) % 3;
        let node = &story.life(follower).node;
        let demand = &node.inner().state.progress.demand;
        while !demand.count_append() {}
        for (sql, is_unread) in [("SELECT 1", true), ("SELECT * FROM marks", false)] {
            let read = crate::Request::query(
                vec![rq_sql::Statement::new(sql)],
                Level::None,
                Rights::Unrestricted,
            );
            node.run(read, &crate::Route::HERE).await.unwrap().collect().await.unwrap();
            assert_eq!(demand.count_append(), is_unread, "{sql}");
        }
    });
}

#[test]
fn the_disk_gauge_knows_the_size_of_a_received_snapshot() {
    of_three_with(failovers::keep_log, &async |story| {
        let leader = story.leader().unwrap();
        let follower = (leader + 1) % 3;
        story.cut_off(follower);
        story.ask(leader, "CREATE TABLE large AS SELECT zeroblob(500000)").await.unwrap();
        seconds(10).await;
        for position in [leader, (leader + 2) % 3] {
            assert!(story.life(position).node.snapshot(Some(0)).await.unwrap());
        }
        seconds(10).await;
        story.air.heal();
        seconds(10).await;

        let receiver = story.life(follower).node.inner();
        assert_eq!(receiver.base.metrics.restores.get(), 1);
        assert!(receiver.state.health.gauge.database_bytes() > 500_000);
    });
}
