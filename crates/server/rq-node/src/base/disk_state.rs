//! The state of this node's disk.

/// The state of a node's disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DiskState {
    /// The disk is healthy.
    #[default]
    Healthy,
    /// Free space is below the floor; clients' writes are refused.
    Short,
    /// The disk currently accepts no writes, so no entry is stored or applied.
    Stuck,
}
