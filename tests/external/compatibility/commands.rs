//! Reads the commands, flags, values and environment variables of the three programs.

use super::{Interface, identifiers};

/// Reads the concatenated man pages.
pub(super) fn parse_man_pages(pages: &str) -> Interface {
    let pages =
        pages.replace(r"\-", "-").replace(r"\fB", "").replace(r"\fI", "").replace(r"\fR", "");
    let mut interface = Interface::default();
    let (mut program, mut previous_line) = ("", "");
    // The command that is being described, and its latest flag or positional argument.
    let (mut command, mut argument) = (String::new(), String::new());
    let mut position = 0_u32;
    for line in pages.lines() {
        if let Some(title) = line.strip_prefix(".TH ") {
            program = text_before(title, " ");
        } else if line.starts_with(".SH ") {
            command = program.to_owned();
            interface.offer(&command);
            position = 0;
        } else if let Some(usage) = line.strip_prefix(".SS ") {
            command = add_command(&mut interface, usage.trim_matches('"'));
            position = 0;
        } else if previous_line == ".TP" && line.starts_with('-') {
            argument = add_flag(&mut interface, &command, text_before(line, " [default"));
        } else if previous_line == ".TP" {
            position += 1;
            argument = format!("{command}, argument {position}");
            interface.offer(&argument);
            if line.starts_with('<') {
                interface.demand(&command, &format!("requires argument {position}"));
            }
        } else if previous_line.starts_with(".IP ") {
            interface.offer(&format!("{argument}, value {}", text_before(line, ": ")));
        }
        for word in identifiers(line) {
            if word.starts_with("RQ_") || word.starts_with("RQSH_") {
                interface.offer(&format!("{program}, environment variable {word}"));
            }
        }
        previous_line = line;
    }
    interface
}

/// Adds a command with a usage such as `rqctl recover repair --from <NODE>`, and returns its name.
fn add_command(interface: &mut Interface, usage: &str) -> String {
    let is_name = |word: &&str| word.starts_with(char::is_lowercase);
    let command = usage.split(' ').take_while(is_name).collect::<Vec<_>>().join(" ");
    interface.offer(&command);
    // A usage names only the required flags.
    for word in usage.split(' ') {
        if word.starts_with("--") {
            interface.demand(&command, &format!("requires {word}"));
        } else if word.starts_with("<--") {
            interface.demand(&command, "requires one of several flags");
        }
    }
    if usage.ends_with(" <COMMAND>") {
        interface.demand(&command, "requires a subcommand");
    }
    command
}

/// Adds a flag with a heading such as `-o, --output <MODE>` or `-fk[=<bool>]`, and returns its name.
fn add_flag(interface: &mut Interface, command: &str, heading: &str) -> String {
    let (short, long) = heading.split_once(", ").unwrap_or(("", heading));
    let flag = format!("{command} {}", text_before(text_before(long, " "), "["));
    interface.offer(&flag);
    if !short.is_empty() {
        interface.offer(&format!("{flag}, short form {short}"));
    }
    if long.contains('<') {
        interface.offer(&format!("{flag} with a value"));
    }
    if !long.contains(" <") {
        interface.offer(&format!("{flag} without a value"));
    }
    flag
}

/// Reads lines with clap's attributes for aliases, which the man pages omit.
pub(super) fn parse_aliases(attributes: &str) -> Interface {
    let mut interface = Interface::default();
    let mut aliases = Vec::new();
    for line in attributes.lines() {
        let (_, attribute) = line.split_once("alias").unwrap();
        let (_, value) = attribute.split_once("= ").unwrap();
        let end = if value.starts_with('[') { "]" } else { "," };
        for alias in string_literals(text_before(value, end)) {
            // Several commands may define the same alias.
            aliases.push(alias);
            let count = aliases.iter().filter(|other| **other == alias).count();
            interface.offer(&format!("alias {alias} (definition {count})"));
        }
    }
    interface
}

/// Reads rows of the shell's table of commands, which begin like `Exit "exit" or "quit" ("[CODE]")`.
pub(super) fn parse_dot_commands(rows: &str) -> Interface {
    let mut interface = Interface::default();
    for row in rows.lines() {
        let (head, rest) = row.split_once(" (\"").unwrap();
        let names = string_literals(head);
        for name in &names {
            interface.offer(&format!("rqsh .{name}"));
        }
        for word in text_before(rest, "\"").split([' ', '[', ']']) {
            if word.starts_with("--") {
                interface.offer(&format!("rqsh .{} {word}", names[0]));
            }
        }
    }
    interface
}

/// Returns the text before the first `end`, or else all of the text.
fn text_before<'a>(text: &'a str, end: &str) -> &'a str {
    text.split_once(end).map_or(text, |(before, _)| before)
}

fn string_literals(code: &str) -> Vec<&str> {
    code.split('"').skip(1).step_by(2).collect()
}
