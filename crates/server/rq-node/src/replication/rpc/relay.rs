//! The messages that carry an HTTP request to another member, and its response back in chunks.
//!
//! Headers are opaque bytes here, so that decoding a message takes no more memory than the message itself.

use std::fmt;

use bytes::Bytes;

/// One step of a relayed request, for one member.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct RelayCall {
    /// The node ID of the intended recipient. Another node may have taken over its address.
    #[prost(string, tag = "1")]
    pub(crate) node: String,
    #[prost(oneof = "RelayStep", tags = "2, 3, 4")]
    pub(crate) step: Option<RelayStep>,
}

/// What the relaying node wants from the member.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum RelayStep {
    /// Runs a request, and returns the first chunk of its response.
    #[prost(message, tag = "2")]
    Start(RelayedRequest),
    /// Returns the chunk that has this token.
    #[prost(fixed64, tag = "3")]
    Continue(u64),
    /// Discards the rest of the response that has this token.
    #[prost(fixed64, tag = "4")]
    Cancel(u64),
}

/// A client's HTTP request.
#[derive(Clone, PartialEq, prost::Message)]
#[prost(skip_debug)]
pub struct RelayedRequest {
    /// The HTTP method.
    #[prost(string, tag = "1")]
    pub method: String,
    /// The path on the member.
    #[prost(string, tag = "2")]
    pub path: String,
    /// The query string.
    #[prost(string, tag = "3")]
    pub query: String,
    /// The encoded headers, including the client's credentials.
    #[prost(bytes = "bytes", tag = "4")]
    pub headers: Bytes,
    /// The whole body.
    #[prost(bytes = "bytes", tag = "5")]
    pub body: Bytes,
    /// Whether the client uses HTTP/1.0, and so needs the length of the response in advance.
    #[prost(bool, tag = "6")]
    pub is_http_1_0: bool,
}

/// A part of a member's HTTP response.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RelayedChunk {
    /// The status code, in the first chunk.
    #[prost(uint32, tag = "1")]
    pub status: u32,
    /// The encoded headers, in the first chunk.
    #[prost(bytes = "bytes", tag = "2")]
    pub headers: Bytes,
    /// The length of the whole body if it is known, in the first chunk.
    #[prost(uint64, optional, tag = "3")]
    pub length: Option<u64>,
    /// The next bytes of the body.
    #[prost(bytes = "bytes", tag = "4")]
    pub data: Bytes,
    /// The encoded trailers, in the last chunk.
    #[prost(bytes = "bytes", tag = "5")]
    pub trailers: Bytes,
    /// The token of the next chunk; `None` in the last chunk.
    #[prost(fixed64, optional, tag = "6")]
    pub next: Option<u64>,
}

impl RelayCall {
    /// Whether a lost response leaves the outcome unknown.
    pub(super) fn has_effect(&self) -> bool {
        matches!(&self.step, Some(RelayStep::Start(request)) if request.method != "GET")
    }
}

/// Leaves out the headers, which contain a password.
impl fmt::Debug for RelayedRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.method, self.path)
    }
}
