//! Describes the entry that is being applied, for status.

use std::sync::Arc;

use rq_sql::split::statements;
use rq_sqlite::{EntryId, Operation, Position};
use tokio::time::Instant;

use crate::base::{
    command::{Command, tag::Tag},
    observe::shapes::{abbreviate, without_values},
};

/// How much of a statement is read.
const READ_BYTES: usize = 4096;

/// The entry that is being applied.
#[derive(Clone, Debug)]
pub(crate) struct CurrentEntry {
    /// The entry's index.
    pub(crate) index: u64,
    /// The entry's command, if it has one.
    pub(crate) command: Option<Arc<Command>>,
    pub(super) position: Arc<Position>,
    pub(super) since: Instant,
}

impl CurrentEntry {
    fn operation(&self) -> Option<Operation<'_>> {
        Some(self.command.as_ref()?.entry(EntryId::default()).operation)
    }

    /// The running statement without its values, which the permission `status` does not cover.
    pub(crate) fn statement(&self) -> Option<String> {
        let operation = self.operation()?;
        if !matches!(operation, Operation::Batch(_) | Operation::Transaction(_)) {
            return Some(self.command.as_ref()?.excerpt());
        }
        let (_, sql) = self.position.locate(operation)?;
        let first =
            statements(&sql[..sql.floor_char_boundary(READ_BYTES)]).find(|it| !it.is_empty)?;
        Some(abbreviate(&without_values(first.text)))
    }

    /// The tag of the running request.
    pub(crate) fn tag(&self) -> Option<Tag> {
        let request = self.position.locate(self.operation()?).map_or(0, |(request, _)| request);
        self.command.as_ref()?.tags().get(request).copied()
    }

    /// The ID of the interactive transaction that the entry commits.
    pub(crate) fn transaction(&self) -> Option<u64> {
        match self.operation()? {
            Operation::Transaction(transaction) => Some(transaction.id),
            _ => None,
        }
    }
}
