//! Implements `--ragged`: finds columns for the values beyond the header, and reports the rows of
//! another length.

use rq_text::counted;

use crate::table::{COLUMNS_MAX, Table};

/// The rows of a file that are shorter or longer than its header.
#[derive(Debug, Default)]
pub(crate) struct RaggedRows {
    /// The table columns that take the values beyond the header, in order.
    pub(crate) extra_columns: Vec<usize>,
    short: Occurrences,
    long: Occurrences,
}

#[derive(Debug, Default)]
struct Occurrences {
    count: u64,
    first_line: Option<usize>,
}

impl RaggedRows {
    /// Accepts a row of `length` values, or says why one of them has no column. `layout` has the
    /// table column for each name of the header.
    pub(crate) fn accept(
        &mut self,
        table: &mut Table,
        layout: &[Option<usize>],
        length: usize,
        line: usize,
    ) -> Result<(), String> {
        if length < layout.len() {
            self.short.add(line);
            return Ok(());
        }
        if length > COLUMNS_MAX {
            return Err(format!("a table has at most {COLUMNS_MAX} columns: check --delimiter"));
        }
        let mut number = self.extra_columns.len();
        while layout.len() + self.extra_columns.len() < length {
            number += 1;
            let name = format!("extra_{number}");
            let column = match table.position(&name) {
                Some(column) => column,
                None if table.is_new => table.add(&name),
                None => {
                    return Err(format!(
                        "add a column {name} to table {}, or name a column for each value with \
                         --columns, using - to skip one",
                        table.name
                    ));
                }
            };
            // The header itself may have such a name.
            if !layout.contains(&Some(column)) && !self.extra_columns.contains(&column) {
                self.extra_columns.push(column);
            }
        }
        self.long.add(line);
        Ok(())
    }

    /// Says what has happened to the rows.
    pub(crate) fn notes(&self, table: &Table) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some(line) = self.short.first_line {
            notes.push(format!(
                "{} with too few values, first in line {line}: the last columns are not set",
                counted(self.short.count, "row")
            ));
        }
        if let Some(line) = self.long.first_line {
            let names =
                self.extra_columns.iter().map(|column| table.columns[*column].name.as_str());
            notes.push(format!(
                "{} with extra values, first in line {line}: stored in {}; use --columns to name them",
                counted(self.long.count, "row"),
                names.collect::<Vec<_>>().join(", ")
            ));
        }
        notes
    }
}

impl Occurrences {
    fn add(&mut self, line: usize) {
        self.count += 1;
        self.first_line.get_or_insert(line);
    }
}
