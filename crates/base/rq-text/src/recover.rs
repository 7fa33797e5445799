//! The commands that a node advises when it cannot apply a log entry.

use std::fmt;

use crate::command_line;

/// A command of `rqctl recover`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecoverCommand<'a> {
    /// Skips the entry with this index.
    Skip(u64),
    /// Applies the entry with this index, despite another version of SQLite.
    Apply(u64),
    /// Gives all nodes the database of the node with this ID.
    RepairFrom(&'a str),
}

impl fmt::Display for RecoverCommand<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Skip(index) => write!(f, "rqctl recover skip {index}"),
            Self::Apply(index) => write!(f, "rqctl recover apply {index}"),
            Self::RepairFrom(id) => {
                write!(f, "rqctl recover repair --from {}", command_line(&[id]))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_id_is_quoted_for_the_shell() {
        let command = RecoverCommand::RepairFrom("a; b");
        assert_eq!(command.to_string(), "rqctl recover repair --from 'a; b'");
    }
}
