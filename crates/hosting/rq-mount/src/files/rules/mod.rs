//! The file server's rules, as a state machine without I/O, threads or a clock.
//!
//! A [`Request`] and the time go in, and a [`Verdict`] comes out. An [`Event`] is any other input. Both may queue
//! [`Effect`]s, which the caller carries out in order.
//!
//! # The invariant
//! Only the agent and acknowledged commits change what SQLite reads, and a writer is refused nothing unless its whole
//! transaction fails. No checksum can replace this, because cached reads never reach the file server. The three [`Rule`]s
//! give the invariant, and the tests in `model` show that each is necessary.

mod checkpoints;
mod database_locks;
mod frames;
mod kernel_cache;
pub(super) mod locks;
mod messages;
#[cfg(test)]
mod model;
mod shm_locks;
#[cfg(test)]
mod tests;
mod transaction;
mod writes;

use std::{collections::BTreeMap, time::Duration};

use rq_supervisor::clock::BootTime;

use self::{
    checkpoints::Checkpoints,
    database_locks::DatabaseUser,
    kernel_cache::KernelCache,
    locks::{CHECKPOINTER, FILE_READERS, Holder, LockKind, LockTable, PRESENCE, RECOVERY, WRITER},
    transaction::{Phase, WriteTransaction},
};
pub(super) use self::{
    frames::FRAME_HEADER_BYTES,
    kernel_cache::CacheTask,
    messages::{Access, Effect, Event, FileKind, LockRequest, Request, Verdict},
};
use super::warnings::Warning;
use crate::channel::{AgentResponse, FileEvent};

const BUSY: Verdict = Verdict::Refuse(libc::EAGAIN);

/// The rules that give the invariant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Rule {
    /// Applications never get the lock under which SQLite copies frames to the database file (`checkpoints`).
    OnlyAgentCheckpoints,
    /// Nothing that an application writes to the database file is committed (`kernel_cache`).
    NoForeignPages,
    /// A writer gets its read lock even without a lease, and does not commit without that lock. SQLite changes the lock in
    /// the middle of a statement, and after a refusal would commit half of the statement (`shm_locks`).
    WriterKeepsReading,
}

/// The settings that the rules depend on.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct Policy {
    pub(super) page_size: u32,
    pub(super) read_only: bool,
    pub(super) stale_reads: bool,
    pub(super) is_exclusive: bool,
}

/// An open file.
#[derive(Clone, Copy, Debug, Hash)]
struct Handle {
    /// The process that opened the file; 0 if it is not visible.
    process: u32,
    is_agent: bool,
    access: Access,
    /// The epoch of the exclusive lease when the file was opened.
    epoch: u64,
    /// Whether the database file lacked commits when it was opened, and the handle is not known to be SQLite's.
    is_incomplete_copy: bool,
}

/// The state of the rules.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Rules {
    policy: Policy,
    /// The time of the current input.
    now: BootTime,
    handles: BTreeMap<u64, Handle>,
    /// The last ticket of a deferred request. The ticket of a transaction is also its ID.
    last_ticket: u64,
    locks: LockTable,
    /// The applications that have locked the database file, by lock owner.
    database_users: BTreeMap<u64, DatabaseUser>,
    transaction: Option<WriteTransaction>,
    checkpoints: Checkpoints,
    kernel_cache: KernelCache,
    lease_end: BootTime,
    epoch: u64,
    is_stopping: bool,
    is_wal_unreadable: bool,
    /// Whether the agent has yet to act on a [`FileEvent::Recover`].
    awaits_recovery: bool,
    effects: Vec<Effect>,
    /// Set only by the tests that expect a counterexample.
    removed_rule: Option<Rule>,
}

impl Rules {
    pub(super) fn new(policy: Policy) -> Self {
        Self { policy, ..Self::default() }
    }

    /// Decides a system call on the open file `id`.
    pub(super) fn request(&mut self, now: BootTime, id: u64, request: Request<'_>) -> Verdict {
        self.now = now;
        let verdict = match (request, self.handles.get(&id).copied()) {
            (Request::Open { file, access, process, is_agent }, _) => {
                let epoch = self.epoch;
                let handle = Handle { process, is_agent, access, epoch, is_incomplete_copy: false };
                self.open(id, file, handle)
            }
            (Request::Truncate { file, size }, handle) => self.truncate(handle, file, size),
            (_, None) => Verdict::Refuse(libc::EBADF),
            (Request::Close, Some(handle)) => self.close(id, handle),
            (Request::LockIndex(lock), Some(handle)) => {
                self.lock_index(Holder { handle: id, owner: lock.owner }, handle, lock)
            }
            (Request::LockDatabase { owner, kind, lacks_companions }, Some(handle)) => {
                self.lock_database(Holder { handle: id, owner }, handle, kind, lacks_companions)
            }
            (Request::WriteDatabase { is_mapped }, Some(handle)) => {
                self.write_database(handle, is_mapped)
            }
            (Request::WriteIndex { is_ordinary }, Some(handle)) => {
                self.write_index(handle, is_ordinary)
            }
            (Request::WriteWal { offset, data }, Some(handle)) => {
                self.write_wal(handle, offset, data)
            }
            (Request::FinishWalWrite(result), Some(_)) => self.finish_wal_write(result),
        };
        self.assert_invariants();
        verdict
    }

    /// Processes an input that needs no response.
    pub(super) fn observe(&mut self, now: BootTime, event: Event) {
        self.now = now;
        match event {
            Event::Tick => {
                self.expire_transaction();
                self.abandon_checkpoint_waits(|waiter| waiter.deadline <= now);
                self.check_database_users();
                self.detect_stall();
            }
            Event::Lease(_) if self.is_stopping => {}
            Event::Lease(end) => {
                self.lease_end = self.lease_end.max(end);
                self.effects.push(Effect::WakeTimer);
            }
            Event::Epoch(epoch) => {
                self.epoch = epoch;
                self.fail_transaction("this host has lost the exclusive lease");
            }
            Event::AgentStarted => self.brief_agent(),
            Event::Agent(AgentResponse::Begin { transaction, is_granted }) => {
                self.decide_begin(transaction, is_granted);
            }
            Event::Agent(AgentResponse::Commit { transaction, errno }) => {
                self.decide_commit(transaction, errno);
            }
            Event::Agent(AgentResponse::Checkpointed { ticket, is_complete }) => {
                self.finish_checkpoint(ticket, is_complete);
            }
            Event::Agent(AgentResponse::CachesReset(overwrite)) => self.finish_reset(overwrite),
            Event::Invalidated(overwrite) => self.finish_invalidation(overwrite),
            Event::CommitNotStored => self.fail_after_commit(),
            Event::Stopping => self.stop(),
            Event::Stopped => self.abandon_commit(),
            Event::WalUnreadable => self.is_wal_unreadable = true,
        }
        self.assert_invariants();
    }

    pub(super) fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }

    /// Until when applications may begin to read.
    pub(super) fn lease_end(&self) -> BootTime {
        self.lease_end
    }

    /// Whether an application has a file open.
    pub(super) fn has_open_files(&self) -> bool {
        self.handles.values().any(|handle| !handle.is_agent)
    }

    fn open(&mut self, id: u64, file: FileKind, handle: Handle) -> Verdict {
        let is_restricted = !handle.is_agent && file == FileKind::Database;
        // The connection would look for the WAL after the unmount.
        if is_restricted && self.is_stopping {
            return Verdict::Refuse(libc::EIO);
        }
        // SQLite then opens the file read-only, and reports writes as SQLITE_READONLY.
        if is_restricted && self.policy.read_only && handle.access != Access::Read {
            return Verdict::Refuse(libc::EROFS);
        }
        if is_restricted && self.policy.is_exclusive && self.epoch == 0 && !self.policy.stale_reads
        {
            self.warn(Warning::StandbyOpen);
            return Verdict::Refuse(libc::EACCES);
        }
        assert!(self.handles.insert(id, handle).is_none(), "handles are never reused");
        if is_restricted && handle.access == Access::Read {
            return self.open_for_copying(id);
        }
        Verdict::Grant
    }

    fn close(&mut self, id: u64, handle: Handle) -> Verdict {
        // Locks of an open file description outlive every flush.
        let holders = self.locks.iter().map(|(holder, _)| holder).chain(self.checkpointer());
        for holder in holders.filter(|it| it.handle == id).collect::<Vec<_>>() {
            self.unlock_index(holder, u16::MAX);
        }
        self.close_database(id);
        self.handles.remove(&id);
        if handle.is_incomplete_copy {
            self.warn(Warning::IncompleteCopy);
        }
        Verdict::Grant
    }

    /// Repeats to a new agent what its predecessor has left undone.
    fn brief_agent(&mut self) {
        self.awaits_recovery = false;
        self.notify_agent(FileEvent::Mounted);
        self.request_reset();
        self.request_checkpoint();
        match self.transaction {
            Some(WriteTransaction { id, phase: Phase::Beginning { .. }, .. }) => {
                self.notify_agent(FileEvent::Begin(id));
            }
            _ => self.fail_transaction("the mount's agent has exited"),
        }
    }

    /// Ends every wait, except that of a commit which the agent has been given.
    fn stop(&mut self) {
        self.is_stopping = true;
        self.lease_end = Duration::ZERO;
        self.fail_unsent_transaction();
        self.abandon_checkpoint_waits(|_| true);
        self.effects.push(Effect::WakeTimer);
        self.notify_agent(FileEvent::Stop);
    }

    fn assert_invariants(&self) {
        let mut exclusive = 0;
        let mut shared = 0;
        for (holder, locks) in self.locks.iter() {
            assert_eq!(exclusive & locks.exclusive, 0, "an exclusive lock has one holder");
            exclusive |= locks.exclusive;
            shared |= locks.shared;
            assert!(
                locks.exclusive & (CHECKPOINTER | RECOVERY | FILE_READERS) == 0
                    || self.is_agent(holder)
                    || !self.enforces(Rule::OnlyAgentCheckpoints),
                "only the agent checkpoints and recovers"
            );
        }
        assert_eq!(exclusive & shared, 0, "an exclusive lock is not shared");
        assert_eq!(exclusive & PRESENCE, 0, "nobody resets the WAL index");
        let Some(transaction) = &self.transaction else { return };
        assert_eq!(
            self.locks.of(transaction.holder).exclusive & WRITER == 0,
            matches!(transaction.phase, Phase::Beginning { .. }),
            "a transaction holds the writer's lock from its admission to its end"
        );
        assert!(
            self.kernel_cache.is_clean() || !matches!(transaction.phase, Phase::Open { .. }),
            "no transaction can commit while a cache may hold rejected pages"
        );
    }

    fn enforces(&self, rule: Rule) -> bool {
        !cfg!(test) || self.removed_rule != Some(rule)
    }

    fn has_lease(&self) -> bool {
        self.now < self.lease_end
    }

    fn is_agent(&self, holder: Holder) -> bool {
        self.handles.get(&holder.handle).is_some_and(|handle| handle.is_agent)
    }

    /// Whether an application has a shared lock on one of these bytes.
    fn has_application_readers(&self, bytes: u16) -> bool {
        self.locks.iter().any(|(holder, locks)| locks.shared & bytes != 0 && !self.is_agent(holder))
    }

    fn try_lock(&mut self, holder: Holder, bytes: u16, kind: LockKind) -> Verdict {
        if self.locks.set(holder, bytes, kind) { Verdict::Grant } else { BUSY }
    }

    fn new_ticket(&mut self) -> u64 {
        self.last_ticket += 1;
        self.last_ticket
    }

    fn warn(&mut self, warning: Warning) {
        self.effects.push(Effect::Warn(warning));
    }

    fn notify_agent(&mut self, event: FileEvent) {
        self.effects.push(Effect::Notify(event));
    }
}
