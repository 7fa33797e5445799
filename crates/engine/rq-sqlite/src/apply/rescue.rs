//! Saves the data if the database file or its WAL is removed or replaced while it is open.
//!
//! The writer's handles still refer to the old files, but only until the process exits. No copy is written if the whole
//! data directory is being deleted: that is deliberate, and a new file would make the deletion fail.

use std::{
    fs::{self, File},
    io::{self, BufWriter, Write as _},
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

use rusqlite::Connection;

use crate::{
    apply::writer::Writer,
    checkpoint,
    error::{LocalError, local_error},
    file::sync_directory,
};

/// The name of the copy of a lost database, in the same directory.
const COPY: &str = "rescued.sqlite";

/// How long to wait before a copy is written. A recursive deletion may reach the database before the other files.
const DELETION_GRACE: Duration = Duration::from_millis(150);

/// Which database file was deleted by another program, and whether its content was saved.
#[derive(Clone, Debug)]
pub enum Rescue {
    /// The WAL was deleted. Its content is in the database file, unless there is an error.
    Wal(Result<(), LocalError>),
    /// The database file was deleted, perhaps with its WAL. The path names a copy of both.
    Database(Result<PathBuf, LocalError>),
    /// The whole data directory was deleted. Nothing was saved.
    Directory,
}

impl Writer {
    /// Saves the data if a database file has been removed; `None` if none has. Nothing may be written after that.
    pub fn rescue(&mut self) -> Option<Rescue> {
        // The copy must not contain uncommitted pages.
        if let Err(error) = self.end_dry_run() {
            return Some(Rescue::Database(Err(error)));
        }
        if let Some(database) = self.gauge.lost_database() {
            // One copy is enough: later entries are still in the log.
            if self.rescue_copy.is_none() {
                if !self.is_directory_lost() {
                    thread::sleep(DELETION_GRACE);
                }
                if self.is_directory_lost() {
                    return Some(Rescue::Directory);
                }
                let path = database.with_file_name(COPY);
                let copied = copy_pages(self.connection(), &path);
                let failed = |error| local_error("saving a removed database", &error);
                self.rescue_copy = Some(copied.map(|()| path).map_err(failed));
            }
            return self.rescue_copy.clone().map(Rescue::Database);
        }
        self.gauge.is_wal_lost().then(|| {
            // The WAL may only be the first file of a directory that is being deleted.
            thread::sleep(DELETION_GRACE);
            if self.is_directory_lost() {
                return Rescue::Directory;
            }
            let backfilled = checkpoint::checkpoint_all(self.connection());
            Rescue::Wal(
                backfilled.map_err(|error| error.into_local("saving a removed write-ahead log")),
            )
        })
    }

    /// Whether a subdirectory of the data directory has been deleted too: the scratch directory, or the one with the
    /// metadata file.
    pub(super) fn is_directory_lost(&self) -> bool {
        !self.scratch.exists() || self.metadata.is_file_lost()
    }
}

/// Atomically writes the committed state of all pages to a file.
fn copy_pages(connection: &Connection, path: &Path) -> io::Result<()> {
    let draft = path.with_extension("unfinished");
    let mut file = BufWriter::new(File::create(&draft)?);
    let mut pages =
        connection.prepare("SELECT data FROM sqlite_dbpage").map_err(io::Error::other)?;
    for page in pages.query_map([], |row| row.get::<_, Vec<u8>>(0)).map_err(io::Error::other)? {
        file.write_all(&page.map_err(io::Error::other)?)?;
    }
    file.into_inner()?.sync_all()?;
    fs::rename(draft, path)?;
    sync_directory(path)
}
