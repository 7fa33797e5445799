//! The interface through which ordinary writes wait for the write lock (`transaction/lock.rs`).

use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::RwLockReadGuard;

use crate::Error;

/// The permission to propose an ordinary write. Keep the guard until the write is applied.
pub(crate) type SharedLock<'a> = RwLockReadGuard<'a, ()>;

/// Holds back ordinary writes while a transaction holds the write lock.
pub(crate) trait WriteGate: Send + Sync {
    /// Shares the lock, if that is possible without waiting.
    fn try_share(&self) -> Option<SharedLock<'_>>;

    /// Waits for a share of the lock. Fails with [`Error::DeadlineExceeded`] after `timeout`, and with
    /// [`Error::EnqueueTimeout`] after the node's own limit.
    fn share(&self, timeout: Option<Duration>) -> BoxFuture<'_, Result<SharedLock<'_>, Error>>;
}
