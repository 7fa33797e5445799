//! Creates and replaces small local files atomically, and reports the errors of files.

use std::{
    fmt,
    fs::{self, Permissions},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown},
    path::Path,
};

use rq_blob::{AtomicFile, timeout::bounded};
use rq_terminal::failure::{Exit, Failure};

/// The mode of keys, passwords and users files.
pub const SECRET: u32 = 0o600;
/// The mode of certificates and configuration files.
pub const PUBLIC: u32 = 0o644;

/// The failure of an `action`, such as "read", on a file.
pub fn failed(action: &str, path: &Path, error: &io::Error) -> Failure {
    let exit = if error.kind() == io::ErrorKind::NotFound { Exit::NotFound } else { Exit::Failed };
    Failure::new(exit, format!("cannot {action} {}: {error}", path.display()))
}

/// Reports that a file or directory named by the user cannot be read.
pub fn unreadable(name: impl fmt::Display, error: &io::Error) -> Failure {
    let exit = match error.kind() {
        io::ErrorKind::NotFound => Exit::NotFound,
        io::ErrorKind::NotADirectory | io::ErrorKind::IsADirectory => Exit::Usage,
        _ => Exit::Failed,
    };
    Failure::new(exit, format!("{name}: {error}"))
}

/// Fails if something exists at `path`. `advice` says what to do instead.
pub fn refuse_existing(path: &Path, advice: &str) -> Result<(), Failure> {
    if path.symlink_metadata().is_err() {
        return Ok(());
    }
    let message = format!("{} already exists, and is never overwritten; {advice}", path.display());
    Err(Failure::new(Exit::Refused, message))
}

/// Creates a file with its whole content, or fails if it exists.
pub fn create(path: &Path, text: &str, mode: u32) -> Result<(), Failure> {
    temporary(path, text, mode)
        .and_then(AtomicFile::commit_new)
        .map_err(|error| failed("create", path, &error))
}

/// Replaces a file, or the target of a symbolic link. It keeps its owner and mode, so that a node can still read it.
pub fn replace(path: &Path, text: &str) -> Result<(), Failure> {
    let write = || {
        let path = fs::canonicalize(path)?;
        let old = path.metadata()?;
        let file = temporary(&path, text, SECRET)?;
        let new = file.as_file().metadata()?;
        if (new.uid(), new.gid()) != (old.uid(), old.gid()) {
            fchown(file.as_file(), Some(old.uid()), Some(old.gid()))?;
        }
        file.as_file().set_permissions(old.permissions())?;
        file.commit()
    };
    write().map_err(|error| failed("replace", path, &error))
}

/// Atomically replaces a small local file, giving it these permissions.
///
/// # Errors
/// The file cannot be written.
pub(crate) fn replace_with_mode(path: &Path, content: &[u8], mode: u32) -> Result<(), Failure> {
    let content = content.to_owned();
    let written = bounded(path, move |path| {
        let file = AtomicFile::with_content(path, &content)?;
        if let Ok(old) = path.metadata() {
            // In a sticky directory, only the owner can replace the file, so root must not take it
            // over. For other users, this fails.
            drop(fchown(file.as_file(), Some(old.uid()), Some(old.gid())));
        }
        file.as_file().set_permissions(Permissions::from_mode(mode))?;
        file.commit()
    });
    written.map_err(|error| {
        Failure::new(Exit::Failed, format!("{} cannot be written: {error}", path.display()))
    })
}

/// Writes a temporary file next to `path`.
fn temporary(path: &Path, text: &str, mode: u32) -> io::Result<AtomicFile> {
    // The library's error would name the temporary file, which means nothing to the user.
    let file = AtomicFile::with_content(path, text.as_bytes()).map_err(|error| error.kind())?;
    file.as_file().set_permissions(Permissions::from_mode(mode))?;

    Ok(file)
}
