//! `--existing`: the keys by which a table knows a row again, and the SQL that skips or updates it.

use std::collections::BTreeMap;

use rq_api::results::Cell;
use rq_client::{Client, Value};
use rq_terminal::failure::{Exit, Failure};

use super::{
    check::Checked,
    table::{Table, ask_about, quoted},
};
use crate::cli::Existing;

/// The name under which the primary key is listed.
const PRIMARY: &str = "";

/// The columns of the primary key and of each unique index, without expressions.
#[derive(Clone, Debug, Default)]
pub(super) struct Keys(BTreeMap<String, Vec<String>>);

impl Keys {
    /// Asks for those of a table.
    pub(super) async fn find(client: &Client, table: &str) -> Result<Self, Failure> {
        let sql = "SELECT '', name FROM pragma_table_info(?1) WHERE pk UNION ALL \
                   SELECT l.name, i.name FROM pragma_index_list(?1) l, pragma_index_info(l.name) i WHERE l.\"unique\"";
        let mut keys = Self::default();
        for row in ask_about(client, sql, table).await? {
            if let Ok([Cell::Text(key), column]) = <[Cell; 2]>::try_from(row) {
                let columns = keys.0.entry(key).or_default();
                if let Cell::Text(column) = column {
                    columns.push(column);
                }
            }
        }
        Ok(keys)
    }

    /// Refuses a file without a whole key: each of its rows would be inserted once more.
    pub(super) fn expect_one(&self, checked: &Checked) -> Result<(), Failure> {
        let table = &checked.table;
        let is_given = |name: &String| {
            let mut cells = checked.first.iter().flatten();
            table.computes(name) || cells.any(|(column, _)| table.columns[*column].name == *name)
        };
        if checked.rows == 0 || self.0.values().any(|columns| columns.iter().all(is_given)) {
            return Ok(());
        }
        let name = &table.name;
        let reason = match self.0.values().next() {
            Some(key) => format!("the file has no key of table {name}, such as {}", key.join(", ")),
            None => format!("table {name} has no primary key and no unique index"),
        };
        let message = format!(
            "{reason}, so --existing cannot tell which rows are there. Nothing was changed"
        );
        Err(Failure::new(Exit::Invalid, message))
    }

    /// What follows the INSERT of a row with values for these columns.
    pub(super) fn clause(
        &self,
        existing: Existing,
        table: &Table,
        cells: &[(usize, Value)],
    ) -> String {
        let names = cells.iter().map(|(column, _)| &table.columns[*column].name);
        let changes: Vec<_> = names
            .filter(|name| self.0.get(PRIMARY).is_none_or(|key| !key.contains(name)))
            .map(|name| format!("{0}=excluded.{0}", quoted(name)))
            .collect();
        match existing {
            // SQLite takes no clause behind DEFAULT VALUES.
            _ if cells.is_empty() => String::new(),
            Existing::Update if !changes.is_empty() => {
                format!(" ON CONFLICT DO UPDATE SET {}", changes.join(","))
            }
            _ => " ON CONFLICT DO NOTHING".to_owned(),
        }
    }
}
