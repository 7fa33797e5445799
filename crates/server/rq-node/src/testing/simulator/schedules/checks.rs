//! The invariants of a cluster after it has recovered.

use std::{fmt::Write as _, time::Duration};

use rq_sql::Value;
use tokio::time::Instant;

use crate::{
    Level,
    replication::raft::change::RaftMember,
    state_machine::parking::Obstacle,
    testing::simulator::{
        node::write,
        schedules::{
            clients::{execute, route},
            machine::{Life, Machine},
            story::Story,
        },
    },
};

/// How long a cluster may take to recover once the faults have stopped.
const RECOVERY: Duration = Duration::from_secs(120);

impl Story {
    /// Waits until all members are ready and have the same data, and checks that each accepts writes.
    pub(crate) async fn whole(&mut self) {
        self.serve_again(true).await;
        for machine in &self.machines {
            let Some(Life { node, host, .. }) = machine.life.as_ref().filter(|_| machine.wanted)
            else {
                continue;
            };
            let nothing = write(&["SELECT 1"]);
            let done = execute(node, host, nothing, 10_000).await;
            assert!(done.is_ok(), "{} does not take writes: {done:?}", machine.name);
        }
        self.serve_again(true).await;
    }

    /// Waits until all members are ready and agree on the membership; without writers (`still`), until they have the
    /// same data.
    pub(crate) async fn serve_again(&mut self, still: bool) {
        let deadline = Instant::now() + RECOVERY;
        while let Err(missing) = self.is_whole(still).await {
            assert!(Instant::now() < deadline, "not whole again: {missing}\n{}", self.describe());
            self.watch();
            if deadline - Instant::now() < RECOVERY * 3 / 4 {
                self.act_as_operator().await;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Skips an entry for which a decider cannot promise, because it has rebooted or is gone. Stops a removed node
    /// if the command advises that.
    async fn act_as_operator(&mut self) {
        self.upgrade_late_members().await;
        let mut advice = String::new();
        for Life { node, host, .. } in self.machines.iter().filter_map(Machine::running) {
            if let Some(parked) = node.inner().state.engine.parking.parked() {
                if matches!(parked.obstacle, Obstacle::OtherSqlite(_)) {
                    // Only the loss of a member justifies this command.
                    if self.machines.iter().any(|machine| !machine.wanted)
                        || self.tally.lost_disks > 0
                    {
                        drop(host.run(node.apply_entry(parked.index)).await);
                    }
                    continue;
                }
                let skipped = host.run(node.skip_entry(parked.index)).await;
                self.trace
                    .note(|| format!("the operator skips entry {}: {skipped:?}", parked.index));
                if let Some(Err(error)) = skipped {
                    advice += &error.to_string();
                }
            }
        }
        let is_in_the_way = |machine: &Machine| {
            machine.running().is_some_and(|life| life.node.removed_at_ms().is_some())
                && advice.contains(&format!("node {} may still apply", machine.name))
        };
        if let Some(position) = self.machines.iter().position(is_in_the_way) {
            self.stop(position, true).await;
        }
    }

    /// Finishes the upgrade if the only node with an entry's SQLite joined after that entry, and so may not run it.
    async fn upgrade_late_members(&mut self) {
        let waits: Vec<_> = self
            .machines
            .iter()
            .map(|machine| machine.running()?.node.inner().state.engine.parking.parked())
            .collect();
        let Some(late) = waits
            .iter()
            .position(|it| it.as_ref().is_some_and(|it| it.obstacle == Obstacle::NotDecider))
        else {
            return;
        };
        let copying = waits.iter().position(|it| {
            it.as_ref().is_some_and(|it| matches!(it.obstacle, Obstacle::OtherSqlite(_)))
        });
        let release = copying.map(|copying| self.machines[copying].release);
        if let Some(release) = release.filter(|it| *it != self.machines[late].release) {
            self.stop(late, true).await;
            self.machines[late].release = release;
            self.start_only(late).await;
        }
    }

    async fn is_whole(&mut self, still: bool) -> Result<(), String> {
        let wanted: Vec<&Machine> = self.machines.iter().filter(|machine| machine.wanted).collect();
        for machine in &wanted {
            let life = machine.running().ok_or_else(|| format!("{} is down", machine.name))?;
            let state = &life.node.inner().state;
            let is_stuck =
                state.engine.parking.parked().is_some() && (still || !state.health.awaits_copy());
            if !life.node.is_ready() || is_stuck {
                return Err(format!("{} is not ready", machine.name));
            }
        }
        for machine in self.machines.iter().filter(|machine| !machine.wanted) {
            let Life { node, host, .. } = wanted[0].life.as_ref().expect("it is ready");
            let removed = host.run(node.remove(&machine.name, &route(10_000))).await;
            if !matches!(removed, Some(Ok(_))) {
                return Err(format!("{} is not removed: {removed:?}", machine.name));
            }
        }
        let mut reached = None;
        for machine in &wanted {
            let inner = machine.running().ok_or("one is down")?.node.inner();
            let mut names: Vec<String> = inner
                .replication
                .consensus
                .members()
                .into_iter()
                .map(|member| member.peer.name)
                .collect();
            let mut expected: Vec<String> = wanted.iter().map(|m| m.name.clone()).collect();
            names.sort();
            expected.sort();
            if names != expected {
                return Err(format!("{} knows {names:?}", machine.name));
            }
            if inner.replication.consensus.is_joint_consensus() {
                return Err(format!("{} knows two sets of voters", machine.name));
            }
            let applied = inner.state.progress.applied();
            if !still {
                continue;
            }
            if inner.replication.log.state().last.map(|last| last.index) != Some(applied.index)
                || *reached.get_or_insert(applied) != applied
            {
                return Err(format!("{} is at {applied:?}, another at {reached:?}", machine.name));
            }
        }
        Ok(())
    }

    /// Compares members and images; all are at the same index.
    pub(crate) async fn compare(&mut self) {
        let mut first: Option<(Vec<String>, u64)> = None;
        for machine in &self.machines {
            let inner = machine.running().expect("all run").node.inner();
            let described: Vec<String> =
                inner.replication.consensus.members().iter().map(describe_member).collect();
            assert!(described.iter().all(|member| member.ends_with("votes")), "{described:?}");
            let image = inner
                .state
                .engine
                .durability
                .with_checkpointer(|checkpointer| checkpointer.image());
            let image = image.expect("it is open").unwrap();
            let index = image.applied.expect("something is applied").index;
            let (members, at) = first.get_or_insert_with(|| (described.clone(), index));
            assert_eq!((&described, index), (&*members, *at), "{}", machine.name);
            let expected = self.reference.image_at(&self.history, index);
            let differing = image.differing_pages(&expected);
            assert_eq!(differing, Vec::<usize>::new(), "{} at {index}", machine.name);
        }
    }

    /// Asserts that `integrity_check` passes.
    pub(crate) async fn check_integrity(&self) {
        for machine in &self.machines {
            let node = &machine.running().expect("all run").node;
            let checked = crate::testing::simulator::node::values(
                node,
                "PRAGMA integrity_check",
                Level::None,
            )
            .await;
            assert_eq!(checked, Ok(vec![Value::Text(b"ok".to_vec())]), "{}", machine.name);
        }
    }

    /// Describes each node's view of itself and the others.
    fn describe(&self) -> String {
        let mut text = String::new();
        for machine in &self.machines {
            let wanted = machine.wanted;
            let Some(life) = &machine.life else {
                let _ = writeln!(text, "{} (wanted: {wanted}) is down", machine.name);
                continue;
            };
            let inner = life.node.inner();
            let members: Vec<String> =
                inner.replication.consensus.members().iter().map(describe_member).collect();
            let view = inner.replication.consensus.view();
            let _ = writeln!(
                text,
                "{} ({:x}, wanted: {wanted}, ready: {}): {:?} in term {}, leader {:?}, log {:?}, \
                 committed {}, applied {:?}, members {members:?}, impairments {:?}, paused {}",
                machine.name,
                inner.base.identity.raft_id,
                life.node.is_ready(),
                view.role,
                view.term,
                view.leader.map(|leader| leader.id),
                inner.replication.log.state().last,
                view.commit_index,
                inner.state.progress.applied(),
                life.node.status().impairments,
                life.host.pause.is_set(),
            );
        }
        text
    }
}

fn describe_member(member: &RaftMember) -> String {
    let RaftMember { raft_id, peer, voter, .. } = member;
    format!("{raft_id:x} {peer} {}", if *voter { "votes" } else { "follows" })
}
