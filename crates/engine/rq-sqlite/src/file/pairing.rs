//! Checks that a database file and the WAL next to it belong together.
//!
//! SQLite does not check this: it replays a WAL into whatever file has the name, which would mix two databases into a
//! corrupt one. So before SQLite opens them, we compare the marks (`header`) in their copies of page 1. Each entry
//! writes a mark, and the WAL restarts only when all of it is in the file. So the file is never older than the entry
//! before the first in the WAL, and never newer than the last.
//!
//! The same comparison finds a damaged WAL, which SQLite reads only up to the damage. A checkpoint syncs the WAL, and
//! then copies the state of one commit, beginning with page 1 (`WHOLE_CHECKPOINTS` in `build/patches.rs`). So no crash
//! can leave a file that is newer than its WAL. Damage after the commit that the file has is harmless: those entries
//! are applied again from the log.

mod lost_header;

use std::{
    ffi::OsString,
    fs::File,
    io::{self, BufReader, Read},
    path::Path,
};

use crate::{
    error::{OpenError, io_error},
    file::header::Mark,
};

/// The marks in the copies of page 1 in a WAL's committed transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Marks {
    /// No transaction is complete: SQLite reads nothing from the WAL.
    None,
    /// At least one mark is cleared, as after VACUUM, or all are, as under rules 1. Such a WAL cannot be checked.
    Unknown,
    /// All marks have the same file ID.
    Range { first: Mark, last: Mark },
}

impl Marks {
    fn and(self, next: Mark) -> Self {
        match self {
            _ if next.is_cleared() => Self::Unknown,
            Self::None => Self::Range { first: next, last: next },
            Self::Unknown => Self::Unknown,
            Self::Range { first, .. } => Self::Range { first, last: next },
        }
    }
}

/// The header of a database file.
pub(crate) type Header = [u8; 100];

/// Offset in the header of the schema cookie, which VACUUM increments.
pub(crate) const SCHEMA_COOKIE: usize = 40;
/// Offset in the header of the file change counter.
pub(crate) const CHANGE_COUNTER: usize = 24;

/// The content of a WAL's committed transactions.
struct Wal {
    marks: Marks,
    /// The database header in the WAL's newest copy of page 1.
    header: Option<Header>,
    /// Whether a transaction has not advanced the mark, as those of other programs do not.
    has_other_commits: bool,
    /// The newest mark that is not cleared.
    last_mark: Option<Mark>,
    /// If no transaction is readable, the marks in the frames after the first invalid one.
    unreadable_marks: Option<(Mark, Mark)>,
    /// Whether SQLite ignores the whole WAL, because its header is invalid.
    has_invalid_header: bool,
}

impl Wal {
    /// Whether the database file with this mark has pages from frames that SQLite can no longer read.
    fn ends_before(&self, file: Mark) -> bool {
        match (self.last_mark, self.unreadable_marks) {
            (Some(last), _) => last.file == file.file && last.index < file.index,
            // SQLite would use the file alone, but the process may have been killed during the checkpoint.
            (None, Some((first, last))) => {
                first.file == file.file && (first.index..=last.index).contains(&file.index)
            }
            (None, None) => false,
        }
    }
}

/// How a database file relates to the WAL next to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pairing {
    /// The WAL is as the node has left it.
    Untouched,
    /// SQLite may open the file, but another program may have written to it. Such a program adds
    /// commits to the WAL, and removes the WAL when it closes the database.
    Matching,
    /// The two belong to different databases.
    Mixed,
    /// The WAL lacks frames that were already copied into the file.
    DamagedWal,
    /// The file does not begin like a database.
    NotADatabase,
}

/// Compares the file at `path` with the WAL next to it.
///
/// # Errors
/// The database or its WAL cannot be read.
fn examine(path: &Path) -> io::Result<Pairing> {
    let Some(wal) = open_wal(path)? else { return Ok(Pairing::Matching) };
    if wal.has_invalid_header && lost_header::has_partial_commit(path)? {
        return Ok(Pairing::DamagedWal);
    }
    let matching = if wal.has_other_commits { Pairing::Matching } else { Pairing::Untouched };
    if wal.last_mark.is_none() && wal.unreadable_marks.is_none() {
        return Ok(matching);
    }
    let mut header = [0; 100];
    if !fill(&mut File::open(path)?, &mut header)? {
        // SQLite removes the WAL of an empty file.
        return Ok(Pairing::Matching);
    }
    let main = Mark::from_page(&header);
    if wal.ends_before(main) {
        return Ok(Pairing::DamagedWal);
    }

    let Marks::Range { first, last } = wal.marks else { return Ok(matching) };
    let pages = number_at(&header, 28);
    let belongs = if main.is_cleared() {
        // A newly created file, before the first entry.
        first.index <= 1 && pages <= 1
    } else {
        main.file == first.file
            && (first.index.saturating_sub(1)..=last.index).contains(&main.index)
    };
    Ok(if belongs {
        matching
    } else if header.starts_with(b"SQLite format 3\0") {
        Pairing::Mixed
    } else {
        Pairing::NotADatabase
    })
}

/// Refuses a file that SQLite may not open together with its WAL. Otherwise returns [`examine`]'s result.
///
/// # Errors
/// The two do not belong together, or cannot be read.
pub(crate) fn require_match(path: &Path) -> Result<Pairing, OpenError> {
    let pairing = examine(path)
        .map_err(|error| io_error(path, "reading the database and its WAL", &error))?;
    let path = path.to_owned();
    match pairing {
        Pairing::Untouched | Pairing::Matching => Ok(pairing),
        Pairing::Mixed => Err(OpenError::Mixed { path }),
        Pairing::DamagedWal => Err(OpenError::DamagedWal { path }),
        Pairing::NotADatabase => {
            Err(OpenError::NotADatabase { path, message: "its first page is damaged".to_owned() })
        }
    }
}

/// The header of the database at `path` as SQLite would read it, its WAL included; `None` if the file is empty or missing.
///
/// # Errors
/// A file cannot be read.
pub(crate) fn newest_header(path: &Path) -> io::Result<Option<Header>> {
    let mut header = [0; 100];
    match File::open(path) {
        Ok(file) if fill(&mut &file, &mut header)? => {}
        Ok(_) => return Ok(None),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    }
    Ok(Some(open_wal(path)?.and_then(|wal| wal.header).unwrap_or(header)))
}

/// Reads the WAL next to the database at `path`; `None` if there is none.
fn open_wal(path: &Path) -> io::Result<Option<Wal>> {
    match File::open(wal_path(path)) {
        Ok(file) => read_wal(&mut BufReader::with_capacity(1 << 20, file)).map(Some),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

fn wal_path(database: &Path) -> OsString {
    let mut path = OsString::from(database);
    path.push("-wal");
    path
}

/// Reads the frames that SQLite would: those with matching salts and checksums.
fn read_wal(wal: &mut impl Read) -> io::Result<Wal> {
    let mut complete = Wal {
        marks: Marks::None,
        header: None,
        has_other_commits: false,
        last_mark: None,
        unreadable_marks: None,
        has_invalid_header: false,
    };
    let mut header = [0; 32];
    if !fill(wal, &mut header)? {
        return Ok(complete);
    }
    let magic = number_at(&header, 0);
    let mut sum = Checksum { big_endian: magic & 1 == 1, sums: [0; 2] };
    sum.add(&header[..24]);
    let page_size = number_at(&header, 8) as usize;
    let is_wal = magic & !1 == 0x377f_0682 && sum.matches_at(&header, 24);
    if !is_wal || !page_size.is_power_of_two() || !(512..=65536).contains(&page_size) {
        return Ok(Wal { has_invalid_header: true, ..complete });
    }

    let mut running = Marks::None;
    let mut newest = None;
    let mut last_mark = None;
    let mut frame = vec![0; 24 + page_size];
    while fill(wal, &mut frame)? && frame[8..16] == header[16..24] {
        let (head, page) = frame.split_at(24);
        sum.add(&head[..8]);
        sum.add(page);
        if !sum.matches_at(head, 16) {
            break;
        }
        if number_at(head, 0) == 1 {
            let mark = Mark::from_page(page);
            running = running.and(mark);
            if !mark.is_cleared() {
                last_mark = Some(mark);
            }
            newest = page.first_chunk().copied();
        }
        if number_at(head, 4) != 0 {
            // Every entry raises the index in the mark, so a commit without a new one is not an entry.
            let has_other_commits = complete.has_other_commits
                || running == complete.marks
                || running == Marks::Unknown;
            complete =
                Wal { marks: running, header: newest, has_other_commits, last_mark, ..complete };
        }
    }

    if complete.marks == Marks::None {
        complete.unreadable_marks = read_remaining_marks(wal, &header[16..24], &mut frame)?;
    }
    Ok(complete)
}

/// The first and the last mark in the remaining frames that have these salts, whatever their checksums.
fn read_remaining_marks(
    wal: &mut impl Read,
    salts: &[u8],
    frame: &mut [u8],
) -> io::Result<Option<(Mark, Mark)>> {
    let mut range = None;
    while fill(wal, frame)? {
        let (head, page) = frame.split_at(24);
        let mark = Mark::from_page(page);
        if head[8..16] == *salts && number_at(head, 0) == 1 && !mark.is_cleared() {
            range = Some((range.map_or(mark, |(first, _)| first), mark));
        }
    }
    Ok(range)
}

/// The checksum of a WAL, which continues from frame to frame.
struct Checksum {
    big_endian: bool,
    sums: [u32; 2],
}

impl Checksum {
    fn add(&mut self, bytes: &[u8]) {
        let [mut a, mut b] = self.sums;
        for pair in bytes.as_chunks::<8>().0 {
            let [c, d, e, f, g, h, i, j] = *pair;
            let (x, y) = ([c, d, e, f], [g, h, i, j]);
            let (x, y) = if self.big_endian {
                (u32::from_be_bytes(x), u32::from_be_bytes(y))
            } else {
                (u32::from_le_bytes(x), u32::from_le_bytes(y))
            };
            a = a.wrapping_add(x).wrapping_add(b);
            b = b.wrapping_add(y).wrapping_add(a);
        }
        self.sums = [a, b];
    }

    fn matches_at(&self, bytes: &[u8], offset: usize) -> bool {
        self.sums == [number_at(bytes, offset), number_at(bytes, offset + 4)]
    }
}

/// Reads a big-endian number at an offset that must exist.
pub(crate) fn number_at(bytes: &[u8], offset: usize) -> u32 {
    bytes[offset..].first_chunk().map_or(0, |number| u32::from_be_bytes(*number))
}

/// Fills the buffer; returns false if the input ends first.
fn fill(reader: &mut impl Read, buffer: &mut [u8]) -> io::Result<bool> {
    match reader.read_exact(buffer) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(false),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests;
