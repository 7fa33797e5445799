//! Reads the committed state of a database whose application has exited without a checkpoint.
//!
//! Opening the database would change its files, so SQLite recovers a temporary copy.

use std::{
    fs::File,
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use rq_backup::SourceFile;
use rq_terminal::{
    failure::{Exit, Failure},
    status_line::Phase,
};
use rustix::process::{FlockType, fcntl_getlk};

use super::{catalog, leftovers::ScratchDirectory};

/// The first bytes of a WAL, in both byte orders of its checksums.
const WAL_MAGIC: [u8; 3] = [0x37, 0x7f, 0x06];
/// The offset and the value of the header fields that mean WAL mode.
const WAL_MODE: (u64, [u8; 2]) = (18, [2, 2]);

/// Opens a checkpointed copy, which is in the returned directory. `refusal` describes the WAL, and the manual remedy.
///
/// # Errors
/// The database is in use, the WAL is evidently not its own, or the files cannot be copied.
pub(super) fn open(path: &Path, refusal: &str) -> Result<(SourceFile, ScratchDirectory), Failure> {
    let _phase = Phase::begin("applying the WAL to a copy of the file");
    recover(path).map_err(|error| {
        Failure::new(Exit::Refused, format!("cannot apply the write-ahead log: {error}\n{refusal}"))
    })
}

/// The path of the file from which standard input is redirected, if that file has a WAL or a journal beside it.
pub(super) fn redirected_database() -> Option<PathBuf> {
    #[cfg(target_os = "macos")]
    let path = PathBuf::from(rustix::fs::getpath(io::stdin()).ok()?.into_string().ok()?);
    #[cfg(not(target_os = "macos"))]
    let path = std::fs::read_link("/proc/self/fd/0").ok()?;

    let has_file = |suffix| with_suffix(&path, suffix).metadata().is_ok_and(|it| it.len() > 0);
    (path.is_file() && (has_file("-wal") || has_file("-journal"))).then_some(path)
}

fn recover(path: &Path) -> io::Result<(SourceFile, ScratchDirectory)> {
    let path = path.canonicalize()?;
    let (database, wal) = (File::open(&path)?, File::open(with_suffix(&path, "-wal"))?);
    // A backup is complete without a WAL.
    let is_backup = with_suffix(&path, catalog::SUFFIX).exists();
    if is_backup || !has_bytes(&database, WAL_MODE) || !has_bytes(&wal, (0, WAL_MAGIC)) {
        return Err(io::Error::other("the files do not appear to belong together"));
    }
    let idle_version = || {
        // In WAL mode, every connection that has read the database holds a shared lock on it.
        if fcntl_getlk(&database, &FlockType::WriteLock.into())?.is_some() {
            return Err(io::Error::other(
                "a process has the database open; stop that process first",
            ));
        }
        Ok([database.metadata()?, wal.metadata()?].map(|it| (it.len(), it.modified().ok())))
    };
    let version = idle_version()?;
    let uncopied = |error| {
        io::Error::other(format!(
            "cannot copy the files to the temporary directory (TMPDIR): {error}"
        ))
    };
    let directory = ScratchDirectory::create().map_err(uncopied)?;
    let copy = directory.path().join("database");
    for (mut file, suffix) in [(&database, ""), (&wal, "-wal")] {
        File::create(with_suffix(&copy, suffix))
            .and_then(|mut target| io::copy(&mut file, &mut target))
            .map_err(uncopied)?;
    }
    if idle_version()? != version {
        return Err(io::Error::other("the database changed while it was read"));
    }
    rq_sqlite::checkpoint_file(&copy)
        .and_then(|()| rq_sqlite::examine_file(&copy))
        .map_err(io::Error::other)?;
    Ok((SourceFile::open(&copy).map_err(io::Error::other)?, directory))
}

fn has_bytes<const N: usize>(file: &File, (offset, expected): (u64, [u8; N])) -> bool {
    let mut found = [0; N];
    file.read_exact_at(&mut found, offset).is_ok() && found == expected
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}
