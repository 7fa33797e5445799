//! A copy of the table `directory` in memory, and the space that the voters have for directories.
//!
//! Hosts return `ENOSPC` when only the voters' *reserve* is left: the minimum of free space, the rest of the Raft log's
//! limit, and [`WORKING_BYTES`]. A batch cannot fail once its host has accepted the writes, so the leader admits an
//! overdraft. Beyond that, a batch that needs more space waits, and all others still commit.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use rq_mount_protocol::directory::{FORMAT_VERSION, Space, Version};
use rq_sql::Statement;
use rq_sync::lock;
use tokio::time::Instant;

use super::{
    CATCH_UP_TIMEOUT, CallError, CallResult, Directories,
    schema::{CONTROL_ROWS, ControlRow, State},
};
use crate::{
    Error,
    serving::{kind::DatabaseKind, mount::Mounts},
};

/// The part of the reserve for the WAL, a spare log segment and [`OVERDRAFT_BYTES`].
const WORKING_BYTES: u64 = 96 << 20;
/// How much all directories together may take from the reserve.
const OVERDRAFT_BYTES: i128 = 32 << 20;
/// How much each directory may still grow after that, so that its deletions never wait: the writes that its host has
/// accepted, and the 8 MiB that hosts always grant to a journal.
const GRACE_BYTES: u64 = 10 << 20;
/// How long a voter may take to report its free space.
const CONTACT_TIMEOUT: Duration = Duration::from_millis(400);
/// How long a report counts. A voter that has failed with a full disk must not stop the applications.
const REPORT_LIFETIME: Duration = Duration::from_secs(5);
/// The maximum number of directories, including staged and removed ones.
pub(super) const DIRECTORIES_MAX: usize = 256;

/// A directory in the status of the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryStatus {
    /// The name of the application.
    pub name: String,
    /// The directory's space.
    pub space: Space,
    /// Whether a host has ever taken the directory over, in this cluster or in the one that the data came from.
    pub has_run: bool,
}

/// The directories as this node last saw them.
#[derive(Default)]
pub(super) struct Catalog {
    /// The term of the last entry that was applied before the rows were read.
    pub(super) term: u64,
    pub(super) rows: Vec<ControlRow>,
    /// The last reported free space of the other voters and its time, by node ID.
    free_bytes: BTreeMap<String, (u64, Instant)>,
    /// The node ID of the voter with the least free space.
    pub(super) fullest: String,
    /// The free space and the reserve of that voter.
    disk: (u64, u64),
    /// How much that voter can hold beyond what is used; negative within its reserve.
    headroom: i128,
    /// The least usage of each directory since the overdraft was exhausted, by ID.
    anchors: BTreeMap<u64, u64>,
    /// The index of the last change before the rows were read.
    last_change: u64,
    /// The sizes of the database file and of its free pages.
    file_bytes: (u64, u64),
}

impl Catalog {
    pub(super) fn available(&self) -> u64 {
        self.headroom.try_into().unwrap_or(0)
    }

    pub(super) fn space(&self, row: &ControlRow) -> Space {
        Space { limit: row.limit, used: row.used, available: self.available() }
    }

    /// The most that a directory may use after its next batch, as far as the disks are concerned.
    pub(super) fn ceiling(&mut self, row: &ControlRow) -> u64 {
        if let Ok(spare) = u64::try_from(self.headroom + OVERDRAFT_BYTES) {
            self.anchors.clear();
            return row.used + spare + GRACE_BYTES;
        }
        let anchor = self.anchors.entry(row.id).or_insert(row.used);
        *anchor = row.used.min(*anchor);
        row.used.max(*anchor + GRACE_BYTES)
    }

    pub(super) fn disk_full(&self) -> Error {
        Error::DiskFull { free: self.disk.0, floor: self.disk.1 }
    }

    /// Records the usage after a batch.
    pub(super) fn record(&mut self, id: u64, version: Version, used: u64) {
        if let Some(row) =
            self.rows.iter_mut().find(|it| it.id == id && it.version.serial < version.serial)
        {
            self.headroom += i128::from(row.used) - i128::from(used);
            (row.version.serial, row.used) = (version.serial, used);
        }
    }

    fn used(&self) -> u64 {
        self.rows.iter().filter(|it| it.state != State::Removed).map(|it| it.used).sum()
    }

    /// Derives the headroom from the free space. Holes count as used, because filling them cannot be refused.
    fn measure(&mut self, free: u64, reserve: u64) {
        self.disk = (free, reserve);
        let (file, free_pages) = self.file_bytes;
        // Chunks take about a sixteenth more than their contents.
        let capacity =
            |bytes: u64| (i128::from(free.min(1 << 60) + bytes) - i128::from(reserve)) * 15 / 16;
        self.headroom = capacity(free_pages).min(capacity(file) - i128::from(self.used()));
    }
}

impl Directories {
    pub(super) fn find(
        &self,
        name: &str,
        condition: impl Fn(&ControlRow) -> bool,
    ) -> Option<ControlRow> {
        let catalog = lock(&self.catalog);
        catalog
            .rows
            .iter()
            .find(|it| it.name == name && it.state != State::Removed && condition(it))
            .cloned()
    }

    pub(super) fn active(&self, name: &str) -> CallResult<ControlRow> {
        self.find(name, |it| it.state == State::Active).ok_or_else(|| {
            CallError::rejected(format!("there is no application {name}; see rqctl app list, or create it with rqctl app create"))
        })
    }

    /// Reads the catalog linearizably.
    pub(super) async fn sync(&self) -> CallResult<()> {
        self.mounts.reads.sync(CATCH_UP_TIMEOUT).await?;
        if !self.mounts.writes.kind.stores_directories() {
            self.mounts.writes.kind.forget();
        }
        self.reload().await
    }

    /// Reads the catalog from this node's database, if the database has changed.
    pub(super) async fn reload(&self) -> CallResult<()> {
        let _reloading = self.reloading.lock().await;
        let Mounts { base, state, replication, .. } = &*self.mounts;
        let (term, last_change) =
            state.engine.readers.page_history(|it| (it.applied().term, it.last_change()));
        let (before, is_current) = {
            let catalog = lock(&self.catalog);
            (catalog.rows.clone(), catalog.last_change == last_change && !catalog.rows.is_empty())
        };
        let stored = if is_current { None } else { Some(self.read_catalog().await?) };
        let log_growth = match base.options.snapshots.log_bytes_max {
            u64::MAX => 0,
            limit => limit.saturating_sub(replication.log.state().bytes_on_disk),
        };
        let reserve = base
            .options
            .limits
            .free_bytes_min
            .saturating_add(log_growth)
            .saturating_add(WORKING_BYTES);
        let mut catalog = lock(&self.catalog);
        if let Some((rows, file_bytes)) = stored {
            catalog.file_bytes = file_bytes;
            // The query may have missed the batches that were recorded while it ran.
            for (now, before) in std::mem::replace(&mut catalog.rows, rows).iter().zip(&before) {
                if now.version != before.version {
                    catalog.record(now.id, now.version, now.used);
                }
            }
        }
        let own = (state.progress.free_bytes().unwrap_or(u64::MAX), &base.identity.name);
        let recent =
            catalog.free_bytes.iter().filter(|(_, (_, at))| at.elapsed() < REPORT_LIFETIME);
        let (free, node) = recent.map(|(node, (free, _))| (*free, node)).fold(own, Ord::min);
        (catalog.fullest, catalog.term, catalog.last_change) = (node.clone(), term, last_change);
        catalog.measure(free, reserve);
        Ok(())
    }

    async fn read_catalog(&self) -> CallResult<(Vec<ControlRow>, (u64, u64))> {
        match self.mounts.writes.kind.current().ok_or(Error::NotReady)? {
            DatabaseKind::Empty | DatabaseKind::Sql => return Ok(Default::default()),
            DatabaseKind::Directories(FORMAT_VERSION) => {}
            DatabaseKind::Directories(version) => {
                return Err(CallError::rejected(format!(
                    "the directories are stored in format {version}, which this node does not know; upgrade rq"
                )));
            }
        }
        let rows = format!("{CONTROL_ROWS} ORDER BY name, number LIMIT {}", 2 * DIRECTORIES_MAX);
        let statements = [&rows, "PRAGMA page_size", "PRAGMA page_count", "PRAGMA freelist_count"];
        let mut results = self.query(statements.map(Statement::new).into()).await?.into_iter();
        let rows = results.next().into_iter().flatten().map(ControlRow::parse).collect();
        let mut numbers = results.flatten().map(|mut it| it.number());
        let [page, total, free] = std::array::from_fn(|_| numbers.next().unwrap_or_default());
        Ok((rows, (page * total, page * free)))
    }

    /// Requests the free space of the other voters. An unreachable voter keeps its last report, until that expires.
    pub(super) async fn survey_voters(&self) {
        let Mounts { base, replication, .. } = &*self.mounts;
        let others = replication
            .consensus
            .members()
            .into_iter()
            .filter(|it| it.voter && it.raft_id != base.identity.raft_id);
        let reports = join_all(others.map(|member| async move {
            let address = base.identity.address(member.raft_id, &member.peer.raft_addr);
            let metadata = replication.client.metadata(&address, CONTACT_TIMEOUT).await;
            (member.peer.name, metadata.ok().and_then(|it| Some((it.free_bytes?, Instant::now()))))
        }))
        .await;
        let mut catalog = lock(&self.catalog);
        let former = std::mem::take(&mut catalog.free_bytes);
        for (node, free) in reports {
            catalog
                .free_bytes
                .extend(free.or_else(|| former.get(&node).copied()).map(|free| (node, free)));
        }
    }

    /// See [`crate::Node::directories`].
    pub(crate) fn status(&self) -> Vec<DirectoryStatus> {
        let (leads, catalog) = (self.mounts.replication.consensus.leads(), lock(&self.catalog));
        let rows = catalog.rows.iter().filter(|it| leads && it.state == State::Active);
        rows.map(|row| DirectoryStatus {
            name: row.name.clone(),
            space: catalog.space(row),
            has_run: row.version.epoch != row.id,
        })
        .collect()
    }

    /// See [`crate::Node::directory_space_warning`].
    pub(crate) fn space_warning(&self) -> Option<String> {
        let limits: u64 = self.status().iter().map(|it| it.space.limit).sum();
        let catalog = lock(&self.catalog);
        let capacity = catalog.used() + catalog.available();
        (limits > capacity).then(|| format!(
            "the size limits of the applications add up to {}, but node {} can hold only {}, so one application can take \
             the space of another; add disk space, or lower the limits with rqctl app resize",
            megabytes(limits), catalog.fullest, megabytes(capacity)
        ))
    }
}

pub(super) fn megabytes(bytes: u64) -> String {
    format!("{} MB", bytes.div_ceil(1_000_000))
}
