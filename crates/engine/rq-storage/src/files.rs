//! The interface for every file operation of this crate ([`Files`], [`File`]), and its implementation by the real file
//! system.
//!
//! All code here that must survive a power cut reaches the disk through these traits, so that a test can simulate a
//! crash at any operation (`FaultFiles`). Files are created with mode 0600 and directories with 0700. Nothing here
//! retries, buffers or syncs implicitly: a write is durable only after [`File::sync_data`], a name only after
//! [`Files::sync_directory`].

use std::{
    fmt::Debug,
    fs, io,
    os::unix::fs::{DirBuilderExt as _, FileExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use crate::Error;

/// An open file. Shared between threads; positions are explicit.
pub trait File: Debug + Send + Sync {
    /// Reads up to `buffer.len()` bytes at `offset`; returns 0 at or beyond the end of the file.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Writes all of `bytes` at `offset`, extending the file if needed. Not durable yet.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Truncates the file, or extends it with zeros. Not durable yet.
    fn set_length(&self, length: u64) -> io::Result<()>;
    /// Extends an empty file with zeros and reserves their space, without writing them. Not durable yet. Fails on a file
    /// system that cannot do that.
    fn allocate(&self, _length: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Makes all earlier writes of this file durable, and its length. After an error it is unknown
    /// what is durable, and the caller must not retry.
    fn sync_data(&self) -> io::Result<()>;
    /// Returns the length in bytes.
    fn length(&self) -> io::Result<u64>;
}

/// The file system operations that a node's own files need.
pub trait Files: Debug + Send + Sync {
    /// Opens an existing file for reading and writing.
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>>;
    /// Creates a file that must not exist yet.
    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>>;
    /// Lists a directory, sorted by name.
    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>>;
    /// Returns whether a file or directory exists.
    fn exists(&self, path: &Path) -> io::Result<bool>;
    /// Renames a file within its directory, replacing any file with the new name.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file.
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Removes a file, and frees its space little by little. Handles that are still open see it shrink.
    fn remove_gradually(&self, path: &Path) -> io::Result<()> {
        self.remove(path)
    }
    /// Removes a directory with everything in it. For scratch data only: a crash may leave parts.
    fn remove_tree(&self, path: &Path) -> io::Result<()>;
    /// Creates one directory, mode 0700.
    fn create_directory(&self, path: &Path) -> io::Result<()>;
    /// Makes creations, renames and removals in a directory durable.
    fn sync_directory(&self, path: &Path) -> io::Result<()>;
    /// Returns the bytes an unprivileged process may still write to the file system of `path`.
    /// Fails if the file system reports no size.
    fn free_space(&self, path: &Path) -> io::Result<u64>;
    /// Returns the size of the file system of `path` in bytes.
    fn total_space(&self, _path: &Path) -> io::Result<u64> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Makes [`Self::free_space`] include what was truncated or removed so far, which may block.
    /// Returns whether the file system of `directory` needs that.
    fn settle_free_space(&self, _directory: &Path) -> io::Result<bool> {
        Ok(false)
    }
}

/// An entry in a directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DirectoryEntry {
    /// The full path.
    pub path: PathBuf,
    /// The last part of the path. Bytes that are not UTF-8 are replaced; this crate never creates such names.
    pub name: String,
    /// Whether the directory entry is a directory (a symbolic link is not).
    pub is_directory: bool,
}

/// The machine's own file system.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealFiles;

impl Files for RealFiles {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(fs::OpenOptions::new().read(true).write(true).open(path)?))
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let mut options = fs::OpenOptions::new();
        Ok(Arc::new(options.read(true).write(true).create_new(true).mode(0o600).open(path)?))
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            entries.push(DirectoryEntry {
                path: entry.path(),
                name: entry.file_name().to_string_lossy().into_owned(),
                is_directory: entry.file_type()?.is_dir(),
            });
        }
        entries.sort();
        Ok(entries)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        path.try_exists()
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_gradually(&self, path: &Path) -> io::Result<()> {
        crate::removal::remove(path)
    }

    fn remove_tree(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    fn create_directory(&self, path: &Path) -> io::Result<()> {
        fs::DirBuilder::new().mode(0o700).create(path)
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        fs::File::open(path)?.sync_all()
    }

    fn free_space(&self, path: &Path) -> io::Result<u64> {
        let statistics = statistics_of(path)?;
        Ok(statistics.f_bavail.saturating_mul(statistics.f_frsize))
    }

    fn total_space(&self, path: &Path) -> io::Result<u64> {
        let statistics = statistics_of(path)?;
        Ok(statistics.f_blocks.saturating_mul(statistics.f_frsize))
    }

    /// btrfs returns freed space only when it commits its transaction, by default every 30 seconds.
    /// Elsewhere a sync would only wait for the writes of other programs.
    #[cfg(target_os = "linux")]
    fn settle_free_space(&self, directory: &Path) -> io::Result<bool> {
        const BTRFS: i128 = 0x9123_683e;
        if i128::from(rustix::fs::statfs(directory)?.f_type) != BTRFS {
            return Ok(false);
        }
        rustix::fs::syncfs(fs::File::open(directory)?)?;
        Ok(true)
    }
}

/// Fails for a file system without a size, such as ramfs, which always reports no free blocks.
fn statistics_of(path: &Path) -> io::Result<rustix::fs::StatVfs> {
    let statistics = rustix::fs::statvfs(path)?;
    if statistics.f_blocks == 0 { Err(io::ErrorKind::Unsupported.into()) } else { Ok(statistics) }
}

impl File for fs::File {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        std::os::unix::fs::FileExt::read_at(self, buffer, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_all_at(bytes, offset)
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.set_len(length)
    }

    #[cfg(target_os = "linux")]
    fn allocate(&self, length: u64) -> io::Result<()> {
        Ok(rustix::fs::fallocate(self, rustix::fs::FallocateFlags::empty(), 0, length)?)
    }

    fn sync_data(&self) -> io::Result<()> {
        Self::sync_data(self)
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }
}

/// Fills `buffer` from `offset`, and returns how many bytes the file had.
pub(crate) fn read_full(file: &dyn File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buffer.len() {
        match file.read_at(&mut buffer[filled..], offset + filled as u64) {
            Ok(0) => break,
            Ok(count) => filled += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}

/// Reads a whole small file; `None` if it does not exist. Reads at most `limit` bytes, so that a
/// foreign file of that name cannot fill the memory. If `limit` bytes are returned, the file may be longer.
///
/// # Errors
/// The file cannot be opened or read.
pub fn read_small(files: &dyn Files, path: &Path, limit: usize) -> Result<Option<Vec<u8>>, Error> {
    let file = match files.open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Error::io("open", path, error)),
    };
    let mut bytes = vec![0; limit];
    let length =
        read_full(&*file, &mut bytes, 0).map_err(|error| Error::io("read", path, error))?;
    bytes.truncate(length);
    Ok(Some(bytes))
}

/// Replaces a small file as a whole: after a crash it holds the old or the new bytes, and once
/// this returns, the new ones.
///
/// # Errors
/// The disk is full or fails. The file then keeps the old bytes.
pub fn replace_small(files: &dyn Files, path: &Path, bytes: &[u8]) -> Result<(), Error> {
    let directory = parent(path);
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(".new");
    let temporary = PathBuf::from(temporary);
    // A temporary file left behind by a crash is removed first.
    if files.exists(&temporary).map_err(|error| Error::io("check for", &temporary, error))? {
        files.remove(&temporary).map_err(|error| Error::io("remove", &temporary, error))?;
    }
    let file = files.create(&temporary).map_err(|error| Error::io("create", &temporary, error))?;
    file.write_at(bytes, 0).map_err(|error| Error::io("write", &temporary, error))?;
    file.sync_data().map_err(|error| Error::io("sync", &temporary, error))?;
    files.rename(&temporary, path).map_err(|error| Error::io("replace", path, error))?;
    files.sync_directory(directory).map_err(|error| Error::io("sync", directory, error))
}

/// Returns the directory that contains a path.
pub(crate) fn parent(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if parent.as_os_str().is_empty() => Path::new("."),
        Some(parent) => parent,
        None => path,
    }
}

/// Whether an error shows that this program cannot have created a directory: it may not open it, the file system is
/// read-only, or its directories cannot be synced.
fn is_foreign_directory(kind: io::ErrorKind) -> bool {
    matches!(
        kind,
        io::ErrorKind::PermissionDenied
            | io::ErrorKind::ReadOnlyFilesystem
            | io::ErrorKind::InvalidInput
            | io::ErrorKind::Unsupported
    )
}

/// Makes the names of a directory and of its parents durable, except for those this program cannot have created.
pub(crate) fn sync_ancestors(files: &dyn Files, directory: &Path) -> Result<(), Error> {
    let mut path = directory;
    loop {
        let above = parent(path);
        match files.sync_directory(above) {
            Ok(()) => {}
            Err(error) if is_foreign_directory(error.kind()) => {}
            Err(error) => return Err(Error::io("sync", above, error)),
        }
        if above == path || above == Path::new(".") {
            return Ok(());
        }
        path = above;
    }
}
