//! `--existing`: refuses to convert the dates of a key while the table has them in the file's spelling.
//!
//! A converted date does not equal the stored text, so each such row would be inserted a second time.

use rq_api::results::Cell;
use rq_client::Statement;
use rq_sql::quote_identifier;
use rq_terminal::{failure::Failure, results::first_column_texts};

use crate::{check::Checked, job::invalid, table::Column};

/// How many of the stored values that SQLite cannot read are examined. Some may be markers such as `unknown`.
const SAMPLE_VALUES: usize = 100;

/// A key column whose dates the import converts.
#[derive(Debug)]
pub struct DateKey {
    table: String,
    column: Column,
}

impl DateKey {
    /// Finds those columns. There are none without `--existing`.
    pub(crate) fn all_of(checked: &Checked) -> Vec<Self> {
        let Checked { table, keys, .. } = checked;
        let converted = table.columns.iter().filter(|column| column.dates.has_converted);
        converted
            .filter(|column| keys.include(&column.name))
            .map(|column| Self { table: table.name.clone(), column: column.clone() })
            .collect()
    }

    /// The query for stored values that are not in SQLite's spelling. SQLite would read 240131 as a Julian day.
    pub fn query(&self) -> Statement {
        let table = quote_identifier(&self.table);
        let column = quote_identifier(&self.column.name);
        Statement::new(format!(
            "SELECT DISTINCT CAST({column} AS TEXT) FROM {table} \
             WHERE typeof({column}) IN ('integer', 'real') OR ({column} IS NOT NULL AND julianday({column}) IS NULL) \
             LIMIT {SAMPLE_VALUES}"
        ))
    }

    /// Checks the rows of [`Self::query`].
    ///
    /// # Errors
    /// One of them is a date that the import would convert.
    pub fn expect_converted(&self, rows: Vec<Vec<Cell>>) -> Result<(), Failure> {
        let stored = first_column_texts(rows);
        let Some(date) = stored.iter().find(|text| self.column.dates.would_convert(text)) else {
            return Ok(());
        };
        Err(invalid(&format!(
            "key column {} of table {} has dates such as {date:?}, so --existing would not match them with the \
             converted dates of the file. First update the stored dates to YYYY-MM-DD. If none of them has that \
             form yet, you can instead replace any pattern by --date-format keep",
            self.column.name, self.table
        )))
    }
}
