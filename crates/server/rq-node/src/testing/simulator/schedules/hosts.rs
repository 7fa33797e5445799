//! Simulated hosts of a directory. They use the real protocol through any node, and ignore the end of their lease, as
//! a frozen host does.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use rq_mount_protocol::{
    Message as _, Renewal,
    directory::{
        Batch, DirectoryCall, DirectoryOutcome, Extent, FileRange, Inode, LeaseAction, LeaseCall,
        MetadataRequest, Operation, RECORD_BYTES, ReadRequest, Renewed, TakeOver, Truncation,
        Version,
    },
};
use rq_sync::lock;
use tokio::time::{sleep, timeout};

use crate::testing::simulator::{
    schedules::clients::{Directory, route},
    seeded::Seeded,
};

/// The contents of the files, by inode.
pub(crate) type Files = BTreeMap<u32, Bytes>;

/// The history of one directory.
#[derive(Clone, Default)]
pub(crate) struct DirectoryLedger {
    /// The states that batches would produce, by serial number. Once one is acknowledged or seen, only that one remains.
    states: BTreeMap<u64, Vec<Files>>,
    settled_serial: u64,
    pub(crate) batches: u64,
    pub(crate) fenced_hosts: u64,
}

impl DirectoryLedger {
    fn settle(&mut self, serial: u64, files: &Files) {
        let states = self.states.entry(serial).or_default();
        states.retain(|it| it == files);
        assert!(
            serial == 0 || !states.is_empty(),
            "batch {serial} has two effects, or one that no host sent"
        );
        self.settled_serial = self.settled_serial.max(serial);
    }
}

/// One simulated host.
pub(crate) struct SimulatedHost {
    pub(crate) name: &'static str,
    id: u64,
    /// The last grant that the host received, and the last that it gave up.
    pub(crate) grant: u64,
    ended_grant: u64,
    /// The acknowledged state, once the host has taken over.
    pub(crate) state: Option<(Version, Files)>,
    /// The batch whose outcome is unknown, and the state after it.
    pending: Option<(Batch, Files)>,
    pub(crate) ledger: Arc<Mutex<DirectoryLedger>>,
    pub(crate) nodes: Directory,
    chance: Seeded,
}

pub(crate) fn file(id: u32, size: u64) -> Inode {
    Inode { id, mode: 0o100_644, links: 1, size, ..Inode::default() }
}

impl SimulatedHost {
    pub(crate) fn new(name: &'static str, id: u64, nodes: &Directory) -> Self {
        Self {
            name,
            id,
            grant: 0,
            ended_grant: 0,
            state: None,
            pending: None,
            ledger: Arc::default(),
            nodes: Arc::clone(nodes),
            chance: Seeded::new(id, 0),
        }
    }

    /// Another host of the same directory.
    pub(crate) fn standby(&self) -> Self {
        Self {
            ledger: Arc::clone(&self.ledger),
            ..Self::new(self.name, self.chance.next(), &self.nodes)
        }
    }

    fn below(&self, limit: usize) -> usize {
        usize::try_from(self.chance.next() % limit.max(1) as u64).unwrap()
    }

    /// Makes one attempt on a random node; `None` if the outcome is unknown.
    pub(crate) async fn call(&self, operation: Operation) -> Option<DirectoryOutcome> {
        let count = lock(&self.nodes).len();
        let (node, process) = lock(&self.nodes).get(self.below(count)).cloned()?;
        let (call, route) = (
            DirectoryCall { cluster: String::new(), host: self.id, operation: Some(operation) },
            route(1500),
        );
        let reply = process.run(Box::pin(node.directory_call(
            self.name,
            call.encode_to_vec().into(),
            &route,
        )));
        timeout(route.timeout, reply)
            .await
            .ok()??
            .inspect_err(|error| tracing::info!("{}: {error}", self.name))
            .ok()?
            .outcome
    }

    /// Like [`Self::call`], and gives up the grant if the host is fenced.
    async fn call_as_owner(&mut self, operation: Operation) -> Option<DirectoryOutcome> {
        match self.call(operation).await? {
            DirectoryOutcome::Fenced(_) => {
                (self.ended_grant, self.state, self.pending) = (self.grant, None, None);
                lock(&self.ledger).fenced_hosts += 1;
                None
            }
            DirectoryOutcome::Rejected(rejection) => panic!("{rejection:?}"),
            outcome => Some(outcome),
        }
    }

    pub(crate) async fn renew(&mut self) -> Option<Renewed> {
        let renewal = Renewal {
            host: format!("host{}", self.id),
            exclusive_ms: 2000,
            is_ready: true,
            ended_epoch: self.ended_grant,
            ..Renewal::default()
        };
        let call = Operation::Lease(LeaseCall { action: Some(LeaseAction::Renew(renewal)) });
        let DirectoryOutcome::Renewed(renewed) = self.call_as_owner(call).await? else {
            panic!("no renewal")
        };
        if self.state.is_none() {
            self.grant = self.grant.max(renewed.leases.epoch);
        }
        Some(renewed)
    }

    /// Takes over if the host has a grant, and checks the state that it finds.
    async fn try_take_over(&mut self) -> Option<()> {
        let (grant, settled) = (
            Some(self.grant).filter(|it| *it > self.ended_grant)?,
            lock(&self.ledger).settled_serial,
        );
        let request = Operation::TakeOver(TakeOver { grant, epoch: self.id ^ grant << 32 });
        let DirectoryOutcome::Owned(owned) = self.call_as_owner(request).await? else {
            panic!("no takeover")
        };
        assert!(owned.version.serial >= settled, "batch {settled} is lost: {owned:?}");
        let files = self.read(owned.version).await?;
        lock(&self.ledger).settle(owned.version.serial, &files);
        self.state = Some((owned.version, files));
        Some(())
    }

    /// Waits for the lease in a calm cluster, and takes over.
    pub(crate) async fn take_over(&mut self) {
        for _ in 0..100 {
            if self.renew().await.is_some() && self.try_take_over().await.is_some() {
                return;
            }
            sleep(Duration::from_millis(200)).await;
        }
        panic!("no host can take over {}", self.name);
    }

    pub(crate) async fn read(&mut self, version: Version) -> Option<Files> {
        let request = Operation::ReadMetadata(MetadataRequest { version, cursor: Bytes::new() });
        let DirectoryOutcome::Metadata(metadata) = self.call_as_owner(request).await? else {
            panic!("no metadata")
        };
        let ranges = metadata
            .inodes
            .iter()
            .map(|it| FileRange { inode: it.id, offset: 0, length: it.size.try_into().unwrap() })
            .collect();
        let DirectoryOutcome::Contents(contents) =
            self.call_as_owner(Operation::Read(ReadRequest { version, ranges })).await?
        else {
            panic!("no contents")
        };
        Some(metadata.inodes.iter().map(|it| it.id).zip(contents.ranges).collect())
    }

    /// A batch without changes.
    pub(crate) fn batch(&self) -> Batch {
        Batch {
            grant: self.grant,
            base: self.state.as_ref().expect("the host has taken over").0,
            ..Batch::default()
        }
    }

    /// Removes or truncates a file, and writes to it, mostly near the borders of chunks.
    fn draft(&self) -> (Batch, Files) {
        let (mut batch, mut files) = (self.batch(), self.state.clone().unwrap().1);
        let position = || {
            ([0, 1, 1, 2, 20_usize][self.below(5)] * 16_384
                + [0, 99, 100, 101, 900_usize][self.below(5)])
            .saturating_sub(100)
        };
        let inode = [2, 3, i32::MAX.unsigned_abs()][self.below(3)];
        let mut bytes = files.get(&inode).map(|it| it.to_vec()).unwrap_or_default();
        match self.below(6) {
            0 => {
                bytes.clear();
                batch.removals.push(inode);
            }
            1 => {
                bytes.truncate(position());
                batch.truncations.push(Truncation { inode, size: bytes.len() as u64 });
            }
            _ => {}
        }
        let (size, offset, data) = (
            bytes.len(),
            position(),
            self.chance.next().to_le_bytes().repeat([1, 1, 30, 30, 2100][self.below(5)]),
        );
        if offset + data.len() > size {
            bytes.extend_from_slice(&vec![0; offset + data.len() - size]);
            batch.inodes.push(file(inode, bytes.len() as u64));
        }
        bytes[offset..][..data.len()].copy_from_slice(&data);
        batch.extents.push(Extent {
            inode,
            offset: offset as u64,
            data: data.into(),
            is_padded: self.below(2) == 0,
        });
        files.insert(inode, bytes.into());
        let mut ledger = lock(&self.ledger);
        if batch.base.serial >= ledger.settled_serial {
            ledger.states.entry(batch.base.serial + 1).or_default().push(files.clone());
        }
        (batch, files)
    }

    /// Sends the pending batch again, or a new one.
    pub(crate) async fn write(&mut self) -> Option<()> {
        let (batch, files) = self.pending.clone().unwrap_or_else(|| self.draft());
        self.pending = Some((batch.clone(), files.clone()));
        let version = Version { serial: batch.base.serial + 1, ..batch.base };
        let DirectoryOutcome::Committed(space) =
            self.call_as_owner(Operation::Write(batch)).await?
        else {
            panic!("no commit")
        };
        assert_eq!(
            space.used,
            files.values().map(|it| RECORD_BYTES + it.len() as u64).sum::<u64>()
        );
        let mut ledger = lock(&self.ledger);
        ledger.settle(version.serial, &files);
        ledger.batches += 1;
        (self.state, self.pending) = (Some((version, files)), None);
        Some(())
    }

    /// Checks that a read returns the acknowledged state.
    pub(crate) async fn verify(&mut self) -> Option<()> {
        let (version, files) = self.state.clone()?;
        assert!(self.read(version).await? == files, "{} differs at {version:?}", self.name);
        Some(())
    }

    /// Renews, sometimes freezes for longer than the lease, and takes the next step.
    pub(crate) async fn round(&mut self) -> Option<()> {
        self.renew().await;
        sleep(Duration::from_millis(if self.below(15) == 0 {
            3000
        } else {
            1 + self.chance.next() % 400
        }))
        .await;
        if self.state.is_none() {
            self.try_take_over().await?;
        }
        self.write().await?;
        if self.below(4) == 0 { self.verify().await } else { Some(()) }
    }
}
