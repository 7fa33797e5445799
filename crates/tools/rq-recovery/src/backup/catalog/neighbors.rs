//! Reports the files that the choice of a backup, or its reading, skips.

use std::cmp::Reverse;

use jiff::Timestamp;
use rq_backup::{DirectoryEntry, ignored_wal_objection, later_files_warning};
use rq_command::Location;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use super::{
    entry::BackupFile,
    listing::Inventory,
    storage::{Directory, File},
};

const REMEDY: &str = "name that file instead of the directory";

/// Warns about the files in `directory` that were modified after the backup `chosen`, and not after
/// `at`. Returns their paths.
pub(crate) async fn warn_about_later_files(
    directory: &Location,
    inventory: &Inventory,
    chosen: &BackupFile,
    at: Option<Timestamp>,
) -> Vec<Location> {
    // The backup may be the target of a link, in another directory.
    let Ok((_, modified)) = async { File::of(&chosen.path)?.stat().await }.await else {
        return Vec::new();
    };
    let is_later = |file: &DirectoryEntry| {
        let listed = inventory.backups.iter().find(|it| it.path.file_name() == file.name);
        match listed {
            Some(backup) if is_proven_older(backup, chosen, modified) => false,
            // This file ranks last only for its lack of a date, and `chosen` may be a fresh copy.
            Some(backup) if backup.is_undated() && !backup.is_preserved() => {
                file.modified > modified.min(chosen.time())
            }
            _ => file.modified > modified,
        }
    };
    let name = chosen.path.file_name();
    let files =
        inventory.files.iter().filter(|file| file.is_alternative_to(name) && is_later(file));
    warn_about(directory, &chosen.path.to_string(), files.collect(), at)
}

/// Like [`warn_about_later_files`], for a restore point of the archive in `directory`.
pub(crate) async fn warn_about_files_after_point(
    directory: &Location,
    time: Timestamp,
    at: Option<Timestamp>,
) {
    // Listing is optional here, because the archive has been read.
    let Ok(inventory) = async { super::inventory(&Directory::of(directory)?).await }.await else {
        return;
    };
    let is_proven_older = |file: &DirectoryEntry| {
        inventory.backups.iter().any(|backup| {
            backup.path.file_name() == file.name
                && backup.manifest.as_ref().is_ok_and(|manifest| manifest.time <= time)
        })
    };
    let later = inventory.files.iter().filter(|file| file.modified > time);
    let files = later.filter(|file| file.is_alternative_to("") && !is_proven_older(file));
    warn_about(directory, "the archive", files.collect(), at);
}

fn warn_about(
    directory: &Location,
    chosen: &str,
    mut files: Vec<&DirectoryEntry>,
    at: Option<Timestamp>,
) -> Vec<Location> {
    files.retain(|file| at.is_none_or(|at| file.modified <= at));
    files.sort_by_key(|file| (Reverse(file.modified), &file.name));
    let paths: Vec<_> = files.iter().map(|file| directory.join(&file.name)).collect();
    let names: Vec<_> = paths.iter().map(Location::to_string).collect();
    if let Some(warning) = later_files_warning(chosen, &names, REMEDY) {
        warn(&warning);
    }
    paths
}

/// Whether the manifest of `other` shows that it has nothing newer than `chosen`, which was last
/// modified at `modified`.
fn is_proven_older(other: &BackupFile, chosen: &BackupFile, modified: Timestamp) -> bool {
    let Ok(manifest) = &other.manifest else { return false };
    if chosen.manifest.is_err() {
        // The date in the name of `chosen` is a guess, and may be too late.
        return manifest.time <= modified.min(chosen.time());
    }
    let positions = other.position().zip(chosen.position());
    other.place.sequence < chosen.place.sequence
        || positions
            .is_some_and(|(other, own)| other.cluster == own.cluster && other.index <= own.index)
}

/// Fails if a file beside the SQLite file at `path` looks like its WAL. The caller has applied none.
pub(crate) async fn refuse_ignored_wal(path: &Location) -> Result<(), Failure> {
    // Permission to read one file is enough for a restore.
    let Ok(files) = async { Directory::of(&path.parent())?.entries().await }.await else {
        return Ok(());
    };
    let objection = ignored_wal_objection(path.file_name(), &files);
    objection.map_or(Ok(()), |objection| Err(Failure::new(Exit::Refused, objection)))
}
