//! Recognizes SQLite's files in a directory, and plans the repairs that they need at a takeover or an export.
//!
//! - A host does not store the time at which a WAL or a journal was overwritten, because that would cost each commit
//!   another page. Such a file gets the current time, so that `rsync` never takes new contents for old ones.
//! - In a transaction over attached databases, each journal ends with the absolute path of a *super-journal*, whose
//!   deletion is the commit. Under another path, SQLite would take an interrupted transaction for a committed one. So if
//!   the directory has the super-journal, the path is cut off, and SQLite rolls each database back on its own.

use crate::directory::{Entry, FileRange};

/// Begins the name under which the root stores a super-journal of a local subdirectory.
pub const DISPLACED_PREFIX: &str = ".rq-super-journal-";
/// How many bytes [`Companion::has_header`] needs.
const HEAD_BYTES: u32 = 8;
/// How much of the end of a file is examined. SQLite's paths have at most 512 bytes.
const TAIL_BYTES: u32 = 4096;
const JOURNAL_MAGIC: [u8; 8] = [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7];
/// The size of the page number, length, checksum and magic number around the path of a super-journal.
const POINTER_FIELD_BYTES: usize = 20;

/// A replicated file that SQLite keeps beside a database.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Companion {
    /// A write-ahead log.
    Wal,
    /// A rollback journal.
    Journal,
}

impl Companion {
    /// The kind of companion that has this name, and the name of its database.
    pub fn of(name: &[u8]) -> Option<(Self, &[u8])> {
        [Self::Wal, Self::Journal]
            .into_iter()
            .find_map(|kind| Some((kind, name.strip_suffix(kind.suffix())?)))
    }

    /// What follows the name of the database.
    pub fn suffix(self) -> &'static [u8] {
        match self {
            Self::Wal => b"-wal",
            Self::Journal => b"-journal",
        }
    }

    /// Whether such a file can begin with these bytes. Encryption leaves them readable.
    pub fn has_header(self, head: &[u8]) -> bool {
        match self {
            Self::Wal => matches!(head, [0x37, 0x7f, 0x06, 0x82 | 0x83, ..]),
            Self::Journal => head.starts_with(&JOURNAL_MAGIC) || head.starts_with(&[0; 8]),
        }
    }
}

/// The random suffix that identifies a super-journal; `None` if the path is not that of a super-journal.
pub fn super_journal_suffix(path: &[u8]) -> Option<&[u8]> {
    let suffix = path.last_chunk::<12>()?;
    let digits = suffix.strip_prefix(b"-mj")?;
    (digits[6] == b'9' && digits.iter().all(u8::is_ascii_hexdigit)).then_some(&suffix[..])
}

/// Whether a regular file with this name must be passed to [`Repairs::examine`].
pub fn may_need_repair(name: &[u8]) -> bool {
    Companion::of(name).is_some() || super_journal_suffix(name).is_some()
}

/// The head and the tail of a file, for [`Repairs::examine`].
pub fn ranges_to_examine(inode: u32, size: u64) -> [FileRange; 2] {
    let [head, tail] =
        [HEAD_BYTES, TAIL_BYTES].map(|limit| limit.min(size.try_into().unwrap_or(limit)));
    [
        FileRange { inode, offset: 0, length: head },
        FileRange { inode, offset: size - u64::from(tail), length: tail },
    ]
}

/// A change to the stored files.
#[derive(Debug, PartialEq, Eq)]
pub enum Repair {
    /// Gives this inode the current time.
    Touch(u32),
    /// Truncates this inode to this size.
    Truncate(u32, u64),
    /// Removes this entry.
    Remove(Entry),
}

/// Collects what is needed to plan the repairs.
#[derive(Default)]
pub struct Repairs {
    companions: Vec<u32>,
    pointers: Vec<Pointer>,
    /// Each super-journal, and the number of its journals if known.
    super_journals: Vec<(Entry, Option<usize>)>,
}

/// The record in which a journal names its super-journal.
struct Pointer {
    journal: u32,
    offset: u64,
    path: Vec<u8>,
}

impl Repairs {
    /// Adds a regular file of this size.
    pub fn examine(&mut self, entry: &Entry, size: u64, head: &[u8], tail: &[u8]) {
        if super_journal_suffix(&entry.name).is_some() {
            let journals = (tail.len() as u64 == size)
                .then(|| tail.split_inclusive(|byte| *byte == 0).count());
            self.super_journals.push((entry.clone(), journals));
        } else if let Some((kind, _)) = Companion::of(&entry.name)
            && kind.has_header(head)
        {
            self.companions.push(entry.inode);
            if kind == Companion::Journal
                && let Some(path) = super_journal_path(tail)
                && let Some(offset) = size.checked_sub((path.len() + POINTER_FIELD_BYTES) as u64)
            {
                self.pointers.push(Pointer { journal: entry.inode, offset, path: path.to_vec() });
            }
        }
    }

    /// The repairs, in an order in which they may be interrupted.
    pub fn plan(self) -> Vec<Repair> {
        let mut repairs: Vec<_> = self.companions.into_iter().map(Repair::Touch).collect();
        for (entry, journals) in self.super_journals {
            let suffix = super_journal_suffix(&entry.name);
            let pointers = self
                .pointers
                .iter()
                .filter(|pointer| super_journal_suffix(&pointer.path) == suffix);
            let found = pointers.clone().count();
            repairs
                .extend(pointers.map(|pointer| Repair::Truncate(pointer.journal, pointer.offset)));
            // A journal that is not replicated may still need the super-journal.
            if (found > 0 && journals == Some(found))
                || entry.name.starts_with(DISPLACED_PREFIX.as_bytes())
            {
                repairs.push(Repair::Remove(entry));
            }
        }
        repairs
    }
}

/// The path at the end of a journal; see `readSuperJournal` in SQLite.
fn super_journal_path(tail: &[u8]) -> Option<&[u8]> {
    let (rest, checksum) = tail.strip_suffix(&JOURNAL_MAGIC)?.split_last_chunk()?;
    let (rest, length) = rest.split_last_chunk()?;
    let path = &rest[rest.len().checked_sub(u32::from_be_bytes(*length) as usize)?..];
    // SQLite adds values of the type `char`, whose sign depends on the platform.
    let unsigned: i32 = path.iter().map(|byte| i32::from(*byte)).sum();
    let signed: i32 = path.iter().map(|byte| i32::from(byte.cast_signed())).sum();
    [unsigned, signed].contains(&i32::from_be_bytes(*checksum)).then_some(path)
}
