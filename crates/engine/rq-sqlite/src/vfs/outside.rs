//! Syncs, renames and removes a database's files outside of SQLite, when no connection is open.
//!
//! With a [`FaultDisk`], each operation asks it first, as SQLite's own operations do. Never open the database file or
//! the WAL here: closing the descriptor would drop the locks of connections.

#![cfg_attr(not(feature = "testing"), expect(unused_variables, reason = "there are no faults"))]

use std::{
    fs::{self, File},
    io,
    os::unix::fs::PermissionsExt as _,
    path::Path,
};

#[cfg(feature = "testing")]
use super::faults::{FileKind, FileOperation, OperationKind};
use super::{FaultDisk, write_back::PacedFile};

/// Makes the content of an incoming file durable.
pub(crate) fn sync_incoming(path: &Path, faults: Option<&FaultDisk>) -> io::Result<()> {
    #[cfg(feature = "testing")]
    if let Some(disk) = faults {
        let operation = FileOperation { kind: OperationKind::Sync, file: FileKind::Incoming, path };
        // A simulated disk need not wait for the real one.
        return disk.outside(&operation, |_| Ok(()), || Ok(()));
    }
    File::open(path)?.sync_all()
}

/// Copies an incoming file, overwriting `to`. The copy is not durable yet.
pub(crate) fn copy(from: &Path, to: &Path, faults: Option<&FaultDisk>) -> io::Result<()> {
    remove(to, faults)?;
    let copy = || {
        let mut file = PacedFile::create(to, 0)?;
        fs::set_permissions(to, fs::Permissions::from_mode(0o600))?;
        io::copy(&mut io::BufReader::with_capacity(1 << 20, File::open(from)?), &mut file).map(drop)
    };
    #[cfg(feature = "testing")]
    if let Some(disk) = faults {
        let kind = OperationKind::Create;
        let operation = FileOperation { kind, file: FileKind::Incoming, path: to };
        return disk.outside(&operation, |_| Ok(()), copy);
    }
    copy()
}

/// Removes a file if it exists.
pub(crate) fn remove(path: &Path, faults: Option<&FaultDisk>) -> io::Result<()> {
    let remove = || match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    };
    #[cfg(feature = "testing")]
    if let Some(disk) = faults {
        let operation = FileOperation { kind: OperationKind::Delete, file: FileKind::Wal, path };
        return disk.outside(&operation, |unsynced| unsynced.delete(path, false), remove);
    }
    remove()
}

/// Renames the incoming file to the database's name.
pub(crate) fn rename(
    incoming: &Path,
    database: &Path,
    faults: Option<&FaultDisk>,
) -> io::Result<()> {
    let rename = || fs::rename(incoming, database);
    #[cfg(feature = "testing")]
    if let Some(disk) = faults {
        if disk.is_on_other_file_system(incoming) {
            return Err(io::ErrorKind::CrossesDevices.into());
        }
        let kind = OperationKind::Rename;
        let operation = FileOperation { kind, file: FileKind::Incoming, path: database };
        return disk.outside(&operation, |unsynced| unsynced.rename(incoming, database), rename);
    }
    rename()
}

/// Syncs the directories that contain these files.
pub(crate) fn sync_directories(paths: &[&Path], faults: Option<&FaultDisk>) -> io::Result<()> {
    for path in paths {
        let directory = match path.parent() {
            Some(directory) if !directory.as_os_str().is_empty() => directory,
            _ => Path::new("."),
        };
        #[cfg(feature = "testing")]
        if let Some(disk) = faults {
            let kind = OperationKind::SyncDirectory;
            let operation = FileOperation { kind, file: FileKind::Directory, path: directory };
            disk.outside(
                &operation,
                |unsynced| {
                    unsynced.sync_directory();
                    Ok(())
                },
                || Ok(()),
            )?;
            continue;
        }
        File::open(directory)?.sync_all()?;
    }
    Ok(())
}
