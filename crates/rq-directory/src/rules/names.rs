//! The operations on names, and the decision which files stay on the host.
//!
//! A file is local or replicated from its creation on. A rename or link that would change that fails with `EXDEV`, as
//! between two file systems.

use bytes::Bytes;
use rq_mount_protocol::directory::{Inode, NAME_BYTES_MAX, RECORD_BYTES, TARGET_BYTES_MAX};

use super::{Errno, Node, Rules, barriers::Companion, is_local};

/// A directory, and a name in that directory.
type Place<'a> = (u32, &'a [u8]);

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
        if !is_local(id) {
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
        let is_local = self.is_local_place(place, kind)
            || (kind == libc::S_IFREG && self.is_wal_index(parent, name));
        let size = target.len() as u64;
        self.admit_name(parent, name, if is_local { 0 } else { 2 * RECORD_BYTES + size })?;
        if self.tree[parent].inode.mode & libc::S_ISGID != 0 {
            gid = self.tree[parent].inode.gid;
            mode |= if kind == libc::S_IFDIR { libc::S_ISGID } else { 0 };
        }
        let (id, mtime) = (self.tree.allocate(is_local), self.request.now);
        let target = Bytes::copy_from_slice(target);
        self.tree.insert(Inode { id, mode, uid, gid, size, mtime, target, ..Inode::default() });
        self.attach(place, id);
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
        self.admit_name(place.0, place.1, if is_local(id) { 0 } else { RECORD_BYTES })?;
        self.attach(place, id);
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
        if is_in_use && node.inode.links + node.other_handles + node.read_write_handles == 0 {
            // The kernel forgets the inode only after the commit, which would have to carry the contents.
            self.truncate(id, 0);
        }
        if !is_in_use || self.tree[id].companion != Some(Companion::Wal) {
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
        self.detach(from);
        self.detach(to);
        self.attach(to, id);
        if let (Some(other), RenameMode::Exchange) = (other, mode) {
            self.attach(from, other);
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

    fn check_childless(&self, id: u32) -> Result<(), Errno> {
        self.tree.children(id, 0).next().map_or(Ok(()), |_| Err(libc::ENOTEMPTY))
    }

    fn barrier_if_changed(&mut self) {
        if self.request.has_changed {
            self.barrier();
        }
    }

    fn attach(&mut self, place: Place<'_>, id: u32) {
        self.tree.attach(place.0, place.1, id);
        self.record_entry(place, 0, id);
    }

    fn detach(&mut self, place: Place<'_>) {
        if let Some(id) = self.tree.detach(place.0, place.1) {
            self.record_entry(place, id, 0);
        }
    }

    /// Records that an entry was added (`old` is 0) or removed (`new` is 0).
    fn record_entry(&mut self, (parent, name): Place<'_>, old: u32, new: u32) {
        let id = old.max(new);
        self.touch(id);
        let directory = &mut self.tree[parent].inode;
        (directory.mtime, directory.ctime) = (self.request.now, self.request.now);
        if is_local(id) {
            return;
        }
        self.batches.record_entry(parent, name, old, new);
        // The times that SQLite's short-lived files give their directory are not worth a row in each commit.
        if self.database_beside(parent, name).is_none() {
            self.touch(parent);
            self.require_sync(parent);
            self.require_sync(id);
        }
    }

    pub(super) fn is_wal_index(&self, parent: u32, name: &[u8]) -> bool {
        let database = name.strip_suffix(b"-shm").and_then(|it| self.tree.child(parent, it));
        database.is_some_and(|id| self.tree[id].is_database)
    }

    /// Whether a file of this type must be local at this place.
    fn is_local_place(&self, (parent, name): Place<'_>, kind: u32) -> bool {
        if kind == libc::S_IFSOCK || is_local(parent) {
            return true;
        }
        if self.patterns.is_empty() || self.database_beside(parent, name).is_some() {
            return false;
        }
        // Of a subdirectory that matches, only the contents are local: applications expect to find it on every host.
        self.patterns
            .matches(&self.tree.path(parent, if kind == libc::S_IFDIR { b"" } else { name }))
    }

    /// Checks that an inode, and everything below the inode, may stay local or replicated at another place.
    fn check_move(&self, id: u32, to: Place<'_>) -> Result<(), Errno> {
        let node = &self.tree[id];
        let stays_index = is_local(id) && !node.is_directory() && self.is_wal_index(to.0, to.1);
        if is_local(id) != self.is_local_place(to, node.kind()) && !stays_index {
            return Err(libc::EXDEV);
        }
        if self.patterns.is_empty() || !node.is_directory() {
            return Ok(());
        }
        let paths = [self.tree.path(node.parent, &node.name), self.tree.path(to.0, to.1)];
        let mut directories = vec![(id, paths)];
        while let Some((directory, paths)) = directories.pop() {
            for (_, name, child) in self.tree.children(directory, 0) {
                let paths = paths.each_ref().map(|path| [path, name].join(&b'/'));
                if self.patterns.matches(&paths[0]) != self.patterns.matches(&paths[1]) {
                    return Err(libc::EXDEV);
                }
                if child.is_directory() {
                    directories.push((child.inode.id, paths));
                }
            }
        }
        Ok(())
    }
}
