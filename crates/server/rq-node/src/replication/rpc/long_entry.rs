//! The messages with which reads pass a long entry, and with which a user cancels one.

/// Names an entry, and the node that is asked about it.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct EntryQuery {
    /// The Raft ID of the intended recipient. Another node may have taken over its address.
    #[prost(fixed64, tag = "1")]
    pub(crate) to: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) index: u64,
}

/// How far a node has come with an entry.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct EntryReport {
    /// The highest entry that the node may have applied, shown or acknowledged, if that is known.
    #[prost(uint64, optional, tag = "1")]
    pub(crate) reach: Option<u64>,
    #[prost(uint64, tag = "2")]
    pub(crate) applied_index: u64,
    /// Whether the node has promised not to be the first to apply the entry.
    #[prost(bool, tag = "3")]
    pub(crate) has_promised: bool,
    /// Whether the node is running the entry, and knows of no decision about it.
    #[prost(bool, tag = "4")]
    pub(crate) is_interruptible: bool,
    #[prost(bool, tag = "5")]
    pub(crate) is_skipped: bool,
    /// From the leader: the Raft IDs of the members that cannot have the entry.
    #[prost(fixed64, repeated, tag = "6")]
    pub(crate) members_without: Vec<u64>,
    // Tag 7 is retired.
}

impl EntryReport {
    /// Whether the node has certainly never applied the entry at `index`.
    pub(crate) fn is_before(&self, index: u64) -> bool {
        self.reach.is_some_and(|reach| reach < index)
    }
}
