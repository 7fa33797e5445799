//! Simulated mounts. They use the real protocol on a copy in memory, through any node, and pause at any step.
//!
//! [`MountLedger`] checks that a mount that may read has every acknowledged write, that each commit takes effect at most
//! once, and that no commit follows one of a newer epoch.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use rq_mount_protocol::{
    Action, Commit, Leases, MountCall, Origin, Outcome, PageStreamReader, PagesRequest, Position,
    READ_LEASE, RejectionKind, Renewal,
};
use rq_sql::Value;
use rq_sqlite::{ApplicationCopy, PageCommit};
use rq_sync::lock;
use tempfile::TempDir;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

use crate::{
    Node, PageResponse, Request,
    testing::simulator::{
        node::write,
        schedules::{
            clients::{Directory, SharedLedger, route},
            network::Host,
        },
        seeded::Seeded,
    },
};

/// Lists the commits in the order of their entries.
pub(crate) const LIST: &str = "SELECT id, epoch FROM mounted ORDER BY rowid";
/// What a transaction does besides recording its ID.
const CHANGES: [&str; 6] = [
    "",
    "INSERT INTO mounted_words VALUES ('some words')",
    "INSERT INTO mounted_boxes VALUES (NULL, 1, 2)",
    "CREATE TABLE IF NOT EXISTS mounted_blob AS SELECT zeroblob(9000)",
    "DROP TABLE IF EXISTS mounted_blob; VACUUM",
    "ANALYZE",
];
const TIMEOUT_MS: u64 = 3000;

/// A node, and its process.
pub(crate) type Target = (Node, Arc<Host>);

/// What the mounts may read, and what they were told.
#[derive(Debug, Default)]
pub(crate) struct MountLedger {
    /// The index of the newest acknowledged write of any client.
    acknowledged: u64,
    /// The index of each mount's copy, and the end of its usable lease.
    readers: BTreeMap<u64, (u64, Instant)>,
    committed: BTreeSet<u64>,
    not_done: BTreeSet<u64>,
    last_commit: u64,
}

impl MountLedger {
    pub(crate) fn tables() -> Request {
        write(&[
            "CREATE TABLE mounted (id, epoch)",
            "CREATE VIRTUAL TABLE mounted_words USING fts5 (text)",
            "CREATE VIRTUAL TABLE mounted_boxes USING rtree (id, low, high)",
        ])
    }

    /// Records an acknowledgement, and checks that no mount can read older data.
    pub(crate) fn acknowledge(&mut self, index: u64) {
        self.acknowledged = self.acknowledged.max(index);
        for (mount, (position, lease_end)) in &self.readers {
            let is_fresh = *position >= self.acknowledged || *lease_end <= Instant::now();
            assert!(
                is_fresh,
                "stale read: mount {mount} may read at {position}, and {} is acknowledged",
                self.acknowledged
            );
        }
    }

    /// Checks the result of [`LIST`], and returns the number of acknowledged commits.
    pub(crate) fn check(&self, list: &[Value]) -> u64 {
        let number = |value: &Value| match value {
            Value::Integer(number) => number.unsigned_abs(),
            other => panic!("{other:?}"),
        };
        let ids: BTreeSet<u64> = list.iter().step_by(2).map(number).collect();
        assert_eq!(ids.len() * 2, list.len(), "a commit took effect twice");
        assert!(
            ids.is_superset(&self.committed) && ids.is_disjoint(&self.not_done),
            "{ids:?}: {self:?}"
        );
        assert!(
            list.iter().skip(1).step_by(2).map(number).filter(|it| *it > 0).is_sorted(),
            "{list:?}"
        );
        self.committed.len() as u64
    }
}

/// One simulated mount.
pub(crate) struct SimulatedMount {
    id: u64,
    pub(crate) renewal: Renewal,
    pub(crate) position: Position,
    /// The last epoch that it was granted. Like a frozen host, it keeps using that.
    pub(crate) epoch: u64,
    pub(crate) copy: ApplicationCopy,
    /// The index and the end of each lease that is not usable yet.
    pending: Vec<(u64, Instant)>,
    lease_end: Instant,
    ledger: SharedLedger,
    directory: TempDir,
}

/// A transaction that is ready to be sent, and the copy after it.
pub(crate) struct Draft(pub(crate) Commit, ApplicationCopy);

impl SimulatedMount {
    pub(crate) fn new(id: u64, ledger: &SharedLedger) -> Self {
        Self {
            id,
            renewal: Renewal {
                host: format!("host{id}"),
                wants_read_lease: true,
                is_ready: true,
                ..Renewal::default()
            },
            position: Position::default(),
            epoch: 0,
            copy: ApplicationCopy::default(),
            pending: Vec::new(),
            lease_end: Instant::now(),
            ledger: Arc::clone(ledger),
            directory: crate::testing::simulator::world::scratch_directory(),
        }
    }

    fn origin(&self) -> Origin {
        Origin { cluster: String::new(), mount: self.id, position: self.position }
    }

    pub(crate) fn may_read(&self) -> bool {
        Instant::now() < self.lease_end
    }

    /// Makes one attempt; `None` if it fails.
    pub(crate) async fn call(&self, (node, host): &Target, action: Action) -> Option<Outcome> {
        let route = route(TIMEOUT_MS);
        let reply = host.run(
            node.mount_call(MountCall { origin: self.origin(), action: Some(action) }, &route),
        );
        timeout(route.timeout, reply).await.ok()??.ok()?.outcome
    }

    pub(crate) async fn renew(&mut self, target: &Target) -> Option<Leases> {
        let sent = Instant::now();
        let Outcome::Leases(leases) =
            self.call(target, Action::Renew(self.renewal.clone())).await?
        else {
            return None;
        };
        self.epoch = self.epoch.max(leases.epoch);
        self.pending
            .extend(leases.has_read_lease.then_some((leases.applied.index, sent + READ_LEASE)));
        self.advance(if leases.is_current { leases.applied } else { self.position });
        Some(leases)
    }

    /// Catches up with the node, and returns how many pages that took.
    pub(crate) async fn fetch(&mut self, (node, host): &Target) -> Option<usize> {
        let route = route(TIMEOUT_MS);
        let mut bytes = Vec::new();
        let mut compares = self.copy.0.is_empty();
        while bytes.is_empty() {
            let checksums =
                std::mem::replace(&mut compares, true).then(|| self.copy.checksums().into());
            let request =
                PagesRequest { origin: self.origin(), min_index: 0, checksums, waits: false };
            bytes = match timeout(route.timeout, host.run(node.mount_pages(request, &route)))
                .await
                .ok()??
                .ok()?
            {
                PageResponse::Memory(bytes) => bytes,
                PageResponse::Stream(send) => {
                    let mut bytes = Vec::new();
                    send(&mut bytes).ok()?;
                    bytes
                }
            };
        }
        let mut stream = PageStreamReader::new(&bytes[..]).unwrap();
        self.copy.0.resize(stream.header.page_count as usize, Vec::new());
        let mut count = 0;
        while let Some((number, data)) = stream.next_page().unwrap() {
            self.copy.0[number as usize - 1] = data.to_vec();
            count += 1;
        }
        self.advance(stream.header.position);
        Some(count)
    }

    fn advance(&mut self, position: Position) {
        assert!(position.index >= self.position.index, "the copy goes back to {position:?}");
        self.position = position;
        let usable = self.pending.extract_if(.., |(index, _)| *index <= position.index);
        self.lease_end = usable.map(|(_, end)| end).fold(self.lease_end, Instant::max);
        let ledger = &mut lock(&self.ledger).mounts;
        ledger.readers.insert(self.id, (position.index, self.lease_end));
        ledger.acknowledge(0);
    }

    pub(crate) fn draft(&self, change: &str) -> Draft {
        let ledger = &mut lock(&self.ledger).mounts;
        ledger.last_commit += 1;
        let sql = format!(
            "INSERT INTO mounted VALUES ({}, {}); {change}",
            ledger.last_commit, self.epoch
        );
        let next = self.copy.after(&sql, self.directory.path()).unwrap();
        let PageCommit { id, page_count, records, .. } =
            self.copy.commit_to(&next, ledger.last_commit, 0);
        Draft(Commit { id, epoch: self.epoch, page_count, records }, next)
    }

    /// Sends a commit once. Returns its index or why it was rejected; `None` if its outcome is unknown.
    pub(crate) async fn commit(
        &mut self,
        target: &Target,
        Draft(commit, next): &Draft,
    ) -> Option<Result<u64, String>> {
        match self.call(target, Action::Commit(commit.clone())).await? {
            Outcome::Committed(receipt) => {
                self.copy = next.clone();
                self.advance(receipt.position);
                let ledger = &mut lock(&self.ledger).mounts;
                ledger.committed.insert(commit.id);
                ledger.acknowledge(receipt.position.index);
                Some(Ok(receipt.position.index))
            }
            Outcome::Rejected(rejection) => {
                assert_ne!(rejection.kind(), RejectionKind::Diverged, "{}", rejection.message);
                let is_certain = rejection.kind() == RejectionKind::Conflict;
                lock(&self.ledger).mounts.not_done.extend(is_certain.then_some(commit.id));
                Some(Err(rejection.message))
            }
            other => panic!("{other:?}"),
        }
    }

    /// Renews and catches up, and sometimes runs a transaction. Any failure ends the round.
    async fn round(&mut self, directory: &Directory, chance: &Seeded) -> Option<()> {
        let below = |limit: usize| usize::try_from(chance.next() % limit.max(1) as u64).unwrap();
        let any = || {
            let nodes = lock(directory);
            nodes.get(below(nodes.len())).cloned()
        };
        self.renew(&any()?).await?;
        let writes = below(3) == 0;
        // Sometimes without the lock, on which correctness must not depend.
        if writes && below(4) > 0 {
            self.call(&any()?, Action::Lock(500)).await?;
        }
        if writes || below(4) > 0 {
            self.fetch(&any()?).await?;
        }
        if writes {
            let draft = self.draft(CHANGES[below(CHANGES.len())]);
            for _ in 0..4 {
                if self.commit(&any()?, &draft).await.is_some() {
                    break;
                }
            }
        }
        self.call(&any()?, Action::Unlock(())).await.map(drop)
    }
}

/// Runs one mount until the clients are stopped. It then disappears without notice.
pub(crate) fn start(ledger: &SharedLedger, directory: &Directory, seed: u64) -> JoinHandle<()> {
    let mut mount = SimulatedMount::new(seed, ledger);
    let directory = Arc::clone(directory);
    let chance = Seeded::new(seed, 0);
    mount.renewal.exclusive_ms = if chance.next().is_multiple_of(3) { 0 } else { 2000 };
    tokio::spawn(async move {
        while !lock(&mount.ledger).is_paused {
            let pause_max = if chance.next().is_multiple_of(20) { 3000 } else { 150 };
            sleep(Duration::from_millis(1 + chance.next() % pause_max)).await;
            mount.round(&directory, &chance).await;
        }
    })
}
