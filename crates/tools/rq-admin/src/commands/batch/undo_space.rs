//! Predicts whether the history has space for the rows that a job deletes.

use futures_util::future::join_all;
use rq_api::{results::Cell, status::friendly_bytes};
use rq_sql::{literal::quote_text, quote_identifier};

use super::{plan::Plan, queries::QUERY_TIMEOUT};
use crate::commands::paced::connection::{Connection, RequestError, integer};

/// The size of the rows is estimated from this many of them.
const SAMPLE_ROWS: u32 = 1000;

/// The plan's note on a purge that cannot be undone. There is none if the sizes are unknown.
pub(super) async fn note(connection: &Connection, plan: &Plan) -> Option<String> {
    if !plan.queries.statement.is_delete() || plan.rows == Some(0) {
        return None;
    }
    // An undo can use the history of any member.
    let statuses = join_all(connection.member_statuses()).await.into_iter().flatten();
    let histories = statuses.filter_map(|status| {
        let history = status.details.history?;
        (history.keep_seconds > 0).then_some(history.limit_bytes)
    });
    let space = histories.max()?;
    let needed = deleted_bytes(connection, plan).await.ok()?;
    (needed > space).then(|| {
        format!(
            "The job cannot be undone: the history has space for {}, and the rows take about {} \
             before compression",
            friendly_bytes(space),
            friendly_bytes(needed)
        )
    })
}

/// Estimates the size of the matching rows, without those of triggers and cascades. If their number
/// is unknown, only the sample counts.
async fn deleted_bytes(connection: &Connection, plan: &Plan) -> Result<u64, RequestError> {
    let table = &plan.queries.statement.table;
    let columns = format!("SELECT name FROM pragma_table_info({})", quote_text(table));
    let [columns] = connection.read([&columns], QUERY_TIMEOUT).await?;
    let qualifier = quote_identifier(plan.queries.statement.alias.as_ref().unwrap_or(table));
    let lengths = columns.iter().flatten().filter_map(|cell| match cell {
        Cell::Text(name) => {
            Some(format!("ifnull(octet_length({qualifier}.{}), 0)", quote_identifier(name)))
        }
        _ => None,
    });
    let length = format!("{} AS bytes", Vec::from_iter(lengths).join(" + "));
    let sample = plan.queries.select(&length, &plan.queries.matches());
    let rows = plan.rows.map_or("count(*)".to_owned(), |rows| rows.to_string());
    let sql = format!(
        "SELECT CAST(ifnull(avg(bytes), 0) * {rows} AS INTEGER) FROM ({sample} LIMIT {SAMPLE_ROWS})"
    );
    let [bytes] = connection.read([&sql], QUERY_TIMEOUT).await?;
    Ok(integer(&bytes)?.unsigned_abs())
}
