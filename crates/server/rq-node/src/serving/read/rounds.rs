//! Rounds: one confirmation serves all reads waiting for it.
//!
//! A linearizable read needs a confirmed read index, a strong read needs a new entry in the log. Both take a while,
//! and one result serves all reads that were waiting when the round began. So reads queue, and a task runs one round
//! after the other. A read that arrives during a round waits for the next one, because the current one may have begun
//! before a write that the read must see.

use tokio::sync::{mpsc, oneshot};

use crate::Error;

/// Lets concurrent reads share one run (a round) of an operation that yields a `T`, such as a read index.
#[derive(Debug)]
pub(crate) struct Rounds<T> {
    queue: mpsc::UnboundedSender<oneshot::Sender<Result<T, Error>>>,
}

impl<T: Clone + Send + 'static> Rounds<T> {
    /// Starts the task; `round` runs one round.
    pub(crate) fn start<F, R>(round: F) -> Self
    where
        F: Fn() -> R + Send + 'static,
        R: Future<Output = Result<T, Error>> + Send,
    {
        let (queue, mut waiting) = mpsc::unbounded_channel::<oneshot::Sender<Result<T, Error>>>();
        tokio::spawn(async move {
            let mut served = Vec::new();
            while let Some(first) = waiting.recv().await {
                served.push(first);
                while let Ok(more) = waiting.try_recv() {
                    served.push(more);
                }
                let result = round().await;
                #[cfg(test)]
                if crate::testing::simulator::pace::omits_rule(1) {
                    served.extend(std::iter::from_fn(|| waiting.try_recv().ok()));
                }
                for reader in served.drain(..) {
                    // The reader may have stopped waiting.
                    drop(reader.send(result.clone()));
                }
            }
        });
        Self { queue }
    }

    /// Waits for a round that begins after this call.
    ///
    /// # Errors
    /// The round's error, or the node is stopping.
    pub(crate) async fn join(&self) -> Result<T, Error> {
        let (reader, result) = oneshot::channel();
        self.queue.send(reader).map_err(|_| Error::ShuttingDown)?;
        result.await.map_err(|_| Error::ShuttingDown)?
    }
}
