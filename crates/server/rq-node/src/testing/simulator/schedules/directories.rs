//! The schedule of a cluster of directories: the faults of a [`Story`], then a load or a recovery from a lost quorum.

use std::{fs, sync::Arc, time::Duration};

use rq_mount_protocol::directory::{
    AdminAction, AdminCall, DirectoryOutcome, Operation, Publication, Staging, Version,
};
use rq_sync::lock;
use tokio::time::sleep;

use crate::{
    CopyForm, LoadProgress, Replacement,
    testing::simulator::{
        history::History,
        schedules::{clients::route, hosts::SimulatedHost, story::Story},
    },
};

pub(crate) fn admin(action: AdminAction) -> Operation {
    Operation::Admin(AdminCall { action: Some(action), expiry_ms: 0 })
}

impl Story {
    pub(crate) async fn found_for_directories(&mut self, nodes: usize) {
        self.adjust = |options| options.snapshots.log_bytes_max = 16 << 20;
        Box::pin(self.found_empty(nodes, false)).await;
    }

    /// Creates an empty directory, sending each call twice, and returns a host for it.
    pub(crate) async fn create_directory(&self, name: &'static str, limit: u64) -> SimulatedHost {
        let id = self.below(u64::MAX);
        let host = SimulatedHost::new(name, id, &self.directory);
        let stage = AdminAction::Stage(Staging { id, limit, ..Staging::default() });
        let publish = AdminAction::Publish(Publication {
            copy: Version { epoch: id, serial: 0 },
            replaces: None,
        });
        for action in [stage.clone(), stage, publish.clone(), publish] {
            assert_eq!(host.call(admin(action)).await, Some(DirectoryOutcome::Done(())));
        }
        host
    }

    /// Runs the whole schedule.
    pub(crate) async fn run_directories(&mut self) {
        self.found_for_directories([1, 3, 3, 3, 4][self.index_below(5)]).await;
        let mut hosts =
            [self.create_directory("a", 2 << 20).await, self.create_directory("b", 2 << 20).await];
        for _ in 0..2 {
            lock(&self.ledger).rest(false);
            for mut host in [0, 0, 1].map(|it| hosts[it].standby()) {
                let ledger = Arc::clone(&self.ledger);
                self.clients.push(tokio::spawn(async move {
                    while !lock(&ledger).is_paused {
                        host.round().await;
                    }
                }));
            }
            // The lease of the previous round expires first.
            sleep(Duration::from_secs(2)).await;
            for _ in 0..=self.below(12) {
                sleep(Duration::from_millis(self.below(1500))).await;
                self.start_maintenance().await;
                self.step().await;
            }
            self.heal().await;
        }
        hosts[1].take_over().await;
        hosts[0].take_over().await;
        for ledger in hosts.iter().map(|it| lock(&it.ledger)) {
            self.tally.batches += ledger.batches;
            self.tally.fenced_hosts += ledger.fenced_hosts;
        }
        // The reference engine can follow neither.
        History::default().listen();
        if self.below(2) == 0 {
            self.load_backup(&mut hosts[0]).await;
        } else {
            self.recover_quorum(&mut hosts[0]).await;
        }
        self.check_integrity().await;
        self.close().await;
    }

    /// Loads a backup that has the epoch and the serial number of `frozen`, after a successor may have written more.
    pub(crate) async fn load_backup(&mut self, frozen: &mut SimulatedHost) {
        self.trace.step("load a backup");
        frozen.write().await.unwrap();
        let node = self.life(self.index_below(self.machines.len())).node.clone();
        let (backup, file) = (
            node.copy_database(CopyForm::Rollback, false, Duration::from_secs(10)).await.unwrap(),
            node.scratch_file(),
        );
        fs::copy(backup.path(), file.path()).unwrap();
        let (ledger, mut successor) = (lock(&frozen.ledger).clone(), frozen.standby());
        if self.below(2) == 0 {
            successor.take_over().await;
            successor.write().await.unwrap();
        }
        Box::pin(node.replace_database(
            Replacement::Database(file),
            &route(30_000),
            &LoadProgress::default(),
        ))
        .await
        .unwrap();
        for host in [&mut *frozen, &mut successor].into_iter().filter(|it| it.state.is_some()) {
            assert!(
                host.write().await.is_none() && host.state.is_none(),
                "a grant has survived the load"
            );
        }
        *lock(&frozen.ledger) = ledger;
        frozen.take_over().await;
        frozen.write().await.unwrap();
        self.whole().await;
    }

    /// Continues with one node, which may lack the last batch. Its host must then be fenced.
    pub(crate) async fn recover_quorum(&mut self, host: &mut SimulatedHost) {
        self.trace.step("recover from a lost quorum");
        host.write().await.unwrap();
        self.whole().await;
        let survivor = (self.leader().unwrap() + 1) % self.machines.len();
        let (ledger, state) = (lock(&host.ledger).clone(), host.state.clone());
        self.stop(survivor, false).await;
        let loses_batch =
            self.machines.len() > 2 && self.below(2) == 0 && host.write().await.is_some();
        self.machines
            .iter_mut()
            .enumerate()
            .for_each(|(position, it)| it.wanted = position == survivor);
        self.discard_unwanted().await;
        History::default().listen();
        let machine = &self.machines[0];
        let peers =
            format!(r#"[{{"id": "{}", "address": "{}"}}]"#, machine.name, machine.address());
        fs::write(machine.options().directory.join("raft/peers.json"), peers).unwrap();
        Box::pin(self.start_only(0)).await;
        self.whole().await;
        assert!(
            !loses_batch || (host.write().await.is_none() && host.state.is_none()),
            "a host wrote after a lost batch"
        );
        *lock(&host.ledger) = ledger;
        let mut successor = host.standby();
        successor.take_over().await;
        assert!(successor.state.clone().map(|it| it.1) == state.map(|it| it.1));
        successor.write().await.unwrap();
    }
}
