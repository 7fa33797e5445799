//! `--rows`: prints each row that differs as it is found, since there may be more than the memory holds.

use std::io::{BufWriter, Write as _};

use rq_command::Context;
use rq_history::document::RowDocument;
use rq_sqlite::{Comparison, DiffError, Difference};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Format, Report, versioned},
    terminal::{self, StandardOutput, printable},
};
use serde_json::json;

use crate::commands::history::text;

/// Rejects the output formats that cannot be streamed.
pub(super) fn check_format(context: &Context) -> Result<(), Failure> {
    if matches!(context.global.output, Format::Yaml | Format::Name)
        || !context.global.fields.is_empty()
    {
        let message = "--rows prints text, json or ndjson, and takes no --fields";
        return Err(Failure::new(Exit::Usage, message));
    }
    Ok(())
}

/// Compares, and prints the rows. [`print_summary`] completes the output.
pub(super) fn print(comparison: &Comparison, format: Format) -> Result<Difference, DiffError> {
    let mut out = BufWriter::new(StandardOutput);
    if format == Format::Json {
        write!(out, "{{\n  \"rows\": [")?;
    }
    let mut separator = "";
    let difference = comparison.compare(Some(&mut |row: RowDocument| {
        let line = match format {
            Format::Json => {
                format!("{}\n    {}", std::mem::replace(&mut separator, ","), json!(row))
            }
            Format::Ndjson => format!("{}\n", versioned(json!(row))),
            _ => {
                format!("{} {}: {}", row.table, text::values(&row.key), text::change(&row))
                    .replace('\n', "\\n")
                    + "\n"
            }
        };
        out.write_all(printable(&line).as_bytes())
    }))?;
    match format {
        Format::Json => write!(out, "\n  ],")?,
        Format::Table if !difference.tables.is_empty() => writeln!(out)?,
        _ => {}
    }
    out.flush()?;
    Ok(difference)
}

pub(super) fn print_summary(context: &Context, summary: Report) -> Result<(), Failure> {
    if context.global.output != Format::Json {
        return context.print(&summary);
    }
    // The rows have opened the object already.
    let members = format!("{:#}\n", versioned(summary.data));
    terminal::print(printable(&members[1..]).as_bytes())
}
