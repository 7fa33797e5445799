//! Reads an LTX file: sequentially, or only its header, its index or a single page.

use bytes::{Buf as _, Bytes};
use crc_fast::Digest;
use serde::{Deserialize, Serialize};
use twox_hash::XxHash32;

use super::{CRC, CRC_FLAG, FRAME, HEADER_BYTES, Header, STORED, TRAILER_BYTES};
use crate::{Archive, Error, File, download::Download};

/// This much of the end of a file is fetched first. It usually holds the whole index.
const TAIL_BYTES: u64 = 8 << 10;
/// The maximum size of an index entry.
const INDEX_ENTRY_MAX: u64 = 20;

/// A position between two pages of a file, from which reading can resume.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Position {
    pub(crate) offset: u64,
    crc: u64,
}

/// Reads the pages of a file in order.
pub(crate) struct Decoder<'a> {
    pub(crate) header: Header,
    file: &'a File,
    input: &'a mut Download,
    offset: u64,
    /// The size of the content.
    bytes: u64,
    crc: Digest,
    page: Vec<u8>,
}

impl<'a> Decoder<'a> {
    /// Starts decoding the next file in `input`.
    pub(crate) fn begin(file: &'a File, input: &'a mut Download) -> Result<Self, Error> {
        let length = input.bytes_of(file)?;
        let bytes = input.take(HEADER_BYTES.min(length))?;
        let mut crc = Digest::new(CRC);
        crc.update(&bytes);
        let position = Position { offset: HEADER_BYTES, crc: crc.get_state() };
        Ok(Self::within(file, length, input, header_in(file, &bytes)?, position))
    }

    /// Resumes within a file. `input` must be at that position.
    pub(crate) fn resume(
        file: &'a File,
        input: &'a mut Download,
        header: Header,
        at: Position,
    ) -> Result<Self, Error> {
        Ok(Self::within(file, input.bytes_of(file)?, input, header, at))
    }

    fn within(
        file: &'a File,
        bytes: u64,
        input: &'a mut Download,
        header: Header,
        at: Position,
    ) -> Self {
        let (crc, page) =
            (Digest::new_with_init_state(CRC, at.crc), vec![0; header.page_size as usize]);
        Self { header, file, input, offset: at.offset, bytes, crc, page }
    }

    pub(crate) fn position(&self) -> Position {
        Position { offset: self.offset, crc: self.crc.get_state() }
    }

    /// The next page and its number. `None` once the whole file was read and its checksum verified.
    pub(crate) fn next(&mut self) -> Result<Option<(u32, &[u8])>, Error> {
        let number = self.take_summed(4)?.get_u32();
        let flags = self.take_summed(2)?.get_u16();
        if number == 0 {
            return self.finish().map(|()| None);
        }
        if number > self.header.page_count || !self.decompress(flags)? {
            return Err(self.file.damaged(format!("page {number} is corrupt")));
        }
        self.crc.update(&self.page);
        Ok(Some((number, &self.page)))
    }

    /// Reads the content of a page; false if it is not valid.
    fn decompress(&mut self, flags: u16) -> Result<bool, Error> {
        let is_frame = flags == 0;
        let length = match flags {
            0 if self.take(FRAME.len() as u64)? == FRAME[..] => self.take(4)?.get_u32_le(),
            1 => self.take_summed(4)?.get_u32(),
            _ => return Ok(false),
        };
        if length & !STORED > 2 * self.header.page_size {
            return Ok(false);
        }
        let block = self.take((length & !STORED).into())?;
        if length == STORED | self.header.page_size {
            self.page.copy_from_slice(&block);
        } else if lz4_flex::block::decompress_into(&block, &mut self.page).ok()
            != Some(self.page.len())
        {
            return Ok(false);
        }
        // A frame ends with four zeros and the checksum.
        Ok(!is_frame
            || self.take(8)?.get_u64_le() == u64::from(XxHash32::oneshot(0, &self.page)) << 32)
    }

    fn finish(&mut self) -> Result<(), Error> {
        while let left @ 9.. = self.bytes - self.offset {
            self.take_summed((left - 8).min(1 << 20))?;
        }
        if self.take(8)?.get_u64() == self.crc.finalize() | CRC_FLAG {
            return Ok(());
        }
        Err(self.file.damaged("its checksum does not match"))
    }

    fn take(&mut self, length: u64) -> Result<Bytes, Error> {
        if length > self.bytes.saturating_sub(self.offset) {
            return Err(self.file.truncated());
        }
        self.offset += length;
        self.input.take(length)
    }

    fn take_summed(&mut self, length: u64) -> Result<Bytes, Error> {
        self.take(length).inspect(|bytes| self.crc.update(bytes))
    }
}

fn header_in(file: &File, bytes: &[u8]) -> Result<Header, Error> {
    if bytes.len() as u64 != HEADER_BYTES {
        return Err(file.truncated());
    }
    let header = Header::decode(bytes).filter(|it| (it.min, it.max) == (file.min, file.max));
    header.ok_or_else(|| file.damaged("its LTX header is invalid or does not match its name"))
}

/// Where a page is in its file.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IndexEntry {
    pub(crate) page: u32,
    pub(crate) length: u32,
    pub(crate) offset: u64,
}

impl IndexEntry {
    /// Decompresses the bytes that this entry points to.
    pub(crate) fn decompress(
        self,
        file: &File,
        header: Header,
        bytes: Bytes,
    ) -> Result<Vec<u8>, Error> {
        let (length, start) = (bytes.len() as u64, Position { offset: 0, crc: 0 });
        let mut input = Download::of_bytes(bytes);
        match Decoder::within(file, length, &mut input, header, start).next()? {
            Some((number, page)) if number == self.page => Ok(page.to_vec()),
            _ => Err(file.damaged(format!("page {} is not where the index says", self.page))),
        }
    }
}

impl Archive {
    /// Fetches the header of a file.
    pub(crate) fn header(&self, file: &File) -> Result<Header, Error> {
        header_in(file, &self.content(file)?.read(0..HEADER_BYTES)?)
    }

    /// Fetches the index of a file. This also verifies that the file is not truncated.
    pub(crate) fn index(&self, file: &File) -> Result<Vec<IndexEntry>, Error> {
        let content = self.content(file)?;
        if content.bytes() < HEADER_BYTES + TRAILER_BYTES + 8 {
            return Err(file.truncated());
        }
        let end = content.bytes() - TRAILER_BYTES - 8;
        let mut tail = content.read(end.saturating_sub(TAIL_BYTES)..end + 8)?;
        let length = tail.split_off(tail.len() - 8).get_u64();
        let start = end.checked_sub(length).ok_or_else(|| file.truncated())?;
        let index = match usize::try_from(length) {
            Ok(length) if length <= tail.len() => tail.split_off(tail.len() - length),
            _ if length / INDEX_ENTRY_MAX > self.header(file)?.page_count.into() => Bytes::new(),
            _ => content.read(start..end)?,
        };
        entries(index, start).ok_or_else(|| file.truncated())
    }
}

/// Decodes an index that begins at `start`. Its pages must fill the file up to there.
fn entries(mut index: Bytes, start: u64) -> Option<Vec<IndexEntry>> {
    let mut varint = || {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = index.try_get_u8().ok()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(value);
            }
        }
        None
    };
    let (mut entries, mut end, mut last) = (Vec::new(), HEADER_BYTES, 0);
    while let page @ 1.. = u32::try_from(varint()?).ok()? {
        let (offset, length) = (varint()?, u32::try_from(varint()?).ok()?);
        if offset != end || page <= last {
            return None;
        }
        (end, last) = (offset + u64::from(length), page);
        entries.push(IndexEntry { page, length, offset });
    }
    (end + 6 == start).then_some(entries)
}
