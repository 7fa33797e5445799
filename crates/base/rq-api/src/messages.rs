//! The text of errors that several parts of a node report.

use std::{borrow::Cow, fmt};

use rq_sql::ErrorKind;

use crate::{error::RELAY_FAILURE, status::REMOVED};

/// A node has failed to relay a request to another member. The cause follows this text.
#[derive(Clone, Copy, Debug)]
pub struct RelayFailure<'a> {
    /// The member's node ID.
    pub id: &'a str,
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

/// A node does not know the parameter with this name, perhaps because the client is newer. Tools
/// recognize this text, so it must not change.
#[derive(Clone, Copy, Debug)]
pub struct UnknownParameter<'a>(pub &'a str);

impl UnknownParameter<'_> {
    /// Whether `message` rejects a parameter of the URL or, in serde's words, a field of the body.
    pub fn matches(message: &str) -> bool {
        message.contains("unknown parameter") || message.contains("unknown field")
    }
}

impl fmt::Display for UnknownParameter<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "unknown parameter {:?}", self.0)
    }
}

/// The message of a statement's error as a client gets it. SQLite quotes a token of any length, such as the rest of a
/// script after an unclosed quote. The message of a constraint stays whole, because a trigger may have composed it.
pub fn for_client(kind: ErrorKind, message: &str) -> Cow<'_, str> {
    match kind {
        ErrorKind::Constraint | ErrorKind::ConstraintKept => Cow::Borrowed(message),
        _ => rq_text::shortened(message),
    }
}

#[cfg(test)]
mod tests {
    use serde::de::Error as _;

    use super::*;

    #[test]
    fn unknown_parameters_and_fields_are_recognized() {
        for (message, expected) in [
            (RelayFailure { id: "2" }.to_string(), false),
            (UnknownParameter("row").to_string(), true),
            (serde_json::Error::unknown_field("copy", &[]).to_string(), true),
        ] {
            assert_eq!(UnknownParameter::matches(&message), expected, "{message}");
        }
    }

    #[test]
    fn only_the_middle_of_a_long_message_is_left_out() {
        let long = format!("unrecognized token: \"'{}\"; advice", "é".repeat(100_000));
        let short = for_client(ErrorKind::Sql, &long);
        assert!(
            short.len() < 700
                && short.starts_with("unrecognized token: \"'é")
                && short.ends_with("é\"; advice"),
            "{short}"
        );

        assert_eq!(for_client(ErrorKind::Constraint, &long), long);
        assert_eq!(for_client(ErrorKind::Sql, &long[..1000]), &long[..1000]);
    }
}
