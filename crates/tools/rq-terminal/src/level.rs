//! The read consistency levels, as written in flags and profiles.

use clap::ValueEnum;
use rq_api::params::Level;
use serde::{Deserialize, Serialize};

/// The read consistency level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReadLevel {
    /// Read the node's local data, however stale
    None,
    /// Read from the leader; may be briefly stale after a failover
    Weak,
    /// Read every write acknowledged before the query
    Linearizable,
    /// Like linearizable, but through the Raft log
    Strong,
    /// None on a read replica, weak elsewhere
    Auto,
}

impl From<ReadLevel> for Level {
    fn from(level: ReadLevel) -> Self {
        match level {
            ReadLevel::None => Self::None,
            ReadLevel::Weak => Self::Weak,
            ReadLevel::Linearizable => Self::Linearizable,
            ReadLevel::Strong => Self::Strong,
            ReadLevel::Auto => Self::Auto,
        }
    }
}
