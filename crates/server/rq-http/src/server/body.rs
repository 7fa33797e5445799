//! Reads a request's body: whole, with a size limit, and without copying if it arrived in one chunk.

use std::{
    future::poll_fn,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::Poll,
    time::Duration,
};

use bytes::Bytes;
use http_body_util::{Either, Full};
use hyper::body::{Body as _, Frame, Incoming};
use rq_api::results::Share;
use tokio::time::timeout;

use crate::{
    limits::{LINGER_TIME, SMALL_BODY_BYTES, TINY_INPUT_BYTES},
    server::{activity::Activity, service::Service},
};

/// The body of a request being received. Tracks its end itself, because the HTTP library does not report it for a
/// chunked body that has been read.
#[derive(Debug)]
pub(crate) struct RequestBody {
    /// The body on a connection, or the one that another member has relayed.
    incoming: Either<Incoming, Full<Bytes>>,
    is_read: bool,
}

impl RequestBody {
    /// Wraps a body that has not been read yet.
    pub(crate) fn new(incoming: Incoming) -> Self {
        Self { incoming: Either::Left(incoming), is_read: false }
    }

    /// Wraps the body of a request that another member has relayed.
    pub(crate) fn relayed(body: Bytes) -> Self {
        Self { incoming: Either::Right(Full::new(body)), is_read: false }
    }

    /// Whether the body has been read to its end.
    pub(crate) fn is_complete(&self) -> bool {
        self.is_read || self.incoming.is_end_stream()
    }

    /// Receives the rest of a small HTTP/2 body whose request was refused. Dropping it resets the stream, and curl then
    /// reports a protocol error instead of the response.
    pub(crate) async fn discard(mut self) {
        let receive = async {
            let mut bytes = 0;
            while bytes <= SMALL_BODY_BYTES
                && let Some(Ok(frame)) =
                    poll_fn(|context| Pin::new(&mut self.incoming).poll_frame(context)).await
            {
                bytes += frame.data_ref().map_or(0, |data| data.len() as u64);
            }
        };
        // If the body does not arrive in time, the stream is reset.
        drop(timeout(LINGER_TIME, receive).await);
    }
}

/// A body, and its share of the limit for all bodies together.
pub(crate) struct Body<'a> {
    /// The content of the request body.
    pub(crate) bytes: Bytes,
    /// The body's memory reservation. Keep it as long as the bytes or anything decoded from them; small bodies have
    /// none.
    pub(crate) share: Option<BodyReservation<'a>>,
}

/// Why a body could not be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BodyError {
    /// The body is longer than allowed.
    TooLarge {
        /// The limit, in bytes.
        limit: u64,
    },
    /// All bodies together are larger than allowed.
    Overloaded,
    /// The next chunk did not arrive in time.
    Slow,
    /// The connection failed, or the body's framing is invalid.
    Broken,
}

/// Reads the whole body.
pub(crate) async fn read<'a>(
    inbound: &mut RequestBody,
    activity: Option<&Activity>,
    service: &'a Service,
    endpoint_limit: u64,
) -> Result<Body<'a>, BodyError> {
    let limits = service.limits();
    let limit = if limits.body_bytes_max == 0 { u64::MAX } else { limits.body_bytes_max };
    let limit = limit.min(endpoint_limit);
    if inbound.incoming.size_hint().lower() > limit {
        return Err(BodyError::TooLarge { limit });
    }
    let mut share = None;
    let _stream = if activity.is_none() { Some(StreamSlot::new(service)?) } else { None };
    let pause_max = limits.body_pause_max;
    let Some(first) = next(inbound, activity, pause_max).await? else {
        return Ok(Body { bytes: Bytes::new(), share: None });
    };
    if inbound.is_complete() {
        take_share(&mut share, service, first.len() as u64)?;
        return within(first.len() as u64, limit).map(|()| Body { bytes: first, share });
    }

    // Memory is taken only as the bytes arrive, since a client may announce much and send nothing.
    let announced =
        inbound.incoming.size_hint().exact().and_then(|rest| usize::try_from(rest).ok());
    let announced = announced.map_or(usize::MAX, |rest| rest.saturating_add(first.len()));
    let mut small_share = Share::new(Arc::clone(&service.input_memory));
    let mut bytes = Vec::new();
    let mut chunk = Some(first);
    while let Some(data) = chunk {
        let length = bytes.len() + data.len();
        within(length as u64, limit)?;
        take_share(&mut share, service, length as u64)?;
        if share.is_some() {
            small_share.set(0);
        } else if length > TINY_INPUT_BYTES && !small_share.hold_exactly(length) {
            return Err(BodyError::Overloaded);
        }

        if length > bytes.capacity() {
            bytes.reserve_exact((2 * length).min(announced).max(length) - bytes.len());
        }
        bytes.extend_from_slice(&data);

        // The chunk would keep a buffer of the connection while the next one is awaited.
        drop(data);
        chunk = next(inbound, activity, pause_max).await?;
    }
    Ok(Body { bytes: bytes.into(), share })
}

/// The next chunk of a body that is not held in memory; `None` at its end.
pub(crate) async fn next_chunk(
    inbound: &mut RequestBody,
    activity: Option<&Activity>,
    service: &Service,
) -> Result<Option<Bytes>, BodyError> {
    if inbound.is_complete() {
        return Ok(None);
    }
    next(inbound, activity, service.limits().body_pause_max).await
}

fn within(length: u64, limit: u64) -> Result<(), BodyError> {
    if length > limit { Err(BodyError::TooLarge { limit }) } else { Ok(()) }
}

/// The next chunk of data; skips trailers.
async fn next(
    inbound: &mut RequestBody,
    activity: Option<&Activity>,
    pause_max: Duration,
) -> Result<Option<Bytes>, BodyError> {
    loop {
        let frame = poll_fn(|context| match Pin::new(&mut inbound.incoming).poll_frame(context) {
            // HTTP cannot see that the client has closed its sending half, see `stream`.
            Poll::Pending if activity.is_some_and(Activity::has_end_of_input) => {
                Poll::Ready(Err(BodyError::Broken))
            }
            Poll::Pending => Poll::Pending,
            Poll::Ready(frame) => Poll::Ready(frame.transpose().map_err(|_| BodyError::Broken)),
        });
        // Arms no timer if data is already there.
        let frame = match pause_max {
            Duration::ZERO => frame.await,
            limit => timeout(limit, frame).await.unwrap_or(Err(BodyError::Slow)),
        };
        match frame?.map(Frame::into_data) {
            Some(Ok(data)) => return Ok(Some(data)),
            Some(Err(_trailers)) => {}
            None => {
                inbound.is_read = true;
                return Ok(None);
            }
        }
    }
}

/// Counts an HTTP/2 stream whose body is awaited. A connection has many streams, so the connection limit alone does not
/// bound their number.
struct StreamSlot<'a>(&'a AtomicUsize);

impl<'a> StreamSlot<'a> {
    fn new(service: &'a Service) -> Result<Self, BodyError> {
        let limit = service.limits().connections_max;
        let before = service.streams_unread.fetch_add(1, Ordering::Relaxed);
        let stream = Self(&service.streams_unread);
        if limit == 0 || before < limit { Ok(stream) } else { Err(BodyError::Overloaded) }
    }
}

impl Drop for StreamSlot<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A part of [`crate::Limits::bodies_bytes_max`], returned when dropped.
pub(crate) struct BodyReservation<'a> {
    service: &'a Service,
    bytes: u64,
}

/// Sets the share to `bytes`, unless the body is small or the limit is reached.
pub(super) fn take_share<'a>(
    share: &mut Option<BodyReservation<'a>>,
    service: &'a Service,
    bytes: u64,
) -> Result<(), BodyError> {
    if bytes <= SMALL_BODY_BYTES {
        return Ok(());
    }
    let share = share.get_or_insert(BodyReservation { service, bytes: 0 });
    let more = bytes.saturating_sub(share.bytes);
    if !service.hold_body_bytes(share.bytes, more) {
        share.bytes = 0;
        return Err(BodyError::Overloaded);
    }
    share.bytes += more;
    Ok(())
}

impl Drop for BodyReservation<'_> {
    fn drop(&mut self) {
        self.service.release_body_bytes(self.bytes);
    }
}
