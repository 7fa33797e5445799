//! Counts the memory that the streams of HTTP/2 hold.
//!
//! The limit on connections bounds the small responses of HTTP/1, because each connection has only
//! one. A connection of HTTP/2 can have hundreds. So every stream but one counts against the budget
//! for results, from its request until the client has read its response.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use bytes::Bytes;
use http::request::Parts;
use rq_api::results::Share;

use crate::{
    limits::TINY_INPUT_BYTES,
    server::{
        delivery::{Budget, Delivery, FRAME_BYTES},
        exchange::ConnectionContext,
    },
};

/// What the HTTP library holds for a stream, besides its headers and its response.
const STREAM_BYTES: usize = 2 << 10;

/// The right of one stream to hold a small response.
pub(crate) enum StreamMemory {
    /// The stream is the one of its connection that is not counted, until this flag is cleared.
    Uncounted(Arc<AtomicBool>),
    Counted(Share),
}

/// A small response, which keeps its right until the HTTP library has written it.
struct HeldResponse {
    body: Bytes,
    _memory: StreamMemory,
}

/// Counts large headers while their request is in progress. Returns `None` if they do not fit.
pub(crate) fn hold_headers(link: &ConnectionContext, head: &Parts) -> Option<Share> {
    let target = head.uri.path_and_query().map_or(0, |target| target.as_str().len());
    let fields = head.headers.iter().map(|(name, value)| name.as_str().len() + value.len());
    let bytes = target + fields.sum::<usize>();

    let mut share = Share::new(Arc::clone(&link.service.input_memory));
    (bytes <= TINY_INPUT_BYTES || share.hold_exactly(bytes)).then_some(share)
}

impl StreamMemory {
    /// Reserves the largest response that has no share of its own, because a request that has
    /// taken effect can no longer be refused. Returns `None` if that does not fit.
    pub(crate) fn reserve(link: &ConnectionContext) -> Option<Self> {
        if !link.has_uncounted_stream.swap(true, Ordering::Relaxed) {
            return Some(Self::Uncounted(Arc::clone(&link.has_uncounted_stream)));
        }
        let mut share = Share::new(Arc::clone(&link.service.response_memory));
        share.hold_exactly(STREAM_BYTES + FRAME_BYTES).then_some(Self::Counted(share))
    }

    /// Passes the right on to the body of the response. A large body has a share of its own.
    pub(crate) fn attach_to(mut self, body: Bytes, link: &ConnectionContext) -> Bytes {
        if body.is_empty() || body.len() > FRAME_BYTES {
            return body;
        }
        let Self::Counted(share) = &mut self else {
            return Bytes::from_owner(HeldResponse { body, _memory: self });
        };
        share.set(STREAM_BYTES + body.len());

        let delivery = Delivery::new(Budget::Results);
        link.service.result_deliveries.add(&delivery, &link.activity);
        let mut frames = delivery.frames(Bytes::from_owner(HeldResponse { body, _memory: self }));
        frames.pop().expect("a small body is one frame")
    }
}

impl Drop for StreamMemory {
    fn drop(&mut self) {
        if let Self::Uncounted(is_taken) = self {
            is_taken.store(false, Ordering::Relaxed);
        }
    }
}

impl AsRef<[u8]> for HeldResponse {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}
