//! The checksummed frames of which the files of the history and of the recorder consist.
//!
//! ```text
//! frame = length (4 bytes)  CRC-32C of the rest (4)  number (8)  payload      little-endian
//! ```

use std::io;

/// The size of a frame without its payload.
pub const HEADER_BYTES: usize = 16;

/// The header of a frame whose payload arrives in parts.
#[derive(Debug)]
pub struct Header {
    payload_bytes: u64,
    checksum: u32,
    number: u64,
}

impl Header {
    /// The header of a frame without a payload.
    pub fn new(number: u64) -> Self {
        Self { payload_bytes: 0, checksum: crc32c::crc32c(&number.to_le_bytes()), number }
    }

    /// Accounts for the next part of the payload.
    pub fn add_payload(&mut self, part: &[u8]) {
        self.payload_bytes += part.len() as u64;
        self.checksum = crc32c::crc32c_append(self.checksum, part);
    }

    /// The size of the frame so far.
    pub fn frame_bytes(&self) -> u64 {
        HEADER_BYTES as u64 + self.payload_bytes
    }

    /// The bytes that precede the payload.
    ///
    /// # Errors
    /// The payload has 4 GiB or more.
    pub fn encode(&self) -> io::Result<[u8; HEADER_BYTES]> {
        let length = u32::try_from(self.payload_bytes).map_err(io::Error::other)?;
        let mut bytes = [0; HEADER_BYTES];
        bytes[..4].copy_from_slice(&length.to_le_bytes());
        bytes[4..8].copy_from_slice(&self.checksum.to_le_bytes());
        bytes[8..].copy_from_slice(&self.number.to_le_bytes());
        Ok(bytes)
    }
}

/// Encodes a whole frame.
///
/// # Errors
/// The payload has 4 GiB or more.
pub fn encode(number: u64, payload: &[u8]) -> io::Result<Vec<u8>> {
    let mut header = Header::new(number);
    header.add_payload(payload);
    Ok([&header.encode()?[..], payload].concat())
}

/// Takes the number and the payload of the next frame; `None` at the end, and if the frame is
/// incomplete or damaged.
pub fn decode<'a>(bytes: &mut &'a [u8]) -> Option<(u64, &'a [u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (checksum, rest) = rest.split_first_chunk()?;
    let checked_bytes = (u32::from_le_bytes(*length) as usize).checked_add(size_of::<u64>())?;
    let (checked, rest) = rest.split_at_checked(checked_bytes)?;
    if crc32c::crc32c(checked) != u32::from_le_bytes(*checksum) {
        return None;
    }

    let (number, payload) = checked.split_first_chunk()?;
    *bytes = rest;
    Some((u64::from_le_bytes(*number), payload))
}
