//! Drains that the cluster remembers, and concurrent conditional changes.
//!
//! `RQ_DRAIN_SCHEDULES` sets the number of random clusters, and `RQ_SEED` the seed of the first.

use std::time::Duration;

use tokio::{task::JoinHandle, time::sleep};

use crate::{
    MemberChange, Options,
    testing::simulator::{
        node::simulated_runtime,
        schedules::{
            machine::Life,
            script::{of_three, of_three_with, seconds},
            story::Story,
            trace::Trace,
            watch_panics,
        },
    },
};

/// A drain that outlasts the jumps of the simulated wall clock.
pub(super) const LONG_DRAIN: MemberChange = MemberChange::Drain(Duration::from_secs(24 * 60 * 60));

impl Story {
    /// Submits a change to the leader after `delay_ms`, for the membership that is current now.
    fn submit(&self, position: usize, change: MemberChange, delay_ms: usize) -> JoinHandle<bool> {
        let Life { node, host, .. } = self.life(self.leader().expect("there is a leader"));
        let (node, host, name) = (node.clone(), host.clone(), self.machines[position].name.clone());
        let version = node.versioned_members().version;
        tokio::spawn(async move {
            sleep(Duration::from_millis(delay_ms as u64)).await;
            host.run(node.change_member(&name, change, &version)).await == Some(Ok(()))
        })
    }

    async fn accepts(&self, position: usize, change: MemberChange) -> bool {
        self.submit(position, change, 0).await.unwrap()
    }

    fn drain_count(&self) -> usize {
        let members =
            self.life(self.leader().expect("there is a leader")).node.versioned_members().members;
        members.iter().filter(|(_, expiry)| expiry.is_some()).count()
    }

    /// Checks, for this long, that the undrained voters are a quorum in every node's membership.
    async fn check_quorum_for(&self, milliseconds: usize) {
        for _ in 0..milliseconds.div_ceil(5) {
            for life in self.machines.iter().filter_map(|machine| machine.running()) {
                let mut voters = life.node.versioned_members().members;
                voters.retain(|(member, _)| member.voter);
                let undrained = voters.iter().filter(|(_, expiry)| expiry.is_none()).count();
                assert!(undrained > voters.len() / 2, "{voters:?}");
            }
            sleep(Duration::from_millis(5)).await;
        }
    }
}

#[test]
fn a_drain_survives_a_failover_and_ends_with_a_restart() {
    let prefer_first = |options: &mut Options| {
        options.leader_priority = u64::from(options.node_id.as_deref() == Some("a"));
        options.reap.voters_after = Duration::from_secs(4);
    };
    of_three_with(prefer_first, &async |story| {
        seconds(1).await;
        assert!(story.accepts(0, LONG_DRAIN).await);
        seconds(2).await;
        let term = story.life(0).node.inner().replication.consensus.term();
        seconds(15).await;
        assert_eq!(story.life(0).node.inner().replication.consensus.term(), term);
        let successor = story.leader().unwrap();
        assert_ne!(successor, 0);
        story.stop(successor, false).await;
        seconds(10).await;
        assert_eq!((story.leader(), story.drain_count()), (Some(3 - successor), 1));
        assert_eq!(story.life(0).node.members().len(), 3, "reaping would leave no quorum");
        story.start_only(successor).await;
        seconds(2).await;
        for change in [LONG_DRAIN, MemberChange::Demote, MemberChange::Remove] {
            assert!(!story.accepts(successor, change).await, "{change:?}");
        }
        story.stop(0, true).await;
        seconds(6).await;
        assert_eq!(story.drain_count(), 1, "a drained node is not reaped");
        story.start_only(0).await;
        seconds(4).await;
        assert_eq!(story.drain_count(), 0);
    });
}

#[test]
fn a_drain_expires_but_does_not_end_with_a_partition() {
    of_three(&async |story| {
        seconds(1).await;
        story.cut_off(1);
        assert!(story.accepts(1, LONG_DRAIN).await);
        story.air.heal();
        seconds(5).await;
        assert_eq!(story.drain_count(), 1);
        assert!(story.accepts(1, MemberChange::Drain(Duration::from_secs(2))).await);
        seconds(3).await;
        assert_eq!(story.drain_count(), 0);
    });
}

#[test]
fn a_drained_node_leads_if_no_other_can() {
    of_three(&async |story| {
        seconds(1).await;
        assert!(story.accepts(1, LONG_DRAIN).await);
        story.stop(2, false).await;
        story.ask(0, "DELETE FROM marks WHERE key = -1").await.unwrap();
        story.stop(0, false).await;
        // Only the drained node has the last entry.
        story.start_only(2).await;
        seconds(10).await;
        story.ask(1, "DELETE FROM marks WHERE key = -1").await.unwrap();
        assert_eq!((story.leader(), story.drain_count()), (Some(2), 1));
    });
}

#[test]
fn tier2_concurrent_changes_and_failovers_leave_a_quorum_of_undrained_voters() {
    let variable =
        |name, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let first = variable("RQ_SEED", 1);
    for seed in first..first + variable("RQ_DRAIN_SCHEDULES", 3) {
        eprintln!("RQ_SEED={seed}");
        watch_panics();
        simulated_runtime().block_on(Box::pin(run_random_changes(seed)));
    }
}

async fn run_random_changes(seed: u64) {
    use MemberChange::{Demote, Drain, Promote, Remove, Resume};

    let changes = [
        LONG_DRAIN,
        LONG_DRAIN,
        LONG_DRAIN,
        Drain(Duration::from_secs(2)),
        Resume,
        Promote,
        Demote,
        Remove,
    ];
    let mut story = Story::new(seed, Trace::default());
    story.found(5, false).await;
    story.air.set_round_trip(Duration::from_millis(20));
    let mut requests = Vec::new();
    for _ in 0..20 {
        story.check_quorum_for(1500).await;
        let Some(leader) = story.leader() else { continue };
        for _ in 0..3 {
            let change = changes[story.index_below(changes.len())];
            requests.push(story.submit(story.index_below(5), change, story.index_below(30)));
        }
        story.check_quorum_for(story.index_below(100)).await;
        match story.index_below(6) {
            0 => story.stop(leader, false).await,
            1 => story.cut_off(leader),
            _ => continue,
        }
        story.check_quorum_for(3000).await;
        story.air.heal();
        story.air.set_round_trip(Duration::from_millis(20));
        story.start_all().await;
    }
    let results = futures_util::future::try_join_all(requests).await.unwrap();
    assert!(results.contains(&true) && results.contains(&false), "{results:?}");
    story.close().await;
}
