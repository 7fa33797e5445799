//! The errors of requests, and of opening a node.
//!
//! A failing statement is not an error here but a result ([`rq_sql::Outcome::Error`]). These are
//! failures of the request as a whole. Each has a [code](Error::code), which is fixed where the error
//! arises. [`Error::outcome`] says whether the request may have taken effect, and
//! [`Error::is_retryable`] whether it may be sent again.

use std::time::Duration;

use rq_api::error::Code;
use rq_sql::{ErrorKind, SqlError};
use rq_sqlite::{LocalError, LocalKind};
use rq_text::peer::PeerFailure;
use thiserror::Error;

use crate::{Member, base::write_limits::Oversized};

/// The failure of a request as a whole.
#[derive(Clone, Debug, Error, PartialEq)]
pub enum Error {
    /// The request is not allowed as it is, and was not run; the message says why.
    #[error("{1}")]
    Refused(Code, String),
    /// The node is an archive follower, and the request needs a cluster.
    #[error(
        "this node only serves reads from an archive, at level none: send the request to a node of the cluster"
    )]
    ReadOnly,
    /// The node has not opened its data yet, or has closed it.
    #[error("store not open")]
    NotOpen,
    /// The node is open, but not yet (or no longer) fit to serve.
    #[error("store not ready")]
    NotReady,
    /// No leader is known.
    #[error("leader not found")]
    LeaderNotFound,
    /// Another node is the leader, and forwarding was disabled for the request.
    #[error("not leader")]
    NotLeader {
        /// The leader, if known.
        leader: Option<Member>,
    },
    /// The data of this node is older than the request allows.
    #[error("stale read")]
    StaleRead,
    /// The request timed out before it was proposed, or before a connection was free.
    #[error("context deadline exceeded")]
    DeadlineExceeded,
    /// The proposal queue stayed full for longer than `-raft-apply-timeout`, or transactions held the write lock for
    /// longer than `-limit-lock-wait`.
    #[error("timed out enqueuing operation")]
    EnqueueTimeout,
    /// A write timed out before it was proposed, because a long write was running.
    #[error(
        "{}: not done, because {cause}; try again later, or see rqctl query list",
        if *is_node_limit { Self::EnqueueTimeout } else { Self::DeadlineExceeded }
    )]
    BehindLongWrite {
        /// Whether a limit of the node has expired, as opposed to the request's own timeout.
        is_node_limit: bool,
        /// A clause that names the long write.
        cause: String,
    },
    /// A user has cancelled the log entry with this write.
    #[error("{}", rq_sql::messages::CANCELLED_WRITE)]
    Cancelled,
    /// The index a read waits for was not applied in time.
    #[error("index {index}: timeout waiting for fsm")]
    WaitTimeout {
        /// The index waited for.
        index: u64,
    },
    /// Too little free space for a write; reads continue.
    #[error("{}", message.clone().unwrap_or_else(|| format!(
        "disk full: {free} bytes free in the data directory, {floor} needed for writes; reads continue, and writes \
         resume automatically when space is freed"
    )))]
    DiskFull {
        /// The free disk space, in bytes.
        free: u64,
        /// The floor below which writes are refused (`-limit-free-space`).
        floor: u64,
        /// A more specific message, which names the node or says what to do.
        message: Option<String>,
    },
    /// A local fault keeps this node from applying entries; further writes would only pile up.
    #[error("entry {index} cannot be applied at the moment and is being retried: {reason}")]
    ApplyStalled {
        /// The index of the entry that cannot be applied.
        index: u64,
        /// Why the entry cannot be applied.
        reason: String,
    },
    /// The request is larger than a log entry may be.
    #[error(
        "the request has about {bytes} bytes; a log entry holds at most {max}, because of \
         -limit-body-bytes or the memory of the smallest voter: split the request"
    )]
    TooLarge {
        /// The request's size in bytes.
        bytes: u64,
        /// The maximum size of a request, in bytes.
        max: u64,
    },
    /// The write backlog is full.
    #[error("too many writes are waiting; try again later")]
    Overloaded,
    /// A load is blocking writes, and this write has timed out.
    #[error(
        "writes are blocked during a restore, or while a long SQL script is being loaded; try again later"
    )]
    Loading,
    /// The node is stopping.
    #[error("node is shutting down")]
    ShuttingDown,
    /// The request as a whole failed because of the state of the node or the cluster, and had no effect.
    #[error("{1}")]
    Request(Code, String),
    /// Another node runs an older version, which does not know the call. Holds that node's message.
    #[error("{0}")]
    UnknownCall(String),
    /// The database was written to after a load had copied it.
    #[error("the database was changed while the text was run on a copy of it: load it again")]
    DatabaseChanged,
    /// The deadline passed during a read transaction. The message is rqlite's.
    #[error("sql: transaction has already been committed or rolled back")]
    ReadTransactionExpired,
    /// The write was proposed, and its result was not received: it may or may not have taken effect.
    #[error("outcome unknown: {0}")]
    OutcomeUnknown(String),
    /// The leader did not accept the caller's credentials for what was forwarded: `Execute`, `query`, ….
    #[error("remote {0} not authorized")]
    Unauthorized(String),
    /// The leader could not be reached, or a read lost its response.
    #[error("{0}")]
    Unreachable(PeerFailure),
    /// The membership cannot be changed in this way.
    #[error("{0}")]
    Membership(String),
    /// The node had to stop serving: a failed fsync, a corrupt file.
    #[error("the node has stopped: {0}")]
    Stopped(String),
}

/// Whether a failed request may have taken effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EffectKnown {
    /// The request had no effect and never will.
    NotDone,
    /// The request may have had its effect, or may still have it.
    Unknown,
}

impl Error {
    /// The error of a request that has failed as a whole in its log entry.
    pub(crate) fn of_entry(error: SqlError) -> Self {
        match error.kind {
            ErrorKind::Cancelled => Self::Cancelled,
            kind => Self::Request(kind.into(), error.message),
        }
    }

    /// The error of a request that a fault of this node, or a bug, has kept from having an effect.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::Request(Code::Internal, message.into())
    }

    /// The error of a request that conflicts with what has happened in the cluster meanwhile.
    pub(crate) fn conflict(message: impl Into<String>) -> Self {
        Self::Request(Code::InvalidRequest, message.into())
    }

    /// The error of a request during which SQLite has failed on this node.
    pub(crate) fn local(fault: &LocalError) -> Self {
        let code = if fault.kind == LocalKind::DiskFull { Code::DiskFull } else { Code::Internal };
        Self::Request(code, fault.to_string())
    }

    /// The code that clients get.
    pub fn code(&self) -> Code {
        match self {
            Self::Refused(code, _) | Self::Request(code, _) => *code,
            Self::ReadOnly => Code::ReadOnly,
            Self::NotOpen => Code::StoreNotOpen,
            Self::NotReady | Self::ApplyStalled { .. } => Code::StoreNotReady,
            Self::LeaderNotFound => Code::LeaderNotFound,
            Self::NotLeader { .. } => Code::NotLeader,
            Self::StaleRead => Code::StaleRead,
            Self::DeadlineExceeded | Self::EnqueueTimeout | Self::BehindLongWrite { .. } => {
                Code::TimeoutBeforeProposal
            }
            // The code `cancelled` would invite a retry.
            Self::Cancelled => Code::SqliteFailure,
            Self::WaitTimeout { .. } | Self::ReadTransactionExpired => Code::QueryTimeout,
            Self::DiskFull { .. } => Code::DiskFull,
            Self::TooLarge { .. } => Code::BodyTooLarge,
            Self::Overloaded | Self::Loading => Code::Overloaded,
            Self::ShuttingDown => Code::ShuttingDown,
            Self::UnknownCall(_) => Code::NotImplemented,
            Self::DatabaseChanged => Code::InvalidRequest,
            Self::OutcomeUnknown(_) => Code::OutcomeUnknown,
            Self::Unauthorized(_) => Code::Unauthorized,
            Self::Unreachable(_) => Code::ForwardFailed,
            Self::Membership(_) => Code::Membership,
            Self::Stopped(_) => Code::Internal,
        }
    }

    /// The message for a client that has sent SQL. It says how to find out an unknown outcome,
    /// because reads at other levels do not wait for a write that is still running.
    pub fn message_for_sql(&self) -> String {
        match self.outcome() {
            EffectKnown::NotDone => self.to_string(),
            EffectKnown::Unknown => {
                format!("{self}; before you retry, check with a read at level strong")
            }
        }
    }

    /// The error for a write that needs `floor` bytes of this node's disk, which has `free`.
    pub fn disk_full(free: u64, floor: u64) -> Self {
        Self::DiskFull { free, floor, message: None }
    }

    /// Whether the failed request may have taken effect.
    pub fn outcome(&self) -> EffectKnown {
        match self {
            Self::OutcomeUnknown(_) => EffectKnown::Unknown,
            Self::Refused(..)
            | Self::ReadOnly
            | Self::NotOpen
            | Self::NotReady
            | Self::LeaderNotFound
            | Self::NotLeader { .. }
            | Self::StaleRead
            | Self::DeadlineExceeded
            | Self::EnqueueTimeout
            | Self::BehindLongWrite { .. }
            | Self::Cancelled
            | Self::WaitTimeout { .. }
            | Self::DiskFull { .. }
            | Self::ApplyStalled { .. }
            | Self::TooLarge { .. }
            | Self::Overloaded
            | Self::Loading
            | Self::ShuttingDown
            | Self::Request(..)
            | Self::UnknownCall(_)
            | Self::DatabaseChanged
            | Self::ReadTransactionExpired
            | Self::Unauthorized(_)
            | Self::Unreachable(_)
            | Self::Membership(_)
            | Self::Stopped(_) => EffectKnown::NotDone,
        }
    }

    /// Whether the same request may succeed a little later, here or at another node, without
    /// danger of being done twice.
    pub fn is_retryable(&self) -> bool {
        self.outcome() == EffectKnown::NotDone
            && !matches!(
                self,
                Self::Refused(..)
                    | Self::Request(..)
                    | Self::Cancelled
                    | Self::UnknownCall(_)
                    | Self::DatabaseChanged
                    | Self::ReadTransactionExpired
                    | Self::ReadOnly
                    | Self::TooLarge { .. }
                    | Self::Unauthorized(_)
                    | Self::Membership(_)
            )
    }

    /// The leader, if this error names one.
    pub fn leader(&self) -> Option<&Member> {
        match self {
            Self::NotLeader { leader } => leader.as_ref(),
            _ => None,
        }
    }

    /// How long a client should wait before it retries, if a retry can succeed.
    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::DiskFull { .. } | Self::ApplyStalled { .. } => Some(Duration::from_secs(5)),
            Self::Overloaded
            | Self::Loading
            | Self::BehindLongWrite { .. }
            | Self::EnqueueTimeout
            | Self::NotReady
            | Self::LeaderNotFound
            | Self::Unreachable(_)
            | Self::ShuttingDown => Some(Duration::from_secs(1)),
            _ => None,
        }
    }

    /// Whether the node is not (or no longer) the leader. The request was not done, and can be sent to another node.
    pub(crate) fn leader_is_elsewhere(&self) -> bool {
        matches!(self, Self::NotLeader { .. } | Self::LeaderNotFound)
    }
}

impl From<Oversized> for Error {
    fn from(Oversized { bytes, max }: Oversized) -> Self {
        Self::TooLarge { bytes: bytes as u64, max: max as u64 }
    }
}

/// Why a node could not be opened. Each says what to do; nothing was changed.
#[derive(Debug, Error)]
pub enum OpenError {
    /// The data directory, its lock or its identity cannot be used.
    #[error(transparent)]
    Storage(#[from] rq_storage::Error),
    /// The database file cannot be opened.
    #[error(transparent)]
    Database(#[from] rq_sqlite::OpenError),
    /// The cluster has switched to apply rules that the release of `-stay-compatible` lacks.
    #[error("{0}")]
    Switched(String),
    /// The directory was opened for inspection, but no node has used it.
    #[error("{} holds no node", .0.display())]
    Vacant(std::path::PathBuf),
    /// The parts of the data directory do not belong together.
    #[error(
        "the parts of {} do not belong together: {doubt}. The node cannot safely keep its old identity. Restore the \
         missing or replaced files, or move the directory aside and start with an empty one",
        directory.display()
    )]
    Doubtful {
        /// The data directory.
        directory: std::path::PathBuf,
        /// A description of the inconsistency.
        doubt: String,
    },
    /// The database lacks entries that have been purged from the log.
    #[error(
        "{} {}, but the log begins after entry {purged}: acknowledged writes would be missing. The file was removed \
         or replaced by an older one, or its WAL is damaged: bring it back with its -wal file, or move the directory \
         aside and restore a backup. If there is a rescued.sqlite, remove the -wal and -shm files and rename it to db.sqlite instead",
        path.display(), reach(*applied)
    )]
    DatabaseBehind {
        /// The database file.
        path: std::path::PathBuf,
        /// The last entry that the database holds, if any.
        applied: Option<u64>,
        /// The last entry purged from the log.
        purged: u64,
    },
    /// The log holds another entry where the database has applied one.
    #[error(
        "entry {index} has term {applied} in the database, but term {logged} in the raft log: this node has \
         diverged from its cluster. Move the data directory aside, and rejoin with an empty one"
    )]
    Diverged {
        /// The entry that was applied last.
        index: u64,
        /// The last applied entry's term.
        applied: u64,
        /// The term of the entry in the log.
        logged: u64,
    },
    /// The Raft log holds something this program cannot have written.
    #[error("raft log: {0}")]
    Log(String),
    /// `raft/peers.json` is there and cannot be used.
    #[error("failed to read peers file: {0}")]
    PeersFile(String),
    /// The node was to be recovered from a lost quorum, and cannot or must not be.
    #[error("failed to recover node: {0}")]
    Recovery(String),
    /// A thread could not be started.
    #[error("cannot start a thread: {0}")]
    Thread(String),
    /// Raft could not be started with these settings.
    #[error("creating the raft system failed: {0}")]
    Raft(String),
}

impl OpenError {
    /// Whether damage to the database file can be the cause.
    pub fn may_be_damage(&self) -> bool {
        match self {
            Self::Database(error) => error.may_be_damage(),
            Self::DatabaseBehind { .. } | Self::Doubtful { .. } => true,
            _ => false,
        }
    }

    /// Whether another program has rebuilt the database, so that only other members can say what it must hold.
    pub fn is_rebuilt(&self) -> bool {
        matches!(self, Self::Database(rq_sqlite::OpenError::Rebuilt { .. }))
    }
}

fn reach(applied: Option<u64>) -> String {
    match applied {
        Some(applied) => format!("holds the entries up to {applied}"),
        None => "is missing or holds nothing".to_owned(),
    }
}
