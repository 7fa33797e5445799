//! Describes the entry that is being applied, for status.

use std::{sync::Arc, time::Duration};

use rq_sql::split::statements;
use rq_sqlite::{EntryId, Operation, Position};
use tokio::time::Instant;

use crate::base::{
    command::{Command, tag::Tag},
    observe::{shape_text::without_values, shapes::abbreviate},
};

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
        if !matches!(
            operation,
            Operation::Batch(_) | Operation::Transaction(_) | Operation::Group(_)
        ) {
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
