//! The layout of the cache directory.
//!
//! ```text
//! rq-mount.lock          locked while a mount uses the directory
//! rq-copy/db.sqlite      the copy, with its -wal
//! rq-copy/cluster        the ID of the cluster that the copy belongs to
//! rq-copy/position       term, index, and the checksum of all pages at that entry
//! rq-copy/last-change    term and index of the last write, and the times of the operator's last decision and the last term
//! rq-local-NAME/         the local files of a replicated directory
//! rq-seen-NAME           the newest state of that directory that this host has seen
//! rq-set-aside-N/        a former copy that may have writes which the cluster lacks
//! ```

use std::{
    fs::{self, DirBuilder, File, TryLockError},
    io::{self, Write as _},
    os::unix::fs::{DirBuilderExt as _, FileExt as _},
    path::{Path, PathBuf},
};

use rq_mount_protocol::{KnownWrites, Leases, Position};
use rustix::fs::{Access, AtFlags, CWD, StatVfsMountFlags, accessat, statvfs};

use crate::{Error, ErrorKind};

const LOCK_FILE: &str = "rq-mount.lock";
/// A disk with less free space counts as full.
const FREE_BYTES_MIN: u64 = 1 << 20;

/// The file `last-change`. Unlike the stored position, it is written before each commit is acknowledged.
pub(crate) struct ChangeRecord {
    file: File,
    position: Position,
    decision_ms: i64,
    term_start_ms: i64,
}

impl ChangeRecord {
    pub(crate) fn record_change(&mut self, position: Position) {
        self.position = position;
        let Self { position: Position { term, index }, decision_ms, term_start_ms, .. } = *self;
        let text = format!("{term:20} {index:20} {decision_ms:20} {term_start_ms:20}\n");
        drop(self.file.write_all_at(text.as_bytes(), 0));
    }

    pub(crate) fn record_times(&mut self, decision_ms: i64, term_start_ms: i64) {
        if decision_ms > self.decision_ms || term_start_ms > self.term_start_ms {
            self.decision_ms = self.decision_ms.max(decision_ms);
            self.term_start_ms = self.term_start_ms.max(term_start_ms);
            self.record_change(self.position);
        }
    }
}

/// A cache directory.
#[derive(Clone, Debug)]
pub(crate) struct Cache(pub(crate) PathBuf);

impl Cache {
    /// Creates the directory, and locks it until the file is dropped.
    pub(crate) fn lock(&self) -> Result<File, Error> {
        let file = create_private(&self.0).and_then(|()| open(&self.0.join(LOCK_FILE)));
        self.try_lock(file.map_err(|error| self.unusable(&error))?)
    }

    /// Checks that [`Self::lock`] would succeed, without creating anything.
    pub(crate) fn check(&self) -> Result<(), Error> {
        match File::options().write(true).open(self.0.join(LOCK_FILE)) {
            Ok(file) => self.try_lock(file).map(drop),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                check_writable(&self.0).map_err(|error| self.unusable(&error))
            }
            Err(error) => Err(self.unusable(&error)),
        }
    }

    fn unusable(&self, error: &io::Error) -> Error {
        Error::file("use the cache", &self.0, format!("{error}; choose another with --cache-dir"))
    }

    fn try_lock(&self, file: File) -> Result<File, Error> {
        match file.try_lock() {
            Ok(()) => Ok(file),
            Err(TryLockError::Error(error)) => Err(self.unusable(&error)),
            Err(TryLockError::WouldBlock) => Err(Error::new(
                ErrorKind::InUse,
                format!(
                    "another mount uses the cache {}; stop it, or choose another with --cache-dir",
                    self.0.display()
                ),
            )),
        }
    }

    pub(crate) fn copy(&self) -> PathBuf {
        self.0.join("rq-copy")
    }

    /// The path of the database, or of the companion with this suffix.
    pub(crate) fn database(&self, suffix: &str) -> PathBuf {
        self.copy().join(format!("db.sqlite{suffix}"))
    }

    /// Opens or creates the database, or the companion with this suffix.
    pub(crate) fn open(&self, suffix: &str) -> io::Result<File> {
        open(&self.database(suffix))
    }

    /// Makes the copy belong to a cluster. A copy of another cluster, or one that is ahead of the cluster, may hold
    /// the only record of acknowledged writes: it is moved, and its new path is returned.
    pub(crate) fn claim(&self, leases: &Leases) -> io::Result<Option<PathBuf>> {
        let cluster = &leases.cluster;
        let label = self.copy().join("cluster");
        let is_behind =
            self.position().is_none_or(|(position, _)| position.index <= leases.commit_index);
        if is_behind
            && !leases.lacks_known_writes
            && fs::read_to_string(&label).is_ok_and(|id| id.trim() == cluster)
        {
            return Ok(None);
        }
        let mut names = (1..u32::MAX).map(|number| self.0.join(format!("rq-set-aside-{number}")));
        let aside = names.find(|path| !path.exists()).filter(|_| self.database("").exists());
        if let Some(aside) = &aside {
            fs::rename(self.copy(), aside)?;
        }
        create_private(&self.copy())?;
        let mut file = File::create(label)?;
        writeln!(file, "{cluster}")?;
        file.sync_all()?;
        Ok(aside.map(|directory| directory.join("db.sqlite")))
    }

    /// The stored position, and the checksum that the copy had there.
    pub(crate) fn position(&self) -> Option<(Position, u64)> {
        self.read_numbers("position").map(|(position, [checksum])| (position, checksum))
    }

    /// The newest writes of the copy, if there is one. A cache of 0.3.0 has only a position.
    pub(crate) fn known_writes(&self) -> Option<KnownWrites> {
        let (position, [decision_ms, term_start_ms]) =
            self.read_numbers("last-change").or_else(|| Some((self.position()?.0, [0; 2])))?;
        Some(KnownWrites {
            cluster: fs::read_to_string(self.copy().join("cluster")).ok()?.trim().to_owned(),
            position,
            decision_ms: decision_ms.try_into().ok()?,
            term_start_ms: term_start_ms.try_into().ok()?,
            are_missing: false,
            path: self.database("").display().to_string(),
        })
    }

    pub(crate) fn change_record(&self) -> io::Result<ChangeRecord> {
        let KnownWrites { position, decision_ms, term_start_ms, .. } =
            self.known_writes().unwrap_or_default();
        Ok(ChangeRecord {
            file: open(&self.copy().join("last-change"))?,
            position,
            decision_ms,
            term_start_ms,
        })
    }

    /// Why the cache's disk cannot take writes, if that is so.
    pub(crate) fn fault(&self) -> Option<String> {
        let disk = statvfs(&self.0).ok()?;
        let blocks =
            if rustix::process::geteuid().is_root() { disk.f_bfree } else { disk.f_bavail };
        let state = if disk.f_flag.contains(StatVfsMountFlags::RDONLY) {
            "read-only; repair that disk"
        } else if disk.f_blocks > 0 && blocks.saturating_mul(disk.f_frsize) < FREE_BYTES_MIN {
            "full; free space there"
        } else {
            return None;
        };
        Some(format!("the disk of the cache {} is {state}", self.0.display()))
    }

    fn read_numbers<const N: usize>(&self, name: &str) -> Option<(Position, [u64; N])> {
        let text = fs::read_to_string(self.copy().join(name)).ok()?;
        let mut numbers = text.split_whitespace().map_while(|word| word.parse().ok());
        let position = Position { term: numbers.next()?, index: numbers.next()? };
        Some((position, numbers.take(N).collect::<Vec<_>>().try_into().ok()?))
    }

    /// Stores the position. If that fails, the next start compares the pages instead.
    pub(crate) fn store_position(&self, Position { term, index }: Position, checksum: u64) {
        let text = format!("{term:20} {index:20} {checksum:20}\n");
        drop(
            open(&self.copy().join("position")).and_then(|it| it.write_all_at(text.as_bytes(), 0)),
        );
    }
}

/// Checks that this process may write to the directory, or create it. The path is absolute.
pub(crate) fn check_writable(directory: &Path) -> io::Result<()> {
    let existing = directory.ancestors().find(|path| path.exists()).unwrap_or(directory);
    Ok(accessat(CWD, existing, Access::WRITE_OK | Access::EXEC_OK, AtFlags::EACCESS)?)
}

fn create_private(directory: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)
}

pub(crate) fn open(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).create(true).truncate(false).open(path)
}
