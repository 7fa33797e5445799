//! A command's failure, and its exit code. This is the only place that maps errors to exit codes.

use rq_api::error::{Code, Outcome};
use rq_client::{Error, Miss};

/// The exit codes. Their meanings never change; scripts should treat an unknown code as a failure.
/// A new code also needs a row in `exit_codes::MEANINGS`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// The command failed, and no other code fits.
    Failed = 1,
    /// The command line or a profile is invalid. Nothing was sent.
    Usage = 2,
    /// A SQL statement failed, or the command succeeded only in part.
    Sql = 3,
    /// Credentials are missing or wrong, or lack the permission.
    Unauthorized = 4,
    /// No node can be reached, or TLS fails.
    Unreachable = 5,
    /// The cluster or node is not ready: no leader, no quorum, no space.
    NotReady = 6,
    /// A change was sent and its outcome is unknown. It is never retried automatically.
    OutcomeUnknown = 7,
    /// A file is truncated, corrupt or of the wrong type, or a certificate is expiring.
    Invalid = 8,
    /// The named object does not exist.
    NotFound = 9,
    /// Another run holds the lock.
    Locked = 10,
    /// Refused for safety: it would lose the quorum, overwrite something, or was not confirmed.
    Refused = 11,
    /// The server's version does not support this.
    Incompatible = 12,
    /// A dry run with `--exit-code` found something to change.
    WouldChange = 13,
    /// The `--timeout` expired.
    TimedOut = 124,
    /// Stopped by SIGHUP, as when the terminal closes.
    HungUp = 129,
    /// Stopped by Ctrl-C.
    Interrupted = 130,
    /// Stopped by SIGTERM.
    Terminated = 143,
}

impl Exit {
    /// Whether a signal has stopped the command, which must then not continue with its next step.
    pub fn is_signal(self) -> bool {
        matches!(self, Self::HungUp | Self::Interrupted | Self::Terminated)
    }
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
    /// Creates a failure.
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
        Self::new(exit, format!("{error}{}", flag_hint(&error)))
    }
}

/// Names the flag that resolves an error, which the client library cannot know. Empty if there is none.
fn flag_hint(error: &Error) -> &'static str {
    match error {
        Error::Unauthorized { user: None, .. } => " (use --user)",
        Error::Unreachable(misses) if misses.iter().any(Miss::is_untrusted) => " (use --ca)",
        Error::Refused { status: 400, message, .. } if message.contains("to an HTTPS server") => {
            " (put https:// before the host, or use the cluster's --profile)"
        }
        _ => "",
    }
}

/// Maps a server's error code to an exit code.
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
