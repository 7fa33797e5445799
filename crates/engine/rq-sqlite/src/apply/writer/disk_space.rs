//! Tells the writer how much disk space it has, and frees the space of the WAL.

use super::Writer;
use crate::{
    apply::space::{self, SpaceCounter},
    checkpoint,
    entry::SpaceLimit,
    error::{LocalError, SqliteError},
};

impl Writer {
    /// The size of the database with its free pages, in bytes, after the last entry.
    pub fn database_bytes(&self) -> u64 {
        space::database_bytes(self.connection())
    }

    /// Sets the limit for the dry runs, validations and trials that begin before the next entry.
    pub fn limit_trials(&mut self, limit: Option<SpaceLimit>) {
        self.session.space.cluster = limit;
    }

    /// Sets how many bytes this node's database and WAL may take together. An entry that comes
    /// close to that while the WAL is not empty fails as on a full disk.
    pub fn set_capacity(&mut self, bytes: Option<u64>) {
        self.session.space.own_capacity = bytes;
    }

    /// Checkpoints the whole WAL and truncates its file. Reads that prevent this are cancelled if
    /// `cancels_reads` is set. Returns whether the WAL is empty.
    ///
    /// # Errors
    /// A local failure. Nothing is lost.
    pub fn empty_wal(&mut self, cancels_reads: bool) -> Result<bool, LocalError> {
        self.end_dry_run()?;
        let mut empty = || {
            // The checkpoint may need the space that a failed attempt has taken.
            self.session.begin()?;
            let trimmed = SpaceCounter::of(self.connection()).trim_wal();
            self.session.roll_back().and(trimmed)?;
            checkpoint::empty(self.connection(), &self.readers, &self.gauge, cancels_reads)
        };
        empty().map_err(|error: SqliteError| error.into_local("emptying the write-ahead log"))
    }

    /// Resizes the page cache, which must change no result.
    #[cfg(feature = "testing")]
    pub fn set_page_cache(&mut self, pages: u16) {
        SpaceCounter::of(self.connection()).set_page_cache(pages);
    }
}
