//! Checks the choice of a backup against the other files in its directory.
//!
//! A backup without a manifest is recognized and dated by its name, which is a guess. These checks
//! need no such guess: they find the files that were modified later, and WALs that would be ignored.

use jiff::Timestamp;
use rq_blob::codec::plain_name;

use crate::{
    MANIFEST_SUFFIX, PIN_SUFFIX,
    destination::{Destination, METADATA_FILE},
    error::Error,
    name,
};

/// Appended to the name of a backup, names the record of its last verification.
pub const VERIFIED_SUFFIX: &str = ".verified";

/// The extension that Prometheus requires of the file that `--metrics` writes.
const METRICS_SUFFIX: &str = ".prom";

/// How many files a warning names.
const NAMED_FILES_MAX: usize = 3;

/// A WAL without frames has at most its header.
const WAL_HEADER_BYTES: usize = 32;

/// A file in the directory of a backup.
#[derive(Clone, Debug)]
pub struct DirectoryEntry {
    /// The file name.
    pub name: String,
    /// The size.
    pub bytes: u64,
    /// The modification time.
    pub modified: Timestamp,
}

impl From<rq_blob::BlobInfo> for DirectoryEntry {
    fn from(blob: rq_blob::BlobInfo) -> Self {
        let modified = blob.modified.try_into().unwrap_or(Timestamp::UNIX_EPOCH);
        Self { name: blob.name, bytes: blob.bytes, modified }
    }
}

impl DirectoryEntry {
    /// Whether this file could be a backup that was overlooked in favor of the file `chosen`.
    pub fn is_alternative_to(&self, chosen: &str) -> bool {
        let is_companion = ["wal", "shm"].iter().any(|kind| is_companion(&self.name, chosen, kind));
        self.name != chosen && !is_companion && !is_side_file(&self.name)
    }

    /// Whether this file looks like a WAL of the file `database`, and is large enough for a commit.
    pub fn may_be_wal_of(&self, database: &str) -> bool {
        // A compressed file may also hold its own name.
        let empty_bytes = (WAL_HEADER_BYTES + self.name.len()) as u64;
        self.bytes > empty_bytes && is_companion(&self.name, database, "wal")
    }
}

/// Whether rq gives this file name to files of its own beside backups. Case is ignored, as on macOS.
pub fn is_reserved_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let has_suffix = |suffixes: &[&str]| suffixes.iter().any(|suffix| name.ends_with(suffix));
    has_suffix(&[MANIFEST_SUFFIX, PIN_SUFFIX, VERIFIED_SUFFIX])
        || [".upload-", "rq-check-"].iter().any(|prefix| name.starts_with(prefix))
        || [METADATA_FILE, ".lock"].iter().any(|own| own.eq_ignore_ascii_case(&name))
        || (name.starts_with('.') && has_suffix(&[".partial", ".preserved.json"]))
}

/// Whether rq itself keeps such a file beside backups, or macOS does for each file.
fn is_side_file(name: &str) -> bool {
    [MANIFEST_SUFFIX, PIN_SUFFIX, VERIFIED_SUFFIX, METRICS_SUFFIX]
        .iter()
        .any(|suffix| name.ends_with(suffix))
        || [".upload-", "rq-check-", "._"].iter().any(|prefix| name.starts_with(prefix))
        || [METADATA_FILE, ".lock"].contains(&name)
        || (name.starts_with('.') && name.ends_with(".partial"))
}

/// Whether `name` is that of `database` with a mark such as `-wal`, however either is compressed.
/// A script may have put a date or an extension after the mark.
fn is_companion(name: &str, database: &str, kind: &str) -> bool {
    let database = plain_name(database);
    let stem = database.rsplit_once('.').map_or(database, |(stem, _)| stem);
    name.match_indices(kind).any(|(start, _)| {
        let Some(before) = name[..start].strip_suffix(['-', '.', '_']) else { return false };
        let after = &name[start + kind.len()..];
        let unmarked = format!("{before}{after}");
        [database, stem].contains(&plain_name(&unmarked))
            || (before == database && after.starts_with('.'))
    })
}

/// The warning that `chosen` is used although the files `later` exist. Names the first few.
pub fn later_files_warning(chosen: &str, later: &[String], remedy: &str) -> Option<String> {
    let (named, others) = later.split_at(later.len().min(NAMED_FILES_MAX));
    let (rest, verb) = match (named.len(), others.len()) {
        (0, _) => return None,
        (1, _) => (String::new(), "was"),
        (_, 0) => (String::new(), "were"),
        (_, count) => (format!(" and {count} more"), "were"),
    };
    let named = named.join(", ");
    Some(format!(
        "{chosen} was chosen over {named}{rest}, which {verb} modified later; to restore such a file, {remedy}"
    ))
}

/// Explains why the database `name` must not be used alone, if one of the `files` beside it looks like its WAL.
pub fn ignored_wal_objection(name: &str, files: &[DirectoryEntry]) -> Option<String> {
    // A backup that `rqctl` has made is complete.
    let manifest = format!("{name}{MANIFEST_SUFFIX}");
    if files.iter().any(|file| file.name == manifest) {
        return None;
    }
    files.iter().find(|file| file.may_be_wal_of(name)).map(|wal| {
        format!(
            "{} looks like the write-ahead log (WAL) of {name}, and may hold its latest commits. To apply it, put both \
             files uncompressed into a local directory as NAME and NAME-wal, and restore NAME with rqctl restore run. If \
             it is left over from another database, move it away",
            wal.name
        )
    })
}

/// Explains why `-auto-restore` must not use the file `chosen`, if a WAL beside it may hold its latest commits.
///
/// # Errors
/// The directory cannot be listed.
pub(crate) async fn wal_objection(
    store: &Destination,
    chosen: &str,
) -> Result<Option<String>, Error> {
    let (_, name) = name::split(chosen);
    Ok(ignored_wal_objection(name, &store.entries().await?))
}

/// Logs the warnings about the files beside the backup that `-auto-restore` has downloaded.
///
/// # Errors
/// The directory cannot be listed.
pub(crate) async fn log_warnings(store: &Destination, chosen: &str) -> Result<(), Error> {
    let (prefix, name) = name::split(chosen);
    let mut files = store.entries().await?;
    let Some(modified) = files.iter().find(|file| file.name == name).map(|file| file.modified)
    else {
        return Ok(());
    };
    let taken = store.manifest_time(chosen).await?.or(name::time(name)).unwrap_or(modified);
    files.sort_by_key(|file| std::cmp::Reverse(file.modified));
    let mut later = Vec::new();
    for file in files.iter().filter(|file| file.modified > modified && file.is_alternative_to(name))
    {
        let manifest = format!("{}{MANIFEST_SUFFIX}", file.name);
        let is_proven_older = files.iter().any(|other| other.name == manifest)
            && store
                .manifest_time(&format!("{prefix}{}", file.name))
                .await?
                .is_some_and(|time| time <= taken);
        if !is_proven_older {
            later.push(file.name.clone());
        }
    }
    if let Some(warning) = later_files_warning(name, &later, "run rqctl restore run with its path")
    {
        tracing::warn!("auto-restore: {warning}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(name: &str, bytes: u64) -> DirectoryEntry {
        DirectoryEntry { name: name.to_owned(), bytes, modified: Timestamp::UNIX_EPOCH }
    }

    #[test]
    fn a_wal_is_recognized_however_a_script_has_named_it() {
        for (database, wal) in [
            ("app.db", "app.db-wal"),
            ("app.db.gz", "app.db-wal.gz"),
            ("app.db.zst.age", "app.db-wal"),
            ("app.db", "app.db-wal.xz"),
            ("app.db.gz", "app.db.gz-wal"),
            ("app.db.2024-11-14.gz", "app.db-wal.2024-11-14.gz"),
            ("app-wallet.db", "app-wallet.wal"),
        ] {
            assert!(file(wal, 4152).may_be_wal_of(database), "{wal}");
            assert!(!file(wal, 32).may_be_wal_of(database), "an empty {wal}");
            assert!(!file(wal, 4152).is_alternative_to(database), "{wal}");
        }
        for other in ["app.db", "other.db-wal", "app-wallet.db", "app.db-shm"] {
            assert!(!file(other, 4152).may_be_wal_of("app.db"), "{other}");
        }
    }

    #[test]
    fn only_side_files_are_no_alternative() {
        for name in ["b.db.manifest.json", "b.db.pinned", "METADATA.json", ".b.db.x1y2z3.partial"] {
            assert!(!file(name, 1).is_alternative_to("a.db"), "{name}");
        }
        for name in ["b.db", "a.db.1.gz", ".hidden", "nightly", "b.db-wal", "b.partial"] {
            assert!(file(name, 1).is_alternative_to("a.db"), "{name}");
        }
    }
}
