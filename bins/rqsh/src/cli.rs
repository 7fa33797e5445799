//! The program's flags. The help, man page and shell completions are generated from this definition.

use std::{ffi::OsString, path::PathBuf, time::Duration};

use clap::{
    ArgMatches, CommandFactory as _, FromArgMatches as _, Parser, ValueHint,
    error::{ContextKind, ContextValue, ErrorKind},
};
use rq_client::Value;
use rq_command::cli::unless_accidental_help;
use rq_terminal::{
    exit_codes,
    level::ReadLevel,
    settings::{ForeignKeysFlag, Settings, duration},
    terminal::colours,
};

use crate::{catalog, output::mode::Mode, parameters::assignment, sqlite3_flags};

/// The text of `--help` before the flags.
const DESCRIPTION: &str = "\
Runs SQL on an rq or rqlite v10 cluster: at a prompt, from the command line, or from files and pipes. Results go to \
standard output, everything else to standard error. At the prompt, .help lists the commands.";

/// The text of `--help` after the flags.
const AFTER_HELP: &str = "\
Examples:
  rqsh                                  a prompt on localhost:4001
  rqsh db1:4001,db2:4001                the first host that responds
  rqsh -c 'SELECT * FROM users' -o json
  rqsh --transaction -f changes.sql     all or nothing
  rqsh --param id=7 -c 'SELECT name FROM users WHERE id = :id'
  echo '.dump backup.sql' | rqsh

A script stops at its first error, unless --keep-going is given. Its last
statement needs no semicolon.

These flags of sqlite3 work too: -header -noheader -batch -bail -echo -readonly
-nullvalue -separator, and output modes such as -csv and -json.

Files:
  $XDG_CONFIG_HOME/rq/config.toml  profiles, managed by rqctl profile
  $XDG_CONFIG_HOME/rq/passwords    passwords, for rqctl too, in lines like
                                   db1:4001,db2:4001 bob secret
                                   * matches all hosts; must have mode 600
  $XDG_CONFIG_HOME/rq/rqshrc       commands and statements run before a prompt
  $XDG_STATE_HOME/rq/history       input history; lines that start with a
                                   space and those with passwords are omitted;
                                   each profile has a file history-PROFILE

Environment (flags take precedence):
  RQ_HOST RQ_USER RQ_PASSWORD RQ_PASSWORD_FILE RQ_CA RQ_CERT RQ_KEY
  RQ_SERVER_NAME RQ_FK
  RQ_PROFILE  (ignored if the command line gives a host that it lacks)
  RQSH_PAGER PAGER VISUAL EDITOR NO_COLOR FORCE_COLOR
  HTTP_PROXY HTTPS_PROXY NO_PROXY  (never used for hosts on this machine)";

/// The tip for a user who passes SQL as a positional argument.
const SQL_TIP: &str = "pass SQL and dot commands with -c";

/// The SQL shell of rq
#[derive(Clone, Debug, Parser)]
#[command(name = "rqsh", version, color = colours(), long_about = DESCRIPTION)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent flag")]
pub struct Cli {
    /// Host to connect to; same as --host
    #[arg(value_name = "HOST", value_hint = ValueHint::Hostname, value_parser = host, conflicts_with = "hosts")]
    pub host: Option<String>,
    /// The connection settings.
    #[command(flatten)]
    pub settings: Settings,
    /// Connection profile to use; see rqctl profile
    #[arg(long, value_name = "NAME", help_heading = "Connection")]
    pub profile: Option<String>,
    /// Connection timeout
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration, help_heading = "Connection")]
    pub connect_timeout: Duration,
    /// Statement timeout, such as 90s or 2h [default: none]
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Connection")]
    pub timeout: Option<Duration>,
    /// Statement or dot command to run; may be repeated and mixed with --file
    #[arg(
        short,
        long,
        value_name = "TEXT",
        allow_hyphen_values = true,
        help_heading = "What to run"
    )]
    pub command: Vec<String>,
    /// File to run; - for standard input; may be repeated
    #[arg(short, long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "What to run")]
    pub file: Vec<PathBuf>,
    /// Run everything in one transaction
    #[arg(short = '1', long, help_heading = "What to run")]
    pub transaction: bool,
    /// Continue after errors; the first error sets the exit code
    #[arg(long, help_heading = "What to run")]
    pub keep_going: bool,
    /// Value of a bind parameter; may be repeated
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = assignment, help_heading = "What to run")]
    pub param: Vec<(String, Value)>,
    /// Read consistency level
    #[arg(long, value_name = "LEVEL", value_enum, help_heading = "What to run")]
    pub level: Option<ReadLevel>,
    /// Maximum staleness of a read at level none
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "What to run")]
    pub freshness: Option<Duration>,
    /// Allow only reads; the server rejects writes
    #[arg(long, help_heading = "What to run")]
    pub read_only: bool,
    /// Output mode [default: box on a terminal, otherwise csv]
    #[arg(short, long, value_name = "MODE", value_enum, help_heading = "Output")]
    pub output: Option<Mode>,
    /// Omit column names
    #[arg(long, help_heading = "Output")]
    pub no_header: bool,
    /// Text to print for NULL
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, help_heading = "Output")]
    pub null: Option<String>,
    /// Field separator for the modes list, csv, tsv and quote
    #[arg(
        long,
        value_name = "TEXT",
        allow_hyphen_values = true,
        conflicts_with = "exact",
        help_heading = "Output"
    )]
    pub separator: Option<String>,
    /// Write csv, tsv and json so that an import restores the type of every value
    #[arg(long, conflicts_with_all = ["no_header", "null"], help_heading = "Output")]
    pub exact: bool,
    /// Print each statement before it is run
    #[arg(long, help_heading = "Output")]
    pub echo: bool,
    /// Print only data, errors and explicitly requested messages
    #[arg(short, long, help_heading = "Output")]
    pub quiet: bool,
    /// Read standard input as a script, even on a terminal
    #[arg(long, help_heading = "What to run")]
    pub batch: bool,
    /// Do not run rqshrc before the prompt
    #[arg(long, help_heading = "What to run")]
    pub no_init: bool,
    /// Whether to enforce foreign keys.
    #[command(flatten)]
    pub fk: ForeignKeysFlag,
    /// Answer yes to yes/no confirmations
    #[arg(short, long, help_heading = "Safety")]
    pub yes: bool,
    /// Confirm a destructive operation with the name that it asks for
    #[arg(long, value_name = "NAME", help_heading = "Safety")]
    pub confirm: Option<String>,
}

/// SQL text or a file to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScriptSource {
    /// `--command`.
    Text(String),
    /// `--file`.
    File(PathBuf),
}

/// Returns the clap definition, for generating the man page and completions.
pub fn command() -> clap::Command {
    let commands = catalog::list(None);
    let indented =
        |line: &str| if line.is_empty() { "\n".to_owned() } else { format!("\n  {line}") };
    let commands = commands.lines().map(indented).collect::<String>();
    Cli::command().after_long_help(format!(
        "{AFTER_HELP}\n\n{}\n\nCommands at the prompt and in scripts:{commands}",
        exit_codes::help()
    ))
}

/// Parses the command line. Also returns the texts and files to run, in the order given.
///
/// # Errors
/// The arguments are invalid, or request help.
pub fn parse(
    words: impl IntoIterator<Item = OsString>,
) -> Result<(Cli, Vec<ScriptSource>), clap::Error> {
    let words = sqlite3_flags::translate(words);
    let matches = command()
        .try_get_matches_from(&words)
        .map_err(|error| unless_accidental_help(with_tip(error), command(), &words))?;
    let cli = Cli::from_arg_matches(&matches)?;
    let texts = cli.command.iter().cloned().map(ScriptSource::Text);
    let files = cli.file.iter().cloned().map(ScriptSource::File);
    let mut sources: Vec<_> =
        places(&matches, "command").zip(texts).chain(places(&matches, "file").zip(files)).collect();
    sources.sort_by_key(|(place, _)| *place);
    Ok((cli, sources.into_iter().map(|(_, source)| source).collect()))
}

/// Adds a tip if SQL follows the host, as it may in other shells.
fn with_tip(mut error: clap::Error) -> clap::Error {
    let surplus = error.get(ContextKind::InvalidArg);
    let is_surplus_sql = error.kind() == ErrorKind::UnknownArgument
        && matches!(surplus, Some(ContextValue::String(word)) if is_sql(word));
    if is_surplus_sql {
        let tip = ContextValue::StyledStrs(vec![SQL_TIP.into()]);
        error.insert(ContextKind::Suggested, tip);
    }
    error
}

/// Parses the positional host argument.
fn host(text: &str) -> Result<String, String> {
    if is_sql(text) { Err(SQL_TIP.to_owned()) } else { Ok(text.to_owned()) }
}

/// Whether an argument looks like a statement or dot command rather than a host.
fn is_sql(word: &str) -> bool {
    word.contains(char::is_whitespace) || word.starts_with('.')
}

/// Returns the command-line positions of an argument's values.
fn places<'a>(matches: &'a ArgMatches, id: &str) -> impl Iterator<Item = usize> + use<'a> {
    matches.indices_of(id).into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_and_files_keep_their_order() {
        let words = ["rqsh", "-c", "1", "-f", "a", "h:1", "--command=2", "-f-"];
        let (cli, sources) = parse(words.map(OsString::from)).expect("they are right");
        let (text, file) = (
            |text: &str| ScriptSource::Text(text.to_owned()),
            |name| ScriptSource::File(PathBuf::from(name)),
        );
        assert_eq!(sources, [text("1"), file("a"), text("2"), file("-")]);
        assert_eq!(cli.host.as_deref(), Some("h:1"));
        let words = ["rqsh", "-c", "-- c\nSELECT 1", "--null", "--"];
        let (cli, sources) =
            parse(words.map(OsString::from)).expect("values may begin with hyphens");
        assert_eq!((sources, cli.null.as_deref()), (vec![text("-- c\nSELECT 1")], Some("--")));
        for words in [["rqsh", "h:1", "SELECT 1"], ["rqsh", ".tables", "-q"]] {
            let error = parse(words.map(OsString::from)).expect_err("SQL is no host");
            assert!(error.to_string().contains(SQL_TIP), "{error}");
        }
        let error = parse(["rqsh", "--level", "weekly"].map(OsString::from))
            .expect_err("there is no such level");
        assert!(!error.to_string().contains(SQL_TIP), "{error}");
    }
}
