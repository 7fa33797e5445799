//! Decides whether the empty strings of an optional foreign key are NULL.
//!
//! A program that quotes every value writes a missing one as `""`. That is a key only if a parent has it.

use std::collections::BTreeMap;

use rq_api::results::Cell;
use rq_client::{Statement, Value};
use rq_sql::quote_identifier;
use rq_terminal::failure::{Exit, Failure};
use rq_text::command_line;

use crate::{
    check::Checked,
    job::Job,
    table::{Kind, Origin},
};

/// Lists each optional column of a foreign key, with the table and the column that it refers to.
const OPTIONAL_KEYS: &str = "SELECT c.name, f.\"table\", \
    coalesce(f.\"to\", (SELECT name FROM pragma_table_info(f.\"table\") WHERE pk = f.seq + 1)) \
    FROM pragma_foreign_key_list(?1) f JOIN pragma_table_info(?1) c ON c.name = f.\"from\" COLLATE NOCASE \
    WHERE NOT c.\"notnull\" AND NOT c.pk";

/// What remains to be looked up.
#[derive(Debug)]
pub(crate) enum EmptyKeys {
    /// The table's foreign keys.
    Keys,
    /// For each column in question, the table and the column of each of its parents.
    Parents(BTreeMap<usize, Vec<(String, String)>>),
}

impl EmptyKeys {
    /// Begins the search. Most files need no query.
    pub(crate) fn new(checked: &Checked) -> Self {
        if (0..checked.table.columns.len()).any(|index| is_in_question(checked, index)) {
            Self::Keys
        } else {
            Self::Parents(BTreeMap::new())
        }
    }

    /// The next query, if there is one.
    pub(crate) fn query(&self, checked: &Checked) -> Option<Statement> {
        let Self::Parents(columns) = self else {
            return Some(Statement::with(
                OPTIONAL_KEYS,
                [Value::text(checked.table.name.as_str())],
            ));
        };
        let searches = columns.values().next()?.iter().map(|(table, key)| {
            let table = quote_identifier(table);
            format!("EXISTS (SELECT 1 FROM {table} WHERE {table}.{} = '')", quote_identifier(key))
        });
        Some(Statement::new(format!(
            "SELECT 1 WHERE {}",
            searches.collect::<Vec<_>>().join(" OR ")
        )))
    }

    /// Takes the result of [`Self::query`].
    ///
    /// # Errors
    /// The query got no result. That the user may not run it is no error, since an import needs only to insert.
    pub(crate) fn record(
        &mut self,
        job: &Job,
        checked: &mut Checked,
        result: Result<Vec<Vec<Cell>>, Failure>,
    ) -> Result<(), Failure> {
        let rows = match result {
            Ok(rows) => Some(rows),
            Err(failure) if matches!(failure.exit, Exit::Sql | Exit::Unauthorized) => None,
            Err(failure) => return Err(failure),
        };
        let Self::Parents(columns) = self else {
            *self = Self::Parents(parents(checked, rows.unwrap_or_default()));
            return Ok(());
        };
        let Some((index, _)) = columns.pop_first() else { return Ok(()) };
        if rows.as_ref().is_some_and(|rows| !rows.is_empty()) {
            return Ok(());
        }

        let column = &mut checked.table.columns[index];
        column.nulls_empty = rows.is_some() || job.rows.null.as_deref() == Some("");
        let decision = if column.nulls_empty {
            let flag = command_line(&["--type", &format!("{}=TEXT", column.name)]);
            format!(
                "which is stored as NULL, because the column is a foreign key; use {flag} to keep it"
            )
        } else {
            "which is kept, because its parent table cannot be read; use --null '' if it means NULL"
                .to_owned()
        };
        let line = checked.empty_strings[index].line;
        checked.notes.push(format!("{}: line {line} has an empty string, {decision}", column.name));
        Ok(())
    }
}

/// Whether the file has empty strings that a column would store, and the user has not chosen its type.
fn is_in_question(checked: &Checked, index: usize) -> bool {
    let column = &checked.table.columns[index];
    column.origin == Origin::Declared
        && column.kind == Kind::Plain
        && checked.empty_strings[index].count > 0
}

/// Finds the parents of each column in question, given the rows of [`OPTIONAL_KEYS`].
fn parents(checked: &Checked, rows: Vec<Vec<Cell>>) -> BTreeMap<usize, Vec<(String, String)>> {
    let table = &checked.table;
    let mut columns: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for row in rows {
        if let Ok([Cell::Text(name), Cell::Text(parent), Cell::Text(key)]) =
            <[Cell; 3]>::try_from(row)
            && let Some(index) = table.position(&name)
            && is_in_question(checked, index)
        {
            columns.entry(index).or_default().push((parent, key));
        }
    }

    // The parent with the empty key may be a row of this file.
    let is_in_file = |(parent, key): &(String, String)| {
        parent.eq_ignore_ascii_case(&table.name)
            && table.position(key).is_some_and(|index| checked.empty_strings[index].count > 0)
    };
    columns.retain(|_, parents| !parents.iter().any(is_in_file));
    columns
}
