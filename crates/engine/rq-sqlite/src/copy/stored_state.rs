//! Reads the applied state of a closed database without opening it, because SQLite would modify the WAL and shared
//! memory files.

use std::{path::Path, sync::Arc};

use crate::{
    database::recorded_state,
    error::OpenError,
    error::io_error,
    file::header::Mark,
    file::metadata::{Metadata, SmallFile},
    file::pairing::{CHANGE_COUNTER, SCHEMA_COOKIE, newest_header, number_at, require_match},
    file::state::StoredState,
};

/// Returns the applied state of the database at `path`, including its WAL, as given by its header and metadata file.
/// Changes nothing. For a database of rules 1, which keeps its state in a table, the result is empty.
///
/// # Errors
/// As for opening the database: a file cannot be read, or the files do not belong together.
pub fn stored_state(path: &Path, metadata: &Arc<dyn SmallFile>) -> Result<StoredState, OpenError> {
    let unreadable = |error| io_error(path, "reading the database and its WAL", &error);
    let metadata = Metadata::open(metadata, path)?;
    let Some(header) = newest_header(path).map_err(unreadable)? else {
        return Ok(StoredState::default());
    };
    require_match(path)?;
    let mark = Mark::from_page(&header);
    if !mark.is_cleared() {
        return recorded_state(mark, &metadata, path);
    }
    let cookie = number_at(&header, SCHEMA_COOKIE).into();
    let rebuilt = metadata.rebuilt(cookie, number_at(&header, CHANGE_COUNTER));
    Ok(rebuilt.map(|index| metadata.state(index)).unwrap_or_default())
}
