//! Opens a local database or backup that a user has named. All three programs read such files through [`SourceFile`].
//!
//! The bytes of a SQLite file are its committed content only if no hot journal and no WAL is next to the file, and no
//! program writes during the read. Recovering the file would change it, so the user is given the command instead.

use std::{
    fs::{File, Metadata},
    io::{self, Read},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use rq_text::command_line;

/// The first bytes of a SQLite file.
pub const SQLITE_MAGIC: &[u8; 16] = b"SQLite format 3\0";

/// How much of a text [`is_sql_dump`] should get, if the text begins with comments.
pub const DUMP_PROBE_BYTES: usize = 256 << 10;

/// Whether a text begins like the SQL dumps of rq, rqlite and `sqlite3`, apart from comments.
pub fn is_sql_dump(head: &[u8]) -> bool {
    let rest = skip_comments(rq_text::without_mark(head)).strip_prefix(b"PRAGMA foreign_keys=OFF;");
    rest.is_some_and(|rest| skip_comments(rest).starts_with(b"BEGIN TRANSACTION;"))
}

/// Removes the white space and the SQL comments at the start of a text.
pub fn skip_comments(mut text: &[u8]) -> &[u8] {
    loop {
        let (comment, terminator): (_, &[u8]) = match text.trim_ascii_start() {
            [b'-', b'-', comment @ ..] => (comment, b"\n"),
            [b'/', b'*', comment @ ..] => (comment, b"*/"),
            rest => return rest,
        };
        let end = comment.windows(terminator.len()).position(|bytes| bytes == terminator);
        text = end.map_or(&[], |end| &comment[end + terminator.len()..]);
    }
}

/// The first bytes of a rollback journal whose transaction may have changed the database. A commit erases them.
const JOURNAL_MAGIC: [u8; 8] = [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7];

/// Why a source cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The file cannot be read.
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    /// The file alone is not the committed database. The message names the cause and a command.
    #[error("{0}")]
    Incomplete(String),
    /// Like [`Self::Incomplete`], but the only obstacle is a WAL.
    #[error("{0}")]
    HasWal(String),
}

/// A file or pipe, open for reading. A read fails if the file is a database that has changed since it was opened.
#[derive(Debug)]
pub struct SourceFile {
    file: File,
    metadata: Metadata,
    /// The path without symbolic links, if the file is a plain SQLite database.
    database: Option<PathBuf>,
}

impl SourceFile {
    /// Opens a source. Neither the file nor its neighbours are changed.
    ///
    /// # Errors
    /// See [`SourceError`].
    pub fn open(path: &Path) -> Result<Self, SourceError> {
        let mut source = Self::downloaded(File::open(path)?)?;
        if source.metadata.is_file() && starts_with(&source.file, SQLITE_MAGIC)? {
            // SQLite keeps the journal next to the target of a link. A deleted file under /dev/fd has no such path.
            source.database = path.canonicalize().ok();
            source.database.as_deref().map_or(Ok(()), check_journals)?;
        }
        Ok(source)
    }

    /// Wraps a private temporary file, which has no journal.
    ///
    /// # Errors
    /// The file's metadata cannot be read.
    pub fn downloaded(file: File) -> io::Result<Self> {
        Ok(Self { metadata: file.metadata()?, file, database: None })
    }

    /// The size of the source, unless it is a pipe.
    pub fn length(&self) -> Option<u64> {
        self.metadata.is_file().then_some(self.metadata.len())
    }

    /// The path at which SQLite can read the source in place, if there is one.
    pub fn database(&self) -> Option<&Path> {
        self.database.as_deref()
    }
}

impl Read for SourceFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        let version = |metadata: &Metadata| (metadata.len(), metadata.modified().ok());
        match &self.database {
            Some(path) if version(&self.file.metadata()?) != version(&self.metadata) => {
                Err(io::Error::other(format!(
                    "{} changed while it was read. {}",
                    path.display(),
                    copy_advice(path)
                )))
            }
            _ => Ok(count),
        }
    }
}

/// Tells the user how to get a consistent copy of a database.
pub fn copy_advice(database: &Path) -> String {
    let command = command_line(&["sqlite3", &database.to_string_lossy(), ".backup COPY"]);
    format!("Use a copy of the committed data: {command}")
}

fn starts_with<const N: usize>(file: &File, magic: &[u8; N]) -> io::Result<bool> {
    let mut head = [0; N];
    match file.read_exact_at(&mut head, 0) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(false),
        result => result.map(|()| head == *magic),
    }
}

fn check_journals(database: &Path) -> Result<(), SourceError> {
    let non_empty = |suffix: &str| {
        let mut path = database.as_os_str().to_owned();
        path.push(suffix);
        Some(PathBuf::from(path))
            .filter(|path| path.metadata().is_ok_and(|it| it.is_file() && it.len() > 0))
    };
    // Like SQLite, assume that an unreadable journal is hot.
    let is_hot = |path: &PathBuf| {
        File::open(path).and_then(|file| starts_with(&file, &JOURNAL_MAGIC)).unwrap_or(true)
    };
    let journal = non_empty("-journal").filter(is_hot);
    let error = if journal.is_some() { SourceError::Incomplete } else { SourceError::HasWal };
    let cause = if let Some(journal) = journal {
        format!(
            "has a hot journal, {}, so it may hold changes that were never committed",
            journal.display()
        )
    } else if let Some(wal) = non_empty("-wal") {
        format!("has a write-ahead log, {}, which may hold its latest commits", wal.display())
    } else {
        return Ok(());
    };
    Err(error(format!(
        "{} {cause}. {}\nIf that file is left over from another database, copy the database alone instead, with cp",
        database.display(),
        copy_advice(database)
    )))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn a_database_that_changes_during_the_read_is_rejected() {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(SQLITE_MAGIC).unwrap();
        let mut source = SourceFile::open(file.path()).unwrap();
        source.read_exact(&mut [0; 4]).unwrap();
        file.write_all(b"a commit").unwrap();
        let error = source.read_exact(&mut [0; 4]).unwrap_err().to_string();
        assert!(
            error.contains("changed while it was read") && error.contains(".backup"),
            "{error}"
        );
    }
}
