//! Messages about statements that are hashed or recognized by their text, which therefore must not change.

use std::fmt;

use crate::ErrorKind;
pub use crate::frozen::messages::{SpaceExceeded, StepsExceeded};

/// The error of a write that a user has cancelled. Its code is shared with other errors.
pub const CANCELLED_WRITE: &str =
    "not done: a user cancelled this write, or a long write that shared its log entry";

/// The error of each request of a skipped entry.
pub const SKIPPED_WRITE: &str = "not done: the log entry with this request failed on every node, and was skipped. \
                                 It may have held other requests too; a node's log names the cause. \
                                 If rqctl status reports damage, follow: rqctl runbook damaged-file";

/// Whether the error of a script is from a server that has rolled the whole script back. Only rq does
/// that, and only rq gives a line number.
pub fn is_script_rolled_back(message: &str) -> bool {
    let place = message.strip_prefix("line ").and_then(|rest| rest.split_once(": "));
    place.is_some_and(|(line, _)| line.parse::<usize>().is_ok())
}

/// The refusal of a statement, for this reason. The text begins like SQLite's own refusals.
#[derive(Clone, Copy, Debug)]
pub struct NotAuthorized<'a>(pub &'a str);

impl fmt::Display for NotAuthorized<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "not authorized: {}", self.0)
    }
}

/// The message with which a node logs this SQL error. `rqctl rehearse` reads the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoggedError<'a>(pub &'a str);

impl<'a> LoggedError<'a> {
    /// The code of a write that has exceeded `-limit-write-steps`.
    pub const WRITE_STEPS: &'static str = "limit_write_steps";
    /// The code of a transaction that has exceeded `-limit-lock-hold`.
    pub const LOCK_HOLD: &'static str = "limit_lock_hold";
    const PREFIX: &'static str = "statement failed: ";

    /// The code that the node logs in the field `code` for an error of this kind.
    pub fn code(kind: ErrorKind) -> &'static str {
        match kind {
            ErrorKind::StepLimit => Self::WRITE_STEPS,
            ErrorKind::LockHoldLimit => Self::LOCK_HOLD,
            _ => "other",
        }
    }

    /// Recognizes a message of the log.
    pub fn parse(message: &'a str) -> Option<Self> {
        message.strip_prefix(Self::PREFIX).map(Self)
    }
}

impl fmt::Display for LoggedError<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", Self::PREFIX, self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_logged_error_is_read_back() {
        let error = LoggedError("no such table: t");
        assert_eq!(LoggedError::parse(&error.to_string()), Some(error));
        assert_eq!(LoggedError::parse("slow statement"), None);
    }
}
