//! The operations that change the contents and the attributes of a file. For a local file they change only the metadata.

use super::{Errno, Node, Rules, barriers::Companion, cache::split};

/// The attributes to set. Times are in nanoseconds since 1970.
#[derive(Clone, Copy, Default)]
pub(crate) struct AttributeChange {
    pub(crate) mode: Option<u32>,
    pub(crate) uid: Option<u32>,
    pub(crate) gid: Option<u32>,
    pub(crate) size: Option<u64>,
    pub(crate) atime: Option<i64>,
    pub(crate) mtime: Option<i64>,
}

impl Rules {
    pub(crate) fn write(&mut self, id: u32, offset: u64, data: &[u8]) -> Result<(), Errno> {
        let end = offset.saturating_add(data.len() as u64);
        self.admit_size(id, end).map_err(|errno| self.explain_size(errno, id, end))?;
        if !self.tree[id].is_local {
            self.admit_frame(id, offset, data).map_err(|errno| {
                let size = self.end_of_page(id, offset, data).unwrap_or(end);
                self.explain_size(errno, self.database_of(id).unwrap_or(id), size)
            })?;
            self.store(id, offset, data);
            self.observe_header(id, offset, data);
        }
        let is_growing = end > self.tree[id].inode.size;
        if is_growing {
            self.tree.resize(id, end);
        }
        let inode = &mut self.tree[id].inode;
        (inode.mtime, inode.ctime) = (self.request.now, self.request.now);
        // Storing the time of a reused WAL or journal would cost each commit another page on the nodes. Takeovers and
        // exports make up for that; see `sqlite_files`.
        if is_growing || !self.tree[id].has_companion_header || self.database_of(id).is_none() {
            self.touch(id);
        }
        if !self.tree[id].is_local {
            self.order_write(id, offset, data);
        }
        Ok(())
    }

    pub(super) fn store(&mut self, id: u32, offset: u64, mut data: &[u8]) {
        let zeros = self.batches.zeros_from(&self.tree[id]);
        for (start, range) in split(offset..offset + data.len() as u64) {
            let (part, rest) = data.split_at(range.len());
            data = rest;
            let is_appended = start + range.end as u64 > self.tree[id].inode.size;
            let chunk = self.cache.entry((id, start), zeros);
            // Appended zeros are stored, because applications write them to reserve space.
            if chunk.write(range.clone(), part) || is_appended {
                self.batches.record_write((id, start), range);
                chunk.serial = self.batches.latest();
                self.request.has_changed = true;
            }
        }
    }

    pub(crate) fn set_attributes(
        &mut self,
        id: u32,
        change: AttributeChange,
    ) -> Result<&Node, Errno> {
        let size = change.size.unwrap_or(0);
        self.admit_size(id, size).map_err(|errno| self.explain_size(errno, id, size))?;
        // A checkpoint ends with a truncation, which rarely changes the size.
        let ends_checkpoint = change.size == Some(self.tree[id].inode.size)
            && self.open_companion(id, Companion::Wal).is_some();
        if let Some(size) = change.size {
            self.truncate(id, size);
        }
        let Node { inode, atime, .. } = &mut self.tree[id];
        inode.mode = inode.mode & libc::S_IFMT | change.mode.unwrap_or(inode.mode) & !libc::S_IFMT;
        inode.uid = change.uid.unwrap_or(inode.uid);
        inode.gid = change.gid.unwrap_or(inode.gid);
        inode.mtime = change.mtime.unwrap_or(inode.mtime);
        *atime = change.atime.unwrap_or(*atime);
        self.touch(id);
        if self.database_of(id).is_some() {
            // SQLite sets the owner of a companion even if it only reads, so closing must not wait.
            self.tree[id].pending = self.batches.latest();
        } else if change.size.is_none() || !(ends_checkpoint || self.is_in_transaction(id)) {
            self.require_sync(id);
        }
        let is_journal =
            !self.tree[id].is_local && self.tree[id].companion == Some(Companion::Journal);
        if is_journal && change.size.is_some() {
            self.barrier();
        }
        Ok(&self.tree[id])
    }

    /// Sets the size. The caller touches the inode.
    pub(super) fn truncate(&mut self, id: u32, size: u64) {
        if size < self.tree[id].inode.size && !self.tree[id].is_local {
            self.cache.truncate(id, size);
            self.batches.record_shrinking(&self.tree[id], size);
            self.observe_header(id, size, &[]);
        }
        self.tree.resize(id, size);
        self.tree[id].inode.mtime = self.request.now;
    }
}
