//! Turns a file into statements, which the shell runs in its open transaction.

use rq_client::Statement;
use rq_rows::FileError;
use rq_terminal::failure::Failure;

use crate::{
    check::Checked,
    cli::Existing,
    date_keys::DateKey,
    inserts::Builder,
    job::{Job, failure, inserted, invalid, omitted},
    preview,
    spool::Input,
    walk::{Record, Walk},
};

/// The maximum size of the statements and their values. The shell keeps them in memory until the transaction ends.
const PLAN_BYTES_MAX: usize = 64 << 20;

/// The statements of an import.
#[derive(Debug)]
pub struct Plan {
    /// The CREATE TABLE statement, if the table is new, and then one statement per row.
    pub statements: Vec<Statement>,
    /// The line of the file on which each row begins.
    lines: Vec<usize>,
    file_name: String,
    existing: Option<Existing>,
    checked: Checked,
}

impl Plan {
    /// Reads the rows of a validated file.
    pub(crate) fn new(job: &Job, file: &Input, checked: &Checked) -> Result<Self, Failure> {
        let fail = |wrong: FileError| failure(&job.name, &wrong);
        let table = &checked.table;
        let mut statements = Vec::from_iter(table.is_new.then(|| Statement::new(table.creation())));
        let mut lines = Vec::new();
        let mut builder = Builder::new(job, checked);
        let mut bytes = 0;

        let walk = Walk::begin(job, file, table.clone(), "loading").map_err(fail)?;
        for record in walk.skip(usize::try_from(job.rows.skip_rows).unwrap_or(usize::MAX)) {
            let Record { line, text, cells, .. } = record.map_err(fail)?;
            let template =
                builder.add(cells).map_err(|reason| fail(FileError::line(line, reason)))?;
            bytes += template.length() + text.len();
            if bytes > PLAN_BYTES_MAX {
                return Err(invalid(&format!(
                    "{} does not fit one transaction: its statements exceed {} MiB at line {line}; import it outside the \
                     transaction, for example into a staging table",
                    job.name,
                    PLAN_BYTES_MAX >> 20
                )));
            }
            lines.push(line);
        }

        // A failure aborts the transaction, so the rows could not be repeated to find its line.
        statements.extend(builder.take().separated().statements);

        Ok(Self {
            statements,
            lines,
            file_name: job.name.clone(),
            existing: job.rows.existing,
            checked: checked.clone(),
        })
    }

    /// The keys to check before the statements run.
    pub fn date_keys(&self) -> Vec<DateKey> {
        DateKey::all_of(&self.checked)
    }

    /// The file and line that the statement at `index` comes from.
    pub fn location(&self, index: usize) -> String {
        let row = index.checked_sub(usize::from(self.checked.table.is_new));
        match row.and_then(|row| self.lines.get(row)) {
            Some(line) => format!("{}:{line}", self.file_name),
            None => self.file_name.clone(),
        }
    }

    /// Describes the finished import, given the number of its inserts that changed nothing.
    pub fn summary(&self, unchanged: u64) -> String {
        let Checked { table, notes, blank, .. } = &self.checked;
        let skipped = if table.is_view { 0 } else { unchanged };
        let creation = if table.is_new { table.creation() + "\n" } else { String::new() };
        format!(
            "{creation}{}{}{}",
            preview::listed(notes),
            inserted(self.lines.len() as u64 - skipped, &table.name, self.existing),
            omitted(skipped, *blank, self.existing)
        )
    }
}
