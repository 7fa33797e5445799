//! Decides which responses wait for the quorum.
//!
//! | operation | waits |
//! |---|---|
//! | sync; close by a process that wrote | if the inode has pending changes |
//! | rename, link, symlink, unlink, mkdir, rmdir | yes |
//! | write that leaves a valid commit frame in a `-wal` | yes |
//! | unlink, truncation or zeroing of a `-journal` | yes |
//! | SQLite's other changes to a database and its companions, and their syncs | no |
//! | create, write, truncate, attributes | no |
//!
//! SQLite syncs to order its writes, and batches keep that order anyway. So a transaction waits once, at its commit
//! point, while SQLite still holds its locks. A name suffices to add a barrier. An upload can have any name, so a
//! barrier is omitted only beside a file that has SQLite's header and is open for reading and writing.

use super::{Errno, Node, Rules, is_local};

const DATABASE_HEADER: &[u8] = b"SQLite format 3\0";
/// SQLite commits by zeroing this many bytes of a journal that it keeps.
const JOURNAL_HEADER_BYTES: usize = 28;

/// A replicated file that SQLite keeps beside a database.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Companion {
    Wal,
    Journal,
}

impl Companion {
    const ALL: [Self; 2] = [Self::Wal, Self::Journal];

    /// The kind of companion that has this name, and the name of its database.
    pub(super) fn of(name: &[u8]) -> Option<(Self, &[u8])> {
        Self::ALL.into_iter().find_map(|kind| Some((kind, name.strip_suffix(kind.suffix())?)))
    }

    fn suffix(self) -> &'static [u8] {
        match self {
            Self::Wal => b"-wal",
            Self::Journal => b"-journal",
        }
    }
}

impl Rules {
    pub(crate) fn open(&mut self, id: u32, is_read_write: bool) -> Result<(), Errno> {
        self.handles(id, is_read_write).map(|count| *count += 1)
    }

    pub(crate) fn release(&mut self, id: u32, is_read_write: bool) -> Result<(), Errno> {
        self.handles(id, is_read_write).map(|count| *count = count.saturating_sub(1))
    }

    fn handles(&mut self, id: u32, is_read_write: bool) -> Result<&mut u32, Errno> {
        let node = self.tree.get_mut(id)?;
        Ok(if is_read_write { &mut node.read_write_handles } else { &mut node.other_handles })
    }

    pub(crate) fn sync(&mut self, id: u32) -> Result<(), Errno> {
        self.request.barrier = self.request.barrier.max(self.tree.get(id)?.pending);
        Ok(())
    }

    /// Syncs a file if a thread of the closing process has changed the file. Otherwise, starting a child would wait for
    /// each descriptor that the child inherits and closes.
    pub(crate) fn close(&mut self, id: u32, is_own: impl Fn(u32) -> bool) -> Result<(), Errno> {
        let mut writers = self.writers.range((id, 0)..=(id, u32::MAX));
        if writers.any(|((_, thread), _)| is_own(*thread)) { self.sync(id) } else { Ok(()) }
    }

    /// Makes the response wait for all changes so far.
    pub(crate) fn barrier(&mut self) {
        self.request.barrier = self.batches.latest();
    }

    /// Makes the next sync of an inode wait for all changes so far.
    pub(super) fn require_sync(&mut self, id: u32) {
        if !is_local(id) {
            self.tree[id].pending = self.batches.latest();
            self.writers.insert((id, self.request.thread), self.batches.latest());
        }
    }

    /// Notes whether a file is a database. SQLite reads or writes the header before it opens any companion.
    pub(super) fn observe_header(&mut self, id: u32, offset: u64, data: &[u8]) {
        if offset < DATABASE_HEADER.len() as u64 {
            self.tree[id].is_database = offset == 0 && data.starts_with(DATABASE_HEADER);
        }
    }

    /// The database of which this name is the WAL or the journal, if that database is open for reading and writing.
    pub(super) fn database_beside(&self, parent: u32, name: &[u8]) -> Option<u32> {
        let id = self.tree.child(parent, Companion::of(name)?.1)?;
        (self.tree[id].is_database && self.tree[id].read_write_handles > 0).then_some(id)
    }

    /// Like [`Self::database_beside`], for an existing file.
    pub(super) fn database_of(&self, id: u32) -> Option<u32> {
        let node = &self.tree[id];
        node.companion.and_then(|_| self.tree.position(node))?;
        self.database_beside(node.parent, &node.name)
    }

    /// The companion of a database, if the companion is open for reading and writing.
    pub(super) fn open_companion(&self, id: u32, kind: Companion) -> Option<&Node> {
        let database = Some(&self.tree[id]).filter(|it| it.is_database)?;
        let id = self.tree.child(database.parent, &[&database.name, kind.suffix()].concat())?;
        Some(&self.tree[id]).filter(|it| it.read_write_handles > 0)
    }

    /// Whether SQLite's commit points make the changes of this file durable.
    pub(super) fn is_transactional(&self, id: u32) -> bool {
        self.database_of(id).is_some()
            || Companion::ALL.iter().any(|it| self.open_companion(id, *it).is_some())
    }

    /// Whether a write, which has been applied, may have committed a transaction.
    pub(super) fn is_commit(&mut self, id: u32, offset: u64, data: &[u8]) -> bool {
        match self.tree[id].companion {
            Some(Companion::Wal) => {
                // If the cache cannot tell, waiting is safe, and no slower than reading.
                self.touches_commit_frame(id, offset..offset + data.len() as u64).unwrap_or(true)
            }
            Some(Companion::Journal) => {
                offset == 0 && data.iter().take(JOURNAL_HEADER_BYTES).all(|byte| *byte == 0)
            }
            None => false,
        }
    }
}
