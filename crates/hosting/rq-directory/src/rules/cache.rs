//! The current contents of recently used chunks.
//!
//! A write never waits for a read, so a chunk may be known only in part. A chunk stays cached while it has
//! unacknowledged writes or is being fetched. Its unknown bytes are therefore the same in every snapshot from the start
//! of the fetch on, and the response can fill them in however late it arrives.

use std::{collections::BTreeMap, ops::Range};

use rq_mount_protocol::directory::CHUNK_BYTES;

use super::ranges::Ranges;

pub(super) const CHUNK: u64 = CHUNK_BYTES as u64;
const WHOLE: Range<usize> = 0..CHUNK_BYTES as usize;
/// The capacity of the cache: 32 MiB.
pub(super) const CHUNKS_MAX: usize = 2048;

/// An inode, and the offset at which one of its chunks starts.
pub(super) type ChunkKey = (u32, u64);

/// How many bytes of the chunk that begins at `start` are before `offset`.
pub(super) fn within(start: u64, offset: u64) -> usize {
    usize::try_from(offset.saturating_sub(start).min(CHUNK)).unwrap_or(WHOLE.end)
}

/// Splits a range of a file into the starts of its chunks, and the ranges within them.
pub(super) fn split(range: Range<u64>) -> impl Iterator<Item = (u64, Range<usize>)> {
    (range.start / CHUNK * CHUNK..range.end)
        .step_by(WHOLE.end)
        .map(move |start| (start, within(start, range.start)..within(start, range.end)))
        .filter(|(_, part)| !part.is_empty())
}

pub(super) struct Chunk {
    data: Vec<u8>,
    known: Ranges,
    last_use: u64,
    /// The last batch that changes the chunk.
    pub(super) serial: u64,
    /// The fetch that will supply the unknown bytes.
    pub(super) fetch: Option<u64>,
}

impl Chunk {
    pub(super) fn get(&self, range: Range<usize>) -> Option<&[u8]> {
        self.known.covers(&range).then(|| &self.data[range])
    }

    /// Stores bytes. Returns false if the chunk is known to have had these bytes already.
    pub(super) fn write(&mut self, range: Range<usize>, data: &[u8]) -> bool {
        let is_changed = self.get(range.clone()) != Some(data);
        self.data[range.clone()].copy_from_slice(data);
        self.known.insert(range);
        is_changed
    }

    /// Takes the unknown bytes from the stored chunk, whose missing end is zeros.
    fn fill(&mut self, stored: &[u8]) {
        let mut start = 0;
        for known in self.known.before(stored.len()) {
            self.data[start..known.start].copy_from_slice(&stored[start..known.start]);
            start = known.end;
        }
        self.data[start..stored.len()].copy_from_slice(&stored[start..]);
        self.known.insert(WHOLE);
        self.fetch = None;
    }
}

pub(super) struct Cache {
    chunks: BTreeMap<ChunkKey, Chunk>,
    uses: u64,
    capacity: usize,
}

impl Cache {
    pub(super) fn new(capacity: usize) -> Self {
        Self { chunks: BTreeMap::new(), uses: 0, capacity }
    }

    pub(super) fn get(&self, key: ChunkKey) -> Option<&Chunk> {
        self.chunks.get(&key)
    }

    /// Finds or adds a chunk. The file's uncached bytes from the offset `zeros` on are known to be zeros.
    pub(super) fn entry(&mut self, key: ChunkKey, zeros: u64) -> &mut Chunk {
        let chunk = self.chunks.entry(key).or_insert_with(|| {
            let mut known = Ranges::default();
            known.insert(within(key.1, zeros)..WHOLE.end);
            Chunk { data: vec![0; WHOLE.end], known, last_use: 0, serial: 0, fetch: None }
        });
        self.uses += 1;
        chunk.last_use = self.uses;
        chunk
    }

    /// Completes a chunk, unless the chunk was truncated away during the fetch.
    pub(super) fn fill(&mut self, key: ChunkKey, fetch: u64, stored: &[u8]) {
        if let Some(chunk) = self.chunks.get_mut(&key).filter(|it| it.fetch == Some(fetch)) {
            chunk.fill(stored);
        }
    }

    pub(super) fn truncate(&mut self, id: u32, size: u64) {
        self.chunks.extract_if((id, size)..(id, u64::MAX), |_, _| true).for_each(drop);
        let start = size / CHUNK * CHUNK;
        if let Some(chunk) = self.chunks.get_mut(&(id, start)) {
            chunk.data[within(start, size)..].fill(0);
            chunk.known.insert(within(start, size)..WHOLE.end);
        }
    }

    /// Removes the least recently used chunks if the cache is full; several at once, so that searches are rare.
    pub(super) fn evict(&mut self, acknowledged: u64) {
        if self.chunks.len() <= self.capacity {
            return;
        }
        let excess = self.chunks.len() - self.capacity + self.capacity / 16;
        let is_idle = |chunk: &Chunk| chunk.serial <= acknowledged && chunk.fetch.is_none();
        let idle = self.chunks.iter().filter(|(_, chunk)| is_idle(chunk));
        let mut idle: Vec<_> = idle.map(|(key, chunk)| (chunk.last_use, *key)).collect();
        if excess < idle.len() {
            idle.select_nth_unstable(excess);
        }
        for (_, key) in idle.iter().take(excess) {
            self.chunks.remove(key);
        }
    }
}
