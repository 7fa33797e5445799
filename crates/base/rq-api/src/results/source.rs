//! Reads a response for `serde_json`, which takes it byte by byte, except for rows, which are parsed from slices.
//!
//! Parsing from a reader, byte by byte, takes `serde_json` several times as long as from a slice. Nearly all of a large
//! response is rows, so they are cut out of the buffer here.

use std::{
    cell::RefCell,
    io::{self, Read},
};

use serde::de::Error as _;
use serde_json::Error;

use super::Cell;

/// Size of one read in bytes.
const READ_BYTES: usize = 64 << 10;

/// A buffered response body.
pub(super) struct ResponseReader<'a> {
    body: &'a mut dyn Read,
    buffer: Vec<u8>,
    /// How much of the buffer is used up.
    used: usize,
}

impl<'a> ResponseReader<'a> {
    pub(super) fn new(body: &'a mut dyn Read) -> RefCell<Self> {
        RefCell::new(Self { body, buffer: Vec::new(), used: 0 })
    }

    /// Appends more input to the unconsumed bytes; false at the end of input.
    fn fill(&mut self) -> io::Result<bool> {
        self.buffer.drain(..self.used);
        self.used = 0;
        let length = self.buffer.len();
        self.buffer.resize(length + READ_BYTES, 0);
        let read = loop {
            match self.body.read(&mut self.buffer[length..]) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                read => break read,
            }
        };
        self.buffer.truncate(length + read.as_ref().copied().unwrap_or_default());
        read.map(|read| read > 0)
    }

    /// Reads until the unconsumed input has doubled; false at the end of input. This way a long row is scanned a few
    /// times, not once per chunk.
    fn double(&mut self) -> io::Result<bool> {
        let wanted = 2 * (self.buffer.len() - self.used);
        let mut has_more = false;
        while (!has_more || self.buffer.len() < wanted) && self.fill()? {
            has_more = true;
        }
        Ok(has_more)
    }

    /// Consumes the next byte that is not white space.
    fn sign(&mut self) -> io::Result<Option<u8>> {
        loop {
            while let Some(&byte) = self.buffer.get(self.used) {
                self.used += 1;
                if !byte.is_ascii_whitespace() {
                    return Ok(Some(byte));
                }
            }
            if !self.fill()? {
                return Ok(None);
            }
        }
    }

    /// Consumes the next row of an array, which follows `[` or `,`. Returns `None` at the end of the array.
    pub(super) fn row(&mut self, before: u8) -> Result<Option<Vec<Cell>>, Error> {
        let wrong = || Error::custom("a list of rows is truncated or malformed");
        match self.sign().map_err(Error::custom)? {
            Some(byte) if byte == before => {}
            Some(b']') if before == b',' => return Ok(None),
            _ => return Err(wrong()),
        }
        match self.sign().map_err(Error::custom)? {
            Some(b'[') => self.used -= 1,
            Some(b']') if before == b'[' => return Ok(None),
            _ => return Err(wrong()),
        }
        loop {
            let left = &self.buffer[self.used..];
            let mut values = serde_json::Deserializer::from_slice(left).into_iter();
            match values.next() {
                Some(Ok(row)) => {
                    self.used += values.byte_offset();
                    return Ok(Some(row));
                }
                Some(Err(error)) if !error.is_eof() => return Err(error),
                _ if !self.double().map_err(Error::custom)? => return Err(wrong()),
                _ => {}
            }
        }
    }
}

/// What `serde_json` reads from.
pub(super) struct Bytes<'a, 'b>(pub(super) &'a RefCell<ResponseReader<'b>>);

impl Read for Bytes<'_, '_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let mut source = self.0.borrow_mut();
        if source.used == source.buffer.len() && !source.fill()? {
            return Ok(0);
        }
        let left = &source.buffer[source.used..];
        let count = left.len().min(into.len());
        into[..count].copy_from_slice(&left[..count]);
        source.used += count;
        Ok(count)
    }
}
