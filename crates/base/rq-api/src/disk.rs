//! What a node reports about its disk, and about its ability to apply writes.

use serde::{Deserialize, Serialize};

/// The key of the [`DiskStatus`] in the `store` of `/status`.
pub const STATUS_KEY: &str = "disk";

/// Less free space than this is not worth a shrink, whatever its share of the database.
const SHRINK_BYTES_MIN: u64 = 10_000_000;

/// Whether a member can apply writes. Every command that asks this uses the member's own answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
#[non_exhaustive]
pub enum ApplyState {
    /// The member applies writes, although it may lag.
    #[default]
    Applies,
    /// The member applies writes, but is below `-limit-free-space`. A majority that needs this
    /// member refuses writes that could enlarge the database.
    BelowLimit,
    /// The member applies nothing until the cause is corrected, so waiting for it is useless.
    CannotApply {
        /// The cause.
        reason: String,
    },
}

impl ApplyState {
    /// Why the member cannot apply writes; `None` if it can.
    pub fn obstacle(&self) -> Option<&str> {
        match self {
            Self::CannotApply { reason } => Some(reason),
            Self::Applies | Self::BelowLimit => None,
        }
    }
}

/// A node's report on the disk of its data directory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct DiskStatus {
    /// Whether the node can apply writes.
    pub apply: ApplyState,
    /// Below `-limit-free-space`, what takes the space, largest first. Otherwise empty.
    pub users: Vec<DiskUser>,
    /// The name of the file system, if it writes each changed page to a new place.
    pub copy_on_write: Option<String>,
}

/// Something that takes space on a node's disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DiskUser {
    /// What takes the space.
    pub name: String,
    /// How much space it takes.
    pub bytes: u64,
    /// How an operator gets the space back.
    pub remedy: String,
}

impl DiskUser {
    /// Describes a user of the disk.
    pub fn new(name: &str, bytes: u64, remedy: &str) -> Self {
        Self { name: name.to_owned(), bytes, remedy: remedy.to_owned() }
    }
}

/// Whether `rqctl shrink` would return much: at least 10 MB, and a quarter of the database.
pub fn is_worth_shrinking(free_page_bytes: u64, database_bytes: u64) -> bool {
    free_page_bytes >= SHRINK_BYTES_MIN.max(database_bytes / 4)
}
