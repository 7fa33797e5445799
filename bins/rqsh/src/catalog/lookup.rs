//! Finds a dot command by name, alias or prefix, and suggests one for an unknown name.

use rq_terminal::failure::{Exit, Failure};

use super::table::{ArgumentKind, COMMANDS, Command};
use crate::similar::nearest;

/// The commands that change the database.
pub(crate) const DATA_COMMANDS: [&str; 7] =
    ["undo", "batch", "shrink", "import", "restore", "load", "boot"];

/// The commands that change the cluster.
pub(crate) const CLUSTER_COMMANDS: [&str; 6] =
    ["promote", "demote", "remove", "stepdown", "snapshot", "reap"];

/// Commands of psql and sqlite3, with advice on their equivalents here.
const FOREIGN_COMMANDS: [(&str, &str); 14] = [
    ("dv", ".tables lists views too"),
    ("pset", ".mode, .nullvalue, .headers and .pager control the output"),
    ("r", "Ctrl-C discards the current input"),
    ("l", "a cluster has one database: .tables lists its tables"),
    ("databases", "a cluster has one database: .tables lists its tables"),
    ("copy", ".import FILE TABLE imports rows, .once FILE exports the next result"),
    ("g", "at the prompt it ends a statement like ; and ↑ recalls the last statement"),
    ("expert", ".explain marks full table scans, .lint finds foreign keys without an index"),
    ("t", ".headers off omits column names"),
    ("p", "↑ recalls the last statement"),
    ("df", "SELECT DISTINCT name FROM pragma_function_list; lists the functions"),
    ("gx", ".last line shows the last result again, one value per line"),
    ("du", "rqctl auth check shows a user's permissions"),
    ("set", ".param set NAME VALUE gives :NAME a value"),
];

/// Whether `typed` resolves to the command `name`.
pub(crate) fn means(typed: &str, name: &str) -> bool {
    find(typed).is_ok_and(|command| command.name == name)
}

/// Whether a command takes an SQL statement, terminated by `;`, as its argument.
pub(crate) fn takes_sql(name: &str) -> bool {
    find(name).is_ok_and(|command| command.takes == ArgumentKind::Sql)
}

/// Finds a command by its name, an alias or a unique prefix, with or without the dot.
pub(crate) fn find(name: &str) -> Result<&'static Command, Failure> {
    let sign = if name.starts_with('\\') { '\\' } else { '.' };
    // Accept psql's `+` suffix.
    let name = name.trim_start_matches(['.', '\\']).trim_end_matches('+').to_ascii_lowercase();
    let found = COMMANDS
        .iter()
        .find(|command| command.name == name || command.aliases.contains(&name.as_str()));
    let habit = FOREIGN_COMMANDS.iter().find(|(habit, _)| *habit == name);
    // As in sqlite3, a prefix is enough, except for commands that replace the database or change the cluster.
    let is_short = sign == '.' && habit.is_none() && name.len() >= 2;
    let begins = |command: &&Command| {
        command.name.starts_with(&name) || command.name == "exit" && "quit".starts_with(&name)
    };
    let begun: Vec<_> = COMMANDS.iter().filter(|command| is_short && begins(command)).collect();
    let is_safe = |name| {
        name == "import" || !DATA_COMMANDS.contains(&name) && !CLUSTER_COMMANDS.contains(&name)
    };
    let shortened = begun.first().copied().filter(|only| begun.len() == 1 && is_safe(only.name));
    found.or(shortened).ok_or_else(|| {
        let names: Vec<_> = COMMANDS.iter().map(|command| command.name).collect();
        let begun: Vec<_> = begun.iter().map(|command| command.name).collect();
        let offer = match habit {
            Some((_, advice)) => format!("; {advice}"),
            None if !begun.is_empty() => format!("; did you mean .{}?", begun.join(" or .")),
            None => nearest(&name, &names)
                .map_or_else(String::new, |nearest| format!("; did you mean .{nearest}?")),
        };
        let message = format!("unknown command {sign}{name}{offer} (see .help)");
        Failure::new(Exit::Usage, message)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unique_prefix_means_a_command_unless_that_is_dangerous() {
        for (typed, name) in [(".ta", "tables"), (".qui", "exit"), (".timeo", "timeout")] {
            assert!(means(typed, name), "{typed}");
        }
        for typed in [".time", ".und", ".shri", ".resto", ".remov"] {
            assert!(find(typed).is_err(), "{typed}");
        }
    }
}
