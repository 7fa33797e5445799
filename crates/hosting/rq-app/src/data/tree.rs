//! The metadata of a directory in memory.

use std::{
    collections::{BTreeMap, HashSet},
    ffi::OsStr,
    io,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use rq_mount_protocol::directory::{Entry, FileRange, FileType, Inode, RECORD_BYTES, ROOT};
use rq_terminal::failure::{Exit, Failure};

/// Files are copied in ranges of this size, which is a multiple of the size of a chunk.
pub(super) const RANGE_BYTES: u32 = 128 << 10;

/// The contents of the files of a [`Tree`].
pub(super) trait Contents {
    /// Reads a range of a file.
    fn read(&self, range: FileRange) -> Result<Vec<u8>, Failure>;
}

/// The inodes and the entries of a directory.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Tree {
    pub(super) inodes: BTreeMap<u32, Inode>,
    /// Ordered by parent and name.
    pub(super) entries: Vec<Entry>,
}

impl Tree {
    /// The space that counts towards the size limit.
    pub(super) fn used(&self) -> u64 {
        RECORD_BYTES * (self.inodes.len() + self.entries.len()) as u64
            + self.inodes.values().map(|it| it.size).sum::<u64>()
    }

    pub(super) fn ranges(&self) -> impl Iterator<Item = FileRange> {
        self.inodes.values().flat_map(ranges)
    }

    /// The total length of the regular files.
    pub(super) fn content_bytes(&self) -> u64 {
        self.inodes
            .values()
            .filter(|it| it.file_type() == Some(FileType::Regular))
            .map(|it| it.size)
            .sum()
    }

    /// The number of files and their size, for messages.
    pub(super) fn summary(&self) -> String {
        let files =
            self.inodes.values().filter(|it| it.file_type() != Some(FileType::Directory)).count();
        format!(
            "{files} file{} ({})",
            if files == 1 { "" } else { "s" },
            rq_api::status::friendly_bytes(self.content_bytes())
        )
    }

    /// Lists the relative paths below the root, each directory before its contents. Only directories are entered, and
    /// each of them once, so no path leads through a link, and a cycle ends.
    pub(super) fn walk(&self) -> impl Iterator<Item = (PathBuf, &Inode)> {
        let children = |parent| {
            let start = self.entries.partition_point(|it| it.parent < parent);
            self.entries[start..].iter().take_while(move |it| it.parent == parent)
        };
        let (mut stack, mut directory, mut entered) =
            (vec![children(ROOT)], PathBuf::new(), HashSet::from([ROOT]));
        std::iter::from_fn(move || {
            loop {
                let Some(entry) = stack.last_mut()?.next() else {
                    stack.pop();
                    directory.pop();
                    continue;
                };
                let Some(inode) = self.inodes.get(&entry.inode) else { continue };
                let path = directory.join(OsStr::from_bytes(&entry.name));
                if inode.file_type() == Some(FileType::Directory) {
                    if !entered.insert(inode.id) {
                        continue;
                    }
                    stack.push(children(inode.id));
                    directory.clone_from(&path);
                }
                return Some((path, inode));
            }
        })
    }

    /// The inode that has this name in a directory.
    pub(super) fn child(&self, parent: u32, name: &OsStr) -> Option<&Inode> {
        self.inodes.get(&self.entries[self.position(parent, name).ok()?].inode)
    }

    fn position(&self, parent: u32, name: &OsStr) -> Result<usize, usize> {
        self.entries.binary_search_by(|entry| {
            (entry.parent, &entry.name[..]).cmp(&(parent, name.as_bytes()))
        })
    }

    /// Gives an inode a name, which replaces an existing entry.
    pub(super) fn link(&mut self, parent: u32, name: &OsStr, inode: u32) {
        match self.position(parent, name) {
            Ok(index) => self.entries[index].inode = inode,
            Err(index) => self
                .entries
                .insert(index, Entry { parent, name: name.as_bytes().to_vec().into(), inode }),
        }
    }

    /// Adds an inode under a name, and returns its new number.
    pub(super) fn insert(&mut self, parent: u32, name: &OsStr, inode: Inode) -> u32 {
        let id = self.inodes.last_key_value().map_or(ROOT, |(last, _)| last + 1);
        self.inodes.insert(id, Inode { id, links: 1, ..inode });
        self.link(parent, name, id);
        id
    }

    /// Removes a file with one name, or an empty directory, if a relative path leads to one.
    pub(super) fn remove_leaf(&mut self, path: &Path) {
        let found = path.iter().try_fold(ROOT, |parent, name| Some(self.child(parent, name)?.id));
        if let Some(id) = found.filter(|id| {
            self.inodes[id].links == 1 && self.entries.iter().all(|entry| entry.parent != *id)
        }) {
            self.entries.retain(|entry| entry.inode != id);
            self.inodes.remove(&id);
        }
    }

    /// Finds or adds the directories of a relative path, and returns the last one. New directories belong to root.
    pub(super) fn make_directories(&mut self, path: &Path, mode: u32) -> Result<u32, Failure> {
        path.iter().filter(|name| *name != ".").try_fold(ROOT, |parent, name| {
            match self.child(parent, name) {
                Some(existing) if existing.file_type() == Some(FileType::Directory) => {
                    Ok(existing.id)
                }
                Some(_) => Err(Failure::new(
                    Exit::Refused,
                    format!(
                        "rq needs the directory {}, but a file is in the way; rename that file",
                        path.display()
                    ),
                )),
                None => Ok(self.insert(
                    parent,
                    name,
                    Inode { mode: 0o040_000 | mode, uid: 0, gid: 0, ..self.inodes[&ROOT].clone() },
                )),
            }
        })
    }

    /// Checks that all names are valid and unique, and that they form one tree.
    pub(super) fn check(&self) -> Result<(), &'static str> {
        self.inodes.values().try_for_each(Inode::check)?;
        self.entries.iter().try_for_each(Entry::check)?;
        let is_tree = self.inodes.contains_key(&ROOT)
            && self.entries.is_sorted_by(|a, b| (a.parent, &a.name) < (b.parent, &b.name))
            && self.walk().count() == self.entries.len();
        if is_tree { Ok(()) } else { Err("its names do not form a tree") }
    }
}

/// Divides a regular file into ranges; other types have none.
pub(super) fn ranges(inode: &Inode) -> impl Iterator<Item = FileRange> {
    let size = if inode.file_type() == Some(FileType::Regular) { inode.size } else { 0 };
    (0..size).step_by(RANGE_BYTES as usize).map(move |offset| FileRange {
        inode: inode.id,
        offset,
        length: u32::try_from(size - offset).unwrap_or(u32::MAX).min(RANGE_BYTES),
    })
}

/// The permissions of an exported file. A faulty host must not be able to leave a set-user-ID program on the machine
/// that exports its directory.
pub(super) fn permissions(inode: &Inode) -> u32 {
    inode.mode & if inode.file_type() == Some(FileType::Regular) { 0o1777 } else { 0o7777 }
}

/// Whether bytes can be left out as a hole.
pub(super) fn is_hole(bytes: &[u8]) -> bool {
    bytes.chunks(4096).all(|it| it == &[0; 4096][..it.len()])
}

/// Returns a function that adds the path to an error.
pub(super) fn failed_at(path: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| {
        let exit =
            if error.kind() == io::ErrorKind::NotFound { Exit::NotFound } else { Exit::Failed };
        Failure::new(exit, format!("{}: {error}", path.display()))
    }
}
