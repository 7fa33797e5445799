//! The state of a node's disk, as nodes report it to each other.

/// The state of a node's disk, from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DiskState {
    /// The disk is healthy.
    #[default]
    Healthy,
    /// Free space is below the floor; clients' writes are refused.
    Short,
    /// The disk currently accepts no writes, so no entry is stored or applied.
    Stuck,
}

impl DiskState {
    /// The state as a number, for other nodes.
    pub(crate) fn number(self) -> u32 {
        match self {
            Self::Healthy => 0,
            Self::Short => 1,
            Self::Stuck => 2,
        }
    }

    /// Decodes a state. An unknown number from a newer program counts as the worst state.
    pub(crate) fn from_number(number: u32) -> Self {
        match number {
            0 => Self::Healthy,
            1 => Self::Short,
            _ => Self::Stuck,
        }
    }
}
