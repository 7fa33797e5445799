//! LTX, the file format of Litestream 0.5. Numbers are big-endian unless LZ4 says otherwise.
//!
//! | part | content |
//! |---|---|
//! | header | 100 bytes; see [`Header`] |
//! | pages, ascending | number (4), flags (2), then an LZ4 frame, or with flag 1 a length (4) and an LZ4 block |
//! | end of pages | six zeros |
//! | index | number, offset and length of each page as varints; a zero; the length of all that (8) |
//! | trailer | a checksum that Litestream leaves out (8); CRC-64 of the file with its pages uncompressed (8) |
//!
//! Both forms of a page are read. Frames are written, because every Litestream 0.5 reads them, and because each has a
//! checksum, so that a page that is fetched alone can be trusted.

pub(crate) mod read;
pub(crate) mod write;

use bytes::{Buf as _, BufMut as _};
use crc_fast::CrcAlgorithm;
use jiff::Timestamp;

pub(crate) const HEADER_BYTES: u64 = 100;
const TRAILER_BYTES: u64 = 16;
const MAGIC: &[u8] = b"LTX1";
/// The flag for a file without checksums of the database. Litestream restores only files with this flag.
const NO_CHECKSUM: u32 = 2;
const CRC: CrcAlgorithm = CrcAlgorithm::Crc64GoIso;
/// Set in every stored CRC.
const CRC_FLAG: u64 = 1 << 63;
/// Begins an LZ4 frame of independent blocks up to 64 KiB with a checksum of its content.
const FRAME: [u8; 7] = [0x04, 0x22, 0x4d, 0x18, 0x64, 0x40, 0xa7];
/// Set in the length of a frame's block that is not compressed.
const STORED: u32 = 1 << 31;

/// The header of an LTX file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    pub(crate) page_size: u32,
    /// Pages of the database after this file.
    pub(crate) page_count: u32,
    pub(crate) min: u64,
    pub(crate) max: u64,
    /// The time of the point it leads to, in whole milliseconds.
    pub(crate) time: Timestamp,
    /// `Sums::total` of that point. It is stored in the node ID field, which Litestream leaves at 0 and ignores.
    pub(crate) checksum: u64,
}

impl Header {
    fn encode(&self) -> Vec<u8> {
        let mut out = MAGIC.to_vec();
        out.put_u32(NO_CHECKSUM);
        out.put_u32(self.page_size);
        out.put_u32(self.page_count);
        out.put_u64(self.min);
        out.put_u64(self.max);
        out.put_i64(self.time.as_millisecond());
        out.put_bytes(0, 32);
        out.put_u64(self.checksum);
        out.put_bytes(0, 20);
        out
    }

    /// Decodes [`HEADER_BYTES`].
    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut bytes = &bytes.strip_prefix(MAGIC)?[4..];
        let (page_size, page_count) = (bytes.get_u32(), bytes.get_u32());
        let (min, max) = (bytes.get_u64(), bytes.get_u64());
        let time = Timestamp::from_millisecond(bytes.get_i64()).ok()?;
        let checksum = (&bytes[32..]).get_u64();
        let is_valid = page_size.is_power_of_two() && (512..=65_536).contains(&page_size);
        is_valid.then_some(Self { page_size, page_count, min, max, time, checksum })
    }

    /// Bytes of the database after this file.
    pub(crate) fn database_bytes(&self) -> u64 {
        u64::from(self.page_size) * u64::from(self.page_count)
    }
}
