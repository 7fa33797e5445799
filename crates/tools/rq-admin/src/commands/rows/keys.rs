//! `--existing`: finds a table's unique keys, and builds the SQL that skips or updates existing rows.

use std::collections::BTreeMap;

use rq_api::results::Cell;
use rq_client::{Client, Statement, Value};
use rq_sql::{quote_identifier, token::tokens};
use rq_terminal::failure::{Exit, Failure};

use super::table::{Table, query_about};
use crate::cli::Existing;

/// The name under which the primary key is listed.
const PRIMARY: &str = "";

/// The keys and the required columns of a table.
#[derive(Clone, Debug, Default)]
pub(super) struct Keys {
    /// The columns of the primary key and of each unique index. For an expression index, the columns that it mentions.
    keys: BTreeMap<String, Vec<String>>,
    /// The columns that are NOT NULL and have no default.
    required: Vec<String>,
}

impl Keys {
    /// Queries the keys and required columns of a table.
    pub(super) async fn find(client: &Client, table: &Table) -> Result<Self, Failure> {
        let sql = "SELECT '', name, NULL FROM pragma_table_info(?1) WHERE pk UNION ALL \
                   SELECT NULL, name, NULL FROM pragma_table_info(?1) WHERE \"notnull\" AND NOT pk AND dflt_value IS NULL UNION ALL \
                   SELECT l.name, i.name, (SELECT substr(sql, instr(sql, '(')) FROM sqlite_schema WHERE name = l.name) \
                   FROM pragma_index_list(?1) l, pragma_index_info(l.name) i WHERE l.\"unique\"";
        let mut found = Self::default();
        for row in query_about(client, sql, &table.name).await? {
            match <[Cell; 3]>::try_from(row) {
                Ok([Cell::Null, Cell::Text(column), _]) => found.required.push(column),
                Ok([Cell::Text(key), Cell::Text(column), _]) => {
                    found.keys.entry(key).or_default().push(column);
                }
                Ok([Cell::Text(key), _, Cell::Text(sql)]) => {
                    let words = tokens(&sql).take_while(|token| !token.is_word("where"));
                    let named = words.filter_map(|token| table.position(&token.name()?));
                    let named = named.map(|column| table.columns[column].name.clone());
                    found.keys.entry(key).or_default().extend(named);
                }
                _ => {}
            }
        }
        found.keys.retain(|_, columns| !columns.is_empty());
        Ok(found)
    }

    /// Rejects a file that contains no complete key, since all its rows would be inserted as duplicates.
    pub(super) fn expect_one(
        &self,
        table: &Table,
        first_rows: &[Vec<(usize, Value)>],
    ) -> Result<(), Failure> {
        let is_given = |name: &String| {
            let mut cells = first_rows.iter().flatten();
            cells.any(|(column, _)| table.columns[*column].name == *name)
        };
        if first_rows.is_empty() || self.keys.values().any(|columns| columns.iter().all(is_given)) {
            return Ok(());
        }
        let name = &table.name;
        let reason = match self.keys.values().next() {
            Some(key) => {
                format!("the file contains no key of table {name}, such as {}", key.join(", "))
            }
            None => format!("table {name} has no primary key and no unique index"),
        };
        let message =
            format!("{reason}, so --existing cannot match existing rows. Nothing was changed");
        Err(Failure::new(Exit::Invalid, message))
    }

    /// Whether the table has required columns, so that [`Self::kept`] may return some.
    pub(super) fn has_required(&self) -> bool {
        !self.required.is_empty()
    }

    /// The required columns that a row lacks, each with a subquery for the existing value. SQLite checks NOT NULL
    /// before it looks for a conflict. `values` are the row's columns and their SQL expressions.
    pub(super) fn kept(&self, table: &str, values: &[(&str, String)]) -> Vec<(&str, String)> {
        let value = |name: &String| values.iter().find(|(column, _)| column == name);
        let test = |name: &String| Some(format!("{}={}", quote_identifier(name), value(name)?.1));
        let mut keys = self.keys.values();
        let key = keys.find_map(|key| key.iter().map(test).collect::<Option<Vec<_>>>());
        let Some(key) = key.map(|tests| tests.join(" AND ")) else { return Vec::new() };
        let lacking = self.required.iter().filter(|name| value(name).is_none());
        let kept = |name: &str| {
            format!(
                "(SELECT {} FROM {} WHERE {key})",
                quote_identifier(name),
                quote_identifier(table)
            )
        };
        lacking.map(|name| (name.as_str(), kept(name))).collect()
    }

    /// The `ON CONFLICT` clause for inserting these cells.
    pub(super) fn clause(
        &self,
        existing: Existing,
        table: &Table,
        cells: &[(usize, Value)],
    ) -> String {
        let names = cells.iter().map(|(column, _)| &table.columns[*column].name);
        let changes: Vec<_> = names
            .filter(|name| self.keys.get(PRIMARY).is_none_or(|key| !key.contains(name)))
            .map(|name| format!("{0}=excluded.{0}", quote_identifier(name)))
            .collect();
        match existing {
            // SQLite allows no such clause after DEFAULT VALUES.
            _ if cells.is_empty() => String::new(),
            Existing::Update if !changes.is_empty() => {
                format!(" ON CONFLICT DO UPDATE SET {}", changes.join(","))
            }
            _ => " ON CONFLICT DO NOTHING".to_owned(),
        }
    }
}

impl Table {
    /// Returns the INSERT statement for these cells.
    pub(super) fn insertion(&self, cells: Vec<(usize, Value)>, keys: &Keys) -> Statement {
        let table = quote_identifier(&self.name);
        if cells.is_empty() {
            return Statement::new(format!("INSERT INTO {table} DEFAULT VALUES"));
        }
        let mut columns = Vec::with_capacity(cells.len());
        let mut values = Vec::with_capacity(cells.len());
        for (column, value) in cells {
            // Parameters need numbers only if `Keys::kept` refers to them.
            let mark =
                if keys.has_required() { format!("?{}", values.len() + 1) } else { "?".to_owned() };
            let (mark, value) = match value {
                // The server would mistake a string that starts like this for a BLOB literal.
                Value::Text(text)
                    if String::from_utf8_lossy(&text)
                        .trim_start()
                        .get(..2)
                        .is_some_and(|start| start.eq_ignore_ascii_case("x'")) =>
                {
                    (format!("CAST({mark} AS TEXT)"), Value::Blob(text))
                }
                // JSON has no infinity.
                Value::Real(real) if real.is_infinite() => (
                    format!("CAST({mark} AS REAL)"),
                    Value::text(format!("{}e999", 9_f64.copysign(real))),
                ),
                other => (mark, other),
            };
            columns.push((self.columns[column].name.as_str(), mark));
            values.push(value);
        }
        columns.extend(keys.kept(&self.name, &columns));
        let (names, marks): (Vec<_>, Vec<_>) =
            columns.into_iter().map(|(name, mark)| (quote_identifier(name), mark)).unzip();
        Statement::with(
            format!("INSERT INTO {table} ({}) VALUES ({})", names.join(","), marks.join(",")),
            values,
        )
    }
}
