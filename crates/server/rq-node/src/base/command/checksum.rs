//! The checksum of a file that is loaded: the sum of the CRC-32C of its blocks, each seeded with the block's number. So
//! the checksums of the chunks add up to that of the file, in whatever order they arrive.

use std::io;

use rq_storage::File;

/// Chunks begin at multiples of this offset.
pub(crate) const BLOCK_BYTES: usize = 256 << 10;
/// SQLite's header is excluded: a node writes the applied index there before it installs the file, and may crash in
/// between.
const HEADER_BYTES: usize = 100;

/// The checksum of the chunk at this offset.
pub(crate) fn of_chunk(offset: u64, bytes: &[u8]) -> u64 {
    let first = u32::try_from(offset / BLOCK_BYTES as u64).unwrap_or_default();
    let sums = bytes.chunks(BLOCK_BYTES).zip(0..).map(|(block, place)| {
        let number = first.wrapping_add(place);
        let skipped = if number == 0 { HEADER_BYTES.min(block.len()) } else { 0 };
        u64::from(crc32c::crc32c_append(number, &block[skipped..]))
    });
    sums.sum()
}

/// Computes the checksum of a whole file.
pub(crate) fn of_file(file: &dyn File) -> io::Result<u64> {
    let (mut block, mut sum) = (vec![0; BLOCK_BYTES], 0);
    for offset in (0..file.length()?).step_by(BLOCK_BYTES) {
        let count = file.read_at(&mut block, offset)?;
        sum += of_chunk(offset, &block[..count]);
    }
    Ok(sum)
}

/// Computes the checksum of a file from its bytes as they are written, so that the file need not be read again.
#[derive(Clone, Copy, Debug, Default)]
pub struct RunningChecksum {
    /// The sum of the complete blocks.
    sum: u64,
    /// The number of the current block.
    number: u32,
    /// How many bytes of the current block have been added.
    filled: usize,
    /// The CRC of those bytes.
    crc: u32,
}

impl RunningChecksum {
    /// Adds the next bytes of the file.
    pub fn update(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let (part, rest) = bytes.split_at(bytes.len().min(BLOCK_BYTES - self.filled));
            let header =
                if self.number == 0 { HEADER_BYTES.saturating_sub(self.filled) } else { 0 };
            self.crc = crc32c::crc32c_append(self.crc, &part[header.min(part.len())..]);
            self.filled += part.len();
            if self.filled == BLOCK_BYTES {
                let number = self.number.wrapping_add(1);
                *self = Self { sum: self.value(), number, filled: 0, crc: number };
            }
            bytes = rest;
        }
    }

    /// The checksum of the bytes so far.
    pub(crate) fn value(&self) -> u64 {
        if self.filled == 0 { self.sum } else { self.sum + u64::from(self.crc) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_running_checksum_does_not_depend_on_the_size_of_the_writes() {
        let bytes: Vec<u8> = (0..=250).cycle().take(2 * BLOCK_BYTES + 4096).collect();
        for length in [0, 60, 4096, BLOCK_BYTES, 2 * BLOCK_BYTES, bytes.len()] {
            for size in [33, 4096, BLOCK_BYTES + 1] {
                let mut running = RunningChecksum::default();
                for part in bytes[..length].chunks(size) {
                    running.update(part);
                }
                assert_eq!(running.value(), of_chunk(0, &bytes[..length]), "{length}, {size}");
            }
        }
    }
}
