//! Finds the backups in a directory and reads their manifests.

use std::collections::HashSet;

use futures_util::{StreamExt as _, stream};
use jiff::Timestamp;
use rq_backup::{BackupPlace, DirectoryEntry, PIN_SUFFIX};
use rq_blob::codec::plain_name;
use rq_command::Location;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use super::{
    dating,
    empty::probe_empty,
    entry::{BackupFile, ManifestProblem},
    links,
    manifest::Manifest,
    storage::{Directory, File, read_failure},
    time::now,
    verified,
};

/// Appended to a backup's name to name its manifest.
pub(crate) const SUFFIX: &str = rq_backup::MANIFEST_SUFFIX;

/// The extensions that identify a backup without a manifest, before the suffixes of compression and encryption.
const KNOWN_EXTENSIONS: &[&str] = &[".sqlite", ".sqlite3", ".db", ".sql"];

/// How many manifests are read concurrently.
const CONCURRENT_READS: usize = 16;

impl BackupFile {
    /// Reads the metadata of one backup, or of the target of a link.
    ///
    /// # Errors
    /// The file does not exist.
    pub(crate) async fn find(path: &Location) -> Result<Self, Failure> {
        let path = links::resolve(path);
        let file = File::of(&path)?;
        let (bytes, modified) = file.stat().await?;
        let manifest = read_manifest(&file, bytes).await?;
        let mut backup = Self::new(&file, (bytes, modified), manifest, now()).await;
        backup.path = path;
        backup.is_pinned = file.with_suffix(PIN_SUFFIX)?.stat().await.is_ok();
        backup.verified = backup.read_verified().await;
        Ok(backup)
    }

    /// Describes a backup, without its pin and its last verification.
    async fn new(
        file: &File,
        (bytes, modified): (u64, Timestamp),
        manifest: Result<Manifest, ManifestProblem>,
        now: Timestamp,
    ) -> Self {
        let path = file.location();
        Self {
            estimated_time: dating::estimate(path.file_name(), modified, now),
            is_empty: probe_empty(file, bytes, manifest.as_ref().ok()).await,
            path,
            file: file.clone(),
            bytes,
            manifest,
            is_pinned: false,
            verified: None,
            is_external: false,
            place: BackupPlace::default(),
        }
    }

    /// Extends a "backup is damaged" error with the name of the previous backup in the same directory.
    pub(crate) async fn with_advice(&self, failure: Failure) -> Failure {
        if failure.exit != Exit::Invalid {
            return failure;
        }
        let others = list_beside(&self.path).await;
        let name = self.path.file_name();
        let lower = others.iter().take_while(|other| other.path.file_name() != name);
        let older = lower.filter(|other| other.has_data()).last();
        Failure { message: format!("{}{}", failure.message, advice(older)), ..failure }
    }
}

pub(super) fn advice(older: Option<&BackupFile>) -> String {
    older.map_or_else(String::new, |older| format!("; the previous backup is {}", older.path))
}

/// Reads the manifest of a backup, and checks it against the file's size.
async fn read_manifest(
    file: &File,
    bytes: u64,
) -> Result<Result<Manifest, ManifestProblem>, Failure> {
    let stored = file.with_suffix(SUFFIX)?;
    let text = match stored.try_read().await {
        Ok(Some(text)) => text,
        Ok(None) => return Ok(Err(ManifestProblem::missing())),
        Err(error) if error.is_cold() => return Ok(Err(ManifestProblem::cold())),
        Err(error) => return Err(read_failure(&stored, &error)),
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
            Err(ManifestProblem {
                mismatched: Some(Box::new(manifest)),
                ..ManifestProblem::none(reason)
            })
        }
    }))
}

/// Lists the backups in a directory, with the most advanced last.
///
/// # Errors
/// It cannot be read.
pub(crate) async fn list(folder: &Directory) -> Result<Vec<BackupFile>, Failure> {
    Ok(inventory(folder).await?.backups)
}

/// Lists the backups in the directory of a file. Errors are ignored, because credentials that may
/// only write are enough for a backup. Restores make their own checks.
pub(crate) async fn list_beside(path: &Location) -> Vec<BackupFile> {
    match Directory::of(&path.parent()) {
        Ok(directory) => list(&directory).await.unwrap_or_default(),
        Err(_) => Vec::new(),
    }
}

/// The content of a directory of backups.
pub(crate) struct Inventory {
    /// The backups, with the most advanced last.
    pub(crate) backups: Vec<BackupFile>,
    /// A message for each manifest whose backup is missing.
    pub(crate) missing: Vec<String>,
    /// All files, whatever their names.
    pub(super) files: Vec<DirectoryEntry>,
}

impl Inventory {
    /// Warns about backups that are missing or dated in the future, and returns the backups.
    pub(crate) fn with_warnings(&self) -> Vec<BackupFile> {
        self.missing.iter().for_each(|message| warn(message));
        for backup in self.backups.iter().filter(|backup| backup.is_in_future()) {
            warn(&format!(
                "{} is dated in the future, so its time is ignored: check the clock of this machine, and of the one that made it",
                backup.path
            ));
        }
        self.backups.clone()
    }
}

/// Sorts backups by [`rq_backup::order`], with the most advanced last.
pub(crate) fn sort(backups: &mut [BackupFile], now: Timestamp) {
    let facts: Vec<_> = backups.iter().map(BackupFile::facts).collect();
    let places = rq_backup::order(&facts, now);
    for (backup, place) in backups.iter_mut().zip(places) {
        backup.place = place;
    }
    backups.sort_by_key(|backup| backup.place.rank);
}

/// Adds the target of a link to a listing, unless it is listed already.
async fn add_link_target(
    backups: &mut Vec<BackupFile>,
    target: &Location,
    is_pinned: bool,
) -> Result<(), Failure> {
    if let Some(listed) = backups.iter_mut().find(|backup| backup.path == *target) {
        listed.is_pinned |= is_pinned;
    } else {
        backups.push(BackupFile { is_external: true, ..BackupFile::find(target).await? });
    }
    Ok(())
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
    let (mut found, mut linked, now) = (Vec::new(), Vec::new(), now());
    for entry in
        entries.iter().filter(|entry| has(&entry.name, SUFFIX) || has_backup_name(&entry.name))
    {
        let file = folder.file(&entry.name)?;
        match file.local_path().and_then(links::target_of) {
            // Releases before 0.8.0 put a pin next to the link.
            Some(target) => linked.push((Location::Local(target), has(&entry.name, PIN_SUFFIX))),
            None => found.push((entry, file)),
        }
    }
    let read = found.into_iter().map(async |(entry, file)| {
        let manifest = if !has(&entry.name, SUFFIX) {
            Err(ManifestProblem::missing())
        } else if file.with_suffix(SUFFIX)?.is_forbidden() {
            // One run as another user must not stop all later ones.
            Err(ManifestProblem::none("this user may not read its manifest; change its owner"))
        } else {
            read_manifest(&file, entry.bytes).await?
        };
        let mut copy = BackupFile::new(&file, (entry.bytes, entry.modified), manifest, now).await;
        copy.is_pinned = has(&entry.name, PIN_SUFFIX);
        if has(&entry.name, verified::SUFFIX) {
            copy.verified = copy.read_verified().await;
        }
        Ok(copy)
    });
    let read: Vec<_> = stream::iter(read).buffered(CONCURRENT_READS).collect().await;
    let mut copies = read.into_iter().collect::<Result<Vec<_>, Failure>>()?;
    for (target, is_pinned) in linked {
        add_link_target(&mut copies, &target, is_pinned).await?;
    }
    sort(&mut copies, now);
    let lost = names
        .iter()
        .filter_map(|name| name.strip_suffix(SUFFIX))
        .filter(|name| !names.contains(name));
    let mut missing: Vec<_> = lost
        .filter_map(|name| folder.file(name).ok())
        .map(|file| format!("{file} is missing, but its manifest exists; if you deleted the backup, delete its {SUFFIX} too"))
        .collect();
    missing.sort();
    Ok(Inventory { backups: copies, missing, files: entries })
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
