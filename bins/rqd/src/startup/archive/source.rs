//! Gives the archive access to the node.

use std::{fs, os::unix::fs::MetadataExt as _, path::PathBuf, sync::Arc, time::Duration};

use rq_archive::{Database, DatabaseWriter, Error, Leadership, Site, TakeSnapshot};
use rq_node::{ChangedPage, Node, PageReaderHandle, PageSet};
use tokio::runtime::Handle;

/// Adapts the node to the archive's [`Database`] trait.
pub(super) struct ArchiveSource {
    pub(super) node: Node,
    pub(super) runtime: Handle,
    pub(super) data_directory: PathBuf,
    /// Stores the reason while writes are refused.
    pub(super) refusal_file: PathBuf,
    /// Whether `-restore-from` names the archive.
    pub(super) is_restored_from_archive: bool,
}

impl Database for ArchiveSource {
    fn leadership(&self) -> Option<Leadership> {
        Some(Leadership { term: Some(self.node.leading_term()?) })
    }

    fn confirm_leadership(&self, leadership: &Leadership) -> bool {
        // Spawn a task, which ends with the runtime: a timer that outlives the runtime panics.
        let node = self.node.clone();
        let confirming = self.runtime.spawn(async move { node.confirm_leadership().await });
        let is_confirmed = self.runtime.block_on(confirming).unwrap_or(false);
        is_confirmed && self.leadership().as_ref() == Some(leadership)
    }

    fn owner(&self) -> String {
        format!("cluster {}", self.node.cluster_id().unwrap_or_default())
    }

    fn site(&self) -> Option<Site> {
        let directory = self.data_directory.metadata().ok();
        Some(Site {
            node: self.node.id().to_owned(),
            boot: self.node.boot_id().map(str::to_owned),
            directory: directory.map(|directory| (directory.dev(), directory.ino())),
        })
    }

    fn state_directory(&self) -> Option<PathBuf> {
        Some(self.data_directory.join(super::STATE_DIRECTORY))
    }

    fn leads(&self) -> bool {
        self.node.is_leader() || self.node.is_alone()
    }

    fn needs_archive(&self, owning_cluster: Option<&str>) -> bool {
        let awaits_restore = !self.is_ready() && self.node.is_untouched().unwrap_or(true);
        if !self.is_restored_from_archive || !self.is_alone() || awaits_restore {
            return false;
        }

        // After a recovery, the operator restores or releases the archive, and needs a writable node for that.
        let own = self.node.cluster_id().unwrap_or_default();
        let bases = rq_node::recovery_bases(&self.data_directory, &own);
        !bases.iter().any(|base| Some(base.cluster.as_str()) == owning_cluster)
    }

    fn is_ready(&self) -> bool {
        self.node.is_operational()
    }

    fn is_alone(&self) -> bool {
        self.node.is_alone()
    }

    fn is_voter(&self) -> bool {
        self.node.is_voter()
    }

    fn applied(&self) -> u64 {
        self.node.applied_index()
    }

    fn inherited(&self) -> u64 {
        self.node.inherited_index()
    }

    fn advance(&self) {
        let node = self.node.clone();
        self.runtime.spawn(async move { node.write_blank().await });
    }

    fn track(&self, gently: bool) -> Result<TakeSnapshot, Error> {
        let mut take_snapshot = self.node.track_pages(gently);
        Ok(Box::new(move || Ok(take_snapshot()?)))
    }

    fn resume_tracking(&self) -> Option<TakeSnapshot> {
        let mut take_snapshot = self.node.resume_page_tracking()?;
        let take_snapshot: TakeSnapshot = Box::new(move || Ok(take_snapshot()?));
        Some(take_snapshot)
    }

    fn admit_copy(&self, bytes: u64) -> Result<(), Error> {
        self.node.admit_temporary_file(bytes).map_err(|shortage| {
            Error::Database(format!("not enough free disk space for a temporary file: {shortage}"))
        })
    }

    fn has_space_for(&self, bytes: u64) -> bool {
        self.node.admits_archive_file(bytes)
    }

    fn awaited(&self) -> u64 {
        self.node.awaited_in_archive()
    }

    fn record_archived(&self, index: u64) {
        self.node.record_archived(index);
    }

    fn refuse_writes(&self, reason: Option<&str>) {
        if !self.node.refuse_writes(reason) {
            return;
        }

        if let Some(reason) = reason {
            super::write_note(&self.refusal_file, reason);
        } else {
            tracing::info!(component = "archive", "writes are accepted again");
            drop(fs::remove_file(&self.refusal_file));
        }
    }

    fn has_application(&self) -> bool {
        self.node.has_mounted_application()
    }

    fn inherit_application(&self) {
        self.node.inherit_mounted_application();
    }

    fn writer(&self) -> Option<&dyn DatabaseWriter> {
        Some(self)
    }

    fn wait_archived(&self, index: u64, timeout: Duration) -> bool {
        // Spawn a task, which ends with the runtime: a timer that outlives the runtime panics.
        let node = self.node.clone();
        let waiting = self.runtime.spawn(async move { node.wait_archived(index, timeout).await });
        self.runtime.block_on(waiting).unwrap_or(false)
    }
}

impl DatabaseWriter for ArchiveSource {
    fn changed_pages(&self) -> Vec<ChangedPage> {
        self.node.changed_pages()
    }

    fn report_changed_pages(&self, pages: &[ChangedPage]) {
        self.node.report_changed_pages(pages);
    }

    fn pages_written_since(&self, index: u64) -> Option<PageSet> {
        self.node.pages_written_since(index)
    }

    fn guard_upload(&self) -> rq_blob::SpaceGuard {
        Arc::new(self.node.guard_upload())
    }

    fn limit_reader(&self, reader: PageReaderHandle) {
        self.runtime.spawn(self.node.limit_archive_reader(reader));
    }
}
