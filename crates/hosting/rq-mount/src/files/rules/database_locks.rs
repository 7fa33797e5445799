//! The rules for locks on the database file, and the misuses that those locks reveal.
//!
//! Nobody gets the exclusive lock. So closing a connection never deletes the WAL, and nobody leaves WAL mode.

use std::time::Duration;

use rq_supervisor::clock::BootTime;

use super::{
    BUSY, Handle, Rules, Verdict, Warning,
    locks::{Holder, LockKind},
};

/// How long an application may take for the step that shows its lock request to be harmless.
const GRACE: Duration = Duration::from_secs(3);

/// An application that holds the shared lock on the database file.
#[derive(Clone, Debug, Hash)]
pub(super) struct DatabaseUser {
    handle: u64,
    /// Whether the process is in the PID namespace of the mount.
    is_visible: bool,
    /// When it took the lock; `None` once it uses our WAL index, or was reported.
    without_index_since: Option<BootTime>,
    /// When its exclusive lock was refused. Closing a connection tries that lock once, and then unlocks.
    refused_at: Option<BootTime>,
}

impl Rules {
    /// Whether a shared lock would be an application's first, for which its view of the companion files matters. Returns
    /// the process to check.
    pub(crate) fn new_database_user(&self, holder: Holder) -> Option<u32> {
        let handle = self.handles.get(&holder.handle).filter(|it| !it.is_agent)?;
        (!self.database_users.contains_key(&holder.owner)).then_some(handle.process)
    }

    pub(super) fn lock_database(
        &mut self,
        holder: Holder,
        handle: Handle,
        kind: LockKind,
        lacks_companions: bool,
    ) -> Verdict {
        if handle.is_agent && kind != LockKind::Exclusive {
            return Verdict::Grant;
        }
        self.handles.entry(holder.handle).and_modify(|it| it.is_incomplete_copy = false);
        match kind {
            LockKind::Shared if self.database_users.contains_key(&holder.owner) => {}
            LockKind::Shared if self.is_stopping => return Verdict::Refuse(libc::EIO),
            LockKind::Shared if lacks_companions => {
                self.warn(Warning::MissingCompanions(
                    "was denied access, because its commits would not be replicated",
                ));
                return Verdict::Refuse(libc::EPERM);
            }
            LockKind::Shared => {
                let user = DatabaseUser {
                    handle: holder.handle,
                    is_visible: handle.process != 0,
                    without_index_since: Some(self.now),
                    refused_at: None,
                };
                self.database_users.insert(holder.owner, user);
            }
            LockKind::Exclusive => {
                self.note_exclusive_attempt(holder.owner);
                return BUSY;
            }
            LockKind::Unlock => {
                if self
                    .database_users
                    .remove(&holder.owner)
                    .is_some_and(|it| it.without_index_since.is_some())
                {
                    self.report_own_wal();
                }
            }
        }
        Verdict::Grant
    }

    /// Logs an attempt at the exclusive lock, unless the application may only be closing its connection.
    pub(super) fn note_exclusive_attempt(&mut self, owner: u64) {
        let is_closing = self.database_users.get_mut(&owner).is_none_or(|user| {
            let uses_index = user.without_index_since.is_none();
            // A visible process has the companions, so it lacks the index only because of its locking mode.
            user.without_index_since.take_if(|_| user.is_visible);
            user.refused_at.replace(self.now).is_none() && uses_index
        });
        if !is_closing {
            self.warn(Warning::ExclusiveLock);
        }
    }

    /// Forgets an application that has exited without unlocking, as many do after an error.
    pub(super) fn close_database(&mut self, handle: u64) {
        let users: Vec<_> =
            self.database_users.extract_if(.., |_, user| user.handle == handle).collect();
        for (_, user) in users {
            if user.refused_at.is_some() {
                self.warn(Warning::ExclusiveLock);
            }
            // The companions of a visible process were checked when it took the lock.
            if user.without_index_since.is_some() && !user.is_visible {
                self.report_own_wal();
            }
        }
    }

    /// Records that an application uses the mount's WAL index.
    pub(super) fn note_index_user(&mut self, owner: u64) {
        if let Some(user) = self.database_users.get_mut(&owner) {
            user.without_index_since = None;
        }
    }

    /// Reports the applications whose grace period is over.
    pub(super) fn check_database_users(&mut self) {
        let now = self.now;
        // A new connection cannot set the owner of the WAL, and go on to the index, while a commit waits in its write.
        if self.is_committing() {
            for user in self.database_users.values_mut() {
                user.without_index_since = user.without_index_since.map(|_| now);
            }
        }
        let is_due = |since: &mut Option<BootTime>| since.take_if(|it| now > *it + GRACE).is_some();
        if self.database_users.values_mut().any(|user| is_due(&mut user.refused_at)) {
            self.warn(Warning::ExclusiveLock);
        }
        if self.database_users.values_mut().any(|user| is_due(&mut user.without_index_since)) {
            self.report_own_wal();
        }
    }

    fn report_own_wal(&mut self) {
        self.warn(Warning::MissingCompanions(
            "may have committed to a local WAL that is not replicated",
        ));
    }
}
