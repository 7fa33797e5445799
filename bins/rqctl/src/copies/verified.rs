//! When a copy was last read and found sound: a line with its SHA-256 and the time, in a file beside it.
//!
//! The manifest is not rewritten for this: a new copy of the same name may have replaced it while the old one was read.

use std::path::Path;

use jiff::Timestamp;
use rq_terminal::failure::Failure;

use super::{Copy, File, now, whole_seconds};

/// Appended to a backup's name to name this file.
pub(super) const ENDING: &str = ".verified";

impl Copy {
    fn note(&self) -> Result<File, Failure> {
        File::of(Path::new(&self.path))?.beside(ENDING)
    }

    /// When it was last found sound, if that is known.
    pub(crate) async fn verified(&self) -> Option<Timestamp> {
        let sha256 = &self.manifest.as_ref().ok()?.sha256;
        let line = self.note().ok()?.read().await.ok()??;
        String::from_utf8_lossy(&line).strip_prefix(sha256)?.trim().parse().ok()
    }

    /// Records or clears a successful verification. Does nothing for a backup without a valid manifest.
    ///
    /// # Errors
    /// The place cannot be written.
    pub(crate) async fn set_verified(&self, is_sound: bool) -> Result<(), Failure> {
        let Ok(manifest) = &self.manifest else { return Ok(()) };
        if !is_sound {
            return self.note()?.remove().await;
        }
        self.note()?.write(format!("{} {}\n", manifest.sha256, whole_seconds(now())).into()).await
    }
}
