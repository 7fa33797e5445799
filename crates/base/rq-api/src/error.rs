//! The table of error codes: stable, and the same for the API, the tools and the documents.
//!
//! A code tells a program three things: the kind of failure, whether the request certainly had no effect, and whether a
//! retry makes sense. [`TABLE`] holds these facts. Codes are never renamed, and never change their meaning.

use std::fmt;

use rq_sql::ErrorKind;

/// The start of the message with which a node reports that it has failed to relay a request to another member.
pub const RELAY_FAILURE: &str = "cannot relay to node";

/// What is known about the effect of a request that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Outcome {
    /// It certainly had no effect, and will have none.
    NotDone,
    /// It may have had its effect, or may still have it.
    Unknown,
}

/// The table entry of an error code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The code.
    pub code: Code,
    /// Its stable name.
    pub name: &'static str,
    /// The usual status of an HTTP response that fails with it; [`Code::statuses`] has all. Failures of
    /// single statements, and those that the compatible API reports in a JSON body, come with 200.
    pub status: u16,
    /// What is known about the effect of the statement, or of the request that fails as a whole. If other statements of
    /// the request may remain in effect, less is known.
    pub outcome: Outcome,
    /// Whether the same request is likely to succeed a moment later.
    pub is_retryable: bool,
    /// What it means and what to do.
    pub sentence: &'static str,
}

/// Makes [`Code`] and [`TABLE`] from one list: variant, name, usual status, other statuses, outcome,
/// whether retryable, sentence.
macro_rules! codes {
    ($($code:ident $name:literal $status:literal $([$($other:literal)*])? $outcome:ident $retryable:literal $sentence:literal)*) => {
        /// What kind of failure. [`Code::name`] is the stable name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Code {
            $(#[doc = $sentence] $code,)*
        }

        /// All codes, in the order of [`Code`].
        pub static TABLE: &[Entry] = &[
            $(Entry {
                code: Code::$code,
                name: $name,
                status: $status,
                outcome: Outcome::$outcome,
                is_retryable: $retryable,
                sentence: $sentence,
            },)*
        ];

        impl Code {
            /// The statuses with which a response can have this code, the usual one first. Endpoints
            /// that return no SQL results respond with 500 in place of 200.
            pub fn statuses(self) -> &'static [u16] {
                match self {
                    $(Self::$code => &[$status $($(, $other)*)?],)*
                }
            }
        }
    };
}

codes! {
    SqlError "sql_error" 200 NotDone false
        "SQLite rejected the statement because of its syntax or a name in it. Correct the statement."
    ConstraintViolation "constraint_violation" 200 NotDone false
        "The statement would violate a constraint: UNIQUE, NOT NULL, CHECK, FOREIGN KEY, a RAISE, or a STRICT type."
    NotAuthorizedStatement "not_authorized_statement" 200 NotDone false
        "The statement is of a kind that is not allowed here: ATTACH, some PRAGMAs, internal tables."
    ReadOnly "read_only" 200 [403] NotDone false
        "A write was sent to an endpoint that only reads. Use /db/execute or /db/request."
    BadParameters "bad_parameters" 200 NotDone false
        "The parameters do not match the statement: one has no value, or a name is invalid."
    BudgetExceeded "budget_exceeded" 200 NotDone false
        "The statement would take more steps or disk space than one request may. Split it, or raise the limit."
    ResultTooLarge "result_too_large" 200 Unknown false
        "The result has more rows or bytes than a response may hold. A write has still taken effect; only its result is missing."
    QueryTimeout "query_timeout" 200 [503] NotDone true
        "The read timed out."
    Cancelled "cancelled" 200 NotDone true
        "The read was cancelled: the client disconnected, or the read was blocking a checkpoint."
    ValueNotRepresentable "value_not_representable" 200 Unknown false
        "A value cannot be represented in JSON: an infinite number under -compat-strict-infinity, or bytes that are not UTF-8 in a column that was already sent as text. A write has still taken effect."
    TransactionMisuse "transaction_misuse" 200 NotDone false
        "BEGIN, COMMIT, ROLLBACK, SAVEPOINT or RELEASE was used out of place, or a transaction was left open."
    TooBig "too_big" 200 NotDone false
        "A text, value or expression is beyond a limit of SQLite."
    SqliteFailure "sqlite_failure" 200 NotDone false
        "SQLite reported another failure; its message says which."
    DisallowedPragma "disallowed_pragma" 200 NotDone false
        "A statement of the request asks for another file, a checkpoint, or another journal mode. The whole request is refused."
    StoreNotOpen "store_not_open" 503 [200] NotDone true
        "The node is starting and has not opened its database yet."
    StoreNotReady "store_not_ready" 503 [200] NotDone true
        "The node is open but not ready to serve yet."
    LeaderNotFound "leader_not_found" 503 [500] NotDone true
        "The node knows no leader: an election is in progress, or a majority is not reachable."
    NotLeader "not_leader" 200 [409 503] NotDone true
        "The node that had to run the request is no longer the leader."
    StaleRead "stale_read" 200 NotDone true
        "The data of this node is older than the read allows."
    DiskFull "disk_full" 507 NotDone true
        "Free space is below the configured minimum. Reads and deletions continue; other writes are accepted again when there is space."
    Overloaded "overloaded" 503 NotDone true
        "Too many requests are waiting. Wait as long as Retry-After says."
    QueueFull "queue_full" 503 NotDone true
        "The queue of writes is full. Wait as long as Retry-After says."
    QueueTimeout "queue_timeout" 408 Unknown false
        "A queued write was not processed within the client's timeout. It is still queued and may yet be done."
    BodyTooLarge "body_too_large" 413 [400] NotDone false
        "The body of the request has more bytes, statements or parameters than allowed. Split it."
    HeadersTooLarge "headers_too_large" 431 NotDone false
        "The request line or the headers are too long. Send the statement in the body."
    InvalidRequest "invalid_request" 400 [200 403 409 503] NotDone false
        "The request is malformed, or with status 409, conflicts with the state of the cluster."
    Unauthorized "unauthorized" 401 [403] NotDone false
        "The credentials are missing or wrong, or do not permit this."
    NotFound "not_found" 404 NotDone false
        "There is no endpoint at this path."
    MethodNotAllowed "method_not_allowed" 405 NotDone false
        "This path does not accept this method."
    NotImplemented "not_implemented" 501 [200] NotDone false
        "This version does not support the operation."
    ShuttingDown "shutting_down" 503 NotDone true
        "The node is stopping. Send the request to another."
    TimeoutBeforeProposal "timeout_before_proposal" 503 [200 408] NotDone true
        "The request timed out in the queue and was dropped before it was proposed."
    OutcomeUnknown "outcome_unknown" 200 [503] Unknown false
        "The write was proposed, but its outcome is unknown: leadership or the connection was lost. Check with a read at level strong before retrying it."
    ForwardFailed "forward_failed" 200 NotDone true
        "The request could not be forwarded to the leader; nothing of it was sent."
    Membership "membership" 500 [404 409 421] NotDone false
        "The membership of the cluster cannot be changed in this way; the message says why."
    NotArchived "not_archived" 202 Unknown false
        "The write is done, but it was not in the archive within the client's timeout. Do not repeat it."
    Internal "internal" 500 [200 503] Unknown false
        "Internal error. See the node's log for details."
}

impl Code {
    /// The table entry of an error code.
    pub fn entry(self) -> &'static Entry {
        &TABLE[self as usize]
    }

    /// The stable name.
    pub fn name(self) -> &'static str {
        self.entry().name
    }

    /// The code with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        TABLE.iter().find(|entry| entry.name == name).map(|entry| entry.code)
    }

    /// See [`Entry::outcome`].
    pub fn outcome(self) -> Outcome {
        self.entry().outcome
    }

    /// The value of the header [`ERROR`](crate::headers::ERROR): `CODE; outcome=not-done` or `CODE; outcome=unknown`.
    pub fn header_value(self) -> String {
        self.header_value_with(self.outcome())
    }

    /// The header value with an outcome that overrides the table's.
    pub fn header_value_with(self, outcome: Outcome) -> String {
        format!("{}; outcome={outcome}", self.name())
    }
}

/// Parses the value of the header [`ERROR`](crate::headers::ERROR). An unknown code comes from a newer server; an unknown outcome counts as
/// [`Outcome::Unknown`].
pub fn read_header(value: &str) -> (Option<Code>, Outcome) {
    let (name, rest) = value.split_once(';').unwrap_or((value, ""));
    let outcome = match rest.trim().strip_prefix("outcome=") {
        Some("not-done") => Outcome::NotDone,
        Some(_) | None => Outcome::Unknown,
    };
    (Code::from_name(name.trim()), outcome)
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotDone => "not-done",
            Self::Unknown => "unknown",
        })
    }
}

impl From<ErrorKind> for Code {
    fn from(kind: ErrorKind) -> Self {
        match kind {
            ErrorKind::Sql => Self::SqlError,
            ErrorKind::Constraint | ErrorKind::ConstraintKept => Self::ConstraintViolation,
            ErrorKind::NotAuthorized => Self::NotAuthorizedStatement,
            ErrorKind::ReadOnly => Self::ReadOnly,
            ErrorKind::Parameters => Self::BadParameters,
            ErrorKind::Budget | ErrorKind::StepLimit => Self::BudgetExceeded,
            ErrorKind::ResultTooLarge => Self::ResultTooLarge,
            ErrorKind::Timeout => Self::QueryTimeout,
            ErrorKind::Cancelled => Self::Cancelled,
            ErrorKind::Value => Self::ValueNotRepresentable,
            ErrorKind::Transaction | ErrorKind::LockHoldLimit => Self::TransactionMisuse,
            ErrorKind::TooBig => Self::TooBig,
            ErrorKind::Other => Self::SqliteFailure,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_complete_ordered_and_without_duplicates() {
        for (index, entry) in TABLE.iter().enumerate() {
            assert_eq!(entry.code as usize, index, "{}", entry.name);
            assert_eq!(Code::from_name(entry.name), Some(entry.code));
            assert!(entry.name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_'));
            assert!(entry.sentence.ends_with('.'), "{}", entry.name);
            assert!((200..600).contains(&entry.status));
        }
        assert_eq!(Code::Internal as usize + 1, TABLE.len());
    }

    #[test]
    fn the_header_names_code_and_outcome() {
        assert_eq!(Code::SqlError.header_value(), "sql_error; outcome=not-done");
        assert_eq!(Code::OutcomeUnknown.header_value(), "outcome_unknown; outcome=unknown");
        assert_eq!(
            Code::Internal.header_value_with(Outcome::NotDone),
            "internal; outcome=not-done"
        );
    }

    #[test]
    fn the_header_is_read_back() {
        for entry in TABLE {
            let read = read_header(&entry.code.header_value());
            assert_eq!(read, (Some(entry.code), entry.outcome));
        }
        assert_eq!(read_header("brand_new; outcome=not-done"), (None, Outcome::NotDone));
        assert_eq!(read_header("sql_error"), (Some(Code::SqlError), Outcome::Unknown));
        assert_eq!(read_header(""), (None, Outcome::Unknown));
    }

    #[test]
    fn retrying_is_advised_only_when_nothing_was_done() {
        for entry in TABLE {
            assert!(!entry.is_retryable || entry.outcome == Outcome::NotDone, "{}", entry.name);
        }
    }
}
