//! The format of a response with pages: a header, then each page after its number, then the number 0.
//!
//! Integers are big-endian, and page numbers ascend.

use std::io::{self, Read};

use bytes::{Buf as _, BufMut as _};

use crate::Position;

/// Describes the database that the pages lead to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageStreamHeader {
    /// The last entry in the database.
    pub position: Position,
    /// The page size in bytes.
    pub page_size: u32,
    /// The number of pages in the database.
    pub page_count: u32,
}

impl PageStreamHeader {
    /// Encodes the header.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        bytes.put_u64(self.position.term);
        bytes.put_u64(self.position.index);
        bytes.put_u32(self.page_size);
        bytes.put_u32(self.page_count);
        bytes
    }
}

/// Decodes a response with pages.
#[derive(Debug)]
pub struct PageStreamReader<R> {
    /// The header of the stream.
    pub header: PageStreamHeader,
    input: R,
    page: Vec<u8>,
    previous: u32,
}

impl<R: Read> PageStreamReader<R> {
    /// Reads the header.
    ///
    /// # Errors
    /// The header is truncated or invalid.
    pub fn new(mut input: R) -> io::Result<Self> {
        let mut bytes = [0; 24];
        input.read_exact(&mut bytes)?;
        let mut bytes = &bytes[..];
        let position = Position { term: bytes.get_u64(), index: bytes.get_u64() };
        let header =
            PageStreamHeader { position, page_size: bytes.get_u32(), page_count: bytes.get_u32() };
        let size = header.page_size;
        if !size.is_power_of_two() || !(512..=65_536).contains(&size) || header.page_count == 0 {
            return Err(malformed());
        }
        Ok(Self { header, input, page: vec![0; size as usize], previous: 0 })
    }

    /// The number and content of the next page; `None` at the end.
    ///
    /// # Errors
    /// The stream is truncated or invalid.
    pub fn next_page(&mut self) -> io::Result<Option<(u32, &[u8])>> {
        let mut number = [0; 4];
        self.input.read_exact(&mut number)?;
        match u32::from_be_bytes(number) {
            0 => Ok(None),
            number if number <= self.previous || number > self.header.page_count => {
                Err(malformed())
            }
            number => {
                self.input.read_exact(&mut self.page)?;
                self.previous = number;
                Ok(Some((number, &self.page)))
            }
        }
    }
}

fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the node sent malformed pages")
}
