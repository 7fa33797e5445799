//! Sends the parts of a multipart upload to a file server as one stream. An empty part ends the stream.

use std::sync::Arc;

use async_trait::async_trait;
use futures_util::{
    FutureExt as _, StreamExt as _,
    future::{BoxFuture, Shared},
    stream,
};
use object_store::{
    Error, GetOptions, MultipartUpload, ObjectStore as _, PutPayload, PutResult, Result,
    UploadPart, path::Path as Key,
};
use tokio::{
    sync::{OwnedSemaphorePermit, mpsc, oneshot},
    task::AbortHandle,
};

use super::file_server::{FileStore, failure, in_time};
use crate::Step;

/// The data that may still be in buffers when a part is handed over, or the stream ends.
pub(crate) const BUFFERED_BYTES: usize = 2 << 20;

/// A part, and the sender that reports when the stream has taken the part.
type Part = (PutPayload, oneshot::Sender<()>);

/// A file that is being written under a temporary name.
#[derive(Debug)]
pub(super) struct FileUpload {
    store: FileStore,
    temporary: Key,
    key: Key,
    bytes: u64,
    /// `None` after the end of the stream.
    parts: Option<mpsc::UnboundedSender<Part>>,
    writer: AbortHandle,
    outcome: Shared<BoxFuture<'static, Result<(), Arc<Error>>>>,
}

impl FileUpload {
    pub(super) fn start(
        store: FileStore,
        temporary: Key,
        key: Key,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Self {
        let (parts, mut queue) = mpsc::unbounded_channel::<Part>();
        let (server, name) = (Arc::clone(&store.server), temporary.clone());
        let task = tokio::spawn(Step::current().scope(async move {
            let _permit = permit;
            let parts = stream::poll_fn(move |context| queue.poll_recv(context));
            let content = parts.flat_map(|(part, taken)| {
                taken.send(()).unwrap_or_default();
                stream::iter(part)
            });
            server.write(&name, content.boxed(), None).await
        }));
        let writer = task.abort_handle();
        let outcome = task.map(|joined| joined.map_err(Error::from).flatten().map_err(Arc::new));
        Self {
            store,
            temporary,
            key,
            bytes: 0,
            parts: Some(parts),
            writer,
            outcome: outcome.boxed().shared(),
        }
    }
}

#[async_trait]
impl MultipartUpload for FileUpload {
    fn put_part(&mut self, part: PutPayload) -> UploadPart {
        let ((taken, is_taken), outcome) = (oneshot::channel(), self.outcome.clone());
        self.bytes += part.content_length() as u64;
        match &self.parts {
            // If the writer has ended, its outcome says why.
            Some(parts) if part.content_length() > 0 => drop(parts.send((part, taken))),
            _ => self.parts = None,
        }
        let server = Arc::clone(&self.store.server);
        let handover = async move {
            tokio::select! {
                Ok(()) = is_taken => Ok(()),
                outcome = outcome => outcome.map_err(|error| duplicate(&error)),
            }
        };
        Box::pin(async move { in_time(&*server, BUFFERED_BYTES, handover).await })
    }

    async fn complete(&mut self) -> Result<PutResult> {
        self.put_part(PutPayload::new()).await?;
        // Some proxies drop the body of a request whose length is not announced, and report success.
        let stored = self
            .store
            .get_opts(&self.temporary, GetOptions::new().with_head(true))
            .await?
            .meta
            .size;
        if stored != self.bytes {
            return Err(failure(format!(
                "the server has stored {stored} of {} bytes; check that it accepts chunked uploads",
                self.bytes
            )));
        }
        self.store.commit(&self.temporary, &self.key, self.bytes).await
    }

    async fn abort(&mut self) -> Result<()> {
        self.writer.abort();
        drop(self.outcome.clone().await);
        self.store.discard(&self.temporary).await
    }
}

impl Drop for FileUpload {
    fn drop(&mut self) {
        self.writer.abort();
    }
}

/// Copies the writer's error for each part that waits.
fn duplicate(error: &Error) -> Error {
    match error {
        Error::PermissionDenied { path, source } | Error::Unauthenticated { path, source } => {
            Error::PermissionDenied { path: path.clone(), source: source.to_string().into() }
        }
        Error::Generic { source, .. } => failure(source.to_string()),
        _ => failure(error.to_string()),
    }
}
