//! Lays out the help. That of `rqctl` itself groups the commands by task. That of a command has its purpose and examples
//! first, and one line about the global options last.

use std::fmt::Write as _;

use clap::Command;

/// Example command lines. Each is shown in the help of the command that it runs.
const EXAMPLES: &str = include_str!("examples.txt");

/// Replaces the list of global options in the help of a command.
const GLOBAL_OPTIONS: &str = "Global options (--host, --output, --yes and more): see rqctl help connection, rqctl help options";

/// The start of the help of `rqctl` itself.
const COMMON_TASKS: &str = "\
Common tasks:
  Check the cluster   rqctl status, rqctl top, rqctl report, rqctl doctor
  Back up             rqctl backup create FILE, rqctl backup verify FILE
  Restart or remove   rqctl node roll -- COMMAND, rqctl node remove ID
  Make large changes  rqctl rehearse FILE, rqctl batch SQL, rqctl shrink
  Find a mistake      rqctl history --since 1h
  Get instructions    rqctl runbook

To get data back:
  rqctl undo          reverts some writes, and keeps all later ones
  rqctl restore run   returns the database or some tables to a backup or a point in time
  rqctl load          runs a SQL script, imports rows, or replaces the database with a file
  rqctl boot          fills a single node from a SQLite file, which is the fastest way to start
  rqctl recover       repairs a cluster that has lost its quorum, or is stuck on a log entry";

/// The start of `rqctl -h`, which must fit one screen together with [`COMMON_TASKS`].
const INTRODUCTION: &str = "\
rqctl administers a cluster of rqd, the replicated SQLite server. rqsh is the SQL shell.
Usage: rqctl [OPTIONS] COMMAND. Without --host or --profile, it connects to localhost:4001.

To start:
  Try rq              rqctl demo
  Set up production   rqctl init HOST...";

/// The headings in the help of `rqctl` itself, each with its commands.
const TASKS: [(&str, &[&str]); 10] = [
    ("Set up a cluster", &["demo", "init", "user", "tls"]),
    ("Check a cluster", &["status", "top", "report", "query", "health", "doctor", "bench", "diag"]),
    ("Manage a cluster", &["node", "leader", "transaction", "snapshot", "shrink", "recover"]),
    ("Prevent, find and undo a mistake", &["rehearse", "history", "diff", "undo"]),
    ("Back up", &["backup", "archive", "store"]),
    ("Restore, load and change data", &["restore", "boot", "load", "batch"]),
    ("Run applications", &["app", "mount", "handover"]),
    ("Connect to a cluster", &["profile", "auth", "api"]),
    ("Read the documentation", &["manual", "runbook"]),
    ("Other commands", &["version", "completion"]),
];

/// Adapts the definition for printing the help of `rqctl` itself.
pub(super) fn for_overview(root: Command) -> Command {
    // clap has only one heading for commands, so each task is rendered as a program of its own.
    let sections = TASKS.map(|(heading, names)| {
        let commands = names.iter().map(|name| {
            let summary = root.find_subcommand(name).and_then(Command::get_about);
            Command::new(name).about(summary.expect("a task lists existing commands").clone())
        });
        let mut task = Command::new("task")
            .subcommands(commands)
            .subcommand_help_heading(heading)
            .disable_help_flag(true)
            .disable_help_subcommand(true)
            .help_template("{all-args}");
        task.render_help().ansi().to_string()
    });
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{COMMON_TASKS}\n\n{}\n\
         For a command's examples and options, run: rqctl help COMMAND\n\n{{all-args}}{{after-help}}",
        sections.join("\n")
    );
    root.mut_subcommands(|command| command.hide(true))
        .mut_args(|arg| arg.hide(true))
        .override_usage("rqctl [OPTIONS] [COMMAND]")
        .help_template(template)
}

/// Adapts the definition for printing `rqctl -h`.
pub(super) fn for_summary(root: Command) -> Command {
    root.help_template(format!(
        "{INTRODUCTION}\n\n{COMMON_TASKS}\n\nFor all commands, run rqctl --help; for one of them, rqctl help COMMAND."
    ))
}

/// Adapts the definition for printing the help of commands.
pub(super) fn for_commands(root: Command) -> Command {
    root.mut_args(|arg| arg.hide(true)).mut_subcommands(|command| lay_out(command, "rqctl"))
}

fn lay_out(command: Command, parent: &str) -> Command {
    let path = format!("{parent} {}", command.get_name());
    let summary = command.get_about().map(ToString::to_string).unwrap_or_default();
    // Everything after the first paragraph of the description follows the options.
    let description = command.get_long_about().map(ToString::to_string).unwrap_or_default();
    let details = description.split_once("\n\n").map(|(_, details)| details.to_owned());
    let appendix = command.get_after_long_help().map(ToString::to_string);
    let notes: Vec<_> =
        details.into_iter().chain(appendix).chain([GLOBAL_OPTIONS.to_owned()]).collect();

    let mut examples: Vec<_> = examples(&path).collect();
    if command.has_subcommands() {
        // A group shows only the first example of each of its commands.
        examples.dedup_by_key(|example| example.split(' ').nth(2).map(str::to_owned));
    }
    // The examples are part of the template because clap would wrap them anywhere else.
    let mut template =
        format!("{{before-help}}Example{}:\n", if examples.len() == 1 { "" } else { "s" });
    for example in examples {
        writeln!(template, "  {example}").expect("writing to a String cannot fail");
    }
    template.push_str("\n{usage-heading} {usage}\n\n{all-args}{after-help}");
    command
        .before_help(summary)
        .after_help(GLOBAL_OPTIONS)
        .after_long_help(notes.join("\n\n"))
        .help_template(template)
        .mut_subcommands(|command| lay_out(command, &path))
}

/// The examples of the command `path`, like `rqctl node add`, and of its subcommands.
fn examples(path: &str) -> impl Iterator<Item = &'static str> {
    EXAMPLES.lines().filter(move |example| {
        example.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{command, parse};

    #[test]
    fn the_overview_lists_every_command_once_under_a_task() {
        for request in ["--help", "help"] {
            let help = parse(["rqctl", request].map(Into::into)).unwrap_err().to_string();
            assert!(help.contains("Check a cluster:\n  status "), "{help}");
            for name in command().get_subcommands().map(Command::get_name) {
                assert_eq!(help.matches(&format!("\n  {name}  ")).count(), 1, "{name}:\n{help}");
            }
        }
    }

    #[test]
    fn the_first_screen_names_the_common_commands() {
        let help = parse(["rqctl", "--help"].map(Into::into)).unwrap_err().to_string();
        let first_screen = Vec::from_iter(help.lines().take(24)).join("\n");
        assert!(first_screen.contains(COMMON_TASKS), "{help}");
        for mention in COMMON_TASKS.split("rqctl ").skip(1) {
            let name = mention.split([' ', ',', '\n']).next().unwrap();
            assert!(command().find_subcommand(name).is_some(), "{name}");
        }
    }

    #[test]
    fn the_summary_fits_one_screen() {
        let help = parse(["rqctl", "-h"].map(Into::into)).unwrap_err().to_string();
        assert!(help.lines().count() <= 24, "{help}");
        for part in ["rqsh", "localhost:4001", "rqctl demo", "rqctl init", COMMON_TASKS, "--help"] {
            assert!(help.contains(part), "{part}:\n{help}");
        }
    }

    #[test]
    fn every_example_is_a_valid_command_line() {
        for example in EXAMPLES.lines() {
            // Every second part is in quotes, and so is one word.
            let quote = if example.contains('"') { '"' } else { '\'' };
            let parts = example.split(quote).enumerate();
            let words = parts.flat_map(|(position, part)| match position % 2 {
                0 => part.split_whitespace().collect(),
                _ => vec![part],
            });
            let words = words.take_while(|word| *word != ">");
            parse(words.map(Into::into)).unwrap_or_else(|error| panic!("{example}: {error}"));
        }
    }

    #[test]
    fn every_help_starts_with_an_example_and_omits_the_global_options() {
        let root = command();
        for group in root.get_subcommands() {
            let paths = group
                .get_subcommands()
                .map(|command| format!("{} {}", group.get_name(), command.get_name()));
            for path in paths.chain([group.get_name().to_owned()]) {
                for line in [
                    format!("rqctl {path} --help"),
                    format!("rqctl {path} -h"),
                    format!("rqctl help {path}"),
                ] {
                    let help = parse(line.split(' ').map(Into::into)).unwrap_err().to_string();
                    let second_paragraph = help.split("\n\n").nth(1).unwrap();
                    assert!(
                        second_paragraph.contains(&format!("\n  rqctl {path}")),
                        "{line}:\n{help}"
                    );
                    assert!(
                        help.contains(GLOBAL_OPTIONS) && !help.contains("--password-file <"),
                        "{line}:\n{help}"
                    );
                }
            }
        }
    }
}
