//! The metadata of all files, which is always in memory.

use std::{
    collections::{BTreeMap, HashMap},
    ops::{Index, IndexMut},
    sync::Arc,
};

use bytes::Bytes;
use rq_mount_protocol::{
    directory::{Entry, Inode, Metadata, RECORD_BYTES, ROOT},
    sqlite_files::{Companion, may_need_repair, super_journal_suffix},
};

use super::Errno;

/// Inodes from this number on always stay on the host.
const FIRST_LOCAL: u32 = 1 << 31;
/// The position of `..` in a listing. It follows `.`, and precedes all entries.
const PARENT_POSITION: u64 = 2;
/// The size of a database is a multiple of this.
const PAGE_BYTES_MIN: u64 = 512;

/// An inode, and what only this host knows about the inode.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "the properties are independent")]
pub(crate) struct Node {
    pub(crate) inode: Inode,
    /// Tells the inode from earlier ones with the same number.
    pub(crate) generation: u32,
    /// Whether the inode stays on the host.
    pub(crate) is_local: bool,
    /// The time of the last access. Only `utimensat` changes it, and it is not replicated.
    pub(crate) atime: i64,
    pub(crate) subdirectories: u32,
    /// With `name`, the first entry of the inode, or the target of its last rename.
    pub(super) parent: u32,
    pub(super) name: Arc<[u8]>,
    /// How many references the kernel has.
    pub(super) lookups: u64,
    /// How often the file is open for both reading and writing, as SQLite opens its files.
    pub(super) read_write_handles: u32,
    pub(super) other_handles: u32,
    /// Whether the cluster has the inode, once all sealed batches are applied.
    pub(super) is_stored: bool,
    /// The batch for which a sync of the inode waits.
    pub(super) pending: u64,
    /// What SQLite would use the file for, judging by any name that the file has had.
    pub(super) companion: Option<Companion>,
    /// Whether SQLite's header was seen, when the start of the file was last read or written.
    pub(super) is_database: bool,
    /// Like `is_database`, for the header of a WAL or a journal.
    pub(super) has_companion_header: bool,
    /// For the journal of a transaction in progress, the thread that wrote last.
    pub(super) transaction: Option<u32>,
    /// For a directory, the WAL or journal that was added last.
    pub(super) last_companion: u32,
    /// For a WAL, the size of the database after the last commit in this epoch.
    pub(super) committed_size: u64,
    /// For a WAL, the number of frames up to that commit.
    pub(super) committed_frames: u64,
    /// The range that has lately been read in sequence.
    pub(super) scanned: std::ops::Range<u64>,
}

impl Node {
    /// The file type, as in `st_mode`.
    pub(crate) fn kind(&self) -> u32 {
        self.inode.mode & libc::S_IFMT
    }

    pub(crate) fn is_directory(&self) -> bool {
        self.kind() == libc::S_IFDIR
    }

    pub(super) fn is_open(&self) -> bool {
        self.read_write_handles + self.other_handles > 0
    }

    /// Whether this can be a replicated database. An encrypted database has no header, only whole pages.
    pub(super) fn may_be_database(&self) -> bool {
        let has_whole_pages = self.inode.size > 0 && self.inode.size.is_multiple_of(PAGE_BYTES_MIN);
        !self.is_local && (self.is_database || has_whole_pages)
    }

    /// Whether this is a WAL index, which is local without a pattern.
    pub(super) fn is_index(&self) -> bool {
        self.is_local && self.inode.id < FIRST_LOCAL
    }

    /// Whether this is a regular file that a pattern keeps on the host.
    pub(crate) fn is_local_file(&self) -> bool {
        self.inode.id >= FIRST_LOCAL && self.kind() == libc::S_IFREG
    }
}

/// A file name, stored once for both indexes of the entries.
type SharedName = Arc<[u8]>;

#[derive(Default)]
pub(crate) struct Tree {
    nodes: HashMap<u32, Box<Node>>,
    /// The inode and the position of each entry, by parent and name.
    names: HashMap<(u32, SharedName), (u32, u64)>,
    /// The inode and the name of each entry, by parent and position. A name keeps its position while it exists, and
    /// a new name gets the highest one.
    positions: BTreeMap<(u32, u64), (u32, SharedName)>,
    attachments: u64,
    /// The generation of the newest inode.
    generation: u32,
    /// The numbers of replicated and of local inodes.
    numbers: [Numbers; 2],
    /// What counts towards the size limit.
    used: u64,
}

#[derive(Default)]
struct Numbers {
    freed: Vec<u32>,
    /// How many numbers have been searched for a free one.
    searched: u32,
}

impl Tree {
    /// An empty tree, whose generations differ from those of other epochs.
    pub(crate) fn new(epoch: u64) -> Self {
        Self { generation: (epoch >> 32) as u32, ..Self::default() }
    }

    /// Adds stored metadata, in which inodes precede their entries.
    pub(crate) fn load(&mut self, metadata: Metadata) -> Result<(), String> {
        for inode in metadata.inodes {
            if inode.id == 0 || self.nodes.contains_key(&inode.id) {
                return Err(format!("the inode number {} is not unique", inode.id));
            }
            // The copy releases the buffer of the response.
            let target = Bytes::copy_from_slice(&inode.target);
            let links = (inode.id == ROOT).into();
            let is_local = inode.id >= FIRST_LOCAL;
            self.insert(Inode { links, target, ..inode }, is_local).is_stored = true;
        }
        for Entry { parent, name, inode } in metadata.entries {
            let is_valid = self.get(parent).is_ok_and(Node::is_directory)
                && self.get(inode).is_ok_and(|it| !it.is_directory() || it.inode.links == 0)
                && self.child(parent, &name).is_none();
            if !is_valid {
                return Err(format!("the entry {} is invalid", name.escape_ascii()));
            }
            self.attach(parent, &name, inode, None);
        }
        match self.get(ROOT) {
            Ok(root) if root.is_directory() => Ok(()),
            _ => Err("the root is missing".to_owned()),
        }
    }

    /// The metadata of the local files, for [`Self::load`]. SQLite rebuilds a WAL index, so that is omitted.
    pub(crate) fn local_metadata(&self) -> Metadata {
        let inodes = self.nodes.values().map(|node| &node.inode);
        let entries = self.positions.iter().filter(|(_, (id, _))| *id >= FIRST_LOCAL);
        let entries = entries.map(|(&(parent, _), (id, name))| Entry {
            parent,
            name: Bytes::copy_from_slice(name),
            inode: *id,
        });
        Metadata {
            inodes: inodes.filter(|it| it.id >= FIRST_LOCAL && it.links > 0).cloned().collect(),
            entries: entries.collect(),
            ..Metadata::default()
        }
    }

    /// Whether a local subdirectory has a super-journal, which the next epoch would not find there.
    pub(crate) fn has_displaced_entry(&self) -> bool {
        let mut entries = self.positions.range((FIRST_LOCAL, 0)..);
        entries.any(|(_, (id, _))| !self[*id].is_local)
    }

    /// The regular files that have the names of SQLite's companions and super-journals, with their sizes.
    pub(crate) fn files_to_examine(&self) -> Vec<(Entry, u64)> {
        self.positions
            .iter()
            .filter(|(_, (id, name))| may_need_repair(name) && self[*id].kind() == libc::S_IFREG)
            .map(|(&(parent, _), &(inode, ref name))| {
                (
                    Entry { parent, name: Bytes::copy_from_slice(name), inode },
                    self[inode].inode.size,
                )
            })
            .collect()
    }

    pub(crate) fn get(&self, id: u32) -> Result<&Node, Errno> {
        self.nodes.get(&id).map(AsRef::as_ref).ok_or(libc::ESTALE)
    }

    pub(super) fn get_mut(&mut self, id: u32) -> Result<&mut Node, Errno> {
        self.nodes.get_mut(&id).map(AsMut::as_mut).ok_or(libc::ESTALE)
    }

    pub(crate) fn child(&self, parent: u32, name: &[u8]) -> Option<u32> {
        self.names.get(&(parent, name.into())).map(|(id, _)| *id)
    }

    /// The position of an inode in the listing of its parent; `None` if that entry has been removed.
    pub(super) fn position(&self, node: &Node) -> Option<u64> {
        let (id, position) = self.names.get(&(node.parent, Arc::clone(&node.name)))?;
        (*id == node.inode.id).then_some(*position)
    }

    /// The entries after a position, each with its own position.
    pub(super) fn children(
        &self,
        id: u32,
        after: u64,
    ) -> impl Iterator<Item = (u64, &[u8], &Node)> {
        let entries = self.positions.range((id, after.saturating_add(1))..=(id, u64::MAX));
        entries.map(|((_, position), (id, name))| (*position, &**name, &self[*id]))
    }

    /// The entries before a position, in descending order.
    pub(super) fn children_before(
        &self,
        id: u32,
        before: u64,
    ) -> impl Iterator<Item = (u64, &[u8], &Node)> {
        let entries = self.positions.range((id, 0)..(id, before)).rev();
        entries.map(|((_, position), (id, name))| (*position, &**name, &self[*id]))
    }

    /// Continues a listing after the entry that had this position. The newest names come first, so a listing never
    /// reaches a name that was added after its start.
    pub(crate) fn list(
        &self,
        id: u32,
        after: u64,
    ) -> Result<impl Iterator<Item = (u64, &[u8], &Node)>, Errno> {
        let node = self.get(id)?;
        let parent = self.get(node.parent).unwrap_or(node);
        let dots = [(1, &b"."[..], node), (PARENT_POSITION, b"..", parent)];
        let before = if after > PARENT_POSITION { after } else { u64::MAX };
        Ok(dots.into_iter().filter(move |it| it.0 > after).chain(self.children_before(id, before)))
    }

    /// The path from the root to a name in a directory that has not been removed.
    pub(super) fn path(&self, mut parent: u32, name: &[u8]) -> Vec<u8> {
        let mut names = vec![name];
        while parent != ROOT {
            names.push(&self[parent].name);
            parent = self[parent].parent;
        }
        names.reverse();
        names.join(&b'/')
    }

    /// The path of an inode; only the former name if that entry has been removed.
    pub(crate) fn path_of(&self, id: u32) -> Vec<u8> {
        let node = &self[id];
        self.path(self.position(node).map_or(ROOT, |_| node.parent), &node.name)
    }

    pub(super) fn used(&self) -> u64 {
        self.used
    }

    /// What counts towards the limit on the number of files.
    pub(super) fn count(&self) -> u64 {
        self.nodes.len().max(self.names.len()) as u64
    }

    pub(super) fn allocate(&mut self, is_local: bool) -> u32 {
        let numbers = &mut self.numbers[usize::from(is_local)];
        numbers.freed.pop().unwrap_or_else(|| {
            let first = if is_local { FIRST_LOCAL } else { ROOT };
            while self.nodes.contains_key(&(first + numbers.searched)) {
                numbers.searched += 1;
            }
            first + numbers.searched
        })
    }

    pub(super) fn insert(&mut self, inode: Inode, is_local: bool) -> &mut Node {
        let (id, size) = (inode.id, inode.size);
        self.generation = self.generation.wrapping_add(1);
        let node = Node {
            atime: inode.mtime,
            inode,
            generation: self.generation,
            is_local,
            ..Node::default()
        };
        assert!(self.nodes.insert(id, Box::new(node)).is_none(), "inode {id} is in use");
        self.account(id, 0, RECORD_BYTES + size);
        &mut self[id]
    }

    /// Makes a WAL index, which has one entry, count as replicated.
    pub(super) fn make_replicated(&mut self, id: u32) {
        self[id].is_local = false;
        self.account(id, 0, 2 * RECORD_BYTES + self[id].inode.size);
    }

    pub(super) fn remove(&mut self, id: u32) {
        self.account(id, RECORD_BYTES + self[id].inode.size, 0);
        self.nodes.remove(&id);
        self.numbers[usize::from(id >= FIRST_LOCAL)].freed.push(id);
    }

    pub(super) fn resize(&mut self, id: u32, size: u64) {
        self.account(id, self[id].inode.size, size);
        self[id].inode.size = size;
    }

    /// Adds an entry, at the position of the entry that it replaces, if any.
    pub(super) fn attach(&mut self, parent: u32, name: &[u8], id: u32, position: Option<u64>) {
        assert!(
            self[id].is_local || !self[parent].is_local || super_journal_suffix(name).is_some(),
            "a local directory has only local files and super-journals"
        );
        let name: Arc<[u8]> = name.into();
        if self[id].inode.links == 0 || self.position(&self[id]).is_none() {
            let node = &mut self[id];
            (node.parent, node.name) = (parent, Arc::clone(&name));
        }
        let node = &mut self[id];
        node.inode.links += 1;
        if node.is_directory() {
            self[parent].subdirectories += 1;
        } else if let Some((companion, _)) = Companion::of(&name) {
            node.companion = Some(companion);
        }
        self.attachments += 1;
        let position = position.unwrap_or(PARENT_POSITION + self.attachments);
        self.names.insert((parent, Arc::clone(&name)), (id, position));
        self.positions.insert((parent, position), (id, name));
        self.account(id, 0, RECORD_BYTES);
    }

    /// Removes an entry, and returns its inode and its position.
    pub(super) fn detach(&mut self, parent: u32, name: &[u8]) -> Option<(u32, u64)> {
        let (id, position) = self.names.remove(&(parent, name.into()))?;
        self.positions.remove(&(parent, position));
        self[id].inode.links -= 1;
        self[parent].subdirectories -= u32::from(self[id].is_directory());
        self.account(id, RECORD_BYTES, 0);
        Some((id, position))
    }

    fn account(&mut self, id: u32, old: u64, new: u64) {
        if !self[id].is_local {
            self.used = self.used - old + new;
        }
    }
}

impl Index<u32> for Tree {
    type Output = Node;

    fn index(&self, id: u32) -> &Node {
        self.get(id).expect("the inode has an entry, or was checked")
    }
}

impl IndexMut<u32> for Tree {
    fn index_mut(&mut self, id: u32) -> &mut Node {
        self.get_mut(id).expect("the inode has an entry, or was checked")
    }
}
