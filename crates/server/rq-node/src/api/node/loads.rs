//! Entry points for replacing the database (`load`).

use std::{io, num::NonZeroU64, path::Path, sync::atomic::Ordering};

use crate::{
    Error, LoadProgress, Node, Replacement, ReplacementError, ScratchFile, ScriptRun,
    SpaceShortage, StagedLoad, WriteHold, base::free_space::policy::Claim,
    replication::rpc::forward::Route,
};

impl Node {
    /// A new file in the data directory for an upload; removed when dropped.
    pub fn scratch_file(&self) -> ScratchFile {
        self.inner().serving.loads.state.copier.new_file()
    }

    /// Checks that a temporary file of this size fits beside the node's reserve.
    ///
    /// # Errors
    /// The file does not fit.
    pub fn admit_temporary_file(&self, bytes: u64) -> Result<(), SpaceShortage> {
        self.inner().state.space.admit(Claim::TemporaryFile, bytes)
    }

    /// Whether the disk has space for a file of this size that waits for the archive.
    pub fn admits_archive_file(&self, bytes: u64) -> bool {
        self.inner().state.space.admit(Claim::ArchiveFile, bytes).is_ok()
    }

    /// Begins to watch an upload to a directory, which may be on the node's own disk. Call the result
    /// before each part, with the directory, the bytes written so far, and the size of the part.
    pub fn guard_upload(&self) -> impl Fn(&Path, u64, u64) -> io::Result<()> + use<> {
        self.inner().state.space.gauge.guard_upload()
    }

    /// Replaces the database on all nodes, or nothing. Returns the index of the entry that did it.
    ///
    /// # Errors
    /// See [`ReplacementError`].
    #[crate::boxed]
    pub async fn replace_database(
        &self,
        replacement: Replacement,
        route: &Route,
        progress: &LoadProgress,
    ) -> Result<u64, ReplacementError> {
        self.replace_database_unless_changed(replacement, None, route, progress).await
    }

    /// Like [`Self::replace_database`], but only if a `mark` from [`Self::hold_writes`] is still current.
    ///
    /// # Errors
    /// See [`ReplacementError`].
    #[crate::boxed]
    pub async fn replace_database_unless_changed(
        &self,
        replacement: Replacement,
        mark: Option<u64>,
        route: &Route,
        progress: &LoadProgress,
    ) -> Result<u64, ReplacementError> {
        self.inner.serving.loads.replace_database(replacement, mark, route, progress).await
    }

    /// Verifies a SQLite file and stores it on all members, without replacing the database yet.
    ///
    /// # Errors
    /// See [`ReplacementError`].
    #[crate::boxed]
    pub async fn stage_database(
        &self,
        file: ScratchFile,
        route: &Route,
        progress: &LoadProgress,
    ) -> Result<StagedLoad, ReplacementError> {
        self.inner.serving.loads.stage(file, route, progress).await
    }

    /// Keeps a staged file from expiring.
    ///
    /// # Errors
    /// The file is gone, or the leader cannot be reached.
    #[crate::boxed]
    pub async fn renew_staged(&self, staged: StagedLoad, route: &Route) -> Result<(), Error> {
        self.inner.serving.loads.renew_staged(staged, route).await
    }

    /// Removes a staged file, if it still exists.
    ///
    /// # Errors
    /// The leader cannot be reached.
    #[crate::boxed]
    pub async fn release_staged(&self, staged: StagedLoad, route: &Route) -> Result<(), Error> {
        self.inner.serving.loads.release_staged(staged, route).await
    }

    /// Like [`Self::replace_database_unless_changed`], with a staged file.
    ///
    /// # Errors
    /// See [`ReplacementError`].
    #[crate::boxed]
    pub async fn commit_staged(
        &self,
        staged: StagedLoad,
        mark: Option<u64>,
        route: &Route,
    ) -> Result<u64, ReplacementError> {
        self.inner.serving.loads.commit_staged(staged, mark, route).await
    }

    /// Blocks the cluster's writes for a few seconds, or renews that hold, and waits until this node has applied the
    /// earlier writes. Returns a mark that changes with the next write or election.
    ///
    /// # Errors
    /// The cluster accepts no writes.
    #[crate::boxed]
    pub async fn hold_writes(&self, id: NonZeroU64, route: &Route) -> Result<u64, Error> {
        self.inner.serving.loads.hold_writes(id, route).await
    }

    /// The oldest hold that blocks writes, if this node is the leader.
    pub fn write_hold(&self) -> Option<WriteHold> {
        self.inner.serving.writes.batcher.holds.oldest().filter(|_| self.is_leader())
    }

    /// Whether this node is the leader, and rejects writes until [`Node::begin_with`] has completed.
    pub fn awaits_initial_database(&self) -> bool {
        self.is_leader()
            && self.inner.serving.writes.awaits_initial_database.load(Ordering::Relaxed)
    }

    /// Ends a hold before it expires.
    ///
    /// # Errors
    /// The leader cannot be reached.
    #[crate::boxed]
    pub async fn release_writes(&self, id: NonZeroU64, route: &Route) -> Result<(), Error> {
        self.inner.serving.loads.release_writes(id, route).await
    }

    /// Runs a SQL script on a copy while the script is still being uploaded, and stores the run in `place`. Drop this
    /// future when the upload is complete, and pass the run to [`Replacement::Script`]. The future completes early with
    /// a statement's error, or with `None` if a write has invalidated the copy.
    #[crate::boxed]
    pub async fn run_early(
        &self,
        text: &Path,
        route: &Route,
        place: &mut Option<ScriptRun>,
    ) -> Option<ReplacementError> {
        self.inner.serving.loads.run_early(text, route, place).await
    }

    /// Whether nothing was ever created in this node's database, as of the applied index.
    ///
    /// # Errors
    /// The database cannot be read.
    pub fn is_untouched(&self) -> Result<bool, ReplacementError> {
        self.inner.serving.loads.is_untouched()
    }

    /// Whether the database here is known to have no tables and no views.
    pub fn is_empty(&self) -> bool {
        self.inner.serving.loads.state.engine.readers.is_empty().unwrap_or(false)
    }

    /// Whether this node rejects client writes as the leader, because [`Node::begin_with`] has not completed yet.
    pub fn set_awaits_initial_database(&self, awaits: bool) {
        self.inner().serving.writes.awaits_initial_database.store(awaits, Ordering::Relaxed);
    }

    /// Whether this node is not ready and refuses reads and backups, in any role, because its
    /// cluster has not restored its initial database yet. A leader tells its followers so.
    pub fn set_lacks_initial_database(&self, lacks: bool) {
        self.inner().state.health.set_lacks_initial_database(lacks);
    }

    /// Replaces the database with a SQLite file as soon as this node is the leader, unless the database has data by
    /// then. Returns whether it did. After an error, the node accepts no writes.
    ///
    /// # Errors
    /// See [`ReplacementError`].
    #[crate::boxed]
    pub async fn begin_with(&self, file: ScratchFile) -> Result<bool, ReplacementError> {
        self.inner.serving.loads.begin_with(file).await
    }
}
