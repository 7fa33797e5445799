//! The operations on names.

use bytes::Bytes;
use rq_mount_protocol::directory::{Inode, NAME_BYTES_MAX, RECORD_BYTES, TARGET_BYTES_MAX};

use super::{Errno, Node, Rules, barriers::Companion};

/// A directory, and a name in that directory.
pub(crate) type Place<'a> = (u32, &'a [u8]);

/// The attributes of a file, subdirectory, symbolic link, FIFO or socket to create.
#[derive(Clone, Copy, Default)]
pub(crate) struct NewFile<'a> {
    pub(crate) mode: u32,
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    pub(crate) target: &'a [u8],
}

/// What a rename does with an existing target.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RenameMode {
    Replace,
    Keep,
    Exchange,
}

impl Rules {
    pub(crate) fn lookup(&mut self, place: Place<'_>) -> Result<Option<&Node>, Errno> {
        Ok(self.find(place)?.map(|id| self.reference(id)))
    }

    /// Drops references of the kernel. Returns whether that deleted the inode. An unlinked inode must last until now,
    /// because the kernel may still open a file that it has looked up.
    pub(crate) fn forget(&mut self, id: u32, count: u64) -> Result<bool, Errno> {
        let node = self.tree.get_mut(id)?;
        node.lookups = node.lookups.saturating_sub(count);
        if node.lookups > 0 || node.inode.links > 0 {
            return Ok(false);
        }
        if !node.is_local {
            self.batches.record_removal(node);
            self.cache.truncate(id, 0);
        }
        self.tree.remove(id);
        Ok(true)
    }

    pub(crate) fn create(&mut self, place: Place<'_>, file: NewFile<'_>) -> Result<&Node, Errno> {
        let ((parent, name), NewFile { mut mode, uid, mut gid, target }) = (place, file);
        self.check_vacant(place)?;
        let kind = mode & libc::S_IFMT;
        if matches!(kind, libc::S_IFBLK | libc::S_IFCHR) {
            return Err(libc::EPERM);
        }
        if target.len() > TARGET_BYTES_MAX {
            return Err(libc::ENAMETOOLONG);
        }
        let is_index = kind == libc::S_IFREG && self.is_wal_index(parent, name);
        let is_local = is_index || self.is_local_place(place, kind);
        let size = target.len() as u64;
        self.check_space(place, if is_local { 0 } else { 2 * RECORD_BYTES + size })?;
        if self.tree[parent].inode.mode & libc::S_ISGID != 0 {
            gid = self.tree[parent].inode.gid;
            mode |= if kind == libc::S_IFDIR { libc::S_ISGID } else { 0 };
        }
        let (id, mtime) = (self.tree.allocate(is_local && !is_index), self.request.now);
        let target = Bytes::copy_from_slice(target);
        let inode = Inode { id, mode, uid, gid, size, mtime, target, ..Inode::default() };
        self.tree.insert(inode, is_local);
        self.attach(place, id, None);
        if !is_local && kind == libc::S_IFREG {
            self.batches.record_truncation(id, 0);
        } else {
            self.barrier_if_changed();
        }
        Ok(self.reference(id))
    }

    pub(crate) fn link(&mut self, id: u32, place: Place<'_>) -> Result<&Node, Errno> {
        self.tree.get(id)?;
        self.check_vacant(place)?;
        self.check_move(id, place)?;
        self.check_space(place, if self.tree[id].is_local { 0 } else { RECORD_BYTES })?;
        self.attach(place, id, None);
        self.barrier_if_changed();
        Ok(self.reference(id))
    }

    /// Removes a file or an empty subdirectory.
    pub(crate) fn unlink(&mut self, place: Place<'_>) -> Result<(), Errno> {
        let id = self.find(place)?.ok_or(libc::ENOENT)?;
        self.check_childless(id)?;
        let is_in_use = self.tree[id].kind() == libc::S_IFREG
            && self.database_beside(place.0, place.1).is_some();
        self.detach(place);
        let node = &self.tree[id];
        let is_wal = is_in_use
            && node.companion == Some(Companion::Wal)
            && (node.has_companion_header || node.inode.size == 0);
        if node.is_open() && is_wal {
            // SQLite closes a WAL before deleting it.
            self.require_sync(place.0);
        } else if is_in_use && node.inode.links == 0 && !node.is_open() {
            // The kernel forgets the inode only after the commit, which would have to carry the contents.
            self.truncate(id, 0);
        }
        if !is_wal {
            self.barrier_if_changed();
        }
        Ok(())
    }

    pub(crate) fn rename(
        &mut self,
        from: Place<'_>,
        to: Place<'_>,
        mode: RenameMode,
    ) -> Result<(), Errno> {
        let id = self.find(from)?.ok_or(libc::ENOENT)?;
        let other = self.find(to)?;
        match (other, mode) {
            (Some(_), RenameMode::Keep) => return Err(libc::EEXIST),
            (None, RenameMode::Exchange) => return Err(libc::ENOENT),
            (Some(other), _) if other == id => return Ok(()),
            (Some(other), RenameMode::Exchange) => self.check_move(other, from)?,
            (Some(other), RenameMode::Replace) => self.check_childless(other)?,
            (None, _) => {}
        }
        self.check_move(id, to)?;
        let (from_position, to_position) = (self.detach(from), self.detach(to));
        self.attach(to, id, to_position);
        if let (Some(other), RenameMode::Exchange) = (other, mode) {
            self.attach(from, other, from_position);
        }
        self.barrier_if_changed();
        Ok(())
    }

    fn find(&self, (parent, name): Place<'_>) -> Result<Option<u32>, Errno> {
        if name.len() > NAME_BYTES_MAX {
            return Err(libc::ENAMETOOLONG);
        }
        if self.tree.get(parent)?.inode.links == 0 {
            return Err(libc::ENOENT);
        }
        Ok(self.tree.child(parent, name))
    }

    fn reference(&mut self, id: u32) -> &Node {
        self.tree[id].lookups += 1;
        &self.tree[id]
    }

    fn check_vacant(&self, place: Place<'_>) -> Result<(), Errno> {
        self.find(place)?.map_or(Ok(()), |_| Err(libc::EEXIST))
    }

    fn check_space(&mut self, (parent, name): Place<'_>, bytes: u64) -> Result<(), Errno> {
        self.admit_name(parent, name, bytes)
            .map_err(|errno| self.explain_name(errno, parent, name, bytes))
    }

    fn check_childless(&self, id: u32) -> Result<(), Errno> {
        self.tree.children(id, 0).next().map_or(Ok(()), |_| Err(libc::ENOTEMPTY))
    }

    fn barrier_if_changed(&mut self) {
        if self.request.has_changed {
            self.barrier();
        }
    }

    fn attach(&mut self, place: Place<'_>, id: u32, position: Option<u64>) {
        self.tree.attach(place.0, place.1, id, position);
        self.record_entry(place, 0, id);
        self.note_new_paths(id);
    }

    /// Removes an entry, if it exists, and returns its position.
    fn detach(&mut self, place: Place<'_>) -> Option<u64> {
        let (id, position) = self.tree.detach(place.0, place.1)?;
        self.record_entry(place, id, 0);
        self.moved_local_files.extend(self.tree[id].is_local_file().then_some(id));
        Some(position)
    }

    /// Records that an entry was added (`old` is 0) or removed (`new` is 0).
    fn record_entry(&mut self, (parent, name): Place<'_>, old: u32, new: u32) {
        let id = old.max(new);
        self.touch(id);
        let directory = &mut self.tree[parent].inode;
        (directory.mtime, directory.ctime) = (self.request.now, self.request.now);
        if self.tree[id].is_local {
            return;
        }
        let (stored_parent, stored_name) = self.stored_place((parent, name), id);
        self.batches.record_entry(stored_parent, &stored_name, old, new);
        // The times that SQLite's short-lived files give their directory are not worth a row in each commit.
        if self.database_beside(parent, name).is_none() {
            self.touch(parent);
            self.require_sync(parent);
            self.require_sync(id);
        } else if new != 0 {
            self.tree[id].pending = self.batches.latest();
            self.tree[parent].last_companion = id;
        }
    }
}
