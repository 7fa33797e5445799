//! Identifies one attempt to commit a write, so that the node which received the write can recognize it in the log.

/// The identity of an attempt. It is stored in the log entry, but has no effect on the database, so versions that do
/// not know it apply the entry alike. The default value marks a request without a tag.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct Tag {
    /// The random number of the process that made the attempt.
    #[prost(fixed64, tag = "1")]
    pub(crate) origin: u64,
    /// The number of the attempt within the originating process, from 1.
    #[prost(uint64, tag = "2")]
    pub(crate) sequence: u64,
    /// The only term in which the attempt may be appended to the log.
    #[prost(uint64, tag = "3")]
    pub(crate) term: u64,
}
