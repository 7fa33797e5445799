//! Reads the data directory of a stopped node, or a copy of one, without changing it.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use crate::{
    Error,
    files::{DirectoryEntry, File, Files, RealFiles},
    foreign,
    identity::{Identity, Lock, database_path, raft_path, read_identity},
};

/// The real file system, read-only: writes are discarded. A log opened through it is repaired only in memory.
#[derive(Clone, Copy, Debug, Default)]
pub struct UntouchedFiles;

/// A read-only view of a data directory.
#[derive(Debug)]
pub struct DirectoryView {
    /// The identity of the node that owns the directory.
    pub identity: Identity,
    /// If a process uses the directory, the error that another process would get. The files may then change at any
    /// time.
    pub in_use: Option<Error>,
    root: PathBuf,
    /// A shared lock that keeps nodes from starting on the directory.
    _lock: Option<fs::File>,
}

impl DirectoryView {
    /// Reads a data directory.
    ///
    /// # Errors
    /// There is no directory, it cannot be read, or it holds the data of another program.
    pub fn at(root: &Path) -> Result<Self, Error> {
        if root.is_file() {
            return Err(Error::IsFile { path: root.to_owned() });
        }
        fs::read_dir(root).map_err(|error| Error::io("read", root, error))?;
        let (lock, in_use) = match Lock::share(root) {
            Ok(lock) => (lock, None),
            Err(error @ Error::Locked { .. }) => (None, Some(error)),
            Err(error) => return Err(error),
        };
        let identity = read_identity(&UntouchedFiles, root)?;
        if identity == Identity::New {
            foreign::refuse(&UntouchedFiles, root)?;
        }
        Ok(Self { identity, in_use, root: root.to_owned(), _lock: lock })
    }

    /// Returns the path of the database.
    pub fn database(&self) -> PathBuf {
        database_path(&self.root)
    }

    /// Returns the directory of the log.
    pub fn raft(&self) -> PathBuf {
        raft_path(&self.root)
    }
}

/// Checks that a node would not refuse its data directory as another program's. Takes no lock, and
/// accepts a directory that does not exist yet.
///
/// # Errors
/// The path is a file, or the directory holds the data of another program.
pub fn check_foreign_data(root: &Path) -> Result<(), Error> {
    if root.is_file() {
        return Err(Error::IsFile { path: root.to_owned() });
    }
    if root.is_dir() && matches!(read_identity(&UntouchedFiles, root), Ok(Identity::New)) {
        foreign::refuse(&UntouchedFiles, root)?;
    }
    Ok(())
}

/// A file opened for reading; `None` for one that would have been created.
#[derive(Debug)]
struct UntouchedFile(Option<fs::File>);

impl File for UntouchedFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.0.as_ref().map_or(Ok(0), |file| File::read_at(file, buffer, offset))
    }

    fn write_at(&self, _: &[u8], _: u64) -> io::Result<()> {
        Ok(())
    }

    fn set_length(&self, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn length(&self) -> io::Result<u64> {
        self.0.as_ref().map_or(Ok(0), File::length)
    }
}

impl Files for UntouchedFiles {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(UntouchedFile(Some(fs::File::open(path)?))))
    }

    fn create(&self, _: &Path) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(UntouchedFile(None)))
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>> {
        RealFiles.list(directory)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        RealFiles.exists(path)
    }

    fn rename(&self, _: &Path, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn remove(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn remove_tree(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn create_directory(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn sync_directory(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn free_space(&self, path: &Path) -> io::Result<u64> {
        RealFiles.free_space(path)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use crate::{
        DataDirectory, Log, LogOptions, NodeIdentity, Record,
        log::{Execution, exists},
    };

    use super::*;

    /// Every file below a directory, with its content.
    fn content(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
        let mut found = BTreeMap::new();
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                found.append(&mut content(&path));
            } else {
                found.insert(path.clone(), fs::read(path).unwrap());
            }
        }
        found
    }

    #[test]
    fn a_log_is_read_beyond_a_torn_write_and_nothing_is_changed() {
        let place = tempfile::tempdir().unwrap();
        let root = place.path().join("data");
        let options = || LogOptions { execution: Execution::Inline, ..LogOptions::default() };
        let mut directory = DataDirectory::open(Arc::new(RealFiles), &root, None).unwrap();
        let identity = NodeIdentity {
            node_id: "a".to_owned(),
            cluster_id: None,
            incarnation: 7,
            created_ms: 1,
            removed_ms: None,
            founded_ms: None,
            displaced_cluster: None,
        };
        directory.store_identity(identity.clone()).unwrap();
        assert!(matches!(DirectoryView::at(&root).unwrap().in_use, Some(Error::Locked { .. })));
        let raft = directory.raft();
        let (log, _) = Log::open(Arc::new(RealFiles), &raft, options()).unwrap();
        for index in 1..=3 {
            let payload = vec![7; 100].into();
            log.append(vec![Record { index, term: 1, kind: 0, payload }], Box::new(|_| {}))
                .unwrap();
        }
        drop((log, directory));
        let segment = content(&raft).into_iter().find(|(_, bytes)| {
            bytes.windows(100).filter(|window| *window == [7; 100]).count() == 3
        });
        let (path, mut bytes) = segment.unwrap();
        let last = bytes.iter().rposition(|byte| *byte == 7).unwrap();
        bytes[last] = 8;
        fs::write(path, bytes).unwrap();

        let before = content(&root);
        let look = DirectoryView::at(&root).unwrap();
        assert_eq!(look.identity, Identity::Known(identity));
        assert!(
            look.in_use.is_none() && look.raft() == raft && exists(&UntouchedFiles, &raft).unwrap()
        );
        let (log, recovery) = Log::open(Arc::new(UntouchedFiles), &raft, options()).unwrap();
        assert_eq!((recovery.next, recovery.torn_tail.is_some()), (3, true));
        assert_eq!(log.read(1..3).unwrap().len(), 2);
        drop(log);
        assert!(content(&root) == before);
        assert!(DataDirectory::open(Arc::new(RealFiles), &root, None).is_err(), "it is looked at");
        drop(look);
        DataDirectory::open(Arc::new(RealFiles), &root, None).unwrap();
    }

    #[test]
    fn a_path_that_is_not_a_data_directory_is_refused() {
        let place = tempfile::tempdir().unwrap();
        assert_eq!(DirectoryView::at(place.path()).unwrap().identity, Identity::New);
        assert!(DirectoryView::at(&place.path().join("none")).is_err());
        fs::write(place.path().join("raft.db"), "x").unwrap();
        assert!(matches!(DirectoryView::at(place.path()), Err(Error::Foreign { .. })));
        assert_eq!(content(place.path()).len(), 1);
    }
}
