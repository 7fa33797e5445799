//! Refuses a new column that has one fraction in two spellings, such as 1.1 and 1.10.
//!
//! Those are equal as prices, but not as version numbers, and only the user knows which they are.

use std::collections::HashMap;

use rq_client::Value;
use rq_rows::{
    FileError,
    number::{self, Mark},
};
use rq_text::command_line;

use crate::{
    job::Job,
    spool::Input,
    stats::ColumnStats,
    table::{Origin, Table},
    walk::{CANCEL_CHECK_ROWS, Walk},
};

/// How many different numbers of a column are remembered. A column of versions has far fewer.
const NUMBERS_MAX: usize = 100_000;

/// Where a number first appears, and how.
struct Spelling {
    text: String,
    line: usize,
    trailing_zeros: usize,
}

/// Reads the file again if the statistics of a new column leave room for two spellings.
///
/// # Errors
/// A column has them.
pub(crate) fn expect_one(
    job: &Job,
    file: &Input,
    table: &Table,
    found: &[ColumnStats],
    mark: Mark,
    is_wanted: &dyn Fn() -> bool,
) -> Result<(), FileError> {
    let mut suspects: HashMap<usize, HashMap<String, Spelling>> = HashMap::new();
    for (index, (column, found)) in table.columns.iter().zip(found).enumerate() {
        let has_zeros = found.decimals[mark as usize].significant_zeros().is_some();
        if column.origin == Origin::Inferred && column.is_numeric() && has_zeros {
            suspects.insert(index, HashMap::new());
        }
    }
    if suspects.is_empty() {
        return Ok(());
    }

    let records = Walk::begin(job, file, table.clone(), "checking")?.flatten();
    for (rows, record) in (1..).zip(records) {
        if rows % CANCEL_CHECK_ROWS == 0 && !is_wanted() {
            break;
        }
        for (index, value) in &record.cells {
            let (Some(seen), Value::Text(text)) = (suspects.get_mut(index), value) else {
                continue;
            };
            let text = String::from_utf8_lossy(text);
            let Some((number, trailing_zeros)) = fraction(&text, mark) else { continue };
            let spelling =
                Spelling { text: text.trim().to_owned(), line: record.line, trailing_zeros };
            match seen.get(&number) {
                Some(first) if first.trailing_zeros != trailing_zeros => {
                    return Err(refusal(&table.columns[*index].name, first, &spelling));
                }
                None if seen.len() < NUMBERS_MAX => drop(seen.insert(number, spelling)),
                _ => {}
            }
        }
    }
    Ok(())
}

/// Splits a number that is not whole into its shortest spelling and the count of its trailing zeros.
fn fraction(text: &str, mark: Mark) -> Option<(String, usize)> {
    let reading = number::read(text)?;
    let number = reading.with(mark)?;
    let shortest = number.trim_end_matches('0');
    let is_fraction =
        number.contains('.') && !number.contains(['e', 'E']) && !shortest.ends_with('.');
    is_fraction.then(|| (shortest.to_owned(), number.len() - shortest.len()))
}

fn refusal(column: &str, first: &Spelling, second: &Spelling) -> FileError {
    let flag = |type_name| command_line(&["--type", &format!("{column}={type_name}")]);
    let reason = format!(
        "column {column}: {:?} would become the same number as {:?} in line {}: use {} if they differ, as versions do, or \
         {} if they are numbers",
        second.text,
        first.text,
        first.line,
        flag("TEXT"),
        flag("REAL")
    );
    FileError::line(second.line, reason)
}
