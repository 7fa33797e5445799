//! The messages with which a client drives a shrink, and with which the leader watches the members.

/// One call of a shrink.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ShrinkCall {
    /// Whether only to estimate the work.
    #[prost(bool, tag = "1")]
    pub is_dry_run: bool,
    /// Whether to forget the leader's job, and begin with a new scan.
    #[prost(bool, tag = "2")]
    pub restarts: bool,
    /// The most pages that a step should move.
    #[prost(uint32, tag = "3")]
    pub pages_max: u32,
    /// A step waits for a running member that lags by this many milliseconds.
    #[prost(uint64, tag = "4")]
    pub lag_ms_max: u64,
    /// Whether to proceed although a member reports damage.
    #[prost(bool, tag = "5")]
    pub ignores_damage: bool,
}

/// What a shrink is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum ShrinkPhase {
    /// The call was a dry run, and a shrink would return space.
    Planned = 0,
    /// The leader checks the database for damage.
    Scanning = 1,
    /// Steps move pages.
    Moving = 2,
    /// The next step waits for a member.
    Lagging = 3,
    /// All steps are committed, but the file of a member is not truncated yet.
    Truncating = 4,
    /// The job has ended, or would do nothing.
    Done = 5,
}

/// The result of a [`ShrinkCall`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ShrinkProgress {
    /// A [`ShrinkPhase`].
    #[prost(enumeration = "ShrinkPhase", tag = "1")]
    pub phase: i32,
    /// The size of the database.
    #[prost(uint64, tag = "2")]
    pub database_bytes: u64,
    /// The size of its free pages.
    #[prost(uint64, tag = "3")]
    pub free_bytes: u64,
    /// How much the job has scanned, while it is scanning.
    #[prost(uint64, tag = "4")]
    pub scanned_bytes: u64,
    /// How much this call has moved, or for a dry run, how much the job would move.
    #[prost(uint64, tag = "5")]
    pub moved_bytes: u64,
    /// The number of pages that this call has moved.
    #[prost(uint64, tag = "6")]
    pub moved_pages: u64,
    /// How long the leader ran the step of this call, if there was one.
    #[prost(uint64, optional, tag = "7")]
    pub step_micros: Option<u64>,
    /// The node IDs of the members for which the job waits.
    #[prost(string, repeated, tag = "8")]
    pub waiting_for: Vec<String>,
    /// At the end, the members that did not respond. They truncate their files when they return.
    #[prost(string, repeated, tag = "9")]
    pub unreachable: Vec<String>,
    /// At the end, the running members that cannot apply entries, and so keep their large files.
    #[prost(string, repeated, tag = "10")]
    pub stalled: Vec<String>,
    /// At the end, the last page of the file, if that page seems to be neither in use nor free.
    #[prost(uint32, optional, tag = "11")]
    pub leaked_page: Option<u32>,
    /// The members whose report of damage the call has ignored.
    #[prost(string, repeated, tag = "12")]
    pub damaged: Vec<String>,
}

/// Requests a [`FileReport`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct FileQuery {
    /// The Raft ID of the intended recipient. Another node may have taken over its address.
    #[prost(fixed64, tag = "1")]
    pub(crate) to: u64,
    /// Whether the recipient should run a checkpoint now if its file is larger than the database.
    #[prost(bool, tag = "2")]
    pub(crate) truncates: bool,
}

/// The state of a member's database file.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct FileReport {
    #[prost(uint64, tag = "1")]
    pub(crate) applied_index: u64,
    /// Whether the file is no larger than the database. Known only if truncation was requested.
    #[prost(bool, tag = "2")]
    pub(crate) is_truncated: bool,
    /// Whether a fault, such as a full disk, keeps the member from applying entries.
    #[prost(bool, tag = "3")]
    pub(crate) is_stalled: bool,
    #[prost(uint64, tag = "4")]
    pub(crate) file_bytes: u64,
}
