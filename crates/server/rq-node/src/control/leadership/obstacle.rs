//! The reasons why a member should not lead.

use crate::replication::rpc::message::Metadata;

/// Why a member should not lead, from the mildest reason to the most severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("its disk has little space for hosted directories")]
    LowOnHostingSpace,
    #[error("its free space is below -limit-free-space")]
    LowOnSpace,
    #[error("most voters run another version of SQLite")]
    OtherSqlite,
    /// The member responds to heartbeats, so it may still be better than a leader that cannot write.
    #[error("it has not reported its state")]
    NoReport,
    /// The other voters would not vote for the member.
    #[error("it lacks entries of the log")]
    MissingEntries,
    /// Other members cannot tell this from [`Self::Unwritable`].
    #[error("its database has diverged")]
    Diverged,
    #[error("it cannot write its log or apply entries")]
    Unwritable,
    #[error("its links to a majority of the voters are broken; see rqctl status")]
    CutOff,
    #[error("it has stopped")]
    Stopped,
    #[error("it is unreachable")]
    Unreachable,
}

impl Obstacle {
    /// The obstacle that a member reports about itself.
    pub(super) fn reported_by(report: &Metadata) -> Option<Self> {
        match report.fitness {
            Metadata::FIT => None,
            Metadata::LOW_ON_SPACE => Some(Self::LowOnSpace),
            _ if report.process.is_none() => Some(Self::Stopped),
            _ if report.lacks_majority => Some(Self::CutOff),
            _ => Some(Self::Unwritable),
        }
    }

    /// The value of [`Metadata::fitness`] for a node with this obstacle.
    pub(super) fn fitness(self) -> u32 {
        match self {
            // Other fields of the metadata show these two.
            Self::LowOnHostingSpace | Self::OtherSqlite => Metadata::FIT,
            Self::LowOnSpace => Metadata::LOW_ON_SPACE,
            Self::NoReport
            | Self::MissingEntries
            | Self::Diverged
            | Self::Unwritable
            | Self::CutOff
            | Self::Stopped
            | Self::Unreachable => Metadata::UNFIT,
        }
    }

    /// Whether a member with this obstacle only lacks space. Such a leader still serves reads.
    pub(super) fn is_lack_of_space(self) -> bool {
        self <= Self::LowOnSpace
    }
}
