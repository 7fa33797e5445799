//! Encodes an [`Error`], so that the node that forwarded a request gets the same error as on the leader.
//!
//! Error numbers are never reused. An unknown number from a newer version becomes an unknown outcome, which is the safe
//! assumption.

use rq_api::error::Code;

use crate::{
    Error, Member,
    base::error_codes::{self, ErrorCodes},
};

/// The values of `second` that tell apart the errors with number 15.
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
    /// The name of the error's code, if its number does not determine that.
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
            1 => Self::Refused(code.unwrap_or(Code::InvalidRequest), text),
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
                UNKNOWN_CALL => Self::UnknownCall(text),
                DATABASE_CHANGED => Self::DatabaseChanged,
                READ_TRANSACTION_EXPIRED => Self::ReadTransactionExpired,
                _ => Self::Request(code.unwrap_or(Code::SqliteFailure), text),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_that_share_a_number_stay_distinct() {
        let unknown_call = Error::UnknownCall("a request without content".to_owned());
        for error in [Error::DatabaseChanged, Error::ReadTransactionExpired, unknown_call] {
            for sent in [Error::internal(error.to_string()), error] {
                assert_eq!(Error::from(ErrorMessage::from(sent.clone())), sent);
            }
        }
    }

    #[test]
    fn every_code_is_transmitted() {
        for code in rq_api::error::TABLE.iter().map(|entry| entry.code) {
            let text = || "not authorized".to_owned();
            for error in [Error::Refused(code, text()), Error::Request(code, text())] {
                assert_eq!(Error::from(ErrorMessage::from(error.clone())), error);
            }
        }
    }
}
