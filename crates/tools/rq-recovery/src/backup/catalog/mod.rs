//! Lists the backups in a directory or under an object store prefix, with their metadata.
//!
//! A backup made by `backup create` has a [`Manifest`] next to it. Automatic backups, and those of other tools, are
//! recognized by their names.

mod dating;
mod doubts;
mod empty;
mod entry;
mod links;
mod listing;
mod manifest;
mod neighbors;
mod newest;
mod preservation;
mod storage;
mod time;
mod verified;

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

use rq_archive::At;
use rq_blob::timeout::bounded;
use rq_command::{Location, store_timeout};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use self::listing::advice;
pub use self::time::now;
#[cfg(test)]
pub(crate) use self::{dating::TimeSource, entry::ManifestProblem, listing::sort};
pub(crate) use self::{
    doubts::{doubts, index_conflicts, lag_warning, misdated_predecessors, unsurpassed},
    empty::is_empty_database,
    entry::{BackupFile, TestResult},
    listing::{SUFFIX, inventory, list, list_beside},
    manifest::{Compression, Exclusions, Manifest},
    neighbors::{refuse_ignored_wal, warn_about_files_after_point, warn_about_later_files},
    newest::{admit, check_cold, hidden_by},
    preservation::preserve_replaced,
    storage::{Directory, File, is_directory, may_be_archive},
    time::{age, name_by_time, time_in_name, whole_seconds},
};

/// Writes the manifest next to a backup.
///
/// # Errors
/// It cannot be written.
pub(crate) async fn write_manifest(path: &Location, manifest: &Manifest) -> Result<(), Failure> {
    File::of(path)?.with_suffix(SUFFIX)?.write(manifest.text()).await
}

/// Writes the manifest of a backup that must not replace another.
///
/// # Errors
/// The manifest cannot be written, or the name is taken as far as the credentials can tell.
pub(crate) async fn write_first_manifest(
    path: &Location,
    manifest: &Manifest,
) -> Result<(), Failure> {
    let file = File::of(path)?;
    if !matches!(file.stat().await, Err(Failure { exit: Exit::Unauthorized, .. })) {
        return write_manifest(path, manifest).await;
    }
    match file.with_suffix(SUFFIX)?.create(manifest.text()).await {
        Ok(true) => Ok(()),
        Ok(false) => {
            Err(Failure::new(Exit::Refused, format!("{file} already exists; --force replaces it")))
        }
        // Some stores need read access for a conditional write. A name with the time in microseconds is new.
        Err(_) if time_in_name(&path.bare()).is_some() => write_manifest(path, manifest).await,
        Err(failure) => Err(failure),
    }
}

/// Prepares for replacing a backup: its manifest then describes both the old and the new one, so that it is true whether or
/// not the replacement succeeds.
///
/// # Errors
/// It cannot be written.
pub(crate) async fn announce_replacement(path: &Location, new: &Manifest) -> Result<(), Failure> {
    let old = match BackupFile::find(path).await {
        Ok(backup) => backup.manifest.ok(),
        Err(Failure { exit: Exit::NotFound, .. }) => None,
        // Credentials that may not read are enough for a backup. The old manifest then stays until it is replaced.
        Err(Failure { exit: Exit::Unauthorized, .. }) => return Ok(()),
        Err(failure) => return Err(failure),
    };
    match old {
        Some(old) => {
            write_manifest(path, &Manifest { replacement: Some(Box::new(new.clone())), ..old })
                .await
        }
        // A manifest that is unreadable or wrong would make the new backup look damaged.
        None => remove_manifest(path).await,
    }
}

/// Sets the permissions of a local backup and its manifest.
///
/// # Errors
/// The file system refuses the change.
pub(crate) fn set_mode(path: &Path, mode: u32) -> Result<(), Failure> {
    let files = [path.with_added_extension(SUFFIX.trim_start_matches('.')), path.to_owned()];
    let set = move |file: &Path| fs::set_permissions(file, fs::Permissions::from_mode(mode));
    files.iter().try_for_each(|file| bounded(file, set)).map_err(|error| {
        Failure::new(
            Exit::Sql,
            format!("{} exists, but --file-mode failed: {error}", path.display()),
        )
    })
}

/// Removes the manifest of a backup, if there is one.
///
/// # Errors
/// It cannot be removed.
pub(crate) async fn remove_manifest(path: &Location) -> Result<(), Failure> {
    File::of(path)?.with_suffix(SUFFIX)?.remove().await
}

/// Removes a backup, then its manifest. A backup left without one would look as if another tool had made it.
///
/// # Errors
/// It cannot be removed.
pub(crate) async fn remove(copy: &BackupFile) -> Result<(), Failure> {
    copy.file.remove().await?;
    // Ignore errors: a leftover verification record has no effect without the manifest.
    drop(copy.note()?.remove().await);
    copy.file.with_suffix(SUFFIX)?.remove().await
}

/// Why a backup is chosen, which decides what happens if the choice is in doubt.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// The backup is only examined, so a doubt is a warning.
    Inspection,
    /// The data will be used, so a choice by modification time is refused.
    Restore,
    /// The backup is compared with an archive. Doubts are reported if the backup is then chosen.
    Comparison,
}

/// Resolves a path to a backup: the file itself, or the newest backup in a directory, preferring full ones.
///
/// # Errors
/// The directory has no backup, or its newest is damaged, empty, or from a different cluster than earlier ones.
pub(crate) async fn resolve(path: &Location) -> Result<Location, Failure> {
    resolve_among(path, None, Purpose::Inspection).await
}

/// Like [`resolve`], but chooses the newest backup at or before `at`, for a restore.
///
/// # Errors
/// No backup matches, only modification times tell which does, or `at` is given and the path is not a directory.
pub(crate) async fn resolve_at(path: &Location, at: Option<At>) -> Result<Location, Failure> {
    resolve_among(path, at, Purpose::Restore).await
}

/// Like [`resolve_at`], without warnings about other backups.
pub(crate) async fn resolve_quietly(path: &Location, at: Option<At>) -> Result<Location, Failure> {
    resolve_among(path, at, Purpose::Comparison).await
}

async fn resolve_among(
    path: &Location,
    at: Option<At>,
    purpose: Purpose,
) -> Result<Location, Failure> {
    if at.is_some_and(|at| at != At::Latest) && path.local().is_some_and(store_timeout::is_missing)
    {
        let message = format!(
            "{path} does not exist; the archive or the backups must be reachable from the machine on which rqctl runs"
        );
        return Err(Failure::new(Exit::Usage, message));
    }
    let at = match at.unwrap_or_default() {
        At::Latest => None,
        At::Time(time) if time > now() => {
            return Err(Failure::new(
                Exit::NotFound,
                format!("{time} is in the future: is the time zone right?"),
            ));
        }
        At::Time(time) => Some(time),
        At::Index(_) | At::Txid(_) => {
            let message =
                format!("{path} is not an archive, so --at requires a time like 2026-11-20T10:00Z");
            return Err(Failure::new(Exit::Usage, message));
        }
    };
    if !is_directory(path) {
        if at.is_some() {
            let message = format!("--at requires a directory, and {path} is not one");
            return Err(Failure::new(Exit::Usage, message));
        }
        return Ok(links::resolve(path));
    }
    choose(path, at, purpose).await
}

/// Chooses the most advanced backup of a directory, among those taken up to `at`.
async fn choose(
    path: &Location,
    at: Option<jiff::Timestamp>,
    purpose: Purpose,
) -> Result<Location, Failure> {
    let warns = purpose != Purpose::Comparison;
    let inventory = inventory(&Directory::of(path)?).await?;
    let mut copies = if warns { inventory.with_warnings() } else { inventory.backups.clone() };
    let mut scripts = Vec::new();
    if !copies.iter().all(BackupFile::may_be_script) {
        (scripts, copies) = copies.into_iter().partition(BackupFile::may_be_script);
        scripts.retain(|script| at.is_none_or(|at| script.time() <= at));
    }
    let oldest = copies.iter().map(BackupFile::time).min().map(whole_seconds);
    if warns
        && at.is_some()
        && let Some(undated) = copies.iter().rfind(|copy| copy.is_undated())
    {
        warn(&format!(
            "{} is compared with --at by its modification time, which copying changes; to be certain of a backup, name its file",
            undated.path
        ));
    }
    let all = copies.clone();
    copies.retain(|copy| at.is_none_or(|at| copy.time() <= at));
    let newest = copies
        .iter()
        .rfind(|copy| copy.may_be_complete() && !copy.is_preserved())
        .or(copies.last());
    if let Some((copy, damage)) = newest.and_then(|copy| Some((copy, copy.damage()?))) {
        let older = copies
            .iter()
            .rfind(|copy| copy.may_be_complete() && !copy.is_empty && copy.damage().is_none());
        let message = format!("the newest backup, {}, is {damage}{}", copy.path, advice(older));
        return Err(Failure::new(Exit::Invalid, message));
    }
    if let Some(newest) = newest {
        check_cold(&copies, newest.estimated_time.0)?;
        newest::check_newest(path, newest, &copies)?;
        if purpose == Purpose::Restore {
            doubts::refuse_undated_choice(newest, &all)?;
        }
        if warns {
            let later = warn_about_later_files(path, &inventory, newest, at).await;
            scripts.retain(|script| !later.contains(&script.path));
            let about_script = doubts::later_script_warning(newest, &scripts);
            for warning in doubts(newest, &copies).into_iter().chain(about_script) {
                warn(&warning);
            }
        }
    }
    match (newest, oldest) {
        (Some(newest), _) => Ok(newest.path.clone()),
        (None, Some(oldest)) => {
            let message = format!("the oldest backup in {path} is from {oldest}");
            Err(Failure::new(Exit::NotFound, message))
        }
        (None, None) => Err(no_backups(path).await),
    }
}

/// Explains why a directory has no backups. The usual reason is that it contains an archive.
pub(crate) async fn no_backups(path: &Location) -> Failure {
    let content = match async { Directory::of(path)?.find_unknown_data().await }.await {
        Ok(Some(data)) if data.is_old_litestream() => {
            return Failure::new(Exit::Invalid, format!("{path}: {data}"));
        }
        Ok(Some(_)) => ", but it has other files",
        Ok(None) | Err(_) => "",
    };
    let message = format!(
        "no backups in {path}{content}; if it is an archive, use rqctl archive points and rqctl restore run"
    );
    Failure::new(Exit::NotFound, message)
}
