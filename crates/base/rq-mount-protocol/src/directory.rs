//! The messages between the hosts of a replicated directory and the nodes.
//!
//! A client posts a [`DirectoryCall`] to [`PATH_PREFIX`] followed by the directory's name, on any node. The node forwards
//! the call to the leader if necessary. A response other than 200 means that the outcome is unknown; any call may be
//! repeated unchanged.

mod admin;
mod deployment;
mod validation;

use bytes::Bytes;
use prost::Message;

pub use self::{
    admin::{
        AdminAction, AdminCall, Description, LocalPatterns, PatternChange, Publication, Staging,
    },
    deployment::{
        DEPLOYMENT_BYTES_MAX, DeploymentChange, DeploymentRecord, HostPreparation, Preparation,
        ProjectReport,
    },
    validation::{FileType, parse_name},
};
use crate::{Leases, Renewal};

/// The HTTP path of calls, without the directory's name. The path contains the version of the protocol.
pub const PATH_PREFIX: &str = "/app/v1/";
/// The inode number of a directory's root.
pub const ROOT: u32 = 1;
/// Files are stored in chunks of this size. Missing bytes are zeros.
pub const CHUNK_BYTES: u32 = 16 << 10;
/// A host closes a batch at this encoded size.
pub const BATCH_BYTES: usize = 256 << 10;
/// How much a host lets a whole directory grow on full nodes, for journals and checkpoints. The leader admits that.
pub const OVERDRAFT_BYTES: u64 = 16 << 20;
/// The maximum total length of the lists in a batch.
pub const BATCH_RECORDS_MAX: usize = 8192;
/// The maximum number of ranges in a read.
pub const RANGES_MAX: usize = 1024;
/// The range of the size limit of a directory.
pub const SIZE_LIMITS: std::ops::RangeInclusive<u64> = 1_000_000..=1 << 50;
/// The `application_id` of a database that stores directories.
pub const APPLICATION_ID: u32 = u32::from_be_bytes(*b"rqAD");
/// The `user_version` of that database, which is the version of its tables.
pub const FORMAT_VERSION: u32 = 1;
/// The size limit of a call.
pub const CALL_BYTES_MAX: usize = 1 << 20;
/// The size limit of the data that a read requests.
pub const MESSAGE_BYTES_MAX: usize = 4 << 20;
/// The maximum number of files, subdirectories and links in a directory.
pub const FILES_MAX: u32 = 1_000_000;
/// The maximum size of a file.
pub const FILE_BYTES_MAX: u64 = 1 << 40;
/// The maximum length of a file name.
pub const NAME_BYTES_MAX: usize = 255;
/// The maximum length of the target of a symbolic link.
pub const TARGET_BYTES_MAX: usize = 4095;
/// What each inode and each entry counts towards the size limit. An inode counts with its size too, holes included.
pub const RECORD_BYTES: u64 = 512;

/// A request that concerns one directory.
#[derive(Clone, PartialEq, Message)]
pub struct DirectoryCall {
    /// The cluster ID that the sender expects; empty if any cluster will do.
    #[prost(string, tag = "1")]
    pub cluster: String,
    /// The random ID of the sending process.
    #[prost(fixed64, tag = "2")]
    pub host: u64,
    /// The operation; `None` if this version does not know the operation.
    #[prost(oneof = "Operation", tags = "3, 4, 5, 6, 7, 8, 9, 10")]
    pub operation: Option<Operation>,
}

/// The operation of a [`DirectoryCall`].
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Operation {
    /// Concerns the directory's exclusive lease.
    #[prost(message, tag = "3")]
    Lease(LeaseCall),
    /// Starts a new epoch, and deletes the inodes that have no links.
    #[prost(message, tag = "4")]
    TakeOver(TakeOver),
    /// Reads a part of the metadata.
    #[prost(message, tag = "5")]
    ReadMetadata(MetadataRequest),
    /// Reads the contents of files.
    #[prost(message, tag = "6")]
    Read(ReadRequest),
    /// Applies changes in one transaction.
    #[prost(message, tag = "7")]
    Write(Batch),
    /// Creates, changes or removes the directory.
    #[prost(message, tag = "8")]
    Admin(AdminCall),
    /// Describes the directory, linearizably.
    #[prost(message, tag = "9")]
    Describe(()),
    /// Reads the candidate with this revision. If there is none, reads the current deployment, linearizably.
    #[prost(fixed64, tag = "10")]
    ReadDeployment(u64),
}

/// A request that concerns the exclusive lease.
#[derive(Clone, PartialEq, Message)]
pub struct LeaseCall {
    /// The action; `None` if this version does not know the action.
    #[prost(oneof = "LeaseAction", tags = "1, 2, 3, 4")]
    pub action: Option<LeaseAction>,
}

/// The action of a [`LeaseCall`], as for an exclusive mount.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum LeaseAction {
    /// Requests or renews the lease.
    #[prost(message, tag = "1")]
    Renew(Renewal),
    /// Gives up the lease. The command has exited.
    #[prost(message, tag = "2")]
    Leave(crate::Departure),
    /// Moves the lease to the standby on this host, or to any standby if the name is empty.
    #[prost(string, tag = "3")]
    HandOver(String),
    /// Stops, starts or forgets the application.
    #[prost(enumeration = "crate::Control", tag = "4")]
    Control(i32),
}

/// A state of a directory.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Version {
    /// A random number, which changes at each takeover and restore.
    #[prost(fixed64, tag = "1")]
    pub epoch: u64,
    /// The number of batches that have been applied, in all epochs.
    #[prost(uint64, tag = "2")]
    pub serial: u64,
}

/// The request to become the only writer.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct TakeOver {
    /// The sender's grant of the exclusive lease ([`Leases::epoch`]).
    #[prost(uint64, tag = "1")]
    pub grant: u64,
    /// The new epoch, which is the same in every attempt.
    #[prost(fixed64, tag = "2")]
    pub epoch: u64,
}

/// The result of a takeover.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Ownership {
    /// The state on which the first batch is based.
    #[prost(message, required, tag = "1")]
    pub version: Version,
    /// The epoch that the takeover ended.
    #[prost(fixed64, tag = "2")]
    pub previous_epoch: u64,
    /// The patterns of the paths that stay on the host.
    #[prost(string, repeated, tag = "3")]
    pub local_patterns: Vec<String>,
    /// The directory's space.
    #[prost(message, required, tag = "4")]
    pub space: Space,
}

/// The space of a directory, in bytes; see [`RECORD_BYTES`].
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Space {
    /// The size limit. Nodes accept up to three times as much, for journals and checkpoints.
    #[prost(uint64, tag = "1")]
    pub limit: u64,
    /// What the applied batches use.
    #[prost(uint64, tag = "2")]
    pub used: u64,
    /// How much more a majority of the voters can hold, the leader among them, apart from their reserves.
    #[prost(uint64, tag = "3")]
    pub available: u64,
}

/// The attributes of a file, subdirectory, symbolic link or FIFO.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Inode {
    /// The inode number, below 2³¹. A number may be reused as soon as its inode is removed.
    #[prost(uint32, tag = "1")]
    pub id: u32,
    /// The type and the permissions, as in `st_mode`.
    #[prost(uint32, tag = "2")]
    pub mode: u32,
    /// The owner.
    #[prost(uint32, tag = "3")]
    pub uid: u32,
    /// The group.
    #[prost(uint32, tag = "4")]
    pub gid: u32,
    /// The number of entries that name the inode; 1 for the root, and 0 for a deleted file that is still open.
    #[prost(uint32, tag = "5")]
    pub links: u32,
    /// The length of the contents or of the target.
    #[prost(uint64, tag = "6")]
    pub size: u64,
    /// The time of the last modification, in nanoseconds since 1970.
    #[prost(sfixed64, tag = "7")]
    pub mtime: i64,
    /// The time of the last change of the inode, in nanoseconds since 1970.
    #[prost(sfixed64, tag = "8")]
    pub ctime: i64,
    /// The target of a symbolic link.
    #[prost(bytes = "bytes", tag = "9")]
    pub target: Bytes,
}

/// A name in a subdirectory or in the root.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Entry {
    /// The inode that contains the name.
    #[prost(uint32, tag = "1")]
    pub parent: u32,
    /// The name.
    #[prost(bytes = "bytes", tag = "2")]
    pub name: Bytes,
    /// The named inode. In a batch, 0 removes the entry.
    #[prost(uint32, tag = "3")]
    pub inode: u32,
}

/// Bytes of a file.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Extent {
    /// The file.
    #[prost(uint32, tag = "1")]
    pub inode: u32,
    /// The position in the file.
    #[prost(uint64, tag = "2")]
    pub offset: u64,
    /// The bytes.
    #[prost(bytes = "bytes", tag = "3")]
    pub data: Bytes,
    /// Whether new chunks are stored at their full size, so that later appends change few pages.
    #[prost(bool, tag = "4")]
    pub is_padded: bool,
}

/// A range of a file.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct FileRange {
    /// The file.
    #[prost(uint32, tag = "1")]
    pub inode: u32,
    /// The start of the range.
    #[prost(uint64, tag = "2")]
    pub offset: u64,
    /// The length of the range.
    #[prost(uint32, tag = "3")]
    pub length: u32,
}

/// The removal of a file's bytes from a position on.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Truncation {
    /// The file.
    #[prost(uint32, tag = "1")]
    pub inode: u32,
    /// The first byte that reads as zero afterwards.
    #[prost(uint64, tag = "2")]
    pub size: u64,
}

/// The net effect of consecutive file operations. The lists are applied in the order of the fields.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Batch {
    /// The sender's grant of the exclusive lease; 0 for a staged copy.
    #[prost(uint64, tag = "1")]
    pub grant: u64,
    /// The state before the batch. The batch increments the serial number.
    #[prost(message, required, tag = "2")]
    pub base: Version,
    /// The inodes to remove with their contents, if they exist.
    #[prost(uint32, repeated, tag = "3")]
    pub removals: Vec<u32>,
    /// The least size that each shortened file has had.
    #[prost(message, repeated, tag = "4")]
    pub truncations: Vec<Truncation>,
    /// The final attributes of new and changed inodes.
    #[prost(message, repeated, tag = "5")]
    pub inodes: Vec<Inode>,
    /// The final state of changed entries.
    #[prost(message, repeated, tag = "6")]
    pub entries: Vec<Entry>,
    /// The written bytes, all within the final sizes of their files.
    #[prost(message, repeated, tag = "7")]
    pub extents: Vec<Extent>,
}

/// A request for a part of the metadata.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct MetadataRequest {
    /// The required epoch, and the least serial number.
    #[prost(message, required, tag = "1")]
    pub version: Version,
    /// Empty at first, then [`Metadata::cursor`].
    #[prost(bytes = "bytes", tag = "2")]
    pub cursor: Bytes,
}

/// A part of the metadata. All inodes precede all entries.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Metadata {
    /// Inodes, by number.
    #[prost(message, repeated, tag = "1")]
    pub inodes: Vec<Inode>,
    /// Entries, by parent and name.
    #[prost(message, repeated, tag = "2")]
    pub entries: Vec<Entry>,
    /// Where to continue; empty at the end.
    #[prost(bytes = "bytes", tag = "3")]
    pub cursor: Bytes,
}

/// A request for the contents of files, from one snapshot.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct ReadRequest {
    /// The required epoch, and the least serial number.
    #[prost(message, required, tag = "1")]
    pub version: Version,
    /// What to read; at most 1,024 ranges.
    #[prost(message, repeated, tag = "2")]
    pub ranges: Vec<FileRange>,
}

/// The result of a [`ReadRequest`].
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Contents {
    /// The serial number of the snapshot.
    #[prost(uint64, tag = "1")]
    pub serial: u64,
    /// The bytes of each range, at the requested length.
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub ranges: Vec<Bytes>,
}

/// The result of a renewal.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Renewed {
    /// The lease, and the state of the cluster.
    #[prost(message, required, tag = "1")]
    pub leases: Leases,
    /// The directory's space.
    #[prost(message, required, tag = "2")]
    pub space: Space,
    /// The directory's serial number, which covers every batch that was acknowledged before the request.
    #[prost(uint64, tag = "3")]
    pub serial: u64,
    /// The directory's random ID, which tells it from an earlier directory of the same name.
    #[prost(fixed64, tag = "4")]
    pub id: u64,
    /// The revision of the deployment; 0 for none.
    #[prost(fixed64, tag = "5")]
    pub deployment: u64,
    /// The revision of the candidate for which hosts should prepare; 0 for none.
    #[prost(fixed64, tag = "6")]
    pub candidate: u64,
}

/// The response to a [`DirectoryCall`].
#[derive(Clone, PartialEq, Message)]
pub struct DirectoryReply {
    /// The result; `None` if this version does not know the result.
    #[prost(oneof = "DirectoryOutcome", tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12")]
    pub outcome: Option<DirectoryOutcome>,
}

/// The result of an [`Operation`].
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum DirectoryOutcome {
    /// The operation succeeded.
    #[prost(message, tag = "1")]
    Done(()),
    /// The result of a renewal.
    #[prost(message, tag = "2")]
    Renewed(Renewed),
    /// The sender is the only writer.
    #[prost(message, tag = "3")]
    Owned(Ownership),
    /// A part of the metadata.
    #[prost(message, tag = "4")]
    Metadata(Metadata),
    /// The contents of files.
    #[prost(message, tag = "5")]
    Contents(Contents),
    /// This attempt or an earlier one has committed the batch.
    #[prost(message, tag = "6")]
    Committed(Space),
    /// The sender's grant or epoch has ended, for this reason. The node has checked that linearizably.
    #[prost(string, tag = "7")]
    Fenced(String),
    /// Repeating the call does not help.
    #[prost(message, tag = "8")]
    Rejected(crate::Rejection),
    /// The state of the directory.
    #[prost(message, tag = "9")]
    Described(Description),
    /// The directory to describe does not exist.
    #[prost(message, tag = "10")]
    Absent(()),
    /// A deployment.
    #[prost(message, tag = "11")]
    Deployment(DeploymentRecord),
    /// Which hosts could run a candidate.
    #[prost(message, tag = "12")]
    Prepared(Preparation),
}
