//! Finds the elements of a JSON list without holding the list in memory.

use std::io::{BufRead, Read as _};

use crate::{FileError, reader::ROW_BYTES_MAX};

/// Reads one list, or several after each other.
pub(crate) struct List {
    /// How many lists and objects are open.
    depth: usize,
    line_ends: usize,
    /// If an object wraps the list: how many of its bytes are still to be skipped.
    before: Option<u64>,
    is_closed: bool,
}

impl List {
    /// Creates a reader for the lists of a file, or only for the one at `offset`.
    pub(crate) fn new(offset: Option<u64>) -> Self {
        Self { depth: 0, line_ends: 0, before: offset, is_closed: false }
    }

    /// Reads the next element. Returns the line that it begins on, and its text as one line.
    pub(crate) fn element(
        &mut self,
        source: &mut impl BufRead,
    ) -> Result<Option<(usize, Vec<u8>)>, FileError> {
        let (mut element, mut begin) = (Vec::new(), self.line_ends + 1);
        let (mut is_quoted, mut is_escaped) = (false, false);
        for byte in source.bytes() {
            let line = self.line_ends + 1;
            let byte = byte.map_err(|error| FileError::line(line, error.to_string()))?;
            self.line_ends += usize::from(byte == b'\n');
            if element.is_empty() {
                begin = line;
            }
            match &mut self.before {
                Some(_) if self.is_closed => break,
                Some(before @ 1..) => {
                    *before -= 1;
                    continue;
                }
                _ => {}
            }
            match byte {
                b'\n' if is_quoted => {
                    return Err(FileError::line(
                        line,
                        "a quote that is opened here is never closed",
                    ));
                }
                _ if is_quoted => {
                    is_quoted = is_escaped || byte != b'"';
                    is_escaped = !is_escaped && byte == b'\\';
                }
                _ if byte.is_ascii_whitespace() => {
                    // One space stays where two words or numbers would become one.
                    if element.last().is_some_and(u8::is_ascii_alphanumeric) {
                        element.push(b' ');
                    }
                    continue;
                }
                b'[' if self.depth == 0 => {
                    self.depth = 1;
                    continue;
                }
                _ if self.depth == 0 => {
                    return Err(FileError::line(line, "there is text after the end of the list"));
                }
                b',' | b']' if self.depth == 1 => {
                    self.is_closed = byte == b']';
                    self.depth -= usize::from(self.is_closed);
                    if element.is_empty() {
                        continue;
                    }
                    return Ok(Some((begin, element)));
                }
                b'"' => is_quoted = true,
                b'[' | b'{' => self.depth += 1,
                b']' | b'}' if self.depth > 1 => self.depth -= 1,
                _ => {}
            }
            element.push(byte);
            if element.len() > ROW_BYTES_MAX {
                return Err(FileError::line(
                    begin,
                    "the row has more than 128 MiB; is a } missing?",
                ));
            }
        }
        if self.depth > 0 {
            return Err(FileError::line(begin, "the list is not closed; is the file cut off?"));
        }
        Ok(None)
    }
}
