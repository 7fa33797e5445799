//! The methods behind the node's public API for hosting. `api/node/hosting.rs` documents them, and is their only caller.

use rq_mount_protocol::{
    ApplicationStatus, MountCall, MountReply, PagesRequest,
    directory::{DirectoryCall, DirectoryOutcome},
};

use super::{
    ArchiveComparison, CallError, DirectoryStatus, Hosting, MountStatus, PageResponse, Predecessor,
    leases::MOUNTED,
};
use crate::{Error, Route};

impl Hosting {
    pub(crate) fn call_mount(
        &self,
        call: MountCall,
        route: &Route,
    ) -> impl Future<Output = Result<MountReply, Error>> {
        self.mounts.call(call, route)
    }

    pub(crate) fn mount_pages(
        &self,
        request: PagesRequest,
        route: &Route,
    ) -> impl Future<Output = Result<PageResponse, Error>> {
        self.mounts.pages(request, route)
    }

    pub(crate) fn call_directory(
        &self,
        name: &str,
        call: DirectoryCall,
        route: &Route,
    ) -> impl Future<Output = Result<DirectoryOutcome, CallError>> {
        self.directories.call(name, call, route)
    }

    pub(crate) fn serve_directory(
        &self,
        name: &str,
        call: DirectoryCall,
    ) -> impl Future<Output = Result<DirectoryOutcome, CallError>> {
        self.directories.serve(name, call)
    }

    pub(crate) fn mounts(&self) -> Vec<MountStatus> {
        self.mounts.status()
    }

    pub(crate) fn directories(&self) -> Vec<DirectoryStatus> {
        self.directories.status()
    }

    pub(crate) fn space_warning(&self) -> Option<String> {
        self.directories.space_warning()
    }

    pub(crate) fn applications(&self) -> Vec<ApplicationStatus> {
        if !self.mounts.replication.consensus.leads() {
            return Vec::new();
        }
        let leases = &self.mounts.leases;
        let directories = self.directories();
        let accepts_mounts = directories.is_empty();
        leases.with_table(|table| {
            let status =
                |name: &str, has_run| table.application_status(name, has_run, leases.now_ms());
            let directories = directories.iter().map(|directory| ApplicationStatus {
                used_bytes: Some(directory.space.used),
                limit_bytes: Some(directory.space.limit),
                ..status(&directory.name, directory.has_run)
            });
            (accepts_mounts && table.remembers(MOUNTED))
                .then(|| status(MOUNTED, false))
                .into_iter()
                .chain(directories)
                .collect()
        })
    }

    pub(crate) fn has_mounted_application(&self) -> bool {
        self.mounts.leases.with_table(|table| table.should_run(MOUNTED))
    }

    pub(crate) fn inherit_mounted_application(&self) {
        self.mounts.leases.update(|table| table.inherit(MOUNTED));
    }

    pub(crate) fn all_decided_ms(&self) -> Option<i64> {
        self.mounts.leases.with_table(|table| table.all_decided_ms())
    }

    pub(crate) fn record_predecessor(&self, end: Predecessor) {
        self.mounts.leases.with_table(|table| table.history.predecessors.push(end));
    }

    pub(crate) async fn record_initial_restore(&self) {
        self.mounts.leases.record_initial_restore().await;
    }

    pub(crate) fn last_certain_index(&self, is_recovered: bool) -> Option<u64> {
        self.mounts.leases.with_table(|table| table.last_certain_index(is_recovered))
    }

    pub(crate) fn compare_archive_with(
        &self,
        compare: impl Fn() -> ArchiveComparison + Send + Sync + 'static,
    ) {
        self.mounts.leases.archive.get_or_init(|| Box::new(compare));
    }
}
