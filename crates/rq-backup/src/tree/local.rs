//! A [`Tree`] in a folder. A file is written under a temporary name, synced, and renamed.

use std::{
    fmt,
    fs::{self, File},
    io::{self, ErrorKind, Read as _, Seek as _, SeekFrom, Write as _},
    ops::Range,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use jiff::Timestamp;
use tempfile::NamedTempFile;

use super::{Tree, Version};
use crate::{Error, Object};

/// A file is synced after this many bytes, because a log on the same disk waits for each sync.
const PIECE_BYTES: u64 = 1 << 20;

/// The folder.
pub(super) struct Local(pub(super) PathBuf);

impl Local {
    fn with<T>(&self, name: &str, work: impl FnOnce(&Path) -> io::Result<T>) -> Result<T, Error> {
        let path = self.0.join(name);
        work(&path).map_err(Error::file(path))
    }
}

impl Tree for Local {
    fn list(&self, folder: &str) -> Result<Vec<Object>, Error> {
        self.with(folder, |path| {
            let mut objects = Vec::new();
            for entry in if_there(fs::read_dir(path))?.into_iter().flatten() {
                let entry = entry?;
                let Some(data) = if_there(entry.metadata())? else { continue };
                let name = entry.file_name().to_string_lossy().into_owned();
                objects.push(Object { name, bytes: data.len(), modified: data.modified()? });
            }
            Ok(objects)
        })
    }

    fn read(&self, name: &str, range: Range<u64>) -> Result<Bytes, Error> {
        self.with(name, |path| {
            let (mut file, length) = (File::open(path)?, range.end - range.start);
            file.seek(SeekFrom::Start(range.start))?;
            let mut bytes = Vec::with_capacity(usize::try_from(length).unwrap_or_default());
            file.take(length).read_to_end(&mut bytes)?;
            Ok(bytes.into())
        })
    }

    fn create(&self, name: &str, from: &Path, time: Timestamp) -> Result<bool, Error> {
        let source = File::open(from).map_err(Error::file(from))?;
        self.with(name, |path| {
            let mut file = temporary(path)?;
            while io::copy(&mut (&source).take(PIECE_BYTES), file.as_file_mut())? == PIECE_BYTES {
                file.as_file().sync_data()?;
            }
            file.as_file().set_modified(time.into())?;
            file.as_file().sync_all()?;
            match file.persist_noclobber(path) {
                Ok(_) => sync_name(path).map(|()| true),
                Err(failed) if failed.error.kind() == ErrorKind::AlreadyExists => Ok(false),
                Err(failed) => Err(failed.error),
            }
        })
    }

    fn get(&self, name: &str) -> Result<Option<Version>, Error> {
        let content = self.with(name, |path| if_there(fs::read(path)))?;
        Ok(content.map(|content| Version { content: content.into(), ..Version::default() }))
    }

    fn put(&self, name: &str, content: Bytes) -> Result<(), Error> {
        self.with(name, |path| {
            written(path, &content)?.persist(path)?;
            sync_name(path)
        })
    }

    fn swap(
        &self,
        name: &str,
        before: Option<&Version>,
        content: Bytes,
    ) -> Result<Option<Version>, Error> {
        self.with(name, |path| {
            let file = written(path, &content)?;
            let lock = File::create(path.with_file_name(".lock"))?;
            lock.lock()?;
            if if_there(fs::read(path))?.as_deref() != before.map(|before| &*before.content) {
                return Ok(None);
            }
            file.persist(path)?;
            drop(lock);
            sync_name(path)?;
            Ok(Some(Version { content, ..Version::default() }))
        })
    }

    fn delete(&self, name: &str) -> Result<(), Error> {
        self.with(name, |path| if_there(fs::remove_file(path)).map(drop))
    }
}

impl fmt::Display for Local {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.display().fmt(f)
    }
}

fn if_there<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn folder_of(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}

fn sync_name(path: &Path) -> io::Result<()> {
    File::open(folder_of(path))?.sync_all()
}

/// A new file beside `path`. Folders that are missing are made.
fn temporary(path: &Path) -> io::Result<NamedTempFile> {
    let missing: Vec<_> = path.ancestors().skip(1).take_while(|folder| !folder.exists()).collect();
    fs::create_dir_all(folder_of(path))?;
    missing.into_iter().try_for_each(sync_name)?;
    tempfile::Builder::new().prefix(".upload-").tempfile_in(folder_of(path))
}

/// Creates a temporary file with this content, and syncs it.
fn written(path: &Path, content: &[u8]) -> io::Result<NamedTempFile> {
    let mut file = temporary(path)?;
    file.write_all(content)?;
    file.as_file().sync_all()?;
    Ok(file)
}
