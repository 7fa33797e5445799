//! The files in which a node remembers its standing towards the archive across restarts.

use std::{fs, path::Path};

use rq_blob::AtomicFile;
use serde::{Serialize, de::DeserializeOwned};

use super::Database;
use crate::archive::json;

/// A file in [`Database::state_directory`].
#[derive(Clone, Copy)]
pub(super) enum LocalFile {
    /// The node may be a copy of the archive's writer.
    Suspicion,
    /// The node was refused the archive, and needs a release.
    Refusal,
}

impl LocalFile {
    fn name(self) -> &'static str {
        match self {
            Self::Suspicion => "archive.suspicion",
            Self::Refusal => "archive.contest",
        }
    }

    pub(super) fn read<T: DeserializeOwned>(self, database: &dyn Database) -> Option<T> {
        serde_json::from_slice(&fs::read(database.state_directory()?.join(self.name())).ok()?).ok()
    }

    /// Writes the file, or removes it. A full disk must not prevent a takeover, so a failure is only logged.
    pub(super) fn write(self, database: &dyn Database, content: Option<&impl Serialize>) {
        let Some(directory) = database.state_directory() else { return };
        let path = directory.join(self.name());
        let Some(content) = content else {
            drop(fs::remove_file(path));
            return;
        };

        let written = AtomicFile::with_content(&path, &json(content)).and_then(AtomicFile::commit);
        if let Err(error) = written {
            tracing::warn!(component = "archive", "cannot write {}: {error}", path.display());
        }
    }
}

/// Removes what a node remembers about its archive from its [`Database::state_directory`], when it gets another archive.
pub fn forget_archive(state_directory: &Path) {
    for file in [LocalFile::Suspicion, LocalFile::Refusal] {
        drop(fs::remove_file(state_directory.join(file.name())));
    }
}
