//! The database file and its WAL: the engine's metadata, page checksums, and tracking of written pages.

pub(crate) mod checksum;
pub(crate) mod header;
pub(crate) mod history;
#[cfg(feature = "testing")]
pub(crate) mod image;
pub(crate) mod layout;
pub(crate) mod metadata;
pub(crate) mod page_set;
pub(crate) mod pairing;
pub(crate) mod raw;
pub(crate) mod skips;
pub(crate) mod state;
pub(crate) mod sums;
pub(crate) mod written;

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
};

/// The name of a file that SQLite keeps next to the database.
pub(crate) fn sibling_path(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// Makes the name of a file durable.
pub(crate) fn sync_directory(path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(directory) if !directory.as_os_str().is_empty() => File::open(directory)?.sync_all(),
        _ => File::open(".")?.sync_all(),
    }
}
