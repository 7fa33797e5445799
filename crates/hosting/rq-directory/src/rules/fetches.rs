//! Serves reads from the cache, and decides what to fetch and to prefetch.

use std::{mem, ops::Range};

use bytes::Bytes;
use rq_mount_protocol::directory::{CHUNK_BYTES, FileRange, ReadRequest};

use super::{
    Errno, Node, Rules,
    cache::{CHUNK, split, within},
};

/// How far ahead of a sequential reader chunks are fetched, at most.
const PREFETCH_BYTES: u64 = 2 << 20;
/// Prefetching advances in steps of this size, each of which is one call.
const STEP_BYTES: u64 = 512 << 10;
/// The size of the kernel's readahead. Reads this close are sequential, and files up to this size are small.
const READAHEAD_BYTES: u64 = 128 << 10;
/// How many chunks of the following small files are prefetched.
const SIBLING_CHUNKS: usize = 128;
/// Nothing is prefetched while this many chunks are being fetched.
const CHUNKS_IN_FLIGHT_MAX: usize = 512;

/// A call that reads chunks.
pub(crate) struct Fetch {
    number: u64,
    pub(crate) request: ReadRequest,
}

#[derive(Default)]
pub(super) struct Fetches {
    /// The number of the fetch that `ranges` will form.
    number: u64,
    ranges: Vec<FileRange>,
    unsent: Vec<Fetch>,
    chunks_in_flight: usize,
    /// The parent and the position of the file whose start was read last.
    last_file: (u32, u64),
}

impl Rules {
    /// Reads from a replicated file. `None` means that the caller must call [`Self::resume_read`] after each fetch.
    pub(crate) fn read(&mut self, id: u32, range: Range<u64>) -> Result<Option<Vec<u8>>, Errno> {
        let data = self.resume_read(id, range.clone())?;
        if self.fetches.chunks_in_flight < CHUNKS_IN_FLIGHT_MAX {
            if range.start == 0 {
                self.prefetch_siblings(id, data.is_none());
            }
            self.prefetch_ahead(id, range);
        }
        Ok(data)
    }

    /// Like [`Self::read`], without prefetching.
    pub(crate) fn resume_read(
        &mut self,
        id: u32,
        range: Range<u64>,
    ) -> Result<Option<Vec<u8>>, Errno> {
        self.tree.get(id)?;
        let offset = range.start;
        Ok(self.cached(id, range).inspect(|data| self.observe_header(id, offset, data)))
    }

    /// The bytes of a range, up to the end of the file. If some are not cached, they are fetched.
    pub(super) fn cached(&mut self, id: u32, range: Range<u64>) -> Option<Vec<u8>> {
        let range = range.start..range.end.min(self.tree[id].inode.size);
        self.want(id, range.clone());
        self.close_fetch();
        let parts = split(range).map(|(start, part)| self.cache.get((id, start))?.get(part));
        parts.collect::<Option<Vec<_>>>().map(|parts| parts.concat())
    }

    /// The calls to make. Each must be repeated until it succeeds.
    pub(crate) fn take_fetches(&mut self) -> Vec<Fetch> {
        mem::take(&mut self.fetches.unsent)
    }

    /// Stores the result of a fetch, which has the requested lengths.
    pub(crate) fn complete_fetch(&mut self, fetch: &Fetch, contents: &[Bytes]) {
        for (range, data) in fetch.request.ranges.iter().zip(contents) {
            for (stored, index) in data.chunks(CHUNK_BYTES as usize).zip(0..) {
                self.cache.fill((range.inode, range.offset + index * CHUNK), fetch.number, stored);
                self.fetches.chunks_in_flight -= 1;
            }
        }
    }

    /// Adds the chunks of a range to the next fetch, unless they are cached or being fetched.
    fn want(&mut self, inode: u32, range: Range<u64>) {
        let node = &self.tree[inode];
        let zeros = self.batches.zeros_from(node);
        for (offset, part) in split(range.start..range.end.min(node.inode.size)) {
            let chunk = self.cache.entry((inode, offset), zeros);
            if chunk.fetch.is_some() || chunk.get(part).is_some() {
                continue;
            }
            chunk.fetch = Some(self.fetches.number);
            self.fetches.chunks_in_flight += 1;
            let length = u32::try_from(within(offset, node.inode.size)).unwrap_or(CHUNK_BYTES);
            match self.fetches.ranges.last_mut() {
                Some(last)
                    if (last.inode, last.offset + u64::from(last.length)) == (inode, offset) =>
                {
                    last.length += length;
                }
                _ => self.fetches.ranges.push(FileRange { inode, offset, length }),
            }
        }
    }

    fn close_fetch(&mut self) {
        let Fetches { number, ranges, unsent, .. } = &mut self.fetches;
        if !ranges.is_empty() {
            let version = self.batches.acknowledged;
            let request = ReadRequest { version, ranges: mem::take(ranges) };
            unsent.push(Fetch { number: *number, request });
            *number += 1;
        }
    }

    /// Prefetches as much as has been read in sequence, so that random reads waste little.
    fn prefetch_ahead(&mut self, id: u32, read: Range<u64>) {
        let scanned = &mut self.tree[id].scanned;
        if read.start.abs_diff(scanned.end) > READAHEAD_BYTES {
            *scanned = read;
            return;
        }
        scanned.end = scanned.end.max(read.end);
        let distance = (scanned.end - scanned.start).min(PREFETCH_BYTES);
        if distance <= 2 * READAHEAD_BYTES {
            return;
        }
        for step in read.end / STEP_BYTES..(read.end + distance).div_ceil(STEP_BYTES) {
            self.want(id, read.end.max(step * STEP_BYTES)..(step + 1) * STEP_BYTES);
            self.close_fetch();
        }
    }

    /// Prefetches the next small files if files are being read in the order of their listing, or in the opposite
    /// order, which is alphabetical after a takeover.
    fn prefetch_siblings(&mut self, id: u32, is_miss: bool) {
        let parent = self.tree[id].parent;
        let Some(position) = self.tree.position(&self.tree[id]) else { return };
        let last = mem::replace(&mut self.fetches.last_file, (parent, position));
        if !is_miss || last.0 != parent || !(1..=4).contains(&last.1.abs_diff(position)) {
            return;
        }
        let is_small =
            |node: &&Node| node.kind() == libc::S_IFREG && node.inode.size <= READAHEAD_BYTES;
        let next: Vec<_> = if last.1 < position {
            self.tree.children(parent, position).take(SIBLING_CHUNKS).collect()
        } else {
            self.tree.children_before(parent, position).take(SIBLING_CHUNKS).collect()
        };
        let next = next.into_iter().map(|(_, _, node)| node);
        let siblings: Vec<_> = next.filter(is_small).map(|node| node.inode.id).collect();
        let limit = self.fetches.chunks_in_flight + SIBLING_CHUNKS;
        for sibling in siblings {
            if !self.tree[sibling].is_local && self.fetches.chunks_in_flight < limit {
                self.want(sibling, 0..READAHEAD_BYTES);
            }
        }
        self.close_fetch();
    }
}
