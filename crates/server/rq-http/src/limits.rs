//! The limits of the HTTP server, and how it responds when they are exceeded.
//!
//! Every limit of this crate is a field here; `rqd` sets them from its `-limit-*` and `-http-*` flags. A limit of zero
//! means no limit, except where its description says otherwise.

use std::time::Duration;

use rq_node::LONGEST_TEXT;

/// The limits of the HTTP server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum size of the request line and headers, at least 8 KiB. If exceeded: 431.
    pub head_bytes_max: usize,
    /// Maximum size of a request body. If exceeded: 413, and the connection is closed.
    pub body_bytes_max: u64,
    /// Maximum total size of the bodies of all requests in progress, excluding bodies of up to 64 KiB. A body counts
    /// from its first byte until the response. If exceeded: 503 with `Retry-After`.
    pub bodies_bytes_max: u64,
    /// Maximum number of statements in a request. If exceeded: 400.
    pub statements_max: usize,
    /// Maximum number of parameters in a request, over all statements. If exceeded: 400.
    pub parameters_max: usize,
    /// Maximum number of rows in a result. If exceeded: an error replaces that result.
    pub result_rows_max: u64,
    /// Maximum size of a response. If exceeded: an error replaces the result that does not fit.
    pub result_bytes_max: usize,
    /// Maximum total size of all responses being built or sent, excluding responses of up to 64 KiB. If exceeded: 503
    /// with `Retry-After`; a write that has already committed gets an error in place of its result.
    /// The change streams have a budget of the same size, for which they wait.
    pub results_bytes_max: usize,
    /// Maximum number of requests in progress, excluding those whose body is still arriving. If exceeded: 503 with
    /// `Retry-After`. `/status` and `/readyz` have a separate limit of the same size.
    pub requests_max: usize,
    /// Maximum number of open connections. A further connection gets 503 (no response over TLS) and is closed.
    /// The same limit applies separately to HTTP/2 streams whose body is still arriving; a further stream gets 503.
    pub connections_max: usize,
    /// Timeout for receiving the request line and headers, and for a TLS handshake. On expiry the connection is closed.
    pub head_time_max: Duration,
    /// Timeout for receiving the next chunk of a request body. On expiry: 408, and the connection is closed.
    pub body_pause_max: Duration,
    /// How long a request with statements waits for the store to open; zero does not wait. On expiry it fails with
    /// "store not open".
    pub opening_time_max: Duration,
    /// Timeout for an idle connection, which is then closed.
    pub idle_time_max: Duration,
    /// Timeout from the end of the headers to the response, and again for the client to read the response. On expiry:
    /// 408 if the body has not arrived, 503 if the request is still running; a client that does not read its response
    /// is disconnected.
    pub request_time_max: Duration,
    /// How long a client may read nothing of its response; not zero. After that time its connection is closed, if others
    /// need the memory of that response.
    pub stall_max: Duration,
    /// How long a change stream may be silent; not zero. On expiry a keep-alive message is sent, which lets both sides
    /// detect a lost connection.
    pub stream_pause_max: Duration,
}

impl Limits {
    /// How many large bodies may be decoded at once: one for each 256 MiB of the limit for all bodies.
    pub(crate) fn decoders_max(&self) -> usize {
        if self.bodies_bytes_max == 0 {
            return u16::MAX.into();
        }
        u16::try_from(self.bodies_bytes_max.div_ceil(256 << 20)).unwrap_or(u16::MAX).into()
    }

    /// The maximum total size of large headers, and of small bodies that are still arriving; 0 for no limit. These have a
    /// budget of their own, so that a large body does not keep them out.
    pub(crate) fn input_bytes_max(&self) -> usize {
        match usize::try_from(self.bodies_bytes_max / 2) {
            Ok(0) | Err(_) => 0,
            Ok(share) => share.max(INPUT_BYTES_MIN).max(4 * self.head_bytes_max),
        }
    }

    /// How many connections of HTTP/2 may stay open while they are idle: one for each 128 KiB of the limit for all
    /// bodies.
    pub(crate) fn idle_http2_max(&self) -> usize {
        if self.bodies_bytes_max == 0 {
            return u16::MAX.into();
        }
        u16::try_from(self.bodies_bytes_max.div_ceil(128 << 10)).unwrap_or(u16::MAX).into()
    }

    /// The maximum total size of the statements in the write queue.
    pub(crate) fn queue_bytes_max(&self) -> usize {
        match usize::try_from(self.bodies_bytes_max / 8) {
            Ok(0) | Err(_) => QUEUE_BYTES,
            Ok(share) => share.clamp(1 << 20, QUEUE_BYTES),
        }
    }

    /// The size of the largest SQL script that runs as one write. A larger one runs on a copy of the database.
    pub(crate) fn text_bytes_max(&self) -> u64 {
        let longest = LONGEST_TEXT as u64;
        if self.body_bytes_max == 0 { longest } else { longest.min(self.body_bytes_max) }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            head_bytes_max: 1 << 20,
            body_bytes_max: 1 << 30,
            bodies_bytes_max: 2 << 30,
            statements_max: 1_000_000,
            parameters_max: 4_000_000,
            result_rows_max: 10_000_000,
            result_bytes_max: 256 << 20,
            results_bytes_max: 1 << 30,
            requests_max: 4096,
            connections_max: 8192,
            head_time_max: Duration::from_secs(10),
            body_pause_max: Duration::from_secs(30),
            opening_time_max: Duration::from_secs(2),
            idle_time_max: Duration::from_secs(300),
            request_time_max: Duration::from_secs(600),
            stall_max: Duration::from_secs(10),
            stream_pause_max: Duration::from_secs(10),
        }
    }
}

/// Bodies up to this size in bytes count against [`Limits::input_bytes_max`] instead of [`Limits::bodies_bytes_max`].
pub(crate) const SMALL_BODY_BYTES: u64 = 64 << 10;

/// Headers and bodies up to this size in bytes are not counted at all, so they are never refused for memory. The
/// connection limit bounds their sum.
pub(crate) const TINY_INPUT_BYTES: usize = 8 << 10;

/// The minimum of [`Limits::input_bytes_max`].
const INPUT_BYTES_MIN: usize = 16 << 20;

/// The maximum size of a body that only names a node or an entry. Its JSON is decoded to a tree,
/// which can be dozens of times as large.
pub(crate) const CONTROL_BODY_BYTES: u64 = 1 << 20;

/// How many exports may each hold a read connection while they wait for their clients. Further
/// ones have the limits of ordinary queries.
pub(crate) const EXPORTS_MAX: usize = 16;

/// How long a client that has half-closed its connection can still get a response. After that its request is cancelled,
/// because the client has most likely disconnected. (The two cases cannot be distinguished without sending.)
pub(crate) const HALF_CLOSED_GRACE: Duration = Duration::from_secs(1);

/// How long, and for how many bytes, the rest of a refused request is read and discarded, so that the client sees the
/// response instead of a reset connection. After that the connection is closed.
pub(crate) const LINGER_TIME: Duration = Duration::from_secs(2);
/// See [`LINGER_TIME`].
pub(crate) const LINGER_BYTES: usize = 64 << 20;

/// Maximum number of concurrent streams on an HTTP/2 connection. The client must wait to open more, as the protocol
/// defines.
pub(crate) const HTTP2_STREAMS: u32 = 256;

/// How often an idle HTTP/2 connection is pinged. It is closed if a ping is not acknowledged within twice that time.
pub(crate) const HTTP2_PING_INTERVAL: Duration = Duration::from_secs(20);

/// The minimum of [`Limits::head_bytes_max`].
pub(crate) const HEAD_BYTES_MIN: usize = 8 << 10;

/// Maximum total size of the statements in the write queue. Further clients wait.
const QUEUE_BYTES: usize = 64 << 20;
