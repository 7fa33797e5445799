//! Entry points for mounts (`mount`).

use rq_mount_protocol::{MountCall, MountReply, PagesRequest};

use crate::{
    ApplicationStatus, ArchiveComparison, Error, MountStatus, Node, PageResponse, Predecessor,
    Route, serving::hosting::leases::MOUNTED,
};

impl Node {
    /// Runs a call of a mount on the leader.
    ///
    /// # Errors
    /// The call should be repeated, here or on another node.
    pub async fn mount_call(&self, call: MountCall, route: &Route) -> Result<MountReply, Error> {
        self.inner.serving.mounts.call(call, route).await
    }

    /// Returns the pages that a mount lacks, after waiting briefly for a change if there are none.
    ///
    /// # Errors
    /// The request should be repeated, here or on another node.
    pub async fn mount_pages(
        &self,
        request: PagesRequest,
        route: &Route,
    ) -> Result<PageResponse, Error> {
        self.inner.serving.mounts.pages(request, route).await
    }

    /// The application of the exclusive mounts, if there is one, and those of the directories; empty unless this node
    /// is the leader.
    pub fn applications(&self) -> Vec<ApplicationStatus> {
        if !self.inner.replication.consensus.leads() {
            return Vec::new();
        }
        let leases = &self.inner.serving.mounts.leases;
        let directories = self.directories();
        let accepts_mounts = directories.is_empty();
        leases.with_table(|table| {
            let status =
                |name: &str, has_run| table.application_status(name, has_run, leases.now_ms());
            let directories = directories.iter().map(|it| ApplicationStatus {
                used_bytes: Some(it.space.used),
                limit_bytes: Some(it.space.limit),
                ..status(&it.name, it.has_run)
            });
            (accepts_mounts && table.remembers(MOUNTED))
                .then(|| status(MOUNTED, false))
                .into_iter()
                .chain(directories)
                .collect()
        })
    }

    /// Whether the application of the exclusive mounts should be running.
    pub fn has_mounted_application(&self) -> bool {
        self.inner.serving.mounts.leases.with_table(|table| table.should_run(MOUNTED))
    }

    /// Reports that application as down until a host appears, because the cluster that this one replaces had it.
    pub fn inherit_mounted_application(&self) {
        self.inner.serving.mounts.leases.update(|table| table.inherit(MOUNTED));
    }

    /// Since when the operator has restored the database or decided about every application, in milliseconds since 1970.
    pub fn all_decided_ms(&self) -> Option<i64> {
        self.inner.serving.mounts.leases.with_table(|table| table.all_decided_ms())
    }

    /// Records that this cluster has all writes of an earlier one, up to the given end of its log.
    pub fn record_predecessor(&self, end: Predecessor) {
        self.inner.serving.mounts.leases.with_table(|table| table.history.predecessors.push(end));
    }

    /// Records that the operator has chosen the data that this node, as the leader, has just restored.
    pub async fn record_restore(&self) {
        self.inner.serving.mounts.leases.record_restore().await;
    }

    /// Sets the function that compares the archive with the cluster before an application starts. It must not block.
    pub fn compare_archive_with(
        &self,
        compare: impl Fn() -> ArchiveComparison + Send + Sync + 'static,
    ) {
        self.inner.serving.mounts.leases.archive.get_or_init(|| Box::new(compare));
    }

    /// The mounts of the cluster; empty unless this node is the leader.
    pub fn mounts(&self) -> Vec<MountStatus> {
        self.inner.serving.mounts.status()
    }
}
