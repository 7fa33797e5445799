//! The commands that a node advises when it cannot apply a log entry.
//!
//! `rqctl` finds the node that awaits a decision by this advice in the node's status.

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

impl RecoverCommand<'_> {
    /// Whether `remedy` advises this command.
    pub fn is_in(self, remedy: &str) -> bool {
        let command = self.to_string();
        remedy.split(&command).skip(1).any(|rest| !rest.starts_with(char::is_alphanumeric))
    }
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
    fn only_the_advised_command_is_recognized() {
        let commands =
            [RecoverCommand::Skip(5), RecoverCommand::Skip(50), RecoverCommand::Apply(5)];
        for advised in commands {
            for command in commands {
                assert_eq!(command.is_in(&format!("Run {advised}")), command == advised);
                assert_eq!(command.is_in(&format!("{advised}, then wait")), command == advised);
            }
        }
    }

    #[test]
    fn a_node_id_is_quoted_for_the_shell() {
        let command = RecoverCommand::RepairFrom("a; b");
        assert_eq!(command.to_string(), "rqctl recover repair --from 'a; b'");
    }
}
