//! Repairs the metadata of a database whose replacement was interrupted under version 0.1.0.
//!
//! That version overwrote the file ID in the metadata before it renamed the new file into place. After an interruption
//! the old file looks exactly like the database of another cluster, and is refused. It is accepted again only on
//! evidence that it belongs to this node. Some of that evidence is in the Raft log, so the caller decides.

use crate::{
    error::{OpenError, io_error},
    file::header::{Mark, file_id_from},
    file::metadata::{Closed, Metadata},
    file::pairing::{CHANGE_COUNTER, SCHEMA_COOKIE, newest_header, number_at},
    options::Options,
};

/// The only version that could leave a database in this state.
const AFFECTED_VERSION: &str = "0.1.0";

/// A database whose file ID differs from the one in its metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileIdMismatch {
    /// The ID in the metadata.
    pub expected: u32,
    /// The ID in the database.
    pub found: u32,
    /// The IDs that the memberships in the metadata would assign. A cluster's first file ID is derived from its first
    /// membership.
    pub membership_ids: Vec<u32>,
    /// Whether the database has the applied index, schema cookie and change counter recorded at the last shutdown.
    pub is_as_closed: bool,
}

/// Checks whether a database that was refused as [`OpenError::Foreign`] may have been left by an interrupted
/// replacement, and repairs its metadata if `is_own` confirms that. Returns whether it did. The database must be
/// closed.
///
/// # Errors
/// The files cannot be read, or the metadata cannot be written.
pub fn repair_interrupted_replacement(
    options: &Options,
    is_own: impl FnOnce(&FileIdMismatch) -> bool,
) -> Result<bool, OpenError> {
    let path = &options.path;
    let metadata = Metadata::open(&options.notes, path)?;
    // A file that cannot be read keeps the error by which it was refused.
    let Ok(Some(header)) = newest_header(path) else { return Ok(false) };
    let mark = Mark::from_page(&header);
    if metadata.program() != AFFECTED_VERSION || metadata.accepts_file(mark.file) {
        return Ok(false);
    }
    let now = Closed {
        index: mark.index,
        cookie: number_at(&header, SCHEMA_COOKIE).into(),
        counter: number_at(&header, CHANGE_COUNTER),
    };
    let mismatch = FileIdMismatch {
        expected: metadata.file(),
        found: mark.file,
        membership_ids: metadata.memberships().iter().map(|bytes| file_id_from(bytes)).collect(),
        is_as_closed: metadata.closed() == Some(now),
    };
    if !is_own(&mismatch) {
        return Ok(false);
    }
    let reverted = metadata.revert_replacement(mark.file);
    reverted.map_err(|error| io_error(path, "writing the database metadata", &error))?;
    Ok(true)
}
