//! Keeps the database that the latest repair replaced, because it may hold the only copy of some rows.

use std::{fs, io, path::PathBuf};

use crate::base::free_space::policy::Claim;
use rq_storage::Disposable;

use crate::control::consistency::Checks;

/// The name of the kept file in the data directory.
const REPLACED: &str = "replaced.sqlite";

impl Checks {
    /// The kept database, if there is one.
    pub(crate) fn replaced_database(&self) -> Option<PathBuf> {
        Some(self.base.options.directory.join(REPLACED)).filter(|path| path.exists())
    }

    /// Gives the database file a second name. A replacement first moves the whole WAL into that file.
    pub(super) fn link_database(&self) -> io::Result<Disposable> {
        let options = self.state.engine.applier.replacer().options();
        let link = options.scratch.join(REPLACED);
        fs::hard_link(&options.path, &link).map(|()| Disposable(link))
    }

    /// Moves the link into the data directory after the replacement, if that leaves space for another repair.
    pub(super) fn keep_replaced(&self, link: io::Result<Disposable>) -> io::Result<PathBuf> {
        let link = link?;
        let path = self.base.options.directory.join(REPLACED);
        drop(Disposable(path.clone()));
        self.state
            .space
            .admit(Claim::TemporaryFile, fs::metadata(&link.0)?.len())
            .map_err(io::Error::other)?;
        fs::rename(&link.0, &path).map(|()| path)
    }
}
