//! Commits the concurrent transactions of one turn as one log entry.
//!
//! Each attempt to commit has a tag, and is proposed at most once. Whatever must be tried again goes
//! back to its coordinator, which sends a new tag.

use std::sync::Arc;

use rq_history::{Origin, WriteId};
use rq_sql::Rights;
use rq_sqlite::{
    Counters, DryRunError, EntryTransaction, GroupVerdict, Transcript, Writer, versioned_extensions,
};
use tokio::sync::oneshot;

use super::{
    Transactions, concurrent::STEPS_MAX, error::SessionError, grants::check_transcript,
    protocol::Reply, turns::Waiter,
};
use crate::{
    ClientScope, Error,
    base::command::{size, tag::Tag},
    serving::write::{disk_admission::SpaceUse, proposal::GroupMember},
};

/// The most commits and statements in one turn.
pub(super) const GROUP_MEMBERS_MAX: usize = 128;
/// A group takes no further member once its statements have this size.
pub(super) const GROUP_BYTES_MAX: usize = 1024 * 1024;

/// A commit that waits for its turn.
pub(super) struct WaitingCommit {
    transcript: Transcript,
    /// The index at which the transcript last ran.
    valid_at: Option<u64>,
    /// The position of the transaction among all that have reserved IDs.
    draw_order: u64,
    pub(super) bytes: usize,
    tag: Tag,
    rights: Rights,
    origin: Origin,
    response: oneshot::Sender<Result<CommitOutcome, SessionError>>,
}

enum CommitOutcome {
    /// The write, and the `last_insert_rowid()` of its session.
    Committed(WriteId, i64),
    /// Nothing was done, and the commit can join another group.
    Again,
    /// Nothing was done, and the transaction must be committed alone.
    Alone,
    /// The validation has failed.
    Rejected(DryRunError),
}

impl WaitingCommit {
    fn respond(self, outcome: Result<CommitOutcome, SessionError>) {
        drop(self.response.send(outcome));
    }
}

impl Transactions {
    /// Commits a transaction with the others that are waiting.
    pub(super) async fn commit_in_group(
        self: &Arc<Self>,
        transcript: Transcript,
        valid_at: Option<u64>,
        tag: Tag,
        rights: Rights,
    ) -> Result<Reply, SessionError> {
        let scope = ClientScope::current();
        let (response, outcome) = oneshot::channel();
        let commit = WaitingCommit {
            bytes: transcript.steps().iter().map(|record| size(&record.step.statement)).sum(),
            origin: scope.origin().cloned().unwrap_or_default(),
            draw_order: self.state.engine.readers.id_reservations().draw_order(transcript.id),
            transcript,
            valid_at,
            tag,
            rights,
            response,
        };
        match self.wait_in_queue(Waiter::Commit(Box::new(commit)), outcome).await?? {
            CommitOutcome::Committed(id, rowid) => {
                self.acknowledge(id).await;
                Ok(Reply::Committed(Some(rowid)))
            }
            CommitOutcome::Again => Ok(Reply::SendTranscript),
            CommitOutcome::Alone => Ok(Reply::TakeLock),
            CommitOutcome::Rejected(error) => self.reply_to_failure(error),
        }
    }

    /// Attributes a committed write to the client, and waits until the write is visible to all readers.
    pub(super) async fn acknowledge(&self, id: WriteId) {
        ClientScope::current().add_writes(&[id]);
        self.writes.hosting.wait_until_visible(id.index).await;
    }

    /// Validates and proposes commits, given with their tickets. The caller holds the write lock.
    pub(super) async fn commit_group(&self, waiting: Vec<(u64, WaitingCommit)>) {
        let mut commits = self.admit_commits(waiting);
        // In this order, no member overtakes the first IDs of another.
        commits.sort_by_key(|(_, commit)| commit.draw_order);
        let rules = self.replication.consensus.rules();
        let disk = self.writes.space.allowance(false);
        let settings = self.stamper.settings(&disk);
        let readers = self.state.engine.readers.clone();
        let validate = move |writer: &mut Writer| {
            // Under the write lock, such a transaction gets the reason for its refusal.
            let is_refused = |(_, commit): &mut (u64, WaitingCommit)| {
                check_transcript(&readers, &commit.rights, &commit.transcript).is_err()
            };
            for (_, commit) in commits.extract_if(.., is_refused) {
                commit.respond(Ok(CommitOutcome::Alone));
            }

            writer.limit_trials(disk.space);
            let transcripts =
                commits.iter_mut().map(|(_, commit)| (&mut commit.transcript, commit.valid_at));
            let verdicts = if writer.can_dry_run(rules, versioned_extensions()) {
                writer.validate_group(transcripts, settings, STEPS_MAX)
            } else {
                Ok(vec![GroupVerdict::Alone])
            };
            (commits, verdicts)
        };
        let Some((commits, verdicts)) = self.state.engine.applier.borrow_writer(validate).await
        else {
            return;
        };
        let mut verdicts = match verdicts {
            Ok(verdicts) => verdicts.into_iter(),
            Err(fault) => vec![GroupVerdict::Rejected(DryRunError::Local(fault))].into_iter(),
        };
        self.base.metrics.transactions.revalidations.add(verdicts.len() as u64);
        let mut accepted = Vec::new();
        for (ticket, commit) in commits {
            match verdicts.next() {
                Some(GroupVerdict::Accepted(transaction, counters)) => {
                    accepted.push((commit, transaction, counters));
                }
                Some(GroupVerdict::Rejected(error)) => {
                    commit.respond(Ok(CommitOutcome::Rejected(error)));
                }
                Some(GroupVerdict::Alone) => commit.respond(Ok(CommitOutcome::Alone)),
                None => self.turns.put_back(ticket, commit),
            }
        }
        self.propose_group(accepted).await;
    }

    /// Rejects the commits that may no longer be proposed after their wait, and returns the others.
    fn admit_commits(&self, waiting: Vec<(u64, WaitingCommit)>) -> Vec<(u64, WaitingCommit)> {
        let is_loading = self.writes.batcher.holds.is_held();
        let term = self.replication.consensus.term();
        let mut admitted = Vec::new();
        for (ticket, commit) in waiting {
            let admission = self.writes.admit_as(|| SpaceUse::of_transcript(&commit.transcript));
            if let Err(error) = admission.and_then(|()| self.writes.kind.check_accepts_sql()) {
                commit.respond(Err(error.into()));
            } else if commit.tag.term != term {
                commit.respond(Err(Error::LeaderNotFound.into()));
            } else if is_loading {
                commit.respond(Ok(CommitOutcome::Again));
            } else if !commit.response.is_closed() {
                admitted.push((ticket, commit));
            }
        }
        admitted
    }

    async fn propose_group(&self, accepted: Vec<(WaitingCommit, EntryTransaction, Counters)>) {
        let Some(base) = accepted.first().map(|(_, transaction, _)| transaction.base) else {
            return;
        };
        let bytes = accepted.iter().map(|(commit, ..)| commit.bytes).sum();
        let (mut members, mut responses) = (Vec::new(), Vec::new());
        for (WaitingCommit { tag, origin, response, .. }, transaction, counters) in accepted {
            members.push(GroupMember { transaction, tag, origin });
            responses.push((response, counters.last_insert_rowid));
        }
        let entry =
            self.freshness.confirm_by(self.writes.batcher.propose_group(members, bytes)).await;
        for (position, (response, rowid)) in responses.into_iter().enumerate() {
            let outcome = match &entry {
                Ok(entry) if entry.outcome.error.is_none() => {
                    Ok(CommitOutcome::Committed(WriteId::of_request(entry.index, position), rowid))
                }
                Ok(entry) if entry.index != base + 1 => Ok(CommitOutcome::Again),
                Ok(_) => Ok(CommitOutcome::Alone),
                Err(error) => Err(error.clone().into()),
            };
            drop(response.send(outcome));
        }
    }
}
