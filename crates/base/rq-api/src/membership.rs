//! Conditional membership changes: a client rates a change on one version of the membership, and
//! the leader makes the change only if that version is still current.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// The key of [`MembershipStatus`] in `/status`.
pub const STATUS_KEY: &str = "membership";

/// The longest hold of a drain: one week.
pub const HOLD_MS_MAX: u64 = 7 * 24 * 60 * 60 * 1000;

/// The membership as one node knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MembershipStatus {
    /// An opaque value that changes with the members, their roles and their drains.
    pub version: String,
    /// Whether all members run a release that stores drains.
    pub supports_holds: bool,
    /// The members, by node ID.
    pub members: BTreeMap<String, MemberRole>,
}

/// A member's part in the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberRole {
    /// Whether the member is a voter.
    pub voter: bool,
    /// When the member's drain expires, if the member is drained.
    pub drained_until: Option<Timestamp>,
}

/// The body of a conditional change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChangeRequest {
    /// The node ID of the member to change.
    pub id: String,
    /// What to do with the member.
    pub action: MemberAction,
    /// The [`MembershipStatus::version`] on which the change was rated.
    pub version: String,
}

/// A change of one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum MemberAction {
    /// Makes the member a voter.
    Promote,
    /// Makes the member a read replica.
    Demote,
    /// Removes the member.
    Remove,
    /// Removes the member, even if the available voters that remain are not a quorum.
    ForceRemove,
    /// Records that the member may be stopped.
    Drain {
        /// After how many milliseconds the drain expires.
        hold_ms: u64,
    },
    /// Ends the member's drain.
    Resume,
}

impl MemberAction {
    /// The endpoint for the action. The two endpoints need different permissions.
    pub fn path(self) -> &'static str {
        match self {
            Self::Drain { .. } | Self::Resume => crate::paths::MEMBERS_DRAIN,
            _ => crate::paths::MEMBERS_CHANGE,
        }
    }
}
