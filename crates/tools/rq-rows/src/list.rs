//! Finds the elements of a JSON list without holding the list in memory.

use std::io::{self, BufRead};

use crate::{FileError, reader::ROW_BYTES_MAX};

/// The space that is reserved for an element, so that a short one never has to grow.
const ELEMENT_BYTES: usize = 256;

/// An element that is being read.
struct Element {
    text: Vec<u8>,
    /// The line that it begins on.
    line: usize,
    is_quoted: bool,
    is_escaped: bool,
}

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
        let mut element = Element {
            text: Vec::with_capacity(ELEMENT_BYTES),
            line: self.line_ends + 1,
            is_quoted: false,
            is_escaped: false,
        };
        while self.before.is_none() || !self.is_closed {
            let line = self.line_ends + 1;
            let chunk =
                source.fill_buf().map_err(|error| FileError::line(line, error.to_string()))?;
            if chunk.is_empty() {
                break;
            }

            let mut length = 0;
            let mut is_complete = false;
            while length < chunk.len() && !is_complete {
                is_complete = self.pass(chunk[length], &mut element)?;
                length += 1;
            }
            source.consume(length);

            if element.text.len() > ROW_BYTES_MAX {
                let reason = "the row has more than 128 MiB; a } may be missing";
                return Err(FileError::line(element.line, reason));
            }
            if is_complete && !element.text.is_empty() {
                return Ok(Some((element.line, element.text)));
            }
        }

        // A compressed file has its checksum at its end.
        io::copy(source, &mut io::sink())
            .map_err(|error| FileError::line(self.line_ends + 1, error.to_string()))?;
        if self.depth > 0 {
            return Err(FileError::line(
                element.line,
                "the list is not closed; the file may be cut off",
            ));
        }
        Ok(None)
    }

    /// Adds a byte to the element, unless it is insignificant. Returns whether it ends the element.
    fn pass(&mut self, byte: u8, element: &mut Element) -> Result<bool, FileError> {
        let line = self.line_ends + 1;
        self.line_ends += usize::from(byte == b'\n');
        if element.text.is_empty() {
            element.line = line;
        }
        if let Some(before @ 1..) = &mut self.before {
            *before -= 1;
            return Ok(false);
        }

        match byte {
            b'\n' if element.is_quoted => {
                return Err(FileError::line(line, "a quote that is opened here is never closed"));
            }
            _ if element.is_quoted => {
                element.is_quoted = element.is_escaped || byte != b'"';
                element.is_escaped = !element.is_escaped && byte == b'\\';
            }
            _ if byte.is_ascii_whitespace() => {
                // One space stays where two words or numbers would become one.
                if element.text.last().is_some_and(u8::is_ascii_alphanumeric) {
                    element.text.push(b' ');
                }
                return Ok(false);
            }
            b'[' if self.depth == 0 => {
                self.depth = 1;
                return Ok(false);
            }
            _ if self.depth == 0 => {
                return Err(FileError::line(line, "there is text after the end of the list"));
            }
            b',' | b']' if self.depth == 1 => {
                self.is_closed = byte == b']';
                self.depth -= usize::from(self.is_closed);
                return Ok(true);
            }
            b'"' => element.is_quoted = true,
            b'[' | b'{' => self.depth += 1,
            b']' | b'}' if self.depth > 1 => self.depth -= 1,
            _ => {}
        }
        element.text.push(byte);
        Ok(false)
    }
}
