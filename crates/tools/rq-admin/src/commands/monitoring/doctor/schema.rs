//! Finds foreign keys whose parent table was dropped.

use rq_api::params::{Level, Params};
use rq_client::{Client, Statement};
use rq_health::{Check, Problem, Severity};
use rq_terminal::{
    failure::Failure,
    results::{first_column_texts, first_rows},
};

/// Describes each such reference. JSON's quoting keeps control characters in names from reaching the terminal.
const MISSING_PARENTS: &str = "\
    SELECT DISTINCT 'table ' || json_quote(child.name) || ' refers to the missing table ' || json_quote(fk.[table]) \
    FROM sqlite_schema AS child, pragma_foreign_key_list(child.name) AS fk \
    WHERE child.type = 'table' AND lower(fk.[table]) NOT IN (SELECT lower(name) FROM sqlite_schema WHERE type = 'table') \
    ORDER BY 1 LIMIT 20";

/// The findings; a note if the schema cannot be read.
pub(super) async fn missing_parents(client: &Client) -> Vec<Problem> {
    let params = Params { level: Level::None, ..Params::default() };
    let response = client.query(&[Statement::new(MISSING_PARENTS)], &params).await;
    let rows = match response.map_err(Failure::from).and_then(first_rows) {
        Ok(rows) => rows,
        Err(failure) => {
            let what = format!("the schema was not checked: {}", failure.message);
            let advice = "run doctor as a user with the query permission, or add --skip schema";
            return vec![Problem::new(what, advice).rated(Check::Schema, Severity::Note)];
        }
    };
    let advice = "PRAGMA foreign_key_check lists the orphaned rows; restore the missing table, or remove the foreign key";
    first_column_texts(rows)
        .into_iter()
        .map(|what| Problem::new(what, advice).rated(Check::Schema, Severity::Warning))
        .collect()
}
