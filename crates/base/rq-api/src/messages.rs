//! Errors that released versions recognize by their text, which therefore must not change.

use std::fmt;

use rq_text::older_releases;

use crate::{error::RELAY_FAILURE, status::REMOVED};

/// A node has failed to relay a request to another member. The cause follows this text.
#[derive(Clone, Copy, Debug)]
pub struct RelayFailure<'a> {
    /// The member's node ID.
    pub id: &'a str,
}

impl RelayFailure<'_> {
    /// Whether `message` reports such a failure. Needed only for nodes before 0.8, which do not
    /// send [`RELAY_FAILED`](crate::headers::RELAY_FAILED).
    pub fn matches(message: &str) -> bool {
        older_releases::is_relay_failure(message)
    }
}

impl fmt::Display for RelayFailure<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{RELAY_FAILURE} {:?}", self.id)
    }
}

/// A node was removed from its cluster.
#[derive(Clone, Copy, Debug)]
pub struct Removal<'a> {
    /// When the node learned of its removal.
    pub time: &'a str,
}

impl Removal<'_> {
    /// Whether a line of `/readyz` reports a removal. Needed only for nodes before 0.10, which do
    /// not send [`REMOVED`](crate::headers::REMOVED).
    pub fn matches(line: &str) -> bool {
        older_releases::is_removal(line)
    }
}

impl fmt::Display for Removal<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{REMOVED}{}; to add it again, move its data directory aside, and start it with an \
             empty data directory and -join",
            self.time
        )
    }
}

/// A node does not know the parameter with this name, perhaps because the client is newer.
#[derive(Clone, Copy, Debug)]
pub struct UnknownParameter<'a>(pub &'a str);

impl UnknownParameter<'_> {
    /// Whether `message` rejects a parameter of the URL or, in serde's words, a field of the body.
    pub fn matches(message: &str) -> bool {
        older_releases::is_unknown_parameter(message)
    }
}

impl fmt::Display for UnknownParameter<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "unknown parameter {:?}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use serde::de::Error as _;

    use super::*;

    #[test]
    fn each_message_is_recognized_only_by_its_own_type() {
        for (message, expected) in [
            (RelayFailure { id: "2" }.to_string(), [true, false, false]),
            (Removal { time: "2026-01-01T00:00:00Z" }.to_string(), [false, true, false]),
            (UnknownParameter("row").to_string(), [false, false, true]),
            (serde_json::Error::unknown_field("copy", &[]).to_string(), [false, false, true]),
        ] {
            let found = [
                RelayFailure::matches(&message),
                Removal::matches(&message),
                UnknownParameter::matches(&message),
            ];
            assert_eq!(found, expected, "{message}");
        }
    }
}
