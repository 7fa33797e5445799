//! A simulated machine: its disks, and a node process that can crash and restart on them.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use rq_storage::LogOptions;
use tempfile::TempDir;
use tokio::task::JoinHandle;

use crate::{
    Environment, Formation, Node, Options, Snapshots,
    testing::simulator::{
        node::options,
        pause::held,
        schedules::{
            network::{Host, SimulatedNetwork},
            trace::Trace,
        },
        seeded::Seeded,
        versions::Release,
        volume::Volume,
        world::{Disks, Event, Fate, scratch_directory},
    },
};

/// The timeout for starting or stopping a node.
const TEST_TIMEOUT: Duration = Duration::from_secs(60);

/// A simulated machine, with its node ID and address.
pub(crate) struct Machine {
    pub(crate) name: String,
    pub(crate) disks: Disks,
    /// The process, while one runs.
    pub(crate) life: Option<Life>,
    /// Whether the node should be a cluster member.
    pub(crate) wanted: bool,
    /// Changes the options at each start.
    pub(crate) adjust: fn(&mut Options),
    /// How the next crash ends, unless that is random. A power cut then loses all that the database has not synced.
    pub(crate) fate: Option<Fate>,
    /// The program of the next start.
    pub(crate) release: Release,
    directory: TempDir,
    /// Whether the node's log is purged often, so that a lagging follower needs a snapshot.
    purges_often: bool,
    /// The random generator for this machine's faults.
    chance: Seeded,
}

/// A running process.
pub(crate) struct Life {
    pub(crate) node: Node,
    pub(crate) host: Arc<Host>,
    /// The background task that forms or joins the cluster.
    forming: JoinHandle<()>,
}

/// The internode address of a node ID.
pub(crate) fn address(name: &str) -> String {
    format!("{name}:4002")
}

impl Machine {
    pub(crate) fn new(name: &str, seed: u64) -> Self {
        let chance = Seeded::new(seed, 0);
        Self {
            name: name.to_owned(),
            disks: Disks::new(),
            life: None,
            wanted: true,
            fate: None,
            release: Release::Current,
            adjust: |_| {},
            directory: scratch_directory(),
            purges_often: chance.next().is_multiple_of(2),
            chance,
        }
    }

    pub(crate) fn address(&self) -> String {
        address(&self.name)
    }

    /// Resizes the disk so that this many bytes are free; `None` removes the limit.
    pub(crate) fn resize_disk(&self, free: Option<u64>) {
        let volume = free.map(|free| Volume::with_free_space(self.directory.path(), free));
        self.disks.world.had_volume.fetch_or(volume.is_some(), Ordering::Relaxed);
        *rq_sync::lock(&self.disks.world.volume) = volume;
    }

    /// Starts recording all file operations.
    pub(crate) fn trace_files(&self) {
        self.disks.world.trace(self.directory.path());
    }

    /// Returns the recorded file operations.
    pub(crate) fn tell(&self, trace: &Trace) {
        for operation in self.disks.world.traced() {
            trace.note(|| format!("{}: {operation}", self.name));
        }
    }

    pub(crate) fn options(&self) -> Options {
        let options = options(&self.directory.path().join("data"));
        let log = LogOptions { segment_bytes: 32 << 10, cache_bytes: 8 << 10, ..options.log };
        let snapshots = match self.purges_often {
            true => Snapshots {
                entries: 20,
                interval: Duration::from_secs(1),
                trailing_entries: 5,
                ..options.snapshots
            },
            false => options.snapshots,
        };
        let mut options = Options {
            snapshots,
            node_id: Some(self.name.clone()),
            raft_addr: self.address(),
            api_url: format!("http://{}:4001", self.name),
            log,
            ..options
        };
        (self.adjust)(&mut options);
        options
    }

    /// Starts the process; false if it could not, because of a disk fault.
    pub(crate) async fn start(&mut self, air: &SimulatedNetwork, formation: Formation) -> bool {
        let host = Host::new(Arc::clone(&self.disks.world));
        let environment = Environment {
            network: air.line(&self.address(), &host),
            ..self.release.environment(self.disks.environment(self.chance.next()))
        };
        let opening = held(&host.pause, Node::open(self.options(), environment));
        let opened = tokio::time::timeout(TEST_TIMEOUT, opening).await.expect("opening ends");
        let node = match opened {
            Ok(node) => node,
            Err(error) => {
                assert!(
                    self.disks.world.happened().is_some(),
                    "{} must start unaided: {error}",
                    self.name
                );
                host.end();
                self.end(false);
                return false;
            }
        };
        rq_sync::lock(&self.disks.world.effects).version =
            Some(node.inner().base.environment.sqlite());
        let forming = {
            let (node, host) = (node.clone(), Arc::clone(&host));
            tokio::spawn(async move {
                if let Some(Err(reason)) = host.run(node.form(&formation)).await {
                    tracing::info!("{} does not come to the cluster: {reason}", node.id());
                }
            })
        };
        self.life = Some(Life { node, host, forming });
        true
    }

    /// Kills the process or shuts it down, and decides what its disks keep.
    pub(crate) async fn stop(&mut self, orderly: bool) {
        let Some(Life { node, host, forming }) = self.life.take() else { return };
        if orderly {
            host.pause.set(false);
            let closed = tokio::time::timeout(TEST_TIMEOUT, node.shutdown()).await;
            assert!(closed.is_ok(), "{} does not shut down", self.name);
        }
        host.end();
        self.disks.stop();
        drop(tokio::time::timeout(TEST_TIMEOUT, node.shutdown()).await);
        forming.abort();
        if node.inner().state.health.stopped().is_some_and(|it| it.contains("failed to store")) {
            // A sync that the kill interrupts counts as failed, and loses data as a power cut does.
            rq_sync::lock(&self.disks.world.effects).cut_power();
        }
        // Every component of the node holds a reference to the options.
        let rest = Arc::downgrade(&node.inner().base.options);
        drop(node);
        for _ in 0..TEST_TIMEOUT.as_millis() / 20 {
            if rest.strong_count() == 0 {
                break;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        assert_eq!(rest.strong_count(), 0, "parts of {} outlive its end", self.name);
        self.end(orderly);
    }

    /// Decides what the disks keep after the process is gone.
    fn end(&mut self, orderly: bool) {
        let torn = matches!(self.disks.world.happened(), Some(Event::Torn(_)));
        self.disks.stop();
        if let Some(fate) = self.fate.take() {
            match fate {
                Fate::Kill => self.disks.restart_process(),
                Fate::PowerCut => self.disks.reboot(0, &self.chance),
            }
        } else if torn || (!orderly && self.chance.next().is_multiple_of(2)) {
            self.disks.cut_power(&self.chance);
        } else {
            self.disks.restart_process();
        }
    }

    /// Erases the disks. The machine restarts empty, with the same node ID.
    pub(crate) fn lose_disk(&mut self, traced: bool) {
        assert!(self.life.is_none(), "nobody writes to it");
        self.disks = Disks::new();
        self.directory = scratch_directory();
        if traced {
            self.trace_files();
        }
    }

    /// Why the process has stopped unexpectedly, if it has.
    pub(crate) fn trouble(&self) -> Option<String> {
        let life = self.life.as_ref()?;
        if self.disks.world.has_stopped() {
            return Some("its disks stopped".to_owned());
        }
        let reason = life.node.inner().state.health.stopped()?;
        let world = &self.disks.world;
        let ran_out_of_space =
            world.had_volume.load(Ordering::Relaxed) && reason.contains("disk is full");
        assert!(ran_out_of_space || world.happened().is_some(), "{} stopped: {reason}", self.name);
        Some(reason)
    }

    /// The process, if it runs and is not paused.
    pub(crate) fn running(&self) -> Option<&Life> {
        self.life.as_ref().filter(|life| !life.host.is_over() && !life.host.pause.is_set())
    }
}
