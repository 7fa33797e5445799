//! The rules for locks on the `-shm` file. SQLite takes every error here for "busy".

use std::time::Duration;

use rq_supervisor::clock::BootTime;

use super::{
    BUSY, Handle, LockRequest, Rule, Rules, Verdict, Warning,
    locks::{
        CHECKPOINTER, FILE_READERS, Holder, LockKind, PRESENCE, READERS, RECOVERY, WAL_READERS,
        WRITER,
    },
    transaction::Phase,
};
use crate::channel::FileEvent;

/// Refused reads are logged once the lease has been missing for this long, which a failover does not take.
const LEASE_WARNING: Duration = Duration::from_secs(5);
/// A writer that cannot get its read lock for this long fails, well before SQLite gives up after ten seconds.
const OBSTRUCTION_TIMEOUT: Duration = Duration::from_secs(5);
/// The bytes that a checkpoint holds exclusively while it truncates the WAL. SQLite allows readers that ignore the WAL
/// meanwhile, but their transactions can no longer write. So the agent's truncation excludes those readers too.
const TRUNCATION: u16 = CHECKPOINTER | WAL_READERS;

impl Rules {
    /// The kind of lock that `F_GETLK` reports as being in the way.
    pub(crate) fn test_lock(
        &mut self,
        now: BootTime,
        holder: Holder,
        bytes: u16,
        kind: LockKind,
    ) -> LockKind {
        self.now = now;
        // Newer versions of SQLite look for other users of the WAL index, instead of trying the exclusive lock.
        if bytes & self.locks.of(holder).shared & PRESENCE != 0 {
            self.note_exclusive_attempt(holder.owner);
        }
        match self.locks.conflict(holder, bytes, kind) {
            // Nobody is the first user of the WAL index, who would reset it.
            _ if bytes & PRESENCE != 0 => LockKind::Shared,
            Some(_) => LockKind::Exclusive,
            None => LockKind::Unlock,
        }
    }

    pub(super) fn lock_index(
        &mut self,
        holder: Holder,
        handle: Handle,
        lock: LockRequest,
    ) -> Verdict {
        let LockRequest { bytes, kind, .. } = lock;
        let is_allowed = match kind {
            LockKind::Unlock => {
                self.unlock_index(holder, bytes);
                return Verdict::Grant;
            }
            // These locks protect nothing any more, and lead SQLite to an I/O error.
            _ if self.is_wal_unreadable && bytes & (READERS | PRESENCE) == 0 => {
                return Verdict::Grant;
            }
            LockKind::Exclusive if bytes & PRESENCE != 0 => false,
            _ if handle.is_agent => self.admits_agent(holder, bytes, kind),
            // SQLite never downgrades the writer's lock, and never shares the checkpointer's.
            LockKind::Shared
                if bytes & (self.locks.of(holder).exclusive & WRITER | CHECKPOINTER) != 0 =>
            {
                false
            }
            LockKind::Shared if bytes & !WAL_READERS == 0 && self.is_writer(holder) => {
                return self.lock_reader_for_writer(holder, bytes);
            }
            // The checkpoint would wait for this reader, which retries and finds that it needs no WAL.
            LockKind::Shared
                if bytes & WAL_READERS != 0 && self.blocking_checkpointer().is_some() =>
            {
                false
            }
            LockKind::Shared if bytes & READERS != 0 => self.admits_reader(),
            LockKind::Shared => {
                self.note_index_user(holder.owner);
                true
            }
            LockKind::Exclusive if bytes & RECOVERY != 0 => {
                if !self.has_barrier() && !std::mem::replace(&mut self.awaits_recovery, true) {
                    self.notify_agent(FileEvent::Recover);
                }
                false
            }
            LockKind::Exclusive if bytes == WRITER || bytes == CHECKPOINTER => {
                return self.lock_checkpointer_or_writer(holder, handle, lock);
            }
            LockKind::Exclusive if bytes & FILE_READERS != 0 => {
                !self.enforces(Rule::OnlyAgentCheckpoints)
            }
            // A restart of the WAL would remove the read barrier. A writer that is refused appends instead.
            LockKind::Exclusive if bytes == WAL_READERS => {
                self.has_lease() || self.blocking_checkpointer() == Some(holder)
            }
            LockKind::Exclusive => bytes & !WAL_READERS == 0,
        };
        if is_allowed { self.try_lock(holder, bytes, kind) } else { BUSY }
    }

    pub(super) fn lock_writer(
        &mut self,
        holder: Holder,
        handle: Handle,
        lock: LockRequest,
    ) -> Verdict {
        if self.locks.of(holder).shared & READERS != 0 {
            self.begin(holder, handle, lock.process)
        } else if self.transaction.is_none() && self.has_lease() {
            // A process without a read lock only checks the WAL index, or runs a checkpoint.
            self.try_lock(holder, WRITER, LockKind::Exclusive)
        } else {
            BUSY
        }
    }

    fn admits_agent(&mut self, agent: Holder, bytes: u16, kind: LockKind) -> bool {
        self.awaits_recovery &= bytes != WRITER;
        if kind == LockKind::Exclusive {
            return !is_truncation(self.locks.of(agent).exclusive | bytes)
                || !self.has_application_readers(READERS);
        }
        // The agent retries a shared lock until it succeeds. A thread that waits for the agent holds SQLite's mutex, so
        // no other thread of its process can release the lock that is in the way.
        if let Some(obstacle) = self.locks.conflict(agent, bytes, kind) {
            self.abandon_checkpoint_waits(|waiter| waiter.is_lock_of(obstacle));
            if let Some(transaction) = self.transaction.filter(|it| it.holder == obstacle) {
                self.decide_begin(transaction.id, false);
            }
        }
        bytes & READERS == 0 || !self.kernel_cache.has_rejected_pages()
    }

    fn is_writer(&self, holder: Holder) -> bool {
        self.transaction
            .as_ref()
            .is_some_and(|it| it.holder == holder && !matches!(it.phase, Phase::Beginning { .. }))
            && self.enforces(Rule::WriterKeepsReading)
    }

    /// Only the exclusive lock of another process can be in the way, and only briefly unless that process is stopped.
    fn lock_reader_for_writer(&mut self, holder: Holder, bytes: u16) -> Verdict {
        let verdict = self.try_lock(holder, bytes, LockKind::Shared);
        if verdict == BUSY
            && let Some(transaction) = &mut self.transaction
            && self.now
                > *transaction.obstructed_since.get_or_insert(self.now) + OBSTRUCTION_TIMEOUT
        {
            self.warn(Warning::WriterWithoutReadLock);
            self.fail_unsent_transaction();
        }
        verdict
    }

    fn admits_reader(&mut self) -> bool {
        if !self.lease_end.is_zero() && self.now.saturating_sub(self.lease_end) > LEASE_WARNING {
            self.warn(Warning::NoLease);
        }
        let is_truncating = self.locks.iter().any(|(_, locks)| is_truncation(locks.exclusive));
        self.has_lease() && !is_truncating && !self.kernel_cache.has_rejected_pages()
    }

    pub(super) fn unlock_index(&mut self, holder: Holder, bytes: u16) {
        let released = self.locks.of(holder).exclusive & bytes;
        self.locks.set(holder, bytes, LockKind::Unlock);
        self.release_checkpoint_locks(holder, bytes, released);
        if bytes & WRITER != 0 {
            self.end_transaction(holder);
        }
        if released != 0 {
            self.renew_barrier();
            if let Some(transaction) = &mut self.transaction
                && self.locks.conflict(transaction.holder, WAL_READERS, LockKind::Shared).is_none()
            {
                transaction.obstructed_since = None;
            }
        }
    }
}

fn is_truncation(exclusive: u16) -> bool {
    exclusive & (TRUNCATION | RECOVERY) == TRUNCATION
}
