//! Decides which responses wait for the quorum.
//!
//! | operation | waits |
//! |---|---|
//! | sync; close by a process that wrote | if the inode has pending changes |
//! | rename, link, symlink, unlink, mkdir, rmdir | yes |
//! | write that leaves a valid commit frame in a `-wal` | yes |
//! | unlink, truncation or zeroing of a `-journal` | yes |
//! | sync of a WAL's header, of a small checkpoint, or of the writes of a rollback transaction | no |
//! | create, write, truncate, attributes | no |
//!
//! SQLite syncs to order its writes, and batches keep that order anyway. So a transaction waits once, at its commit
//! point, while SQLite still holds its locks. A name suffices to add a barrier. An upload can have any name, so a
//! barrier is omitted only after SQLite's header was written to the companion of an open database. Any program may
//! write to a database, so a checkpoint is recognized by its contents.

pub(super) use rq_mount_protocol::sqlite_files::Companion;

use super::{Errno, Node, Rules, wal};

const DATABASE_HEADER: &[u8] = b"SQLite format 3\0";
/// SQLite commits by zeroing this many bytes of a journal that it keeps.
const JOURNAL_HEADER_BYTES: usize = 28;
/// Where a journal has the size to which its header is padded.
const SECTOR_SIZE_OFFSET: usize = 20;

impl Rules {
    pub(crate) fn open(&mut self, id: u32, is_read_write: bool) -> Result<(), Errno> {
        self.handles(id, is_read_write).map(|count| *count += 1)
    }

    pub(crate) fn release(&mut self, id: u32, is_read_write: bool) -> Result<(), Errno> {
        self.handles(id, is_read_write).map(|count| *count = count.saturating_sub(1))?;
        let node = &mut self.tree[id];
        node.transaction.take_if(|_| node.read_write_handles == 0);
        Ok(())
    }

    fn handles(&mut self, id: u32, is_read_write: bool) -> Result<&mut u32, Errno> {
        let node = self.tree.get_mut(id)?;
        Ok(if is_read_write { &mut node.read_write_handles } else { &mut node.other_handles })
    }

    pub(crate) fn sync(&mut self, id: u32) -> Result<(), Errno> {
        let node = self.tree.get(id)?;
        let companion =
            self.tree.get(node.last_companion).ok().filter(|file| file.companion.is_some());
        let pending = companion.map_or(0, |file| file.pending).max(node.pending);
        self.request.barrier = self.request.barrier.max(pending);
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
    pub(crate) fn require_sync(&mut self, id: u32) {
        if !self.tree[id].is_local {
            self.tree[id].pending = self.batches.latest();
            self.writers.insert((id, self.request.thread), self.batches.latest());
        }
    }

    /// Notes whether a file has a header of SQLite. SQLite reads or writes the header before the rest.
    pub(super) fn observe_header(&mut self, id: u32, offset: u64, data: &[u8]) {
        if offset < DATABASE_HEADER.len() as u64 {
            let node = &mut self.tree[id];
            node.is_database = offset == 0 && data.starts_with(DATABASE_HEADER);
            node.has_companion_header =
                offset == 0 && node.companion.is_some_and(|kind| kind.has_header(data));
            node.transaction.take_if(|_| !node.has_companion_header);
        }
    }

    /// The database of which this name is the WAL or the journal, if that database is open for reading and writing.
    pub(super) fn database_beside(&self, parent: u32, name: &[u8]) -> Option<u32> {
        let id = self.tree.child(parent, Companion::of(name)?.1)?;
        (self.tree[id].may_be_database() && self.tree[id].read_write_handles > 0).then_some(id)
    }

    /// Like [`Self::database_beside`], for an existing file.
    pub(super) fn database_of(&self, id: u32) -> Option<u32> {
        let node = &self.tree[id];
        node.companion.and_then(|_| self.tree.position(node))?;
        self.database_beside(node.parent, &node.name)
    }

    /// The companion of a database, if the companion is open for reading and writing.
    pub(super) fn open_companion(&self, id: u32, kind: Companion) -> Option<&Node> {
        let database = Some(&self.tree[id]).filter(|file| file.may_be_database())?;
        let id = self.tree.child(database.parent, &[&database.name, kind.suffix()].concat())?;
        Some(&self.tree[id]).filter(|it| it.read_write_handles > 0)
    }

    /// Whether the calling thread has a rollback transaction on this database.
    pub(super) fn is_in_transaction(&self, id: u32) -> bool {
        self.open_companion(id, Companion::Journal)
            .is_some_and(|journal| journal.transaction == Some(self.request.thread))
    }

    /// Decides what waits for a write to a replicated file, which has been applied.
    pub(super) fn order_write(&mut self, id: u32, offset: u64, data: &[u8]) {
        let is_header = offset == 0 && self.is_new_header(id, data);
        let node = &mut self.tree[id];
        if is_header {
            node.pending = 0;
        }
        if node.transaction.is_some() || (is_header && node.companion == Some(Companion::Journal)) {
            node.transaction = Some(self.request.thread);
        } else if !is_header
            && !self.is_in_transaction(id)
            && self.is_checkpoint(id, offset, data) != Some(true)
        {
            self.require_sync(id);
        }
        if self.is_commit(id, offset, data) {
            self.tree[id].transaction = None;
            self.barrier();
        }
    }

    /// Whether SQLite starts a WAL or a journal afresh. A program that copies such a file writes more than the header.
    fn is_new_header(&self, id: u32, data: &[u8]) -> bool {
        let node = &self.tree[id];
        let header_bytes = match node.companion {
            Some(Companion::Wal) => wal::HEADER_BYTES,
            _ => wal::field(data, SECTOR_SIZE_OFFSET).unwrap_or(0).into(),
        };
        node.has_companion_header
            && data.len() as u64 <= header_bytes
            && node.read_write_handles > 0
            && self.database_of(id).is_some()
    }

    /// Whether a write, which has been applied, may have committed a transaction.
    fn is_commit(&mut self, id: u32, offset: u64, data: &[u8]) -> bool {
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
