//! The state of a node's disk, as nodes report it to each other.

/// The state of a node's disk, from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DiskState {
    /// Everything.
    #[default]
    Roomy,
    /// Free space is below the floor; clients' writes are refused.
    Short,
    /// Nothing is stored or applied at the moment.
    Stuck,
}

impl DiskState {
    /// The state as a number, for other nodes.
    pub(crate) fn number(self) -> u32 {
        match self {
            Self::Roomy => 0,
            Self::Short => 1,
            Self::Stuck => 2,
        }
    }

    /// The state of a number; what a newer program may say besides is no better than the worst known here.
    pub(crate) fn from_number(number: u32) -> Self {
        match number {
            0 => Self::Roomy,
            1 => Self::Short,
            _ => Self::Stuck,
        }
    }
}
