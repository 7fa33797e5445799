//! The operations on local files. All of them block; [`run`] moves them off the async threads.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, Read as _, Seek as _, SeekFrom, Write as _},
    ops::Range,
    path::{Path, PathBuf},
    time::SystemTime,
};

use bytes::Bytes;
use rustix::fs::{Access, Mode, OFlags};

use crate::{
    AtomicFile, BlobInfo, Error, Step, TemporaryName,
    atomic_file::{directory_of, keep_directory_owner, sync_directory_of},
    durability::sync_file,
    timeout::bounded,
};

/// Files are read and written in chunks of this size.
pub(crate) const CHUNK_BYTES: usize = 1 << 20;

/// One system call transfers at most this much, so that even a slow share shows progress.
pub(crate) const TRANSFER_BYTES: usize = 128 << 10;

tokio::task_local! {
    /// Set during a blocking call, whose thread can access files itself.
    pub(crate) static MAY_BLOCK: ();
}

/// Runs `work` on a blocking thread, and reports its error with `path`.
pub(crate) async fn run<T: Send + 'static>(
    path: &Path,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> Result<T, Error> {
    let owned = path.to_owned();
    let step = Step::current();
    let run = move || {
        let result = step.clone().blocking_scope(|| bounded(&owned, work));
        step.advance();
        result
    };
    if MAY_BLOCK.try_with(|()| ()).is_ok() {
        return run().map_err(Error::file(path));
    }
    let result = tokio::task::spawn_blocking(run).await;
    result.unwrap_or_else(|panic| Err(io::Error::other(panic))).map_err(Error::file(path))
}

/// Converts "not found" to `None`.
pub(crate) fn optional<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Checks that this process may create files in a directory, or may create that directory.
pub fn check_writable(directory: &Path) -> io::Result<()> {
    for ancestor in std::path::absolute(directory)?.ancestors() {
        let access = rustix::fs::access(ancestor, Access::WRITE_OK | Access::EXEC_OK);
        if optional(access.map_err(io::Error::from))?.is_some() {
            break;
        }
    }
    Ok(())
}

/// Describes the file at `path`, following symbolic links; `None` if it is not a regular file.
pub(crate) fn info(path: &Path) -> io::Result<Option<BlobInfo>> {
    let metadata = fs::metadata(path)?;
    Ok(metadata.is_file().then(|| BlobInfo {
        name: path.file_name().unwrap_or_default().to_string_lossy().into_owned(),
        bytes: metadata.len(),
        modified: metadata.modified().unwrap_or(SystemTime::UNIX_EPOCH),
    }))
}

/// Lists the regular files in a directory, from the name `first` on. Skips names that are not UTF-8, broken links, and files deleted meanwhile.
pub(crate) fn list(directory: &Path, first: &str) -> io::Result<Vec<BlobInfo>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        Step::current().advance();
        // A subdirectory may be the mount point of a share that hangs. Its type needs no access.
        let is_directory = entry.file_type().is_ok_and(|kind| kind.is_dir());
        if !is_directory && entry.file_name().to_str().is_some_and(|name| name >= first) {
            match optional(info(&entry.path())) {
                Err(_) if entry.path().is_symlink() => {}
                found => files.extend(found?.flatten()),
            }
        }
    }
    Ok(files)
}

/// Lists the subdirectories. Skips symbolic links, and names that are not UTF-8.
pub(crate) fn directories(directory: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in optional(fs::read_dir(directory))?.into_iter().flatten() {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            names.extend(entry.file_name().into_string());
        }
    }
    Ok(names)
}

pub(crate) fn read_range(path: &Path, range: Range<u64>) -> io::Result<Bytes> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(range.start))?;
    read_up_to(&file, range.end - range.start)
}

/// Reads `length` bytes from the current position, or fewer at the end of the file.
pub(crate) fn read_up_to(file: &File, length: u64) -> io::Result<Bytes> {
    let mut bytes = Vec::with_capacity(usize::try_from(length).unwrap_or_default());
    let mut rest = file.take(length);
    while rest.by_ref().take(TRANSFER_BYTES as u64).read_to_end(&mut bytes)? > 0 {
        Step::current().advance();
    }
    Ok(bytes.into())
}

/// Writes at the current position.
pub(crate) fn write_all(mut file: &File, bytes: &[u8]) -> io::Result<()> {
    for part in bytes.chunks(TRANSFER_BYTES) {
        file.write_all(part)?;
        Step::current().advance();
    }
    Ok(())
}

/// Appends the rest of `source` to `target`.
fn append(source: &File, target: &File) -> io::Result<()> {
    loop {
        let chunk = read_up_to(source, CHUNK_BYTES as u64)?;
        write_all(target, &chunk)?;
        if chunk.len() < CHUNK_BYTES {
            return Ok(());
        }
        // Sync each chunk, so that a Raft log on the same disk never waits behind one large sync.
        sync_file(target)?;
    }
}

/// Copies `source` to a new file with this modification time. Returns false if the name is taken.
pub(crate) fn create_from(path: &Path, source: &File, modified: SystemTime) -> io::Result<bool> {
    let file = AtomicFile::create(path, TemporaryName::Upload)?;
    append(source, file.as_file())?;
    file.as_file().set_modified(modified)?;
    match file.commit_new() {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
        committed => committed.map(|()| true),
    }
}

/// Copies a file with its permissions, replacing `to`.
pub(crate) fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let file = AtomicFile::create(to, TemporaryName::Upload)?;
    let source = File::open(from)?;
    file.as_file().set_permissions(source.metadata()?.permissions())?;
    append(&source, file.as_file())?;
    file.commit()
}

/// Replaces a file if it holds `expected` (`None`: if it is missing), under the directory's `.lock` file.
pub(crate) fn swap(path: &Path, expected: Option<&[u8]>, content: &[u8]) -> io::Result<bool> {
    let file = AtomicFile::with_content(path, content)?;
    // Sync before locking, so that the lock is held only briefly.
    sync_file(file.as_file())?;
    let lock_path = path.with_file_name(".lock");
    let lock = File::create_new(&lock_path)
        .inspect(|lock| keep_directory_owner(lock, path))
        .or_else(|_| File::options().write(true).open(&lock_path))?;
    lock.lock()?;
    if optional(fs::read(path))?.as_deref() != expected {
        return Ok(false);
    }
    file.commit().map(|()| true)
}

/// Durably creates the missing directories above `path`.
pub fn create_parents(path: &Path) -> io::Result<()> {
    let directory = directory_of(path);
    let missing: Vec<PathBuf> =
        directory.ancestors().take_while(|above| !above.exists()).map(Into::into).collect();
    fs::create_dir_all(directory)?;
    missing.iter().rev().filter(|created| !created.as_os_str().is_empty()).try_for_each(|created| {
        let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        keep_directory_owner(&rustix::fs::open(created, flags, Mode::empty())?.into(), created);
        sync_directory_of(created)
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;
    use crate::{BlobStore, BlockingStore as _};

    #[test]
    fn the_permission_to_write_is_checked_without_writing() {
        let directory = tempfile::tempdir().unwrap();
        let archive = directory.path().join("archive");
        let store = BlobStore::directory(&archive).into_blocking();
        store.check_local_permission("rq").unwrap();
        assert!(!archive.exists());

        fs::write(&archive, "not a directory").unwrap();
        store.check_local_permission("rq").unwrap_err();
        fs::remove_file(&archive).unwrap();

        // The mode does not restrict root, so a real write gives the expected result.
        fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o500)).unwrap();
        let is_permitted = store.check_local_permission("rq").is_ok();
        assert_eq!(is_permitted, fs::create_dir(&archive).is_ok());
    }
}
