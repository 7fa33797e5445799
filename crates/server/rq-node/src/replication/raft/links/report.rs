//! What a member reports about its links, as part of its metadata.

use rq_health::links::{BrokenLink, Cause, Traffic};

/// The part of a member's metadata that concerns links.
pub(crate) struct Report {
    pub(crate) raft_id: u64,
    pub(crate) leads: bool,
    pub(crate) broken_links: Vec<BrokenLinkMessage>,
    pub(crate) cannot_lead: bool,
    pub(crate) log_hangs: bool,
}

/// A broken link from the node that sends the metadata.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct BrokenLinkMessage {
    /// The Raft ID of the member that is called.
    #[prost(fixed64, tag = "1")]
    pub(crate) to: u64,
    /// Whether the link carries forwarded requests instead of log entries.
    #[prost(bool, tag = "2")]
    carries_requests: bool,
    /// The [`Cause`], as a number.
    #[prost(uint32, tag = "3")]
    cause: u32,
}

impl BrokenLinkMessage {
    pub(crate) fn new(to: u64, traffic: Traffic, cause: Cause) -> Self {
        Self { to, carries_requests: traffic == Traffic::Requests, cause: cause as u32 }
    }

    pub(crate) fn traffic(&self) -> Traffic {
        if self.carries_requests { Traffic::Requests } else { Traffic::Entries }
    }

    pub(crate) fn cause(&self) -> Cause {
        Cause::from_number(self.cause)
    }

    /// Decodes the link, given the node ID of the member that is called.
    pub(crate) fn named(&self, to: String) -> BrokenLink {
        BrokenLink { to, traffic: self.traffic(), cause: self.cause(), error: None }
    }
}
