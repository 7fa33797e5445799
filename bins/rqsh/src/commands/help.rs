//! `.help`, and the list of commands in the program's own help.

use std::io::Write as _;

use rq_terminal::failure::Failure;

use super::{
    arguments::Arguments,
    find,
    table::{COMMANDS, Command, Run},
};
use crate::{access::Server, input::complete::is_keyword, shell::Shell};

/// Where in a line the explanations begin.
const USAGE_WIDTH: usize = 24;
/// The width of a command's description, so that the help fits in 80 columns.
const HELP_WIDTH: usize = 53;

/// Section headings, each printed above the first command of its section.
const HEADINGS: [(&str, &str); 6] = [
    ("tables", "What is in the database"),
    ("read", "Running SQL"),
    ("mode", "Results"),
    ("level", "The session"),
    ("status", "The cluster"),
    ("import", "Data in and out"),
];

/// The text above the list of commands.
const BEFORE: &str = "\
SQL may go over several lines and ends with a semicolon. Ctrl-C stops a statement, Ctrl-D leaves.

";

/// Says what a command does, and what the server lacks for it.
fn about(command: &Command, server: Option<Server>) -> String {
    let lack = match (server, command.name) {
        (Some(Server::Rq), "reap") => "keeps none",
        (Some(Server::Rqlite), "backup" | "dump") => "lacks --compress=zstd",
        (Some(Server::Rqlite), "level" | "at") => "does not say which level it used",
        _ => return command.help.to_owned(),
    };
    format!("{} [this server {lack}]", command.help)
}

/// Lists all commands.
pub(crate) fn list(server: Option<Server>) -> String {
    let mut text = String::new();
    for command in COMMANDS {
        if let Some((_, heading)) = HEADINGS.iter().find(|(first, _)| *first == command.name) {
            text.push_str(&format!("\n{heading}:\n"));
        }
        let usage = format!(".{} {}", command.name, command.arguments);
        let usage = usage.trim_end();
        let help = wrap(&about(command, server));
        if usage.len() < USAGE_WIDTH {
            text.push_str(&format!("{usage:USAGE_WIDTH$}{help}\n"));
        } else {
            text.push_str(&format!("{usage}\n{:USAGE_WIDTH$}{help}\n", ""));
        }
    }
    text
}

/// Wraps a command's description.
fn wrap(help: &str) -> String {
    let (mut text, mut column) = (String::new(), 0);
    for word in help.split(' ') {
        let width = word.chars().count();
        if column > 0 && column + width >= HELP_WIDTH {
            text.push_str(&format!("\n{:USAGE_WIDTH$}", ""));
            column = 0;
        } else if column > 0 {
            text.push(' ');
            column += 1;
        }
        text.push_str(word);
        column += width;
    }
    text
}

/// `.help`.
pub(super) fn help(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let Some(name) = arguments.one()? else {
        return print(shell, &format!("{BEFORE}{}", list(shell.server)));
    };
    let command = find(name).map_err(|mut failure| {
if is_keyword(name) { failure.message.push_str("\nSQL is that of SQLite, https://sqlite.org/lang.html; rqctl manual sql says what differs"); }
failure
})?;
    let mut text = format!(".{} {}", command.name, command.arguments).trim_end().to_owned();
    text.push_str(&format!("\n{}\n", about(command, shell.server)));
    if !command.other_names.is_empty() {
        let names: Vec<_> = command.other_names.iter().map(|name| format!(".{name}")).collect();
        text.push_str(&format!("Also: {}\n", names.join(", ")));
    }
    if let Run::Operator(words) = command.run {
        text.push_str(&format!("It is the same as: rqctl {}\n", words.join(" ")));
    }
    print(shell, &text)
}

fn print(shell: &mut Shell, text: &str) -> Result<(), Failure> {
    // A write fails if the user quits the pager early, which is not an error.
    drop(shell.target.write_all(text.as_bytes()));
    shell.target.finish()
}
