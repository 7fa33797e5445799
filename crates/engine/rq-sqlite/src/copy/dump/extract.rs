//! An *extract*: a dump of some tables from which they can be restored exactly.
//!
//! Unlike other dumps, an extract always keeps the rowids. Its first line is a comment that names
//! the tables, so that it is not mistaken for a whole database even without a manifest.

use std::{
    io::{BufWriter, Write},
    path::Path,
    sync::Arc,
};

use super::{CHUNK_BYTES, Dump, DumpError, open_pages};
use crate::{
    memory::{Account, Charge},
    vfs::remote::PageSource,
};

/// The start of the first line. The names follow, separated by commas.
const HEADING: &str = "-- rq: this dump has only these tables: ";

/// Like [`dump_pages`](super::dump_pages), but writes an extract of these `tables`.
///
/// # Errors
/// Like [`dump`](super::dump).
pub fn extract_tables(
    pages: Arc<dyn PageSource>,
    name: &Path,
    tables: &[String],
    out: &mut dyn Write,
) -> Result<(), DumpError> {
    let mut connection = open_pages(pages, name)?;
    let _account = Account::open(Charge::dump());
    let out = BufWriter::with_capacity(CHUNK_BYTES, out);
    let mut dump = Dump { connection: &mut connection, out, keeps_rowids: true };
    dump.out.write_all(heading(tables).as_bytes())?;
    dump.write(Some(tables))?;
    Ok(dump.out.flush()?)
}

/// The tables that a text names if it begins like an extract.
pub fn extracted_tables(head: &[u8]) -> Option<Vec<String>> {
    let names = head.strip_prefix(HEADING.as_bytes())?.split(|byte| *byte == b'\n').next()?;
    Some(String::from_utf8_lossy(names).split(',').map(str::to_owned).collect())
}

fn heading(tables: &[String]) -> String {
    // A line break in a name would end the comment.
    format!("{HEADING}{}\n", tables.join(",").replace(char::is_control, " "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heading_is_one_line_that_names_the_tables() {
        let text = heading(&["a b".to_owned(), "c\nDROP TABLE d".to_owned()]) + "BEGIN;";
        assert_eq!(extracted_tables(text.as_bytes()).unwrap(), ["a b", "c DROP TABLE d"]);
        assert_eq!(extracted_tables(b"-- a comment\nBEGIN;"), None);
    }
}
