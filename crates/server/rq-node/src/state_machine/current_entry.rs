//! Describes the entry that is being applied, for status, for waiting requests, and for a cancel.

use std::{sync::Arc, time::Duration};

use rq_history::Origin;
use rq_sql::split::statements;
use rq_sqlite::{CancelFlag, EntryId, Maintenance, Operation, Position};
use tokio::time::Instant;

use crate::base::{
    command::{Command, tag::Tag},
    observe::shapes::abbreviate,
    shape_text::without_values,
};

/// Once an entry has run for this long, the leader keeps new writes out of the log.
pub(crate) const LONG_ENTRY: Duration = Duration::from_millis(100);

/// How much of a statement is read.
const READ_BYTES: usize = 4096;

/// A write that takes long to apply, while later writes wait.
#[derive(Clone, Debug)]
pub struct RunningWrite {
    /// The index of the log entry.
    pub index: u64,
    /// How long the write has run.
    pub time: Duration,
    /// The beginning of the running statement, without its values.
    pub sql: Option<String>,
    /// The user, if this node has received the write.
    pub user: Option<String>,
    /// The client's address, if this node has received the write.
    pub client: Option<String>,
}

/// The entry that is being applied, or that is interrupted while the members decide about a cancel.
#[derive(Clone, Debug)]
pub(crate) struct CurrentEntry {
    /// The entry's index.
    pub(crate) index: u64,
    /// The entry's command, if it has one.
    pub(crate) command: Option<Arc<Command>>,
    /// The encoded membership at the entry; `None` if another node may be the first to apply it.
    pub(crate) deciders: Option<Arc<[u8]>>,
    /// Makes the applier roll back and park; `None` if the members cannot skip the entry any more.
    pub(crate) interrupt: Option<CancelFlag>,
    pub(super) position: Arc<Position>,
    pub(super) since: Instant,
}

impl CurrentEntry {
    pub(crate) fn operation(&self) -> Option<Operation<'_>> {
        Some(self.command.as_ref()?.entry(EntryId::default()).operation)
    }

    /// The running statement without its values, which the permission `status` does not cover.
    pub(crate) fn statement(&self) -> Option<String> {
        let operation = self.operation()?;
        if !matches!(
            operation,
            Operation::Batch(_) | Operation::Transaction(_) | Operation::Group(_)
        ) {
            return Some(self.command.as_ref()?.excerpt());
        }
        let (_, sql) = self.position.locate(operation)?;
        let first =
            statements(&sql[..sql.floor_char_boundary(READ_BYTES)]).find(|it| !it.is_empty)?;
        Some(abbreviate(&without_values(first.text, |_| false)))
    }

    /// The tag of the running request.
    pub(crate) fn tag(&self) -> Option<Tag> {
        self.command.as_ref()?.tags().get(self.request()?).copied()
    }

    /// The client of the running request.
    pub(crate) fn origin(&self) -> Option<&Origin> {
        self.command.as_ref()?.origin(self.request()?)
    }

    /// The number of the running request, and the index of its running statement string.
    pub(crate) fn running_string(&self) -> Option<(usize, usize)> {
        let (request, _) = self.position.locate(self.operation()?)?;
        Some((request, self.position.string_index()))
    }

    /// The number of the running request.
    fn request(&self) -> Option<usize> {
        Some(self.position.locate(self.operation()?).map_or(0, |(request, _)| request))
    }

    /// Why an entry of this kind is never cancelled.
    pub(crate) fn cancel_refusal(&self) -> Option<&'static str> {
        // A client's request has a tag unless it was split over several entries.
        let tags = self.command.as_ref().map(|command| command.tags()).unwrap_or_default();
        let has_whole_requests = !tags.is_empty() && !tags.contains(&Tag::default());
        match self.operation() {
            Some(Operation::Maintenance(Maintenance::Vacuum { .. })) => {
                Some("VACUUM cannot be interrupted")
            }
            Some(Operation::Maintenance(Maintenance::Shrink(_))) => {
                Some("it is one short step of a shrink; stop rqctl shrink instead")
            }
            Some(Operation::Group(_)) => Some("it commits a group of concurrent transactions"),
            Some(Operation::Batch(_) | Operation::Maintenance(_)) if !has_whole_requests => Some(
                "it is a part of a request that was split at a VACUUM, or the cluster itself began it",
            ),
            Some(
                Operation::Batch(_)
                | Operation::Maintenance(_)
                | Operation::Transaction(_)
                | Operation::Undo(_),
            ) => self.deciders.is_none().then_some("it precedes an upgrade or a recovery"),
            _ => Some("it runs no SQL"),
        }
    }

    /// The ID of the interactive transaction that the entry commits.
    pub(crate) fn transaction(&self) -> Option<u64> {
        match self.operation()? {
            Operation::Transaction(transaction) => Some(transaction.id),
            _ => None,
        }
    }
}
