//! Remembers that this node's database is damaged, also across a restart.
//!
//! There are two kinds of evidence: the integrity check has failed, or pages in use have changed
//! although no commit wrote them. The second can pass the integrity check, as a flipped bit in a
//! value does. `control::damage` runs the checks, and the applier clears the report when it
//! replaces the database.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use rq_sqlite::ChangedPage;
use rq_storage::{Files, read_small, replace_small};
use rq_sync::lock;
use serde::{Deserialize, Serialize};

/// The file of the report, within `raft/`. It exists only while there is a report.
const REPORT_FILE: &str = "damage.json";
/// The maximum size of that file, which suffices for [`ChangedPage::LISTED_MAX`] pages.
const REPORT_BYTES_MAX: usize = 8 << 20;
/// The most tables and indexes that a report names, and the length at which a name is cut.
const OWNERS_MAX: usize = 8;
const OWNER_CHARACTERS_MAX: usize = 100;

/// The evidence of damage. It is empty for an intact database.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct DamageReport {
    /// The first problem that the integrity check has found.
    pub(crate) problem: Option<String>,
    /// The pages that have changed without a commit, by their numbers.
    pub(crate) pages: BTreeMap<u32, ChangedPage>,
    /// The tables and indexes that owned those pages when they were found.
    owners: BTreeSet<String>,
    /// Whether the owners of all those pages were looked up.
    pub(crate) has_owners: bool,
}

impl DamageReport {
    pub(crate) fn is_empty(&self) -> bool {
        self.problem.is_none() && self.pages.is_empty()
    }

    /// Describes the evidence; `None` if there is none.
    fn reason(&self) -> Option<String> {
        let mut changed = self.pages.keys().next().map(|first| match self.pages.len() - 1 {
            0 => format!("page {first} has changed without a write"),
            others => format!("page {first} and {others} more have changed without a write"),
        });
        if let Some(changed) = &mut changed
            && !self.owners.is_empty()
        {
            let owners = Vec::from_iter(self.owners.iter().map(String::as_str)).join(", ");
            let more = if self.owners.len() == OWNERS_MAX { ", and perhaps others" } else { "" };
            changed.push_str(&format!(" (in {owners}{more})"));
        }
        let checked =
            self.problem.as_ref().map(|problem| format!("the integrity check reports: {problem}"));
        match (changed, checked) {
            (Some(changed), Some(checked)) => Some(format!("{changed}, and {checked}")),
            (changed, checked) => changed.or(checked),
        }
    }

    /// Adds the owners of the pages that were found since the last call.
    pub(crate) fn add_owners(&mut self, owners: BTreeSet<String>) {
        for owner in owners {
            if self.owners.len() < OWNERS_MAX {
                self.owners.insert(owner.chars().take(OWNER_CHARACTERS_MAX).collect());
            }
        }
        self.has_owners = true;
    }

    fn add_pages(&mut self, pages: &[ChangedPage]) {
        for page in pages {
            let has_capacity = self.pages.len() < ChangedPage::LISTED_MAX;
            match self.pages.entry(page.number) {
                // The damaged content has changed again, so the good one is still the first.
                Entry::Occupied(mut known) if known.get().after == page.before => {
                    known.get_mut().after = page.after;
                }
                Entry::Occupied(mut known) => *known.get_mut() = *page,
                Entry::Vacant(place) if has_capacity => {
                    place.insert(*page);
                    self.has_owners = false;
                }
                Entry::Vacant(_) => {}
            }
        }
    }
}

/// Identifies the report and the database that a check has begun with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReportVersion(u64);

/// The current report of a node.
#[derive(Debug, Default)]
pub(crate) struct DamageRecord {
    /// Never locked during I/O, because the status reads it.
    current: Mutex<(DamageReport, ReportVersion)>,
    /// Locked during each change.
    storage: Mutex<ReportStorage>,
}

#[derive(Debug, Default)]
struct ReportStorage {
    /// `None` in a simulation.
    file: Option<(Arc<dyn Files>, PathBuf)>,
    /// Whether the last change could not be stored.
    is_outdated: bool,
}

impl DamageRecord {
    /// Reads the report that an earlier process has left in the directory `raft`.
    pub(crate) fn open(files: &Arc<dyn Files>, raft: &Path) -> Self {
        let path = raft.join(REPORT_FILE);
        let mut report = DamageReport::default();
        if let Some(stored) = read_small(&**files, &path, REPORT_BYTES_MAX).transpose() {
            // The failing disk may have damaged the report too. The first check then decides.
            let problem = Some(format!("an earlier problem, but {REPORT_FILE} is unreadable"));
            let parsed = stored.ok().and_then(|stored| serde_json::from_slice(&stored).ok());
            report = parsed.unwrap_or(DamageReport { problem, ..report });
        }
        report.reason().inspect(|reason| log_damage(reason));
        let storage = ReportStorage { file: Some((Arc::clone(files), path)), is_outdated: false };
        Self { current: Mutex::new((report, ReportVersion(0))), storage: Mutex::new(storage) }
    }

    /// Why the database is known to be damaged.
    pub(crate) fn reason(&self) -> Option<String> {
        lock(&self.current).0.reason()
    }

    pub(crate) fn is_reported(&self) -> bool {
        !lock(&self.current).0.is_empty()
    }

    pub(crate) fn report(&self) -> (DamageReport, ReportVersion) {
        lock(&self.current).clone()
    }

    pub(crate) fn version(&self) -> ReportVersion {
        lock(&self.current).1
    }

    pub(crate) fn changed_pages(&self) -> Vec<ChangedPage> {
        lock(&self.current).0.pages.values().copied().collect()
    }

    /// Reports pages in use that have changed without a commit. Waits for the disk.
    pub(crate) fn add_pages(&self, pages: &[ChangedPage]) {
        if !pages.is_empty() {
            let mut storage = lock(&self.storage);
            let (mut report, _) = self.report();
            report.add_pages(pages);
            self.publish(&mut storage, report);
        }
    }

    /// Stores the result of a check that has begun at `version`, and waits for the disk. Returns
    /// false, and changes nothing, if the report or the database has changed since.
    pub(crate) fn conclude(&self, version: ReportVersion, report: DamageReport) -> bool {
        let mut storage = lock(&self.storage);
        let is_current = self.version() == version;
        if is_current {
            self.publish(&mut storage, report);
        }
        is_current
    }

    /// Ends the report, because the database was replaced. Waits for the disk if there was one.
    pub(crate) fn clear(&self) {
        let mut storage = lock(&self.storage);
        self.publish(&mut storage, DamageReport::default());
        // A running check concerns the former database.
        lock(&self.current).1.0 += 1;
    }

    /// Stores the report if that has failed before, as on a full disk.
    pub(crate) fn store_if_outdated(&self) {
        let mut storage = lock(&self.storage);
        if storage.is_outdated {
            storage.store(&self.report().0);
        }
    }

    /// Stores a report before it is shown, so that a restart never hides what an operator has seen.
    fn publish(&self, storage: &mut ReportStorage, report: DamageReport) {
        let (former, ReportVersion(version)) = self.report();
        if report == former {
            return;
        }
        storage.store(&report);
        match report.reason() {
            Some(reason)
                if former.is_empty()
                    || former.problem.is_none() != report.problem.is_none()
                    || former.owners != report.owners =>
            {
                log_damage(&reason);
            }
            Some(_) => {}
            None => tracing::info!(component = "store", "the database is no longer damaged"),
        }
        *lock(&self.current) = (report, ReportVersion(version + 1));
    }
}

impl ReportStorage {
    fn store(&mut self, report: &DamageReport) {
        let Some((files, path)) = &self.file else { return };
        let stored = if report.is_empty() {
            match files.remove(path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
                _ => files.sync_directory(&path.with_file_name(".")),
            }
        } else {
            let content = serde_json::to_vec(report).expect("numbers are valid keys");
            replace_small(&**files, path, &content).map_err(io::Error::other)
        };
        if let Err(error) = &stored
            && !self.is_outdated
        {
            tracing::warn!(component = "store", "cannot update {}: {error}", path.display());
        }
        self.is_outdated = stored.is_err();
    }
}

fn log_damage(reason: &str) {
    tracing::warn!(
        component = "store",
        "the database is damaged: {reason}. Check the disk, and follow: rqctl runbook damaged-file"
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(number: u32, before: u64, after: u64) -> ChangedPage {
        ChangedPage { number, before, after }
    }

    #[test]
    fn a_page_that_changes_twice_keeps_its_first_checksum() {
        let record = DamageRecord::default();
        record.add_pages(&[page(7, 1, 2), page(9, 1, 2)]);
        record.add_pages(&[page(7, 2, 3), page(9, 5, 6)]);
        assert_eq!(record.changed_pages(), [page(7, 1, 3), page(9, 5, 6)]);
        assert_eq!(record.reason().unwrap(), "page 7 and 1 more have changed without a write");
    }

    #[test]
    fn a_check_that_began_before_a_change_has_no_effect() {
        let record = DamageRecord::default();
        let failed = DamageReport { problem: Some("a".to_owned()), ..DamageReport::default() };
        let version = record.version();
        record.clear();
        assert!(!record.conclude(version, failed), "the database was replaced");
        assert_eq!(record.reason(), None);

        let version = record.version();
        record.add_pages(&[page(7, 1, 2)]);
        assert!(!record.conclude(version, DamageReport::default()));
        assert!(record.conclude(record.version(), DamageReport::default()));
        assert_eq!(record.reason(), None);
    }

    #[test]
    fn the_longest_report_fits_into_its_file() {
        let mut report = DamageReport::default();
        let numbers = (0..70_000).map(|number| u32::MAX - number);
        report.add_pages(&Vec::from_iter(numbers.map(|number| page(number, u64::MAX, u64::MAX))));
        report.add_owners((0..100).map(|number| format!("{number}{}", "\0".repeat(999))).collect());
        assert_eq!(report.pages.len(), ChangedPage::LISTED_MAX);
        assert!(serde_json::to_vec(&report).unwrap().len() < REPORT_BYTES_MAX - 4096);
    }
}
