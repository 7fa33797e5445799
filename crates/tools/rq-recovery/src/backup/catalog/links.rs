//! Resolves links such as `latest.sqlite`, so that the manifest and the pin of their target apply.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use rq_backup::MANIFEST_SUFFIX;
use rq_blob::timeout::bounded;
use rq_command::Location;

/// The backup that a location names: the target of a link, or else the location itself.
pub(super) fn resolve(location: &Location) -> Location {
    location.local().and_then(target_of).map_or_else(|| location.clone(), Location::Local)
}

/// The backup to which a symbolic or hard link leads; `None` if `path` is itself the backup.
pub(super) fn target_of(path: &Path) -> Option<PathBuf> {
    bounded(path, |path| Ok(find_target(path))).ok()?
}

fn find_target(path: &Path) -> Option<PathBuf> {
    let file = path.metadata().ok().filter(fs::Metadata::is_file)?;
    let directory = Path::new(".").join(path.parent()?);
    if path.is_symlink() {
        let target = path.canonicalize().ok()?;
        // A backup may have been moved to another disk without its manifest.
        if has_manifest(path) && !has_manifest(&target) {
            return None;
        }
        if target.parent()? == directory.canonicalize().ok()? {
            return Some(path.with_file_name(target.file_name()?));
        }
        return Some(target);
    }
    if file.nlink() == 1 || has_manifest(path) {
        return None;
    }
    // Of the names of one file, that with the manifest is the backup's own.
    let is_same_file = |other: fs::Metadata| (other.dev(), other.ino()) == (file.dev(), file.ino());
    let mut entries = fs::read_dir(directory).ok()?.flatten();
    let original = entries
        .find(|entry| entry.metadata().is_ok_and(is_same_file) && has_manifest(&entry.path()))?;
    Some(path.with_file_name(original.file_name()))
}

fn has_manifest(path: &Path) -> bool {
    path.with_added_extension(MANIFEST_SUFFIX.trim_start_matches('.')).exists()
}
