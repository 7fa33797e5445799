//! The rules of the file system, as a state machine without I/O, threads or clocks.
//!
//! A request of the kernel is a call of [`Rules::begin`], one operation (`names`, `contents`, `barriers`), and
//! [`Rules::finish`]. An operation takes effect at once, or fails and changes nothing. The kernel has already checked
//! permissions and file types, and that a rename creates no cycle.

mod barriers;
mod batches;
mod cache;
mod contents;
mod fetches;
#[cfg(test)]
mod model;
mod names;
mod placement;
mod ranges;
mod space;
#[cfg(test)]
mod tests;
mod tree;
mod wal;
mod warnings;

use std::{collections::BTreeMap, mem};

use rq_mount_protocol::{
    directory::{Batch, Ownership, Space, Version},
    patterns::Patterns,
    sqlite_files::Repair,
};

use self::{batches::Batches, cache::Cache, fetches::Fetches, warnings::Warnings};
pub(crate) use self::{
    contents::AttributeChange,
    fetches::Fetch,
    names::{NewFile, Place, RenameMode},
    placement::INDEX_SUFFIX,
    tree::{Node, Tree},
};

/// With less space on the nodes, batches are sent one at a time. Until the leader next measures its space, it counts the
/// growth of overlapping batches twice.
const OVERLAP_SPACE_MIN: u64 = 512 << 20;
/// The same holds after a larger change of the used space, which one `ftruncate` can cause.
const OVERLAP_GROWTH_MAX: u64 = 64 << 20;

/// An error number of the operating system.
pub(crate) type Errno = i32;

/// The request in progress.
#[derive(Default)]
struct Request {
    /// The time, in nanoseconds since 1970.
    now: i64,
    /// The calling thread; 0 if unknown.
    thread: u32,
    /// Whether the request has changed anything that is replicated.
    has_changed: bool,
    /// The batch for which the response waits.
    barrier: u64,
}

pub(crate) struct Rules {
    tree: Tree,
    cache: Cache,
    batches: Batches,
    fetches: Fetches,
    patterns: Patterns,
    space: Space,
    /// The usage for which the nodes have had space. Anything beyond it is taken from their reserve.
    covered_bytes: u64,
    request: Request,
    /// The last batch for which a response waits.
    awaited: u64,
    /// The last unacknowledged batch in which a thread has changed an inode, by inode and thread.
    writers: BTreeMap<(u32, u32), u64>,
    /// The local files whose paths have changed in this request.
    moved_local_files: Vec<u32>,
    warnings: Warnings,
}

impl Rules {
    pub(crate) fn new(tree: Tree, ownership: &Ownership) -> Self {
        Self {
            tree,
            cache: Cache::new(cache::CHUNKS_MAX),
            batches: Batches::new(ownership.version),
            fetches: Fetches::default(),
            patterns: Patterns::new(&ownership.local_patterns),
            space: ownership.space,
            covered_bytes: ownership.space.used.saturating_add(ownership.space.available),
            request: Request::default(),
            awaited: 0,
            writers: BTreeMap::new(),
            moved_local_files: Vec::new(),
            warnings: Warnings::default(),
        }
    }

    /// Repairs a file after the takeover, as a request of its own. Nothing waits for that, because a successor would
    /// repeat the repair.
    pub(crate) fn repair(&mut self, repair: Repair, now: i64) {
        self.begin(now, 0);
        match repair {
            Repair::Touch(id) => {
                let inode = &mut self.tree[id].inode;
                (inode.mtime, inode.ctime) = (now, now);
            }
            Repair::Truncate(id, size) => {
                self.truncate(id, size);
                self.touch(id);
            }
            Repair::Remove(entry) => {
                let unlinked = self.unlink((entry.parent, &entry.name));
                unlinked.and_then(|()| self.forget(entry.inode, 0)).unwrap_or_default();
            }
        }
        self.finish();
    }

    pub(crate) fn tree(&self) -> &Tree {
        &self.tree
    }

    pub(crate) fn acknowledged(&self) -> Version {
        self.batches.acknowledged
    }

    /// Whether the cluster has every change.
    pub(crate) fn is_clean(&self) -> bool {
        self.batches.latest() == self.acknowledged().serial
    }

    /// Whether any change is not yet in a sealed batch.
    pub(crate) fn has_open_changes(&self) -> bool {
        self.batches.latest() > self.batches.last_sealed()
    }

    pub(crate) fn begin(&mut self, now: i64, thread: u32) {
        self.request = Request { now, thread, ..Request::default() };
    }

    /// Ends a request. Returns the serial number that must be acknowledged before the response, if any.
    pub(crate) fn finish(&mut self) -> Option<u64> {
        let Request { has_changed, mut barrier, .. } = mem::take(&mut self.request);
        if self.batches.is_full() {
            self.batches.seal(&mut self.tree, &self.cache);
        }
        if has_changed {
            // Writers wait while a full batch does. So each thread can exceed the two batches by one request only.
            barrier = barrier.max(self.batches.last_sealed().saturating_sub(1));
        }
        assert!(
            barrier <= self.batches.latest(),
            "a response waits for a batch that is never sent"
        );
        self.cache.evict(self.acknowledged().serial);
        self.awaited = self.awaited.max(barrier);
        (barrier > self.acknowledged().serial).then_some(barrier)
    }

    /// Whether a batch is full or awaited, or already in flight.
    pub(crate) fn has_urgent_batch(&self) -> bool {
        self.awaited.max(self.batches.last_sealed()) > self.acknowledged().serial
    }

    /// The batch to send, which stays the same until [`Self::acknowledge`]. Changes for which nothing waits are sent
    /// only if `is_due`.
    pub(crate) fn next_batch(&mut self, is_due: bool) -> Option<Batch> {
        if self.batches.first().is_none() && !self.is_clean() && (is_due || self.has_urgent_batch())
        {
            self.batches.seal(&mut self.tree, &self.cache);
        }
        self.batches.first().cloned()
    }

    /// The full batch after [`Self::next_batch`], if it may be sent before that one is acknowledged.
    pub(crate) fn overlapping_batch(&self) -> Option<&Batch> {
        let growth = self.tree.used().abs_diff(self.space.used);
        self.batches
            .second()
            .filter(|_| self.space.available >= OVERLAP_SPACE_MIN && growth < OVERLAP_GROWTH_MAX)
    }

    /// Records that the oldest batch in flight is committed.
    pub(crate) fn acknowledge(&mut self, space: Space) {
        self.batches.acknowledge();
        self.set_space(space);
        self.writers.retain(|_, serial| *serial > self.batches.acknowledged.serial);
    }

    /// Sets the change time of an inode, and adds its attributes to the open batch.
    fn touch(&mut self, id: u32) {
        self.tree[id].inode.ctime = self.request.now;
        self.batches.record_inode(&self.tree[id]);
        self.request.has_changed |= !self.tree[id].is_local;
    }
}
