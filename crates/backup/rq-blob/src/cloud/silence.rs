//! Decides when a request counts as unanswered, and repeats it.
//!
//! One server behind a load balancer may hang while the others work, so silence is no reason to give up. The library
//! cannot be relied on for that: it repeats a request only within a time that the first wait may use up.

use std::{
    error::Error,
    iter::successors,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use object_store::{
    RetryConfig,
    client::{HttpError, HttpErrorKind},
};
use tokio::{
    sync::mpsc,
    time::{Instant, timeout_at},
};

use super::BUFFERED_BYTES;
use crate::progress::sending_time;

/// How often a request is sent before the store counts as unresponsive.
const ATTEMPTS: usize = 3;

/// How long a check may take. It does not repeat an unanswered request, because it must give its verdict soon.
pub(super) const CHECK_TIME: Duration = Duration::from_secs(3);

/// How long stores accept a signed request. The library does not sign a request again for a retry.
pub(super) const SIGNATURE_LIFETIME: Duration = Duration::from_mins(15);

/// The store has sent nothing for too long.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(super) enum Silence {
    #[error("no response within {} s", .0.as_secs())]
    Response(Duration),
    #[error("no data within {} s", .0.as_secs())]
    Data(Duration),
}

/// Whether a client with these retries repeats an unanswered request.
pub(super) fn is_repeated(retries: &RetryConfig) -> bool {
    retries.retry_timeout > CHECK_TIME
}

/// Runs `attempt` while its error counts as unanswered, until the attempts are used up.
pub(super) async fn repeat_while<T, E, Attempt: Future<Output = Result<T, E>>>(
    is_unanswered: impl Fn(&E) -> bool,
    mut attempt: impl FnMut() -> Attempt,
) -> Result<T, E> {
    for _ in 1..ATTEMPTS {
        match Box::pin(attempt()).await {
            Err(error) if is_unanswered(&error) => {}
            outcome => return outcome,
        }
    }
    Box::pin(attempt()).await
}

/// Whether the cause of an error is [`Silence`].
pub(super) fn is_silence(error: &(dyn Error + 'static)) -> bool {
    successors(Some(error), |&error| error.source()).any(|cause| cause.is::<Silence>())
}

/// Whether a request has ended without a response, by silence or because its connection broke.
pub(super) fn is_unanswered(error: &(dyn Error + 'static)) -> bool {
    successors(Some(error), |&error| error.source()).any(|cause| {
        let kind = cause.downcast_ref().map(HttpError::kind);
        cause.is::<Silence>()
            || matches!(kind, Some(HttpErrorKind::Timeout | HttpErrorKind::Interrupted))
    })
}

/// Marks a write that depends on a condition, as an extension of its request. Only `Bucket::put_if` repeats such a write
/// after silence, because it must check the condition again, and recognize its own earlier attempt.
#[derive(Clone, Debug, Default)]
pub(super) struct ConditionalWrite {
    may_be_stored: Arc<AtomicBool>,
}

impl ConditionalWrite {
    /// Records an attempt whose outcome is unknown.
    pub(super) fn note_doubt(&self) {
        self.may_be_stored.store(true, Relaxed);
    }

    /// Whether an attempt may have succeeded, although it was not confirmed.
    pub(super) fn may_be_stored(&self) -> bool {
        self.may_be_stored.load(Relaxed)
    }
}

/// Observes when the body of a request has left this process.
///
/// The clients do not report that, but they drop each chunk once they have written it.
pub(super) struct Departure {
    bytes: usize,
    /// Closes when the last chunk is dropped.
    chunks_alive: mpsc::Receiver<()>,
}

struct ObservedChunk {
    data: Bytes,
    _alive: mpsc::Sender<()>,
}

impl AsRef<[u8]> for ObservedChunk {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl Departure {
    /// Also returns the chunks that must be sent instead of the given ones. They share their memory.
    pub(super) fn observe(chunks: impl IntoIterator<Item = Bytes>) -> (Self, Vec<Bytes>) {
        let (alive, chunks_alive) = mpsc::channel(1);
        let observe = |data| Bytes::from_owner(ObservedChunk { data, _alive: alive.clone() });
        let chunks: Vec<_> = chunks.into_iter().map(observe).collect();
        (Self { bytes: chunks.iter().map(Bytes::len).sum(), chunks_alive }, chunks)
    }

    /// Awaits `exchange`, which sends the chunks. The store may take `timeout` once they have arrived.
    pub(super) async fn await_response<T>(
        mut self,
        timeout: Duration,
        exchange: impl Future<Output = T>,
    ) -> Result<T, Silence> {
        let began = Instant::now();
        let mut deadline = began + sending_time(self.bytes) + timeout;
        let mut exchange = pin!(exchange);
        tokio::select! {
            biased;
            outcome = &mut exchange => return Ok(outcome),
            _ = timeout_at(deadline, self.chunks_alive.recv()) => {}
        }

        // The end of the body is still in the buffers of the kernel and of proxies. On a slow link, they may hold
        // more than we assume, but hardly more than what has left them so far.
        let draining_time = sending_time(BUFFERED_BYTES).max(began.elapsed());
        deadline = deadline.min(Instant::now() + draining_time + timeout);
        timeout_at(deadline, exchange).await.map_err(|_| Silence::Response(deadline - began))
    }
}
