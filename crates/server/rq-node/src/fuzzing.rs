//! A door for generated input: everything that decodes what came in at the internode port, and good messages to
//! begin with. For tests outside of this crate; nothing here is part of what a node does.

pub use rq_transport::fuzzing::Decoder;

use crate::{
    replication::{raft, rpc, snapshot},
    serving::hosting,
};

/// Returns all decoders.
pub fn decoders() -> Vec<Decoder> {
    [
        rq_transport::fuzzing::DECODERS.as_slice(),
        hosting::decoders().as_slice(),
        &raft::fuzzing::DECODERS,
        &rpc::fuzzing::DECODERS,
        &snapshot::fuzzing::DECODERS,
    ]
    .concat()
}
