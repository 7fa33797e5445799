//! Recognizes requests that may end the transaction of their whole entry, so that they get an entry of their own.

use std::{
    collections::HashSet,
    hash::{BuildHasher as _, Hasher as _, RandomState},
    sync::{Arc, Mutex},
};

use rq_sql::classify::mentions;
use rq_sqlite::{EntryRequest, RequestOutcome};
use rq_sync::lock;

/// After a request unexpectedly ended its entry's transaction, this many entries are kept small.
const SMALL_ENTRIES: usize = 64;

/// Maximum number of requests in an entry that is kept small.
const SMALL_ENTRY_REQUESTS: usize = 8;

/// Maximum number of remembered disruptive statements; beyond this, all are forgotten.
const DISRUPTIVE_MAX: usize = 4096;

/// Whether a request contains the word ROLLBACK, so that it may end the transaction of its whole entry.
pub(super) fn mentions_rollback(request: &EntryRequest) -> bool {
    request.statements.iter().any(|statement| mentions(&statement.sql, "rollback"))
}

/// Remembers the statement texts of requests that ended their entry's transaction; the next time they get an entry of
/// their own.
pub(super) struct DisruptionRecorder {
    pub(super) command: Option<Arc<crate::base::command::Command>>,
    pub(super) memory: Arc<Mutex<DisruptiveStatements>>,
}

impl DisruptionRecorder {
    pub(super) fn record(&self, outcomes: &[RequestOutcome]) {
        if outcomes.iter().all(|outcome| !outcome.disruptive) {
            return;
        }
        let Some(requests) = self.command.as_ref().and_then(|command| command.requests()) else {
            return;
        };
        let mut memory = lock(&self.memory);
        if requests.len() > 1 {
            memory.small_entries_left = SMALL_ENTRIES;
        }
        for (request, _) in requests.iter().zip(outcomes).filter(|(_, outcome)| outcome.disruptive)
        {
            memory.insert(request);
        }
    }
}

/// Hashes of disruptive statement texts. A false match is harmless: that request just gets an entry of its own.
#[derive(Default)]
pub(super) struct DisruptiveStatements {
    hashes: HashSet<u64>,
    hasher: RandomState,
    /// How many further entries are to be kept small.
    small_entries_left: usize,
}

impl DisruptiveStatements {
    /// How many requests the next entry may hold.
    pub(super) fn next_batch_limit(&mut self, usual: usize) -> usize {
        if self.small_entries_left == 0 {
            return usual;
        }
        self.small_entries_left -= 1;
        SMALL_ENTRY_REQUESTS
    }

    pub(super) fn contains(&self, request: &EntryRequest) -> bool {
        !self.hashes.is_empty()
            && request
                .statements
                .iter()
                .any(|statement| self.hashes.contains(&self.hash(&statement.sql)))
    }

    fn insert(&mut self, request: &EntryRequest) {
        if self.hashes.len() >= DISRUPTIVE_MAX {
            self.hashes.clear();
        }
        for statement in &request.statements {
            let hash = self.hash(&statement.sql);
            self.hashes.insert(hash);
        }
    }

    fn hash(&self, sql: &str) -> u64 {
        let mut hasher = self.hasher.build_hasher();
        hasher.write(sql.as_bytes());
        hasher.finish()
    }
}
