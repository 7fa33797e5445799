//! The two cases in which the file server changes the kernel's cache.
//!
//! # The read barrier
//! Without a read lease, read locks are refused, and SQLite retries for ten seconds. But the connections of one process
//! share their read locks, so a second reader makes no system call. While such a lock exists without a lease, the server
//! therefore changes an unused byte in the second copy of the WAL index's header. Every new reader then finds the header
//! inconsistent, and has to request a lock.
//!
//! # Overwrites
//! A write to the database file through a read-write handle is in the kernel's cache before it is rejected, and may have
//! been read. The open transaction fails, and no other begins before these steps are done:
//! 1. The kernel drops its cached pages. New readers wait for this step.
//! 2. The agent commits a local transaction that changes no data. Every connection then drops its own cached pages at its
//!    next read, and no older snapshot can begin to write.

use rq_mount_protocol::READ_LEASE;
use rq_supervisor::clock::BootTime;

use super::{Effect, Rules, Warning, locks::READERS};
use crate::channel::FileEvent;

/// What is known about the kernel's cache.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct KernelCache {
    has_barrier: bool,
    /// Whether a writer may have removed the barrier since it was set.
    is_header_rewritten: bool,
    last_tick: BootTime,
    /// The number of overwrites, and how many of them have passed the first and the second step.
    overwrites: u64,
    invalidated: u64,
    reset: u64,
}

/// A change of the kernel's cache. The kernel may send requests before it completes one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CacheTask {
    SetBarrier(bool),
    /// Drop the pages of the database file, and report [`super::Event::Invalidated`] with this number.
    Invalidate(u64),
}

impl KernelCache {
    /// Whether neither the kernel nor a connection that can write has pages of an overwrite.
    pub(super) fn is_clean(&self) -> bool {
        self.reset == self.overwrites
    }

    pub(super) fn has_rejected_pages(&self) -> bool {
        self.invalidated < self.overwrites
    }
}

impl Rules {
    pub(crate) fn has_barrier(&self) -> bool {
        self.kernel_cache.has_barrier
    }

    /// The change that is due at the time of the last input.
    pub(crate) fn next_cache_task(&mut self) -> Option<CacheTask> {
        let needs_barrier = self.needs_barrier();
        let cache = &mut self.kernel_cache;
        let is_rewritten = std::mem::take(&mut cache.is_header_rewritten);
        if needs_barrier != cache.has_barrier || (needs_barrier && is_rewritten) {
            cache.has_barrier = needs_barrier;
            return Some(CacheTask::SetBarrier(needs_barrier));
        }
        cache.has_rejected_pages().then_some(CacheTask::Invalidate(cache.overwrites))
    }

    /// A writer counts even between two read locks, because its process is granted the next one.
    fn needs_barrier(&self) -> bool {
        !self.has_lease() && (self.transaction.is_some() || self.has_application_readers(READERS))
    }

    /// Logs that the barrier comes too late, because the file server did not run when the lease ended.
    pub(super) fn detect_stall(&mut self) {
        let last_tick = std::mem::replace(&mut self.kernel_cache.last_tick, self.now);
        if self.now > last_tick + READ_LEASE && self.needs_barrier() && !self.has_barrier() {
            self.warn(Warning::Stalled);
        }
    }

    /// Sets the barrier again, after a lock was released under which SQLite may have written the header.
    pub(super) fn renew_barrier(&mut self) {
        if self.has_barrier() {
            self.kernel_cache.is_header_rewritten = true;
            self.effects.push(Effect::WakeTimer);
        }
    }

    pub(super) fn record_overwrite(&mut self) {
        self.kernel_cache.overwrites += 1;
        self.fail_unsent_transaction();
        self.warn(Warning::Overwrite);
        self.effects.push(Effect::WakeTimer);
    }

    pub(super) fn finish_invalidation(&mut self, overwrite: u64) {
        let cache = &mut self.kernel_cache;
        assert!((cache.invalidated..=cache.overwrites).contains(&overwrite));
        // Otherwise the agent is at work, and gets the next request when it responds.
        if std::mem::replace(&mut cache.invalidated, overwrite) == cache.reset {
            self.request_reset();
        }
    }

    pub(super) fn request_reset(&mut self) {
        if self.kernel_cache.reset < self.kernel_cache.invalidated {
            self.notify_agent(FileEvent::ResetCaches(self.kernel_cache.invalidated));
        }
    }

    pub(super) fn finish_reset(&mut self, overwrite: u64) {
        assert!(overwrite <= self.kernel_cache.invalidated, "the kernel drops its pages first");
        self.kernel_cache.reset = self.kernel_cache.reset.max(overwrite);
        self.request_reset();
    }
}
