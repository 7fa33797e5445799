//! The space rules of directories, on disks of random sizes.
//!
//! `RQ_DISK_SCHEDULES` sets the number of random clusters, and `RQ_SEED` the seed of the first.

use std::{
    fs,
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_mount_protocol::directory::{Batch, DirectoryOutcome, Operation};
use rq_sync::lock;

use super::directories::{extent, number, send, wait, with_host};
use crate::{
    CopyForm, ScratchFile,
    testing::simulator::{
        node::simulated_runtime,
        schedules::{
            hosts::{SimulatedHost, file},
            story::Story,
            trace::Trace,
            watch_panics,
        },
    },
};

const MIB: u64 = 1 << 20;
/// The reserve of a node whose log is empty.
const RESERVE: u64 = 112 * MIB;
/// What the log and the database may add to or take from an expected figure.
const TOLERANCE: u64 = 4 * MIB;

/// A cluster whose disks other programs fill and free.
struct DiskSchedule {
    story: Story,
    /// The active host of each directory, and the size of its only file.
    hosts: Vec<(SimulatedHost, u64)>,
    /// What each disk has for rq.
    sizes: Vec<u64>,
}

impl DiskSchedule {
    async fn start(seed: u64) -> Self {
        let mut story = Story::new(seed, Trace::default());
        let nodes = [1, 3, 3, 4, 5][usize::try_from(story.below(5)).unwrap()];
        story.found_for_directories(nodes).await;
        let mut hosts = Vec::new();
        for name in ["a", "b", "c"] {
            let mut host = story.create_directory(name, 1 << 40).await;
            host.take_over().await;
            hosts.push((host, 0));
        }
        Self { story, hosts, sizes: vec![0; nodes] }
    }

    fn resize_disks(&mut self) {
        for (size, machine) in self.sizes.iter_mut().zip(&self.story.machines) {
            *size = (20 + self.story.below(400)) * MIB;
            machine.disks.files.set_free_space(Some(*size));
        }
    }

    /// Renews the leases for some seconds. Returns the space that the hosts were told last.
    async fn wait(&mut self, seconds: u64) -> u64 {
        let mut available = 0;
        for _ in 0..2 * seconds {
            tokio::time::sleep(Duration::from_millis(500)).await;
            for (host, _) in &mut self.hosts {
                available = host.renew().await.map_or(available, |renewed| renewed.space.available);
            }
        }
        available
    }

    /// Replaces the file of each host, and checks that the leader admits the batch.
    async fn replace_files(&mut self, new_size: impl Fn(u64) -> u64) {
        for (host, size) in &mut self.hosts {
            *size = new_size(*size) + 20_000;
            send(host, "Committed", |batch| {
                batch.removals.push(2);
                batch.inodes.push(file(2, *size));
                batch.extents.push(extent(0, 20_000));
            })
            .await;
        }
    }

    fn check_available(&self, available: u64) {
        let used: u64 = self.hosts.iter().map(|(_, size)| size).sum();
        let capacity = |size: u64| (size.saturating_sub(RESERVE) * 15 / 16).saturating_sub(used);
        let mut sizes = self.sizes.clone();
        sizes.sort_unstable();
        let majority = capacity(sizes[(sizes.len() - 1) / 2]);
        let leader = capacity(self.sizes[self.story.leader().unwrap()]);
        let figures =
            format!("{available} available; the leader has {leader}, a majority {majority}");
        assert!(available.abs_diff(majority.min(leader)) < TOLERANCE, "{figures}");
        assert!(leader + TOLERANCE > majority.saturating_sub(32 * MIB).min(64 * MIB), "{figures}");
    }

    /// Writes a temporary file on each node that admits one.
    fn write_temporary_files(&self) -> Vec<ScratchFile> {
        let (mut files, bytes) = (Vec::new(), 2 * TOLERANCE + self.story.below(8 * MIB));
        for (position, size) in self.sizes.iter().enumerate() {
            let node = &self.story.life(position).node;
            if node.admit_temporary_file(bytes).is_err() {
                assert!(*size <= RESERVE + bytes);
                continue;
            }
            assert!(size + TOLERANCE > RESERVE + bytes);
            let file = node.scratch_file();
            fs::write(file.path(), vec![1; bytes.try_into().unwrap()]).unwrap();
            self.story.machines[position].disks.files.set_free_space(Some(size - bytes));
            files.push(file);
        }
        files
    }

    async fn run(&mut self) {
        let mut promised = 0;
        for _ in 0..3 {
            self.resize_disks();
            self.wait(8).await;
            // Each host has accepted all the space that it was told before the disks changed.
            self.replace_files(|size| size + promised).await;
            self.replace_files(|_| 0).await;
            promised = self.wait(12).await;
            self.check_available(promised);
            let (leader, _files) = (self.story.leader(), self.write_temporary_files());
            let available = self.wait(3).await;
            self.check_available(available);
            assert_eq!(self.story.leader(), leader);
        }
        self.story.watch();
    }
}

#[test]
fn tier2_hosts_get_the_space_of_a_majority_on_disks_of_random_sizes() {
    let variable =
        |name, default: u64| std::env::var(name).map_or(default, |value| value.parse().unwrap());
    let first = variable("RQ_SEED", 1);
    for seed in first..first + variable("RQ_DISK_SCHEDULES", 3) {
        eprintln!("RQ_SEED={seed}");
        watch_panics();
        simulated_runtime()
            .block_on(Box::pin(async { DiskSchedule::start(seed).await.run().await }));
    }
}

#[test]
fn a_full_leader_gives_way_before_hosts_notice() {
    with_host(3, async |story, host| {
        let full = story.leader().unwrap();
        story.machines[full].disks.files.set_free_space(Some(RESERVE / 2));
        for _ in 0..100 {
            tokio::time::sleep(Duration::from_millis(100)).await;
            assert!(host.renew().await.is_none_or(|renewed| renewed.space.available > 0));
        }
        assert_ne!(story.leader().unwrap(), full);
        let copy = story.life(full).node.inner().state.copier.make(CopyForm::Wal);
        assert!(copy.unwrap_err().is_out_of_space(), "a backup leaves the reserve alone");
    });
}

#[test]
fn a_voter_without_space_for_a_snapshot_is_reported_until_it_catches_up() {
    with_host(3, async |story, host| {
        let leader = story.leader().unwrap();
        let (node, follower) = (&story.life(leader).node, (leader + 1) % 3);
        host.nodes = Arc::new(Mutex::new(vec![lock(&story.directory)[leader].clone()]));
        story.cut_off(follower);
        for _ in 0..20 {
            host.renew().await;
            host.write().await.unwrap();
        }
        node.snapshot(Some(1)).await.unwrap();
        wait(host, 15).await;
        story.machines[follower].disks.files.set_free_space(Some(5000));
        story.air.heal();
        wait(host, 20).await;
        assert_eq!(
            Vec::from_iter(node.status().lagging_voters.keys()),
            [&story.machines[follower].name]
        );
        assert!(story.life(follower).node.status().snapshot_error.is_some());
        story.machines[follower].disks.files.set_free_space(None);
        wait(host, 40).await;
        assert!(node.status().lagging_voters.is_empty());
    });
}

#[test]
fn a_file_grows_over_the_chunks_of_a_deleted_one_only_after_they_are_freed_in_steps() {
    with_host(1, async |story, host| {
        let inodes = vec![file(2, 3000 << 14)];
        send(host, "Committed", |batch| {
            batch.inodes.clone_from(&inodes);
            batch.extents.extend((0..3000).map(|chunk| extent(chunk << 14, 1)));
        })
        .await;
        send(host, "Committed", |batch| batch.removals.push(2)).await;
        let before = story.life(0).node.last_change();
        let outcome = host.call(Operation::Write(Batch { inodes, ..host.batch() })).await;
        assert!(matches!(outcome, Some(DirectoryOutcome::Committed(_))), "{outcome:?}");
        assert!(story.life(0).node.last_change() > before + 10);
        assert_eq!(number(story, "SELECT count(*) FROM chunk_1").await, 0);
    });
}
