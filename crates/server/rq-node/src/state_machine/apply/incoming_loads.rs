//! Stores incoming loads in files on this node. Their chunks arrive through the log, or directly from the sender.
//!
//! The files are in `incoming/` in the data directory. A file's name contains the load's number and the entry it began
//! with. The node that received the file links it there; the others write it chunk by chunk. A chunk is durable before
//! its entry counts as applied, because the database may become durable beyond that entry at any moment. After a
//! restart, entries are applied again from the database's position, and find the files unchanged.

use std::{
    collections::{BTreeMap, VecDeque},
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_sqlite::{LocalError, LocalKind, Mark};
use rq_storage::{File, Files};
use rq_sync::lock;
use tokio::time::Instant;

use super::unlogged::UnloggedLoads;
use crate::base::command::{
    checksum,
    step::{Part, ReplacementStep},
};

/// The subdirectory of the data directory that holds the files of loads in progress.
pub(crate) const DIRECTORY: &str = "incoming";

/// Number of finished loads whose outcome is remembered.
const OUTCOMES_KEPT: usize = 64;

/// The files of the loads in progress.
#[derive(Debug)]
pub(crate) struct IncomingLoads {
    files: Arc<dyn Files>,
    directory: PathBuf,
    open: Mutex<BTreeMap<u64, IncomingLoad>>,
    /// Held during each step, so that no chunk is written to a file that has become the database. `open` is not locked
    /// while a chunk is written, because async tasks read it.
    step_lock: Mutex<()>,
    /// Complete and durable files that this node sends, by load.
    local_files: Mutex<BTreeMap<u64, PathBuf>>,
    /// The outcomes of recent loads, for a sender that got no response.
    outcomes: Mutex<VecDeque<(u64, LoadOutcome)>>,
    /// Whether the log has loads whose chunks bypassed it.
    pub(crate) unlogged: UnloggedLoads,
}

#[derive(Clone, Debug)]
struct IncomingLoad {
    path: PathBuf,
    /// The open file. The handle is closed before the file replaces the database: closing it later would drop SQLite's
    /// locks on the database.
    file: Option<Arc<dyn File>>,
    /// Whether the file was complete from the beginning, so that no chunk has to be written.
    is_whole: bool,
    /// The checksums of the chunks that this process has written, by offset.
    chunk_checksums: BTreeMap<u64, u64>,
    /// The index of the load's first entry.
    first_index: u64,
    last_step_at: Instant,
}

impl IncomingLoad {
    /// Whether the file has this checksum. Writes wait meanwhile, so the file is read only if this process did not
    /// write all of it.
    fn has_checksum(&self, file: &dyn File, sum: u64) -> io::Result<bool> {
        Ok(self.is_whole
            || self.chunk_checksums.values().sum::<u64>() == sum
            || checksum::of_file(file)? == sum)
    }
}

/// The outcome of a load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LoadOutcome {
    /// The load has replaced the database with this entry.
    Committed(u64),
    /// The load was aborted.
    Aborted,
}

/// The outcome of one step of a load.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StepOutcome {
    /// The step succeeded, and the database is not to be replaced.
    Done,
    /// The file is complete, and must now replace the database.
    Complete(PathBuf),
    /// The file on this node is not the one that was sent.
    Damaged(PathBuf),
    /// The load is unknown or incomplete. All nodes come to this result.
    Unknown,
}

fn file_name(load: u64, first_index: u64) -> String {
    format!("{load:016x}-{first_index}")
}

impl IncomingLoads {
    /// Finds the files left from before a restart.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub(crate) fn open(files: Arc<dyn Files>, directory: &Path) -> io::Result<Self> {
        let mut open = BTreeMap::new();
        if files.exists(directory)? {
            for entry in files.list(directory)? {
                let Some((load, first_index)) = entry.name.split_once('-') else { continue };
                let (Ok(load), Ok(first_index)) =
                    (u64::from_str_radix(load, 16), first_index.parse())
                else {
                    continue;
                };
                if entry.name != file_name(load, first_index) {
                    continue;
                }
                let file = Some(files.open(&entry.path)?);
                let (path, last_step_at) = (entry.path, Instant::now());
                open.insert(
                    load,
                    IncomingLoad {
                        path,
                        file,
                        is_whole: false,
                        chunk_checksums: BTreeMap::new(),
                        first_index,
                        last_step_at,
                    },
                );
            }
        }
        let unlogged = UnloggedLoads::open(Arc::clone(&files), directory)?;
        let (directory, open) = (directory.to_owned(), Mutex::new(open));
        Ok(Self {
            files,
            directory,
            open,
            step_lock: Mutex::default(),
            local_files: Mutex::default(),
            outcomes: Mutex::default(),
            unlogged,
        })
    }

    /// Records a complete, durable file that this node is about to send, so that it is not written again.
    pub(crate) fn expect(&self, load: u64, path: &Path) {
        lock(&self.local_files).insert(load, path.to_owned());
    }

    /// Executes the step in the entry at this index, or stores a chunk that was sent directly.
    ///
    /// # Errors
    /// A local fault; the step may be retried.
    pub(crate) fn take(
        &self,
        step: &ReplacementStep,
        index: u64,
    ) -> Result<StepOutcome, LocalError> {
        let _guard = lock(&self.step_lock);
        let mut open = lock(&self.open);
        match &step.part {
            Part::ChangeMark => Ok(StepOutcome::Done),
            // Sent twice, or applied again after a crash: the chunks that have arrived are kept.
            Part::Begin if open.contains_key(&step.load) => {
                self.sync_directories().map(|()| StepOutcome::Done)
            }
            Part::Begin => {
                let new_load = self.begin(step.load, index)?;
                open.insert(step.load, new_load);
                lock(&self.local_files).remove(&step.load);
                Ok(StepOutcome::Done)
            }
            Part::Bytes { offset, bytes } => {
                let Some(incoming) = open.get_mut(&step.load) else {
                    return Ok(StepOutcome::Unknown);
                };
                incoming.last_step_at = Instant::now();
                let Some(file) = incoming.file.clone() else { return Ok(StepOutcome::Unknown) };
                if incoming.is_whole || bytes.is_empty() {
                    return Ok(StepOutcome::Done);
                }
                drop(open);
                file.write_at(bytes, *offset).map_err(|error| fault(&error, false))?;
                file.sync_data().map_err(|error| fault(&error, true))?;
                let sum = checksum::of_chunk(*offset, bytes);
                if let Some(incoming) = lock(&self.open).get_mut(&step.load) {
                    incoming.chunk_checksums.insert(*offset, sum);
                }
                Ok(StepOutcome::Done)
            }
            Part::Commit { length, sum } => {
                let Some(incoming) = open.get_mut(&step.load) else {
                    return Ok(StepOutcome::Unknown);
                };
                // This entry may have been tried before.
                let file = incoming.file.take().map_or_else(|| self.files.open(&incoming.path), Ok);
                let file = file.map_err(|error| fault(&error, false))?;
                let has_length = file.length().map_err(|error| fault(&error, false))? == *length;
                if let Some(sum) = sum
                    && !(has_length
                        && incoming
                            .has_checksum(&*file, *sum)
                            .map_err(|error| fault(&error, false))?)
                {
                    return Ok(StepOutcome::Damaged(incoming.path.clone()));
                }
                if !has_length {
                    incoming.file = Some(file);
                    return Ok(StepOutcome::Unknown);
                }
                Ok(StepOutcome::Complete(incoming.path.clone()))
            }
            Part::Abort => {
                if let Some(incoming) = open.get(&step.load) {
                    remove(&*self.files, &incoming.path).map_err(|error| fault(&error, false))?;
                    drop(open);
                    // If a power cut brought the file back, it would keep the log from being purged.
                    self.sync_directories()?;
                    self.end(step.load, LoadOutcome::Aborted);
                }
                Ok(StepOutcome::Done)
            }
        }
    }

    fn begin(&self, load: u64, index: u64) -> Result<IncomingLoad, LocalError> {
        let failed = |error: io::Error| fault(&error, false);
        if !self.files.exists(&self.directory).map_err(failed)? {
            self.files.create_directory(&self.directory).map_err(failed)?;
        }
        let path = self.directory.join(file_name(load, index));
        // This entry may have been tried before.
        remove(&*self.files, &path).map_err(failed)?;
        // Some file systems have no hard links.
        let is_whole = lock(&self.local_files)
            .get(&load)
            .is_some_and(|source| fs::hard_link(source, &path).is_ok());
        let file = if is_whole { self.files.open(&path) } else { self.files.create(&path) };
        let file = Some(file.map_err(failed)?);
        self.sync_directories()?;
        Ok(IncomingLoad {
            path,
            file,
            is_whole,
            chunk_checksums: BTreeMap::new(),
            first_index: index,
            last_step_at: Instant::now(),
        })
    }

    fn sync_directories(&self) -> Result<(), LocalError> {
        let parents = [Some(&*self.directory), self.directory.parent()];
        for directory in parents.into_iter().flatten() {
            self.files.sync_directory(directory).map_err(|error| fault(&error, true))?;
        }
        Ok(())
    }

    /// Whether this node already has the complete file of a load, and needs no chunks.
    pub(crate) fn is_whole(&self, load: u64) -> bool {
        lock(&self.open).get(&load).is_some_and(|incoming| incoming.is_whole)
    }

    /// Records the checksum of a file that was complete from the beginning, for [`Self::has_file`].
    pub(crate) fn record_checksum(&self, load: u64, sum: u64) {
        if let Some(incoming) = lock(&self.open).get_mut(&load)
            && incoming.is_whole
        {
            incoming.chunk_checksums = BTreeMap::from([(0, sum)]);
        }
    }

    /// Whether the file of an open load has this length and checksum.
    ///
    /// # Errors
    /// The file cannot be read.
    pub(crate) fn has_file(&self, load: u64, length: u64, sum: u64) -> io::Result<bool> {
        // The copy of the handle must be closed before a step can make the file the database.
        let _guard = lock(&self.step_lock);
        let incoming = lock(&self.open).get(&load).cloned();
        let Some(IncomingLoad { file: Some(file), chunk_checksums, .. }) = incoming else {
            return Ok(false);
        };
        let is_recorded =
            !chunk_checksums.is_empty() && chunk_checksums.values().sum::<u64>() == sum;
        Ok(file.length()? == length && (is_recorded || checksum::of_file(&*file)? == sum))
    }

    /// Whether a load has begun and not ended.
    pub(crate) fn is_open(&self, load: u64) -> bool {
        lock(&self.open).contains_key(&load)
    }

    /// Forgets a file that was removed, or has replaced the database.
    pub(crate) fn end(&self, load: u64, load_outcome: LoadOutcome) {
        lock(&self.open).remove(&load);
        let mut outcomes = lock(&self.outcomes);
        outcomes.push_front((load, load_outcome));
        outcomes.truncate(OUTCOMES_KEPT);
    }

    /// The outcome of a recent load, if this process has applied its last step.
    pub(crate) fn load_outcome(&self, load: u64) -> Option<LoadOutcome> {
        lock(&self.outcomes)
            .iter()
            .rfind(|(ended_load, _)| *ended_load == load)
            .map(|(_, load_outcome)| *load_outcome)
    }

    /// Removes loads that began before an entry, after another member has sent the database as of that entry. They are
    /// over: members send no database while a load is in progress.
    pub(crate) fn forget_before(&self, index: u64) {
        lock(&self.open).retain(|_, incoming| {
            let is_newer = incoming.first_index > index;
            if !is_newer {
                drop(remove(&*self.files, &incoming.path));
            }
            is_newer
        });
    }

    /// The ID and the header mark of each load whose file is marked for installation.
    pub(crate) fn marks(&self) -> Vec<(u64, Mark)> {
        let open = lock(&self.open);
        let marks = open.iter().filter_map(|(load, incoming)| {
            let mut header = [0; 100];
            incoming.file.as_ref()?.read_at(&mut header, 0).ok()?;
            Some((*load, Mark::from_page(&header)))
        });
        marks.filter(|(_, mark)| !mark.is_cleared()).collect()
    }

    /// Removes the files of loads that the database already holds. A file from another file system is copied into
    /// place, and the node may have stopped before it removed the original.
    pub(crate) fn remove_installed(&self, applied: u64) {
        for (load, _) in self.marks().into_iter().filter(|(_, mark)| mark.index <= applied) {
            let installed = lock(&self.open).remove(&load);
            drop(installed.map(|incoming| remove(&*self.files, &incoming.path)));
        }
    }

    /// The entry before the oldest one needed by a load in progress.
    pub(crate) fn needed_from(&self) -> Option<u64> {
        lock(&self.open).values().map(|incoming| incoming.first_index.saturating_sub(1)).min()
    }

    /// The loads that have received no step within the given time.
    pub(crate) fn abandoned_loads(&self, idle_timeout: Duration) -> Vec<u64> {
        let open = lock(&self.open);
        let old =
            open.iter().filter(|(_, incoming)| incoming.last_step_at.elapsed() > idle_timeout);
        old.map(|(load, _)| *load).collect()
    }
}

/// Removes a file, if it is there.
pub(super) fn remove(files: &dyn Files, path: &Path) -> io::Result<()> {
    match files.remove_gradually(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn fault(error: &io::Error, syncing: bool) -> LocalError {
    let kind = match error.kind() {
        _ if syncing => LocalKind::Sync,
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => LocalKind::DiskFull,
        _ => LocalKind::Io,
    };
    let doing = "storing a chunk of a load".to_owned();
    LocalError { kind, doing, message: error.to_string(), code: error.raw_os_error().unwrap_or(0) }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt as _;

    use rq_storage::RealFiles;

    use super::{checksum::BLOCK_BYTES, *};

    /// Executes the steps for a file of three blocks. `between` runs before the first block, which arrives last.
    fn load(between: impl FnOnce(&mut IncomingLoads, &fs::File)) -> StepOutcome {
        let directory = tempfile::tempdir().unwrap();
        let mut incoming_loads =
            IncomingLoads::open(Arc::new(RealFiles), directory.path()).unwrap();
        let bytes = bytes::Bytes::from(vec![7; 3 * BLOCK_BYTES]);
        let take = |incoming_loads: &IncomingLoads, part| {
            incoming_loads.take(&ReplacementStep::new(1, part), 5).unwrap()
        };
        take(&incoming_loads, Part::Begin);
        take(
            &incoming_loads,
            Part::Bytes { offset: BLOCK_BYTES as u64, bytes: bytes.slice(BLOCK_BYTES..) },
        );
        let path = lock(&incoming_loads.open)[&1].path.clone();
        between(&mut incoming_loads, &fs::File::options().write(true).open(path).unwrap());
        take(&incoming_loads, Part::Bytes { offset: 0, bytes: bytes.slice(..BLOCK_BYTES) });
        let (length, sum) = (bytes.len() as u64, Some(checksum::of_chunk(0, &bytes)));
        take(&incoming_loads, Part::Commit { length, sum })
    }

    fn restart(incoming_loads: &mut IncomingLoads) {
        *incoming_loads =
            IncomingLoads::open(Arc::new(RealFiles), &incoming_loads.directory).unwrap();
    }

    #[test]
    fn chunks_survive_a_restart_and_a_repeated_begin() {
        assert!(matches!(
            load(|incoming_loads, _| restart(incoming_loads)),
            StepOutcome::Complete(_)
        ));
        let taken = load(|incoming_loads, _| {
            drop(incoming_loads.take(&ReplacementStep::new(1, Part::Begin), 7));
        });
        assert!(matches!(taken, StepOutcome::Complete(_)), "{taken:?}");
    }

    #[test]
    fn a_file_with_a_wrong_checksum_is_not_installed() {
        let flipped = load(|incoming_loads, file| {
            file.write_all_at(&[6], 2 * BLOCK_BYTES as u64).unwrap();
            restart(incoming_loads);
        });
        let cut = load(|_, file| file.set_len(0).unwrap());
        assert!(matches!((flipped, cut), (StepOutcome::Damaged(_), StepOutcome::Damaged(_))));
    }
}
