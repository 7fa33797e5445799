//! The format of the entries of mounts.

use bytes::Bytes;
use rq_sqlite::{MountState, PageCommit};

use super::Work;

/// The work of an entry that comes from a mount, or concerns mounts.
#[derive(Clone, PartialEq, prost::Oneof)]
pub(super) enum MountMessage {
    #[prost(message, tag = "60")]
    Pages(PagesMessage),
    #[prost(message, tag = "61")]
    State(MountStateMessage),
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct PagesMessage {
    #[prost(fixed64, tag = "1")]
    id: u64,
    #[prost(uint64, tag = "2")]
    base: u64,
    #[prost(uint32, tag = "3")]
    page_count: u32,
    #[prost(bytes = "bytes", tag = "4")]
    records: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct MountStateMessage {
    #[prost(uint64, tag = "1")]
    version: u64,
    #[prost(bytes = "vec", tag = "2")]
    bytes: Vec<u8>,
}

impl From<PageCommit> for MountMessage {
    fn from(PageCommit { id, base, page_count, records }: PageCommit) -> Self {
        Self::Pages(PagesMessage { id, base, page_count, records })
    }
}

impl From<MountState> for MountMessage {
    fn from(MountState { version, bytes }: MountState) -> Self {
        Self::State(MountStateMessage { version, bytes })
    }
}

impl From<MountMessage> for Work {
    fn from(message: MountMessage) -> Self {
        match message {
            MountMessage::Pages(PagesMessage { id, base, page_count, records }) => {
                Self::Pages(PageCommit { id, base, page_count, records })
            }
            MountMessage::State(MountStateMessage { version, bytes }) => {
                Self::Mounts(MountState { version, bytes })
            }
        }
    }
}
