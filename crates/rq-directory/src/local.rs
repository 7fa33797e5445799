//! Stores the contents of the files that stay on the host, each under its inode number.
//!
//! Their metadata is saved at a clean unmount, under the name of the directory's version. The next epoch keeps the files
//! only if it starts from that version. Otherwise a cache could describe other data than the directory has.

use std::{
    collections::{HashMap, hash_map::Entry},
    fs::{self, DirBuilder, File},
    io::{self, Write as _},
    ops::Range,
    os::unix::fs::{DirBuilderExt as _, FileExt as _},
    path::{Path, PathBuf},
};

use rq_mount_protocol::{
    Message as _,
    directory::{Metadata, Version},
};

use crate::rules::Tree;

const OPEN_FILES_MAX: usize = 128;

pub(crate) struct LocalFiles {
    directory: PathBuf,
    open: HashMap<u32, File>,
}

impl LocalFiles {
    /// Adds the files that were saved at the version `previous` to the tree, and deletes all others.
    pub(crate) fn open(directory: &Path, previous: Version, tree: &mut Tree) -> io::Result<Self> {
        DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
        let files = Self { directory: directory.to_owned(), open: HashMap::new() };
        let saved = fs::read(files.metadata_path(previous)).unwrap_or_default();
        let metadata = Metadata::decode(&saved[..]).ok().filter(|it| files.has_contents(it));
        tree.load(metadata.unwrap_or_default()).map_err(io::Error::other)?;
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.starts_with("epoch-") || name.parse().is_ok_and(|id| tree.get(id).is_err()) {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(files)
    }

    /// Whether the files are complete. They are not synced, and programs that clean up caches may delete them.
    fn has_contents(&self, metadata: &Metadata) -> bool {
        let mut files = metadata.inodes.iter().filter(|it| it.mode & libc::S_IFMT == libc::S_IFREG);
        files.all(|inode| fs::metadata(self.path(inode.id)).map_or(0, |it| it.len()) == inode.size)
    }

    pub(crate) fn save(&self, version: Version, metadata: &Metadata) -> io::Result<()> {
        if metadata.inodes.is_empty() {
            return Ok(());
        }
        let temporary = self.directory.join("epoch-new");
        let mut file = File::create(&temporary)?;
        file.write_all(&metadata.encode_to_vec())?;
        file.sync_all()?;
        fs::rename(temporary, self.metadata_path(version))
    }

    pub(crate) fn read(&mut self, id: u32, range: Range<u64>) -> io::Result<Vec<u8>> {
        let length = usize::try_from(range.end.saturating_sub(range.start));
        let mut data = vec![0; length.map_err(io::Error::other)?];
        self.file(id)?.read_exact_at(&mut data, range.start)?;
        Ok(data)
    }

    /// Writes to a file of this size. After a failure, the file still has that size.
    pub(crate) fn write(&mut self, id: u32, size: u64, offset: u64, data: &[u8]) -> io::Result<()> {
        let file = self.file(id)?;
        file.write_all_at(data, offset).inspect_err(|_| drop(file.set_len(size)))
    }

    pub(crate) fn truncate(&mut self, id: u32, size: u64) -> io::Result<()> {
        self.file(id)?.set_len(size)
    }

    pub(crate) fn remove(&mut self, id: u32) -> io::Result<()> {
        self.open.remove(&id);
        fs::remove_file(self.path(id))
    }

    fn file(&mut self, id: u32) -> io::Result<&File> {
        if self.open.len() >= OPEN_FILES_MAX {
            self.open.clear();
        }
        let path = self.path(id);
        Ok(match self.open.entry(id) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(
                File::options().read(true).write(true).create(true).truncate(false).open(path)?,
            ),
        })
    }

    fn path(&self, id: u32) -> PathBuf {
        self.directory.join(id.to_string())
    }

    fn metadata_path(&self, Version { epoch, serial }: Version) -> PathBuf {
        self.directory.join(format!("epoch-{epoch:016x}-{serial}"))
    }
}
