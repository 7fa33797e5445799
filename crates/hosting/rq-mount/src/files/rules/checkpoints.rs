//! The agent checkpoints on behalf of applications.
//!
//! An application's own checkpoint could mark frames as copied that the database file lacks: SQLite before 3.51.3 races
//! with a restart of the WAL, and some builds write through a mapping. But backups checkpoint, ignore "busy", and copy the
//! file, or only lock and copy it. So the checkpointer's lock, and a read-only open of the database file, wait for a
//! checkpoint by the agent. SQLite then finds nothing left to copy.

use std::time::Duration;

use rq_supervisor::clock::BootTime;

use super::{
    BUSY, Effect, Handle, LockRequest, Rule, Rules, Verdict, Warning,
    locks::{CHECKPOINTER, Holder, RECOVERY, WAL_READERS, WRITER},
};
use crate::channel::FileEvent;

/// How long a system call waits while the agent copies no page.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What is known about checkpoints, and who waits for one.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Checkpoints {
    /// The application that has the checkpointer's lock. That lock is not in the table, so it never excludes the agent.
    application: Option<Checkpointer>,
    /// Whether the current writer has written to the WAL.
    pub(super) is_wal_written: bool,
    /// Whether the database file may lack a commit.
    has_backlog: bool,
    /// The ticket of the agent's checkpoint, which serves the waiters up to that ticket.
    in_progress: Option<u64>,
    /// Whether a writer has finished since that checkpoint was requested.
    is_overtaken: bool,
    waiters: Vec<Waiter>,
}

#[derive(Clone, Copy, Debug, Hash)]
struct Checkpointer {
    holder: Holder,
    thread: u32,
    /// Whether the thread has requested the writer's lock, as every mode but `PASSIVE` does.
    excludes_writers: bool,
}

/// A system call that waits for the agent's checkpoint.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Waiter {
    ticket: u64,
    pub(super) deadline: BootTime,
    call: WaitingCall,
}

#[derive(Clone, Copy, Debug, Hash)]
enum WaitingCall {
    Open(u64),
    Lock(Holder, Handle, LockRequest),
}

impl Waiter {
    pub(super) fn is_lock_of(&self, holder: Holder) -> bool {
        matches!(self.call, WaitingCall::Lock(it, ..) if it == holder)
    }
}

impl Rules {
    pub(super) fn checkpointer(&self) -> Option<Holder> {
        self.checkpoints.application.map(|it| it.holder)
    }

    /// The application whose checkpoint holds the writer's lock.
    pub(super) fn blocking_checkpointer(&self) -> Option<Holder> {
        let holder = self.checkpoints.application.filter(|it| it.excludes_writers)?.holder;
        (self.locks.of(holder).exclusive & WRITER != 0).then_some(holder)
    }

    pub(super) fn open_for_copying(&mut self, handle: u64) -> Verdict {
        self.after_checkpoint(WaitingCall::Open(handle))
    }

    /// Decides an application's request for the checkpointer's or the writer's lock.
    pub(super) fn lock_checkpointer_or_writer(
        &mut self,
        holder: Holder,
        handle: Handle,
        lock: LockRequest,
    ) -> Verdict {
        let own = self.checkpoints.application.as_mut().filter(|it| it.holder == holder);
        // Other threads may write during a passive checkpoint. A checkpoint that sleeps may continue on another thread.
        let is_checkpoint = lock.bytes == CHECKPOINTER
            || own.is_some_and(|it| {
                it.excludes_writers |= it.thread == lock.thread;
                it.excludes_writers
            });
        if is_checkpoint {
            self.after_checkpoint(WaitingCall::Lock(holder, handle, lock))
        } else {
            self.lock_writer(holder, handle, lock)
        }
    }

    /// Whether the holder runs a checkpoint that would sleep with the writer's lock, which the agent needs.
    pub(super) fn would_wait_in_checkpoint(&self, holder: Holder) -> bool {
        self.checkpoints.application.is_some_and(|it| it.holder == holder && it.excludes_writers)
            && (self.checkpoints.has_backlog || self.has_application_readers(WAL_READERS))
            && self.enforces(Rule::OnlyAgentCheckpoints)
    }

    /// Records that a holder has unlocked `bytes`, of which it held `released` exclusively.
    pub(super) fn release_checkpoint_locks(&mut self, holder: Holder, bytes: u16, released: u16) {
        let state = &mut self.checkpoints;
        let has_written = released & WRITER != 0 && std::mem::take(&mut state.is_wal_written);
        // A recovery forgets which frames were copied.
        if has_written || released & RECOVERY != 0 {
            state.has_backlog = true;
            state.is_overtaken = true;
        }
        if bytes & CHECKPOINTER != 0 {
            state.application.take_if(|it| it.holder == holder);
            self.abandon_checkpoint_waits(|waiter| waiter.is_lock_of(holder));
        }
    }

    fn after_checkpoint(&mut self, call: WaitingCall) -> Verdict {
        if !self.checkpoints.has_backlog
            || self.is_stopping
            || !self.enforces(Rule::OnlyAgentCheckpoints)
        {
            return self.complete_call(call, !self.checkpoints.has_backlog);
        }
        let ticket = self.new_ticket();
        self.checkpoints.waiters.push(Waiter { ticket, deadline: self.now + TIMEOUT, call });
        if self.checkpoints.in_progress.is_none() {
            self.request_checkpoint();
        }
        Verdict::Defer(ticket)
    }

    /// Requests one checkpoint for all waiters, if there are any.
    pub(super) fn request_checkpoint(&mut self) {
        self.checkpoints.in_progress = self.checkpoints.waiters.last().map(|it| it.ticket);
        if let Some(ticket) = self.checkpoints.in_progress {
            self.checkpoints.is_overtaken = false;
            self.notify_agent(FileEvent::Checkpoint(ticket));
        }
    }

    pub(super) fn finish_checkpoint(&mut self, ticket: u64, is_complete: bool) {
        let state = &mut self.checkpoints;
        if state.in_progress != Some(ticket) {
            return;
        }
        state.has_backlog = !is_complete || state.is_overtaken;
        for waiter in state.waiters.extract_if(.., |it| it.ticket <= ticket).collect::<Vec<_>>() {
            let verdict = self.complete_call(waiter.call, is_complete);
            self.effects.push(Effect::Resume(waiter.ticket, verdict));
        }
        self.request_checkpoint();
    }

    /// A large checkpoint takes as long as it would on a plain file.
    pub(super) fn note_checkpoint_progress(&mut self) {
        for waiter in &mut self.checkpoints.waiters {
            waiter.deadline = self.now + TIMEOUT;
        }
    }

    /// Ends some waits without a checkpoint.
    pub(super) fn abandon_checkpoint_waits(&mut self, is_chosen: impl Fn(&Waiter) -> bool) {
        let waiters: Vec<_> = self.checkpoints.waiters.extract_if(.., |it| is_chosen(it)).collect();
        for waiter in waiters {
            if waiter.deadline <= self.now {
                self.warn(Warning::AgentTimeout);
            }
            let verdict = match waiter.call {
                WaitingCall::Open(_) => self.complete_call(waiter.call, false),
                WaitingCall::Lock(..) => BUSY,
            };
            self.effects.push(Effect::Resume(waiter.ticket, verdict));
        }
    }

    fn complete_call(&mut self, call: WaitingCall, is_file_complete: bool) -> Verdict {
        match call {
            WaitingCall::Open(id) => {
                self.handles.entry(id).and_modify(|it| it.is_incomplete_copy = !is_file_complete);
                Verdict::Grant
            }
            WaitingCall::Lock(holder, _, LockRequest { bytes: CHECKPOINTER, thread, .. }) => {
                let new = Checkpointer { holder, thread, excludes_writers: false };
                let current = self.checkpoints.application.get_or_insert(new);
                if current.holder == holder { Verdict::Grant } else { BUSY }
            }
            WaitingCall::Lock(holder, ..) if self.would_wait_in_checkpoint(holder) => BUSY,
            WaitingCall::Lock(holder, handle, lock) => self.lock_writer(holder, handle, lock),
        }
    }
}
