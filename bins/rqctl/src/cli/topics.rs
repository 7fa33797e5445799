//! The help topics, such as `rqctl help exit-codes`: what applies to all commands.

use clap::{Arg, Command};
use rq_terminal::exit_codes;

/// The list of topics in the help of `rqctl` itself.
pub(super) const LIST: &str = "\
Help topics, for rqctl help TOPIC:
  connection   Hosts, profiles, passwords, TLS and timeouts
  options      Output formats, dry runs, confirmation and other global options
  environment  Environment variables
  exit-codes   Exit codes";

const FINISH_STOP: &str = "\
In a systemd unit for mount or app run:
  ExecStopPost=rqctl --finish-stop CACHE_DIR
  runs the --stop-command, or stops the containers, if rqctl was killed";

const ENVIRONMENT: &str = "\
Environment variables (flags take precedence):
  RQ_HOST RQ_USER RQ_PASSWORD RQ_PASSWORD_FILE RQ_CA RQ_CERT RQ_KEY
  RQ_SERVER_NAME RQ_IDENTITY RQ_FK NO_COLOR FORCE_COLOR
  RQ_PROFILE  (ignored for a --host that is not in this profile)
  HTTP_PROXY HTTPS_PROXY NO_PROXY  (ignored for loopback hosts)";

/// The text of the topics that list no flags, for the man page.
pub(super) fn notes() -> String {
    [FINISH_STOP, ENVIRONMENT, &exit_codes::help()].join("\n\n")
}

/// Returns a definition whose help is the topic `name`, if there is such a topic.
pub(super) fn find(root: &Command, name: &str) -> Option<Command> {
    let page = Command::new("rqctl").color(root.get_color()).disable_help_flag(true);
    let flags = root.get_arguments().cloned();
    let is_for_connection = |flag: &Arg| flag.get_help_heading() == Some("Connection");
    Some(match name {
        "connection" => page.args(flags.filter(is_for_connection)).help_template("{all-args}"),
        "options" => page
            .args(flags.filter(|flag| !is_for_connection(flag)))
            .help_template(format!("{{all-args}}\n\n{FINISH_STOP}")),
        "environment" => page.help_template(ENVIRONMENT),
        "exit-codes" => page.help_template(exit_codes::help()),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{command, parse};

    fn help(words: &[&str]) -> String {
        let help = parse(["rqctl"].iter().chain(words).map(Into::into)).unwrap_err();
        assert_eq!(help.exit_code(), 0, "{help}");
        help.to_string()
    }

    #[test]
    fn the_listed_topics_have_what_the_overview_omits() {
        let overview = help(&["--help"]);
        assert!(overview.contains(LIST) && overview.lines().count() < 105, "{overview}");
        let root = command();
        let mut topics = String::new();
        for name in LIST.lines().skip(1).filter_map(|line| line.split_whitespace().next()) {
            assert!(root.find_subcommand(name).is_none(), "{name} hides the help of a command");
            topics.push_str(&help(&["help", name]));
        }
        for flag in root.get_arguments().filter_map(Arg::get_long) {
            assert!(topics.contains(&format!(" --{flag}")), "{flag}:\n{topics}");
        }
        for text in ["--password-file", FINISH_STOP, ENVIRONMENT, &exit_codes::help()] {
            assert!(topics.contains(text) && !overview.contains(text), "{text}");
        }
    }

    #[test]
    fn global_flags_may_precede_a_topic() {
        assert_eq!(help(&["--host", "db1", "help", "options"]), help(&["help", "options"]));
    }
}
