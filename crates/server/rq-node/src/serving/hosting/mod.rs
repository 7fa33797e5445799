//! Serves the hosts of applications: mounts of the database, replicated directories, and the leases of both.
//!
//! The rest of the node can be read without the submodules, which are private. It uses two types:
//!
//! - [`WriteHooks`] has the steps that hosting adds to a write. It exists before the path of writes, which holds it.
//! - [`Hosting`] builds on reads and writes. This file has the methods that the core calls.
//!
//! Only `api/node/hosting.rs` uses more: it offers the methods in `entry_points.rs` as those of the node.
//! `tests/repo/layers.rs` checks this boundary.

mod directory;
mod entry_points;
mod leases;
mod mount;
mod write_hooks;

use std::sync::Arc;

use rq_mount_protocol::{MountCall, MountReply};

use self::{
    directory::Directories,
    mount::{Mounts, pages::PageReaders},
};
pub use self::{
    directory::DirectoryStatus,
    leases::{ArchiveComparison, MountRole, MountStatus, Predecessor},
    mount::pages::PageResponse,
};
pub(crate) use self::{
    directory::{CallError, reply},
    write_hooks::WriteHooks,
};
use crate::{
    Error,
    serving::{read::Reads, transaction::lock::WriteLock, write::Writes},
    state_machine::disk_usage::SpaceReport,
};

/// Serves mounts and directories; see the module documentation.
pub(crate) struct Hosting {
    mounts: Arc<Mounts>,
    directories: Arc<Directories>,
}

impl Hosting {
    pub(crate) fn new(
        writes: &Arc<Writes>,
        reads: &Arc<Reads>,
        write_lock: &Arc<WriteLock>,
    ) -> Self {
        let mounts = Arc::new(Mounts {
            leases: Arc::clone(&writes.hosting.leases),
            page_readers: PageReaders::default(),
            write_lock: Arc::clone(write_lock),
            writes: Arc::clone(writes),
            reads: Arc::clone(reads),
            base: Arc::clone(&writes.base),
            state: Arc::clone(&writes.state),
            replication: Arc::clone(&writes.replication),
        });
        let directories = Arc::new(Directories::new(Arc::clone(&mounts)));
        Self { mounts, directories }
    }

    /// Starts the background tasks, which do not keep the node alive.
    pub(crate) fn spawn_tasks(&self) {
        tokio::spawn(mount::renewal::maintain_registry(Arc::downgrade(&self.mounts)));
        tokio::spawn(directory::maintain(Arc::downgrade(&self.directories)));
    }

    /// Runs a call of a mount that another node has forwarded.
    pub(crate) fn serve_mount(
        &self,
        call: MountCall,
    ) -> impl Future<Output = Result<MountReply, Error>> {
        self.mounts.serve(call)
    }

    /// The space that this node reports to the others; `None` unless it stores directories.
    pub(crate) fn space_report(&self) -> Option<SpaceReport> {
        let space = &self.mounts.state.space;
        space.stores_directories().then(|| space.report())
    }

    /// Whether a node with this report would keep the leadership for a while.
    pub(crate) fn has_space_to_lead(report: SpaceReport) -> bool {
        directory::has_space_to_lead(report)
    }

    /// The node IDs of the voters to which this leader should give way, because its disk is nearly full.
    pub(crate) fn successors(&self) -> Vec<String> {
        self.directories.successors()
    }

    /// The IDs of the clusters from which this node's cluster was recovered.
    pub(crate) fn recovered_from(&self) -> Vec<String> {
        self.mounts.leases.with_table(|table| {
            table.history.predecessors.iter().map(|earlier| earlier.cluster.clone()).collect()
        })
    }

    /// The mounts that the applied registry lists as readers.
    #[cfg(test)]
    pub(crate) fn registered_readers(&self) -> Vec<u64> {
        self.mounts.leases.with_table(|table| table.registry.readers.clone())
    }
}

/// The fuzz targets for the messages of directories and mounts.
#[cfg(feature = "testing")]
pub(crate) fn decoders() -> Vec<rq_transport::fuzzing::Decoder> {
    [directory::fuzzing::DECODERS.as_slice(), &mount::fuzzing::DECODERS].concat()
}
