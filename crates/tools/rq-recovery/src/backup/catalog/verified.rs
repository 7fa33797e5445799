//! Records the last verification of a backup in a file next to it: one line with its SHA-256, the word `damaged` or
//! `drill-failed` if it failed, and the time.
//!
//! The manifest is not rewritten for this: a new backup with the same name may have replaced it during the
//! verification.

use rq_terminal::failure::Failure;

use super::{
    entry::{BackupFile, TestResult, Verified},
    storage::File,
    time::{now, whole_seconds},
};

/// Appended to a backup's name to name this file.
pub(super) const SUFFIX: &str = rq_backup::VERIFIED_SUFFIX;

const DAMAGED: &str = " damaged";
const DRILL_FAILED: &str = " drill-failed";

impl BackupFile {
    pub(super) fn note(&self) -> Result<File, Failure> {
        self.file.with_suffix(SUFFIX)
    }

    /// Reads the record. It is ignored if it is unreadable or has another backup's checksum.
    pub(super) async fn read_verified(&self) -> Option<Verified> {
        let sha256 = &self.manifest.as_ref().ok()?.sha256;
        let line = String::from_utf8(self.note().ok()?.read().await.ok()??).ok()?;
        let (word, time) = line.strip_prefix(sha256)?.trim_end().rsplit_once(' ')?;
        let result = match word {
            "" => TestResult::Passed,
            DAMAGED => TestResult::Damaged,
            DRILL_FAILED => TestResult::DrillFailed,
            _ => return None,
        };
        Some(Verified { result, time: time.parse().ok()? })
    }

    /// Records the result of a verification. Does nothing for a backup without a valid manifest.
    ///
    /// # Errors
    /// The record cannot be written.
    pub(crate) async fn set_verified(&self, result: TestResult) -> Result<(), Failure> {
        let Ok(manifest) = &self.manifest else { return Ok(()) };
        let word = match result {
            TestResult::Passed => "",
            TestResult::Damaged => DAMAGED,
            TestResult::DrillFailed => DRILL_FAILED,
        };
        let time = whole_seconds(now());
        self.note()?.write(format!("{}{word} {time}\n", manifest.sha256).into()).await
    }
}
