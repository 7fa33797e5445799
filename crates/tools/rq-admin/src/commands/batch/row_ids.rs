//! Decides from the history whether a change of the schema may have given rows other row IDs.
//!
//! A `VACUUM`, a restore and a rebuild of the table can do that. Each of them changes the version of
//! the schema, but so does any unrelated change.

use rq_client::Client;
use rq_history::document::WriteDocument;
use rq_terminal::failure::{Exit, Failure};

use super::position::Position;
use crate::commands::history::request_list;

/// More changes of one table's definition than this end the job.
const CHANGES_MAX: usize = 100;

/// The only note of a change that leaves the rows in place, such as `CREATE INDEX` or `ADD COLUMN`.
const HARMLESS_NOTE: &str = "changed the schema";

/// The log index of the newest write that this user can see in the history.
pub(super) async fn newest_write(client: &Client) -> Option<u64> {
    let list = request_list(client, &[("limit", "1".to_owned())]).await.ok()?;
    Some(list.writes.first()?.id.index)
}

/// Says why the row IDs of a position may no longer name the same rows of `table`; `None` if they
/// certainly do. The caller must have read the new version of the schema before.
///
/// # Errors
/// The cluster is unavailable, so a later attempt may succeed.
pub(super) async fn doubt(
    client: &Client,
    table: &str,
    position: &Position,
) -> Result<Option<String>, Failure> {
    let unknown = |cause: &str| {
        Some(format!(
            "the schema has changed, and a VACUUM, a restore or a rebuild cannot be excluded ({cause})"
        ))
    };
    let Some(index) = position.valid_at_index else {
        return Ok(unknown("the history had no write when the job began"));
    };
    let parameters = [
        ("after_index", index.to_string()),
        ("schema", "true".to_owned()),
        ("table", table.to_owned()),
        ("limit", CHANGES_MAX.to_string()),
    ];
    let list = match request_list(client, &parameters).await {
        Ok(list) => list,
        Err(failure)
            if matches!(failure.exit, Exit::Unreachable | Exit::NotReady | Exit::TimedOut) =>
        {
            return Err(failure);
        }
        Err(failure) => {
            return Ok(unknown(&format!("the history cannot be searched: {}", failure.message)));
        }
    };
    if let Some(vacuum) = list.vacuum {
        return Ok(Some(format!("write {vacuum} was a VACUUM")));
    }
    if let Some(write) = list.writes.iter().find(|write| !keeps_row_ids(write)) {
        return Ok(Some(format!("write {} {}", write.id, write.notes.join(", and "))));
    }
    // The warnings name all that the search could not see, including restores and commits on a mount.
    if let Some(warning) = list.warnings.first() {
        return Ok(unknown(warning));
    }
    Ok(if list.more { unknown("the table was altered too often") } else { None })
}

/// An undo may rebuild a table in order to restore its definition.
fn keeps_row_ids(write: &WriteDocument) -> bool {
    write.undoes.is_empty() && write.notes.iter().all(|note| note == HARMLESS_NOTE)
}
