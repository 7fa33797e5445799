//! Recognizes the backup of an empty database.

use std::io::{Cursor, Read};

use rq_backup::{DUMP_PROBE_BYTES, has_empty_schema, skip_comments};
use rq_blob::codec::Compression;

use super::{manifest::Manifest, storage::File};

/// The SQL dump of a database without tables, as rq and rqlite write it.
const EMPTY_DUMP: &[u8] = b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCOMMIT;\n";

/// The size of a new node's database: one page of the default size. It is smaller when compressed or dumped.
const NEW_DATABASE_BYTES: u64 = 4096;

/// Whether a backup is an empty database, given its first [`rq_backup::SCHEMA_PROBE_BYTES`] or more uncompressed bytes.
pub(crate) fn is_empty_database(head: &[u8]) -> bool {
    has_empty_schema(head) || skip_comments(head) == EMPTY_DUMP
}

/// Whether a backup is an empty database. If its manifest does not say, the file is read, provided that it is small enough
/// to be one.
pub(super) async fn probe_empty(file: &File, bytes: u64, manifest: Option<&Manifest>) -> bool {
    if let Some(is_empty) = manifest.and_then(|manifest| manifest.empty) {
        return is_empty;
    }
    if bytes > NEW_DATABASE_BYTES {
        return false;
    }
    // After a crash, all tables may still be in the WAL.
    if let Ok(wal) = file.with_suffix("-wal")
        && wal.stat().await.is_ok_and(|(bytes, _)| bytes > 0)
    {
        return false;
    }
    // An unreadable backup is reported when it is verified or restored.
    let Ok(Some(content)) = file.read().await else { return false };
    Compression::detect(&content).reader(Cursor::new(content)).is_ok_and(decodes_to_empty)
}

fn decodes_to_empty(decoder: impl Read) -> bool {
    let mut head = Vec::new();
    decoder.take(DUMP_PROBE_BYTES as u64).read_to_end(&mut head).is_ok() && is_empty_database(&head)
}
