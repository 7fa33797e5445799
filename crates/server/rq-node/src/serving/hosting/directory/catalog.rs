//! A copy of the table `directory` in memory.

use rq_mount_protocol::directory::{FORMAT_VERSION, Space, Version};
use rq_sql::Statement;
use rq_sync::lock;

use super::{
    CATCH_UP_TIMEOUT, CallError, CallResult, Directories,
    schema::{ControlRow, State, control_rows},
    voter_space::{DatabaseSize, VoterSpace, directory_reserve},
};
use crate::{
    Error,
    serving::{hosting::mount::Mounts, kind::DatabaseKind},
    state_machine::disk_usage::SpaceReport,
};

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
    pub(super) voters: VoterSpace,
    /// The index of the last change before the rows were read.
    last_change: u64,
    size: DatabaseSize,
}

impl Catalog {
    pub(super) fn available(&self) -> u64 {
        self.voters.available()
    }

    pub(super) fn space(&self, row: &ControlRow) -> Space {
        Space { limit: row.limit, used: row.used, available: self.available() }
    }

    /// Records the usage after a batch.
    pub(super) fn record(&mut self, id: u64, version: Version, used: u64) {
        if let Some(row) =
            self.rows.iter_mut().find(|it| it.id == id && it.version.serial < version.serial)
        {
            (row.version.serial, row.used) = (version.serial, used);
        }
    }

    fn used(&self) -> u64 {
        self.rows.iter().filter(|it| it.state != State::Removed).map(|it| it.used).sum()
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
        let own = SpaceReport { reserve: self.reserve(), ..state.space.report() };
        let voters = replication.consensus.members().iter().filter(|member| member.voter).count();
        self.update_reserve();
        let mut catalog = lock(&self.catalog);
        if let Some((rows, size)) = stored {
            catalog.size = size;
            // The query may have missed the batches that were recorded while it ran.
            for (now, before) in std::mem::replace(&mut catalog.rows, rows).iter().zip(&before) {
                if now.version != before.version {
                    catalog.record(now.id, now.version, now.used);
                }
            }
        }
        (catalog.term, catalog.last_change) = (term, last_change);
        let (size, used) = (catalog.size, catalog.used());
        catalog.voters.measure((&base.identity.name, own), voters, size, used);
        Ok(())
    }

    /// Tells this node's backups and loads how much space to leave.
    pub(super) fn update_reserve(&self) {
        let stores_directories = self.mounts.writes.kind.stores_directories();
        let reserve = if stores_directories { directory_reserve(&self.mounts) } else { 0 };
        self.mounts.state.space.gauge.set_directory_reserve(reserve);
    }

    async fn read_catalog(&self) -> CallResult<(Vec<ControlRow>, DatabaseSize)> {
        match self.mounts.writes.kind.current().ok_or(Error::NotReady)? {
            DatabaseKind::Empty | DatabaseKind::Sql => return Ok(Default::default()),
            DatabaseKind::Directories(FORMAT_VERSION) => {}
            DatabaseKind::Directories(version) => {
                return Err(CallError::rejected(format!(
                    "the directories are stored in format {version}, which this node does not know; upgrade rq"
                )));
            }
        }
        let mut has_deployments = false;
        loop {
            let rows = format!(
                "{} ORDER BY name, number LIMIT {}",
                control_rows(has_deployments),
                2 * DIRECTORIES_MAX
            );
            let tables = "SELECT count(*) FROM sqlite_schema WHERE name = 'deployment'";
            let statements =
                [&rows, tables, "PRAGMA page_size", "PRAGMA page_count", "PRAGMA freelist_count"];
            let mut results = self.query(statements.map(Statement::new).into()).await?.into_iter();
            let rows = results.next().into_iter().flatten().map(ControlRow::parse).collect();
            let mut numbers = results.flatten().map(|mut row| row.number());
            let [tables, page, total, free] =
                std::array::from_fn(|_| numbers.next().unwrap_or_default());
            if has_deployments || tables == 0 {
                return Ok((rows, DatabaseSize { file: page * total, free_pages: page * free }));
            }
            has_deployments = true;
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
            megabytes(limits), catalog.voters.limiting_node, megabytes(capacity)
        ))
    }
}

pub(super) fn megabytes(bytes: u64) -> String {
    format!("{} MB", bytes.div_ceil(1_000_000))
}
