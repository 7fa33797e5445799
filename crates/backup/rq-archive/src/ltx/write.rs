//! Writes an LTX file.

use std::io::{self, Write};

use crc_fast::Digest;
use lz4_flex::block::{compress_into, get_maximum_output_size};
use twox_hash::XxHash32;

use super::{CRC, CRC_FLAG, FRAME, Header, STORED};

/// Writes an LTX file. Memory: the index, about 10 bytes for each page.
pub(crate) struct Encoder<W> {
    out: W,
    offset: u64,
    crc: Digest,
    index: Vec<u8>,
    compressed: Vec<u8>,
}

impl<W: Write> Encoder<W> {
    pub(crate) fn begin(out: W, header: &Header) -> io::Result<Self> {
        let compressed = vec![0; get_maximum_output_size(header.page_size as usize)];
        let mut this =
            Self { out, offset: 0, crc: Digest::new(CRC), index: Vec::new(), compressed };
        this.write(&header.encode())?;
        Ok(this)
    }

    /// Adds a page. Numbers must ascend.
    pub(crate) fn page(&mut self, number: u32, data: &[u8]) -> io::Result<()> {
        let start = self.offset;
        self.write(&number.to_be_bytes())?;
        self.write(&[0; 2])?;
        self.crc.update(data);
        let length = compress_into(data, &mut self.compressed).map_err(io::Error::other)?;
        let (block, flag) =
            if length < data.len() { (&self.compressed[..length], 0) } else { (data, STORED) };
        let length = u32::try_from(block.len()).expect("a page is short") | flag;
        let checksum = XxHash32::oneshot(0, data).to_le_bytes();
        for part in [&FRAME[..], &length.to_le_bytes(), block, &[0; 4], &checksum] {
            self.out.write_all(part)?;
            self.offset += part.len() as u64;
        }
        for mut value in [number.into(), start, self.offset - start] {
            while value >= 0x80 {
                self.index.push(value.to_le_bytes()[0] | 0x80);
                value >>= 7;
            }
            self.index.push(value.to_le_bytes()[0]);
        }
        Ok(())
    }

    /// Writes the index and trailer, and returns the writer.
    pub(crate) fn finish(mut self) -> io::Result<W> {
        let mut index = std::mem::take(&mut self.index);
        index.push(0);
        for part in [&[0; 6][..], &index, &(index.len() as u64).to_be_bytes(), &[0; 8]] {
            self.write(part)?;
        }
        self.write(&(self.crc.finalize() | CRC_FLAG).to_be_bytes())?;
        Ok(self.out)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.crc.update(bytes);
        self.offset += bytes.len() as u64;
        self.out.write_all(bytes)
    }
}
