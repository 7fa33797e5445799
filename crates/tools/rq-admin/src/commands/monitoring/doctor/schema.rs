//! Finds foreign keys whose parent table was dropped, and large tables that need `ANALYZE`.

use rq_api::{
    params::{Level, Params},
    results::Cell,
};
use rq_client::{Client, Statement};
use rq_health::{Check, Problem, Severity};
use rq_terminal::{
    failure::Failure,
    results::{first_column_texts, first_rows},
};

use crate::statistics;

/// Describes each reference to a missing table.
/// JSON's quoting keeps control characters in names from reaching the terminal.
const MISSING_PARENTS: &str = "\
    SELECT DISTINCT 'table ' || json_quote(child.name) || ' refers to the missing table ' || json_quote(fk.[table]) \
    FROM sqlite_schema AS child, pragma_foreign_key_list(child.name) AS fk \
    WHERE child.type = 'table' AND lower(fk.[table]) NOT IN (SELECT lower(name) FROM sqlite_schema WHERE type = 'table') \
    ORDER BY 1 LIMIT 20";

/// The findings; a note if the schema cannot be read.
pub(super) async fn review(client: &Client) -> Vec<Problem> {
    let rows = match read(client, MISSING_PARENTS).await {
        Ok(rows) => rows,
        Err(failure) => {
            let what = format!("the schema was not checked: {}", failure.message);
            let advice = "run doctor as a user with the query permission, or add --skip schema";
            return vec![Problem::new(what, advice).rated(Check::Schema, Severity::Note)];
        }
    };
    let advice = "PRAGMA foreign_key_check lists the orphaned rows; restore the missing table, or remove the foreign key";
    let mut problems: Vec<_> = first_column_texts(rows)
        .into_iter()
        .map(|what| Problem::new(what, advice).rated(Check::Schema, Severity::Warning))
        .collect();
    if let Err(failure) = Box::pin(review_statistics(client, &mut problems)).await {
        let what = format!("the statistics were not checked: {}", failure.message);
        problems.push(Problem::new(what, "").rated(Check::Schema, Severity::Note));
    }
    problems
}

/// Adds a problem for each large table whose statistics are missing or outdated.
async fn review_statistics(client: &Client, problems: &mut Vec<Problem>) -> Result<(), Failure> {
    let has_statistics = !read(client, statistics::HAS_STATISTICS).await?.is_empty();
    let survey = read(client, &statistics::survey(has_statistics)).await?;
    for suspect in statistics::suspects(&survey) {
        let count = read(client, &suspect.count_query()).await?;
        let Some(finding) = suspect.finding(&count) else { continue };
        // Every table lacks statistics between its first load and the next automatic optimize.
        let severity = if finding.is_outdated { Severity::Warning } else { Severity::Note };
        let advice = rq_text::command_line(&["rqsh", "-c", finding.remedy.as_str()]);
        problems.push(Problem::new(finding.description, advice).rated(Check::Schema, severity));
    }
    Ok(())
}

pub(super) async fn read(client: &Client, sql: &str) -> Result<Vec<Vec<Cell>>, Failure> {
    let params = Params { level: Level::None, ..Params::default() };
    let response = client.query(&[Statement::new(sql)], &params).await;
    response.map_err(Failure::from).and_then(first_rows)
}
