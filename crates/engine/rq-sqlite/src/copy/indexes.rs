//! Checks that the indexes of a table match its rows, reading the table and each index once.
//!
//! SQLite's own check looks up each row in each index, which is very slow for gigabytes of data. This module instead
//! hashes and sums the entries that an index should have, and those that it has; the sums must be equal. The entries
//! must also be in order, or SQLite would not find them. Unusual indexes, and any that seem wrong, are left to SQLite's
//! check.

use std::{cmp::Ordering, collections::HashSet};

use rq_sql::{Value, ValueRef};
use rusqlite::Connection;
use twox_hash::XxHash3_128;

use crate::{error::SqliteError, statement::prepared::PreparedStatement};

/// The aliases of the rowid. A column of the same name hides an alias.
const ROWID_ALIASES: [&str; 3] = ["rowid", "_rowid_", "oid"];

/// An index on plain columns.
struct Index {
    name: String,
    is_unique: bool,
    keys: Vec<Key>,
}

impl Index {
    /// The columns of an index entry, as a select list.
    fn columns(&self, rowid_name: &str) -> String {
        let columns = self.keys.iter().map(|key| rq_sql::quote_identifier(&key.column));
        columns.chain([rowid_name.to_owned()]).collect::<Vec<_>>().join(", ")
    }
}

struct Key {
    column: String,
    collation: Collation,
    descends: bool,
}

#[derive(Clone, Copy)]
enum Collation {
    Binary,
    NoCase,
    RightTrimmed,
}

/// A sum for each index of a table. If [`sums_of_indexes`] and [`sums_of_rows`] give the same, the indexes match the rows.
/// Otherwise, and for `None`, SQLite must check them.
pub(super) type Sums = Option<Vec<u128>>;

/// The tables that can be summed up: all but virtual tables and those WITHOUT ROWID. SQLite visits every table to list
/// even one, so they are listed once.
pub(super) fn ordinary_tables(connection: &Connection) -> Result<HashSet<String>, SqliteError> {
    let mut list = connection.prepare(
        "SELECT name FROM pragma_table_list
         WHERE schema = 'main' AND type IN ('table', 'shadow') AND NOT wr",
    )?;
    let names = list.query_map([], |row| row.get(0))?;
    Ok(names.collect::<Result<_, _>>()?)
}

/// Sums up the entries that each index of one of the [`ordinary_tables`] has.
pub(super) fn sums_of_indexes(connection: &Connection, table: &str) -> Result<Sums, SqliteError> {
    let Some(rowid_name) = rowid_name(connection, table)? else { return Ok(None) };
    let Some(indexes) = indexes(connection, table)? else { return Ok(None) };
    let sum = |index: &Index| {
        let (columns, name) = (index.columns(rowid_name), rq_sql::quote_identifier(&index.name));
        let sql =
            format!("SELECT {columns} FROM {} INDEXED BY {name}", rq_sql::quote_identifier(table));
        sum_of_index(connection, &sql, index)
    };
    indexes.iter().map(sum).collect()
}

/// Sums up the entries that each index should have. Fails if the record of a row is malformed.
pub(super) fn sums_of_rows(connection: &Connection, table: &str) -> Result<Sums, SqliteError> {
    let Some(rowid_name) = rowid_name(connection, table)? else { return Ok(None) };
    let Some(indexes) = indexes(connection, table)? else { return Ok(None) };
    let mut sums = vec![0_u128; indexes.len()];
    let last = "SELECT name FROM pragma_table_xinfo(?1) ORDER BY cid DESC LIMIT 1";
    let last: String = connection.prepare_cached(last)?.query_row([table], |row| row.get(0))?;
    let mut columns: Vec<_> = indexes.iter().map(|index| index.columns(rowid_name)).collect();
    // As in `PRAGMA quick_check`, this makes SQLite parse and check the whole header of each record.
    columns.push(format!("typeof({})", rq_sql::quote_identifier(&last)));
    let all = columns.join(", ");
    let sql = format!("SELECT {all} FROM {} NOT INDEXED", rq_sql::quote_identifier(table));
    let (mut rows, mut buffer) = (PreparedStatement::internal(connection, &sql)?, Vec::new());
    while rows.step()? {
        let mut column = 0;
        for (index, sum) in indexes.iter().zip(&mut sums) {
            let end = column + index.keys.len() + 1;
            *sum = sum.wrapping_add(hash((column..end).map(|at| rows.value(at)), &mut buffer));
            column = end;
        }
    }
    Ok(Some(sums))
}

/// The name of an ordinary table's rowid; `None` if the table has generated columns.
fn rowid_name(connection: &Connection, table: &str) -> Result<Option<&'static str>, SqliteError> {
    let mut columns =
        connection.prepare_cached("SELECT name, hidden FROM pragma_table_xinfo(?1)")?;
    let columns = columns.query_map([table], |row| Ok((row.get(0)?, row.get(1)?)))?;
    let columns = columns.collect::<Result<Vec<(String, i64)>, _>>()?;
    if columns.iter().any(|(_, hidden)| *hidden != 0) {
        return Ok(None);
    }
    let is_free =
        |name: &&str| columns.iter().all(|(column, _)| !column.eq_ignore_ascii_case(name));
    Ok(ROWID_ALIASES.into_iter().find(is_free))
}

/// The indexes of a table; `None` if one is partial, has an expression or an unknown collation.
fn indexes(connection: &Connection, table: &str) -> Result<Option<Vec<Index>>, SqliteError> {
    let mut list = connection.prepare_cached(
        "SELECT list.name, list.\"unique\", list.partial, part.name, part.\"desc\", part.coll
         FROM pragma_index_list(?1) AS list, pragma_index_xinfo(list.name) AS part
         WHERE part.key ORDER BY list.seq, part.seqno",
    )?;
    let mut indexes: Vec<Index> = Vec::new();
    let mut parts = list.query([table])?;
    while let Some(part) = parts.next()? {
        let name: String = part.get(0)?;
        let collation = match part.get_ref(5)?.as_str() {
            Ok("BINARY") => Collation::Binary,
            Ok("NOCASE") => Collation::NoCase,
            Ok("RTRIM") => Collation::RightTrimmed,
            _ => return Ok(None),
        };
        let (true, Some(column)) = (!part.get::<_, bool>(2)?, part.get(3)?) else {
            return Ok(None);
        };
        let key = Key { column, collation, descends: part.get(4)? };
        match indexes.last_mut().filter(|index| index.name == name) {
            Some(index) => index.keys.push(key),
            None => indexes.push(Index { name, is_unique: part.get(1)?, keys: vec![key] }),
        }
    }
    Ok(Some(indexes))
}

/// The sum of all entries; `None` if they are not in order, or SQLite would not read them from the index alone.
fn sum_of_index(
    connection: &Connection,
    sql: &str,
    index: &Index,
) -> Result<Option<u128>, SqliteError> {
    let plan = format!("EXPLAIN QUERY PLAN {sql}");
    let plan: String = connection.query_row(&plan, [], |row| row.get("detail"))?;
    if !plan.contains(" USING COVERING INDEX ") {
        return Ok(None);
    }
    let mut entries = PreparedStatement::internal(connection, sql)?;
    let (mut sum, mut buffer, mut before) = (0_u128, Vec::new(), Vec::new());
    let mut values = Vec::new();
    while entries.step()? {
        values.resize(index.keys.len() + 1, Value::Null);
        for (at, place) in values.iter_mut().enumerate() {
            match (place, entries.value(at)) {
                // Reuse the allocation.
                (Value::Text(bytes), ValueRef::Text(new))
                | (Value::Blob(bytes), ValueRef::Blob(new)) => new.clone_into(bytes),
                (place, value) => *place = value.to_owned(),
            }
        }
        let entry = || values.iter().map(Value::as_ref);
        if !before.is_empty() && !follows(index, &before, entry()) {
            return Ok(None);
        }
        sum = sum.wrapping_add(hash(entry(), &mut buffer));
        std::mem::swap(&mut before, &mut values);
    }
    Ok(Some(sum))
}

/// Whether an index entry may follow another in sort order.
fn follows<'a>(
    index: &Index,
    before: &[Value],
    mut entry: impl Iterator<Item = ValueRef<'a>>,
) -> bool {
    for ((key, left), right) in index.keys.iter().zip(before).zip(&mut entry) {
        match compare(left.as_ref(), right, key.collation) {
            Some(Ordering::Equal) => {}
            Some(order) => return (order == Ordering::Greater) == key.descends,
            None => return false,
        }
    }
    let may_repeat = !index.is_unique || before.contains(&Value::Null);
    let numbers = before.last().map(Value::as_ref).zip(entry.next());
    may_repeat
        && numbers.is_some_and(|(left, right)| {
            compare(left, right, Collation::Binary) == Some(Ordering::Less)
        })
}

/// Compares values as SQLite does; `None` for numbers that cannot easily be compared exactly.
fn compare(left: ValueRef<'_>, right: ValueRef<'_>, collation: Collation) -> Option<Ordering> {
    let kind = |value| match value {
        ValueRef::Null => 0,
        ValueRef::Integer(_) | ValueRef::Real(_) => 1,
        ValueRef::Text(_) => 2,
        ValueRef::Blob(_) => 3,
    };
    match (left, right) {
        (ValueRef::Integer(left), ValueRef::Integer(right)) => Some(left.cmp(&right)),
        (ValueRef::Real(left), ValueRef::Real(right)) => left.partial_cmp(&right),
        (ValueRef::Integer(left), ValueRef::Real(right)) => {
            f64::from(i32::try_from(left).ok()?).partial_cmp(&right)
        }
        (ValueRef::Real(left), ValueRef::Integer(right)) => {
            left.partial_cmp(&f64::from(i32::try_from(right).ok()?))
        }
        (ValueRef::Text(left), ValueRef::Text(right)) => Some(match collation {
            Collation::Binary => left.cmp(right),
            Collation::NoCase => {
                let right = right.iter().map(u8::to_ascii_lowercase);
                left.iter().map(u8::to_ascii_lowercase).cmp(right)
            }
            Collation::RightTrimmed => trim_trailing_spaces(left).cmp(trim_trailing_spaces(right)),
        }),
        (ValueRef::Blob(left), ValueRef::Blob(right)) => Some(left.cmp(right)),
        _ => Some(kind(left).cmp(&kind(right))),
    }
}

fn trim_trailing_spaces(text: &[u8]) -> &[u8] {
    let end = text.iter().rposition(|byte| *byte != b' ').map_or(0, |last| last + 1);
    &text[..end]
}

/// The hash of an entry. Values of different types give different hashes.
fn hash<'a>(entry: impl Iterator<Item = ValueRef<'a>>, buffer: &mut Vec<u8>) -> u128 {
    buffer.clear();
    let mut put = |kind: u8, bytes: &[u8]| {
        buffer.push(kind);
        buffer.extend_from_slice(&bytes.len().to_le_bytes());
        buffer.extend_from_slice(bytes);
    };
    for value in entry {
        match value {
            ValueRef::Null => put(0, &[]),
            ValueRef::Integer(integer) => put(1, &integer.to_le_bytes()),
            ValueRef::Real(real) => put(2, &real.to_le_bytes()),
            ValueRef::Text(text) => put(3, text),
            ValueRef::Blob(blob) => put(4, blob),
        }
    }
    XxHash3_128::oneshot(buffer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::plain_connection;

    #[test]
    fn a_missing_row_is_detected_in_any_kind_of_index() {
        let database = plain_connection();
        database
            .execute_batch(
                "CREATE TABLE t(a, \"b \"\"\" TEXT COLLATE NOCASE UNIQUE, rowid REAL, c TEXT COLLATE RTRIM);
                 CREATE INDEX \"i \"\"\" ON t(rowid DESC, a);
                 CREATE INDEX trimmed ON t(c, a DESC);
                 INSERT INTO t VALUES(1, 'B', 3, 'x '), (1.5, 'a', 3, 'x'), (NULL, NULL, NULL, 'x  '), (x'00', NULL, -1.5, ''),
                     ('text', 'c', 1e300, NULL), ('text', 'C ', 1e300, NULL), (7, 'ü', 0, 'y'), (-7, '', 0, 'y ');
                 CREATE TABLE none(a);
                 CREATE TABLE partly(a); CREATE INDEX part ON partly(a) WHERE a > 1;
                 CREATE TABLE expressed(a); CREATE INDEX expression ON expressed(a + 1);
                 CREATE TABLE computed(a, b AS (a + 1)); CREATE INDEX of_computed ON computed(b);
                 CREATE TABLE keyed(a PRIMARY KEY) WITHOUT ROWID;",
            )
            .unwrap();
        let is_sound = |table| {
            if !ordinary_tables(&database).unwrap().contains(table) {
                return false;
            }
            let rows = sums_of_rows(&database, table).unwrap();
            rows.is_some() && rows == sums_of_indexes(&database, table).unwrap()
        };
        assert!(is_sound("t") && is_sound("none"));
        for other in ["partly", "expressed", "computed", "keyed", "missing"] {
            assert!(!is_sound(other), "{other} is left to SQLite");
        }
        // While the indexes are hidden from the schema, SQLite does not maintain them.
        for (index, change) in [
            ("i \"", "a = 8 WHERE a = 7"),
            ("trimmed", "c = 'x  ' WHERE c = 'x '"),
            ("trimmed", "a = 1.5 WHERE a = 1"),
        ] {
            let hide = |hidden: &str| {
                let sql = format!(
                    "PRAGMA writable_schema = ON; {hidden}; PRAGMA writable_schema = RESET"
                );
                database.execute_batch(&sql).unwrap();
            };
            database.execute_batch("REINDEX").unwrap();
            assert!(is_sound("t"));
            let named = format!("name = '{index}'");
            hide(&format!(
                "CREATE TEMP TABLE kept AS SELECT * FROM sqlite_schema WHERE {named}; DELETE FROM sqlite_schema WHERE {named}"
            ));
            database.execute_batch(&format!("UPDATE t SET {change}")).unwrap();
            hide("INSERT INTO sqlite_schema SELECT * FROM kept");
            database.execute_batch("DROP TABLE kept").unwrap();
            assert!(!is_sound("t"), "{index}: {change}");
        }
    }
}
