//! What the file server logs. SQLite reports nearly all of these causes as "database is locked" or "disk I/O error".

use crate::channel::Report;

/// The reason for a refusal, or another problem that the operator must know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Warning {
    AgentTimeout,
    ExclusiveLock,
    /// A change of this attribute has no effect.
    IgnoredChange {
        attribute: &'static str,
        remedy: &'static str,
    },
    IncompleteCopy,
    /// A process does not see the WAL and its index, with this consequence.
    MissingCompanions(&'static str),
    NoLease,
    Overwrite,
    /// This action would have changed a file by other means than a transaction.
    RejectedChange(&'static str),
    SlowCommit,
    Stalled,
    StandbyOpen,
    StandbyWrite,
    UnknownOutcome {
        transaction: u64,
        cause: &'static str,
    },
    UnknownWalPattern,
    WriterWithoutReadLock,
}

impl Warning {
    /// The report for a database with this file name. Only equal warnings share a rate limit.
    pub(super) fn report(self, name: &str) -> Report {
        match self {
            Self::MissingCompanions(_) => Report::Alert(self.message(name)),
            _ => Report::warning(&format!("{self:?}"), self.message(name)),
        }
    }

    fn message(self, name: &str) -> String {
        let text: &str = match self {
            Self::AgentTimeout => {
                "a write or a checkpoint failed, because the mount's agent is busy or stopped; if this persists, see \
                 rqctl runbook stuck-mount"
            }
            Self::ExclusiveLock => {
                "an exclusive lock on the database was refused (\"database is locked\"): a mount is always in WAL \
                 mode, so remove PRAGMA locking_mode=EXCLUSIVE and any journal_mode other than WAL"
            }
            Self::IgnoredChange { attribute, remedy } => {
                &format!("changing the {attribute} of {name} has no effect on a mount; {remedy}")
            }
            Self::IncompleteCopy => &format!(
                "{name} was opened for reading while an older reader or an outage prevented a checkpoint. If the file \
                 was copied, the copy lacks the newest commits; use rqctl backup create, or VACUUM INTO"
            ),
            Self::MissingCompanions(consequence) => &format!(
                "a process opened {name} without {name}-wal and {name}-shm, and {consequence}; give its container the \
                 whole directory, or use --bind, and then restart the mount"
            ),
            Self::NoLease => {
                "statements wait, and then fail with \"locking protocol\", because this mount has no read lease: the \
                 cluster is unavailable, the mount is fetching the pages of a large write, or a write transaction on \
                 this host has lost the write lock and must be rolled back; see rqctl runbook stuck-mount"
            }
            Self::Overwrite => &format!(
                "a program wrote directly to {name}. The write was rejected, but applications may have read its data, \
                 so their open transactions cannot commit; stop that program, and run PRAGMA integrity_check in rqsh"
            ),
            Self::RejectedChange(action) => &format!(
                "{action} {name} or one of its companion files was rejected: only SQLite's transactions may change \
                 them. To replace the database, use rqctl load; to empty it, drop its tables"
            ),
            Self::SlowCommit => {
                "a commit is waiting for the cluster. Its process cannot be killed until the commit ends or times out, \
                 or the mount stops; check the cluster with rqctl status"
            }
            Self::Stalled => {
                "the mount's main process was suspended beyond its read lease, so a process with an open read may have \
                 read stale data; do not freeze or throttle the mount separately from its applications"
            }
            Self::StandbyOpen => {
                "opening the database was rejected, because this mount is a standby; use the active host (rqctl \
                 status), or rqsh"
            }
            Self::StandbyWrite => {
                "a write was rejected, because this mount is a standby, or has been one since the database was opened; \
                 write on the active host (rqctl status), or with rqsh"
            }
            Self::UnknownOutcome { cause, .. } => &format!(
                "a commit failed, and its outcome is unknown, so check before you repeat it, inside BEGIN IMMEDIATE: {cause}"
            ),
            Self::UnknownWalPattern => {
                "a transaction was rejected, because the application writes the WAL unlike any version of SQLite that \
                 this mount knows; upgrade rqctl, or use an older SQLite"
            }
            Self::WriterWithoutReadLock => {
                "a transaction was rejected, because it lost its read lock in the middle of a statement; end any \
                 stopped process that has the database open, and repeat the transaction"
            }
        };
        text.to_owned()
    }
}
