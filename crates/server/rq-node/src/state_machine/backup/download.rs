//! Backups that are sent to a recipient: from a local copy, or from the live database if the disk has no space for one.
//! An extract of some tables is always read from the live database, so that its cost does not depend
//! on the other tables.
//!
//! A backup from the live database holds a read transaction for as long as its recipient takes, and the WAL grows with
//! every write until then. It is cancelled before that growth can fill the disk or delay the writer.

use std::{
    io::{self, Write},
    sync::Arc,
    time::Duration,
};

use rq_compression::Compression;
use rq_sqlite::{EntryId, Export, ExportError, PageReadError, PageReaderHandle};

use super::{
    CopyError, CopyForm, DatabaseCopier, DatabaseCopy, HashingWriter, ScratchFile, Sha256,
};
use crate::Error;

/// How often the size of the WAL is checked during a backup from the live database.
const WAL_POLL_INTERVAL: Duration = Duration::from_millis(50);

const BACKUP_CANCELLED: &str = "a backup was cancelled: the disk has no space for a local copy, and the WAL grew too \
    much while the backup was read from the live database; free disk space, pause writes, or back up another node";

const EXTRACT_CANCELLED: &str = "an extract of tables was cancelled, because the WAL grew too much \
    while it was read; pause writes, or request the dump without the parameter extract";

/// The format in which a backup is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// A SQLite database file.
    File,
    /// A SQL dump of these tables, or of the whole database if the list is empty.
    Sql(Vec<String>),
    /// A SQL dump of these tables that keeps their rowids, and says that it is partial.
    Extract(Vec<String>),
}

/// A consistent snapshot of the database, ready to be sent.
#[derive(Debug)]
pub struct Backup {
    /// The local copy. It does not exist if `live` is set.
    file: ScratchFile,
    live: Option<Arc<Export>>,
    /// The last entry that had been applied to the database.
    pub applied: EntryId,
    /// When the snapshot was taken, in milliseconds since 1970.
    pub made_at_ms: i64,
    /// The size of the database file; zero for an extract, which does not read the whole file.
    pub bytes: u64,
    /// The checksum of the database file; zeros for an extract.
    pub sha256: Sha256,
}

impl From<DatabaseCopy> for Backup {
    fn from(copy: DatabaseCopy) -> Self {
        let DatabaseCopy { file, applied, made_at_ms, bytes, sha256 } = copy;
        Self { file, live: None, applied, made_at_ms, bytes, sha256 }
    }
}

impl DatabaseCopier {
    /// Takes a snapshot that needs no disk space. It is read once here, for its checksum. Returns `None` if it was
    /// cancelled meanwhile.
    pub(crate) async fn live_backup(&self, form: CopyForm) -> Result<Option<Backup>, CopyError> {
        let copier = self.clone();
        let reading = tokio::task::spawn_blocking(move || {
            let made_at_ms = copier.environment.clock.now_ms();
            let export = Arc::new(copier.begin_export(form)?);
            tokio::spawn(copier.cancel_at_wal_limit(export.handle(), BACKUP_CANCELLED));
            let mut sink = io::sink();
            let mut hashing_writer = HashingWriter::new(&mut sink);
            match export.write_to(&mut hashing_writer) {
                Err(ExportError::Read(PageReadError::Interrupted)) => return Ok(None),
                written => written?,
            }
            let (bytes, sha256) = hashing_writer.finish();
            let (file, applied) = (copier.new_file(), export.state().applied.unwrap_or_default());
            Ok(Some(Backup { file, live: Some(export), applied, made_at_ms, bytes, sha256 }))
        });
        reading.await.map_err(|_| Error::ShuttingDown)?
    }

    /// Takes a snapshot of the live database for an extract.
    pub(crate) async fn unread_backup(&self) -> Result<Backup, CopyError> {
        let copier = self.clone();
        let opening = tokio::task::spawn_blocking(move || {
            let made_at_ms = copier.environment.clock.now_ms();
            let export = Arc::new(copier.begin_export(CopyForm::Rollback)?);
            tokio::spawn(copier.cancel_at_wal_limit(export.handle(), EXTRACT_CANCELLED));
            let (file, applied) = (copier.new_file(), export.state().applied.unwrap_or_default());
            Ok(Backup { file, live: Some(export), applied, made_at_ms, bytes: 0, sha256: [0; 32] })
        });
        opening.await.map_err(|_| Error::ShuttingDown)?
    }

    /// Returns a task that closes a reader of the live database, and logs `warning`, when the WAL
    /// has grown too much. The task ends with the reader.
    pub(crate) fn cancel_at_wal_limit(
        &self,
        reader: PageReaderHandle,
        warning: &'static str,
    ) -> impl Future<Output = ()> + use<> {
        let wal = self.wal.clone();
        let limit = self.space.gauge.now().wal_limit_of_backup(wal.bytes(), self.wal_bytes_max);
        let registration = self.space.gauge.add_limited_reader();
        async move {
            let _registration = registration;
            while reader.is_open() && wal.bytes() <= limit {
                tokio::time::sleep(WAL_POLL_INTERVAL).await;
            }
            if reader.is_open() {
                drop(tokio::task::spawn_blocking(move || reader.close()).await);
                tracing::warn!(component = "store", "{warning}");
            }
        }
    }
}

impl Backup {
    /// Writes the backup into `out`, and returns the checksum of what was written. Can be repeated.
    ///
    /// # Errors
    /// Writing fails, the database cannot be read, or a backup from the live database was cancelled.
    pub fn write_out(
        &self,
        content: &Content,
        compression: Compression,
        out: &mut dyn Write,
    ) -> io::Result<Sha256> {
        if *content == Content::File && compression == Compression::None {
            return self.write(content, out).map(|()| self.sha256);
        }
        let hashing_writer =
            compression.compress(HashingWriter::new(out), |out| self.write(content, out))?;
        Ok(hashing_writer.finish().1)
    }

    /// The first of these names that is not a table of the backup. This reads the schema, and so blocks.
    ///
    /// # Errors
    /// The schema cannot be read.
    pub fn missing_table(&self, names: &[String]) -> io::Result<Option<String>> {
        let pages = self.live.as_ref().map(|export| Arc::clone(export) as _);
        rq_sqlite::missing_table(self.file.path(), pages, names).map_err(io::Error::other)
    }

    fn write(&self, content: &Content, out: &mut dyn Write) -> io::Result<()> {
        if let Content::Extract(tables) = content {
            let Some(export) = &self.live else {
                return Err(io::Error::other("an extract needs the live database"));
            };
            return rq_sqlite::extract_tables(
                Arc::clone(export) as _,
                self.file.path(),
                tables,
                out,
            )
            .map_err(io::Error::other);
        }
        let Content::Sql(tables) = content else {
            return match self.live.as_ref().map(|export| export.write_to(out)) {
                None => self.file.write_to(out),
                Some(Ok(())) => Ok(()),
                Some(Err(ExportError::Write(error))) => Err(error),
                Some(Err(ExportError::Read(PageReadError::Interrupted))) => {
                    Err(io::Error::other("the backup was cancelled, or the database was replaced"))
                }
                Some(Err(error)) => Err(io::Error::other(error)),
            };
        };
        let (path, tables) = (self.file.path(), (!tables.is_empty()).then_some(tables.as_slice()));
        let dumped = match &self.live {
            None => rq_sqlite::dump(path, tables, out),
            Some(export) => rq_sqlite::dump_pages(Arc::clone(export) as _, path, tables, out),
        };
        dumped.map_err(io::Error::other)
    }
}
