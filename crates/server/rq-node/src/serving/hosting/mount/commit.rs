//! Checks and proposes the commit of a mount.
//!
//! A commit is proposed only if no entry since the mount's position can have changed data, and takes effect only directly
//! after the entry at which that was checked. So of several attempts at most one takes effect. A resent commit is
//! acknowledged only if this node's own apply shows that it did: an entry in the log may have missed its base, or been
//! skipped.

use std::sync::Arc;

use crate::base::free_space::policy::Claim;
use rq_mount_protocol::{Commit, Outcome, Receipt, RejectionKind, commit_too_large};
use rq_sql::messages::LoggedError;
use rq_sqlite::{EntryId, PageCommit, PageRejection, Writer};

use super::{CATCH_UP_TIMEOUT, Mounts, position_of, rejected};
use crate::{
    Error,
    base::command::Work,
    serving::{hosting::leases::Registry, transaction::lock::AbortReason},
    state_machine::engine::Engine,
};

/// How often a commit is proposed while other entries keep coming first.
const ATTEMPTS_MAX: usize = 8;

/// Why a commit failed.
enum CommitFailure {
    /// The mount must not send the commit again.
    Final(Outcome),
    Node(Error),
}

impl From<Error> for CommitFailure {
    fn from(error: Error) -> Self {
        match error {
            Error::DiskFull { .. } => {
                Self::Final(Outcome::rejected(RejectionKind::Full, error.to_string()))
            }
            _ => Self::Node(error),
        }
    }
}

/// What follows the check of a commit.
enum NextStep {
    Propose {
        entry: PageCommit,
        changes_schema: bool,
    },
    /// An earlier attempt took effect at this index.
    Acknowledge(u64),
}

impl Mounts {
    pub(super) async fn commit(
        &self,
        mount: u64,
        position: EntryId,
        commit: Commit,
    ) -> Result<Outcome, Error> {
        let index = match self.append(mount, position, commit).await {
            Ok(index) => index,
            Err(CommitFailure::Node(error)) => return Err(error),
            Err(CommitFailure::Final(rejection)) => {
                self.unlock(mount);
                return Ok(rejection);
            }
        };
        let keeps_lock = self.end_turn(mount);
        // If the history has begun again, an unknown term makes the mount compare its pages.
        let id = self.state.engine.readers.page_history(|history| history.id_at(index));
        let position = position_of(id.unwrap_or(EntryId { term: 0, index }));
        self.leases.wait_until_visible(index, Some(mount)).await;
        Ok(Outcome::Committed(Receipt { position, keeps_lock }))
    }

    /// Returns the index at which the commit has taken effect.
    async fn append(
        &self,
        mount: u64,
        position: EntryId,
        commit: Commit,
    ) -> Result<u64, CommitFailure> {
        if let Some(index) = self.state.engine.commits.find_after(position.index, commit.id) {
            return Ok(index);
        }
        let bytes = commit.records.len();
        self.check_limits(bytes as u64)?;
        self.state.progress.wait_applied(position.index, CATCH_UP_TIMEOUT).await?;
        self.log_lost_lock(mount);
        let lock_wait = self.base.options.transactions.lock_wait;
        let _lock = self.take_lock(mount, lock_wait).await.ok_or(Error::EnqueueTimeout)?;
        for _ in 0..ATTEMPTS_MAX {
            let engine = Arc::clone(&self.state.engine);
            let attempt = commit.clone();
            let check = move |writer: &mut Writer| check(writer, &engine, mount, position, attempt);
            let step =
                self.state.engine.applier.borrow_writer(check).await.ok_or(Error::ShuttingDown)?;
            let entry = match step? {
                NextStep::Acknowledge(index) => return Ok(index),
                NextStep::Propose { changes_schema: true, .. } if self.is_being_upgraded() => {
                    return Err(CommitFailure::Final(rejected(
                        "the schema cannot change while the members run different versions of SQLite; finish the \
                         upgrade of the cluster first",
                    )));
                }
                NextStep::Propose { entry, .. } => entry,
            };
            let base = entry.base;
            let result = self.writes.batcher.propose_locked(Work::Pages(entry), bytes).await?;
            debug_assert!(
                result.outcome.error.is_some() || result.index == base + 1,
                "a page entry takes effect only directly after its base"
            );
            match result.outcome.error {
                None => return Ok(result.index),
                Some(_) if result.index != base + 1 => {}
                // The entry failed on every member, and was skipped.
                Some(error) => return Err(CommitFailure::Final(rejected(error.message))),
            }
        }
        Err(Error::Overloaded.into())
    }

    /// Logs a commit whose transaction has lost the lock to `-limit-lock-hold`. Such a commit fails
    /// only if another write has changed data, so `rqctl rehearse` needs this message.
    fn log_lost_lock(&self, mount: u64) {
        if self.lock_holder() != Some(mount)
            && self.write_lock.abort_reason(mount) == Some(AbortReason::HeldTooLong)
        {
            let error = LoggedError(
                "a transaction on the mount has lost the write lock (-limit-lock-hold), so any \
                 other write would make its commit fail",
            );
            tracing::debug!(component = "mount", code = LoggedError::LOCK_HOLD, "{error}");
        }
    }

    fn check_limits(&self, bytes: u64) -> Result<(), CommitFailure> {
        if self.base.options.recording.keeps_undelivered {
            return Err(CommitFailure::Final(rejected(
                "the cluster delivers row changes (-cdc-config), and a mount replicates pages, not rows; write over \
                 HTTP, or remove -cdc-config",
            )));
        }
        let max = self.base.write_limits.mount_commit_bytes();
        if bytes > max {
            let message = commit_too_large(bytes, max);
            return Err(CommitFailure::Final(Outcome::rejected(RejectionKind::Full, message)));
        }
        if let Err(shortage) = self.state.space.admit(Claim::Entry, bytes) {
            return Err(Error::disk_full(shortage.free, shortage.required()).into());
        }
        self.writes.admit()?;
        let rejection = |message| Outcome::rejected(RejectionKind::Full, message);
        self.writes.space.check_pages(bytes).map_err(rejection).map_err(CommitFailure::Final)
    }

    /// Whether the members know different apply rules, or run different versions of SQLite.
    fn is_being_upgraded(&self) -> bool {
        let oldest = self.replication.consensus.rules();
        self.replication.consensus.members().iter().any(|member| {
            member.peer.rules > oldest
                || member.peer.sqlite_version() != self.base.environment.sqlite()
        })
    }
}

/// Checks a commit and stamps its base, in one step between two entries.
fn check(
    writer: &mut Writer,
    engine: &Engine,
    mount: u64,
    position: EntryId,
    Commit { id, epoch, page_count, records }: Commit,
) -> Result<NextStep, CommitFailure> {
    let reject = |kind, message: &str| Err(CommitFailure::Final(Outcome::rejected(kind, message)));
    if let Some(index) = engine.commits.find_after(position.index, id) {
        return Ok(NextStep::Acknowledge(index));
    }
    let state = engine.readers.mount_state();
    if state.is_unused() {
        return reject(RejectionKind::Other, "a mount must renew its leases before it commits");
    }
    if epoch != 0 && Registry::of(&state).epoch_of(mount) != epoch {
        let message = "the database was opened under an exclusive lease that has ended; only the active mount's \
                       command may write";
        return reject(RejectionKind::Other, message);
    }
    if !engine.readers.page_history(|history| history.is_current(position)) {
        let is_certain = engine.commits.covers(position.index, writer.base())
            && engine.readers.page_history(|history| history.id_at(position.index))
                == Some(position);
        let message = "the mount lost the write lock during the transaction, and the database may have changed \
                       since; run the transaction again, and keep it shorter than -limit-lock-hold";
        return reject(
            if is_certain { RejectionKind::Conflict } else { RejectionKind::Other },
            message,
        );
    }
    let entry = PageCommit { id, base: writer.base(), page_count, records };
    match writer.check_pages(&entry) {
        Ok(changes_schema) => Ok(NextStep::Propose { entry, changes_schema }),
        Err(error @ PageRejection::Diverged(_)) => {
            let message =
                format!("{error}; the mount repairs its copy, so run the transaction again");
            reject(RejectionKind::Diverged, &message)
        }
        Err(PageRejection::Invalid(reason)) => reject(RejectionKind::Other, &reason),
        Err(PageRejection::Local(fault)) => {
            engine.durability.record_failure(&fault);
            Err(Error::local(&fault).into())
        }
    }
}
