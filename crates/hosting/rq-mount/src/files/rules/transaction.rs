//! The life of an application's write transaction.

use std::time::Duration;

use rq_supervisor::clock::BootTime;

use super::{
    BUSY, Effect, Handle, Rules, Verdict, Warning,
    frames::{CommitHeader, FrameTracker},
    locks::{Holder, LockKind, WRITER},
};
use crate::channel::FileEvent;

/// How long a system call waits for an agent that does not respond. The agent's own timeouts are shorter.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(12);
const COMMIT_TIMEOUT: Duration = Duration::from_secs(150);
/// A commit that waits for this long is logged.
const COMMIT_WARNING: Duration = Duration::from_secs(5);

/// The write transaction of an application.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct WriteTransaction {
    pub(super) id: u64,
    pub(super) holder: Holder,
    /// The handle of the WAL index, which a child process inherits.
    pub(super) handle: Handle,
    /// The process that requested the writer's lock.
    pub(super) process: u32,
    /// Since when another process has kept the writer from taking a read lock.
    pub(super) obstructed_since: Option<BootTime>,
    pub(super) phase: Phase,
}

/// The phase of a [`WriteTransaction`].
#[derive(Clone, Copy, Debug, Hash)]
pub(super) enum Phase {
    /// The application waits for the writer's lock.
    Beginning { since: BootTime },
    /// `commit` is set while the write that completes the commit frame is being stored.
    Open { tracker: FrameTracker, commit: Option<CommitHeader> },
    /// The application waits in that write. Only [`Rules::finish_commit`] ends this phase.
    Committing { header: CommitHeader, since: BootTime, is_logged: bool },
    /// Further writes only correct checksums, or repeat the commit frame as padding.
    Committed,
    /// Every write fails. The application keeps the writer's lock until it rolls back: a connection that lost the lock
    /// would combine its cached pages with a newer header.
    Failed,
}

/// How a commit ends.
#[derive(Clone, Copy)]
enum CommitOutcome {
    Acknowledged,
    /// The agent has logged the cause, and whether the commit may still appear.
    Reported(i32),
    /// The file server stops waiting for the agent, for this reason.
    Unknown(&'static str),
}

impl Rules {
    pub(crate) fn has_transaction(&self) -> bool {
        self.transaction.is_some()
    }

    pub(super) fn is_committing(&self) -> bool {
        matches!(self.phase(), Some(Phase::Committing { .. }))
    }

    /// Whether an application's `COMMIT` has yet to return. After the cluster has accepted a commit,
    /// SQLite still writes the WAL and its index, and reports a failure there.
    pub(crate) fn has_unfinished_commit(&self) -> bool {
        matches!(self.phase(), Some(Phase::Committing { .. } | Phase::Committed))
    }

    /// Ends the wait for an unfinished commit, because the file server is about to exit.
    pub(super) fn abandon_commit(&mut self) {
        if let Some(WriteTransaction { id, phase: Phase::Committed, .. }) = self.transaction {
            let cause = "the cluster has accepted the commit, but the mount was stopped before the application finished it";
            self.warn(Warning::UnknownOutcome { transaction: id, cause });
        }
        self.fail_transaction("the mount was stopped");
    }

    pub(super) fn phase(&self) -> Option<Phase> {
        self.transaction.as_ref().map(|it| it.phase)
    }

    pub(super) fn set_phase(&mut self, phase: Phase) {
        assert!(!self.is_committing(), "a commit ends only in finish_commit");
        self.transaction.as_mut().expect("only a transaction has a phase").phase = phase;
    }

    /// Asks the agent whether an application may write.
    pub(super) fn begin(&mut self, holder: Holder, handle: Handle, process: u32) -> Verdict {
        if self.policy.is_exclusive && (handle.epoch == 0 || handle.epoch != self.epoch) {
            self.warn(Warning::StandbyWrite);
            return BUSY;
        }
        // A reader that finds the read barrier requests this lock too, a hundred times. It looks like a writer if another
        // connection of its process has a read open.
        if !self.lease_end.is_zero() && self.now.saturating_sub(self.lease_end) > BEGIN_TIMEOUT {
            self.warn(Warning::NoLease);
            return BUSY;
        }
        // The agent finishes its own transaction before it responds.
        let is_locked = self
            .locks
            .iter()
            .any(|(other, it)| (it.exclusive | it.shared) & WRITER != 0 && !self.is_agent(other));
        if self.policy.read_only || self.is_stopping || self.transaction.is_some() || is_locked {
            return BUSY;
        }
        let id = self.new_ticket();
        let phase = Phase::Beginning { since: self.now };
        self.transaction =
            Some(WriteTransaction { id, holder, handle, process, obstructed_since: None, phase });
        self.notify_agent(FileEvent::Begin(id));
        Verdict::Defer(id)
    }

    pub(super) fn decide_begin(&mut self, id: u64, is_granted: bool) {
        let Some(WriteTransaction { holder, phase: Phase::Beginning { .. }, .. }) =
            self.transaction.filter(|it| it.id == id)
        else {
            return;
        };
        if is_granted
            && self.kernel_cache.is_clean()
            && !self.would_wait_in_checkpoint(holder)
            && self.locks.set(holder, WRITER, LockKind::Exclusive)
        {
            self.set_phase(Phase::Open { tracker: FrameTracker::default(), commit: None });
            self.effects.push(Effect::Resume(id, Verdict::Grant));
        } else {
            self.transaction = None;
            self.notify_agent(FileEvent::End);
            self.effects.push(Effect::Resume(id, BUSY));
        }
    }

    pub(super) fn decide_commit(&mut self, id: u64, errno: Option<i32>) {
        if self.transaction.is_some_and(|it| it.id == id) {
            self.finish_commit(errno.map_or(CommitOutcome::Acknowledged, CommitOutcome::Reported));
        }
    }

    /// The one exit of a commit. Does nothing unless a commit is in progress.
    fn finish_commit(&mut self, outcome: CommitOutcome) {
        let Some(transaction) = &mut self.transaction else { return };
        let Phase::Committing { header, .. } = transaction.phase else { return };
        let id = transaction.id;
        transaction.phase = Phase::Failed;
        let effect = match outcome {
            CommitOutcome::Acknowledged => {
                transaction.phase = Phase::Committed;
                Effect::Acknowledge(id, header)
            }
            CommitOutcome::Reported(errno) => Effect::Resume(id, Verdict::Refuse(errno)),
            CommitOutcome::Unknown(cause) => {
                self.warn(Warning::UnknownOutcome { transaction: id, cause });
                Effect::Resume(id, Verdict::Refuse(libc::EIO))
            }
        };
        self.effects.push(effect);
    }

    /// Fails the transaction, unless it is committed. `cause` is logged if that leaves the outcome unknown.
    pub(super) fn fail_transaction(&mut self, cause: &'static str) {
        self.finish_commit(CommitOutcome::Unknown(cause));
        self.fail_unsent_transaction();
    }

    /// Fails the transaction, unless the agent has been given its commit.
    pub(super) fn fail_unsent_transaction(&mut self) {
        match self.transaction.map(|it| (it.id, it.phase)) {
            Some((id, Phase::Beginning { .. })) => self.decide_begin(id, false),
            Some((_, Phase::Open { .. })) => self.set_phase(Phase::Failed),
            _ => {}
        }
    }

    /// Fails a transaction that the cluster has, but the cache cannot store. The agent then fetches the commit.
    pub(super) fn fail_after_commit(&mut self) {
        if let Some(WriteTransaction { id, phase: Phase::Committed, .. }) = self.transaction {
            let cause = "the cluster has accepted the commit, but the cache cannot store it";
            self.warn(Warning::UnknownOutcome { transaction: id, cause });
            self.set_phase(Phase::Failed);
        }
    }

    /// Ends the transaction of a holder that has released the writer's lock.
    pub(super) fn end_transaction(&mut self, holder: Holder) {
        if self.transaction.is_some_and(|it| it.holder == holder) {
            self.fail_transaction("the application has released its lock or closed the database");
            if self.transaction.take().is_some() {
                self.notify_agent(FileEvent::End);
            }
        }
    }

    pub(super) fn expire_transaction(&mut self) {
        match self.transaction.as_mut().map(|it| &mut it.phase) {
            Some(Phase::Beginning { since }) if self.now > *since + BEGIN_TIMEOUT => {
                self.warn(Warning::AgentTimeout);
                self.fail_unsent_transaction();
            }
            Some(Phase::Committing { since, .. }) if self.now > *since + COMMIT_TIMEOUT => {
                self.fail_transaction(
                    "the mount's agent is busy or stopped; see rqctl runbook stuck-mount",
                );
            }
            Some(Phase::Committing { since, is_logged: is_logged @ false, .. })
                if self.now > *since + COMMIT_WARNING =>
            {
                *is_logged = true;
                self.warn(Warning::SlowCommit);
            }
            _ => {}
        }
    }
}
