//! Turns the names in a file's header into table columns.

use std::collections::HashSet;

use rq_client::Value;
use rq_rows::{FileError, number};

use crate::table::{REASON, Table};

/// The name in `--columns` that skips a column.
const SKIPPED_COLUMN: &str = "-";

/// Returns a value of the header as a column name.
pub(crate) fn name(value: &Value) -> String {
    match value {
        Value::Text(text) => String::from_utf8_lossy(text).trim().to_owned(),
        _ => String::new(),
    }
}

/// Makes column names unique by appending the position to empty and duplicate ones.
pub(crate) fn distinct(names: &[String]) -> Vec<String> {
    let mut seen = HashSet::new();
    let name = |(at, name): (usize, &String)| match name.as_str() {
        "" => format!("column_{}", at + 1),
        _ if name != SKIPPED_COLUMN && !seen.insert(name.to_ascii_lowercase()) => {
            format!("{name}_{}", at + 1)
        }
        _ => name.clone(),
    };
    names.iter().enumerate().map(name).collect()
}

/// Checks whether the first line of a file for a new table may be data. Years and dates are common column names, so it is
/// only rejected if it starts like a row with an ID, or has a fraction. Otherwise returns a note.
pub(crate) fn doubt(names: &[String], line: usize) -> Result<Option<String>, FileError> {
    let is_value = |name: &&String| {
        name.starts_with(|c: char| c.is_ascii_digit()) && !name.contains(char::is_alphabetic)
    };
    let Some(first) = names.iter().find(is_value) else { return Ok(None) };
    let is_year = |name: &String| name.parse().is_ok_and(|year: u16| (1800..2200).contains(&year));
    let is_fraction = |name: &String| name.contains(['.', ',']) && number::read(name).is_some();
    let has_id = is_value(&&names[0]) && !names.iter().filter(is_value).all(is_year);
    let data = names.iter().position(is_fraction).filter(|_| !has_id).or(has_id.then_some(0));
    if let Some(index) = data {
        let reason = format!(
            "{:?} looks like data, not like a column name; if this line is data, use --no-header and set the names with \
             --columns; if it is the header, use --header {line}",
            names[index]
        );
        return Err(FileError::value(line, index + 1, reason));
    }
    Ok(Some(format!(
        "line {line} is the header, although it has {first:?}; use --no-header if it is data"
    )))
}

/// Maps the names in a header to table columns.
pub(crate) fn layout(
    table: &mut Table,
    names: &[String],
    line: usize,
) -> Result<Vec<Option<usize>>, FileError> {
    let is_known = |name: &String| table.position(name).is_some();
    if !table.is_new && !names.iter().any(is_known) {
        let reason = format!(
            "the header matches no column of table {}, whose columns are: {}. If this line is data, use \
             --no-header; set the names with --columns",
            table.name,
            table.names()
        );
        return Err(FileError::line(line, reason));
    }
    let mut layout = Vec::with_capacity(names.len());
    for (index, name) in names.iter().enumerate() {
        let wrong = |reason: String| Err(FileError::value(line, index + 1, reason));
        let column = match table.position(name) {
            None if name == REASON || name == SKIPPED_COLUMN || table.computes(name) => None,
            None if !table.is_new => {
                let reason = table.unknown(name);
                return wrong(format!(
                    "{reason}. List all columns in order with --columns, using - to skip one"
                ));
            }
            None if name.is_empty() => return wrong("a column name cannot be empty".to_owned()),
            None => match table.try_add(name) {
                Ok(column) => Some(column),
                Err(reason) => {
                    return wrong(format!(
                        "{reason}; check --delimiter, or skip columns with --columns"
                    ));
                }
            },
            Some(column) if layout.contains(&Some(column)) => {
                return wrong(format!("duplicate column {name:?}"));
            }
            found => found,
        };
        layout.push(column);
    }
    Ok(layout)
}
