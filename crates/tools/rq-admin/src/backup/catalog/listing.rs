//! Finds the backups in a directory and reads their manifests.

use std::{collections::HashSet, path::Path};

use futures_util::{StreamExt as _, stream};
use rq_backup::PIN_SUFFIX;
use rq_blob::codec::plain_name;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use super::{
    empty::probe_empty,
    entry::{BackupFile, ManifestProblem},
    location::{Directory, File},
    manifest::Manifest,
    verified,
};
use crate::backup::cloud;

/// Appended to a backup's name to name its manifest.
pub(crate) const SUFFIX: &str = ".manifest.json";

/// The extensions that identify a backup without a manifest, before the suffixes of compression and encryption.
const KNOWN_EXTENSIONS: &[&str] = &[".sqlite", ".sqlite3", ".db", ".sql"];

/// Introduces the name of an intact backup in the message about a damaged one.
const PREVIOUS: &str = "; the previous backup is ";

/// How many manifests are read concurrently.
const CONCURRENT_READS: usize = 16;

impl BackupFile {
    /// Reads the metadata of one backup.
    ///
    /// # Errors
    /// The file does not exist.
    pub(crate) async fn find(path: &Path) -> Result<Self, Failure> {
        let file = File::of(path)?;
        let (bytes, modified) = file.stat().await?;
        let manifest = read_manifest(&file, bytes).await?;
        let is_empty = probe_empty(&file, bytes, manifest.as_ref().ok()).await;
        let path = path.display().to_string();
        let copy = Self {
            path,
            bytes,
            modified,
            manifest,
            is_pinned: file.with_suffix(PIN_SUFFIX)?.stat().await.is_ok(),
            is_empty,
            verified: None,
            estimated_time: None,
        };
        Ok(Self { verified: copy.read_verified().await, ..copy })
    }

    /// Extends a "backup is damaged" error with the name of the previous backup in the same directory.
    pub(crate) async fn with_advice(&self, failure: Failure) -> Failure {
        if failure.message.contains(PREVIOUS) {
            return failure;
        }
        let folder = cloud::parent(&self.path);
        let others = match Directory::of(Path::new(&folder)) {
            Ok(folder) if failure.exit == Exit::Invalid => list(&folder).await.unwrap_or_default(),
            _ => return failure,
        };
        let older =
            others.iter().rfind(|other| other.has_data() && other.sort_key() < self.sort_key());
        Failure { message: format!("{}{}", failure.message, advice(older)), ..failure }
    }
}

pub(super) fn advice(older: Option<&BackupFile>) -> String {
    older.map_or_else(String::new, |older| format!("{PREVIOUS}{}", older.path))
}

/// Reads the manifest of a backup, and checks it against the file's size.
async fn read_manifest(
    file: &File,
    bytes: u64,
) -> Result<Result<Manifest, ManifestProblem>, Failure> {
    let Some(text) = file.with_suffix(SUFFIX)?.read().await? else {
        return Ok(Err(ManifestProblem::none("no manifest")));
    };
    let mut manifest = Manifest::read(&text);
    if let Ok(old) = &mut manifest
        && let Some(new) = old.replacement.take()
        && new.bytes == bytes
        && (old.bytes != bytes || new.sha256 == file.sha256().await?)
    {
        *old = *new;
    }
    Ok(manifest.map_err(ManifestProblem::none).and_then(|manifest| match manifest.bytes {
        told if told == bytes => Ok(manifest),
        told => {
            let reason = format!("damaged: it has {bytes} bytes, but its manifest says {told}");
            Err(ManifestProblem { reason, is_damaged: true })
        }
    }))
}

/// Lists the backups in a directory, oldest first.
///
/// # Errors
/// It cannot be read.
pub(crate) async fn list(folder: &Directory) -> Result<Vec<BackupFile>, Failure> {
    Ok(inventory(folder).await?.backups)
}

/// The content of a directory of backups.
pub(crate) struct Inventory {
    /// The backups, oldest first.
    pub(crate) backups: Vec<BackupFile>,
    /// A message for each manifest whose backup is missing.
    pub(crate) missing: Vec<String>,
}

impl Inventory {
    /// Warns about backups that are missing or dated in the future, and returns the backups.
    pub(crate) fn with_warnings(self) -> Vec<BackupFile> {
        self.missing.iter().for_each(|message| warn(message));
        for backup in self.backups.iter().filter(|backup| backup.is_in_future()) {
            warn(&format!(
                "{} is dated in the future, so its time is ignored: check the clock of this machine, and of the one that made it",
                backup.path
            ));
        }
        self.backups
    }
}

/// Sorts each backup that is dated in the future directly after the last one that is known to be older, by its index in the
/// same log.
fn estimate_times(backups: &mut [BackupFile]) {
    fn position(backup: &BackupFile) -> Option<(&Option<String>, u64)> {
        let manifest = backup.manifest.as_ref().ok()?;
        Some((&manifest.cluster, manifest.applied_index?))
    }
    let (future, past): (Vec<_>, Vec<_>) = backups.iter_mut().partition(|it| it.is_in_future());
    for backup in future {
        let older = past.iter().filter(|it| {
            position(it).zip(position(backup)).is_some_and(|(a, b)| a.0 == b.0 && a.1 < b.1)
        });
        backup.estimated_time =
            Some(older.map(|it| it.time()).max().unwrap_or(jiff::Timestamp::MIN));
    }
}

/// Lists the backups in a directory, and those that are missing from it.
///
/// # Errors
/// The directory cannot be read.
pub(crate) async fn inventory(folder: &Directory) -> Result<Inventory, Failure> {
    let mut entries = folder.entries().await?;
    // macOS keeps the attributes of each file, including a manifest, in a companion with this prefix.
    entries.retain(|entry| !entry.name.starts_with("._"));
    let names: HashSet<_> = entries.iter().map(|entry| entry.name.as_str()).collect();
    let has = |name: &str, ending: &str| names.contains(format!("{name}{ending}").as_str());
    let mut found = Vec::new();
    for entry in &entries {
        let is_known = has(&entry.name, SUFFIX);
        if is_known || has_backup_name(&entry.name) {
            found.push((entry, is_known));
        }
    }
    let read = found.into_iter().map(async |(entry, is_known)| {
        let file = folder.file(&entry.name)?;
        let manifest = if is_known {
            read_manifest(&file, entry.bytes).await?
        } else {
            Err(ManifestProblem::none("no manifest"))
        };
        let (bytes, modified) = (entry.bytes, entry.modified);
        let is_empty = probe_empty(&file, bytes, manifest.as_ref().ok()).await;
        let mut copy = BackupFile {
            path: file.to_string(),
            bytes,
            modified,
            manifest,
            is_pinned: has(&entry.name, PIN_SUFFIX),
            is_empty,
            verified: None,
            estimated_time: None,
        };
        if has(&entry.name, verified::SUFFIX) {
            copy.verified = copy.read_verified().await;
        }
        Ok(copy)
    });
    let read: Vec<_> = stream::iter(read).buffered(CONCURRENT_READS).collect().await;
    let mut copies = read.into_iter().collect::<Result<Vec<_>, Failure>>()?;
    estimate_times(&mut copies);
    copies.sort_by(|a, b| a.sort_key().cmp(&b.sort_key()));
    let lost = names
        .iter()
        .filter_map(|name| name.strip_suffix(SUFFIX))
        .filter(|name| !names.contains(name));
    let mut missing: Vec<_> = lost
        .filter_map(|name| folder.file(name).ok())
        .map(|file| format!("{file} is missing, but its manifest exists; if you deleted the backup, delete its {SUFFIX} too"))
        .collect();
    missing.sort();
    Ok(Inventory { backups: copies, missing })
}

/// Whether a file without a manifest counts as a backup. Automatic backups may have any name after their timestamp.
fn has_backup_name(name: &str) -> bool {
    let has_ending = KNOWN_EXTENSIONS.iter().any(|ending| plain_name(name).ends_with(ending));
    let is_stamped = rq_backup::time_in_name(name).is_some();
    let is_beside =
        [SUFFIX, verified::SUFFIX, PIN_SUFFIX].iter().any(|suffix| name.ends_with(suffix));
    let is_preserved = rq_backup::split_preserved_name(name).is_some();
    !name.starts_with('.') && !is_beside && (has_ending || is_stamped || is_preserved)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backups_are_recognized_by_name() {
        for name in
            ["a.sqlite", "a.db.gz", "a.db.zst.age", "dump.sql", "20260102030405_any", "a b.sqlite3"]
        {
            assert!(has_backup_name(name), "{name}");
        }
        for name in
            ["METADATA.json", ".a.sqlite.x.partial", "a.sqlite-wal", "a.gz", "a.db.manifest.json"]
        {
            assert!(!has_backup_name(name), "{name}");
        }
    }
}
