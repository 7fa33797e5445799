//! Counts the objects in a cluster's database, which says whether a restore would replace anything.

use rq_api::{params::Params, results::Cell};
use rq_client::{Client, Statement};
use rq_mount_protocol::directory::APPLICATION_ID;
use rq_sql::schema::{ObjectKind, SchemaObject};
use rq_terminal::{
    failure::{Exit, Failure},
    results::first_rows,
};

/// Counts the tables, indexes, views and triggers of the database.
pub(super) async fn count_objects(client: &Client) -> Result<i64, Failure> {
    let statement = Statement::new("SELECT count(*) FROM sqlite_schema");
    let received = client.query(&[statement], &Params::default()).await?;
    let unreadable =
        |reason| Failure::new(Exit::Failed, format!("cannot read the database: {reason}"));
    let rows = first_rows(received).map_err(|failure| unreadable(failure.message))?;
    match rows.first().and_then(|row| row.first()) {
        Some(Cell::Integer(count)) => Ok(*count),
        other => Err(unreadable(format!("expected a count, got {other:?}"))),
    }
}

/// Whether the cluster stores the directories of applications.
pub(super) async fn stores_directories(client: &Client) -> Result<bool, Failure> {
    let received =
        client.query(&[Statement::new("PRAGMA application_id")], &Params::default()).await?;
    Ok(first_rows(received).is_ok_and(|rows| rows == [[Cell::Integer(APPLICATION_ID.into())]]))
}

/// Lists the tables, indexes, views and triggers of the database.
#[crate::boxed(?Send)]
pub async fn definitions_of_cluster(client: &Client) -> Result<Vec<SchemaObject>, Failure> {
    let statement = Statement::new(rq_sql::tables::LIST_DEFINITIONS);
    first_rows(client.query(&[statement], &Params::default()).await?).map(definitions)
}

/// Converts the result of [`rq_sql::tables::LIST_DEFINITIONS`].
pub fn definitions(rows: Vec<Vec<Cell>>) -> Vec<SchemaObject> {
    let text = |cell: Cell| if let Cell::Text(text) = cell { text } else { String::new() };
    let object = |row: Vec<Cell>| {
        let [kind, name, sql, table] = <[Cell; 4]>::try_from(row).ok()?.map(text);
        Some(SchemaObject { kind: ObjectKind::parse(&kind)?, name, table, sql })
    };
    rows.into_iter().filter_map(object).collect()
}
