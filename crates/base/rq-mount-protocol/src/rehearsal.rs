//! How a mount recognizes the processes of a rehearsal, which must not open the real database.
//!
//! The mark is the soft limit on file locks, which Linux no longer enforces. Unlike a variable, the
//! limit survives `env -i`. A mount can also read the limit without taking a lock that a thread of
//! the same process may hold while waiting for that mount.

use std::io::ErrorKind;

/// The variable with the cache directory for a mount of the copy. The default cache of a mount
/// point belongs to the real mount.
pub const CACHE_VARIABLE: &str = "RQ_REHEARSAL_CACHE";

/// The variable with the path of a file that a mount of the copy creates when an application opens
/// the database. The copy's node does not see the reads on a mount.
pub const OPEN_MARKER_VARIABLE: &str = "RQ_REHEARSAL_OPEN_MARKER";

/// The error for [`Mark::probe_name`] from a mount that refuses the marked processes.
pub const PROBE_REFUSED: ErrorKind = ErrorKind::ConnectionRefused;
/// The error for [`Mark::probe_name`] from a mount of another cluster.
pub const PROBE_ADMITTED: ErrorKind = ErrorKind::CrossesDevices;

const PROBE_PREFIX: &str = ".rq-rehearsal-";
/// The upper half of every mark: "rq".
const SIGNATURE: u64 = 0x7271;

/// The value of the limit. Its lower half is a hash of the real cluster's ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark(pub u64);

impl Mark {
    /// The mark of a rehearsal that cannot reach its cluster, and so does not know the ID.
    pub const ANY_CLUSTER: Self = Self(SIGNATURE << 32);

    /// The mark that protects the cluster with this ID.
    pub fn of_cluster(id: &str) -> Self {
        // Different releases must agree on this hash.
        let hash =
            id.bytes().fold(0_u32, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()));
        Self(Self::ANY_CLUSTER.0 | u64::from(hash))
    }

    /// Finds the mark in the text of `/proc/PID/limits`.
    pub fn from_limits(limits: &str) -> Option<Self> {
        let values = limits.lines().find_map(|line| line.strip_prefix("Max file locks"))?;
        Self::parse(values.split_whitespace().next()?)
    }

    /// The file name to look up in a mount, to learn whether that mount refuses this mark.
    pub fn probe_name(self) -> String {
        format!("{PROBE_PREFIX}{}", self.0)
    }

    /// The inverse of [`Self::probe_name`].
    pub fn from_probe_name(name: &str) -> Option<Self> {
        Self::parse(name.strip_prefix(PROBE_PREFIX)?)
    }

    fn parse(number: &str) -> Option<Self> {
        let value: u64 = number.parse().ok()?;
        (value >> 32 == SIGNATURE).then_some(Self(value))
    }
}
