//! Computes the checksum of a page, to compare nodes.
//!
//! It detects accidental corruption, not tampering, and is the same on every CPU (XXH3, seeded with the page number).

use twox_hash::XxHash3_128;

/// The bytes of page 1 that are ignored: the change counter, "version valid for" and SQLite's version.
const MASKED: [std::ops::Range<usize>; 2] = [24..28, 92..100];

/// The checksum of a page, used or free, without the ignored bytes of page 1. Checksums can be added to cover many
/// pages. The probability of 0 is 1 in 2¹²⁸.
pub fn checksum_of_page(number: u32, data: &[u8]) -> u128 {
    if number != 1 {
        return page_checksum(number, data);
    }
    let mut masked = data.to_vec();
    for range in MASKED {
        if let Some(bytes) = masked.get_mut(range) {
            bytes.fill(0);
        }
    }
    page_checksum(number, &masked)
}

pub(crate) fn big_endian(data: &[u8], at: usize) -> u32 {
    data.get(at..).and_then(|rest| rest.first_chunk()).map_or(0, |bytes| u32::from_be_bytes(*bytes))
}

pub(super) fn page_checksum(number: u32, data: &[u8]) -> u128 {
    XxHash3_128::oneshot_with_seed(u64::from(number), data)
}
