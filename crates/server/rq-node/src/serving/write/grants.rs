//! Checks the writes of restricted users on the schema on which they will run.
//!
//! Entries do not carry the rights of their senders, so the leader checks a write just before it
//! proposes it. The schema must then stay the same until the write runs:
//!
//! 1. The batcher counts the entries that may change the schema. Those never share an entry with
//!    a restricted write.
//! 2. If that count or the term is new, it waits until all earlier entries are applied.
//! 3. It checks the writes. Meanwhile it proposes nothing else, so nothing can starve them.
//! 4. Raft can reject an entry, which is then proposed again after later ones. So an entry is passed
//!    to Raft only with the count and in the term of its check.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use rq_sql::{Statement, classify::begins_with, grants::TableGrants, split::has_several};
use rq_sqlite::{EntryRequest, Mode, Readers};
use rq_storage::Execution;

use crate::{
    Error,
    replication::raft::consensus::Consensus,
    serving::{read::read_error, write::revoked::RevokedAttempts},
};

/// The words with which the statements begin that leave the schema as it is.
const ROW_KEYWORDS: [&str; 9] =
    ["insert", "update", "delete", "replace", "with", "select", "savepoint", "release", "rollback"];

/// A state of the schema, as the leader's proposals determine it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SchemaMark {
    pub(super) term: u64,
    changes: u64,
}

/// How an entry relates to the schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SchemaUse {
    Independent,
    MayChange,
    /// The entry has writes that were checked on this schema.
    CheckedAt(SchemaMark),
}

/// The number of proposals that may have changed the schema.
#[derive(Clone, Default)]
pub(super) struct SchemaChanges(Arc<AtomicU64>);

/// Checks writes for the batcher's task.
pub(super) struct GrantCheck {
    pub(super) readers: Readers,
    pub(super) execution: Execution,
    pub(super) changes: SchemaChanges,
    /// The mark up to which all entries are known to be applied.
    pub(super) settled: Option<SchemaMark>,
}

impl SchemaChanges {
    /// Records that an entry is passed to Raft; false if it may no longer be. The caller holds the
    /// lock of the revoked attempts until Raft has queued the entry.
    pub(super) fn admit(&self, usage: SchemaUse) -> bool {
        match usage {
            SchemaUse::Independent => true,
            SchemaUse::MayChange => {
                self.0.fetch_add(1, Ordering::Relaxed);
                true
            }
            SchemaUse::CheckedAt(mark) => mark.changes == self.0.load(Ordering::Relaxed),
        }
    }
}

impl GrantCheck {
    /// Waits until the database has the schema that the next entry will see.
    pub(super) async fn settle(
        &mut self,
        consensus: &Consensus,
        revoked: &tokio::sync::Mutex<RevokedAttempts>,
    ) -> Result<SchemaMark, Error> {
        // Under this lock, every entry that is counted has been queued, and so precedes the barrier.
        let proposing = revoked.lock().await;
        let mark =
            SchemaMark { term: consensus.term(), changes: self.changes.0.load(Ordering::Relaxed) };
        drop(proposing);

        if self.settled != Some(mark) {
            consensus.barrier().await?;
            self.settled = Some(mark);
        }
        Ok(mark)
    }

    /// Runs `checks` on a thread that may block, because compiling can take long.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        checks: impl FnOnce(&Readers) -> T + Send + 'static,
    ) -> Option<T> {
        let readers = self.readers.clone();
        match self.execution {
            Execution::Inline => Some(checks(&readers)),
            Execution::Threads => tokio::task::spawn_blocking(move || checks(&readers)).await.ok(),
        }
    }
}

/// Checks all statements of a request on the last committed schema.
pub(super) fn check(
    readers: &Readers,
    request: &EntryRequest,
    grants: &Arc<TableGrants>,
) -> Result<(), Error> {
    let session = if let Mode::Session(state) = request.mode { Some(state) } else { None };
    readers.check(grants, session, &request.statements).map_err(read_error)
}

/// Whether any of some unchecked statements may change the schema.
pub(super) fn may_change_schema<'a>(statements: impl IntoIterator<Item = &'a Statement>) -> bool {
    statements.into_iter().any(|it| !begins_with(&it.sql, &ROW_KEYWORDS) || has_several(&it.sql))
}
