//! Opens a database and returns its parts.
//!
//! The parts live on different threads: the [`Writer`] on the applier's, the [`Checkpointer`] on its own, and
//! [`Readers`] on any thread that serves reads. They share only the file. To close the database, call [`Writer::close`]
//! and drop the rest. Closing is fast because it runs no checkpoint; the next start finds the WAL as it was left.

pub(crate) mod interrupted;
pub(crate) mod replace;

use std::{
    fs::{self, DirBuilder, OpenOptions},
    io,
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _},
    path::Path,
    sync::Arc,
};

use crate::{
    apply::writer::{Writer, WriterOptions, WriterParts},
    checkpoint::{Checkpointer, WalGauge},
    connection,
    database::replace::Replacer,
    entry::context::EntryContext,
    error::{LocalError, OpenError, SqliteError, io_error, local_error},
    file::{
        header::{Mark, change_counter},
        metadata::Metadata,
        pairing::{self, Pairing},
        state::{self, State, StateLocation, StoredState, table},
        sync_directory,
    },
    library::{compile_options, prepare_library},
    options::Options,
    read::readers::Readers,
    vfs::{Vfs, remote::PageSource},
};

/// The state in which a database was found when it was opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenReport {
    /// Whether the database was just created.
    pub created: bool,
    /// Whether the WAL shows that no other program has written since the node's last entry.
    pub is_as_left: bool,
    /// The applied state.
    pub state: StoredState,
}

/// An open database. Destructure it and move each part to its thread.
#[derive(Debug)]
pub struct Database {
    /// Applies entries.
    pub writer: Writer,
    /// Copies the WAL into the database file and makes it durable.
    pub checkpointer: Checkpointer,
    /// Serves reads.
    pub readers: Readers,
    /// Replaces the database file.
    pub replacer: Replacer,
    /// The state in which the database was found.
    pub opened: OpenReport,
}

impl Database {
    /// Opens the database, creating it if the file is missing or empty. The cost does not depend on the size of the
    /// database, only on that of the WAL that was left.
    ///
    /// # Errors
    /// See [`OpenError`]. A file that rq did not create is left unchanged.
    pub fn open(options: &Options, writer: WriterOptions) -> Result<Self, OpenError> {
        let Parts { writer: parts, readers, checkpointer, opened } = open_parts(options)?;
        let replacer = Replacer::new(&parts, writer);
        let writer = Writer::new(parts, writer)
            .map_err(|error| error.into_open_error(&options.path, "preparing the writer"))?;
        Ok(Self { writer, checkpointer, readers, replacer, opened })
    }
}

impl Readers {
    /// Creates a reader pool for any SQLite file. The file is opened by the first read.
    ///
    /// # Errors
    /// SQLite cannot be set up.
    pub fn of_file(path: &Path, scratch: &Path) -> Result<Self, LocalError> {
        Self::without_writer(&Options::new(path, scratch), None)
    }

    /// A pool for a database whose pages are fetched when they are needed.
    ///
    /// # Errors
    /// SQLite cannot be set up.
    pub fn of_pages(source: Arc<dyn PageSource>, scratch: &Path) -> Result<Self, LocalError> {
        Self::without_writer(&Options::new(scratch.join("remote.sqlite"), scratch), Some(source))
    }

    fn without_writer(
        options: &Options,
        source: Option<Arc<dyn PageSource>>,
    ) -> Result<Self, LocalError> {
        let vfs = prepare_library()
            .map_err(io::Error::other)
            .and_then(|()| Vfs::register_with(&options.scratch, None, None, source))
            .map_err(|error| local_error("initializing SQLite", &error))?;
        Ok(Self::new(options, vfs, Metadata::none(&options.notes)))
    }
}

/// The parts of an open database, before the [`Writer`] is built.
#[derive(Debug)]
pub(crate) struct Parts {
    pub(crate) writer: WriterParts,
    pub(crate) readers: Readers,
    pub(crate) checkpointer: Checkpointer,
    pub(crate) opened: OpenReport,
}

/// Opens all connections except those of readers.
///
/// # Errors
/// See [`OpenError`]. A file that rq did not create is left unchanged.
pub(crate) fn open_parts(options: &Options) -> Result<Parts, OpenError> {
    let path = &options.path;
    prepare_library()?;
    let refuse = |error: SqliteError| error.into_open_error(path, "opening the database");
    let probe = rusqlite::Connection::open_in_memory().map_err(|error| refuse(error.into()))?;
    compile_options::check(&probe)?;
    prepare_files(options)?;
    let reader_vfs = file_system(options, None)?;
    let metadata = Metadata::open(&options.notes, &options.path)?;
    let readers = Readers::new(options, reader_vfs, metadata);
    open_connections(options, &readers, &WalGauge::new(path))
}

/// Opens writer and checkpointer of the current file, for a pool of readers that already exists.
///
/// # Errors
/// See [`OpenError`]. A file that rq did not create is left unchanged.
pub(crate) fn open_connections(
    options: &Options,
    readers: &Readers,
    gauge: &WalGauge,
) -> Result<Parts, OpenError> {
    let path = &options.path;
    let refuse = |error: SqliteError| error.into_open_error(path, "opening the database");
    let pairing = pairing::require_match(path)?;
    let entry_context = EntryContext::new();
    let writer_vfs = file_system(options, Some(Arc::clone(&entry_context)))?;
    let mut writer = connection::open_writer(path, &writer_vfs, &entry_context).map_err(refuse)?;
    let metadata = readers.metadata();
    let mut found = state::inspect(&writer, path)?;
    if found == StateLocation::Empty {
        // All tables may have been dropped before another program rebuilt it.
        if rebuilt(&writer, metadata).map_err(refuse)?.is_some() {
            found = StateLocation::Unmarked;
        } else {
            connection::configure_new_database(&writer).map_err(refuse)?;
        }
    }
    let stored = reconcile(&writer, &found, metadata, options)?;
    connection::use_wal(&writer).map_err(refuse)?;
    sync_data_directory(options)?;
    gauge.follow(&mut writer, readers.listeners()).map_err(refuse)?;
    let (_, reader_vfs) = readers.file();
    let checkpointer = Checkpointer::open(path, reader_vfs, gauge, metadata).map_err(refuse)?;
    let opened = OpenReport {
        created: found == StateLocation::Empty,
        is_as_left: pairing == Pairing::Untouched && matches!(found, StateLocation::Header(_)),
        state: stored,
    };
    let writer = WriterParts {
        state: State::new(&found),
        entry_context,
        readers: readers.clone(),
        stored: opened.state.clone(),
        options: options.clone(),
        gauge: gauge.clone(),
        connection: writer,
    };
    Ok(Parts { writer, readers: readers.clone(), checkpointer, opened })
}

/// Reconciles the file with its metadata file, and returns the applied state.
///
/// # Errors
/// Neither the file nor its metadata gives the applied state, or the disk fails.
fn reconcile(
    writer: &rusqlite::Connection,
    found: &StateLocation,
    metadata: &Metadata,
    options: &Options,
) -> Result<StoredState, OpenError> {
    let path = &options.path;
    let refuse = |error: SqliteError| error.into_open_error(path, "opening the database");
    let noted = |error: io::Error| io_error(path, "writing the database metadata", &error);
    Ok(match found {
        StateLocation::Empty => StoredState::default(),
        StateLocation::Table(state) => {
            metadata.record_state(state, 0).map_err(noted)?;
            if let Some(vacuum) = table::unfinished_vacuum(writer).map_err(refuse)? {
                metadata.set_vacuum(Some(vacuum)).map_err(noted)?;
                table::forget_vacuum(writer).map_err(refuse)?;
            }
            StoredState::clone(state)
        }
        StateLocation::Header(mark) => {
            let state = recorded_state(*mark, metadata, path)?;
            if ![0, metadata.file()].contains(&mark.file) {
                // The rename must be durable before the metadata stops accepting the file that it replaced.
                sync_data_directory(options)?;
                metadata.finish_replacement(mark.file).map_err(noted)?;
            }
            state
        }
        StateLocation::Unmarked if metadata.is_empty() => {
            let reason = "it does not record an applied log index".to_owned();
            return Err(OpenError::Foreign { path: path.to_owned(), reason });
        }
        StateLocation::Unmarked => {
            let index = rebuilt(writer, metadata).map_err(refuse)?;
            let index = index.ok_or_else(|| OpenError::Rebuilt { path: path.to_owned() })?;
            let mark = Mark { index, file: metadata.file() };
            let write = || {
                // Bypass the WAL, because the check in `pairing` would reject it as another file's.
                writer.execute_batch("PRAGMA journal_mode = DELETE; BEGIN IMMEDIATE")?;
                mark.write(writer)?;
                Ok(writer.execute_batch("COMMIT")?)
            };
            write().map_err(refuse)?;
            metadata.state(index)
        }
    })
}

/// Looks up the applied state for the mark in the database's header in the metadata file.
///
/// # Errors
/// The metadata belongs to another file, is missing, or does not reach back far enough.
pub(crate) fn recorded_state(
    mark: Mark,
    metadata: &Metadata,
    path: &Path,
) -> Result<StoredState, OpenError> {
    let path = path.to_owned();
    if !metadata.accepts_file(mark.file) {
        return Err(OpenError::Foreign {
            path,
            reason: "another node or cluster wrote it".to_owned(),
        });
    }
    if metadata.is_empty() {
        let reason = format!(
            "its last entry is {}, but its metadata file (raft/database.json) is missing. A data directory can only \
             be restored as a whole",
            mark.index
        );
        return Err(OpenError::State { path, reason });
    }
    metadata.find(mark.index).ok_or(OpenError::Older { path, applied: mark.index })
}

/// The last entry applied by a database whose header was cleared by VACUUM, if that entry was recorded beforehand.
fn rebuilt(writer: &rusqlite::Connection, metadata: &Metadata) -> Result<Option<u64>, SqliteError> {
    let cookie = writer.pragma_query_value(None, "schema_version", |row| row.get(0))?;
    Ok(metadata.rebuilt(cookie, change_counter(writer)?))
}

fn file_system(options: &Options, clock: Option<Arc<EntryContext>>) -> Result<Arc<Vfs>, OpenError> {
    Vfs::register(&options.scratch, clock, options.faults.clone())
        .map_err(|error| io_error(&options.path, "registering a file system", &error))
}

/// Creates the scratch directory and the database file if they are missing, accessible to their owner only. SQLite
/// gives the WAL and the shared memory the same permissions.
fn prepare_files(options: &Options) -> Result<(), OpenError> {
    let scratch = DirBuilder::new().recursive(true).mode(0o700).create(&options.scratch);
    scratch
        .map_err(|error| io_error(&options.scratch, "creating the scratch directory", &error))?;
    let path = &options.path;
    // Left by an interrupted replacement. If it cannot be removed, it only takes space.
    drop(fs::remove_file(replace::local_copy_path(path)));
    match OpenOptions::new().write(true).create_new(true).mode(0o600).open(path) {
        Ok(file) => {
            let synced = file.sync_all().and_then(|()| sync_directory(path));
            synced.map_err(|error| io_error(path, "creating the database", &error))
        }
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => match fs::metadata(path) {
            Ok(metadata) if metadata.is_file() => Ok(()),
            Ok(_) => Err(OpenError::Foreign {
                path: path.clone(),
                reason: "it is not a regular file".to_owned(),
            }),
            Err(error) => Err(io_error(path, "opening the database", &error)),
        },
        Err(error) => Err(io_error(path, "creating the database", &error)),
    }
}

/// Syncs the directory, so that the deletion of the rollback journal after the switch to WAL mode is durable. If that
/// journal reappeared after a power cut, SQLite would treat it as a hot journal and roll the file back to its earlier,
/// empty state. This is done at every opening, because the previous one may have been interrupted.
fn sync_data_directory(options: &Options) -> Result<(), OpenError> {
    let path = &options.path;
    #[cfg(feature = "testing")]
    if let Some(disk) = &options.faults {
        disk.directory_synced();
    }
    sync_directory(path).map_err(|error| io_error(path, "syncing the data directory", &error))
}

#[cfg(test)]
mod tests;
