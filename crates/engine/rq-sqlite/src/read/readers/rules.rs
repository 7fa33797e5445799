//! Makes reads follow the apply rules of the cluster.
//!
//! The rules decide which faults of SQLite are fixed (`build/fixes`). The results of a transaction
//! are compared on the leader's writer, so all members must compute them alike during an upgrade.

use std::sync::{
    OnceLock,
    atomic::{AtomicU32, Ordering},
};

use super::{CACHED_STATEMENTS, Pool, Reader, Readers};
use crate::{
    rules::{NEWEST_RULES, RULES_11},
    schema::statistics,
    statement::prepared::StatementCache,
};

/// The sources of the rules for reads.
pub(super) struct ReadRules {
    /// The newest rules by which an entry was applied. A file without a writer has all fixes.
    database: AtomicU32,
    /// Returns the rules of the next entry, which a cluster without writes does not apply soon.
    cluster: OnceLock<Box<dyn Fn() -> u32 + Send + Sync>>,
}

impl ReadRules {
    pub(super) fn new() -> Self {
        Self { database: AtomicU32::new(NEWEST_RULES), cluster: OnceLock::new() }
    }

    /// The rules for a read that begins now. Reads never followed rules older than 11.
    pub(super) fn current(&self) -> u32 {
        let applied = self.database.load(Ordering::SeqCst).max(RULES_11);
        match self.cluster.get() {
            Some(cluster) if applied < NEWEST_RULES => cluster().clamp(applied, NEWEST_RULES),
            _ => applied,
        }
    }
}

impl Readers {
    /// Lets reads use the rules that `cluster` returns, even before an entry with them is applied.
    /// Only the first call has an effect.
    pub fn follow_cluster_rules(&self, cluster: impl Fn() -> u32 + Send + Sync + 'static) {
        self.pool.rules.cluster.get_or_init(|| Box::new(cluster));
    }

    /// Records the rules of the database. Call it before an entry with new rules is committed.
    pub(crate) fn set_database_rules(&self, rules: u32) {
        self.pool.rules.database.store(rules, Ordering::SeqCst);
    }
}

impl Reader {
    /// Discards what was compiled under other rules, also by virtual tables. No transaction may be
    /// open. Errors are ignored, because the request meets and reports those that concern it.
    pub(super) fn refresh_rules(&mut self, pool: &Pool) {
        let rules = pool.rules.current();
        if rules == self.rules {
            return;
        }
        self.rules = rules;
        self.statements = StatementCache::new(CACHED_STATEMENTS);
        statistics::unload(&self.connection);
        drop(self.load_schema());
    }
}
