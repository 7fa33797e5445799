//! Reads `raft/void.json`, in which the operator names log entries to skip.
//!
//! All nodes apply the same entries, so an entry that crashes the process crashes every node at every start. An entry
//! named here is read from the log as if it were empty, by this node and by those that get it from this one. It keeps
//! its index and term.
//!
//! The file is a JSON array of `{"term": …, "index": …}`. It must be the same on all nodes before any of them is
//! started; otherwise their databases differ from then on. It can be deleted once the entries are purged from the log.

use std::path::Path;

use rq_sqlite::EntryId;
use rq_storage::{Files, read_small};
use serde::Deserialize;

use crate::OpenError;

/// The name of the file in which the operator lists the entries to skip.
const VOID_FILE: &str = "void.json";
/// The maximum size of [`VOID_FILE`].
const FILE_BYTES_MAX: usize = 1024 * 1024;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct VoidEntry {
    term: u64,
    index: u64,
}

/// Reads the file from the log directory. Without the file, no entry is skipped.
///
/// # Errors
/// The file cannot be read or is invalid.
pub(crate) fn void_entries(files: &dyn Files, raft: &Path) -> Result<Vec<EntryId>, OpenError> {
    let path = raft.join(VOID_FILE);
    let wrong = |reason: String| OpenError::Recovery(format!("{}: {reason}", path.display()));
    let bytes = read_small(files, &path, FILE_BYTES_MAX);
    let Some(bytes) = bytes.map_err(|error| wrong(super::error_chain(&error)))? else {
        return Ok(Vec::new());
    };
    let text = rq_text::decode(&bytes).map_err(|error| wrong(error.to_string()))?;
    let named: Vec<VoidEntry> =
        serde_json::from_str(text).map_err(|error| wrong(error.to_string()))?;
    let entries = named.into_iter().map(|VoidEntry { term, index }| {
        tracing::warn!(
            component = "store",
            "entry {index} of term {term} will be skipped, because it is listed in {}",
            path.display()
        );
        EntryId { term, index }
    });
    Ok(entries.collect())
}
