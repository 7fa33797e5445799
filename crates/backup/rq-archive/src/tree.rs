//! The archives of a directory's databases. Each is at `PREFIX/RELATIVE/PATH`, as Litestream lays them out.

use std::sync::Arc;

use jiff::Timestamp;

use crate::{
    Archive, Error,
    archive::{SNAPSHOTS, json},
    download::in_parallel,
    head::HEAD,
};

/// Holds the time at which the watcher found the database deleted.
const DELETED: &str = "rq/deleted.json";

impl Archive {
    /// The archive at a relative path below this location, with the same keys and connections.
    ///
    /// # Errors
    /// The path is not a valid object name.
    pub fn child(&self, name: &str) -> Result<Self, Error> {
        Ok(Self { store: self.store.child(name)?, headers: Arc::default(), ..self.clone() })
    }

    /// The relative paths of the archives below this location, sorted. If the location itself is an archive, the only
    /// path is the empty one.
    ///
    /// # Errors
    /// A part of the location cannot be listed.
    pub fn databases(&self) -> Result<Vec<String>, Error> {
        let (mut found, mut pending) = (Vec::new(), vec![String::new()]);
        while !pending.is_empty() {
            let surveys = in_parallel(&pending, |name| self.child(name)?.survey_directory())?;
            for (name, (is_archive, directories)) in
                std::mem::take(&mut pending).into_iter().zip(surveys)
            {
                if name.is_empty() && is_archive {
                    return Ok(vec![name]);
                }
                let separator = if name.is_empty() { "" } else { "/" };
                pending.extend(
                    directories.iter().map(|directory| format!("{name}{separator}{directory}")),
                );
                found.extend(is_archive.then_some(name));
            }
        }
        found.sort();
        Ok(found)
    }

    /// Whether this location is an archive, and its subdirectories that are no part of that archive.
    fn survey_directory(&self) -> Result<(bool, Vec<String>), Error> {
        let mut directories = self.store.directories()?;
        directories.retain(|name| name != "lost+found");
        let has = |path: &str| directories.iter().any(|name| path.split('/').next() == Some(name));
        // The application's own directories may have the same names, so only files are proof.
        let mut is_archive = has(HEAD) && self.store.get(HEAD)?.is_some();
        let mut parts = vec!["rq".to_owned(), "ltx".to_owned()];
        for layout in self.layouts() {
            for level in (0..=SNAPSHOTS).rev().filter(|level| has(&layout.directory(*level))) {
                is_archive = is_archive || !self.list_level(layout, level, 0)?.is_empty();
                parts.push(layout.directory(level));
            }
        }
        directories.retain(|name| !is_archive || !parts.contains(name));
        Ok((is_archive, directories))
    }

    /// When the database was deleted, if that happened under a watcher and the database has not come back.
    pub fn deleted(&self) -> Result<Option<Timestamp>, Error> {
        Ok(self.get(DELETED)?.map(|(time, _)| time))
    }

    pub(crate) fn record_deletion(&self) -> Result<(), Error> {
        Ok(self.store.put(DELETED, json(&Timestamp::now()))?)
    }

    /// Removes the record of [`Self::deleted`].
    pub fn forget_deletion(&self) -> Result<(), Error> {
        // Credentials that may not delete are enough while there is no record.
        if self.store.get(DELETED)?.is_some() {
            self.store.delete(DELETED)?;
        }
        Ok(())
    }
}
