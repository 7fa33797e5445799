//! Divides the node's memory among the requests in progress, whichever member has received them.
//!
//! No request waits for a pool, because it would keep its memory.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use bytes::Bytes;
use rq_api::error::Code;
use rq_sql::{Parameter, Statement};
use tokio::sync::Semaphore;

use crate::{Error, base::command};

/// Reservations up to this size are not counted: the number of requests bounds their sum.
const SMALL_BYTES: usize = 64 << 10;
/// Requests up to this size are not counted at all, although thousands may wait for admission.
const TINY_REQUEST_BYTES: usize = 4 << 10;
/// The memory of a statement and of its result, without their contents.
const STATEMENT_BYTES: usize = 256;
/// The size of the largest list of writes, and the multiple of its size that the node must have.
const LIST_BYTES_MAX: usize = 64 << 20;
const MEMORY_PER_LIST_BYTE: usize = 64;
const CONCURRENT_LISTS: usize = 2;
/// The buffers of a backup that waits for its client.
const BACKUP_BUFFER_BYTES: usize = 2 << 20;
/// The most backups at a time, whatever the memory. Each keeps one of the threads that reads need too.
const CONCURRENT_BACKUPS: usize = 128;
/// Four times the largest window of a zstd decoder.
const MEMORY_PER_ZSTD_UPLOAD: usize = 512 << 20;

/// The shares of a node's memory.
pub(crate) struct NodeMemory {
    /// Decoded requests. A write is held about seven times while it runs.
    requests: Arc<MemoryPool>,
    /// Requests of up to [`SMALL_BYTES`], which a large request must not keep out.
    small_requests: Arc<MemoryPool>,
    /// Results that are collected before they are sent.
    pub(crate) results: Arc<MemoryPool>,
    /// The schemas on the connections of requested backups, and their buffers.
    backups: Arc<MemoryPool>,
    /// The size at which a list of the history ends.
    pub(crate) list_bytes_max: usize,
    /// Permits for building lists of the history.
    pub(crate) list_permits: Semaphore,
    /// The one permit for planning an undo, or for comparing the rows of a migration.
    pub(crate) planner_permit: Semaphore,
    /// Permits for decompressing uploads with zstd.
    pub(crate) zstd_permits: Arc<Semaphore>,
}

/// A limit on the sum of some reservations.
#[derive(Debug)]
pub(crate) struct MemoryPool {
    limit: usize,
    reserved: AtomicUsize,
}

/// A part of a pool, which is released when this is dropped.
#[derive(Debug)]
pub(crate) struct Reservation {
    pool: Arc<MemoryPool>,
    bytes: usize,
}

struct ReservedBytes {
    bytes: Bytes,
    _reservation: Reservation,
}

/// Estimates the memory of decoded statements, which is many times the size of short values.
pub fn decoded_bytes(statements: &[Statement]) -> usize {
    let sizes = statements.iter().map(|statement| {
        let names = statement.parameters.iter().filter_map(|parameter| parameter.name.as_ref());
        STATEMENT_BYTES
            + command::size(statement)
            + statement.parameters.capacity() * size_of::<Parameter>()
            + names.map(String::len).sum::<usize>()
    });
    sizes.sum()
}

impl NodeMemory {
    /// Divides this many bytes.
    pub(crate) fn new(total: u64) -> Self {
        let total = usize::try_from(total).unwrap_or(usize::MAX);
        let pool = |limit| Arc::new(MemoryPool { limit, reserved: AtomicUsize::new(0) });
        Self {
            requests: pool(total / 32 * 5),
            small_requests: pool(total / 16),
            results: pool(total / 4),
            backups: pool(total / 8),
            list_bytes_max: LIST_BYTES_MAX.min(total / MEMORY_PER_LIST_BYTE),
            list_permits: Semaphore::new(CONCURRENT_LISTS),
            planner_permit: Semaphore::new(1),
            zstd_permits: Arc::new(Semaphore::new((total / MEMORY_PER_ZSTD_UPLOAD).max(1))),
        }
    }

    /// The size of the largest request that is forwarded. Its sender keeps it while applying the entry.
    pub(crate) fn forwarded_bytes_max(&self) -> usize {
        self.requests.limit / 2
    }

    /// Checks that a request is small enough to be forwarded.
    pub(crate) fn check_forwardable(&self, statements: &[Statement]) -> Result<(), Error> {
        let limit = self.forwarded_bytes_max();
        if statements.iter().map(command::size).sum::<usize>() <= limit {
            return Ok(());
        }
        Err(Error::Refused(
            Code::BodyTooLarge,
            format!(
                "request too large: this node has the memory to forward at most {} MiB; split the \
             request, or send it to the leader",
                limit >> 20
            ),
        ))
    }

    /// Reserves memory for a backup of a database whose parsed schema has this size.
    pub(crate) fn admit_backup(&self, schema_bytes: usize) -> Option<Reservation> {
        let bytes = schema_bytes.saturating_add(BACKUP_BUFFER_BYTES);
        let mut reservation = self.backups.reservation();
        let is_admitted =
            reservation.grow_to_at_most_all(bytes.max(self.backups.limit / CONCURRENT_BACKUPS));
        is_admitted.then_some(reservation)
    }

    /// Reserves memory for a read that may wait. The limit on all bodies counts the larger ones.
    pub(crate) fn admit_waiting_read(&self, bytes: usize) -> Result<Option<Reservation>, Error> {
        self.admit(bytes.min(SMALL_BYTES))
    }

    /// Reserves memory for a request, unless it is tiny. A request that is alone is always admitted.
    pub(crate) fn admit(&self, bytes: usize) -> Result<Option<Reservation>, Error> {
        if bytes <= TINY_REQUEST_BYTES {
            return Ok(None);
        }
        if bytes <= SMALL_BYTES {
            let pool = &self.small_requests;
            let before = pool.reserved.fetch_add(bytes, Ordering::Relaxed);
            let reservation = Reservation { pool: Arc::clone(pool), bytes };
            return if before < pool.limit {
                Ok(Some(reservation))
            } else {
                Err(Error::Overloaded)
            };
        }

        let mut reservation = self.requests.reservation();
        if reservation.grow_to_at_most_all(bytes) {
            Ok(Some(reservation))
        } else {
            Err(Error::Overloaded)
        }
    }
}

impl MemoryPool {
    /// An empty reservation.
    pub(crate) fn reservation(self: &Arc<Self>) -> Reservation {
        Reservation { pool: Arc::clone(self), bytes: 0 }
    }

    /// Counts a finished response until it is sent, even beyond the limit.
    pub(crate) fn track(self: &Arc<Self>, bytes: Bytes) -> Bytes {
        if bytes.len() <= SMALL_BYTES {
            return bytes;
        }
        self.reserved.fetch_add(bytes.len(), Ordering::Relaxed);
        let reservation = Reservation { pool: Arc::clone(self), bytes: bytes.len() };
        Bytes::from_owner(ReservedBytes { bytes, _reservation: reservation })
    }
}

impl Reservation {
    /// Returns the reserved memory to the pool.
    pub(crate) fn release(&mut self) {
        self.pool.reserved.fetch_sub(std::mem::take(&mut self.bytes), Ordering::Relaxed);
    }

    /// Grows the reservation to `bytes`, or to the whole pool, unless others hold too much of it.
    pub(crate) fn grow_to_at_most_all(&mut self, bytes: usize) -> bool {
        self.grow_within(bytes.min(self.pool.limit), self.pool.limit)
    }

    /// Grows a read's reservation to `bytes`, within what the running write leaves of the pool.
    pub(crate) fn grow_to(&mut self, bytes: usize) -> bool {
        let limit = rq_sqlite::available_to_reads(self.pool.limit as u64);
        self.grow_within(bytes, usize::try_from(limit).unwrap_or(usize::MAX))
    }

    /// Like [`Self::grow_to`], but a result that exceeds the pool needs only the whole pool.
    pub(crate) fn grow_to_hold_result(&mut self, bytes: usize) -> bool {
        self.grow_to(bytes.min(self.pool.limit))
    }

    fn grow_within(&mut self, bytes: usize, limit: usize) -> bool {
        // Small steps are postponed, so that rows rarely touch the shared counter.
        let more = bytes.saturating_sub(self.bytes);
        if more <= SMALL_BYTES {
            return true;
        }
        if self.pool.reserved.fetch_add(more, Ordering::Relaxed) + more > limit {
            self.pool.reserved.fetch_sub(more, Ordering::Relaxed);
            return false;
        }
        self.bytes = bytes;
        true
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.release();
    }
}

impl AsRef<[u8]> for ReservedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backups_are_limited_by_their_buffers_and_their_threads() {
        for (total, expected) in [(512 << 20, 32), (64 << 30, CONCURRENT_BACKUPS)] {
            let memory = NodeMemory::new(total);
            let admitted: Vec<_> = (0..1000).map_while(|_| memory.admit_backup(0)).collect();
            assert_eq!(admitted.len(), expected);
        }
    }

    #[test]
    fn a_large_request_excludes_other_large_ones_until_it_ends() {
        let memory = NodeMemory::new(512 << 20);
        let first = memory.admit(1 << 30).unwrap();
        memory.admit(1 << 20).unwrap_err();
        memory.admit(SMALL_BYTES).unwrap();
        drop(first);
        memory.admit(64 << 20).unwrap();
    }
}
