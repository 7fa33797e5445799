//! The interface between a result and the code that formats it.

use std::io::{self, Write};

use rq_api::results::Cell;
use unicode_width::UnicodeWidthStr as _;

/// Formats one result in an output mode.
pub(crate) trait Layout {
    /// Writes what comes before the rows.
    fn begin(&mut self, out: &mut dyn Write) -> io::Result<()>;

    /// Writes or buffers a row, which has one value per column.
    fn row(&mut self, out: &mut dyn Write, row: Vec<Cell>) -> io::Result<()>;

    /// Writes what comes after the rows.
    fn end(&mut self, out: &mut dyn Write) -> io::Result<()>;

    /// Whether output was truncated to fit the terminal.
    fn is_truncated(&self) -> bool {
        false
    }
}

/// The area of the terminal that is available for a result.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Viewport {
    pub(crate) columns: usize,
    pub(crate) lines: usize,
}

/// The display width of a line, in terminal columns.
pub(crate) fn width(text: &str) -> usize {
    let is_plain = text.bytes().all(|byte| matches!(byte, b' '..=b'~'));
    if is_plain { text.len() } else { text.width() }
}
