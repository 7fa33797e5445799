//! The network between nodes. It carries requests and responses as opaque bytes.
//!
//! All communication between nodes is a *call*: one request and one response. Raft, forwarded requests, joins and
//! snapshots all use the [`Network`] trait. [`TcpNetwork`] implements it with frames over TCP or TLS; the simulations
//! in `rq-node` have implementations with delay, loss and partitions. This crate never interprets the bytes.
//!
//! # Lanes
//! Each call uses one of four [`Lane`]s. Lanes share neither a queue nor a connection, so a heartbeat or vote is never
//! queued after log entries, and nothing is queued after a snapshot.
//!
//! # Order
//! On [`Lane::Append`], calls from one sender to one address start in the order in which they were made, as long as the
//! connection lasts: the future of each handler is polled once, in order. Other lanes guarantee no order.
//!
//! # What a failed call means
//! After [`CallError::NotSent`], no byte of the request can have reached the peer. After [`CallError::NoResponse`], the
//! peer may have executed it. This crate never sends a call twice.

pub mod handoff;
mod tcp;

use std::{collections::BTreeMap, fmt::Debug, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::future::BoxFuture;
pub use rq_resolver::guess;
use rq_text::peer::PeerFailure;
use thiserror::Error;

#[cfg(feature = "testing")]
pub use self::tcp::fuzzing;
pub use self::tcp::{BindError, TcpNetwork, TcpOptions, TcpTls};

/// Counter values by map name and counter name, as `/debug/vars` shows them.
pub type CounterMaps = BTreeMap<&'static str, BTreeMap<&'static str, i64>>;

/// Sends calls to other nodes, and receives theirs.
pub trait Network: Send + Sync + Debug {
    /// Makes a call. Dropping the future discards the response, and cancels the call if it is [`Call::revocable`].
    ///
    /// # Errors
    /// See [`CallError`].
    fn call(&self, call: Call) -> BoxFuture<'static, Result<Bytes, CallError>>;

    /// Makes a call on a connection of its own, which shows whether new connections work. The
    /// timeout does not include connecting, which has its own. The default makes an ordinary call.
    ///
    /// # Errors
    /// [`CallError::NoResponse`] if the peer's host accepts the connection, but the handshake or the
    /// request times out.
    fn call_on_new_connection(&self, call: Call) -> BoxFuture<'static, Result<Bytes, CallError>> {
        self.call(call)
    }

    /// A count that changes whenever bytes arrive from `to` on this node's connections of a lane.
    /// A peer also sends bytes while it receives a large request, so the count changes on a slow
    /// link too. The default never changes.
    fn bytes_received(&self, _to: &str, _lane: Lane) -> u64 {
        0
    }

    /// Checks that the host name in a `host:port` address resolves. The default accepts every address.
    ///
    /// # Errors
    /// The reason why resolution failed.
    fn resolve(&self, address: &str) -> BoxFuture<'static, Result<(), String>> {
        let _known = address;
        Box::pin(std::future::ready(Ok(())))
    }

    /// Sets the handler for incoming calls; with `None`, they are rejected.
    fn listen(&self, handler: Option<Arc<dyn Handler>>);
}

/// Handles the calls of other nodes.
pub trait Handler: Send + Sync + 'static {
    /// Handles one call. The request is untrusted: at most, its sender has proved that it knows the cluster secret or
    /// has a valid certificate.
    fn handle(&self, lane: Lane, request: Bytes) -> BoxFuture<'static, Bytes>;

    /// How to recognize the node that advertises `address`; `None` if that node is not known. Such a node is reached
    /// only through DNS, never at a remembered address.
    fn identity_probe(&self, _address: &str) -> Option<IdentityProbe> {
        None
    }

    /// Decides whether a peer that has the previous version of the protocol may be called.
    ///
    /// # Errors
    /// It may not, and the calls to that peer fail with this error.
    fn check_previous_release(&self) -> Result<(), PeerFailure> {
        Ok(())
    }
}

/// A call on [`Lane::Control`] that identifies its recipient, and has no effect.
pub struct IdentityProbe {
    /// The encoded request.
    pub request: Bytes,
    /// Judges the response.
    pub identify: Box<dyn FnOnce(Bytes) -> guess::Occupant + Send>,
}

/// An outgoing request.
#[derive(Clone, Debug)]
pub struct Call {
    /// The peer's internode address, `host:port`. A host name is resolved for each new connection.
    pub to: String,
    /// The lane that carries the call.
    pub lane: Lane,
    /// The encoded request, of at most [`Lane::request_bytes_max`] bytes.
    pub request: Bytes,
    /// The total time allowed for connecting, sending, and receiving the response.
    pub timeout: Duration,
    /// Whether the peer may cancel the work when the caller stops waiting. Must be false for work that must not be
    /// interrupted.
    pub revocable: bool,
}

/// A class of traffic. Calls can delay only other calls on the same lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Lane {
    /// Heartbeats, votes and read indexes: small and latency-sensitive.
    Control,
    /// Log entries, in order.
    Append,
    /// Forwarded requests, joins and other RPCs.
    Service,
    /// The lane for snapshot transfers.
    Bulk,
}

/// Why a call failed. The text starts with the peer's address.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum CallError {
    /// The peer has not executed the request, and will not.
    #[error("{0}")]
    NotSent(PeerFailure),
    /// The request was sent, at least in part, but no response arrived.
    #[error("{0}")]
    NoResponse(String),
}

impl Lane {
    /// Runs a connection of this lane. Appends are steps of every write, and never block.
    async fn run(self, connection: BoxFuture<'static, ()>) {
        if self == Self::Append { handoff::task(connection).await } else { connection.await }
    }

    /// All lanes.
    pub const ALL: [Self; 4] = [Self::Control, Self::Append, Self::Service, Self::Bulk];

    /// The maximum size of a request or response on this lane. Larger ones are rejected before memory is allocated.
    pub fn request_bytes_max(self) -> usize {
        match self {
            Self::Control => 1024 * 1024,
            // One entry may be as large as a request may be, and entries are never split.
            Self::Append | Self::Service => 1024 * 1024 * 1024,
            Self::Bulk => 16 * 1024 * 1024,
        }
    }
}

/// The network of a standalone node: every outgoing call fails, and none comes in.
#[derive(Clone, Copy, Debug)]
pub struct NoNetwork;

impl Network for NoNetwork {
    fn call(&self, call: Call) -> BoxFuture<'static, Result<Bytes, CallError>> {
        let refusal = CallError::NotSent(format!("{}: this node has no network", call.to).into());
        Box::pin(std::future::ready(Err(refusal)))
    }

    fn listen(&self, _handler: Option<Arc<dyn Handler>>) {}
}
