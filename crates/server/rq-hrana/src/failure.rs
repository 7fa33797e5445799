//! Errors of single requests and of whole bodies, and their codes.

use rq_api::{error::Code, messages::for_client};
use rq_node::{Error, SessionError, StatementError};
use rq_sql::ErrorKind;
use serde::Serialize;

/// The code of a write that may or may not have taken effect.
pub(crate) const OUTCOME_UNKNOWN: &str = "OUTCOME_UNKNOWN";
/// The code of a result that exceeds a limit.
pub(crate) const RESPONSE_TOO_LARGE: &str = "RESPONSE_TOO_LARGE";

/// The names of SQLite's primary result codes, from 1.
const PRIMARY: [&str; 26] = [
    "SQLITE_ERROR",
    "SQLITE_INTERNAL",
    "SQLITE_PERM",
    "SQLITE_ABORT",
    "SQLITE_BUSY",
    "SQLITE_LOCKED",
    "SQLITE_NOMEM",
    "SQLITE_READONLY",
    "SQLITE_INTERRUPT",
    "SQLITE_IOERR",
    "SQLITE_CORRUPT",
    "SQLITE_NOTFOUND",
    "SQLITE_FULL",
    "SQLITE_CANTOPEN",
    "SQLITE_PROTOCOL",
    "SQLITE_EMPTY",
    "SQLITE_SCHEMA",
    "SQLITE_TOOBIG",
    "SQLITE_CONSTRAINT",
    "SQLITE_MISMATCH",
    "SQLITE_MISUSE",
    "SQLITE_NOLFS",
    "SQLITE_AUTH",
    "SQLITE_FORMAT",
    "SQLITE_RANGE",
    "SQLITE_NOTADB",
];

/// The extended result codes that a statement can cause.
const EXTENDED: [(i32, &str); 20] = [
    (257, "SQLITE_ERROR_MISSING_COLLSEQ"),
    (516, "SQLITE_ABORT_ROLLBACK"),
    (517, "SQLITE_BUSY_SNAPSHOT"),
    (262, "SQLITE_LOCKED_SHAREDCACHE"),
    (518, "SQLITE_LOCKED_VTAB"),
    (267, "SQLITE_CORRUPT_VTAB"),
    (523, "SQLITE_CORRUPT_SEQUENCE"),
    (779, "SQLITE_CORRUPT_INDEX"),
    (275, "SQLITE_CONSTRAINT_CHECK"),
    (531, "SQLITE_CONSTRAINT_COMMITHOOK"),
    (787, "SQLITE_CONSTRAINT_FOREIGNKEY"),
    (1043, "SQLITE_CONSTRAINT_FUNCTION"),
    (1299, "SQLITE_CONSTRAINT_NOTNULL"),
    (1555, "SQLITE_CONSTRAINT_PRIMARYKEY"),
    (1811, "SQLITE_CONSTRAINT_TRIGGER"),
    (2067, "SQLITE_CONSTRAINT_UNIQUE"),
    (2323, "SQLITE_CONSTRAINT_VTAB"),
    (2579, "SQLITE_CONSTRAINT_ROWID"),
    (2835, "SQLITE_CONSTRAINT_PINNED"),
    (3091, "SQLITE_CONSTRAINT_DATATYPE"),
];

/// The error of one request or step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct HranaError {
    pub(crate) message: String,
    pub(crate) code: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) extended_code: Option<&'static str>,
    /// Whether the statement keeps the changes that it made before it failed, as with `OR FAIL`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) changes_kept: bool,
    /// The kind of a statement's error, for the log.
    #[serde(skip)]
    pub(crate) kind: ErrorKind,
}

impl HranaError {
    pub(crate) fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            code,
            extended_code: None,
            changes_kept: false,
            kind: ErrorKind::Other,
        }
    }

    /// Converts the error of a session.
    pub(crate) fn of(error: SessionError) -> Self {
        match error {
            SessionError::Statement(error) | SessionError::Aborted(error) => match error {
                StatementError { kind: ErrorKind::ResultTooLarge, message, .. } => {
                    Self::new(RESPONSE_TOO_LARGE, message)
                }
                StatementError { code, kind, message } => {
                    let error = Self::sqlite(code, for_client(kind, &message).into_owned());
                    Self { kind, changes_kept: kind == ErrorKind::ConstraintKept, ..error }
                }
            },
            SessionError::Node(error) => Self::of_node(&error),
        }
    }

    fn sqlite(code: i32, message: String) -> Self {
        let index = usize::try_from((code & 0xff) - 1).ok();
        let primary = index.and_then(|index| PRIMARY.get(index)).unwrap_or(&"SQLITE_UNKNOWN");
        let extended = EXTENDED.iter().find(|(known, _)| *known == code).map(|(_, name)| name);
        Self { extended_code: Some(extended.unwrap_or(primary)), ..Self::new(primary, message) }
    }

    fn of_node(error: &Error) -> Self {
        let code = match error.code() {
            Code::OutcomeUnknown => OUTCOME_UNKNOWN,
            Code::NotAuthorizedStatement | Code::DisallowedPragma | Code::Unauthorized => {
                "SQLITE_AUTH"
            }
            Code::ReadOnly => "SQLITE_READONLY",
            Code::DiskFull | Code::BudgetExceeded => "SQLITE_FULL",
            Code::BodyTooLarge => "SQLITE_TOOBIG",
            _ if *error == Error::Cancelled => "SQLITE_INTERRUPT",
            // Applications match on SQLite's message, "database is locked".
            _ if matches!(error, Error::EnqueueTimeout | Error::BehindLongWrite { .. }) => {
                return Self::new("SQLITE_BUSY", format!("database is locked: {error}"));
            }
            _ if error.is_retryable() => "UNAVAILABLE",
            _ => "SQLITE_ERROR",
        };
        Self::new(code, for_client(ErrorKind::Other, &error.message_for_sql()))
    }
}

/// The failure of a request as a whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejection {
    /// The HTTP status.
    pub status: u16,
    /// The error code.
    pub code: String,
    /// The error message.
    pub message: String,
}

impl Rejection {
    pub(crate) fn new(status: u16, code: &str, message: impl Into<String>) -> Self {
        Self { status, code: code.to_owned(), message: message.into() }
    }

    pub(crate) fn invalid_baton(problem: &str) -> Self {
        Self::new(400, "BATON_INVALID", format!("invalid baton: {problem}"))
    }
}

/// The body of a response whose status is not 200. JavaScript clients read `message` and `code`; Go reads `error`.
pub fn error_body(code: &str, message: &str) -> String {
    serde_json::json!({ "message": message, "code": code, "error": message }).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_codes_get_their_primary_and_extended_names() {
        let names = |code| {
            let failure = HranaError::sqlite(code, String::new());
            (failure.code, failure.extended_code.unwrap())
        };
        assert_eq!(names(2067), ("SQLITE_CONSTRAINT", "SQLITE_CONSTRAINT_UNIQUE"));
        assert_eq!(names(23), ("SQLITE_AUTH", "SQLITE_AUTH"));
        assert_eq!(names(266), ("SQLITE_IOERR", "SQLITE_IOERR"));
        assert_eq!(names(0).0, "SQLITE_UNKNOWN");
        for (code, name) in EXTENDED {
            assert!(name.starts_with(names(code).0), "{name}");
        }
    }
}
