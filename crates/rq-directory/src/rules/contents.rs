//! The operations that change the contents and the attributes of a file. For a local file they change only the metadata.

use super::{Errno, Node, Rules, barriers::Companion, cache::split, is_local};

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
        self.admit_size(id, end)?;
        if !is_local(id) {
            self.admit_frame(id, offset, data)?;
            self.store(id, offset, data);
            self.observe_header(id, offset, data);
        }
        let is_growing = end > self.tree[id].inode.size;
        if is_growing {
            self.tree.resize(id, end);
        }
        self.tree[id].inode.mtime = self.request.now;
        let is_transactional = self.is_transactional(id);
        // Storing the time of a reused WAL or journal would cost each commit another page on the nodes.
        if is_growing || !is_transactional || self.tree[id].companion.is_none() {
            self.touch(id);
        }
        if !is_transactional {
            self.require_sync(id);
        }
        if !is_local(id) && self.is_commit(id, offset, data) {
            self.barrier();
        }
        Ok(())
    }

    fn store(&mut self, id: u32, offset: u64, mut data: &[u8]) {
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
        self.admit_size(id, change.size.unwrap_or(0))?;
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
        // SQLite truncates a database, but sets only the owner and the mode of companions.
        if !self.is_transactional(id) || (self.tree[id].is_database && change.size.is_none()) {
            self.require_sync(id);
        }
        let is_journal = !is_local(id) && self.tree[id].companion == Some(Companion::Journal);
        if is_journal && change.size.is_some() {
            self.barrier();
        }
        Ok(&self.tree[id])
    }

    /// Sets the size. The caller touches the inode.
    pub(super) fn truncate(&mut self, id: u32, size: u64) {
        if size < self.tree[id].inode.size && !is_local(id) {
            self.cache.truncate(id, size);
            self.batches.record_truncation(id, size);
            self.observe_header(id, size, &[]);
        }
        self.tree.resize(id, size);
        self.tree[id].inode.mtime = self.request.now;
    }

    /// The name of a replicated file, for messages.
    pub(crate) fn replicated_name(&self, id: u32) -> Option<String> {
        let node = self.tree.get(id).ok().filter(|_| !is_local(id))?;
        Some(String::from_utf8_lossy(&node.name).into_owned())
    }
}
