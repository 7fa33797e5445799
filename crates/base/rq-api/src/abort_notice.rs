//! The last line of a backup that fails after its response has begun. The node then aborts the connection, and HTTP has
//! no other place for the cause.

/// The start of the notice, which is a comment in a SQL dump.
const PREFIX: &str = "\n-- rq: the backup failed: ";

/// The longest notice. It is shorter than a page, so it can never complete a database file of an announced length.
const BYTES_MAX: usize = 500;

/// Formats the notice for a cause.
pub fn encode(cause: &str) -> String {
    let mut notice = format!("{PREFIX}{}", cause.replace('\n', " "));
    notice.truncate(notice.floor_char_boundary(BYTES_MAX - 1));
    notice + "\n"
}

/// Returns the cause if a chunk ends with a notice. Unless the connection is aborted next, those bytes are ordinary data.
pub fn decode(chunk: &[u8]) -> Option<&str> {
    let tail = chunk[chunk.len().saturating_sub(BYTES_MAX)..].strip_suffix(b"\n")?;
    let start = tail.iter().rposition(|byte| *byte == b'\n')?;
    str::from_utf8(&tail[start..]).ok()?.strip_prefix(PREFIX)
}
