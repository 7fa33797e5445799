//! Finds large tables whose planner statistics are missing or outdated, for `doctor` and `.lint`.
//!
//! The caller runs the queries: [`HAS_STATISTICS`], then [`survey`], then that of each [`Suspect`].
//! The survey estimates the size of each table from its first pages, and only suspects are counted.

use rq_api::results::Cell;
use rq_mount_protocol::directory::APPLICATION_ID;
use rq_sql::quote_identifier;

/// With fewer rows, a bad plan costs little.
const LARGE_ROWS: u64 = 10_000;
/// Statistics are outdated if they are wrong by this factor, as for `PRAGMA optimize`.
const OUTDATED_FACTOR: u64 = 10;
/// An estimate is assumed to be right within this factor.
const ESTIMATE_FACTOR: u64 = 3;

/// Reading a page through `dbstat` costs about as much as reading this many rows of the schema.
const SCHEMA_ROWS_PER_PAGE: u64 = 100;

/// Whether a page of `dbstat` is on the path from the root to the first leaf.
const IS_LEFTMOST: &str = "replace(path, '000/', '') = '/'";
/// The numbers of children or rows of some pages.
const FAN_OUTS: &str = "group_concat(ncell + (pagetype = 'internal'))";

/// Returns a row if the database has the table of statistics.
pub const HAS_STATISTICS: &str =
    "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = 'sqlite_stat1'";

/// A table whose estimated size suggests a [`Finding`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suspect {
    table: String,
    /// The number of rows according to the statistics; `None` if an index lacks statistics.
    recorded_rows: Option<u64>,
}

/// A large table that needs `ANALYZE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// What is wrong, as a sentence that names the table.
    pub description: String,
    /// The statement that fixes the problem.
    pub remedy: String,
    /// Whether statistics exist and are wrong, which misleads the planner more than their absence.
    pub is_outdated: bool,
}

/// The query whose rows [`suspects`] takes.
pub fn survey(has_statistics: bool) -> String {
    let source = if has_statistics {
        "SELECT lower(tbl), lower(idx), CAST(stat AS INTEGER) FROM sqlite_stat1"
    } else {
        "SELECT NULL, NULL, NULL WHERE 0"
    };
    // `dbstat` lists a b-tree from its root down to its first leaf before any other page. The
    // product of the fan-outs on that path estimates the number of rows. A cluster of directories
    // is left out, because it accepts no ANALYZE.
    //
    // `dbstat` searches the whole schema for each name, so with many tables, one scan of all pages
    // is cheaper. The facts are grouped by table instead of joined, which would need an index.
    format!(
        "WITH recorded (tbl, idx, row_count) AS MATERIALIZED ({source}), \
         tables AS MATERIALIZED (SELECT name FROM sqlite_schema \
           WHERE type = 'table' AND rootpage > 0 AND name NOT LIKE 'sqlite~_%' ESCAPE '~' \
           AND (SELECT application_id FROM pragma_application_id) <> {APPLICATION_ID}), \
         method AS MATERIALIZED (SELECT page_count * {SCHEMA_ROWS_PER_PAGE} \
           < (SELECT count(*) FROM tables) * (SELECT count(*) FROM sqlite_schema) AS scans \
           FROM pragma_page_count), \
         facts (tbl, name, row_count, lacks_statistics, fan_outs) AS ( \
           SELECT lower(t.name), t.name, NULL, 0, CASE WHEN NOT scans THEN ( \
             SELECT {FAN_OUTS} FROM (SELECT path, ncell, pagetype FROM dbstat WHERE name = t.name LIMIT 6) \
             WHERE {IS_LEFTMOST}) END FROM method, tables AS t \
           UNION ALL SELECT lower(name), NULL, NULL, 0, {FAN_OUTS} FROM method CROSS JOIN dbstat \
             WHERE scans AND {IS_LEFTMOST} GROUP BY name \
           UNION ALL SELECT tbl, NULL, row_count, 0, NULL FROM recorded \
           UNION ALL SELECT lower(tbl_name), NULL, NULL, 1, NULL FROM sqlite_schema WHERE type = 'index' \
             AND lower(name) NOT IN (SELECT idx FROM recorded WHERE idx IS NOT NULL)) \
         SELECT max(name), max(row_count), max(lacks_statistics), max(fan_outs) FROM facts \
         GROUP BY tbl HAVING max(name) IS NOT NULL ORDER BY 1"
    )
}

/// Chooses the tables that are worth counting from the rows of [`survey`].
pub fn suspects(rows: &[Vec<Cell>]) -> Vec<Suspect> {
    rows.iter().filter_map(|row| Suspect::from_survey(row)).collect()
}

impl Suspect {
    fn from_survey(row: &[Cell]) -> Option<Self> {
        let [Cell::Text(table), recorded, lacks_statistics, Cell::Text(fan_outs)] = row else {
            return None;
        };
        let estimate = fan_outs
            .split(',')
            .map(|fan_out| fan_out.parse::<u64>().unwrap_or(1))
            .fold(1, u64::saturating_mul);
        let estimate_max = estimate.saturating_mul(ESTIMATE_FACTOR);
        if number(lacks_statistics) == Some(1) && estimate_max >= LARGE_ROWS {
            return Some(Self { table: table.clone(), recorded_rows: None });
        }
        let recorded = number(recorded)?;
        let may_be_outdated = is_outdated(recorded, estimate_max)
            || is_outdated(recorded, estimate / ESTIMATE_FACTOR);
        may_be_outdated.then(|| Self { table: table.clone(), recorded_rows: Some(recorded) })
    }

    /// The query whose rows [`Self::finding`] takes.
    pub fn count_query(&self) -> String {
        let table = quote_identifier(&self.table);
        if self.recorded_rows.is_some() {
            format!("SELECT count(*) FROM main.{table}")
        } else {
            format!("SELECT count(*) FROM (SELECT 1 FROM main.{table} LIMIT {LARGE_ROWS})")
        }
    }

    /// The finding, if the result of [`Self::count_query`] confirms the suspicion.
    pub fn finding(&self, rows: &[Vec<Cell>]) -> Option<Finding> {
        let actual = number(rows.first()?.first()?)?;
        // A control character in a name must not reach the terminal.
        let table = quote_identifier(&self.table).replace(char::is_control, "\u{fffd}");
        let description = match self.recorded_rows {
            None if actual >= LARGE_ROWS => {
                format!("table {table} is large, and has an index without statistics")
            }
            Some(recorded) if is_outdated(recorded, actual) => format!(
                "table {table} has {}, but its statistics say {}",
                rq_text::counted(actual, "row"),
                rq_text::counted(recorded, "row")
            ),
            _ => return None,
        };
        let remedy = format!("ANALYZE {table};");
        Some(Finding { description, remedy, is_outdated: self.recorded_rows.is_some() })
    }
}

/// Whether a table is or was large, and its size differs too much from the recorded one.
fn is_outdated(recorded: u64, actual: u64) -> bool {
    let (smaller, larger) = (recorded.min(actual), recorded.max(actual));
    larger >= LARGE_ROWS && larger / OUTDATED_FACTOR >= smaller
}

fn number(cell: &Cell) -> Option<u64> {
    match cell {
        Cell::Integer(integer) => u64::try_from(*integer).ok(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn suspect(recorded: Option<i64>, lacks_statistics: bool, fan_outs: &str) -> Option<Suspect> {
        Suspect::from_survey(&[
            Cell::Text("t".to_owned()),
            recorded.map_or(Cell::Null, Cell::Integer),
            Cell::Integer(lacks_statistics.into()),
            Cell::Text(fan_outs.to_owned()),
        ])
    }

    #[test]
    fn small_tables_and_those_with_plausible_statistics_are_not_counted() {
        assert_eq!(suspect(Some(1_000_000), false, "30,400,100"), None);
        assert_eq!(suspect(Some(1), true, "10,100"), None);
        assert_eq!(suspect(None, false, "30,400,100"), None, "a table without an index");
        assert_eq!(suspect(Some(-5), false, "30,400,100"), None);
    }

    #[test]
    fn only_the_exact_count_decides() {
        for (recorded, fan_outs, actual, is_reported) in [
            (None, "50,200", 10_000, true),
            (None, "50,200", 9_999, false),
            (Some(2_000), "100,200", 20_000, true),
            (Some(2_000), "100,200", 19_999, false),
            (Some(20_000), "10,200", 2_000, true),
            (Some(20_000), "10,200", 2_001, false),
            (Some(20_000), "0", 0, true),
        ] {
            let suspect = suspect(recorded, recorded.is_none(), fan_outs).unwrap();
            let finding = suspect.finding(&[vec![Cell::Integer(actual)]]);
            assert_eq!(finding.is_some(), is_reported, "{recorded:?}, {actual}");
        }
    }
}
