//! One backup in a directory, and what is known about it without reading it.

use std::path::Path;

use jiff::Timestamp;
use rq_backup::{BackupFacts, BackupPlace};
use rq_blob::codec::plain_name;
use rq_command::Location;
use rq_health::history::LogPosition;
use rq_terminal::terminal::warn;
use serde_json::{Value, json};

use super::{
    dating::TimeSource,
    manifest::Manifest,
    storage::File,
    time::{time_in_name, whole_seconds},
};

/// The state of a backup that was taken while its node reported damage.
const FROM_DAMAGED_DATABASE: &str = "from a damaged database";

/// The result of a verification or a restore test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TestResult {
    Passed,
    Damaged,
    /// The file is not known to be damaged, but a node has rejected it, or a check has failed.
    DrillFailed,
}

/// The result and time of a verification.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Verified {
    pub(crate) result: TestResult,
    pub(crate) time: Timestamp,
}

/// A backup and its metadata.
#[derive(Clone, Debug)]
pub(crate) struct BackupFile {
    /// Its path or URL, in the form that other commands accept.
    pub(crate) path: Location,
    /// The backups of a listing share the client of their store, which is slow to build.
    pub(crate) file: File,
    /// The size of the file.
    pub(crate) bytes: u64,
    /// The time according to the name or the attributes of the file.
    pub(crate) estimated_time: (Timestamp, TimeSource),
    /// Its manifest, or why it has no reliable one.
    pub(crate) manifest: Result<Manifest, ManifestProblem>,
    /// Whether the database in it is known to have no tables.
    pub(crate) is_empty: bool,
    /// Whether the backup is protected from pruning.
    pub(crate) is_pinned: bool,
    /// The result of the last verification, if one is recorded.
    pub(crate) verified: Option<Verified>,
    /// Whether the listed directory has only a link to the backup.
    pub(crate) is_external: bool,
    /// The place of a listed backup in its directory.
    pub(crate) place: BackupPlace,
}

/// Why a backup has no usable manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ManifestProblem {
    /// The explanation for the user.
    pub(crate) reason: String,
    /// Whether the file has no manifest at all.
    pub(super) is_missing: bool,
    /// Whether the manifest must be retrieved from cold storage before it can be read.
    pub(super) is_cold: bool,
    /// The manifest, if it is intact but the file has another size.
    pub(super) mismatched: Option<Box<Manifest>>,
}

impl ManifestProblem {
    pub(crate) fn none(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), is_missing: false, is_cold: false, mismatched: None }
    }

    pub(super) fn missing() -> Self {
        Self { is_missing: true, ..Self::none("no manifest") }
    }

    pub(super) fn cold() -> Self {
        Self { is_cold: true, ..Self::none("its manifest is in cold storage") }
    }

    /// Whether the problem proves that the backup is damaged.
    pub(crate) fn is_damaged(&self) -> bool {
        self.mismatched.is_some()
    }
}

impl BackupFile {
    /// The name of the file or object.
    pub(super) fn name(&self) -> &str {
        self.path.file_name()
    }

    /// The best available estimate of when the backup was taken.
    pub(crate) fn time(&self) -> Timestamp {
        let estimate = self.estimated_time.0;
        match &self.manifest {
            Ok(manifest) => manifest.time,
            // The manifests of the other backups have whole seconds.
            Err(problem) if problem.is_cold => {
                Timestamp::from_second(estimate.as_second()).unwrap_or(estimate)
            }
            Err(_) => estimate,
        }
    }

    /// Whether the manifest is in cold storage.
    pub(crate) fn is_cold(&self) -> bool {
        self.manifest.as_ref().is_err_and(|problem| problem.is_cold)
    }

    /// Where [`Self::time`] comes from.
    pub(super) fn time_source(&self) -> TimeSource {
        if self.manifest.is_ok() { TimeSource::Recorded } else { self.estimated_time.1 }
    }

    /// Whether [`Self::time`] is only the modification time, which copying changes.
    pub(crate) fn is_undated(&self) -> bool {
        self.time_source() == TimeSource::Modification
    }

    /// The position of the backup in its cluster's log, if the manifest records it.
    pub(crate) fn position(&self) -> Option<LogPosition> {
        let manifest = self.manifest.as_ref().ok()?;
        Some(LogPosition {
            cluster: manifest.cluster.clone()?,
            index: manifest.applied_index?,
            term: 0,
        })
    }

    /// Whether the backup was dated by a clock that was ahead.
    pub(crate) fn is_in_future(&self) -> bool {
        rq_backup::is_in_future(self.time(), super::time::now())
    }

    /// What decides the place of the backup in its directory.
    pub(super) fn facts(&self) -> BackupFacts<'_> {
        let manifest = match &self.manifest {
            Ok(manifest) => Some(manifest),
            Err(problem) => problem.mismatched.as_deref(),
        };
        BackupFacts {
            name: self.path.file_name(),
            time: manifest.map_or(self.time(), |manifest| manifest.time),
            is_undated: manifest.is_none() && self.is_undated(),
            cluster: manifest.and_then(|manifest| manifest.cluster.as_deref()),
            index: manifest.and_then(|manifest| manifest.applied_index),
            is_confirmed: manifest.is_some_and(|manifest| manifest.confirmed == Some(true)),
            follows: manifest.map_or(&[], |manifest| &manifest.follows),
        }
    }

    /// Its manifest, unless it has none or is known to be damaged.
    pub(crate) fn valid_manifest(&self) -> Result<&Manifest, String> {
        let manifest = self.manifest.as_ref().map_err(|doubt| doubt.reason.clone())?;
        self.damage().map_or(Ok(manifest), Err)
    }

    /// Whether it has a valid manifest and contains all tables.
    pub(crate) fn is_complete(&self) -> bool {
        self.valid_manifest().is_ok_and(|manifest| !manifest.is_partial())
    }

    /// Whether it is not known to be partial. Automatic backups have no manifest.
    pub(super) fn may_be_complete(&self) -> bool {
        self.manifest.as_ref().map_or(true, |manifest| !manifest.is_partial())
    }

    /// Whether the backup can replace a lost database: it has tables, all of them, and is not known to be damaged.
    pub(crate) fn has_data(&self) -> bool {
        !self.is_empty && self.may_be_complete() && self.damage().is_none() && !self.may_be_script()
    }

    /// Warns of what the content of the backup does not show: exclusions, or its node's report of damage.
    pub(crate) fn warn_about_origin(&self) {
        if self.is_cold() {
            warn(&format!("{} is used without its manifest, which is in cold storage", self.path));
        }
        let Ok(manifest) = &self.manifest else { return };
        if !manifest.excluded.is_empty() {
            warn(&format!("{} is a partial backup, {}", self.path, manifest.excluded));
        }
        if manifest.damaged {
            warn(&format!("{} is {FROM_DAMAGED_DATABASE}, and may have wrong values", self.path));
        }
    }

    /// Describes the damage, if any is known without reading the backup.
    pub(super) fn damage(&self) -> Option<String> {
        match (&self.manifest, self.verified) {
            (Err(doubt), _) if doubt.is_damaged() => Some(doubt.reason.clone()),
            (_, Some(found)) if found.result == TestResult::Damaged => {
                Some(format!("damaged (detected at {})", whole_seconds(found.time)))
            }
            (Ok(manifest), _) if manifest.damaged => Some(FROM_DAMAGED_DATABASE.to_owned()),
            _ => None,
        }
    }

    /// Whether this may be an ordinary SQL script rather than a backup: it has neither a manifest nor a timestamp in
    /// its name.
    pub(super) fn may_be_script(&self) -> bool {
        let is_sql = Path::new(plain_name(self.name())).extension().is_some_and(|it| it == "sql");
        is_sql
            && self.manifest.is_err()
            && !self.is_cold()
            && self.damage().is_none()
            && time_in_name(self.name()).is_none()
    }

    /// The time of the last verification, if it succeeded.
    pub(crate) fn verified_at(&self) -> Option<Timestamp> {
        self.time_of(TestResult::Passed)
    }

    /// The time of the last restore test, if it failed.
    pub(crate) fn drill_failed_at(&self) -> Option<Timestamp> {
        self.time_of(TestResult::DrillFailed)
    }

    fn time_of(&self, result: TestResult) -> Option<Timestamp> {
        self.verified.filter(|record| record.result == result).map(|record| record.time)
    }

    /// Its details as JSON.
    pub(crate) fn data(&self) -> Value {
        json!({
            "path": self.path,
            "time": whole_seconds(self.time()),
            "bytes": self.bytes,
            "checked": self.valid_manifest().is_ok(),
            "empty": self.is_empty,
            "partial": !self.may_be_complete(),
            "pinned": self.is_pinned,
            "in_future": self.is_in_future(),
            "manifest": self.manifest.as_ref().ok(),
            "reason": self.valid_manifest().err(),
            "drill_failed_at": self.drill_failed_at().map(whole_seconds),
            "verified_at": self.verified_at().map(whole_seconds),
        })
    }
}
