//! Why a command failed, and the exit code that says so to scripts. The only place where an error becomes a code.

use rq_api::error::{Code, Outcome};
use rq_client::Error;

/// The exit codes. None is ever given another meaning; a code that is not known here is a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// The command failed, and no other code fits.
    Failed = 1,
    /// The command line or a profile is wrong. Nothing was sent.
    Usage = 2,
    /// SQL was refused, or a part of what was asked for is missing.
    Sql = 3,
    /// Credentials are missing, wrong, or do not permit this.
    Unauthorized = 4,
    /// No node can be reached, or TLS fails.
    Unreachable = 5,
    /// The cluster or node is not ready: no leader, no quorum, no space.
    NotReady = 6,
    /// A change was sent and its outcome is unknown. It is never retried automatically.
    OutcomeUnknown = 7,
    /// A file is not what it should be: cut off, damaged, of another kind; or a certificate expires.
    Invalid = 8,
    /// The named object does not exist.
    NotFound = 9,
    /// Another run holds the lock.
    Locked = 10,
    /// Refused for safety: it would lose the quorum, overwrite something, or was not confirmed.
    Refused = 11,
    /// The server's version cannot do this.
    Incompatible = 12,
    /// A dry run found something to change, and `--exit-code` asked to hear of it.
    WouldChange = 13,
    /// The time given by `--timeout` passed.
    TimedOut = 124,
    /// Stopped by Ctrl-C.
    Interrupted = 130,
    /// Stopped by SIGTERM.
    Terminated = 143,
}

/// Why a command failed.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The exit code.
    pub exit: Exit,
    /// What was wrong, where, and what to do.
    pub message: String,
}

impl Failure {
    /// Makes a failure.
    pub fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self { exit, message: message.into() }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let exit = match &error {
            Error::Address { .. } | Error::Settings(_) | Error::File { .. } => Exit::Usage,
            Error::Statement(_) => Exit::Sql,
            Error::Source { .. } => Exit::Failed,
            Error::Unauthorized { .. } => Exit::Unauthorized,
            Error::OutcomeUnknown { .. } => Exit::OutcomeUnknown,
            Error::TimedOut { .. } => Exit::TimedOut,
            Error::Unreachable(_)
            | Error::Interrupted { .. }
            | Error::NotRq { .. }
            | Error::Redirect { .. } => Exit::Unreachable,
            Error::Refused { outcome: Outcome::Unknown, .. } => Exit::OutcomeUnknown,
            Error::Refused { code: Some(code), .. } => of_code(*code),
            Error::Refused { status: 404, .. } => Exit::NotFound,
            Error::Refused { status: 502..=504, .. } => Exit::NotReady,
            Error::Refused { .. } => Exit::Failed,
        };
        Self::new(exit, error.to_string())
    }
}

/// Gives the exit code for what a server says.
pub fn of_code(code: Code) -> Exit {
    match code {
        Code::SqlError
        | Code::ConstraintViolation
        | Code::NotAuthorizedStatement
        | Code::ReadOnly
        | Code::BadParameters
        | Code::BudgetExceeded
        | Code::ResultTooLarge
        | Code::QueryTimeout
        | Code::Cancelled
        | Code::ValueNotRepresentable
        | Code::TransactionMisuse
        | Code::TooBig
        | Code::SqliteFailure
        | Code::DisallowedPragma => Exit::Sql,
        Code::StoreNotOpen
        | Code::StoreNotReady
        | Code::LeaderNotFound
        | Code::NotLeader
        | Code::StaleRead
        | Code::DiskFull
        | Code::Overloaded
        | Code::QueueFull
        | Code::ShuttingDown
        | Code::TimeoutBeforeProposal
        | Code::ForwardFailed => Exit::NotReady,
        Code::QueueTimeout | Code::OutcomeUnknown => Exit::OutcomeUnknown,
        Code::NotArchived => Exit::TimedOut,
        Code::Unauthorized => Exit::Unauthorized,
        Code::NotFound => Exit::NotFound,
        Code::NotImplemented | Code::MethodNotAllowed => Exit::Incompatible,
        Code::BodyTooLarge
        | Code::HeadersTooLarge
        | Code::InvalidRequest
        | Code::Membership
        | Code::Internal => Exit::Failed,
    }
}
