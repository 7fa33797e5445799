//! Keeps a backup that `backup create FILE --force` would replace with one that may lack its data.

use rq_backup::preserved_name;
use rq_command::{Location, store_timeout};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use super::{
    entry::BackupFile,
    listing::SUFFIX,
    manifest::Manifest,
    storage::{Directory, File},
};

/// Gives the backup at `path` another name, unless `new` continues it. Returns whether it did.
///
/// # Errors
/// The backup cannot be examined or kept, and so must not be replaced.
pub(crate) async fn preserve_replaced(path: &Location, new: &Manifest) -> Result<bool, Failure> {
    let name = path.file_name();
    let (suffix, reason) = match BackupFile::find(path).await {
        // Replacing a hard link leaves the backup under its own name.
        Ok(old) if old.path != *path => return Ok(false),
        Ok(old) if old.is_cold() => {
            let message = format!(
                "no backup was made: the manifest of the previous backup at {path} is in cold storage, so that \
                 backup may be another cluster's. Move it, or use another name"
            );
            return Err(Failure::new(Exit::Refused, message));
        }
        Ok(old) => match reason_to_preserve(&old, new) {
            Some(found) => found,
            None => return Ok(false),
        },
        // Credentials that may not read are enough for a backup.
        Err(Failure { exit: Exit::NotFound | Exit::Unauthorized, .. }) => return Ok(false),
        Err(_) if File::of(path)?.with_suffix(SUFFIX)?.is_forbidden() => {
            (".unreadable".to_owned(), "belongs to another user")
        }
        Err(failure) => return Err(failure),
    };
    let directory = Directory::of(&path.parent())?;
    let previous = format!("the previous backup at {path} {reason}");
    let kept = keep(&directory, name, &suffix).await.map_err(|failure| {
        let message = format!(
            "no backup was made: {previous}, and cannot be kept: {}. Move it, or use another name",
            failure.message
        );
        Failure { message, ..failure }
    })?;
    warn(&format!("{previous}, and may have data that the new one lacks. It is kept as {kept}"));
    Ok(true)
}

/// Whether a local file may be another cluster's backup, as after it was copied without its manifest.
fn has_unknown_origin(old: &BackupFile) -> bool {
    let Some(path) = old.path.local() else { return false };
    let lacks_manifest = old.manifest.as_ref().is_err_and(|problem| !problem.is_damaged());
    // A job that removes its manifest after every run must not fill the disk with kept files.
    let is_first = store_timeout::is_missing(&path.with_added_extension("unknown"));
    lacks_manifest && old.bytes > 0 && !old.is_empty && store_timeout::is_file(path) && is_first
}

/// The suffix for the name of a backup that must be kept, and the reason.
fn reason_to_preserve(old: &BackupFile, new: &Manifest) -> Option<(String, &'static str)> {
    if new.cluster.is_some() && has_unknown_origin(old) {
        return Some((".unknown".to_owned(), "has no usable manifest"));
    }
    if old.is_empty {
        return None;
    }
    let manifest = old.manifest.as_ref().ok();
    if let Some(reason) = manifest.and_then(|manifest| reason_in_log_position(manifest, new)) {
        return Some(reason);
    }
    let is_marked = manifest.is_some_and(|manifest| manifest.damaged);
    if new.damaged && !is_marked && old.bytes > 0 {
        return Some((".before-damage".to_owned(), "is from before the report of damage"));
    }
    None
}

/// Like [`reason_to_preserve`], if the new backup does not continue the log of the old one.
fn reason_in_log_position(manifest: &Manifest, new: &Manifest) -> Option<(String, &'static str)> {
    let cluster = manifest.cluster.as_deref()?;
    if manifest.cluster != new.cluster {
        return Some((preserved_name("", cluster), "is from a different cluster"));
    }
    let index = manifest.applied_index?;
    (index > new.applied_index?).then(|| (format!(".index-{index}"), "has a higher log index"))
}

/// Keeps a backup and its manifest under an unused name that ends with `suffix`.
async fn keep(directory: &Directory, name: &str, suffix: &str) -> Result<File, Failure> {
    let mut kept = format!("{name}{suffix}");
    for number in 2_u64.. {
        match directory.file(&kept)?.stat().await {
            Ok(_) => kept = format!("{name}.{number}{suffix}"),
            // S3 denies the request for a missing object to a client that may not list the bucket.
            Err(Failure { exit: Exit::NotFound | Exit::Unauthorized, .. }) => break,
            Err(failure) => return Err(failure),
        }
    }
    directory.preserve(name, &kept).await?;
    let manifest = format!("{name}{SUFFIX}");
    let has_manifest =
        directory.file(&manifest)?.local_path().is_none_or(|path| !store_timeout::is_missing(path));
    if has_manifest {
        directory.preserve(&manifest, &format!("{kept}{SUFFIX}")).await?;
    }
    directory.file(&kept)
}
