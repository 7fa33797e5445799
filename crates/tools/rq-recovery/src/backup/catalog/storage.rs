//! Adapts [`rq_blob`] to the command line: takes paths or URLs, and reports errors with exit codes.

use std::{fmt, fs, io::ErrorKind, path::Path, time::SystemTime};

use futures_util::TryStreamExt as _;
use jiff::Timestamp;
use rq_backup::DirectoryEntry;
use rq_blob::{Blob, BlobStore, Error, UnknownData, timeout::bounded};
use rq_command::{Location, cloud, files::unreadable, store_timeout};
use rq_terminal::failure::{Exit, Failure};

/// The maximum that is read of a manifest or another small file.
const SMALL_BYTES_MAX: usize = 1 << 20;

/// A local file or a cloud object. It need not exist.
#[derive(Clone, Debug)]
pub(crate) struct File(Blob);

impl File {
    /// The file that a path or URL names.
    ///
    /// # Errors
    /// The URL is incomplete.
    pub(crate) fn of(location: &Location) -> Result<Self, Failure> {
        let blob = cloud::bucket(location)?.or_else(|| location.local().map(Blob::file));
        blob.map(Self).ok_or_else(not_stored)
    }

    pub(super) fn location(&self) -> Location {
        self.local_path().map_or_else(|| Location::Url(self.to_string()), Location::from)
    }

    /// The file whose name is this one's plus `suffix`.
    ///
    /// # Errors
    /// The result is not a valid object name.
    pub(crate) fn with_suffix(&self, suffix: &str) -> Result<Self, Failure> {
        let invalid = |error| Failure::new(Exit::Usage, format!("{self}{suffix}: {error}"));
        self.0.with_suffix(suffix).map(Self).map_err(invalid)
    }

    /// The path of a local file.
    pub(super) fn local_path(&self) -> Option<&Path> {
        self.0.local_path()
    }

    /// Whether this is a local file that this user may not read.
    pub(super) fn is_forbidden(&self) -> bool {
        let open = |path: &Path| fs::File::open(path).map(drop);
        let error = self.local_path().and_then(|path| bounded(path, open).err());
        error.is_some_and(|error| error.kind() == ErrorKind::PermissionDenied)
    }

    /// Returns the size and modification time.
    ///
    /// # Errors
    /// The file is missing, or is not a regular file.
    pub(crate) async fn stat(&self) -> Result<(u64, Timestamp), Failure> {
        let info = self.0.info().await.map_err(|error| read_failure(self, &error))?;
        Ok((info.bytes, timestamp(info.modified)))
    }

    /// Reads the whole file, and returns its SHA-256.
    ///
    /// # Errors
    /// The file cannot be read.
    pub(crate) async fn sha256(&self) -> Result<String, Failure> {
        Ok(self.0.digest().await.map_err(|error| read_failure(self, &error))?.sha256)
    }

    /// Reads a small file; `None` if it is missing. An oversized file is truncated, and so fails to parse.
    ///
    /// # Errors
    /// The file cannot be read.
    pub(crate) async fn read(&self) -> Result<Option<Vec<u8>>, Failure> {
        self.try_read().await.map_err(|error| read_failure(self, &error))
    }

    /// Like [`Self::read`], with the store's own error.
    pub(super) async fn try_read(&self) -> Result<Option<Vec<u8>>, Error> {
        let read = async {
            let (mut chunks, mut content) = (self.0.stream().await?, Vec::new());
            while content.len() < SMALL_BYTES_MAX
                && let Some(chunk) = chunks.try_next().await?
            {
                content.extend_from_slice(&chunk);
            }
            Ok::<_, Error>(content)
        };
        match read.await {
            Err(error) if error.is_missing() => Ok(None),
            result => result.map(Some),
        }
    }

    /// Writes a small file atomically.
    ///
    /// # Errors
    /// The file cannot be written.
    pub(crate) async fn write(&self, content: Vec<u8>) -> Result<(), Failure> {
        self.0.put(content.into()).await.map_err(|error| self.change_failure("written", &error))
    }

    /// Writes a small file unless it exists, and returns whether it was written.
    ///
    /// # Errors
    /// The file cannot be written.
    pub(crate) async fn create(&self, content: Vec<u8>) -> Result<bool, Failure> {
        let version = self.0.swap(None, content.into()).await;
        version.map(|it| it.is_some()).map_err(|error| self.change_failure("written", &error))
    }

    /// Removes the file. A missing file is not an error.
    ///
    /// # Errors
    /// The file cannot be removed.
    pub(crate) async fn remove(&self) -> Result<(), Failure> {
        self.0.delete().await.map_err(|error| self.change_failure("removed", &error))
    }

    fn change_failure(&self, verb: &str, error: &Error) -> Failure {
        let Error::File { source, .. } = error else { return cloud::failure(self, error) };
        Failure::new(Exit::Failed, format!("{self} cannot be {verb}: {source}"))
    }
}

impl fmt::Display for File {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A local directory or a prefix in a bucket.
pub(crate) struct Directory(BlobStore);

/// Whether a path or URL names a directory: it ends with `/`, or is an existing local directory.
pub(crate) fn is_directory(location: &Location) -> bool {
    location.bare().ends_with('/') || location.local().is_some_and(store_timeout::is_dir)
}

/// Whether a location can hold an archive: it is a URL, or an existing local directory.
pub(crate) fn may_be_archive(location: &Location) -> bool {
    matches!(location, Location::Url(_)) || location.local().is_some_and(store_timeout::is_dir)
}

fn not_stored() -> Failure {
    Failure::new(Exit::NotFound, "-: this command needs a path or a URL, not a stream")
}

impl Directory {
    /// The directory that a path or URL names.
    ///
    /// # Errors
    /// The URL is incomplete.
    pub(crate) fn of(location: &Location) -> Result<Self, Failure> {
        let store = cloud::folder(location)?.or_else(|| location.local().map(BlobStore::directory));
        store.map(Self).ok_or_else(not_stored)
    }

    /// Lists the files in the directory.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub(crate) async fn entries(&self) -> Result<Vec<DirectoryEntry>, Failure> {
        let blobs = self.0.list().await.map_err(|error| read_failure(&self.0, &error))?;
        Ok(blobs.into_iter().map(DirectoryEntry::from).collect())
    }

    /// Finds a file that may hold data, in a directory without backups.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub(crate) async fn find_unknown_data(&self) -> Result<Option<UnknownData>, Failure> {
        self.0.find_unknown_data().await.map_err(|error| read_failure(&self.0, &error))
    }

    /// Keeps a file that is about to be replaced under the name `to`.
    ///
    /// # Errors
    /// The file cannot be linked, renamed or copied.
    pub(super) async fn preserve(&self, from: &str, to: &str) -> Result<(), Failure> {
        let (source, target) = (self.file(from)?, self.file(to)?);
        let result = match source.local_path().zip(target.local_path()) {
            // A link needs no space, but some file systems have none, and another user's file
            // cannot be linked.
            Some((from, to)) => {
                let from = from.to_owned();
                let link =
                    move |to: &Path| fs::hard_link(&from, to).or_else(|_| fs::rename(&from, to));
                bounded(to, link).map_err(Error::file(to))
            }
            None => self.0.copy(from, to).await,
        };
        result.map_err(|error| target.change_failure("written", &error))
    }

    /// The file with this name in the directory.
    ///
    /// # Errors
    /// The name is not a valid object name.
    pub(crate) fn file(&self, name: &str) -> Result<File, Failure> {
        let invalid = |error| Failure::new(Exit::Usage, format!("{}{name}: {error}", self.0));
        self.0.blob(name).map(File).map_err(invalid)
    }
}

/// Converts a file time. One that is out of range becomes the Unix epoch.
fn timestamp(time: SystemTime) -> Timestamp {
    time.try_into().unwrap_or(Timestamp::UNIX_EPOCH)
}

pub(super) fn read_failure(location: &impl fmt::Display, error: &Error) -> Failure {
    match error {
        Error::File { source, .. } => unreadable(location, source),
        Error::NotAFile(_) => Failure::new(Exit::Usage, error.to_string()),
        _ => cloud::failure(location, error),
    }
}
