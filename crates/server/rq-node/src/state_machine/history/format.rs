//! The files of the history, which consist of [frames](rq_history::frame).
//!
//! | file | frames |
//! |---|---|
//! | `INDEX.journal` | one for each entry from `INDEX` on: its index, and its length-delimited [`Write`]s |
//! | `INDEX.segment` | the time of the newest write with a [`SegmentSummary`](rq_history::SegmentSummary); then the compressed journal |
//! | `INDEX.POSITION.rows` | the compressed chunks of one large write |
//!
//! The number of a compressed frame is the length of its content.

use std::io::{self, Write as _};

use bytes::Bytes;
use prost::Message as _;
use rq_history::{
    Chunk, Damaged, Write,
    frame::{self, HEADER_BYTES, Header},
};
use rq_storage::File;

const COMPRESSION_LEVEL: i32 = 1;
/// How much of a chunk is compressed or written at a time.
const STEP_BYTES: usize = 1 << 20;

/// A frame whose checksum is valid.
pub(super) struct Frame {
    pub(super) number: u64,
    pub(super) payload: Bytes,
}

impl Frame {
    pub(super) fn encode(number: u64, payload: &[u8]) -> io::Result<Vec<u8>> {
        frame::encode(number, payload)
    }

    pub(super) fn encode_compressed(content: &[u8]) -> io::Result<Vec<u8>> {
        Self::encode(content.len() as u64, &zstd::bulk::compress(content, COMPRESSION_LEVEL)?)
    }

    /// Takes the next frame; `None` at the end, and if the frame is incomplete or damaged.
    pub(super) fn decode(bytes: &mut Bytes) -> Option<Self> {
        let (number, payload) = frame::decode(&mut &bytes[..])?;
        let end = HEADER_BYTES + payload.len();
        Some(Self { number, payload: bytes.split_to(end).slice(HEADER_BYTES..) })
    }

    pub(super) fn read(file: &dyn File, offset: u64) -> io::Result<Self> {
        let length =
            read_range(file, offset, 4)?.first_chunk().copied().map_or(0, u32::from_le_bytes);
        let mut bytes = read_range(file, offset, HEADER_BYTES as u64 + u64::from(length))?;
        Self::decode(&mut bytes).ok_or_else(damaged)
    }

    pub(super) fn encoded_length(&self) -> usize {
        HEADER_BYTES + self.payload.len()
    }

    pub(super) fn decompress(&self) -> io::Result<Bytes> {
        let length = u32::try_from(self.number).map_err(|_| damaged())?;
        zstd::bulk::decompress(&self.payload, length as usize).map(Bytes::from)
    }

    /// The writes in a frame of a journal.
    pub(super) fn writes(&self) -> impl Iterator<Item = Result<Write, Damaged>> + use<> {
        let mut rest = self.payload.clone();
        std::iter::from_fn(move || {
            if rest.is_empty() {
                return None;
            }
            Some(
                Write::decode_length_delimited(&mut rest)
                    .map_err(|_| Damaged)
                    .inspect_err(|_| rest.clear()),
            )
        })
    }
}

/// Writes the slices as one compressed frame at `start`; `None` if the frame would end after `end_max`. A chunk may hold
/// a very large row, so the frame is never in memory as a whole.
pub(super) fn write_chunk(
    file: &dyn File,
    start: u64,
    end_max: u64,
    slices: &[&[u8]],
) -> io::Result<Option<Chunk>> {
    let length = slices.iter().map(|slice| slice.len() as u64).sum();
    let mut header = Header::new(length);
    let mut append_if_allowed = |part: &[u8]| {
        let offset = start + header.frame_bytes();
        if offset + part.len() as u64 > end_max {
            return Ok(false);
        }
        header.add_payload(part);
        file.write_at(part, offset).map(|()| true)
    };
    let rest = match slices {
        // The usual chunk. One call is a quarter faster than a stream, which copies its input.
        [slice] if slice.len() <= 2 * STEP_BYTES => zstd::bulk::compress(slice, COMPRESSION_LEVEL)?,
        _ => {
            let mut encoder = zstd::Encoder::new(Vec::new(), COMPRESSION_LEVEL)?;
            encoder.set_pledged_src_size(Some(length))?;
            for part in slices.iter().flat_map(|slice| slice.chunks(STEP_BYTES)) {
                encoder.write_all(part)?;
                let compressed = encoder.get_mut();
                if compressed.len() >= STEP_BYTES
                    && !append_if_allowed(&std::mem::take(compressed))?
                {
                    return Ok(None);
                }
            }
            encoder.finish()?
        }
    };
    if !append_if_allowed(&rest)? {
        return Ok(None);
    }
    file.write_at(&header.encode()?, start)?;
    Ok(Some(Chunk { start, end: start + header.frame_bytes(), length }))
}

/// Reads up to `length` bytes.
pub(super) fn read_range(file: &dyn File, offset: u64, length: u64) -> io::Result<Bytes> {
    let length = length.min(file.length()?.saturating_sub(offset));
    let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
    let mut filled = 0;
    while filled < bytes.len() {
        match file.read_at(&mut bytes[filled..], offset + filled as u64)? {
            0 => bytes.truncate(filled),
            count => filled += count,
        }
    }
    Ok(bytes.into())
}

pub(super) fn damaged() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, Damaged)
}
