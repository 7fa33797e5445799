//! Holds the write lock for the node's own work, such as an undo, instead of a client's transaction.

use rq_api::error::Code;
use rq_security::Credentials;

use super::{
    Transactions,
    error::SessionError,
    lock::{Claimant, LockUseGuard, WriteLock},
};
use crate::{Error, base::identity, serving::admission::lock_queue::LockOrder};

/// Releases the write lock when dropped.
pub(crate) struct HeldLock<'a> {
    lock: &'a WriteLock,
    id: u64,
    _in_use: LockUseGuard<'a>,
}

impl Drop for HeldLock<'_> {
    fn drop(&mut self) {
        self.lock.release(self.id);
    }
}

impl Transactions {
    /// Takes the write lock on behalf of a user.
    pub(crate) async fn hold_lock(
        &self,
        credentials: Option<&Credentials>,
    ) -> Result<HeldLock<'_>, Error> {
        let id = identity::random(&self.base.environment);
        let user = credentials.map(|credentials| credentials.username().to_owned());
        let claimant = Claimant { id, user, node: self.base.identity.name.clone() };
        match self.take_lock(claimant, LockOrder::KeepsTurn).await {
            Ok(in_use) => Ok(HeldLock { lock: &self.lock, id, _in_use: in_use }),
            Err(SessionError::Node(error)) => Err(error),
            Err(SessionError::Statement(error) | SessionError::Aborted(error)) => {
                Err(Error::Request(Code::TimeoutBeforeProposal, error.message))
            }
        }
    }
}
