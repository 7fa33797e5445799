//! Recognizes commits in a WAL; see <https://sqlite.org/fileformat2.html#walformat>.
//!
//! The order of the writes proves nothing: after a cache spill, SQLite writes the commit frame first, and repairs the
//! checksums later. So each write is judged by the frames that it leaves, as recovery would judge them.

use std::ops::Range;

use super::{Rules, barriers::Companion};

pub(super) const HEADER_BYTES: u64 = 32;
const FRAME_HEADER_BYTES: u64 = 24;
/// The lowest bit is set if checksums use big-endian words.
const MAGIC: u32 = 0x377f_0682;
/// A longer WAL is not searched for the pages of a checkpoint, whose one wait matters little then.
const SEARCHED_FRAMES_MAX: u64 = 128;

/// The big-endian number at this offset.
pub(super) fn field(bytes: &[u8], offset: usize) -> Option<u32> {
    bytes.get(offset..)?.first_chunk().copied().map(u32::from_be_bytes)
}

/// The page size; `None` if this is not the header of a WAL.
fn page_size(header: &[u8]) -> Option<u64> {
    let size = field(header, 8).filter(|it| it.is_power_of_two() && (512..=65536).contains(it))?;
    (field(header, 0)? & !1 == MAGIC).then_some(size.into())
}

pub(super) fn checksum(start: [u32; 2], bytes: &[u8], is_big_endian: bool) -> [u32; 2] {
    let word = |it| if is_big_endian { u32::from_be_bytes(it) } else { u32::from_le_bytes(it) };
    let pairs = bytes.as_chunks::<4>().0.as_chunks::<2>().0;
    pairs.iter().fold(start, |[first, second], [a, b]| {
        let first = first.wrapping_add(word(*a)).wrapping_add(second);
        [first, second.wrapping_add(word(*b)).wrapping_add(first)]
    })
}

impl Rules {
    /// Whether a range overlaps a valid commit frame; `None` if the deciding bytes are not cached.
    pub(super) fn touches_commit_frame(&mut self, id: u32, range: Range<u64>) -> Option<bool> {
        let header = self.cached(id, 0..HEADER_BYTES)?;
        let Some(page_size) = page_size(&header) else { return Some(false) };
        let frame_size = FRAME_HEADER_BYTES + page_size;
        let complete = self.tree[id].inode.size.saturating_sub(HEADER_BYTES) / frame_size;
        let first = range.start.saturating_sub(HEADER_BYTES) / frame_size;
        let end = range.end.saturating_sub(HEADER_BYTES).div_ceil(frame_size).min(complete);
        for index in (first..end).rev() {
            let start = HEADER_BYTES + index * frame_size;
            let frame = self.cached(id, start..start + FRAME_HEADER_BYTES)?;
            let (pages, salt) = (field(&frame, 4)?, &frame[8..16]);
            if pages == 0 || *salt != header[16..24] {
                continue;
            }
            let previous_end = if index == 0 { HEADER_BYTES } else { start - page_size };
            let previous = self.cached(id, previous_end - 8..previous_end)?;
            let page = self.cached(id, start + FRAME_HEADER_BYTES..start + frame_size)?;
            let is_big_endian = field(&header, 0)? != MAGIC;
            let sum = [field(&previous, 0)?, field(&previous, 4)?];
            let sum = checksum(checksum(sum, &frame[..8], is_big_endian), &page, is_big_endian);
            if sum == [field(&frame, 16)?, field(&frame, 20)?] {
                self.tree[id].committed_size = u64::from(pages) * page_size;
                self.tree[id].committed_frames = index + 1;
                return Some(true);
            }
        }
        Some(false)
    }

    /// Whether a write to a database copies the last committed version of a page from its WAL, as a successor would do
    /// too; `None` if that is unknown.
    pub(super) fn is_checkpoint(
        &mut self,
        database: u32,
        offset: u64,
        data: &[u8],
    ) -> Option<bool> {
        let wal = self
            .open_companion(database, Companion::Wal)
            .filter(|wal| (1..=SEARCHED_FRAMES_MAX).contains(&wal.committed_frames))?;
        let (id, frames) = (wal.inode.id, wal.committed_frames);
        let header = self.cached(id, 0..HEADER_BYTES)?;
        let page_size = page_size(&header)?;
        for index in (0..frames).rev() {
            let start = HEADER_BYTES + index * (FRAME_HEADER_BYTES + page_size);
            let page = start + FRAME_HEADER_BYTES;
            let frame = self.cached(id, start..page)?;
            if frame.get(8..16)? != header.get(16..24)? {
                break;
            }
            if u64::from(field(&frame, 0)?) * page_size == offset + page_size {
                return Some(self.cached(id, page..page + page_size)? == data);
            }
        }
        Some(false)
    }

    /// If a write begins a frame, the offset in the database at which the frame's page ends.
    pub(super) fn end_of_page(&mut self, id: u32, offset: u64, data: &[u8]) -> Option<u64> {
        let page_size = page_size(&self.cached(id, 0..HEADER_BYTES)?)?;
        let is_start =
            offset.checked_sub(HEADER_BYTES)?.is_multiple_of(FRAME_HEADER_BYTES + page_size);
        is_start.then_some(u64::from(field(data, 0)?) * page_size)
    }
}
