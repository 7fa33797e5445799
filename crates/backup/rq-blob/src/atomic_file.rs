//! Writes a local file atomically: under a temporary name, then fsync, rename, and fsync of the directory.

use std::{
    fs::{File, Permissions},
    io::{self, Write},
    os::{
        fd::AsRawFd as _,
        unix::fs::{MetadataExt as _, PermissionsExt as _, fchown},
    },
    path::{Path, PathBuf},
};

use rustix::fs::{AtFlags, CWD, linkat};
use tempfile::{Builder, TempPath};

use crate::durability::sync_file;

/// The prefix of [`TemporaryName::Upload`].
const UPLOAD_PREFIX: &str = ".upload-";

/// The mode of a new output file, before the umask.
const OUTPUT_MODE: u32 = 0o666;

/// How the temporary file is named. Operators see these names after a crash, so the manual documents both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TemporaryName {
    /// `.upload-XXXXXX`
    #[default]
    Upload,
    /// `.NAME.XXXXXX.partial`. The caller must lock the file, or the next backup removes it as a leftover.
    Partial,
}

/// A file that gets its name only when it is committed. Dropping it removes the temporary file.
#[derive(Debug)]
pub struct AtomicFile {
    file: File,
    /// `None` while the file has no name at all.
    temporary: Option<TempPath>,
    path: PathBuf,
}

impl AtomicFile {
    /// Creates an empty temporary file with mode 0600 in the directory of `path`.
    ///
    /// # Errors
    /// The directory is missing or not writable.
    pub fn create(path: &Path, name: TemporaryName) -> io::Result<Self> {
        let (prefix, suffix) = match name {
            TemporaryName::Upload => (UPLOAD_PREFIX.to_owned(), ""),
            TemporaryName::Partial => {
                (format!(".{}.", path.file_name().unwrap_or_default().display()), ".partial")
            }
        };
        let (file, temporary) = Builder::new()
            .prefix(&prefix)
            .suffix(suffix)
            .tempfile_in(directory_of(path))?
            .into_parts();
        keep_directory_owner(&file, path);
        Ok(Self { file, temporary: Some(temporary), path: path.to_owned() })
    }

    /// Creates a file that behaves like a shell's redirection to `path`: a symbolic link is followed, and an existing
    /// file keeps its mode and owner. Where the file system has unnamed files, even a crash leaves nothing behind.
    /// Finish with [`commit_output`](Self::commit_output).
    ///
    /// # Errors
    /// The directory is missing or not writable.
    pub fn for_output(path: &Path) -> io::Result<Self> {
        let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
        let directory = directory_of(&path);
        // Check the directory first, or the error would name the temporary file.
        directory.metadata()?;
        let (file, temporary) = if let Some(file) = unnamed_file(directory) {
            (file, None)
        } else {
            let mode = Permissions::from_mode(OUTPUT_MODE);
            let (file, name) = Builder::new()
                .prefix(UPLOAD_PREFIX)
                .permissions(mode)
                .tempfile_in(directory)?
                .into_parts();
            (file, Some(name))
        };
        if let Ok(old) = path.metadata() {
            // If this is not permitted, the old file is overwritten in place.
            drop(fchown(&file, Some(old.uid()), Some(old.gid())));
            file.set_permissions(old.permissions())?;
        }
        Ok(Self { file, temporary, path })
    }

    /// Creates a temporary file for `path` that holds `content`.
    ///
    /// # Errors
    /// The file cannot be created or written.
    pub fn with_content(path: &Path, content: &[u8]) -> io::Result<Self> {
        let file = Self::create(path, TemporaryName::Upload)?;
        file.as_file().write_all(content)?;
        Ok(file)
    }

    /// The open temporary file, for writing and for setting attributes.
    pub fn as_file(&self) -> &File {
        &self.file
    }

    /// The current path of the temporary file.
    ///
    /// # Panics
    /// The file comes from [`for_output`](Self::for_output), and has no name.
    pub fn temporary_path(&self) -> &Path {
        self.temporary.as_deref().expect("only an output file is unnamed")
    }

    /// Makes the file durable under its name, replacing any existing file.
    ///
    /// # Errors
    /// The path then holds the old file or the complete new one.
    pub fn commit(mut self) -> io::Result<()> {
        self.sync_and_name()?.persist(&self.path)?;
        sync_directory_of(&self.path)
    }

    /// Like [`commit`](Self::commit), but overwrites a file in place if it is a mount point or would change its owner.
    ///
    /// # Errors
    /// Such a file may then be partly written.
    pub fn commit_output(mut self) -> io::Result<()> {
        let mut temporary = self.sync_and_name()?;
        let new = self.file.metadata()?;
        let changes_owner =
            self.path.metadata().is_ok_and(|old| (old.uid(), old.gid()) != (new.uid(), new.gid()));
        if !changes_owner {
            match temporary.persist(&self.path) {
                Ok(()) => return sync_directory_of(&self.path),
                Err(failure) if failure.error.kind() == io::ErrorKind::ResourceBusy => {
                    temporary = failure.path;
                }
                Err(failure) => return Err(failure.error),
            }
        }
        let mut content = File::open(&temporary)?;
        let mut target = File::create(&self.path)?;
        io::copy(&mut content, &mut target)?;
        sync_file(&target)
    }

    /// Like [`commit`](Self::commit), but never replaces a file.
    ///
    /// # Errors
    /// [`io::ErrorKind::AlreadyExists`] if the name is taken.
    pub fn commit_new(mut self) -> io::Result<()> {
        self.sync_and_name()?.persist_noclobber(&self.path)?;
        sync_directory_of(&self.path)
    }

    /// Removes the temporary file, as dropping does, but reports a failure.
    pub(crate) fn discard(self) -> io::Result<()> {
        self.temporary.map_or(Ok(()), TempPath::close)
    }

    /// Syncs the file and returns its temporary name. An unnamed file gets one, because a link cannot replace a file.
    fn sync_and_name(&mut self) -> io::Result<TempPath> {
        sync_file(&self.file)?;
        if let Some(name) = self.temporary.take() {
            return Ok(name);
        }
        let unnamed = format!("/proc/self/fd/{}", self.file.as_raw_fd());
        let link = |name: &Path| Ok(linkat(CWD, &unnamed, CWD, name, AtFlags::SYMLINK_FOLLOW)?);
        Ok(Builder::new()
            .prefix(UPLOAD_PREFIX)
            .make_in(directory_of(&self.path), link)?
            .into_temp_path())
    }
}

impl Write for AtomicFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(target_os = "linux")]
fn unnamed_file(directory: &Path) -> Option<File> {
    use rustix::fs::{Mode, OFlags, open};
    let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
    open(directory, flags, Mode::from_raw_mode(OUTPUT_MODE)).ok().map(File::from)
}

#[cfg(not(target_os = "linux"))]
fn unnamed_file(_: &Path) -> Option<File> {
    None
}

/// Gives a file that root has just created for `path` to the owner of its directory. Otherwise a command run with `sudo`
/// would lock the service's user out.
pub fn keep_directory_owner(file: &File, path: &Path) {
    if rustix::process::geteuid().is_root()
        && let Ok(directory) = directory_of(path).metadata()
        && directory.uid() != 0
    {
        // Some file systems have no owners, or do not let root change them.
        drop(fchown(file, Some(directory.uid()), Some(directory.gid())));
    }
}

/// The directory that contains `path`; `.` for a bare file name.
pub(crate) fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Makes the directory entry of `path` durable.
pub(crate) fn sync_directory_of(path: &Path) -> io::Result<()> {
    sync_file(&File::open(directory_of(path))?)
}
