//! Extracts rows from the results of statements that a tool sends on its own.

use rq_api::results::{Cell, Received, StatementResult};

use crate::failure::{Exit, Failure};

/// Returns the rows of a statement's result; a write has none.
///
/// # Errors
/// The statement failed.
pub fn rows(result: StatementResult) -> Result<Vec<Vec<Cell>>, Failure> {
    match result {
        StatementResult::Rows(table) => Ok(table.rows),
        StatementResult::Done { .. } => Ok(Vec::new()),
        StatementResult::Error { message, .. } => Err(Failure::new(Exit::Sql, message)),
    }
}

/// Returns the rows of the first statement in a response.
///
/// # Errors
/// The statement failed.
pub fn first_rows(response: Received) -> Result<Vec<Vec<Cell>>, Failure> {
    response.results.into_iter().next().map_or_else(|| Ok(Vec::new()), rows)
}

/// Returns the text values in the first column.
pub fn first_column_texts(rows: Vec<Vec<Cell>>) -> Vec<String> {
    let text = |row: Vec<Cell>| match row.into_iter().next() {
        Some(Cell::Text(text)) => Some(text),
        _ => None,
    };
    rows.into_iter().filter_map(text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_extracted_and_a_statement_error_is_a_sql_failure() {
        let decode = |body: &str| first_rows(Received::decode(body.as_bytes()).unwrap());
        let rows = decode(r#"{"results":[{"columns":["a"],"types":[""],"values":[["x"],[1]]}]}"#);
        assert_eq!(first_column_texts(rows.unwrap()), ["x"]);
        assert!(decode(r#"{"results":[{"rows_affected":1}]}"#).unwrap().is_empty());
        let failure = decode(r#"{"results":[{"error":"no such table: t"}]}"#).unwrap_err();
        assert_eq!((failure.exit, failure.message.as_str()), (Exit::Sql, "no such table: t"));
    }
}
