//! Stores the contents of the files that stay on the host, each under its inode number.
//!
//! Their metadata is saved at a clean unmount, under the name of the directory's version. The next epoch keeps the files
//! only if it starts from that version. Otherwise a cache could describe other data than the directory has.
//!
//! A killed host saves nothing, so a symbolic link beside each file records its path for `local_failure`.

use std::{
    collections::{HashMap, hash_map::Entry},
    ffi::OsStr,
    fs::{self, DirBuilder, File},
    io::{self, Write as _},
    ops::Range,
    os::unix::{
        ffi::OsStrExt as _,
        fs::{DirBuilderExt as _, FileExt as _, symlink},
    },
    path::{Path, PathBuf},
};

use rq_mount_protocol::{
    Message as _,
    directory::{Metadata, Version},
};

use crate::rules::{Node, Tree};

const OPEN_FILES_MAX: usize = 128;
/// The extension of the link that records a path.
pub(crate) const NAME_EXTENSION: &str = "name";
/// Exists from the start of an epoch until the metadata is saved.
pub(crate) const UNSAVED_MARKER: &str = "unsaved";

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
            let id = name.split('.').next().and_then(|stem| stem.parse().ok());
            let is_obsolete = |id| !tree.get(id).is_ok_and(Node::is_local_file);
            if name.starts_with("epoch-") || id.is_some_and(is_obsolete) {
                fs::remove_file(entry.path())?;
            } else if let Some(id) = id
                && !files.name_path(id).is_symlink()
            {
                files.record_path(id, tree);
            }
        }
        File::create(directory.join(UNSAVED_MARKER))?;
        Ok(files)
    }

    /// Records the path of a file, or that it has none. The record only serves diagnosis, so a failure is ignored.
    pub(crate) fn record_path(&self, id: u32, tree: &Tree) {
        let link = self.name_path(id);
        drop(fs::remove_file(&link));
        if tree[id].inode.links > 0 {
            drop(symlink(OsStr::from_bytes(&tree.path_of(id)), link));
        }
    }

    /// Whether the files are complete. They are not synced, and programs that clean up caches may delete them.
    fn has_contents(&self, metadata: &Metadata) -> bool {
        let mut files = metadata.inodes.iter().filter(|it| it.mode & libc::S_IFMT == libc::S_IFREG);
        files.all(|inode| fs::metadata(self.path(inode.id)).map_or(0, |it| it.len()) == inode.size)
    }

    pub(crate) fn save(&self, version: Version, metadata: &Metadata) -> io::Result<()> {
        if !metadata.inodes.is_empty() {
            let temporary = self.directory.join("epoch-new");
            let mut file = File::create(&temporary)?;
            file.write_all(&metadata.encode_to_vec())?;
            file.sync_all()?;
            fs::rename(temporary, self.metadata_path(version))?;
        }
        drop(fs::remove_file(self.directory.join(UNSAVED_MARKER)));
        Ok(())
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

    fn name_path(&self, id: u32) -> PathBuf {
        self.path(id).with_extension(NAME_EXTENSION)
    }

    fn metadata_path(&self, Version { epoch, serial }: Version) -> PathBuf {
        self.directory.join(format!("epoch-{epoch:016x}-{serial}"))
    }
}
