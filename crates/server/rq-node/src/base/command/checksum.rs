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
