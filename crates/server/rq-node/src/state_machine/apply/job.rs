//! Committed entries in the form the applier takes.

use std::sync::Arc;

use rq_sqlite::{
    Applied, Budget, Entry, EntryId, LargeWrite, OLDEST_RULES, Operation, RULES_5, RequestOutcome,
    Settings,
};

use crate::{
    base::{
        command::{Command, tag::Tag},
        sqlite_version::SqliteVersion,
    },
    state_machine::parking::Skippable,
};

/// One committed entry to apply.
pub(crate) struct Job {
    pub(crate) id: EntryId,
    pub(crate) content: Content,
    /// Receives the outcome, if a client waits for it on this node.
    pub(crate) respond: Option<Respond>,
    /// For a large entry, lowers the memory limits of reads until the job is dropped.
    pub(crate) _large_write: Option<LargeWrite>,
}

impl Job {
    /// The ID of the transaction of a session or a mount that this job has committed, given its outcome.
    pub(super) fn committed_transaction(&self, applied: &Applied) -> Option<u64> {
        let id = match self.entry().operation {
            Operation::Transaction(transaction) => transaction.id,
            Operation::Pages(commit) => commit.id,
            _ => return None,
        };
        applied.requests.iter().all(|outcome| outcome.error.is_none()).then_some(id)
    }

    /// The SQLite version under which the entry was proposed, if the entry runs SQL.
    pub(super) fn sqlite(&self) -> Option<SqliteVersion> {
        match &self.content {
            Content::Command(command) => command.sqlite(),
            Content::Blank | Content::Membership(_) => None,
        }
    }

    /// The entry's command, if it has one.
    pub(super) fn command(&self) -> Option<&Arc<Command>> {
        match &self.content {
            Content::Command(command) => Some(command),
            Content::Blank | Content::Membership(_) => None,
        }
    }

    /// How the entry may be skipped.
    pub(super) fn skippable(&self) -> Skippable {
        let entry = self.entry();
        match entry.operation {
            // The steps of a load are blank entries to the engine.
            Operation::Blank
            | Operation::Membership(_)
            | Operation::Mounts(_)
            | Operation::Zone(_) => Skippable::Never,
            _ if entry.rules < RULES_5 => Skippable::ByOperator,
            _ => Skippable::ByPromises,
        }
    }

    /// The outcome if the entry is skipped. Each request needs its own error: without an outcome, a write would count
    /// as lost and a transaction as committed.
    pub(super) fn skipped(&self, error: rq_sql::SqlError) -> Applied {
        let count = match self.entry().operation {
            Operation::Batch(requests) => requests.len(),
            Operation::Group(members) => members.len(),
            _ => 1,
        };
        let outcome = RequestOutcome { error: Some(error), ..RequestOutcome::default() };
        Applied { requests: vec![outcome; count] }
    }

    /// A summary for log lines.
    pub(super) fn excerpt(&self) -> String {
        match &self.content {
            Content::Blank => "blank".to_owned(),
            Content::Membership(_) => "a membership".to_owned(),
            Content::Command(command) => command.excerpt(),
        }
    }

    /// The tags of the entry's requests.
    pub(super) fn tags(&self) -> &[Tag] {
        match &self.content {
            Content::Command(command) => command.tags(),
            Content::Blank | Content::Membership(_) => &[],
        }
    }

    pub(super) fn entry(&self) -> Entry<'_> {
        match &self.content {
            Content::Blank => entry_without_sql(self.id, Operation::Blank),
            Content::Membership(bytes) => entry_without_sql(self.id, Operation::Membership(bytes)),
            Content::Command(command) => command.entry(self.id),
        }
    }
}

/// Passes the outcome of an entry to the client waiting for it.
pub(crate) type Respond = Box<dyn FnOnce(Applied) + Send>;

/// Committed entries read from the log only when they are applied, instead of being kept in memory.
pub(crate) trait DeferredEntries: Send + Sync + 'static {
    /// Reads the next batch of entries. An empty batch is the end: nothing follows it.
    ///
    /// # Errors
    /// The entries cannot be read, or are not valid.
    fn next(&self) -> Result<Vec<Job>, String>;
}

/// The content of a committed log entry.
pub(crate) enum Content {
    Blank,
    Membership(Vec<u8>),
    Command(Arc<Command>),
}

/// An entry that runs no SQL, so that clock, seed and settings do not matter.
fn entry_without_sql(id: EntryId, operation: Operation<'_>) -> Entry<'_> {
    let budget = Budget { steps: 0, pages: 0, memory: 0 };
    let settings = Settings { foreign_keys: false, budget };
    Entry {
        id,
        clock_ms: 0,
        seed: [0; 16],
        settings,
        rules: OLDEST_RULES,
        extensions: &[],
        floors: &[],
        space: None,
        operation,
    }
}
