//! Records that the log has a load whose chunks bypassed it, and which members hold them (`load::direct`).
//!
//! The marker is the file `incoming/unlogged`: the index of the load's first entry and the Raft ids of the holders, as decimal
//! numbers. An empty one, as earlier programs wrote it, names no holder.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use rq_storage::Files;
use rq_sync::lock;

/// The content of the marker file that records loads whose chunks bypassed the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UnloggedMarker {
    /// The index of the first entry of the newest unlogged load.
    pub(crate) begun: u64,
    /// The members that hold the chunks of all unlogged loads.
    pub(crate) holders: Vec<u64>,
}

/// This node's marker for unlogged loads.
#[derive(Debug)]
pub(crate) struct UnloggedLoads {
    files: Arc<dyn Files>,
    directory: PathBuf,
    marker: Mutex<Option<UnloggedMarker>>,
    /// The voters. A voter that is not a holder received a snapshot after the load, so it needs no chunks.
    voters: Mutex<Vec<u64>>,
    /// Locked while the file changes, so that replication, which reads `marker`, never waits for the disk.
    file_lock: Mutex<()>,
}

const NAME: &str = "unlogged";

impl UnloggedLoads {
    /// Reads the marker, if there is one.
    pub(super) fn open(files: Arc<dyn Files>, directory: &Path) -> io::Result<Self> {
        let (path, mut marker) = (directory.join(NAME), None);
        if files.exists(&path)? {
            let file = files.open(&path)?;
            let mut text = vec![0; usize::try_from(file.length()?).map_err(io::Error::other)?];
            file.read_at(&mut text, 0)?;
            let text = String::from_utf8_lossy(&text);
            let mut numbers = text.split(' ').filter_map(|number| number.parse().ok());
            marker = Some(UnloggedMarker {
                begun: numbers.next().unwrap_or(u64::MAX),
                holders: numbers.collect(),
            });
        }
        Ok(Self {
            files,
            directory: directory.to_owned(),
            marker: Mutex::new(marker),
            voters: Mutex::default(),
            file_lock: Mutex::default(),
        })
    }

    pub(crate) fn get(&self) -> Option<UnloggedMarker> {
        lock(&self.marker).clone()
    }

    /// Whether a member can apply every entry of this log, including the unlogged loads.
    pub(crate) fn permits(&self, raft_id: u64) -> bool {
        self.is_holder(raft_id) || lock(&self.voters).contains(&raft_id)
    }

    /// Sets the current voters, which may always be sent entries.
    pub(crate) fn set_voters(&self, members: Vec<u64>) {
        *lock(&self.voters) = members;
    }

    fn is_holder(&self, raft_id: u64) -> bool {
        lock(&self.marker).as_ref().is_none_or(|marker| marker.holders.contains(&raft_id))
    }

    /// Records a load durably.
    ///
    /// # Errors
    /// The disk fails, or one of the holders lacks the chunks of an earlier load.
    pub(crate) fn record(&self, mut marker: UnloggedMarker) -> io::Result<()> {
        let _guard = lock(&self.file_lock);
        if !marker.holders.iter().all(|holder| self.is_holder(*holder)) {
            return Err(io::Error::other("a member lacks the chunks of an earlier load"));
        }
        marker.begun = self.get().map_or(marker.begun, |earlier| earlier.begun.max(marker.begun));
        let numbers: Vec<_> =
            [marker.begun].iter().chain(&marker.holders).map(u64::to_string).collect();
        let draft = self.directory.join("unlogged.new");
        super::incoming_loads::remove(&*self.files, &draft)?;
        let file = self.files.create(&draft)?;
        file.write_at(numbers.join(" ").as_bytes(), 0)?;
        file.sync_data()?;
        self.files.rename(&draft, &self.directory.join(NAME))?;
        *lock(&self.marker) = Some(marker);
        self.files.sync_directory(&self.directory)
    }

    /// Removes the marker, unless it has changed.
    pub(crate) fn forget(&self, marker: &UnloggedMarker) -> io::Result<()> {
        let _guard = lock(&self.file_lock);
        if self.get().as_ref() == Some(marker) {
            super::incoming_loads::remove(&*self.files, &self.directory.join(NAME))?;
            *lock(&self.marker) = None;
            self.files.sync_directory(&self.directory)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rq_storage::RealFiles;

    use super::*;

    #[test]
    fn a_marker_outlives_a_restart_and_never_gains_a_holder() {
        let directory = tempfile::tempdir().unwrap();
        let open = || UnloggedLoads::open(Arc::new(RealFiles), directory.path()).unwrap();
        let marker = |begun, holders: &[u64]| UnloggedMarker { begun, holders: holders.to_vec() };
        assert!(open().permits(3));
        open().record(marker(7, &[1, u64::MAX])).unwrap();
        assert!(open().permits(u64::MAX) && !open().permits(3));
        open().record(marker(9, &[1, 3])).unwrap_err();
        open().record(marker(5, &[1])).unwrap();
        open().forget(&marker(7, &[1, u64::MAX])).unwrap();
        assert_eq!(open().get(), Some(marker(7, &[1])));
        open().forget(&marker(7, &[1])).unwrap();
        assert_eq!(open().get(), None);
        std::fs::write(directory.path().join(NAME), "").unwrap();
        assert_eq!(open().get(), Some(marker(u64::MAX, &[])));
    }
}
