//! The operator's view of interactive transactions.

use crate::{Node, OpenTransactions, TransactionCounters, TransactionLimits};

impl Node {
    /// The open transactions that this node knows.
    pub fn transactions(&self) -> OpenTransactions {
        self.inner.serving.transactions.list()
    }

    /// Aborts a transaction that [`Self::transactions`] lists; false if there is none with this ID. A commit that is
    /// already in progress still completes.
    pub fn abort_transaction(&self, id: u64) -> bool {
        self.inner.serving.transactions.abort(id)
    }

    /// The counters of interactive transactions.
    pub fn transaction_counters(&self) -> &TransactionCounters {
        &self.inner.base.metrics.transactions
    }

    /// The limits of sessions and their transactions.
    pub fn transaction_limits(&self) -> TransactionLimits {
        self.inner.base.options.transactions
    }

    /// Whether foreign keys are enforced by default (`-fk`).
    pub fn enforces_foreign_keys(&self) -> bool {
        self.inner.base.options.foreign_keys
    }
}
