//! Cancels long writes for an operator, or for their own client.

use std::sync::Arc;

use rq_security::Credentials;

use crate::{
    CancelError, Error, Node, control::cancelling::Cancel, state_machine::current_entry::LONG_ENTRY,
};

impl Node {
    /// Names the long write, if one has made a request time out.
    pub fn explain_timeout(&self, error: Error) -> Error {
        self.inner().serving.transactions.explain_timeout(error)
    }

    /// The index of the long entry whose running request was sent with this cancel key, if any.
    pub fn find_write(&self, cancel_key: u64) -> Option<u64> {
        let (entry, _) = self.inner.state.progress.entry_running_for(LONG_ENTRY)?;
        (entry.origin()?.cancel_key == Some(cancel_key)).then_some(entry.index)
    }

    /// Cancels the entry that this node is applying, on all nodes. Its requests fail with
    /// [`Error::Cancelled`]. Dropping the future does not stop the cancel.
    ///
    /// # Errors
    /// See [`CancelError`].
    #[crate::boxed]
    pub async fn cancel_write(
        &self,
        index: u64,
        credentials: Option<Credentials>,
    ) -> Result<(), CancelError> {
        let reads = Arc::clone(&self.inner.serving.reads);
        let cancel = async move { Cancel { reads: &reads, index, credentials }.run().await };
        let stopped = |_| CancelError::Unknown("this node is shutting down".to_owned());
        tokio::spawn(cancel).await.map_err(stopped)?
    }
}
