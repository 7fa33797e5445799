//! Decides which changes get `ENOSPC`. An accepted change can no longer fail, so every check comes first.
//!
//! Deleting rows needs a journal or a WAL, and a checkpoint needs space for pages that are already committed. Both may
//! overdraw the size limit. In return, a WAL rejects pages that its database would have no space for.

use rq_mount_protocol::directory::{FILE_BYTES_MAX, FILES_MAX, OVERDRAFT_BYTES, Space};

use super::{Errno, Rules, barriers::Companion};

/// The nodes reject a batch that grows a directory beyond this multiple of its size limit.
const OVERDRAFT_FACTOR: u64 = 3;
/// The size that a journal or WAL may reach even on full nodes: twice that at which SQLite checkpoints by default.
const COMPANION_BYTES: u64 = 8 << 20;
/// How many files of the maximum are reserved for SQLite.
const RESERVED_FILES: u64 = 1000;
/// The size of a super-journal that lists the longest paths of as many databases as SQLite can attach.
const SUPER_JOURNAL_BYTES: u64 = 64 << 10;

/// What `df` shows.
pub(crate) struct Usage {
    pub(crate) used_bytes: u64,
    pub(crate) free_bytes: u64,
    pub(crate) used_files: u64,
    pub(crate) free_files: u64,
}

fn require(has_space: bool) -> Result<(), Errno> {
    if has_space { Ok(()) } else { Err(libc::ENOSPC) }
}

impl Rules {
    pub(crate) fn set_space(&mut self, space: Space) {
        self.space = space;
        self.covered_bytes = match space.available {
            0 => self.covered_bytes.min(space.used),
            available => space.used.saturating_add(available),
        };
    }

    pub(crate) fn usage(&self) -> Usage {
        Usage {
            used_bytes: self.tree.used(),
            free_bytes: self.space.limit.saturating_sub(self.tree.used()).min(self.free_on_nodes()),
            used_files: self.tree.count(),
            free_files: (u64::from(FILES_MAX) - RESERVED_FILES).saturating_sub(self.tree.count()),
        }
    }

    /// The free space of the nodes, less the growth that they had not seen when they reported.
    fn free_on_nodes(&self) -> u64 {
        self.space.available.saturating_add(self.space.used).saturating_sub(self.tree.used())
    }

    /// Whether the directory can grow by `bytes` and take at most `overdraft` from the reserve of the nodes. All its
    /// databases share that amount.
    fn within_overdraft(&self, bytes: u64, overdraft: u64) -> bool {
        self.tree.used() + bytes <= self.covered_bytes.saturating_add(overdraft)
    }

    fn may_overdraw(&self, bytes: u64) -> bool {
        self.within_overdraft(bytes, OVERDRAFT_BYTES)
            && self.tree.used() + bytes <= self.space.limit.saturating_mul(OVERDRAFT_FACTOR)
    }

    /// Checks that a new name, which takes this many bytes, fits.
    pub(super) fn admit_name(&self, parent: u32, name: &[u8], bytes: u64) -> Result<(), Errno> {
        let usage = self.usage();
        if self.database_beside(parent, name).is_some()
            || self.is_wal_index(parent, name)
            || self.is_super_journal(parent, name)
        {
            require(usage.used_files < FILES_MAX.into() && self.may_overdraw(bytes))
        } else {
            require(usage.free_files > 0 && bytes <= usage.free_bytes)
        }
    }

    /// Checks that a file may have this size.
    pub(crate) fn admit_size(&self, id: u32, size: u64) -> Result<(), Errno> {
        if size > FILE_BYTES_MAX {
            return Err(libc::EFBIG);
        }
        let growth = size.saturating_sub(self.tree.get(id)?.inode.size);
        if self.tree[id].is_local || growth <= self.usage().free_bytes {
            return Ok(());
        }
        let is_exempt = match self.database_of(id) {
            Some(database) if growth <= self.free_on_nodes() => {
                // The eighth covers the header of each page.
                let pages = self.tree[database].inode.size.max(self.tree[id].committed_size);
                size <= COMPANION_BYTES + pages + pages / 8
            }
            // The rest of the overdraft is left for checkpoints.
            Some(_) => size <= COMPANION_BYTES && self.within_overdraft(growth, COMPANION_BYTES),
            // A large checkpoint would exhaust the reserve of full nodes, and block deletions too.
            None => self.open_companion(id, Companion::Wal).is_some_and(|wal| {
                growth <= self.free_on_nodes()
                    || size.max(wal.committed_size) <= self.tree[id].inode.size + COMPANION_BYTES
            }),
        };
        let file = &self.tree[id];
        let is_super_journal =
            size <= SUPER_JOURNAL_BYTES && self.is_super_journal(file.parent, &file.name);
        require((is_exempt || is_super_journal) && self.may_overdraw(growth))
    }

    /// Checks that a checkpoint will have space for the page that a write adds to a WAL.
    pub(super) fn admit_frame(&mut self, id: u32, offset: u64, data: &[u8]) -> Result<(), Errno> {
        if self.tree[id].companion != Some(Companion::Wal) {
            return Ok(());
        }
        let Some(end) = self.end_of_page(id, offset, data) else { return Ok(()) };
        let Some(database) = self.database_of(id) else { return Ok(()) };
        let wal = &self.tree[id];
        let growth = end.saturating_sub(self.tree[database].inode.size);
        let free = self.space.limit.saturating_sub(self.tree.used() - wal.inode.size);
        require(end <= wal.committed_size || growth <= free.min(self.free_on_nodes()))
    }
}
