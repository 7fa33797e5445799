//! The rules of mounts, each in the schedule that breaks without it. The ledger fails a test at the moment at which a
//! stale read becomes possible.
//!
//! The time is simulated, so durations are exact and the tests may assert them.

use std::{sync::Arc, time::Duration};

use rq_mount_protocol::{
    Action, Control, Departure, KnownWrites, Outcome, READ_LEASE, RENEWAL_INTERVAL,
};
use rq_sync::lock;
use tokio::time::{Instant, sleep, timeout};

use crate::{
    Level, MountRole, Options,
    testing::{
        scenarios::scripted::failovers::keep_log,
        simulator::{
            node::{values, write},
            schedules::{
                clients::execute,
                mounts::{LIST, MountLedger, SimulatedMount, Target},
                script::{of_three_with, seconds},
                story::Story,
            },
        },
    },
};

/// Runs a scenario with the tables of mounts, and passes it the position of the leader.
fn with_tables(adjust: fn(&mut Options), scenario: &impl AsyncFn(&mut Story, usize)) {
    of_three_with(adjust, &async |story| {
        let leader = story.leader().unwrap();
        let (node, host) = story.target(leader);
        execute(&node, &host, MountLedger::tables(), 10_000).await.unwrap();
        drop(node);
        scenario(story, leader).await;
        let list = values(&story.life(story.leader().unwrap()).node, LIST, Level::Strong).await;
        lock(&story.ledger).mounts.check(&list.unwrap());
    });
}

pub(super) async fn milliseconds(count: u64) {
    sleep(Duration::from_millis(count)).await;
}

impl Story {
    pub(super) fn target(&self, position: usize) -> Target {
        let life = self.life(position);
        (life.node.clone(), Arc::clone(&life.host))
    }

    /// A mount that is current and has a new lease.
    async fn mount(&self, id: u64, position: usize) -> SimulatedMount {
        let mut mount = SimulatedMount::new(id, &self.ledger);
        self.refresh(&mut mount, position).await;
        mount
    }

    async fn refresh(&self, mount: &mut SimulatedMount, position: usize) {
        mount.renew(&self.target(position)).await.unwrap();
        mount.fetch(&self.target(position)).await.unwrap();
        mount.renew(&self.target(position)).await.unwrap();
        assert_eq!(mount.may_read(), mount.renewal.wants_read_lease);
    }

    /// Writes over HTTP, and returns how long that took.
    async fn acknowledged_write(&self, position: usize) -> Duration {
        let start = Instant::now();
        let (node, host) = self.target(position);
        let written =
            execute(&node, &host, write(&["INSERT INTO mounted_words VALUES ('x')"]), 30_000).await;
        lock(&self.ledger).mounts.acknowledge(written.unwrap().index);
        start.elapsed()
    }

    /// Renews until the mount has a newer epoch, and returns how long that took.
    async fn activate(&self, mount: &mut SimulatedMount, position: usize) -> Duration {
        let start = Instant::now();
        let former = mount.epoch;
        mount.renewal.exclusive_ms = 5000;
        while mount.renew(&self.target(position)).await.is_none() || mount.epoch == former {
            assert!(start.elapsed() < Duration::from_secs(60));
            sleep(RENEWAL_INTERVAL).await;
        }
        mount.fetch(&self.target(position)).await.unwrap();
        start.elapsed()
    }
}

#[test]
fn a_mount_that_disappears_delays_writes_once_and_a_slow_one_is_named() {
    with_tables(keep_log, &async |story, leader| {
        let mut mount = story.mount(1, leader).await;
        assert!(story.acknowledged_write(leader).await <= READ_LEASE + Duration::from_millis(20));
        milliseconds(100).await;
        assert!(story.acknowledged_write(leader).await < Duration::from_millis(20));
        for (id, delay, is_slow) in [(2, 30, false), (3, 600, true)] {
            mount = story.mount(id, leader).await;
            let (took, ()) = tokio::join!(biased; story.acknowledged_write(leader), async {
                milliseconds(delay).await;
                story.refresh(&mut mount, (leader + 1) % 3).await;
            });
            assert!(took < Duration::from_millis(delay + 50), "{took:?}");
            assert_eq!(story.life(leader).node.mounts().pop().unwrap().is_slow, is_slow);
            seconds(2).await;
        }
        mount.renewal.wants_read_lease = false;
        story.refresh(&mut mount, leader).await;
        assert_eq!(story.life(leader).node.mounts().pop().unwrap().role, MountRole::StaleReads);
        assert!(story.acknowledged_write(leader).await < Duration::from_millis(20));
    });
}

#[test]
fn a_mount_that_keeps_catching_up_is_reported() {
    with_tables(keep_log, &async |story, leader| {
        let mut mount = story.mount(1, leader).await;
        for (is_ready, renewals, is_behind) in
            [(false, 20, false), (false, 20, true), (true, 1, false)]
        {
            mount.renewal.is_ready = is_ready;
            for _ in 0..renewals {
                seconds(1).await;
                mount.renew(&story.target(leader)).await.unwrap();
            }
            assert_eq!(story.life(leader).node.mounts()[0].is_behind, is_behind);
        }
    });
}

/// With the read index, the lease would be usable without a write that did not wait for the mount.
#[test]
fn a_lease_names_the_applied_index() {
    with_tables(keep_log, &async |story, leader| {
        let mut mount = story.mount(1, leader).await;
        seconds(2).await;
        let target = story.target(leader);
        mount.fetch(&target).await.unwrap();
        story.air.set_round_trip(Duration::from_millis(100));
        let (took, leases) = tokio::join!(biased; story.acknowledged_write(leader), async {
            milliseconds(50).await;
            mount.renew(&target).await.unwrap()
        });
        assert!(took < READ_LEASE / 2, "the write did not wait: {took:?}");
        assert!(leases.has_read_lease && !mount.may_read());
    });
}

/// A write that follows the deregistration does not wait for the mount.
#[test]
fn no_lease_is_granted_once_the_deregistration_is_proposed() {
    with_tables(keep_log, &async |story, leader| {
        let mut mount = story.mount(1, leader).await;
        let target = story.target(leader);
        let serving = &target.0.inner().serving;
        // The deregistration is decided, and then waits behind a slow entry.
        let stall = serving.writes.batcher.stall().await;
        milliseconds(1100).await;
        assert_eq!(serving.hosting.registered_readers(), [1]);
        let leases = mount.renew(&target).await.unwrap();
        tokio::join!(biased; story.acknowledged_write(leader), async {
            milliseconds(10).await;
            drop(stall);
        });
        assert!(!leases.has_read_lease);
    });
}

/// The follower finds its write in the log after a failover. The new leader knows nothing of the mount's lease.
#[test]
fn a_write_that_outlives_its_leader_waits_for_that_leaders_leases() {
    with_tables(keep_log, &async |story, leader| {
        let follower = (leader + 1) % 3;
        story.mount(1, leader).await;
        tokio::join!(biased; story.acknowledged_write(follower), async {
            milliseconds(50).await;
            story.lead((leader + 2) % 3).await;
        });
        assert_eq!(story.life(follower).node.inner().base.metrics.writes_recovered.get(), 1);
    });
}

#[test]
fn a_resent_commit_takes_effect_once_and_waits_for_the_other_mounts() {
    with_tables(keep_log, &async |story, leader| {
        for next_leader in [leader, (leader + 1) % 3] {
            let mut writer = story.mount(1, leader).await;
            story.mount(2, leader).await;
            let draft = writer.draft("");
            let target = story.target(leader);
            assert!(
                timeout(Duration::from_millis(50), writer.commit(&target, &draft)).await.is_err()
            );
            let index = target.0.last_change();
            if next_leader != leader {
                story.lead(next_leader).await;
            }
            assert_eq!(writer.commit(&story.target(next_leader), &draft).await, Some(Ok(index)));
            seconds(10).await;
        }
    });
}

/// The commit is in every node's log, which does not show that it took effect.
#[test]
fn a_resent_commit_that_was_skipped_is_not_acknowledged() {
    with_tables(keep_log, &async |story, leader| {
        let mut mount = story.mount(1, leader).await;
        let draft = mount.draft("CREATE TABLE poison (x)");
        for position in [leader, leader, (leader + 1) % 3] {
            let outcome = mount.commit(&story.target(position), &draft).await;
            assert!(matches!(outcome, Some(Err(_))), "{outcome:?}");
        }
        assert_eq!(story.history.skips(), 1);
    });
}

#[test]
fn an_open_transaction_survives_a_failover_although_other_writes_wait() {
    with_tables(keep_log, &async |story, leader| {
        let mut mount = story.mount(1, leader).await;
        assert!(matches!(
            mount.call(&story.target(leader), Action::Lock(50)).await,
            Some(Outcome::Locked(_))
        ));
        mount.renewal.holds_lock = true;
        let draft = mount.draft("");
        story.stop(leader, false).await;
        let survivor = (leader + 1) % 3;
        tokio::join!(biased; story.acknowledged_write(survivor), async {
            milliseconds(900).await;
            let target = story.target(survivor);
            mount.renew(&target).await.unwrap();
            assert_eq!(mount.call(&target, Action::AwaitRecall(())).await, Some(Outcome::Recalled(())));
            mount.commit(&target, &draft).await.unwrap().unwrap();
        });
        let outdated = mount.commit(&story.target(survivor), &mount.draft("")).await;
        assert!(outdated.unwrap().unwrap_err().contains("lost the write lock"));
    });
}

#[test]
fn a_former_holder_of_the_exclusive_lease_never_commits_again() {
    with_tables(keep_log, &async |story, leader| {
        let mut first = story.mount(1, leader).await;
        let mut second = story.mount(2, leader).await;
        story.activate(&mut first, leader).await;
        let leader = (leader + 1) % 3;
        story.lead(leader).await;
        seconds(3).await;
        let target = story.target(leader);
        assert_eq!(
            first.renew(&target).await.unwrap().epoch,
            first.epoch,
            "an election changes nothing"
        );
        let took = story.activate(&mut second, leader).await;
        assert!((5000..5500).contains(&took.as_millis()), "{took:?}");
        // The data is unchanged, so only the epoch stops this commit.
        let fenced = first.commit(&target, &first.draft("")).await;
        assert!(fenced.unwrap().unwrap_err().contains("exclusive lease"));
        second.commit(&target, &second.draft("")).await.unwrap().unwrap();
    });
}

#[test]
fn a_handover_survives_an_election_and_waits_for_its_successor() {
    with_tables(keep_log, &async |story, leader| {
        let [mut active, mut other, mut chosen] =
            [1, 2, 3].map(|id| SimulatedMount::new(id, &story.ledger));
        story.activate(&mut active, leader).await;
        for standby in [&mut other, &mut chosen] {
            standby.renewal.exclusive_ms = 5000;
            standby.renew(&story.target(leader)).await.unwrap();
        }
        let outcome = other.call(&story.target(leader), Action::HandOver("host3".to_owned())).await;
        assert_eq!(outcome, Some(Outcome::Done(())));
        let leader = (leader + 1) % 3;
        story.lead(leader).await;
        let target = story.target(leader);
        assert!(active.renew(&target).await.unwrap().must_hand_over);
        active.renewal.ended_epoch = active.epoch;
        for _ in 0..4 {
            active.renew(&target).await.unwrap();
            assert_eq!(other.renew(&target).await.unwrap().epoch, 0);
            sleep(RENEWAL_INTERVAL).await;
        }
        assert!(story.activate(&mut chosen, leader).await < READ_LEASE);
    });
}

#[test]
fn no_mount_starts_while_writes_are_missing_although_their_host_and_the_leader_are_gone() {
    with_tables(keep_log, &async |story, leader| {
        let [mut ahead, mut fresh] = [1, 2].map(|id| SimulatedMount::new(id, &story.ledger));
        let known =
            KnownWrites { cluster: "lost".to_owned(), are_missing: true, ..KnownWrites::default() };
        (ahead.renewal.exclusive_ms, fresh.renewal.exclusive_ms) = (5000, 5000);
        ahead.renewal.known_writes = Some(Box::new(known));
        assert!(ahead.renew(&story.target(leader)).await.unwrap().lacks_known_writes);
        seconds(1).await;
        let leader = (leader + 1) % 3;
        story.lead(leader).await;
        assert!(
            timeout(Duration::from_secs(12), story.activate(&mut fresh, leader)).await.is_err()
        );
        fresh
            .call(&story.target(leader), Action::Control(Control::AcceptLoss.into()))
            .await
            .unwrap();
        assert!(story.activate(&mut fresh, leader).await < READ_LEASE);
    });
}

#[test]
fn tier2_a_command_that_keeps_crashing_is_started_ever_later() {
    with_tables(keep_log, &async |story, leader| {
        let mut pauses = Vec::new();
        for id in 1..=5 {
            let mut mount = SimulatedMount::new(id, &story.ledger);
            pauses.push(story.activate(&mut mount, leader).await.as_secs());
            mount.call(&story.target(leader), Action::Leave(Departure::default())).await.unwrap();
        }
        assert_eq!(pauses[1..], [0, 1, 2, 4]);
        // A steady run ends the series, and hosts that are lost afterwards begin no new one.
        for id in 6..=9 {
            let mut mount = SimulatedMount::new(id, &story.ledger);
            story.activate(&mut mount, leader).await;
            let state = story.life(leader).node.applications()[0].state;
            assert_eq!(
                state == crate::ApplicationState::Restarting,
                id == 6,
                "host {id} is {state:?}"
            );
            for _ in 0..15 {
                seconds(1).await;
                mount.renew(&story.target(leader)).await.unwrap();
            }
        }
    });
}

#[test]
fn a_snapshot_carries_the_registry_and_its_receiver_sends_only_differing_pages() {
    with_tables(|_| {}, &async |story, leader| {
        let lagging = (leader + 1) % 3;
        story.stop(lagging, false).await;
        let mut mount = story.mount(1, leader).await;
        story.activate(&mut mount, leader).await;
        story.ask(leader, "INSERT INTO mounted VALUES (1000, 0)").await.unwrap();
        seconds(1).await;
        story.life(leader).node.snapshot(Some(0)).await.unwrap();
        story.machines[lagging].lose_disk(false);
        story.start_only(lagging).await;
        story.whole().await;
        let node = story.life(lagging).node.inner();
        assert!(node.base.metrics.restores.get() > 0);
        assert_eq!(
            node.state.engine.readers.mount_state(),
            story.life(leader).node.inner().state.engine.readers.mount_state()
        );
        assert_eq!(mount.fetch(&story.target(lagging)).await, Some(1));
    });
}

#[test]
fn commits_are_rejected_above_the_limit_and_beside_change_data_capture() {
    let small: fn(&mut Options) = |options| options.transactions.mount_commit_bytes = 5000;
    let delivers: fn(&mut Options) = |options| options.recording.keeps_undelivered = true;
    for (adjust, flag) in [(small, "-limit-mount-commit"), (delivers, "-cdc-config")] {
        with_tables(adjust, &async |story, leader| {
            let mut mount = story.mount(1, leader).await;
            let result = mount.commit(&story.target(leader), &mount.draft("")).await;
            assert!(result.unwrap().unwrap_err().contains(flag));
        });
    }
}

#[test]
fn a_read_lease_is_renewed_until_the_first_node_finishes_a_long_write() {
    with_tables(keep_log, &async |story, leader| {
        let mut mount = story.mount(1, leader).await;
        let (_, write) = story.begin_long_write(leader).await;
        for _ in 0..20 {
            mount.renew(&story.target(leader)).await.unwrap();
            sleep(RENEWAL_INTERVAL).await;
            assert!(mount.may_read());
        }
        story.finish_long_write([(leader + 1) % 3]).await;
        for _ in 0..5 {
            mount.renew(&story.target(leader)).await.unwrap();
        }
        assert!(!mount.may_read(), "another node may have acknowledged the write");
        story.finish_long_write(0..3).await;
        write.await.unwrap().unwrap();
    });
}
