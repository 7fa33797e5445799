//! Detects column names that SQLite would generate at random, to keep them out of the database.
//!
//! The columns of `CREATE TABLE … AS SELECT`, of views and of subqueries must have distinct names. SQLite numbers
//! duplicates (`a`, `a:1`, … `a:4`), and once those are taken it picks a random number while it compiles. A view keeps
//! the name it got when a connection first used it, so seeding the generator would not make the names the same on all
//! nodes. Such names are rejected instead:
//!
//! - a table created from a SELECT is checked after its creation, and dropped if it has such a name;
//! - a statement that writes the output of `pragma_table_info` is refused while a view has such a name.
//!
//! In the results of reads such names may differ from node to node, as everywhere with SQLite.

use std::collections::HashMap;

use rq_sql::{ErrorKind, Origin, SqlError};
use rusqlite::Connection;

use crate::{connection::name_at, error::SqliteError};

/// With at least this many columns of the same name, all sequential numbers are taken, so a name may be random.
const DUPLICATES_BEFORE_RANDOM: usize = 5;

/// The numbers that SQLite assigns sequentially before it picks random ones.
const NUMBERS: [&str; 4] = ["1", "2", "3", "4"];

/// Returns a column name of `table` that may have a random number, without that number.
///
/// # Errors
/// A local failure.
pub(crate) fn random_name_in_table(
    writer: &Connection,
    table: &str,
) -> Result<Option<String>, SqliteError> {
    let mut columns = writer.prepare("SELECT name FROM pragma_table_info(?1, 'main')")?;
    let names = columns.query_map([table], |row| name_at(row, 0))?;
    Ok(random_name_among(&names.collect::<Result<Vec<String>, _>>()?))
}

/// Returns the name of a view that may have a random column name.
///
/// # Errors
/// A local failure.
pub(crate) fn view_with_random_name(writer: &Connection) -> Result<Option<String>, SqliteError> {
    let mut views = writer.prepare("SELECT name FROM sqlite_schema WHERE type = 'view'")?;
    let views: Vec<String> =
        views.query_map([], |row| name_at(row, 0))?.collect::<Result<_, _>>()?;
    for view in views {
        match random_name_in_table(writer, &view) {
            Ok(None) => {}
            Ok(Some(_)) => return Ok(Some(view)),
            Err(error) if error.is_local() => return Err(error),
            // A view that cannot be read has no column names either.
            Err(_) => {}
        }
    }
    Ok(None)
}

/// The error for a statement that would create a table with random column names.
pub(crate) fn random_names_in_table_error(name: &str) -> SqlError {
    refusal_error(format!(
        "CREATE TABLE … AS SELECT with too many columns named {name}: SQLite would draw names for some at \
         random; name them with AS"
    ))
}

/// The error for a statement that stores column names while a view has random ones.
pub(crate) fn random_names_in_view_error(view: &str) -> SqlError {
    refusal_error(format!(
        "writing what pragma_table_info says while view {view} has too many columns of one name: SQLite \
         draws names for some at random; name them with AS"
    ))
}

fn refusal_error(message: String) -> SqlError {
    SqlError::new(ErrorKind::NotAuthorized, message, Origin::Write)
}

/// Finds a group of columns with the same name in which some have a number that SQLite would not have assigned
/// sequentially. The result does not depend on the random number.
fn random_name_among(names: &[String]) -> Option<String> {
    let mut groups: HashMap<String, (usize, bool)> = HashMap::new();
    for name in names {
        let (base, number) = split(name);
        let (columns, may_be_drawn) = groups.entry(base.to_ascii_lowercase()).or_default();
        *columns += 1;
        *may_be_drawn |= number.is_some_and(|number| !NUMBERS.contains(&number));
    }
    let is_drawn = |name: &&String| {
        groups.get(&split(name).0.to_ascii_lowercase()).is_some_and(|(columns, may_be_drawn)| {
            *columns >= DUPLICATES_BEFORE_RANDOM && *may_be_drawn
        })
    };
    names.iter().find(is_drawn).map(|name| split(name).0.to_owned())
}

/// Splits a name at its last colon into the name and its number.
fn split(name: &str) -> (&str, Option<&str>) {
    let base = name.trim_end_matches(|last: char| last.is_ascii_digit());
    match base.strip_suffix(':') {
        Some(before) => (before, Some(&name[base.len()..])),
        None => (name, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::plain_connection;

    fn drawn(select: &str) -> Option<String> {
        let connection = plain_connection();
        connection.execute_batch(&format!("CREATE TABLE t AS SELECT {select}")).unwrap();
        random_name_in_table(&connection, "t").unwrap()
    }

    #[test]
    fn random_names_are_detected_exactly_where_sqlite_generates_them() {
        for numbered in [
            "1 AS a, 2 AS a, 3 AS a, 4 AS a, 5 AS a",
            r#"1 AS "a:10", 2 AS "a:20", 3 AS "a:30", 4 AS a"#,
            "1, 2, 3, 4, 5, 6",
        ] {
            assert_eq!(drawn(numbered), None, "{numbered}");
        }
        for random in [
            "1 AS a, 2 AS a, 3 AS A, 4 AS a, 5 AS a, 6 AS a",
            r#"1 AS "a:4", 2 AS "a:1", 3 AS "a:2", 4 AS "a:3", 5 AS "a:4""#,
            "* FROM (SELECT 1 AS a, 2 AS a, 3 AS a, 4 AS a, 5 AS a, 6 AS a)",
        ] {
            assert_eq!(drawn(random).as_deref(), Some("a"), "{random}");
        }
        let nameless = r#"1 AS ":4", 2 AS ":1", 3 AS ":2", 4 AS ":3", 5 AS ":4""#;
        assert_eq!(drawn(nameless).as_deref(), Some(""), "{nameless}");
    }

    #[test]
    fn detection_does_not_depend_on_the_random_number() {
        for number in ["0", "5", "17", "4294967295"] {
            let names = ["a:4", "a:1", "a:2", "a:3", &format!("a:{number}")].map(str::to_owned);
            assert_eq!(random_name_among(&names).as_deref(), Some("a"), "{number}");
        }
    }
}
