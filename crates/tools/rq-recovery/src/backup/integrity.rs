//! Turns a backup into a local SQLite file for inspection, whatever its location and compression.

use std::{
    env,
    ffi::OsString,
    fs,
    io::{self, Read, Write as _},
    path::{Path, PathBuf},
    sync::mpsc,
    thread,
};

use rq_blob::{
    encryption::Identities,
    timeout::{bounded, bounded_reader, while_responsive},
};
use rq_command::{Context, cloud};
use rq_sql::sqlite_messages::{is_lack_of_resources, needs_extension};
use rq_sqlite::{AdoptError, ScriptError};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption,
    progress::{Progress, ProgressMode, WithProgress},
};

use crate::backup::{
    catalog::{self, BackupFile},
    input::{BackupInput, Coverage},
    inspector::{Digest, Kind},
    leftovers::ScratchDirectory,
};

/// A database is written in chunks of this size.
const CHUNK_BYTES: u32 = 1 << 20;

/// A backup that passed verification.
pub(crate) struct VerifiedBackup {
    /// The path of the uncompressed database.
    pub(crate) database: PathBuf,
    /// Its format after decompression.
    pub(crate) kind: Kind,
    /// How much of a database the backup describes.
    pub(crate) coverage: Coverage,
    /// The size and SHA-256 of the stored file.
    pub(crate) checksum: Digest,
    /// Holds the downloaded, decompressed or generated files; deleted on drop.
    _scratch: ScratchDirectory,
}

/// Reads a backup, compares it with its manifest, and runs SQLite's integrity check.
///
/// # Errors
/// It is damaged, or cannot be read.
pub(crate) async fn examine(
    context: &Context,
    copy: &BackupFile,
) -> Result<VerifiedBackup, Failure> {
    let (identities, shown) = (context.identities()?, context.progress());
    if let Err(doubt) = &copy.manifest
        && doubt.is_damaged()
    {
        return Err(Failure::new(Exit::Invalid, format!("{} is {}", copy.path, doubt.reason)));
    }
    copy.warn_about_origin();
    let scratch = scratch()?;
    let (folder, of) = (scratch.path().to_owned(), copy.clone());
    let work = async {
        let stored = match cloud::bucket(&copy.path)? {
            None => OsString::from(copy.path.clone()).into(),
            Some(bucket) => {
                let stored = folder.join("stored");
                let file = fs::File::create(&stored).map_err(|error| scratch_error(&error))?;
                let progress = Progress::begin("fetching", Some(of.bytes), shown);
                let mut file = WithProgress { inner: file, progress };
                let fetched = bucket.download(&mut file).await;
                fetched.map_err(|error| cloud::failure(&bucket, &error))?;
                stored
            }
        };
        // SQLite cannot be interrupted from here. Unfinished work ends when the process exits.
        let checking = tokio::task::spawn_blocking(move || {
            verify_stored(&of, &stored, &folder, &identities, shown)
        });
        checking.await.unwrap_or_else(|panic| Err(Failure::new(Exit::Failed, panic.to_string())))
    };
    match work.await {
        Ok((database, input, checksum)) => {
            if input.is_without_wal() {
                catalog::refuse_ignored_wal(&copy.path).await?;
            }
            let BackupInput { kind, coverage, .. } = input;
            let coverage = coverage.with_manifest_of(Some(copy));
            Ok(VerifiedBackup { database, kind, coverage, checksum, _scratch: scratch })
        }
        Err(failure) => Err(copy.with_advice(failure).await),
    }
}

/// Creates a temporary directory. Signals then no longer terminate the process before its removal.
pub fn scratch() -> Result<ScratchDirectory, Failure> {
    interruption::require_cleanup();
    ScratchDirectory::create().map_err(|error| {
        Failure::new(Exit::Failed, format!("temporary directory (TMPDIR): {error}"))
    })
}

/// Runs SQLite's integrity check on a local database.
///
/// # Errors
/// It is damaged, or cannot be read.
#[crate::boxed(?Send)]
pub async fn check_integrity(database: &Path, shown: ProgressMode) -> Result<(), Failure> {
    let _progress = Progress::begin("checking", None, shown);
    let path = database.to_owned();
    let checking = tokio::task::spawn_blocking(move || check("the backup", &path)).await;
    checking.map_err(|panic| Failure::new(Exit::Failed, panic.to_string()))?
}

/// Checks a database, and warns about the parts that could not be verified.
fn check(name: &str, database: &Path) -> Result<(), Failure> {
    let examined = while_responsive(database, rq_sqlite::examine_file)
        .map_err(|error| Failure::new(Exit::Failed, format!("{name}: {error}")))?;
    let report = examined.map_err(|error| integrity_error(name, &error))?;
    for warning in report.warnings() {
        rq_terminal::terminal::warn(&format!("{name}: {warning}"));
    }
    Ok(())
}

/// Runs an uncompressed SQL dump on a temporary database.
///
/// # Errors
/// [`Exit::Invalid`] if a statement fails; another exit code if the dump could not be checked.
pub(crate) async fn run_dump(dump: &Path, shown: ProgressMode) -> Result<(), Failure> {
    let _progress = Progress::begin("checking", None, shown);
    let (directory, dump) = (scratch()?, dump.to_owned());
    let running = tokio::task::spawn_blocking(move || {
        let database = directory.path().join("database");
        fs::File::create(&database).map_err(|error| scratch_error(&error))?;
        let file = bounded(&dump, |dump| fs::File::open(dump));
        let mut dump = bounded_reader(&dump, file.map_err(|error| scratch_error(&error))?);
        rq_sqlite::run_script(&database, false, &mut dump).map_err(|error| dump_error(&error))
    });
    running.await.unwrap_or_else(|panic| Err(Failure::new(Exit::Failed, panic.to_string())))
}

/// Distinguishes an invalid dump from one that this machine cannot check.
fn dump_error(error: &ScriptError) -> Failure {
    let exit = match error {
        ScriptError::Open(_) | ScriptError::Read(_) | ScriptError::DiskFull(_) => Exit::Failed,
        ScriptError::Statement { message, .. } if needs_extension(message) => Exit::Failed,
        ScriptError::Statement { .. } | ScriptError::Unfinished | ScriptError::RolledBack => {
            Exit::Invalid
        }
    };
    Failure::new(exit, error.to_string())
}

fn verify_stored(
    copy: &BackupFile,
    stored: &Path,
    folder: &Path,
    identities: &Identities,
    shown: ProgressMode,
) -> Result<(PathBuf, BackupInput, Digest), Failure> {
    let name = &copy.path.to_string();
    let damaged =
        |reason: &str| Failure::new(Exit::Invalid, format!("{name} is damaged: {reason}"));
    let unreadable = |error: io::Error| Failure::new(Exit::Failed, format!("{name}: {error}"));
    let open = || bounded(stored, |stored| fs::File::open(stored)).map_err(unreadable);
    let progress = Progress::begin("reading", Some(copy.bytes), shown);
    let reader = WithProgress { inner: bounded_reader(stored, open()?), progress };
    let checksum = Digest::of(reader).map_err(unreadable)?;
    if let Ok(manifest) = &copy.manifest
        && manifest.sha256 != checksum.sha256
    {
        return Err(damaged("its SHA-256 does not match its manifest"));
    }
    let downloaded = copy.path.local().is_none().then(open).transpose()?;
    let mut source = BackupInput::examine(&copy.path, downloaded, || Ok(identities.clone()))?;
    if source.kind == Kind::Sqlite && source.length.is_some() && source.recovered.is_none() {
        check(name, stored)?;
        return Ok((stored.to_owned(), source, checksum));
    }
    let database = folder.join("database");
    write_database(name, source.kind, &mut source.reader, &database)?;
    check(name, &database)?;
    Ok((database, source, checksum))
}

/// Writes the database that the decoded content of the backup `name` holds, into a new or empty file.
///
/// # Errors
/// [`Exit::Invalid`] if the backup is damaged; another exit code if the file cannot be written.
pub(crate) fn write_database(
    name: &str,
    kind: Kind,
    content: &mut (impl Read + Send),
    database: &Path,
) -> Result<(), Failure> {
    let damaged =
        |reason: &str| Failure::new(Exit::Invalid, format!("{name} is damaged: {reason}"));
    let unwritable =
        |error: io::Error| match database.parent().filter(|it| !it.starts_with(env::temp_dir())) {
            Some(directory) => Failure::new(
                Exit::Failed,
                format!("cannot write in {}: {error}", directory.display()),
            ),
            None => scratch_error(&error),
        };
    let mut file = fs::File::create(database).map_err(unwritable)?;
    if kind == Kind::Sql {
        return rq_sqlite::run_script(database, false, content).map_err(|error| match error {
            error if error.is_disk_full() => unwritable(io::ErrorKind::StorageFull.into()),
            ScriptError::Open(error) => Failure::new(Exit::Failed, error.to_string()),
            ScriptError::Statement { message, .. } if needs_extension(&message) => {
                let advice = "A node with that extension can restore it into an empty database. To verify backups without it, use --format=sqlite";
                Failure::new(Exit::Failed, format!("{name} cannot be checked without a SQLite extension: {message}. {advice}"))
            }
            error => lack_of_resources(name, &error.to_string()).unwrap_or_else(|| damaged(&error.to_string())),
        });
    }
    // Decrypt and decompress on a second thread, while this one writes.
    thread::scope(|scope| {
        let (sender, chunks) = mpsc::sync_channel(2);
        scope.spawn(move || {
            loop {
                let mut chunk = Vec::with_capacity(CHUNK_BYTES as usize);
                let read = content.take(CHUNK_BYTES.into()).read_to_end(&mut chunk);
                let is_last = !matches!(read, Ok(1..));
                if sender.send(read.map(|_| chunk)).is_err() || is_last {
                    break;
                }
            }
        });
        chunks.into_iter().try_for_each(|chunk| {
            let chunk = chunk.map_err(|error| {
                damaged(&format!("it cannot be read, decrypted or decompressed: {error}"))
            })?;
            file.write_all(&chunk).map_err(unwritable)
        })
    })
}

/// Recognizes the messages of SQLite that are about this machine, and not about the backup `name`.
pub(crate) fn lack_of_resources(name: &str, message: &str) -> Option<Failure> {
    // The excerpt of a failed statement may contain any text.
    let cause = message.split(", in: ").next()?;
    let advice = "check the free memory, and the free space in TMPDIR";
    is_lack_of_resources(cause).then(|| {
        Failure::new(Exit::Failed, format!("{name} could not be checked: {cause}; {advice}"))
    })
}

fn integrity_error(name: &str, error: &AdoptError) -> Failure {
    if let Some(failure) = lack_of_resources(name, &error.to_string()) {
        return failure;
    }
    let exit = if matches!(error, AdoptError::Io(_)) { Exit::Failed } else { Exit::Invalid };
    // SQLite lists every page of a lost tree, which would hide the advice that follows.
    let text = error.to_string();
    let mut lines = Vec::from_iter(text.lines().take(PROBLEM_LINES_MAX + 1));
    if let Some(further) = lines.get_mut(PROBLEM_LINES_MAX) {
        *further = "and further problems";
    }
    Failure::new(exit, format!("{name}: {}", lines.join("\n")))
}

/// The most lines of an integrity check that an error shows.
const PROBLEM_LINES_MAX: usize = 8;

/// Reports that a temporary directory cannot be used.
pub fn scratch_error(error: &io::Error) -> Failure {
    let message = format!("temporary directory: {error}; set TMPDIR to another directory");
    Failure::new(Exit::Failed, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_temporary_directory_does_not_make_a_dump_invalid() {
        assert_eq!(dump_error(&ScriptError::DiskFull(3)).exit, Exit::Failed);
        assert_eq!(dump_error(&ScriptError::Unfinished).exit, Exit::Invalid);
    }
}
