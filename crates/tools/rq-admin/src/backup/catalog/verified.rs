//! Records the last verification of a backup in a file next to it: one line with its SHA-256, the word `damaged` if it
//! failed, and the time.
//!
//! The manifest is not rewritten for this: a new backup with the same name may have replaced it during the
//! verification.

use std::path::Path;

use rq_terminal::failure::Failure;

use super::{
    entry::{BackupFile, Verified},
    location::File,
    time::{now, whole_seconds},
};

/// Appended to a backup's name to name this file.
pub(super) const SUFFIX: &str = ".verified";

const DAMAGED: &str = " damaged";

impl BackupFile {
    pub(super) fn note(&self) -> Result<File, Failure> {
        File::of(Path::new(&self.path))?.with_suffix(SUFFIX)
    }

    /// Reads the record. It is ignored if it is unreadable or has another backup's checksum.
    pub(super) async fn read_verified(&self) -> Option<Verified> {
        let sha256 = &self.manifest.as_ref().ok()?.sha256;
        let line = String::from_utf8(self.note().ok()?.read().await.ok()??).ok()?;
        let rest = line.strip_prefix(sha256)?;
        let time = rest.trim_start_matches(DAMAGED).trim().parse().ok()?;
        Some(Verified { is_valid: !rest.starts_with(DAMAGED), time })
    }

    /// Records the result of a verification. Does nothing for a backup without a valid manifest.
    ///
    /// # Errors
    /// The record cannot be written.
    pub(crate) async fn set_verified(&self, is_valid: bool) -> Result<(), Failure> {
        let Ok(manifest) = &self.manifest else { return Ok(()) };
        let (word, time) = (if is_valid { "" } else { DAMAGED }, whole_seconds(now()));
        self.note()?.write(format!("{}{word} {time}\n", manifest.sha256).into()).await
    }
}
