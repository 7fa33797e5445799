//! The errors of SQLite that the applier recognizes by their text, and errors that it writes itself.
//!
//! The digest of a transaction's step includes its error, so even a new wording changes an effect.
//!
//! This file is [frozen](super): a change of its answers can make replicas differ.

use std::fmt;

/// Whether the parser has rejected a token. Unlike `is_syntax_error`, this excludes incomplete
/// input and unrecognized tokens.
pub fn is_unexpected_token(message: &str) -> bool {
    message.ends_with("syntax error")
}

/// Whether an expression names a column that does not exist. Unlike `missing_column`, this
/// excludes the column list of an INSERT.
pub fn is_missing_column_in_expression(message: &str) -> bool {
    message.starts_with("no such column")
}

/// Whether the authorizer has refused a statement or a function.
pub fn is_not_authorized(message: &str) -> bool {
    message.starts_with("not authorized")
}

/// The error for a write that has exceeded this number of steps.
#[derive(Clone, Copy, Debug)]
pub struct StepsExceeded(pub u64);

impl fmt::Display for StepsExceeded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "statement stopped: its request needs more than {} steps, the limit of one request's work",
            self.0
        )
    }
}

/// The error for a write that needs more disk space than one request may take.
#[derive(Clone, Copy, Debug)]
pub struct SpaceExceeded<'a> {
    /// The ID of the node whose disk sets the limit.
    pub node: &'a str,
    /// The bytes that the node has free, or can free.
    pub free: u64,
    /// The bytes that one request may write.
    pub budget: u64,
}

impl fmt::Display for SpaceExceeded<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let size = |bytes: u64| match bytes {
            ..10_000_000 => format!("{} kB", bytes / 1000),
            _ => format!("{} MB", bytes / 1_000_000),
        };
        write!(
            f,
            "database or disk is full: the request would write more than {}, its limit while node {} \
             has {} free; split it, for example with rqctl batch",
            size(self.budget),
            self.node,
            size(self.free)
        )
    }
}
