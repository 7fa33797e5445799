//! Reads the tables of the error codes and of the exit codes from the source code.

use super::{Interface, identifiers};

/// Reads rows like `NotLeader "not_leader" 503 NotDone true`. A code may gain a status, or lose one
/// that was never sent, but its outcome and whether it invites a retry are fixed.
pub(super) fn parse_error_codes(rows: &str) -> Interface {
    let mut interface = Interface::default();
    for row in rows.lines() {
        let words: Vec<&str> = row.split_whitespace().collect();
        let [_, name, .., outcome, is_retryable] = words[..] else { panic!("{row}") };
        interface.offer(&format!("error {name}, {outcome}, retryable: {is_retryable}"));
    }
    interface
}

/// Reads variants like `Usage = 2`, and the match arms that give each error code its exit code.
pub(super) fn parse_exit_codes(code: &str) -> Interface {
    let mut interface = Interface::default();
    for line in code.lines() {
        if let [name, "=", number] = line.split_whitespace().collect::<Vec<_>>()[..] {
            interface.offer(&format!("exit code {} for {name}", number.trim_end_matches(',')));
        }
    }
    let (_, arms) = code.split_once("pub fn of_code").unwrap();
    for arm in arms.split(",\n") {
        let Some((codes, exit)) = arm.split_once("=> Exit::") else { continue };
        for code in codes.split("Code::").skip(1) {
            let name = identifiers(code).next().unwrap();
            interface.offer(&format!("exit code {exit} for the error {name}"));
        }
    }
    interface
}
