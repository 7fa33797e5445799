//! The metadata file, which holds what does not fit into the database's header: term, membership, rules and zone.
//!
//! The header holds the index of the last applied entry (`header`). The term, membership and rules that belong to it
//! are in this file, which is always replaced as a whole:
//!
//! - It is written *before* the first entry of another term, membership, zone or set of rules is applied. So it covers
//!   every entry that the database may hold after a crash, and usually some that it does not hold.
//! - Records older than the durable part of the database are dropped.
//!
//! The metadata also holds the file ID, which distinguishes the database from another cluster's. A load changes that
//! ID. The metadata and the database cannot be replaced in one atomic step, so the new ID is first recorded as
//! *pending*. Both IDs are then accepted, until the new file has been opened.
//!
//! VACUUM clears the header. So before it runs, and when the database is closed, the applied index and the schema
//! cookie are recorded. If the header is cleared and the cookie is higher by one, the file is the same database after a
//! VACUUM. A copy that another program made with `VACUUM INTO` has that cookie too, but is detected by its reset change
//! counter.

use std::{
    fmt,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
};

use rq_sync::lock;
use serde::{Deserialize, Serialize};

use crate::{
    entry::EntryId,
    entry::MountState,
    error::OpenError,
    file::skips::Skips,
    file::state::{MaintenanceTimes, StoredState},
    local_time::{LocalTime, Zone},
    rules::{NEWEST_RULES, OLDEST_RULES},
};

/// A small file that is replaced as a whole, durably.
pub trait SmallFile: fmt::Debug + Send + Sync {
    /// Reads the content; `None` if the file does not exist.
    ///
    /// # Errors
    /// The file cannot be read.
    fn read(&self) -> io::Result<Option<Vec<u8>>>;

    /// Replaces the file's content, durably when this returns. After a crash it holds either the old or the new content.
    ///
    /// # Errors
    /// The file cannot be written, and still holds the old content.
    fn replace(&self, content: &[u8]) -> io::Result<()>;
}

/// The file at this path.
impl SmallFile for PathBuf {
    fn read(&self) -> io::Result<Option<Vec<u8>>> {
        match fs::read(self) {
            Ok(content) => Ok(Some(content)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn replace(&self, content: &[u8]) -> io::Result<()> {
        let new = self.with_added_extension("new");
        let mut file = File::create(&new)?;
        file.write_all(content)?;
        file.sync_all()?;
        fs::rename(&new, self)?;
        self.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())
    }
}

/// The metadata of one database. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct Metadata {
    file: Arc<dyn SmallFile>,
    /// Never locked during I/O, because async tasks read it, and a disk can stall.
    content: Arc<Mutex<Content>>,
    /// Held for the whole of each change of the content.
    changing: Arc<Mutex<()>>,
    /// The zone that the connections use now. The writer keeps it equal to that of its last entry.
    pub(crate) local_time: Arc<LocalTime>,
}

/// The content of the file, as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Content {
    /// The version of the program that wrote the metadata.
    program: String,
    /// The file ID, as in the database's header.
    file: u32,
    /// The ID of a file that is about to replace the database, or may already have replaced it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pending_file: Option<u32>,
    /// The ranges of entries, in ascending order; each range extends to the start of the next.
    stretches: Vec<EntryRange>,
    /// The skipped entries, which are recorded before they are skipped.
    #[serde(default, skip_serializing_if = "Skips::is_empty")]
    skips: Skips,
    /// See [`StoredState::forgotten_until_ms`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    forgotten_until_ms: Option<i64>,
    /// See [`MaintenanceTimes::vacuum_ms`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    vacuum_ms: Option<i64>,
    /// See [`MaintenanceTimes::optimize_ms`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    optimize_ms: Option<i64>,
    /// The record of a VACUUM entry, kept until its completion is durable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    vacuum: Option<Rebuilt>,
    /// The record of the last shutdown; removed with the next entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    closed: Option<Closed>,
}

/// The values that apply to all entries from index `from` on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct EntryRange {
    from: u64,
    term: u64,
    rules: u32,
    membership: Option<Membership>,
    #[serde(default, skip_serializing_if = "MountState::is_unused")]
    mounts: MountState,
    #[serde(default, skip_serializing_if = "Zone::is_utc")]
    zone: Zone,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Membership {
    term: u64,
    index: u64,
    bytes: Vec<u8>,
}

/// Identifies the result of a VACUUM entry: if the header is cleared and the schema cookie is one more than this,
/// VACUUM did it, and the entry named is the last one applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rebuilt {
    pub(crate) index: u64,
    pub(crate) cookie: i64,
}

/// Identifies a VACUUM by another program: if the header is cleared, and both the schema cookie and the change counter
/// are one more than these, the entry named is the last one applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Closed {
    pub(crate) index: u64,
    pub(crate) cookie: i64,
    pub(crate) counter: u32,
}

impl EntryRange {
    fn has_same_values(&self, other: &Self) -> bool {
        (self.term, self.rules, &self.membership) == (other.term, other.rules, &other.membership)
            && self.mounts == other.mounts
            && self.zone == other.zone
    }
}

impl Metadata {
    /// Reads the metadata of the database at `path`.
    ///
    /// # Errors
    /// The file cannot be read, or names rules that this version does not know.
    pub(crate) fn open(file: &Arc<dyn SmallFile>, path: &Path) -> Result<Self, OpenError> {
        let damaged = |reason: String| OpenError::State { path: path.to_owned(), reason };
        let content = match file.read() {
            Ok(Some(bytes)) => serde_json::from_slice::<Content>(&bytes)
                .map_err(|error| damaged(format!("its metadata file: {error}")))?,
            Ok(None) => Content::default(),
            Err(error) => return Err(damaged(format!("its metadata file: {error}"))),
        };
        let rules = content.stretches.iter().map(|range| range.rules).max();
        if let Some(found) = rules.filter(|rules| *rules > NEWEST_RULES) {
            let (path, program) = (path.to_owned(), content.program);
            return Err(OpenError::NewerRules { path, found, known: NEWEST_RULES, program });
        }
        let content = Arc::new(Mutex::new(content));
        Ok(Self {
            file: Arc::clone(file),
            content,
            changing: Arc::default(),
            local_time: Arc::default(),
        })
    }

    /// Empty metadata, for a database that applies no entries, and so has the zone of the machine. The file
    /// is neither read nor written.
    pub(crate) fn none(file: &Arc<dyn SmallFile>) -> Self {
        let local_time = Arc::new(LocalTime::default());
        local_time.set_zone(Zone::of_machine());
        Self {
            file: Arc::clone(file),
            content: Arc::default(),
            changing: Arc::default(),
            local_time,
        }
    }

    /// Whether the file was written once, and has been deleted since.
    pub(crate) fn is_file_lost(&self) -> bool {
        !self.is_empty() && matches!(self.file.read(), Ok(None))
    }

    /// Whether no entry was ever recorded.
    pub(crate) fn is_empty(&self) -> bool {
        self.content().stretches.is_empty()
    }

    /// The state of a database whose last applied entry has this index; empty if not known.
    pub(crate) fn state(&self, index: u64) -> StoredState {
        self.find(index).unwrap_or_default()
    }

    /// Like [`Self::state`], but `None` if unknown: no entry was recorded, or the database is durable beyond this
    /// index.
    pub(crate) fn find(&self, index: u64) -> Option<StoredState> {
        let content = self.content();
        let range = content.at(index)?;
        let membership = range.membership.as_ref().map(|membership| {
            let Membership { term, index, bytes } = membership;
            (EntryId { term: *term, index: *index }, bytes.clone())
        });
        let applied = Some(EntryId { term: range.term, index });
        Some(StoredState {
            applied,
            membership,
            rules: range.rules,
            mounts: range.mounts.clone(),
            zone: range.zone.clone(),
            skips: content.skips.up_to(index),
            forgotten_until_ms: content.forgotten_until_ms,
            maintenance: content.maintenance_times(),
        })
    }

    /// The file ID; 0 if none has been assigned yet.
    pub(crate) fn file(&self) -> u32 {
        self.content().file
    }

    /// Records an entry's term, membership, rules and file ID before it is applied, if they are new. Also clears the
    /// record of the last shutdown.
    ///
    /// # Errors
    /// The disk fails; the entry must not be applied then.
    pub(crate) fn begin(
        &self,
        id: EntryId,
        membership: Option<&[u8]>,
        rules: Option<u32>,
        file: u32,
    ) -> io::Result<()> {
        let before = self.state(id.index);
        let membership = match membership {
            Some(bytes) => Some((id, bytes.to_vec())),
            None => before.membership,
        };
        let state = StoredState {
            applied: Some(id),
            membership,
            rules: rules.unwrap_or(before.rules),
            ..before
        };
        self.record_and(&state, file, |content| content.closed = None)
    }

    /// The state of the mounts after the entry at `index`, or after the oldest entry that is still recorded.
    pub(crate) fn mounts(&self, index: u64) -> MountState {
        let content = self.content();
        let range = content.at(index).or(content.stretches.first());
        range.map(|range| range.mounts.clone()).unwrap_or_default()
    }

    /// Records the state of the mounts before its entry is applied, if the state has the next version.
    ///
    /// # Errors
    /// The disk fails; the entry must not be applied then.
    pub(crate) fn replace_mounts(&self, id: EntryId, mounts: &MountState) -> io::Result<()> {
        let state = self.state(id.index);
        if state.mounts.version + 1 != mounts.version {
            return Ok(());
        }
        self.record_state(&StoredState { mounts: mounts.clone(), ..state }, self.file())
    }

    /// Records a zone before its entry is applied.
    ///
    /// # Errors
    /// The disk fails; the entry must not be applied then.
    pub(crate) fn replace_zone(&self, id: EntryId, zone: &Zone) -> io::Result<()> {
        self.record_state(&StoredState { zone: zone.clone(), ..self.state(id.index) }, self.file())
    }

    /// Records the applied state of a database, unless it is already known.
    ///
    /// # Errors
    /// The metadata cannot be written.
    pub(crate) fn record_state(&self, state: &StoredState, file: u32) -> io::Result<()> {
        self.record_and(state, file, |_| {})
    }

    /// Records the state and the ID of a file that is about to replace the database. The current ID stays valid.
    ///
    /// # Errors
    /// The metadata cannot be written; the database must not be replaced then.
    pub(crate) fn begin_replacement(&self, state: &StoredState, file: u32) -> io::Result<()> {
        let current = self.file();
        self.record_and(state, current, |content| {
            content.pending_file = (file != current).then_some(file);
            content.skips.adopt(&state.skips, state.applied.unwrap_or_default().index);
        })
    }

    /// Whether a database with this file ID belongs to this metadata. The ID 0 means that none has been assigned yet.
    pub(crate) fn accepts_file(&self, file: u32) -> bool {
        let content = self.content();
        file == 0 || [0, file].contains(&content.file) || content.pending_file == Some(file)
    }

    /// Records that the file with this ID is durably in place. The previous ID is no longer accepted.
    ///
    /// # Errors
    /// The metadata cannot be written.
    pub(crate) fn finish_replacement(&self, file: u32) -> io::Result<()> {
        self.change(|content| {
            (content.file, content.pending_file, content.closed) = (file, None, None);
        })
    }

    /// Records that the file with this ID is still in place, and turns the recorded ID back into a pending one.
    ///
    /// # Errors
    /// The metadata cannot be written.
    pub(crate) fn revert_replacement(&self, file: u32) -> io::Result<()> {
        self.change(|content| (content.file, content.pending_file) = (file, Some(content.file)))
    }

    /// The version of the program that last wrote the metadata.
    pub(crate) fn program(&self) -> String {
        self.content().program.clone()
    }

    /// The encoded memberships that are still recorded.
    pub(crate) fn memberships(&self) -> Vec<Vec<u8>> {
        let content = self.content();
        let recorded = content.stretches.iter().filter_map(|range| range.membership.as_ref());
        recorded.map(|membership| membership.bytes.clone()).collect()
    }

    /// What was recorded when the database was closed, unless an entry has been applied since.
    pub(crate) fn closed(&self) -> Option<Closed> {
        self.content().closed
    }

    fn record_and(
        &self,
        state: &StoredState,
        file: u32,
        change: impl FnOnce(&mut Content),
    ) -> io::Result<()> {
        let Some(EntryId { term, index }) = state.applied else { return Ok(()) };
        let membership = state.membership.as_ref().map(|(id, bytes)| Membership {
            term: id.term,
            index: id.index,
            bytes: bytes.clone(),
        });
        let range = EntryRange {
            from: index,
            term,
            rules: state.rules,
            membership,
            mounts: state.mounts.clone(),
            zone: state.zone.clone(),
        };
        self.change(|content| {
            content.file = file;
            content.forgotten_until_ms = content.forgotten_until_ms.max(state.forgotten_until_ms);
            content.adopt_maintenance_times(state.maintenance);
            if !content.at(index).is_some_and(|known| known.has_same_values(&range)) {
                content.stretches.retain(|known| known.from < index);
                content.stretches.push(range);
            }
            change(content);
        })
    }

    /// All recorded skips, also of entries that the database has not reached.
    pub(crate) fn skips(&self) -> Skips {
        self.content().skips.clone()
    }

    /// Records that these entries are skipped.
    ///
    /// # Errors
    /// The metadata cannot be written.
    pub(crate) fn add_skips(&self, indexes: &[u64], cancelled: &[u64]) -> io::Result<()> {
        self.change(|content| content.skips.add(indexes, cancelled))
    }

    /// Records that the history of writes is forgotten up to this time.
    ///
    /// # Errors
    /// The metadata cannot be written.
    pub(crate) fn forget_history(&self, until_ms: i64) -> io::Result<()> {
        self.change(|content| {
            content.forgotten_until_ms = content.forgotten_until_ms.max(Some(until_ms));
        })
    }

    /// The times of the periodic maintenance.
    pub(crate) fn maintenance_times(&self) -> MaintenanceTimes {
        self.content().maintenance_times()
    }

    /// Records the times of the periodic maintenance.
    ///
    /// # Errors
    /// The metadata cannot be written.
    pub(crate) fn set_maintenance_times(&self, times: MaintenanceTimes) -> io::Result<()> {
        self.change(|content| content.adopt_maintenance_times(times))
    }

    /// The record made before the last VACUUM.
    pub(crate) fn vacuum(&self) -> Option<Rebuilt> {
        self.content().vacuum
    }

    /// Records that VACUUM is about to run, or (`None`) that it has failed.
    ///
    /// # Errors
    /// The metadata cannot be written; VACUUM must not run then.
    pub(crate) fn set_vacuum(&self, now: Option<Rebuilt>) -> io::Result<()> {
        self.change(|content| content.vacuum = now)
    }

    /// Records that the database is closed.
    ///
    /// # Errors
    /// The metadata cannot be written.
    pub(crate) fn close(&self, now: Closed) -> io::Result<()> {
        self.change(|content| content.closed = Some(now))
    }

    /// The entry that a database with a cleared header, this schema cookie and this change counter has applied last.
    pub(crate) fn rebuilt(&self, cookie: i64, counter: u32) -> Option<u64> {
        let content = self.content();
        if let Some(closed) = content.closed {
            let is_it = closed.cookie + 1 == cookie && closed.counter.wrapping_add(1) == counter;
            return is_it.then_some(closed.index);
        }
        content.vacuum.filter(|vacuum| vacuum.cookie + 1 == cookie).map(|vacuum| vacuum.index)
    }

    /// Drops records older than the durable part of the database.
    pub(crate) fn forget_before(&self, durable: u64) {
        let changing = lock(&self.changing);
        let mut content = self.content();
        let old = content.stretches.iter().skip(1).take_while(|next| next.from <= durable).count();
        // Written to the file only with the next change.
        content.stretches.drain(..old);
        content.skips.trim(durable);
        let is_done = content.vacuum.is_some_and(|vacuum| vacuum.index <= durable);
        drop((content, changing));
        if is_done {
            // If this fails, the next call tries again.
            drop(self.set_vacuum(None));
        }
    }

    fn change(&self, change: impl FnOnce(&mut Content)) -> io::Result<()> {
        let _changing = lock(&self.changing);
        let mut new = self.content().clone();
        change(&mut new);
        if new == *self.content() {
            return Ok(());
        }

        env!("CARGO_PKG_VERSION").clone_into(&mut new.program);
        self.file.replace(&serde_json::to_vec(&new)?)?;
        *self.content() = new;
        Ok(())
    }

    /// Locks the content.
    fn content(&self) -> MutexGuard<'_, Content> {
        lock(&self.content)
    }
}

impl Content {
    fn at(&self, index: u64) -> Option<&EntryRange> {
        self.stretches.iter().rev().find(|range| range.from <= index)
    }

    fn maintenance_times(&self) -> MaintenanceTimes {
        MaintenanceTimes { vacuum_ms: self.vacuum_ms, optimize_ms: self.optimize_ms }
    }

    /// Takes the times that are known. The snapshot of a node before 0.9.0 has none.
    fn adopt_maintenance_times(&mut self, times: MaintenanceTimes) {
        self.vacuum_ms = times.vacuum_ms.or(self.vacuum_ms);
        self.optimize_ms = times.optimize_ms.or(self.optimize_ms);
    }
}

impl Default for StoredState {
    fn default() -> Self {
        Self {
            applied: None,
            membership: None,
            rules: OLDEST_RULES,
            mounts: MountState::default(),
            zone: Zone::default(),
            skips: Skips::default(),
            forgotten_until_ms: None,
            maintenance: MaintenanceTimes::default(),
        }
    }
}

#[cfg(test)]
mod tests;
