//! Encodes an [`Error`], so that the node that forwarded a request gets the same error as on the leader.
//!
//! Error numbers are never reused. An unknown number from a newer version becomes an unknown outcome, which is the safe
//! assumption.

use rq_api::error::Code;
use rq_text::older_releases;

use crate::{
    Error, Member,
    base::error_codes::{self, ErrorCodes},
};

/// The values of `second` that tell apart the errors with number 15. Releases before 0.8.0 send 0.
const UNKNOWN_CALL: u64 = 1;
const DATABASE_CHANGED: u64 = 2;
const READ_TRANSACTION_EXPIRED: u64 = 3;
const OTHER_REQUEST_ERROR: u64 = 4;

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct ErrorMessage {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(string, tag = "2")]
    text: String,
    #[prost(uint64, tag = "3")]
    first: u64,
    #[prost(uint64, tag = "4")]
    second: u64,
    #[prost(message, optional, tag = "5")]
    leader: Option<MemberMessage>,
    #[prost(message, optional, tag = "6")]
    codes: Option<ErrorCodes>,
    /// The name of the error's code, if its number does not determine that. Releases before 0.10.0 send none.
    #[prost(string, tag = "7")]
    code: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct MemberMessage {
    #[prost(string, tag = "1")]
    id: String,
    #[prost(string, tag = "2")]
    raft_addr: String,
    #[prost(string, tag = "3")]
    api_url: String,
    #[prost(bool, tag = "4")]
    voter: bool,
}

impl From<Error> for ErrorMessage {
    fn from(error: Error) -> Self {
        let empty = Self::default();
        let plain = |kind| Self { kind, ..empty.clone() };
        let with_text = |kind, text: String| Self { kind, text, ..empty.clone() };
        let of_request = |second, text| Self { second, ..with_text(15, text) };
        match error {
            Error::Refused(code, reason) => Self { code: code.to_string(), ..with_text(1, reason) },
            // Only a join request can reach a read-only node.
            Error::ReadOnly => with_text(20, error.to_string()),
            Error::NotOpen => plain(2),
            Error::NotReady => plain(3),
            Error::LeaderNotFound => plain(4),
            Error::NotLeader { leader } => Self {
                kind: 5,
                leader: leader.map(|Member { id, raft_addr, api_url, voter }| MemberMessage {
                    id,
                    raft_addr,
                    api_url,
                    voter,
                }),
                ..empty
            },
            Error::StaleRead => plain(6),
            Error::DeadlineExceeded => plain(7),
            Error::EnqueueTimeout => plain(8),
            // Older versions ignore the cause.
            Error::BehindLongWrite { is_node_limit, cause } => {
                with_text(if is_node_limit { 8 } else { 7 }, cause)
            }
            Error::Cancelled => Self { first: 1, ..with_text(15, error.to_string()) },
            Error::WaitTimeout { index } => Self { first: index, ..plain(9) },
            Error::DiskFull { free, floor, message } => {
                Self { first: free, second: floor, ..with_text(10, message.unwrap_or_default()) }
            }
            Error::ApplyStalled { index, reason } => Self { first: index, ..with_text(11, reason) },
            Error::TooLarge { bytes, max } => Self { first: bytes, second: max, ..plain(12) },
            Error::Overloaded => plain(13),
            // Older versions decode this as `Overloaded`, which also means that nothing was done.
            Error::Loading => Self { first: 1, ..plain(13) },
            Error::ShuttingDown => plain(14),
            Error::Request(code, reason) => {
                Self { code: code.to_string(), ..of_request(OTHER_REQUEST_ERROR, reason) }
            }
            Error::UnknownCall(reason) => of_request(UNKNOWN_CALL, reason),
            Error::DatabaseChanged => of_request(DATABASE_CHANGED, error.to_string()),
            Error::ReadTransactionExpired => {
                of_request(READ_TRANSACTION_EXPIRED, error.to_string())
            }
            Error::OutcomeUnknown(reason) => with_text(16, reason),
            Error::Stopped(reason) => with_text(17, reason),
            Error::Unauthorized(what) => with_text(18, what.to_owned()),
            Error::Unreachable(reason) => {
                Self { codes: Some(ErrorCodes::of(&reason)), ..with_text(19, reason.text) }
            }
            Error::Membership(reason) => with_text(20, reason),
        }
    }
}

impl From<ErrorMessage> for Error {
    fn from(message: ErrorMessage) -> Self {
        let ErrorMessage { kind, text, first, second, leader, codes, code } = message;
        let code = Code::from_name(&code);
        match kind {
            1 => Self::Refused(code.unwrap_or_else(|| code_of_older_refusal(&text)), text),
            2 => Self::NotOpen,
            3 => Self::NotReady,
            4 => Self::LeaderNotFound,
            5 => Self::NotLeader {
                leader: leader.map(|MemberMessage { id, raft_addr, api_url, voter }| Member {
                    id,
                    raft_addr,
                    api_url,
                    voter,
                }),
            },
            6 => Self::StaleRead,
            7 | 8 if !text.is_empty() => {
                Self::BehindLongWrite { is_node_limit: kind == 8, cause: text }
            }
            7 => Self::DeadlineExceeded,
            8 => Self::EnqueueTimeout,
            9 => Self::WaitTimeout { index: first },
            10 if text.is_empty() => Self::disk_full(first, second),
            10 => Self::DiskFull { free: first, floor: second, message: Some(text) },
            11 => Self::ApplyStalled { index: first, reason: text },
            12 => Self::TooLarge { bytes: first, max: second },
            13 if first == 1 => Self::Loading,
            13 => Self::Overloaded,
            14 => Self::ShuttingDown,
            15 if first == 1 => Self::Cancelled,
            15 => match second {
                0 => request_error_of_older_peer(text),
                UNKNOWN_CALL => Self::UnknownCall(text),
                DATABASE_CHANGED => Self::DatabaseChanged,
                READ_TRANSACTION_EXPIRED => Self::ReadTransactionExpired,
                _ => Self::Request(code.unwrap_or_else(|| code_of_older_failure(&text)), text),
            },
            17 => Self::Stopped(text),
            18 => Self::Unauthorized(text),
            19 => Self::Unreachable(error_codes::received(text, codes.as_ref())),
            20 => Self::Membership(text),
            // Number 16, and any number that a newer version has added.
            _ => Self::OutcomeUnknown(text),
        }
    }
}

/// Tells apart the errors that share a number. Releases before 0.8.0 know only their text.
fn request_error_of_older_peer(text: String) -> Error {
    if older_releases::is_unknown_call(&text) {
        Error::UnknownCall(text)
    } else if older_releases::is_database_changed(&text) {
        Error::DatabaseChanged
    } else if older_releases::is_read_transaction_expired(&text) {
        Error::ReadTransactionExpired
    } else {
        Error::Request(code_of_older_failure(&text), text)
    }
}

fn code_of_older_refusal(text: &str) -> Code {
    if older_releases::is_not_authorized(text) {
        Code::NotAuthorizedStatement
    } else if older_releases::is_disallowed_pragma(text) {
        Code::DisallowedPragma
    } else {
        Code::InvalidRequest
    }
}

/// The general code has the status and the exit code that such a failure has always had.
fn code_of_older_failure(text: &str) -> Code {
    if older_releases::is_space_limit(text) { Code::BudgetExceeded } else { Code::SqliteFailure }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typed_errors_keep_the_encoding_of_released_versions() {
        let unknown = |text: &'static str| (Error::UnknownCall(text.to_owned()), text);
        for (error, text) in [
            (
                Error::DatabaseChanged,
                "the database was changed while the text was run on a copy of it: load it again",
            ),
            (
                Error::ReadTransactionExpired,
                "sql: transaction has already been committed or rolled back",
            ),
            unknown("malformed request: empty request"),
            unknown("a request without content"),
        ] {
            let released =
                ErrorMessage { kind: 15, text: text.to_owned(), ..ErrorMessage::default() };
            assert_eq!(ErrorMessage { second: 0, ..error.clone().into() }, released);
            for sent in [error.clone(), Error::internal(text)] {
                assert_eq!(Error::from(ErrorMessage::from(sent.clone())), sent);
            }
            assert_eq!(Error::from(released), error);
        }
    }

    #[test]
    fn a_code_travels_in_a_field_that_older_releases_neither_send_nor_need() {
        let space = rq_sql::messages::SpaceExceeded { node: "1", free: 9, budget: 3 }.to_string();
        for (error, kind) in [
            (Error::Request(Code::BudgetExceeded, space), 15),
            (Error::Request(Code::SqliteFailure, "another failure".to_owned()), 15),
            (Error::Refused(Code::NotAuthorizedStatement, "not authorized: a".to_owned()), 1),
            (Error::Refused(Code::DisallowedPragma, "disallowed pragma: a".to_owned()), 1),
            (Error::Refused(Code::InvalidRequest, "another refusal".to_owned()), 1),
        ] {
            let sent = ErrorMessage::from(error.clone());
            assert_eq!((sent.kind, &sent.text), (kind, &error.to_string()));
            assert_eq!(Error::from(ErrorMessage { code: String::new(), ..sent }), error);
        }
        for code in rq_api::error::TABLE.iter().map(|entry| entry.code) {
            let text = || "not authorized".to_owned();
            for error in [Error::Refused(code, text()), Error::Request(code, text())] {
                assert_eq!(Error::from(ErrorMessage::from(error.clone())), error);
            }
        }
    }

    #[test]
    fn the_tools_recognize_a_store_that_is_not_open() {
        assert!(rq_text::peer::PeerErrorKind::NotOpen.is_in(&Error::NotOpen.to_string()));
    }
}
