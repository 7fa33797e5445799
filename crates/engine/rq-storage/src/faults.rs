//! Fault injection: [`FaultFiles`] wraps real files, calls a hook before every change, and tracks what is not durable.
//!
//! For tests and simulations only. A [`FaultHook`] is consulted before each operation, and may fail it, tear it, or
//! simulate a crash ([`Verdict::Crash`]), after which every operation on files opened so far fails. The test then
//! chooses what happened to the machine:
//!
//! - [`FaultFiles::restart`]: only the process died. The page cache survives, except for data lost by a failed sync.
//! - [`FaultFiles::lose_unsynced`]: the power failed. An arbitrary part of the unsynced changes is reverted in the real
//!   files. Each 512-byte sector may have any earlier version, occasionally torn within the sector. File lengths and
//!   directory entries may have any earlier state too.
//!
//! Syncs are only bookkeeping here and never reach the real disk, so that thousands of crashes take seconds. The
//! simulation must never be more forgiving than a real disk.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    fmt, fs, io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
};

use rq_sync::lock;

use crate::files::{DirectoryEntry, File, Files, RealFiles, read_full};

/// The unit in which data survives a power cut, in bytes.
const SECTOR_BYTES: u64 = 512;

/// An operation about to happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation<'a> {
    /// The kind of operation.
    pub kind: OperationKind,
    /// The file or directory; the old name of a rename.
    pub path: &'a Path,
    /// Where a write begins, in bytes; else 0.
    pub offset: u64,
    /// How many bytes are written; else 0.
    pub length: u64,
}

/// The operations that a hook is consulted about: all that change something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum OperationKind {
    /// A file is created.
    Create,
    /// A file is written.
    Write,
    /// A file is truncated or extended.
    SetLength,
    /// A file is synced.
    Sync,
    /// A file is renamed.
    Rename,
    /// A file or a tree is removed.
    Remove,
    /// A directory is created.
    CreateDirectory,
    /// A directory is synced.
    SyncDirectory,
}

/// The hook's decision about an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The operation is performed.
    Proceed,
    /// The operation fails with this error and has no effect. Data whose sync has failed never becomes durable, even if
    /// a later
    /// sync reports success.
    Fail(io::ErrorKind),
    /// The machine crashes before the operation.
    Crash,
    /// The machine crashes after this many bytes of a write; for other operations, the same as `Crash`.
    Torn(u64),
}

/// Decides which operations fail. Called from the thread that performs them.
pub trait FaultHook: Send + Sync {
    /// Decides the outcome of the next operation.
    fn before(&self, operation: &Operation<'_>) -> Verdict;

    /// The free bytes, if the hook simulates a disk of limited size.
    fn free_space(&self) -> Option<u64> {
        None
    }
}

/// Real files with faults. Clones share everything.
#[derive(Clone)]
pub struct FaultFiles {
    hook: Arc<dyn FaultHook>,
    journal: Arc<Mutex<Journal>>,
}

impl fmt::Debug for FaultFiles {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("FaultFiles").field("crashed", &self.has_crashed()).finish()
    }
}

/// The record of effects that are not yet durable.
#[derive(Debug, Default)]
struct Journal {
    crashed: bool,
    /// Incremented at every restart; files opened earlier stay unusable.
    generation: u64,
    free_space: Option<u64>,
    next_file: u64,
    names: HashMap<PathBuf, FileId>,
    writes: BTreeMap<FileId, Vec<Write>>,
    /// Files of which a sync has failed.
    lost: BTreeSet<FileId>,
    changes: BTreeMap<PathBuf, Vec<Change>>,
}

/// Identifies a file across renames.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct FileId(u64);

/// An unsynced write, with the previous content.
#[derive(Debug)]
struct Write {
    offset: u64,
    new: Vec<u8>,
    old: Vec<u8>,
    old_length: u64,
}

/// An unsynced change to a directory, with the data needed to undo it.
#[derive(Debug)]
enum Change {
    Created(PathBuf),
    CreatedDirectory(PathBuf),
    Renamed { from: PathBuf, to: PathBuf, replaced: Option<RemovedFile> },
    Removed(RemovedFile),
}

#[derive(Debug)]
struct RemovedFile {
    path: PathBuf,
    content: Vec<u8>,
    file: FileId,
}

impl FaultFiles {
    /// Wraps the machine's files.
    pub fn new(hook: Arc<dyn FaultHook>) -> Self {
        Self { hook, journal: Arc::new(Mutex::new(Journal::default())) }
    }

    /// Simulates a crash now, regardless of the hook.
    pub fn crash(&self) {
        self.lock().crashed = true;
    }

    /// Whether a crash is being simulated.
    pub fn has_crashed(&self) -> bool {
        self.lock().crashed
    }

    /// Overrides the result of [`Files::free_space`]; `None` restores the real one.
    pub fn set_free_space(&self, bytes: Option<u64>) {
        self.lock().free_space = bytes;
    }

    /// Resumes after the process was killed: files opened so far stay unusable, and unsynced data stays unsynced. Only
    /// data whose sync has failed is lost, as if the machine had been restarted too.
    ///
    /// # Panics
    /// The real files cannot be changed.
    pub fn restart(&self) {
        let mut journal = self.lock();
        journal.crashed = false;
        journal.generation += 1;
        let names = journal.names.clone();
        for (path, file) in names {
            if journal.lost.remove(&file)
                && let Some(writes) = journal.writes.remove(&file)
                && path.is_file()
            {
                let current = fs::read(&path).expect("the file can be read");
                let surviving_content = survivors(current, &writes, &mut || NOTHING);
                fs::write(&path, surviving_content).expect("the file can be written");
            }
        }
    }

    /// Resumes after a power cut: like [`restart`](Self::restart), but an arbitrary part of the unsynced changes is
    /// reverted in the real files. `choose` supplies random numbers.
    pub fn lose_unsynced(&self, choose: &mut dyn FnMut() -> u64) -> io::Result<()> {
        let mut journal = self.lock();
        journal.crashed = false;
        journal.generation += 1;
        let changes = std::mem::take(&mut journal.changes);
        // The deepest directories first: undoing the creation of a directory removes everything in it.
        for (_, changes) in changes.into_iter().rev() {
            journal.revert_changes(changes, choose)?;
        }
        let names: BTreeMap<_, _> =
            journal.names.iter().map(|(path, &file)| (path.clone(), file)).collect();
        let mut writes = std::mem::take(&mut journal.writes);
        for (path, file) in names {
            if let Some(writes) = writes.remove(&file)
                && path.is_file()
            {
                let current = fs::read(&path)?;
                let surviving_content = if journal.lost.contains(&file) {
                    survivors(current, &writes, &mut || NOTHING)
                } else {
                    survivors(current, &writes, choose)
                };
                fs::write(&path, surviving_content)?;
            }
        }
        journal.names.clear();
        journal.lost.clear();
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, Journal> {
        lock(&self.journal)
    }

    /// Consults the hook, and locks the journal if the operation may proceed.
    fn admit(
        &self,
        kind: OperationKind,
        path: &Path,
        generation: Option<u64>,
    ) -> io::Result<MutexGuard<'_, Journal>> {
        let operation = Operation { kind, path, offset: 0, length: 0 };
        match self.consult_hook(&operation, generation)? {
            None => Ok(self.lock()),
            Some(_) => Err(stopped()),
        }
    }

    /// Consults the hook. `Some` holds the number of bytes after which a write is torn.
    fn consult_hook(
        &self,
        operation: &Operation<'_>,
        generation: Option<u64>,
    ) -> io::Result<Option<u64>> {
        self.check_alive(generation)?;
        match self.hook.before(operation) {
            Verdict::Proceed => Ok(None),
            Verdict::Fail(kind) => Err(io::Error::new(kind, "an injected fault")),
            Verdict::Crash => {
                self.crash();
                Err(stopped())
            }
            Verdict::Torn(bytes) => {
                self.crash();
                Ok(Some(bytes))
            }
        }
    }

    fn check_alive(&self, generation: Option<u64>) -> io::Result<()> {
        let journal = self.lock();
        let dead = journal.crashed
            || generation.is_some_and(|generation| generation != journal.generation);
        if dead { Err(stopped()) } else { Ok(()) }
    }

    fn handle(&self, journal: &mut Journal, path: &Path, inner: fs::File) -> Arc<dyn File> {
        let file = journal.file_at(path);
        let path = path.to_owned();
        Arc::new(FaultFile {
            files: self.clone(),
            inner,
            path,
            file,
            generation: journal.generation,
        })
    }
}

impl Files for FaultFiles {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.check_alive(None)?;
        let inner = fs::OpenOptions::new().read(true).write(true).open(path)?;
        Ok(self.handle(&mut self.lock(), path, inner))
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let mut journal = self.admit(OperationKind::Create, path, None)?;
        let inner = fs::OpenOptions::new().read(true).write(true).create_new(true).open(path)?;
        journal.names.remove(path);
        journal.record_change(path, Change::Created(path.to_owned()));
        Ok(self.handle(&mut journal, path, inner))
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.check_alive(None)?;
        RealFiles.list(directory)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.check_alive(None)?;
        RealFiles.exists(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut journal = self.admit(OperationKind::Rename, from, None)?;
        assert_eq!(from.parent(), to.parent(), "renames stay in their directory");
        let replaced = if to.exists() { Some(journal.removed(to)?) } else { None };
        fs::rename(from, to)?;
        let file = journal.file_at(from);
        journal.names.remove(from);
        journal.names.insert(to.to_owned(), file);
        journal.record_change(
            from,
            Change::Renamed { from: from.to_owned(), to: to.to_owned(), replaced },
        );
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut journal = self.admit(OperationKind::Remove, path, None)?;
        let removed = journal.removed(path)?;
        fs::remove_file(path)?;
        journal.names.remove(path);
        journal.record_change(path, Change::Removed(removed));
        Ok(())
    }

    fn remove_tree(&self, path: &Path) -> io::Result<()> {
        let _journal = self.admit(OperationKind::Remove, path, None)?;
        RealFiles.remove_tree(path)
    }

    fn create_directory(&self, path: &Path) -> io::Result<()> {
        let mut journal = self.admit(OperationKind::CreateDirectory, path, None)?;
        RealFiles.create_directory(path)?;
        journal.record_change(path, Change::CreatedDirectory(path.to_owned()));
        Ok(())
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        let mut journal = self.admit(OperationKind::SyncDirectory, path, None)?;
        journal.changes.remove(path);
        Ok(())
    }

    fn free_space(&self, path: &Path) -> io::Result<u64> {
        self.check_alive(None)?;
        let space_override = self.lock().free_space;
        space_override
            .or_else(|| self.hook.free_space())
            .map_or_else(|| RealFiles.free_space(path), Ok)
    }
}

/// An open file with faults.
#[derive(Debug)]
struct FaultFile {
    files: FaultFiles,
    inner: fs::File,
    path: PathBuf,
    file: FileId,
    generation: u64,
}

impl File for FaultFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.files.check_alive(Some(self.generation))?;
        File::read_at(&self.inner, buffer, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let length = bytes.len() as u64;
        let path = &self.path;
        let operation = Operation { kind: OperationKind::Write, path, offset, length };
        let torn = self.files.consult_hook(&operation, Some(self.generation))?;
        let written_bytes = torn.map_or(bytes.len(), |torn| {
            usize::try_from(torn).unwrap_or(usize::MAX).min(bytes.len())
        });
        let mut journal = self.files.lock();
        let mut old = vec![0; written_bytes];
        let count = read_full(&self.inner, &mut old, offset)?;
        old.truncate(count);
        let write = Write {
            offset,
            new: bytes[..written_bytes].to_vec(),
            old,
            old_length: self.inner.length()?,
        };
        self.inner.write_all_at(&bytes[..written_bytes], offset)?;
        journal.writes.entry(self.file).or_default().push(write);
        if torn.is_some() { Err(stopped()) } else { Ok(()) }
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        let mut journal =
            self.files.admit(OperationKind::SetLength, &self.path, Some(self.generation))?;
        let old_length = self.inner.length()?;
        // Recorded as an empty write at the new end, which saves the truncated data.
        let mut old = vec![0; position(old_length.saturating_sub(length))];
        read_full(&self.inner, &mut old, length)?;
        let offset = length.min(old_length);
        self.inner.set_len(length)?;
        let write = Write { offset, new: Vec::new(), old, old_length };
        journal.writes.entry(self.file).or_default().push(write);
        Ok(())
    }

    fn allocate(&self, length: u64) -> io::Result<()> {
        // An allocation takes space and can be lost, as a write of zeros does.
        File::write_at(self, &vec![0; position(length)], 0)
    }

    fn sync_data(&self) -> io::Result<()> {
        let admitted = self.files.admit(OperationKind::Sync, &self.path, Some(self.generation));
        match admitted {
            Ok(mut journal) => {
                if !journal.lost.contains(&self.file) {
                    journal.writes.remove(&self.file);
                }
                Ok(())
            }
            Err(error) => {
                if self.files.check_alive(Some(self.generation)).is_ok() {
                    self.files.lock().lost.insert(self.file);
                }
                Err(error)
            }
        }
    }

    fn length(&self) -> io::Result<u64> {
        self.files.check_alive(Some(self.generation))?;
        self.inner.length()
    }
}

impl Journal {
    fn file_at(&mut self, path: &Path) -> FileId {
        let next = &mut self.next_file;
        *self.names.entry(path.to_owned()).or_insert_with(|| {
            *next += 1;
            FileId(*next)
        })
    }

    fn record_change(&mut self, path: &Path, change: Change) {
        let directory = path.parent().expect("a file has a parent directory").to_owned();
        self.changes.entry(directory).or_default().push(change);
    }

    fn removed(&mut self, path: &Path) -> io::Result<RemovedFile> {
        let content = fs::read(path)?;
        Ok(RemovedFile { path: path.to_owned(), content, file: self.file_at(path) })
    }

    /// Undoes a random subset of one directory's changes, newest first. A change survives if a later change to the same
    /// names survived.
    fn revert_changes(
        &mut self,
        changes: Vec<Change>,
        choose: &mut dyn FnMut() -> u64,
    ) -> io::Result<()> {
        let mut surviving_names = BTreeSet::new();
        for change in changes.into_iter().rev() {
            let names = change.names();
            if names.iter().any(|name| surviving_names.contains(name)) || choose().is_multiple_of(2)
            {
                surviving_names.extend(names);
            } else {
                self.undo(change)?;
            }
        }
        Ok(())
    }

    fn undo(&mut self, change: Change) -> io::Result<()> {
        match change {
            Change::Created(path) => {
                self.names.remove(&path);
                fs::remove_file(path)
            }
            Change::CreatedDirectory(path) => fs::remove_dir_all(path),
            Change::Renamed { from, to, replaced } => {
                fs::rename(&to, &from)?;
                if let Some(file) = self.names.remove(&to) {
                    self.names.insert(from, file);
                }
                replaced.map_or(Ok(()), |removed| self.restore_removed(removed))
            }
            Change::Removed(removed) => self.restore_removed(removed),
        }
    }

    fn restore_removed(&mut self, removed: RemovedFile) -> io::Result<()> {
        fs::write(&removed.path, removed.content)?;
        self.names.insert(removed.path, removed.file);
        Ok(())
    }
}

impl Change {
    fn names(&self) -> Vec<PathBuf> {
        match self {
            Self::Created(path) | Self::CreatedDirectory(path) => vec![path.clone()],
            Self::Renamed { from, to, .. } => vec![from.clone(), to.clone()],
            Self::Removed(removed) => vec![removed.path.clone()],
        }
    }
}

/// The random value for which all unsynced data survives a power cut.
const ALL: u64 = 0;
/// The random value for which no unsynced data survives.
const NOTHING: u64 = 1;

/// Returns what a power cut leaves of a file with unsynced writes.
fn survivors(current: Vec<u8>, writes: &[Write], choose: &mut dyn FnMut() -> u64) -> Vec<u8> {
    let outcome = choose() % 4;
    if outcome == ALL {
        return current;
    }
    let mut lengths = vec![current.len()];
    let mut image = current;
    for write in writes.iter().rev() {
        let start = position(write.offset);
        let end = start + write.old.len();
        image.resize(image.len().max(end), 0);
        image[start..end].copy_from_slice(&write.old);
        image.truncate(position(write.old_length));
        lengths.push(image.len());
    }
    if outcome == NOTHING {
        return image;
    }
    let length = lengths[position(choose() % lengths.len() as u64)];
    let longest = lengths.iter().copied().max().unwrap_or_default();
    image.resize(longest, 0);
    let sectors: BTreeSet<u64> = writes.iter().flat_map(Write::sectors).collect();
    for sector in sectors {
        let here: Vec<_> =
            writes.iter().filter(|write| write.sectors().contains(&sector)).collect();
        let survived = position(choose() % (here.len() as u64 + 1));
        for write in &here[..survived] {
            write.apply(&mut image, sector, SECTOR_BYTES);
        }
        if let Some(torn) = here.get(survived).filter(|_| choose().is_multiple_of(8)) {
            torn.apply(&mut image, sector, choose() % SECTOR_BYTES);
        }
    }
    image.truncate(length);
    image
}

impl Write {
    fn sectors(&self) -> std::ops::Range<u64> {
        self.offset / SECTOR_BYTES..(self.offset + self.new.len() as u64).div_ceil(SECTOR_BYTES)
    }

    /// Writes the part that falls into the first `bytes` of a sector.
    fn apply(&self, image: &mut [u8], sector: u64, bytes: u64) {
        let start = self.offset.max(sector * SECTOR_BYTES);
        let end = (self.offset + self.new.len() as u64).min(sector * SECTOR_BYTES + bytes);
        if start < end {
            let (from, to) = (position(start - self.offset), position(end - self.offset));
            image[position(start)..position(end)].copy_from_slice(&self.new[from..to]);
        }
    }
}

fn position(bytes: u64) -> usize {
    usize::try_from(bytes).expect("files of tests fit into memory")
}

fn stopped() -> io::Error {
    io::Error::other("an injected crash")
}

#[cfg(test)]
mod tests;
