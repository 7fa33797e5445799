//! Opens a file or stream to send to a cluster, detects its format and validates it.

use std::{
    fs::File,
    io::{self, Read, Seek as _},
    path::{Path, PathBuf},
};

use jiff::Timestamp;
use rq_api::status::friendly_bytes;
use rq_backup::{SCHEMA_PROBE_BYTES, SQLITE_MAGIC, SourceError, SourceFile, copy_advice};
use rq_blob::{
    codec::{self, Digest},
    encryption::{DecryptError, Identities, is_encrypted},
    timeout::{bounded, bounded_reader, while_responsive},
};
use rq_command::{Context, Location, cloud, files};
use rq_health::history::LogPosition;
use rq_mount_protocol::directory::APPLICATION_ID;
use rq_rows::script::Script;
use rq_terminal::{
    failure::{Exit, Failure},
    progress::{Progress, ProgressMode, WithProgress},
    terminal::StandardInput,
};

use crate::backup::{
    catalog::{self, BackupFile},
    inspector::{Kind, check_header, has_trailing_bytes},
    leftovers::ScratchDirectory,
    wal_copy,
};

/// The decrypted and decompressed input to send.
pub struct BackupInput {
    /// Its content.
    pub reader: Box<dyn Read + Send>,
    /// Its format.
    pub kind: Kind,
    /// Its length, if that is known.
    pub length: Option<u64>,
    /// Its name in messages.
    pub name: String,
    /// Whether it is a database without tables.
    pub is_empty: bool,
    /// Whether the source is a SQLite file that stores the directories of applications.
    pub stores_directories: bool,
    /// How much of a database the source describes.
    pub coverage: Coverage,
    /// Whether the source holds the tables that a restore has saved for its undo.
    pub is_extract: bool,
    /// When the backup was taken, if known.
    pub time: Option<Timestamp>,
    /// The path at which SQLite can read the database in place, if there is one.
    pub database: Option<PathBuf>,
    /// The position of the backup in its cluster's log, if known.
    pub position: Option<LogPosition>,
    /// The directory of the copy that is read instead, if the source has a WAL.
    pub recovered: Option<ScratchDirectory>,
}

/// How much of a database a source describes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// The source is a SQLite file, or a dump that is not known to be partial.
    Database,
    /// The source's manifest or first line says that only these tables were dumped.
    Tables(Vec<String>),
    /// The source is a script that may depend on the current data.
    Unknown,
}

impl Coverage {
    fn of(head: &[u8]) -> Self {
        if let Some(tables) = rq_sqlite::extracted_tables(head) {
            Self::Tables(tables)
        } else if head.starts_with(SQLITE_MAGIC) || rq_backup::is_sql_dump(head) {
            Self::Database
        } else {
            Self::Unknown
        }
    }

    /// Refines what the content suggests with the manifest of its backup.
    pub(crate) fn with_manifest_of(self, backup: Option<&BackupFile>) -> Self {
        match backup.map(|backup| &backup.manifest) {
            Some(Ok(manifest)) if !manifest.tables.is_empty() => {
                Self::Tables(manifest.tables.clone())
            }
            _ => self,
        }
    }
}

impl BackupInput {
    /// Opens a file, an object, or standard input for `-`, and detects its format.
    ///
    /// # Errors
    /// It cannot be read, or is a truncated SQLite file.
    #[crate::boxed(?Send)]
    pub async fn open(context: &Context, path: &Location) -> Result<Self, Failure> {
        let shown = context.progress();
        let downloaded = match cloud::bucket(path)? {
            Some(bucket) => {
                // A wrong path of a key must not show only after a long download.
                context.identities()?;
                Some(cloud::download(&bucket, shown).await?)
            }
            None => None,
        };
        let backup = compare(path, downloaded.as_ref(), shown).await?;
        backup.iter().for_each(BackupFile::warn_about_origin);
        let time = backup.as_ref().map(BackupFile::time);
        let position = backup.as_ref().and_then(BackupFile::position);
        let input = Self::examine(path, downloaded, || context.identities())?;
        if backup.is_some() && input.is_without_wal() {
            catalog::refuse_ignored_wal(path).await?;
        }
        Ok(Self {
            time,
            position,
            coverage: input.coverage.with_manifest_of(backup.as_ref()),
            ..input
        })
    }

    /// Detects and validates the format of a file. `downloaded` is the local copy if `location` is a URL.
    /// `identities` is called only if the file is encrypted.
    ///
    /// # Errors
    /// As [`BackupInput::open`].
    pub fn examine(
        location: &Location,
        downloaded: Option<File>,
        identities: impl FnOnce() -> Result<Identities, Failure>,
    ) -> Result<Self, Failure> {
        let name = location.input_name();
        let unreadable = |error: io::Error| files::unreadable(&name, &error);
        let (mut database, mut recovered) = (None, None);
        let redirected = if location.is_stream() { wal_copy::redirected_database() } else { None };
        let is_stream = location.is_stream() && redirected.is_none();
        let (reader, length): (Box<dyn Read + Send>, _) = if is_stream {
            (Box::new(StandardInput::open()), None)
        } else {
            // For a downloaded object, the path serves only as its name in errors.
            let path = location.local().or(redirected.as_deref()).unwrap_or(Path::new(&name));
            let file;
            let opened = while_responsive(path, |path| open_file(path, downloaded));
            (file, recovered) = opened.map_err(unreadable)??;
            database = file.database().map(Path::to_owned);
            let length = file.length();
            // A pipe is no store: its writer may take any time.
            let reader = if length.is_some() { bounded_reader(path, file) } else { Box::new(file) };
            (reader, length)
        };
        let (head, reader) = peek(reader).map_err(unreadable)?;
        let identities = if is_encrypted(&head) { identities()? } else { Identities::default() };

        let undecodable = |error: io::Error| match DecryptError::of_key(&error) {
            Some(error) => key_failure(&name, error),
            None if is_encrypted(&head) => {
                Failure::new(Exit::Invalid, format!("{name} is damaged: {error}"))
            }
            None => Failure::new(Exit::Invalid, format!("{name} cannot be decompressed: {error}")),
        };
        let (reader, is_decoded) = codec::decode(reader, &identities).map_err(undecodable)?;
        let ((head, reader), length) =
            (peek(reader).map_err(undecodable)?, length.filter(|_| !is_decoded));
        let kind = if head.starts_with(SQLITE_MAGIC) { Kind::Sqlite } else { Kind::Sql };
        let (head, reader, length) = match kind {
            Kind::Sqlite => (head, reader, length),
            Kind::Sql => {
                let (_, reader) = codec::peek(reader, Script::HEAD_BYTES).map_err(unreadable)?;
                let script = Script::open(reader).map_err(|_| unknown_format(&name))?;
                let length = length.filter(|_| !script.is_converted());
                let invalid = |error| Failure::new(Exit::Invalid, format!("{name}: {error}"));
                let (head, reader) = peek_script(Box::new(script)).map_err(invalid)?;
                (head, reader, length)
            }
        };
        if head.len() < SCHEMA_PROBE_BYTES && head.trim_ascii().is_empty() {
            return Err(Failure::new(Exit::Invalid, format!("{name} is empty")));
        }
        // Servers decompress more formats, and could load as a database what the user confirmed as a SQL script.
        if kind == Kind::Sql && !is_text(&head[..head.len().min(SCHEMA_PROBE_BYTES)]) {
            return Err(unknown_format(&name));
        }
        if kind == Kind::Sqlite {
            check_length(&name, &head, length, database.as_deref())?;
        }
        Ok(Self {
            reader,
            kind,
            length,
            name,
            is_empty: catalog::is_empty_database(&head),
            stores_directories: stores_directories(&head),
            coverage: Coverage::of(&head),
            is_extract: rq_sqlite::extracted_tables(&head).is_some(),
            time: None,
            database,
            position: None,
            recovered,
        })
    }

    /// Whether the input is a SQLite file to which no WAL was applied.
    pub(super) fn is_without_wal(&self) -> bool {
        self.kind == Kind::Sqlite && self.recovered.is_none()
    }

    /// Its name, time, age and size, for a confirmation prompt.
    pub fn described(&self) -> String {
        // A file copied while a program was writing to it can be empty.
        let empty = if self.is_empty { ", WHICH HAS NO TABLES" } else { "" };
        let wal = if self.recovered.is_some() { ", with the commits in its WAL" } else { "" };
        format!("{}{wal}{empty}", describe_source(&self.name, self.time, self.length))
    }
}

/// Checks the header of a SQLite file against its length. `database` is its local path, if it has one.
fn check_length(
    name: &str,
    head: &[u8],
    length: Option<u64>,
    database: Option<&Path>,
) -> Result<(), Failure> {
    check_header(head, length).map_err(|reason| {
        // Some applications preallocate space after the last page. A truncated file gets no advice, because a copy would
        // fill its last page with zeros and hide the damage.
        let is_padded = length.is_some_and(|length| has_trailing_bytes(head, length));
        let intact = database.filter(|path| is_padded && rq_sqlite::list_definitions(path).is_ok());
        let advice = intact.map(|path| format!(". {}", copy_advice(path))).unwrap_or_default();
        Failure::new(Exit::Invalid, format!("{name} is damaged: {reason}{advice}"))
    })
}

/// Describes a backup or a restore point by its name, time, age and size.
pub(crate) fn describe_source(name: &str, time: Option<Timestamp>, length: Option<u64>) -> String {
    let time = time.map_or_else(String::new, |time| {
        let age = catalog::age(time, catalog::now());
        format!(" from {}, {age} old", catalog::whole_seconds(time))
    });
    let size = length.map_or_else(String::new, |length| format!(" ({})", friendly_bytes(length)));
    format!("{name}{time}{size}")
}

/// Opens a source, or a recovered copy in the returned directory.
fn open_file(
    path: &Path,
    downloaded: Option<File>,
) -> Result<(SourceFile, Option<ScratchDirectory>), Failure> {
    match downloaded
        .map_or_else(|| SourceFile::open(path), |file| Ok(SourceFile::downloaded(file)?))
    {
        Ok(file) => Ok((file, None)),
        Err(SourceError::Unreadable(error)) => Err(files::unreadable(path.display(), &error)),
        Err(SourceError::Incomplete(message)) => Err(Failure::new(Exit::Refused, message)),
        Err(SourceError::HasWal(message)) => {
            wal_copy::open(path, &message).map(|(file, directory)| (file, Some(directory)))
        }
    }
}

/// Reports a missing or wrong key. Its exit code is never that of damage.
pub(crate) fn key_failure(name: &impl std::fmt::Display, error: &DecryptError) -> Failure {
    let is_unsupported = matches!(error, DecryptError::Unsupported(_));
    Failure::new(
        if is_unsupported { Exit::Usage } else { Exit::Unauthorized },
        format!("{name}: {error}"),
    )
}

/// Checks a backup against its manifest, if it has one, and returns its metadata.
async fn compare(
    location: &Location,
    downloaded: Option<&File>,
    shown: ProgressMode,
) -> Result<Option<BackupFile>, Failure> {
    // A missing or special file is dealt with later, when it is read.
    let Ok(copy) = BackupFile::find(location).await else { return Ok(None) };
    let damaged = |reason: &str| Failure::new(Exit::Invalid, format!("{} is {reason}", copy.path));
    let manifest = match &copy.manifest {
        Ok(manifest) => manifest,
        Err(doubt) if doubt.is_damaged() => return Err(damaged(&doubt.reason)),
        Err(_) => return Ok(Some(copy)),
    };
    let unreadable =
        |error: io::Error| Failure::new(Exit::Failed, format!("{}: {error}", copy.path));
    let name = location.to_string();
    let path = location.local().unwrap_or(Path::new(&name));
    let open = || bounded(path, |path| File::open(path));
    let file = downloaded.map_or_else(open, File::try_clone).map_err(unreadable)?;
    let progress = Progress::begin("reading", Some(copy.bytes), shown);
    let reader = WithProgress { inner: bounded_reader(path, file), progress };
    let checksum = Digest::of(reader).map_err(unreadable)?;
    if let Some(mut file) = downloaded {
        file.rewind().map_err(unreadable)?;
    }
    if checksum.sha256 == manifest.sha256 {
        return Ok(Some(copy));
    }
    Err(copy.with_advice(damaged("damaged: its SHA-256 does not match its manifest")).await)
}

/// Whether `head` is the header of a database of directories.
fn stores_directories(head: &[u8]) -> bool {
    head.starts_with(SQLITE_MAGIC) && head.get(68..72) == Some(&APPLICATION_ID.to_be_bytes())
}

/// Whether `head` is valid UTF-8 text, allowing a truncated last character.
fn is_text(head: &[u8]) -> bool {
    let is_broken = std::str::from_utf8(head).is_err_and(|error| error.error_len().is_some());
    !is_broken && !head.contains(&0)
}

/// Returns the first bytes, and a reader that still yields the whole stream.
fn peek(reader: Box<dyn Read + Send>) -> io::Result<(Vec<u8>, Box<dyn Read + Send>)> {
    codec::peek(reader, SCHEMA_PROBE_BYTES)
}

/// Like [`peek`], but reads further if comments may hide the first statements.
fn peek_script(reader: Box<dyn Read + Send>) -> io::Result<(Vec<u8>, Box<dyn Read + Send>)> {
    let (head, reader) = peek(reader)?;
    let has_comment = head.windows(2).any(|pair| matches!(pair, b"--" | b"/*"));
    if has_comment || head.first().is_some_and(u8::is_ascii_whitespace) {
        return codec::peek(reader, rq_backup::DUMP_PROBE_BYTES);
    }
    Ok((head, reader))
}

fn unknown_format(name: &str) -> Failure {
    let message = format!(
        "{name} is neither a SQLite file nor a SQL script in UTF-8, or in UTF-16 with a byte-order mark, \
         uncompressed or compressed with gzip or zstd"
    );
    Failure::new(Exit::Invalid, message)
}
