//! The first byte of a request between nodes, which selects its protocol.
//!
//! Requests on [`Lane::Bulk`](rq_transport::Lane::Bulk) have no such byte, because that lane carries only snapshots.

use bytes::Bytes;

/// A Raft request (`raft::wire`).
pub(crate) const RAFT: u8 = b'R';
/// An RPC (`rpc::message`).
pub(crate) const SERVICE: u8 = b'S';
/// The probe of a link, followed by padding (`raft::links`).
pub(crate) const PROBE: u8 = b'P';

/// Encodes a message, prefixed with its protocol byte.
pub(crate) fn tagged(kind: u8, message: &impl prost::Message) -> Bytes {
    let mut bytes = Vec::with_capacity(message.encoded_len() + 1);
    bytes.push(kind);
    message.encode_raw(&mut bytes);
    bytes.into()
}
