//! Removes large files without delaying the log.
//!
//! A file system that frees a gigabyte at once can keep the disk busy for half a second, especially if it is mounted
//! with `discard`. Syncs of the log wait meanwhile. So the file is unlinked at once, and a background thread frees its
//! space in chunks.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{LazyLock, mpsc},
    thread,
    time::Instant,
};

/// How many bytes of a removed file are freed at a time.
const CHUNK_BYTES: u64 = 2 << 20;
/// With less free space than this, plus space for a few more such files, the space is freed at once because it may be
/// needed.
const AMPLE_FREE_BYTES: u64 = 2 << 30;
/// The maximum number of files that may be queued, each with two descriptors. Further files are freed at once.
const QUEUE_LENGTH_MAX: usize = 160;

/// Unlinked files, each with its former directory.
static QUEUE: LazyLock<mpsc::SyncSender<(File, File)>> = LazyLock::new(|| {
    let (queue, files) = mpsc::sync_channel(QUEUE_LENGTH_MAX);
    // After any failure, closing the file frees the rest.
    let work = move || files.iter().for_each(|(file, directory)| drop(shrink(&file, &directory)));
    drop(thread::Builder::new().name("rq-remover".to_owned()).spawn(work));
    queue
});

/// Removes a file that is no longer read. Its content is left untouched if it has another hard link.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    let metadata = fs::symlink_metadata(path)?;
    let directory = path.with_file_name(".");
    let has_space = || {
        rustix::fs::statvfs(&directory).is_ok_and(|disk| {
            disk.f_bavail.saturating_mul(disk.f_frsize) > AMPLE_FREE_BYTES + 4 * metadata.len()
        })
    };
    // A file with another hard link may be the database. Opening and closing it would drop SQLite's locks.
    let is_gradual =
        metadata.is_file() && metadata.nlink() == 1 && metadata.len() > CHUNK_BYTES && has_space();
    let open = || File::options().write(true).open(path).ok().zip(File::open(&directory).ok());
    let opened = is_gradual.then(open).flatten();
    fs::remove_file(path)?;
    if let Some(opened) =
        opened.filter(|(file, _)| file.metadata().is_ok_and(|now| now.nlink() == 0))
    {
        drop(QUEUE.try_send(opened));
    }
    Ok(())
}

fn shrink(file: &File, directory: &File) -> io::Result<()> {
    for chunks in (0..file.metadata()?.len().div_ceil(CHUNK_BYTES)).rev() {
        let began = Instant::now();
        // The first sync keeps a power cut from bringing back a truncated file. Later ones make a journaling file
        // system free the previous chunk.
        directory.sync_all()?;
        file.set_len(chunks * CHUNK_BYTES)?;
        thread::sleep(began.elapsed());
    }
    Ok(())
}

/// The path of a file that is removed gradually when this value is dropped. The file must not be read afterwards.
#[derive(Debug)]
pub struct Disposable(pub PathBuf);

impl Drop for Disposable {
    fn drop(&mut self) {
        match remove(&self.0) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::warn!(component = "store", "cannot remove {}: {error}", self.0.display());
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_file_without_hard_links_is_truncated() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name| directory.path().join(name);
        let [kept, gone] = ["kept", "gone"].map(|name| File::create(path(name)).unwrap());
        kept.set_len(3 * CHUNK_BYTES).and_then(|()| gone.set_len(3 * CHUNK_BYTES)).unwrap();
        fs::hard_link(path("kept"), path("hard")).unwrap();
        std::os::unix::fs::symlink(path("kept"), path("soft")).unwrap();
        drop(["hard", "soft", "gone", "missing"].map(|name| Disposable(path(name))));
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 1);
        // Files are truncated in order. This one is queued even if the disk is short of space.
        QUEUE.send((gone.try_clone().unwrap(), File::open(&directory).unwrap())).unwrap();
        assert!((0..6000).any(|_| {
            thread::sleep(std::time::Duration::from_millis(10));
            gone.metadata().unwrap().len() == 0
        }));
        assert_eq!(kept.metadata().unwrap().len(), 3 * CHUNK_BYTES);
    }
}
