//! `.help`: lists the commands, explains one, or searches the manual.

use clap::ValueEnum as _;
use rq_sql::classify::{Kind, kind};
use rq_terminal::failure::Failure;

use super::{arguments::Arguments, passages::passages, schema::print};
use crate::{
    catalog::{ArgumentKind, COMMANDS, about, find, list, wrap},
    keywords::is_keyword,
    output::mode::Mode,
    shell::Shell,
};

/// The dot commands that take the same arguments as a command of `rqctl`.
const IN_RQCTL: [(&str, &str); 9] = [
    ("leader", "leader show"),
    ("ready", "health"),
    ("promote", "node promote"),
    ("demote", "node demote"),
    ("remove", "node remove"),
    ("backup", "backup create"),
    ("restore", "restore run"),
    ("load", "load"),
    ("boot", "boot"),
];

/// The text above the list of commands.
const BEFORE: &str = "\
A statement may span lines and ends with a semicolon. Ctrl-C cancels it, Ctrl-D exits.
.help WORD explains a command or searches the manual; .help prompt lists the keys.
";

/// `.help`.
pub(super) fn help(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let Some(name) = arguments.words.first() else {
        return print(shell, &format!("{BEFORE}{}", list(shell.connection.server)));
    };
    let command = match find(name) {
        Ok(command) => command,
        Err(mut failure)
            if is_keyword(name)
                && !matches!(kind(name), Kind::Begin | Kind::Commit | Kind::Rollback) =>
        {
            failure.message.push_str("\nThe SQL dialect is SQLite's: https://sqlite.org/lang.html; rqctl manual sql lists the differences");
            return Err(failure);
        }
        Err(failure) => {
            let found = search(&name.to_lowercase());
            return if found.is_empty() { Err(failure) } else { print(shell, found.trim_start()) };
        }
    };
    let mut text = format!(".{} {}", command.name, command.arguments).trim_end().to_owned();
    text.push_str(&format!("\n{}\n", wrap(&about(command, shell.connection.server), 0)));
    if !command.aliases.is_empty() {
        let names: Vec<_> = command.aliases.iter().map(|name| format!(".{name}")).collect();
        text.push_str(&format!("Aliases: {}\n", names.join(", ")));
    }
    if let Some((_, same)) = IN_RQCTL.iter().find(|(name, _)| *name == command.name) {
        text.push_str(&format!("Same as: rqctl {same}\n"));
    }
    if command.takes == ArgumentKind::Mode {
        for mode in Mode::value_variants().iter().filter_map(Mode::to_possible_value) {
            text.push_str(&format!(
                "  {:10}{}\n",
                mode.get_name(),
                mode.get_help().unwrap_or_default()
            ));
        }
    }
    text.extend(
        passages(command.name, &format!("`.{}", command.name)).iter().map(|it| paragraph(it)),
    );
    print(shell, &text)
}

/// Returns the commands and the manual passages that contain a word.
fn search(word: &str) -> String {
    let commands = COMMANDS.iter().filter(|command| command.help.to_lowercase().contains(word));
    let commands = commands.map(|command| format!(".{}: {}", command.name, command.help));
    commands.chain(passages(word, word)).map(|text| paragraph(&text)).collect()
}

fn paragraph(text: &str) -> String {
    format!("\n{}\n", wrap(text, 0))
}
