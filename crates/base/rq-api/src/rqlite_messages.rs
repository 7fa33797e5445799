//! Recognizes the errors of rqlite, which sends no codes.

use crate::error::Code;

/// The message for a node ID that no member has.
pub const NODE_NOT_FOUND: &str = "node not found in cluster";

/// The messages that have a code here.
const MESSAGES: [(&str, Code); 10] = [
    (NODE_NOT_FOUND, Code::Membership),
    ("store not open", Code::StoreNotOpen),
    ("store not ready", Code::StoreNotReady),
    ("leader not found", Code::LeaderNotFound),
    ("not leader", Code::NotLeader),
    ("stale read", Code::StaleRead),
    ("disallowed pragma", Code::DisallowedPragma),
    ("timed out enqueuing operation", Code::TimeoutBeforeProposal),
    ("leadership lost while committing log", Code::OutcomeUnknown),
    ("attempt to change database via query operation", Code::ReadOnly),
];

/// The code that this server would send with the error of a request or of a statement.
pub fn code_of(message: &str) -> Option<Code> {
    if message.starts_with("stepdown: ") {
        return Some(Code::Membership);
    }
    MESSAGES.into_iter().find(|(text, _)| *text == message).map(|(_, code)| code)
}
