//! The read levels as users write them.

use clap::ValueEnum;
use rq_api::params::Level;
use serde::{Deserialize, Serialize};

/// How fresh a read must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReadLevel {
    /// The data of the node you ask, however old
    None,
    /// What the leader has; after a change of leaders it may be old for a moment
    Weak,
    /// Everything acknowledged before
    Linearizable,
    /// The same, through the log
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
