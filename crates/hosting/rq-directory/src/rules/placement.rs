//! Decides which files stay on the host.
//!
//! The patterns make a file local or replicated at its creation. A rename or link that would change that fails with
//! `EXDEV`, as between two file systems. SQLite's WAL index (`-shm`) is local without any pattern, so it must cause no
//! such error: it has the number of a replicated inode, and becomes one when it gets another kind of name.

use rq_mount_protocol::{
    directory::{CHUNK_BYTES, RECORD_BYTES, ROOT},
    sqlite_files::{Companion, DISPLACED_PREFIX, super_journal_suffix},
};

use super::{Errno, Rules, names::Place};

pub(crate) const INDEX_SUFFIX: &[u8] = b"-shm";
/// A larger WAL index, which describes millions of frames, stays local under any name.
const INDEX_BYTES_MAX: u64 = 32 << 20;

impl Rules {
    /// Whether SQLite would create its WAL index at this place now. It opens the database and the WAL first.
    pub(super) fn is_wal_index(&self, parent: u32, name: &[u8]) -> bool {
        let open_file = |suffix: &[u8]| {
            let id =
                self.tree.child(parent, &[name.strip_suffix(INDEX_SUFFIX)?, suffix].concat())?;
            Some(&self.tree[id]).filter(|file| file.is_open())
        };
        open_file(b"").is_some_and(|database| database.may_be_database())
            && open_file(Companion::Wal.suffix()).is_some()
    }

    /// Whether this is the name of a super-journal whose main database is open for reading and writing. That database
    /// may be local or empty.
    pub(super) fn is_super_journal(&self, parent: u32, name: &[u8]) -> bool {
        super_journal_suffix(name)
            .and_then(|suffix| self.tree.child(parent, name.strip_suffix(suffix)?))
            .is_some_and(|database| self.tree[database].read_write_handles > 0)
    }

    /// Whether a new file of this type must be local at this place.
    pub(super) fn is_local_place(&self, (parent, name): Place<'_>, kind: u32) -> bool {
        if kind == libc::S_IFREG && super_journal_suffix(name).is_some() {
            return false;
        }
        if kind == libc::S_IFSOCK || self.tree[parent].is_local {
            return true;
        }
        // A database that is older than a matching pattern is replicated.
        let database = Companion::of(name).and_then(|(_, name)| self.tree.child(parent, name));
        if self.patterns.is_empty() || database.is_some_and(|id| !self.tree[id].is_local) {
            return false;
        }
        // Of a subdirectory that matches, only the contents are local: applications expect to find it on every host.
        self.patterns
            .matches(&self.tree.path(parent, if kind == libc::S_IFDIR { b"" } else { name }))
    }

    /// Where the cluster stores the entry of a replicated inode. Only a super-journal can have a local parent.
    pub(super) fn stored_place(&self, (parent, name): Place<'_>, id: u32) -> (u32, Vec<u8>) {
        match super_journal_suffix(name).filter(|_| self.tree[parent].is_local) {
            Some(suffix) => (ROOT, [format!("{DISPLACED_PREFIX}{id}").as_bytes(), suffix].concat()),
            None => (parent, name.to_vec()),
        }
    }

    /// Checks that an inode, and everything below the inode, may stay local or replicated at another place.
    pub(super) fn check_move(&mut self, id: u32, to: Place<'_>) -> Result<(), Errno> {
        if self.patterns.is_empty() {
            return Ok(());
        }
        let node = &self.tree[id];
        let is_local_target = self.is_local_place(to, node.kind());
        let is_allowed = if node.is_local {
            is_local_target || node.is_index()
        } else {
            let is_older_than_pattern = self.tree.position(node).is_some()
                && self.is_local_place((node.parent, &node.name), node.kind());
            !self.tree[to.0].is_local && (!is_local_target || is_older_than_pattern)
        };
        let paths = [self.tree.path_of(id), self.tree.path(to.0, to.1)];
        let obstacle = if is_allowed { self.find_crossing(id, paths) } else { Some(paths) };
        obstacle.map_or(Ok(()), |paths| Err(self.explain_crossing(&paths)))
    }

    /// The old and the new path of a file that would change sides with its subdirectory.
    fn find_crossing(&self, id: u32, paths: [Vec<u8>; 2]) -> Option<[Vec<u8>; 2]> {
        let mut directories = vec![(id, paths)];
        while let Some((directory, paths)) = directories.pop() {
            for (_, name, child) in self.tree.children(directory, 0) {
                let paths = paths.each_ref().map(|path| [path, name].join(&b'/'));
                let [was_local, is_local] =
                    paths.each_ref().map(|path| self.patterns.matches(path));
                if was_local != is_local && child.is_local != is_local {
                    return Some(paths);
                }
                if child.is_directory() {
                    directories.push((child.inode.id, paths));
                }
            }
        }
        None
    }

    /// Whether an inode is a WAL index that can be replicated. An index that does not fit
    /// stays local, because SQLite can rebuild an index but not a half-renamed database.
    pub(crate) fn can_replicate_index(&self, id: u32) -> bool {
        self.tree.get(id).is_ok_and(|node| {
            node.is_index()
                && node.inode.links == 1
                && self.tree.position(node).is_some()
                && !self.tree[node.parent].is_local
                && node.inode.size + 2 * RECORD_BYTES
                    <= self.usage().free_bytes.min(INDEX_BYTES_MAX)
        })
    }

    /// Makes a WAL index a replicated file. A successor may see only a part of the contents, but under the old name.
    pub(crate) fn replicate_index(&mut self, id: u32, contents: &[u8]) {
        self.tree.make_replicated(id);
        self.batches.record_truncation(id, 0);
        self.batches.record_entry(self.tree[id].parent, &self.tree[id].name, 0, id);
        self.touch(id);
        let step = CHUNK_BYTES as usize;
        for (offset, chunk) in (0..).step_by(step).zip(contents.chunks(step)) {
            self.store(id, offset, chunk);
            if self.batches.is_full() {
                self.batches.seal(&mut self.tree, &self.cache);
            }
        }
    }

    /// Notes that the paths of the local files at or below an inode have changed.
    pub(super) fn note_new_paths(&mut self, id: u32) {
        if self.patterns.is_empty() {
            return;
        }
        let mut pending = vec![&self.tree[id]];
        while let Some(node) = pending.pop() {
            self.moved_local_files.extend(node.is_local_file().then_some(node.inode.id));
            pending.extend(self.tree.children(node.inode.id, 0).map(|(_, _, child)| child));
        }
    }

    /// The local files that have been created, moved or unlinked since the last call.
    pub(crate) fn take_moved_local_files(&mut self) -> Vec<u32> {
        std::mem::take(&mut self.moved_local_files)
    }
}
