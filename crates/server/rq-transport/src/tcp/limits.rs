//! The limits of the internode port: sizes, connections, calls and timeouts.
//!
//! Both sides know these limits, and a well-behaved client stays within them. So the server stops reading only from a
//! peer that violates the protocol.

use std::time::Duration;

use crate::Lane;

/// How long a client may take for the whole handshake before its connection is closed.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of concurrent handshakes. Beyond it, the oldest is closed.
pub(crate) const HANDSHAKES_MAX: usize = 256;
/// How long a graceful close may take.
pub(crate) const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// How many bytes are read and discarded from a rejected client, so that it receives the rejection.
pub(crate) const DRAIN_BYTES_MAX: u64 = 64 * 1024;
/// How long accepting pauses when the process is out of file descriptors or memory.
pub(crate) const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// How often the watchdog checks a connection.
pub(crate) const WATCHDOG_INTERVAL: Duration = Duration::from_millis(250);
/// The client sends a ping after this long without incoming data.
pub(crate) const PING_AFTER: Duration = Duration::from_secs(1);
/// It also sends one after this long without outgoing data, or the server would close a connection
/// on which only responses travel.
pub(crate) const KEEP_ALIVE_AFTER: Duration = Duration::from_secs(10);
/// The client closes the connection after this long without incoming data, unless a write is still making progress.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The server closes the connection after this long without incoming data, including pings.
pub(crate) const SERVER_READ_TIMEOUT: Duration = Duration::from_secs(30);
/// After a response of this size, a connection waits for the caller to take it.
pub(crate) const LARGE_RESPONSE_BYTES: usize = 1 << 20;
/// The limit on that wait. It is below [`READ_TIMEOUT`], because pongs are not read meanwhile.
pub(crate) const RECEIPT_TIMEOUT: Duration = Duration::from_secs(2);
/// Either side closes the connection if a write makes no progress for this long.
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(20);
/// The connection breaks if sent data is unacknowledged for this long.
pub(crate) const TCP_USER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a frame may take to arrive, plus one second per [`FRAME_BYTES_PER_SECOND_MIN`] bytes.
pub(crate) const FRAME_TIMEOUT: Duration = Duration::from_secs(60);
/// A frame that arrives more slowly than this counts as an attempt to tie up the connection.
pub(crate) const FRAME_BYTES_PER_SECOND_MIN: u32 = 64 * 1024;
/// The client closes a connection that has had no call for this long.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

/// The connect timeout for all lanes except bulk. It is short because a new attempt reaches a restarted peer sooner
/// than TCP's retransmission backoff does, and because a request that was not sent can still go to the next leader.
pub(crate) const URGENT_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The connect timeout is extended to this many round trips, if that is longer: TCP, TLS, the handshake and a margin.
pub(crate) const CONNECT_ROUND_TRIPS: u32 = 6;
/// The delay before the next address of a host is tried in parallel.
pub(crate) const ADDRESS_HEAD_START: Duration = Duration::from_millis(250);
/// The maximum number of addresses tried per host name.
pub(crate) const ADDRESSES_MAX: usize = 16;
/// The delay after a failed connection attempt. It doubles with each further failure.
pub(crate) const BACKOFF_MIN: Duration = Duration::from_millis(20);
/// The maximum delay between connection attempts.
pub(crate) const BACKOFF_MAX: Duration = Duration::from_millis(320);

/// The maximum number of queued calls per peer and lane. Further calls fail immediately as not sent.
pub(crate) const WAITING_CALLS_MAX: usize = 4096;
/// The maximum size of the queued requests per peer and lane; a single request may be larger. Further calls fail
/// immediately as not sent.
pub(crate) const WAITING_BYTES_MAX: usize = 1024 * 1024 * 1024;
/// The maximum size of the requests in flight on one connection; a single request may be larger. Beyond it, further
/// calls are queued and the server stops reading.
pub(crate) const IN_FLIGHT_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Frames are combined into writes of about this size.
pub(crate) const BATCH_BYTES: usize = 256 * 1024;
/// A payload of up to this size is copied next to its header instead of being written as a separate chunk.
pub(crate) const COPIED_BYTES_MAX: usize = 16 * 1024;
/// The minimum buffer space for one read.
pub(crate) const READ_BYTES: usize = 16 * 1024;
/// The maximum size that is preallocated for a frame, if the connection has already delivered a frame that large.
/// Beyond it, the buffer grows as data arrives.
pub(crate) const TRUSTED_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The maximum length of the reason in a refusal. Longer ones are truncated.
pub(crate) const REASON_BYTES_MAX: usize = 1024;
/// Above this number of links, unused ones are dropped.
pub(crate) const CACHED_LINKS_MAX: usize = 1024;

/// The maximum number of incoming connections on a lane, from all peers. Further ones are rejected and counted.
pub(crate) const fn accepted_max(lane: Lane) -> usize {
    match lane {
        Lane::Control | Lane::Append | Lane::Bulk => 256,
        Lane::Service => 512,
    }
}

/// The maximum number of connections to one peer on a lane. Heartbeats need only one, and log entries must stay in
/// order.
pub(crate) const fn connections_max(lane: Lane) -> usize {
    match lane {
        Lane::Control | Lane::Append => 1,
        Lane::Service => 4,
        Lane::Bulk => 2,
    }
}

/// The maximum number of calls in flight on one connection. Beyond it, further calls are queued and the server stops
/// reading.
pub(crate) const fn in_flight_max(lane: Lane) -> usize {
    match lane {
        Lane::Control | Lane::Append | Lane::Service => 256,
        Lane::Bulk => 16,
    }
}
