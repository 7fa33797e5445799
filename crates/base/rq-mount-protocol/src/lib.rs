//! The messages between a mount and the nodes of its cluster. No I/O.
//!
//! A mount posts a [`MountCall`] to [`CALL_PATH`] of any node, which forwards the call to the leader. It posts a
//! [`PagesRequest`] to [`PAGES_PATH`], which every node serves from its own database. Any request may be repeated.
//!
//! Field numbers are never reused. The module `mount` of `rq-node` describes the rules.

mod application;
pub mod directory;
pub mod mount_table;
pub mod patterns;
pub mod rehearsal;
pub mod sqlite_files;
mod status;
mod stream;

use std::time::Duration;

pub use application::{ADDRESSES_MAX, Briefing, Condition, Control, Departure, KnownWrites};
use bytes::Bytes;
pub use prost::Message;
pub use status::{ApplicationState, ApplicationStatus, MissingWrites};
pub use stream::{PageStreamHeader, PageStreamReader};

/// The HTTP path of calls.
pub const CALL_PATH: &str = "/mount/call";
/// The HTTP path of requests for pages.
pub const PAGES_PATH: &str = "/mount/pages";
/// How long a read lease lasts.
pub const READ_LEASE: Duration = Duration::from_secs(1);
/// How often a mount renews its leases.
pub const RENEWAL_INTERVAL: Duration = Duration::from_millis(250);
/// How long a node holds a request that waits for changes or for the recall of the write lock.
pub const POLL_TIME: Duration = Duration::from_secs(1);
/// The range of the duration of an exclusive lease.
pub const EXCLUSIVE_LEASES: std::ops::RangeInclusive<Duration> =
    Duration::from_secs(2)..=Duration::from_secs(300);

/// The last log entry whose effect a copy of the database has.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Position {
    /// The term of the entry.
    #[prost(uint64, tag = "1")]
    pub term: u64,
    /// The index of the entry.
    #[prost(uint64, tag = "2")]
    pub index: u64,
}

/// The sender of a request.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Origin {
    /// The ID of the cluster that the mount's copy belongs to; empty before the first renewal.
    #[prost(string, tag = "1")]
    pub cluster: String,
    /// The mount's random ID.
    #[prost(fixed64, tag = "2")]
    pub mount: u64,
    /// The position of the copy. Sending it confirms that new reads on the mount see that entry.
    #[prost(message, required, tag = "3")]
    pub position: Position,
}

/// A request to the leader.
#[derive(Clone, PartialEq, Message)]
pub struct MountCall {
    /// The sender.
    #[prost(message, required, tag = "1")]
    pub origin: Origin,
    /// The operation; `None` if this version does not know it.
    #[prost(oneof = "Action", tags = "2, 3, 4, 5, 6, 7, 8, 9, 10")]
    pub action: Option<Action>,
}

impl MountCall {
    /// Whether a mount that may only read can send this call. It then neither writes, nor keeps others
    /// from writing, nor takes part in running an application.
    pub fn only_reads(&self) -> bool {
        match &self.action {
            Some(Action::Renew(renewal)) => {
                !renewal.is_writable && !renewal.holds_lock && renewal.exclusive_ms == 0
            }
            Some(Action::Confirm(()) | Action::Leave(_)) => true,
            _ => false,
        }
    }
}

/// The operation of a [`MountCall`].
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Action {
    /// Requests or renews the leases.
    #[prost(message, tag = "2")]
    Renew(Renewal),
    /// Only confirms the position.
    #[prost(message, tag = "3")]
    Confirm(()),
    /// Waits up to this many milliseconds for the write lock.
    #[prost(uint32, tag = "4")]
    Lock(u32),
    /// Waits until another writer needs the write lock.
    #[prost(message, tag = "5")]
    AwaitRecall(()),
    /// Releases the write lock.
    #[prost(message, tag = "6")]
    Unlock(()),
    /// Commits a transaction that is based on the position.
    #[prost(message, tag = "7")]
    Commit(Commit),
    /// Gives up all leases. The mount serves no more reads, and its command has exited.
    #[prost(message, tag = "8")]
    Leave(Departure),
    /// Moves the exclusive lease to the standby on this host, or to any standby if the name is empty.
    #[prost(string, tag = "9")]
    HandOver(String),
    /// Stops, starts or forgets the application of the exclusive mounts.
    #[prost(enumeration = "Control", tag = "10")]
    Control(i32),
}

/// What a mount reports, and which leases it wants.
#[derive(Clone, PartialEq, Eq, Message)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent fields of a message")]
pub struct Renewal {
    /// The name of its host.
    #[prost(string, tag = "1")]
    pub host: String,
    /// The path of the database on that host.
    #[prost(string, tag = "2")]
    pub path: String,
    /// Whether it wants a read lease.
    #[prost(bool, tag = "3")]
    pub wants_read_lease: bool,
    /// Whether it still uses the write lock that it was granted, perhaps by a former leader.
    #[prost(bool, tag = "4")]
    pub holds_lock: bool,
    /// The duration of the exclusive lease that it competes for, in milliseconds; 0 if it does not compete.
    #[prost(uint32, tag = "5")]
    pub exclusive_ms: u32,
    /// The last epoch that it has given up. Its command of that epoch has exited.
    #[prost(uint64, tag = "6")]
    pub ended_epoch: u64,
    /// A problem on its host that the operator must know of; empty if there is none.
    #[prost(string, tag = "7")]
    pub warning: String,
    /// Whether its copy is recent enough to take over the exclusive lease.
    #[prost(bool, tag = "8")]
    pub is_ready: bool,
    /// The state of the application on this host.
    #[prost(message, optional, boxed, tag = "9")]
    pub condition: Option<Box<Condition>>,
    /// The newest writes that this host has seen.
    #[prost(message, optional, boxed, tag = "10")]
    pub known_writes: Option<Box<KnownWrites>>,
    /// The sender's release if that is not supported, otherwise empty. The node that receives the request sets this.
    #[prost(string, tag = "11")]
    pub unsupported_release: String,
    /// Whether its applications may write. If its user may not, the mount then fails at its start.
    #[prost(bool, tag = "12")]
    pub is_writable: bool,
}

/// The pages of a transaction.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Commit {
    /// A random ID, which is the same in every attempt.
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    /// The epoch of the exclusive lease under which the database was opened; 0 on other mounts.
    #[prost(uint64, tag = "2")]
    pub epoch: u64,
    /// The number of pages in the database afterwards.
    #[prost(uint32, tag = "3")]
    pub page_count: u32,
    /// The pages, as in a page entry of the log.
    #[prost(bytes = "bytes", tag = "4")]
    pub records: Bytes,
}

/// The response to a [`MountCall`].
#[derive(Clone, PartialEq, Message)]
pub struct MountReply {
    /// The result; `None` if this version does not know it.
    #[prost(oneof = "Outcome", tags = "1, 2, 3, 4, 5, 6, 7")]
    pub outcome: Option<Outcome>,
}

/// The result of an [`Action`].
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Outcome {
    /// The action succeeded, or the write lock is not needed by others yet.
    #[prost(message, tag = "1")]
    Done(()),
    /// The result of a renewal.
    #[prost(message, tag = "2")]
    Leases(Leases),
    /// The mount holds the write lock, and must apply the entries up to this index before it writes.
    #[prost(uint64, tag = "3")]
    Locked(u64),
    /// The mount does not hold the write lock.
    #[prost(message, tag = "4")]
    NotLocked(()),
    /// Another writer waits for the write lock.
    #[prost(message, tag = "5")]
    Recalled(()),
    /// The transaction is committed.
    #[prost(message, tag = "6")]
    Committed(Receipt),
    /// Repeating the call does not help.
    #[prost(message, tag = "7")]
    Rejected(Rejection),
}

/// The leases of a mount, and the state of its cluster.
#[derive(Clone, PartialEq, Eq, Message)]
#[expect(clippy::struct_excessive_bools, reason = "each is a field of the wire format")]
pub struct Leases {
    /// The cluster ID.
    #[prost(string, tag = "1")]
    pub cluster: String,
    /// The last entry that the leader has applied.
    #[prost(message, required, tag = "2")]
    pub applied: Position,
    /// Whether the data at the mount's position is the same as at `applied`.
    #[prost(bool, tag = "3")]
    pub is_current: bool,
    /// Whether a read lease is granted. It is usable once the mount has the data as of `applied`.
    #[prost(bool, tag = "4")]
    pub has_read_lease: bool,
    /// The epoch of the exclusive lease if this mount holds it, otherwise 0.
    #[prost(uint64, tag = "5")]
    pub epoch: u64,
    /// Whether the host must stop its command in an orderly way, and give up the epoch.
    #[prost(bool, tag = "6")]
    pub must_hand_over: bool,
    /// The size limit of a commit in bytes.
    #[prost(uint64, tag = "7")]
    pub commit_bytes_max: u64,
    /// The HTTP URLs of the members, that of the leader first.
    #[prost(string, repeated, tag = "8")]
    pub members: Vec<String>,
    /// The leader's commit index. A copy beyond it has writes that the cluster has lost.
    #[prost(uint64, tag = "9")]
    pub commit_index: u64,
    /// Whether the data was replaced under the grant. The host must kill its command, and give up the epoch.
    #[prost(bool, tag = "10")]
    pub is_revoked: bool,
    /// Whether the cluster's history does not include [`Renewal::known_writes`].
    #[prost(bool, tag = "11")]
    pub lacks_known_writes: bool,
    /// When an operator last restored the application's data or accepted a loss, in milliseconds since 1970.
    #[prost(int64, tag = "12")]
    pub decision_ms: i64,
    /// When the latest recorded term began, or 0. The time identifies the term even if its number is reused.
    #[prost(int64, tag = "13")]
    pub term_start_ms: i64,
    /// The state of the application, for a host that competes for its lease.
    #[prost(message, optional, boxed, tag = "14")]
    pub briefing: Option<Box<Briefing>>,
}

/// The acknowledgement of a commit.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Receipt {
    /// The entry of the commit.
    #[prost(message, required, tag = "1")]
    pub position: Position,
    /// Whether the mount still holds the write lock.
    #[prost(bool, tag = "2")]
    pub keeps_lock: bool,
}

/// Why a call failed permanently.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Rejection {
    /// What the mount must do about it.
    #[prost(enumeration = "RejectionKind", tag = "1")]
    pub kind: i32,
    /// The cause and the remedy.
    #[prost(string, tag = "2")]
    pub message: String,
}

/// The kinds of [`Rejection`] that a mount treats differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
pub enum RejectionKind {
    /// This attempt had no effect.
    Other = 0,
    /// The node belongs to another cluster than the mount's copy.
    OtherCluster = 1,
    /// The commit exceeds the size limit or the free disk space.
    Full = 2,
    /// The mount's copy differs from the database, and must be compared with it.
    Diverged = 3,
    /// Another write came first, so no attempt of this commit has or will have an effect.
    Conflict = 4,
}

impl Outcome {
    /// Creates a rejection.
    pub fn rejected(kind: RejectionKind, message: impl Into<String>) -> Self {
        Self::Rejected(Rejection { kind: kind.into(), message: message.into() })
    }
}

/// The message for a commit above the size limit, which both sides check.
pub fn commit_too_large(bytes: u64, max: u64) -> String {
    format!(
        "the transaction changes {bytes} bytes of pages, and the limit is {max}; split the transaction, raise \
         -limit-mount-commit on all nodes, or run VACUUM and large migrations with rqsh. \
         For Django, follow \"Django on a mount\" in: rqctl manual schema"
    )
}

/// A request for the pages that a mount lacks. The response is a stream ([`PageStreamReader`]), or empty if the node
/// needs the checksums.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct PagesRequest {
    /// The sender.
    #[prost(message, required, tag = "1")]
    pub origin: Origin,
    /// The response is at this index or a later one.
    #[prost(uint64, tag = "2")]
    pub min_index: u64,
    /// The checksum of each page of the copy, as 8 little-endian bytes. If present, the position is ignored, and the
    /// response has every acknowledged write.
    #[prost(bytes = "bytes", optional, tag = "3")]
    pub checksums: Option<Bytes>,
    /// Whether the node waits for a change if there is none yet.
    #[prost(bool, tag = "4")]
    pub waits: bool,
}
