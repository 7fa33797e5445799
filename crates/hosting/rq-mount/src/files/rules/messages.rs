//! The inputs and outputs of the rules.

use rq_supervisor::clock::BootTime;

use super::{frames::CommitHeader, locks::LockKind};
use crate::{
    channel::{AgentResponse, FileEvent},
    files::warnings::Warning,
};

/// One of the three files. The value is its inode number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileKind {
    Database = 2,
    Wal = 3,
    Index = 4,
}

/// The access mode of an open file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Access {
    Read,
    /// SQLite never uses this mode. Every write is rejected.
    Write,
    ReadWrite,
}

impl FileKind {
    /// Whether reads and writes pass through the kernel's cache, which shows a write before the rules can reject it. The
    /// recovery of the WAL would find a rejected commit there.
    pub(crate) fn is_cached(self, access: Access) -> bool {
        self != Self::Wal && access != Access::Write
    }
}

/// A request to lock or unlock bytes of the WAL index.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct LockRequest {
    pub(crate) owner: u64,
    pub(crate) bytes: u16,
    pub(crate) kind: LockKind,
    /// The caller's process and thread; 0 if they are not visible.
    pub(crate) process: u32,
    pub(crate) thread: u32,
}

/// A system call.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Request<'a> {
    Open {
        file: FileKind,
        access: Access,
        process: u32,
        is_agent: bool,
    },
    Close,
    LockIndex(LockRequest),
    /// SQLite's shared or exclusive lock, by a process that may not see the WAL and its index.
    LockDatabase {
        owner: u64,
        kind: LockKind,
        lacks_companions: bool,
    },
    WriteDatabase {
        is_mapped: bool,
    },
    /// An ordinary write is a page of the shared mapping, or extends the file.
    WriteIndex {
        is_ordinary: bool,
    },
    /// If this is granted, the caller stores the data, and continues with [`Self::FinishWalWrite`].
    WriteWal {
        offset: u64,
        data: &'a [u8],
    },
    FinishWalWrite(Result<(), i32>),
    Truncate {
        file: FileKind,
        size: u64,
    },
}

/// The response to a [`Request`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[must_use]
pub(crate) enum Verdict {
    Grant,
    /// The system call fails with this error number.
    Refuse(i32),
    /// The system call waits for an [`Effect`] with this ticket. Every wait has a deadline.
    Defer(u64),
}

/// An input that is not a system call.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Event {
    /// Deadlines are checked.
    Tick,
    /// Applications may begin to read until this time.
    Lease(BootTime),
    /// The epoch of the exclusive lease for files that are opened from now on.
    Epoch(u64),
    AgentStarted,
    Agent(AgentResponse),
    /// The kernel has dropped the pages of all overwrites up to this one.
    Invalidated(u64),
    /// An [`Effect::Acknowledge`] has failed.
    CommitNotStored,
    /// The mount begins to stop. A commit in progress may finish until [`Self::Stopped`].
    Stopping,
    Stopped,
    /// The agent has exited after a stop, and every recovery of the WAL index now fails.
    WalUnreadable,
}

/// What the caller of the rules must do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Effect {
    /// Give the deferred request with this ticket a new verdict.
    Resume(u64, Verdict),
    /// Store the commit frame's header, and grant the deferred write with this ticket.
    Acknowledge(u64, CommitHeader),
    Notify(FileEvent),
    Warn(Warning),
    /// Check for a new [`super::CacheTask`].
    WakeTimer,
}
