//! Writes a backup to a file, a cloud object or standard output. A file or object appears complete or not at all.

use std::{
    fmt,
    fs::File,
    io::{self, IsTerminal as _, Write as _},
    path::Path,
};

use rq_blob::{
    Blob, Error, TemporaryName, Upload, UploadOptions,
    timeout::{bounded, while_responsive},
};
use rq_command::{Location, cloud};
use rq_terminal::failure::{Exit, Failure};

use crate::backup::leftovers;

/// The destination of a backup.
pub enum BackupOutput {
    /// Standard output.
    Stdout,
    /// A file or object, which appears in [`finish`](Self::finish).
    Blob {
        /// The running upload.
        upload: Box<Upload>,
        /// Its destination.
        blob: Blob,
    },
}

impl BackupOutput {
    /// Checks the destination and starts writing.
    ///
    /// # Errors
    /// The destination is not writable, or exists and `force` is not set.
    #[crate::boxed(?Send)]
    pub async fn open(location: &Location, force: bool) -> Result<Self, Failure> {
        let blob = if let Some(object) = cloud::bucket(location)? {
            check_object(location, &object, force).await?;
            object
        } else if let Some(path) = location.local() {
            let checked = bounded(path, move |path| Ok(check_file(path, force)));
            checked.map_err(|error| unwritable(path, &error))??;
            remove_partial_files(&location.parent());
            Blob::file(path)
        } else if io::stdout().is_terminal() {
            let message = "standard output is a terminal; name a file, or use a pipe";
            return Err(Failure::new(Exit::Usage, message));
        } else {
            return Ok(Self::Stdout);
        };

        let temporary_name = TemporaryName::Partial;
        let options =
            UploadOptions { temporary_name, overwrite: force, ..UploadOptions::default() };
        let upload = blob.upload(options).await.map_err(|error| failure(&blob, &error))?;
        change_lock(&upload, leftovers::lock_for_writing);
        Ok(Self::Blob { upload: Box::new(upload), blob })
    }

    /// Announces the approximate size, so that an object is uploaded in parts that are large enough.
    pub(crate) fn expect(&mut self, bytes: u64) {
        if let Self::Blob { upload, .. } = self {
            upload.expect(bytes);
        }
    }

    /// Appends a chunk.
    ///
    /// # Errors
    /// The destination cannot be written.
    #[crate::boxed(?Send)]
    pub async fn write(&mut self, chunk: Vec<u8>) -> Result<(), Failure> {
        match self {
            Self::Blob { upload, blob } => {
                upload.write(chunk.into()).await.map_err(|error| failure(blob, &error))
            }
            // A broken pipe is an error here: the reader's backup is incomplete.
            Self::Stdout => io::stdout().write_all(&chunk).map_err(|error| {
                let message = format!("the backup is incomplete: standard output: {error}");
                Failure::new(Exit::Failed, message)
            }),
        }
    }

    /// Writes out buffered data after the last chunk, so that [`file`](Self::file) can be read.
    ///
    /// # Errors
    /// The destination cannot be written.
    pub(crate) async fn finish_writing(&mut self) -> Result<(), Failure> {
        let Self::Blob { upload, blob } = self else { return Ok(()) };
        upload.finish_writing().await.map_err(|error| failure(blob, &error))?;
        change_lock(upload, leftovers::lock_for_reading);
        Ok(())
    }

    /// The temporary file that holds the backup until it is finished, if the destination is local.
    pub(crate) fn file(&self) -> Option<&Path> {
        if let Self::Blob { upload, .. } = self { upload.temporary_path() } else { None }
    }

    /// Discards what was written.
    ///
    /// # Errors
    /// A message about what may be left behind.
    pub(crate) async fn abandon(self) -> Result<(), String> {
        let Self::Blob { upload, blob } = self else { return Ok(()) };
        upload.abort().await.map_err(|error| {
            format!("parts of an unfinished upload may be left at {blob}: {error}")
        })
    }

    /// Makes the backup durable under its name.
    ///
    /// # Errors
    /// The backup cannot be completed. The destination is then missing or unchanged.
    #[crate::boxed(?Send)]
    pub async fn finish(self) -> Result<(), Failure> {
        let Self::Blob { mut upload, blob } = self else {
            return io::stdout().flush().map_err(|error| unwritable(Path::new("-"), &error));
        };
        let Err(error) = upload.commit().await else { return Ok(()) };
        // The first error is the more useful one.
        drop(upload.abort().await);
        Err(failure(&blob, &error))
    }
}

/// Changes the lock on the temporary file of a local upload.
fn change_lock(upload: &Upload, change: fn(&File)) {
    // A duplicate of a descriptor shares its lock.
    if let Some(path) = upload.temporary_path()
        && let Some(Ok(file)) = upload.temporary_file().map(File::try_clone)
    {
        drop(while_responsive(path, move |_| change(&file)));
    }
}

/// Removes the `.NAME.XXXXXX.partial` files of killed runs. A running job has a lock on its file.
pub(crate) fn remove_partial_files(directory: &Location) {
    let Some(directory) = directory.local() else { return };
    let is_partial = |name: &str| {
        let stem = name.strip_prefix('.').and_then(|name| name.strip_suffix(".partial"));
        stem.and_then(|stem| stem.rsplit_once('.')).is_some_and(|(_, random)| {
            random.len() == 6 && random.bytes().all(|byte| byte.is_ascii_alphanumeric())
        })
    };
    drop(while_responsive(directory, move |directory| {
        leftovers::remove(directory, is_partial, None);
    }));
}

async fn check_object(url: &Location, object: &Blob, force: bool) -> Result<(), Failure> {
    // In some stores, an object hides the objects below its name. Errors are ignored: a backup needs only write access.
    if let Ok(Some(prefix)) = cloud::folder(&url.join(""))
        && prefix.list().await.is_ok_and(|objects| !objects.is_empty())
    {
        let message = format!("{object} is a prefix; use {prefix}, or name a file below it");
        return Err(Failure::new(Exit::Usage, message));
    }
    if force {
        return Ok(());
    }
    match object.exists().await {
        Ok(true) => Err(exists(url)),
        // A key that may only create objects cannot check. The manifest, which is written first, is never replaced.
        Err(error) if !error.is_unauthorized() => Err(cloud::failure(object, &error)),
        _ => Ok(()),
    }
}

fn check_file(path: &Path, force: bool) -> Result<(), Failure> {
    let name = path.display();
    if path.metadata().is_ok_and(|metadata| !metadata.is_file()) {
        let message = format!("{name} is not a regular file; use - and redirect standard output");
        return Err(Failure::new(Exit::Usage, message));
    }
    if !force && path.symlink_metadata().is_ok() {
        return Err(exists(path.display()));
    }
    if let Ok(target) = path.read_link() {
        let message = format!(
            "{name} is a symbolic link, which the backup would replace; name its target, {}",
            target.display()
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    Ok(())
}

fn failure(blob: &Blob, error: &Error) -> Failure {
    match error {
        Error::File { path, source } if source.kind() == io::ErrorKind::AlreadyExists => {
            exists(path.display())
        }
        Error::File { path, source } => unwritable(path, source),
        _ => cloud::failure(blob, error),
    }
}

fn exists(name: impl fmt::Display) -> Failure {
    Failure::new(Exit::Refused, format!("{name} already exists; --force replaces it"))
}

fn unwritable(path: &Path, error: &io::Error) -> Failure {
    let advice = match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge => {
            "; free some space there, or choose another destination"
        }
        io::ErrorKind::NotFound => "; create its directory first",
        io::ErrorKind::ReadOnlyFilesystem => "; choose another destination",
        io::ErrorKind::PermissionDenied => {
            "; choose another destination, or run as a user who may write there"
        }
        _ => "",
    };
    // Strip the temporary file's name from the error.
    let error = error.to_string();
    let reason = error.split(" at path ").next().unwrap_or_default();
    Failure::new(Exit::Failed, format!("{} cannot be written: {reason}{advice}", path.display()))
}
