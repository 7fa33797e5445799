//! Renders the text of `-h` from the definitions in [`crate::cli`]: flags by topic, each in the layout of Go's `flag` package.

use clap::Arg;

use crate::{cli, goflag::Kind};

/// The indentation of a flag's description, eight columns wide.
const INDENT: &str = "    \t";
/// The maximum width of a description, so that the text fits into 80 columns.
const WIDTH: usize = 72;

/// Renders the help under the name that the program was invoked by.
pub fn render(program: &str) -> String {
    let command = cli::command();
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    let mut text = format!(
        "
{program}: {about}.

Usage: {program} [flags] <data directory>

Examples:
  {program} /var/lib/rq
  {program} -config /etc/rq/rqd.toml
  {program} -node-id 2 -http-addr db2:4001 -raft-addr db2:4002 -join db1:4002 /var/lib/rq

Durations are written like 250ms, 1h30m or 7d, sizes like 4096, 10MB or 1GiB.
To turn a boolean flag off, write -flag=false. 0 disables most limits.
"
    );
    for (heading, names) in cli::TOPICS {
        text.push_str(&format!("\n{heading}:\n"));
        let find = |name| command.get_arguments().find(|flag| flag.get_long() == Some(name));
        text.extend(names.iter().copied().filter_map(find).map(entry));
    }
    text
}

/// Renders one flag: its name and type, then its description and default.
fn entry(flag: &Arg) -> String {
    let kind = Kind::of(flag);
    let mut text = format!("  -{}", flag.get_long().unwrap_or_default());
    if kind != Kind::Bool {
        text.extend(flag.get_value_names().into_iter().flatten().map(|name| format!(" {name}")));
    }
    let help = flag.get_help().map(ToString::to_string).unwrap_or_default();
    let default = flag.get_default_values().first().filter(|_| !flag.is_hide_default_value_set());
    let default = default.map(|value| match value.to_string_lossy() {
        value if kind == Kind::Text => format!("(default {value:?})"),
        value => format!("(default {value})"),
    });
    let mut column = WIDTH;
    for word in help.split(' ').chain(default.as_deref()) {
        if column + 1 + word.len() > WIDTH {
            text.push_str(&format!("\n{INDENT}{word}"));
            column = word.len();
        } else {
            text.push_str(&format!(" {word}"));
            column += 1 + word.len();
        }
    }
    text + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_show_the_type_the_description_and_the_default() {
        let text = render("rqlited");
        assert!(text.starts_with("\nrqlited: "), "{text}");
        for expected in [
            "\nUsage: rqlited [flags] <data directory>\n",
            "\n  -fk\n    \tEnforce foreign key constraints. Must be the same on all nodes\n",
            "also set -http-cert and\n    \t-http-key (default \"localhost:4001\")\n",
            "(default 5)\n  -join-interval duration\n",
            "\n  -limit-body-bytes size\n",
            "(default 1GiB)\n",
            "\tTransfer leadership before shutting down (default true)\n",
        ] {
            assert!(text.contains(expected), "{expected:?} is missing in {text}");
        }
        assert!(!text.contains("(default 0"), "defaults of zero are not shown: {text}");
    }

    #[test]
    fn every_flag_is_listed_once_and_common_ones_first() {
        let text = render("rqd");
        assert!(text.contains("limits.\n\nCommon flags:\n  -node-id string\n"), "{text}");
        let mut listed: Vec<_> =
            cli::TOPICS.iter().flat_map(|(_, flags)| *flags).copied().collect();
        assert_eq!(text.lines().filter(|line| line.starts_with("  -")).count(), listed.len());
        let command = cli::command();
        let mut defined: Vec<_> = command.get_arguments().filter_map(Arg::get_long).collect();
        listed.sort_unstable();
        defined.sort_unstable();
        assert_eq!(listed, defined);
    }
}
