//! Collects changes into batches, and keeps each batch until the cluster acknowledges it.
//!
//! The *open* batch records only what has changed. *Sealing* copies the current values. That happens only between
//! requests, so each batch leads to a state that the application has seen.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem,
    ops::Range,
};

use rq_mount_protocol::directory::{BATCH_BYTES, Batch, Entry, Extent, Truncation, Version};

use super::{
    barriers::Companion,
    cache::{Cache, ChunkKey, within},
    ranges::Ranges,
    tree::{Node, Tree},
};

/// What a changed row adds to the size of a batch. This exceeds its encoding, and so also bounds the nodes' work and
/// the number of chunks that cannot be evicted.
const ROW_BYTES: usize = 512;
/// What the position of an extent adds to the size of a batch.
const EXTENT_BYTES: usize = 64;
/// Freed bytes add this fraction to the size of a batch, so that 16 MiB fill it. The nodes free a large file in steps,
/// which they cannot do if the same batch extends the file again.
const FREED_DIVISOR: u64 = 64;

#[derive(Default)]
struct OpenBatch {
    removals: BTreeSet<u32>,
    /// The least size of each shortened, removed or new file.
    least_sizes: BTreeMap<u32, u64>,
    inodes: BTreeSet<u32>,
    /// The inode that each entry named before the batch, and names now; 0 for none.
    entries: BTreeMap<(u32, Vec<u8>), (u32, u32)>,
    written: BTreeMap<ChunkKey, Ranges>,
    bytes: usize,
}

pub(super) struct Batches {
    pub(super) acknowledged: Version,
    /// The unacknowledged batches with their `least_sizes`. Only the first two may be in flight.
    sealed: VecDeque<(Batch, BTreeMap<u32, u64>)>,
    open: OpenBatch,
}

impl Batches {
    pub(super) fn new(acknowledged: Version) -> Self {
        Self { acknowledged, sealed: VecDeque::new(), open: OpenBatch::default() }
    }

    pub(super) fn last_sealed(&self) -> u64 {
        self.acknowledged.serial + self.sealed.len() as u64
    }

    /// The serial number of the batch that has the latest change.
    pub(super) fn latest(&self) -> u64 {
        self.last_sealed() + u64::from(self.open.bytes > 0)
    }

    pub(super) fn is_full(&self) -> bool {
        self.open.bytes >= BATCH_BYTES
    }

    pub(super) fn first(&self) -> Option<&Batch> {
        self.sealed.front().map(|(batch, _)| batch)
    }

    pub(super) fn second(&self) -> Option<&Batch> {
        self.sealed.get(1).map(|(batch, _)| batch)
    }

    pub(super) fn acknowledge(&mut self) {
        assert!(self.sealed.pop_front().is_some(), "no batch is in flight");
        self.acknowledged.serial += 1;
    }

    /// The offset from which a file's uncached bytes are zeros, whatever the cluster still stores.
    pub(super) fn zeros_from(&self, node: &Node) -> u64 {
        let all = self.sealed.iter().map(|(_, sizes)| sizes).chain([&self.open.least_sizes]);
        all.filter_map(|sizes| sizes.get(&node.inode.id).copied()).fold(node.inode.size, u64::min)
    }

    pub(super) fn record_inode(&mut self, node: &Node) {
        if !node.is_local && self.open.inodes.insert(node.inode.id) {
            self.open.bytes += ROW_BYTES + node.inode.target.len();
        }
    }

    pub(super) fn record_entry(&mut self, parent: u32, name: &[u8], old: u32, new: u32) {
        self.open.entries.entry((parent, name.to_vec())).or_insert((old, new)).1 = new;
        self.open.bytes += ROW_BYTES;
    }

    pub(super) fn record_write(&mut self, key: ChunkKey, range: Range<usize>) {
        self.open.bytes += EXTENT_BYTES + range.len();
        let ranges = self.open.written.entry(key).or_insert_with(|| {
            self.open.bytes += ROW_BYTES;
            Ranges::default()
        });
        ranges.insert(range);
    }

    /// Records that a file, which still has its old size, is shortened.
    pub(super) fn record_shrinking(&mut self, node: &Node, size: u64) {
        if node.is_stored {
            let cost = usize::try_from((node.inode.size - size) / FREED_DIVISOR);
            self.open.bytes += cost.unwrap_or(usize::MAX).min(BATCH_BYTES);
        }
        self.record_truncation(node.inode.id, size);
    }

    pub(super) fn record_truncation(&mut self, id: u32, size: u64) {
        let least = self.open.least_sizes.entry(id).or_insert(size);
        *least = size.min(*least);
        self.open.written.extract_if((id, size)..(id, u64::MAX), |_, _| true).for_each(drop);
    }

    pub(super) fn record_removal(&mut self, node: &Node) {
        self.record_shrinking(node, 0);
        self.open.inodes.remove(&node.inode.id);
        if node.is_stored {
            self.open.removals.insert(node.inode.id);
            self.open.bytes += ROW_BYTES;
        }
    }

    pub(super) fn seal(&mut self, tree: &mut Tree, cache: &Cache) {
        let mut open = mem::take(&mut self.open);
        open.entries.retain(|_, (old, new)| old != new);
        // A journal that outlasts its batch changes the stored listing, and so the time, of its directory.
        let parents = open.entries.keys().map(|(parent, _)| *parent);
        open.inodes.extend(parents.filter(|id| tree.get(*id).is_ok_and(Node::is_directory)));
        let mut batch = Batch {
            base: Version { serial: self.last_sealed(), ..self.acknowledged },
            removals: open.removals.into_iter().collect(),
            extents: extents(&open.written, tree, cache),
            ..Batch::default()
        };
        for id in open.inodes {
            let node = &mut tree[id];
            // So a journal that is created and deleted within a batch costs the nodes nothing.
            let is_needed = node.inode.links > 0 || node.inode.size > 0;
            let was_stored = mem::replace(&mut node.is_stored, is_needed);
            if is_needed {
                let least = open.least_sizes.get(&id).filter(|_| was_stored);
                batch.truncations.extend(least.map(|&size| Truncation { inode: id, size }));
                batch.inodes.push(node.inode.clone());
            } else if was_stored {
                batch.removals.push(id);
            }
        }
        for ((parent, name), (_, inode)) in open.entries {
            batch.entries.push(Entry { parent, name: name.into(), inode });
        }
        self.sealed.push_back((batch, open.least_sizes));
    }
}

fn extents(written: &BTreeMap<ChunkKey, Ranges>, tree: &Tree, cache: &Cache) -> Vec<Extent> {
    let mut extents = Vec::new();
    for (&(inode, start), ranges) in written {
        let node = &tree[inode];
        let chunk = cache.get((inode, start)).expect("a changed chunk is not evicted");
        extents.extend(ranges.before(within(start, node.inode.size)).map(|part| Extent {
            inode,
            offset: start + part.start as u64,
            data: chunk.get(part).expect("written bytes are known").to_vec().into(),
            is_padded: node.companion == Some(Companion::Wal),
        }));
    }
    extents
}
