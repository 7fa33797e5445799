//! What the exit codes mean to a user. The help of both tools and the manual's table are generated from this list.

use std::fmt::Write as _;

use crate::failure::Exit;

/// Each exit code and its meaning, in ascending order.
pub const MEANINGS: [(u8, &str); 18] = [
    (0, "Success, or nothing to do"),
    (Exit::Failed as u8, "A failure that no other code describes"),
    (Exit::Usage as u8, "Invalid command line, dot command or profile"),
    (Exit::Sql as u8, "SQL was rejected, or part of the task failed"),
    (Exit::Unauthorized as u8, "Credentials or a key are missing or wrong, or lack the permission"),
    (Exit::Unreachable as u8, "No node is reachable, or TLS failed"),
    (Exit::NotReady as u8, "The cluster is not ready, or a read would be stale"),
    (
        Exit::OutcomeUnknown as u8,
        "Outcome unknown: check the data at level strong before you retry",
    ),
    (Exit::Invalid as u8, "A file is damaged, a check failed, or a certificate is expiring"),
    (Exit::NotFound as u8, "Not found"),
    (Exit::Locked as u8, "Another run holds the lock"),
    (Exit::Refused as u8, "Not confirmed, or refused for safety"),
    (Exit::Incompatible as u8, "The server's version does not support this"),
    (Exit::WouldChange as u8, "With --exit-code: a dry run or diff found a change"),
    (Exit::TimedOut as u8, "Timed out"),
    (Exit::HungUp as u8, "Stopped by SIGHUP"),
    (Exit::Interrupted as u8, "Stopped by Ctrl-C"),
    (Exit::Terminated as u8, "Stopped by SIGTERM"),
];

/// The section on exit codes in the help of a tool.
pub fn help() -> String {
    let mut text = "Exit codes of rqctl and rqsh (treat any other as a failure):".to_owned();
    for (code, meaning) in MEANINGS {
        _ = write!(text, "\n{code:>5}  {meaning}");
    }
    text
}
