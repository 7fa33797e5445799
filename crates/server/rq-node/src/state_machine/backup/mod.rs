//! Creates backups as separate files.
//!
//! A copy is written to `scratch/` in the data directory, and sent from there. So a slow
//! client never delays the running database. One copy is made at a time. It takes its size on disk until it is dropped.
//! A small copy is removed before the system writes it to the disk. While clients write, a copy is made more slowly ([`pace`]).
//! If the disk has no space for a copy, a backup is read from the live database instead ([`download`]).

mod download;
mod pace;

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use aws_lc_rs::digest::{self, SHA256};
use rq_sqlite::{
    EntryId, Export, ExportError, Journal, LocalError, OLDEST_RULES, PacedFile, PageReadError,
    Readers, WalSize,
};
use rq_storage::Disposable;
use rq_sync::lock;
use thiserror::Error;

pub use self::download::{Backup, Content};
use self::pace::PacedWriter;
use crate::{
    Error, Limits,
    base::free_space::policy::Claim,
    base::{command::checksum::RunningChecksum, environment::Environment, identity::Paths},
    state_machine::{disk_usage::DiskSpace, engine::Engine, health::Health},
};

/// The memory limit for reads, divided by this number, is how much of a copy may stay in the page cache. Linux starts
/// writeback when a tenth of the free memory is dirty.
const CACHED_PART: u64 = 8;

/// A copy is slowed for writers until the WAL has reached its limit divided by this.
const PACED_WAL_PART: u64 = 4;

/// How many times a backup is attempted while the database is being replaced.
const SWAP_ATTEMPTS: usize = 100;
const SWAP_PAUSE: Duration = Duration::from_millis(100);

/// The journal mode of a database copy, and whether the copy is vacuumed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyForm {
    /// A page-by-page copy in WAL mode.
    Wal,
    /// A page-by-page copy in rollback journal mode.
    Rollback,
    /// A vacuumed copy, without unused pages, in rollback journal mode.
    Vacuumed,
}

/// A complete, immutable SQLite database file. It is removed when this is dropped.
#[derive(Debug)]
pub struct DatabaseCopy {
    file: ScratchFile,
    /// The last entry that had been applied to the database.
    pub applied: EntryId,
    /// When the copy was made, in milliseconds since 1970.
    pub made_at_ms: i64,
    /// The size of the file.
    pub bytes: u64,
    /// The SHA-256 checksum of the file.
    pub sha256: Sha256,
}

/// A SHA-256 checksum.
pub type Sha256 = [u8; 32];

/// Why a backup failed.
#[derive(Debug, Error)]
pub enum CopyError {
    /// The node cannot serve requests.
    #[error(transparent)]
    Node(#[from] Error),
    /// There is not enough free disk space.
    #[error(
        "a copy of the database needs {needed} bytes of free space in the data directory while it is in use, including the node's reserve; {free} are free"
    )]
    NoRoom {
        /// Bytes that must be free.
        needed: u64,
        /// Bytes that are free.
        free: u64,
    },
    /// The database still contains internal state.
    #[error(
        "the database still has the layout of release 0.1, which the leader converts shortly after \
         the upgrade: try again once rqctl status is healthy"
    )]
    OldRules,
    /// The database cannot be read, or the backup cannot be written.
    #[error(transparent)]
    Export(#[from] ExportError),
    /// The copy can't be vacuumed.
    #[error(transparent)]
    Vacuum(#[from] LocalError),
}

impl CopyError {
    /// Whether the data directory has too little free space for the copy.
    pub fn is_out_of_space(&self) -> bool {
        use io::ErrorKind::{QuotaExceeded, StorageFull};
        match self {
            Self::NoRoom { .. } => true,
            Self::Export(ExportError::Write(error)) => {
                matches!(error.kind(), StorageFull | QuotaExceeded)
            }
            Self::Vacuum(error) => error.kind == rq_sqlite::LocalKind::DiskFull,
            Self::Node(_) | Self::OldRules | Self::Export(ExportError::Read(_)) => false,
        }
    }
}

/// Creates copies of the database in the scratch directory.
#[derive(Clone)]
pub(crate) struct DatabaseCopier {
    readers: Readers,
    wal: WalSize,
    space: Arc<DiskSpace>,
    wal_bytes_max: u64,
    environment: Environment,
    database: PathBuf,
    scratch: PathBuf,
    /// How many bytes of a copy may stay in the system's cache.
    cached: u64,
    /// Held while a copy is made.
    copy_lock: Arc<Mutex<()>>,
    next: Arc<AtomicU64>,
}

impl DatabaseCopier {
    pub(crate) fn new(
        engine: &Engine,
        space: &Arc<DiskSpace>,
        environment: &Environment,
        paths: &Paths,
        limits: &Limits,
    ) -> Self {
        Self {
            readers: engine.readers.clone(),
            wal: engine.wal.clone(),
            space: Arc::clone(space),
            wal_bytes_max: limits.wal_bytes_max,
            environment: environment.clone(),
            database: paths.database.clone(),
            scratch: paths.scratch.clone(),
            cached: limits.query_memory_max / CACHED_PART,
            copy_lock: Arc::default(),
            next: Arc::default(),
        }
    }

    /// Makes a copy on another thread. If the database is replaced meanwhile, it is a copy of the new one.
    pub(crate) async fn make_in_background(
        &self,
        form: CopyForm,
        health: &Health,
    ) -> Result<DatabaseCopy, CopyError> {
        for _ in 0..SWAP_ATTEMPTS {
            let copier = self.clone();
            let copy_result = tokio::task::spawn_blocking(move || copier.make(form));
            match copy_result.await.map_err(|_| Error::ShuttingDown)? {
                Err(CopyError::Export(ExportError::Read(PageReadError::Interrupted))) => {}
                copy_result => return copy_result,
            }
            if health.is_stopping() {
                return Err(Error::ShuttingDown.into());
            }
            tokio::time::sleep(SWAP_PAUSE).await;
        }
        Err(Error::NotReady.into())
    }

    /// Copies the database. Only one copy is made at a time.
    pub(crate) fn make(&self, form: CopyForm) -> Result<DatabaseCopy, CopyError> {
        let _alone = lock(&self.copy_lock);
        let size = fs::metadata(&self.database).map_or(0, |file| file.len());
        self.check_free_space(size, form)?;
        let mut copy = self.new_file();
        // A large copy goes to the disk from its first byte. Otherwise its cached beginning would be written in one burst.
        let cached = if size > self.cached { 0 } else { self.cached };
        let file = PacedFile::create(copy.path(), cached);
        let file = file.map_err(ExportError::Write)?;
        let mut file =
            PacedWriter::new(file, self.wal.clone(), self.wal_bytes_max / PACED_WAL_PART);
        let mut hashing_writer = HashingWriter::new(&mut file);
        let made_at_ms = self.environment.clock.now_ms();
        let export = self.begin_export(form)?;
        export.write_to(&mut hashing_writer)?;
        let applied = export.state().applied.unwrap_or_default();
        drop(export);
        let (mut bytes, mut sha256) = hashing_writer.finish();
        if form == CopyForm::Vacuumed {
            let vacuumed = self.new_file();
            self.readers.vacuum_copy(copy.path(), vacuumed.path())?;
            copy = vacuumed;
            let mut nowhere = io::sink();
            let mut hashing_writer = HashingWriter::new(&mut nowhere);
            copy.write_to(&mut hashing_writer).map_err(ExportError::Write)?;
            (bytes, sha256) = hashing_writer.finish();
        }
        Ok(DatabaseCopy { file: copy, applied, made_at_ms, bytes, sha256 })
    }

    /// Begins the read transaction that a copy is made from.
    fn begin_export(&self, form: CopyForm) -> Result<Export, CopyError> {
        let journal = if form == CopyForm::Wal { Journal::Wal } else { Journal::Rollback };
        let export = self.readers.begin_export(journal).map_err(ExportError::Read)?;
        let has_old_rules = export.state().rules == OLDEST_RULES;
        if has_old_rules && !self.readers.is_untouched().map_err(ExportError::Read)? {
            return Err(CopyError::OldRules);
        }
        Ok(export)
    }

    /// Checks that the disk has space for the copy. This is an estimate: the database may grow meanwhile, and its WAL
    /// is not counted.
    fn check_free_space(&self, bytes: u64, form: CopyForm) -> Result<(), CopyError> {
        let copies = if form == CopyForm::Vacuumed { 2 } else { 1 };
        let verdict = self.space.admit(Claim::OptionalCopy, bytes.saturating_mul(copies));
        verdict.map_err(|shortage| CopyError::NoRoom {
            needed: shortage.required(),
            free: shortage.free,
        })
    }

    /// The name of a new file in `scratch/`.
    pub(crate) fn new_file(&self) -> ScratchFile {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let file = Disposable(self.scratch.join(format!("copy-{number}.sqlite")));
        ScratchFile { file, checksum: None }
    }
}

impl DatabaseCopy {
    /// The path of the file.
    pub fn path(&self) -> &Path {
        self.file.path()
    }

    /// Returns the file without its metadata.
    pub fn into_file(self) -> ScratchFile {
        self.file
    }
}

/// A file in the data directory that is removed when this is dropped.
#[derive(Debug)]
pub struct ScratchFile {
    file: Disposable,
    /// The checksum of the content for a load, if the writer of the file has computed it.
    checksum: Option<u64>,
}

impl ScratchFile {
    /// The path of the file, which may not exist yet.
    pub fn path(&self) -> &Path {
        &self.file.0
    }

    /// Records the checksum of the complete file, so that a load need not read the file for it.
    #[must_use]
    pub fn with_checksum(self, checksum: RunningChecksum) -> Self {
        Self { checksum: Some(checksum.value()), ..self }
    }

    /// See [`Self::with_checksum`].
    pub(crate) fn checksum(&self) -> Option<u64> {
        self.checksum
    }

    /// Creates the file. It is flushed in small chunks, so that other writers do not wait long for the disk.
    ///
    /// # Errors
    /// The file cannot be created.
    pub fn create(&self) -> io::Result<PacedFile> {
        PacedFile::create(self.path(), 0)
    }

    fn write_to(&self, mut out: &mut dyn Write) -> io::Result<()> {
        io::copy(&mut io::BufReader::with_capacity(64 << 10, File::open(self.path())?), &mut out)
            .map(drop)
    }
}

/// A writer that counts and hashes the bytes passing through it.
struct HashingWriter<'a> {
    out: &'a mut dyn Write,
    digest: digest::Context,
    bytes: u64,
}

impl<'a> HashingWriter<'a> {
    fn new(out: &'a mut dyn Write) -> Self {
        Self { out, digest: digest::Context::new(&SHA256), bytes: 0 }
    }

    /// Returns the number of bytes and their checksum.
    fn finish(self) -> (u64, Sha256) {
        let sum = self.digest.finish().as_ref().try_into().expect("SHA-256 has 32 bytes");
        (self.bytes, sum)
    }
}

impl Write for HashingWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.out.write(bytes)?;
        self.digest.update(&bytes[..written]);
        self.bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
