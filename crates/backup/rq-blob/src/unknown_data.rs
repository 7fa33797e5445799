//! Tells an empty location from one whose content rq does not recognize. Only the former permits an empty start.

use std::{cell::RefCell, fmt, fs, io, path::Path};

use futures_util::TryStreamExt as _;

use crate::{BlobStore, Error, blob::Location, cloud::listing::REMOVED, local};

/// The extensions of the notes, logs, locks and metrics that people keep next to their backups.
const AUXILIARY_EXTENSIONS: [&str; 5] = ["md", "txt", "log", "lock", "prom"];

/// A file in a location where the caller has found nothing that it can restore. Displays as an error with advice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownData {
    /// The file's path within the location.
    pub name: String,
}

impl UnknownData {
    /// Whether the file belongs to a replica of Litestream 0.3, which has no LTX files.
    pub fn is_old_litestream(&self) -> bool {
        let mut parts = self.name.split('/').skip_while(|part| *part != "generations");
        matches!(parts.nth(2), Some("snapshots" | "wal"))
    }
}

impl fmt::Display for UnknownData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.name;
        if self.is_old_litestream() {
            return write!(
                f,
                "the location has a replica of Litestream 0.3 ({name}), which rq cannot read. Write the database to a \
                 file with litestream restore, and restore that file"
            );
        }
        if name.starts_with("./") && name.ends_with(".ltx") {
            return write!(
                f,
                "the location has a replica that Litestream wrote to the root of the bucket ({name}), and rq cannot \
                 read keys that begin with ./. Write the database to a file with litestream restore, and restore that file"
            );
        }
        write!(
            f,
            "the location has data that is not recognized, such as {name}. Name the exact location of the backup or \
             archive, or an empty one"
        )
    }
}

impl BlobStore {
    /// Finds a file, at any depth, that may hold data.
    ///
    /// # Errors
    /// The location cannot be listed. A missing directory is empty.
    pub async fn find_unknown_data(&self) -> Result<Option<UnknownData>, Error> {
        let name = match &self.0 {
            Location::Local(path) => local::run(path, |path| find_file(path, "")).await?,
            Location::Cloud { bucket, key, .. } => {
                let finding = bucket.request(|store| async move {
                    let data_name = |name: &str, bytes| {
                        let name = name.strip_prefix(key.as_ref()).unwrap_or(name);
                        let name = name.trim_start_matches('/');
                        may_hold_data(name, bytes).then(|| name.to_owned())
                    };
                    let mut objects = store.list(Some(key));
                    while let Some(object) = objects.try_next().await? {
                        if let Some(name) = data_name(object.location.as_ref(), object.size) {
                            return Ok(Some(name));
                        }
                    }

                    // An object is data even if the library cannot represent its name.
                    let removed = REMOVED.with(RefCell::take);
                    Ok(removed.iter().find_map(|(name, bytes)| data_name(name, *bytes)))
                });
                REMOVED.scope(RefCell::default(), finding).await?
            }
        };
        Ok(name.map(|name| UnknownData { name }))
    }
}

/// Searches a directory whose path within the location is `prefix`. Symbolic links count as files.
fn find_file(directory: &Path, prefix: &str) -> io::Result<Option<String>> {
    for entry in local::optional(fs::read_dir(directory))?.into_iter().flatten() {
        let entry = entry?;
        let name = format!("{prefix}{}", entry.file_name().display());
        let found = match local::optional(entry.metadata())? {
            _ if is_internal(&name) => None,
            Some(metadata) if metadata.is_dir() => find_file(&entry.path(), &format!("{name}/"))?,
            Some(metadata) => may_hold_data(&name, metadata.len()).then_some(name),
            None => None,
        };
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}

fn may_hold_data(name: &str, bytes: u64) -> bool {
    let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
    let is_archive_metadata = name == "rq/sums" || name.starts_with("rq/") && extension == "json";
    let is_auxiliary = name == "README" || AUXILIARY_EXTENSIONS.contains(&extension);
    bytes > 0 && !is_internal(name) && !is_archive_metadata && !is_auxiliary
}

/// Whether a path is hidden, or belongs to the file system or to a check of the store.
fn is_internal(name: &str) -> bool {
    let is_hidden = |part: &str| part.starts_with('.') && !matches!(part, "." | "..");
    name.split('/')
        .any(|part| is_hidden(part) || part == "lost+found" || part.starts_with("rq-check"))
}
