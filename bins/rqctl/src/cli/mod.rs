//! Defines all commands and flags. The help, man pages and completions are generated from this definition.

mod bench;
mod help;
mod recover;
mod setup;
mod suggest;
mod topics;

use std::ffi::OsString;

use clap::{
    Arg, ArgAction, Args, CommandFactory as _, Parser, Subcommand, ValueEnum,
    builder::PossibleValuesParser, error::ErrorKind,
};
use rq_admin::cli::{
    Batch, Diff, Doctor, Health, History, Leader, Node, Query, Rehearse, Report, Shrink, Snapshot,
    Status, Transaction, Undo,
};
use rq_app::cli::{App, Mount};
use rq_command::cli::GlobalOptions;
use rq_import::cli::Load;
use rq_recovery::cli::{Archive, Backup, Boot, Restore, Store};
use rq_terminal::{level::ReadLevel, terminal::colours};

use crate::manual::{PageOrWord, runbook_names};

pub use self::{
    bench::{Bench, BenchCheck, BenchLoad, Metric, Workload},
    recover::{Diag, Reader, Recover},
    setup::{
        Demo, DemoCommand, Init, NewPassword, Signing, Tls, User, UserCommand, UserPermissions,
    },
};

/// The introduction of `rqctl --help`.
const DESCRIPTION: &str = "Monitor a cluster, manage its members, and back up and restore its database, interactively or from scripts. \
     Data goes to standard output, messages to standard error. Works with rq and rqlite v10.";

/// The end of `rqctl --help`.
const FIRST_EXAMPLES: &str = "\
Examples:
  rqctl demo
  rqctl status
  rqctl --host db1:4001,db2:4001 health
  rqctl backup create /backups/today.sqlite
  rqctl status -o json | jq '.nodes[].behind'";

/// Administer an rq cluster
#[derive(Clone, Debug, Parser)]
#[command(name = "rqctl", version, color = colours(), long_about = DESCRIPTION, after_long_help = [FIRST_EXAMPLES, &topics::notes()].join("\n\n"), arg_required_else_help = false)]
pub struct Cli {
    /// The global options.
    #[command(flatten)]
    pub global: GlobalOptions,
    /// The command to run.
    #[command(subcommand)]
    pub command: Option<Command>,
}

/// The commands.
#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// Show the leader, replication lag, problems, and what to do about them
    Status(Status),
    /// Check whether the cluster is ready; exits with code 6 if not
    Health(Health),
    /// Review a cluster for production: voters, security, backups, disks and settings
    ///
    /// Each finding has a severity and a remedy. Exits with code 8 if there is a warning or a critical problem. With
    /// --quiet, it prints nothing otherwise, which suits cron.
    Doctor(Doctor),
    /// Show what happened during a period: the incidents, their causes, and the costliest statements
    ///
    /// Merges what the members have recorded, by default in the last 24 hours. It needs no leader, and names the
    /// members and times that lack records. See: rqctl runbook after-an-incident
    Report(Report),
    /// Start a local cluster with sample data, and open a SQL shell on it
    ///
    /// The nodes listen on localhost only, and need no password. They stop when this program exits.
    Demo(Demo),
    /// Show the database as an ordinary SQLite file, for unmodified applications
    ///
    /// Reads are local, and a commit returns when a majority of the voters has it. The mount runs until its command exits,
    /// or until SIGTERM or Ctrl-C. It needs Linux, FUSE and the permission "mount". See: rqctl manual mount
    Mount(Mount),
    /// Move the command of an exclusive mount to a standby
    ///
    /// The active mount stops its command, and becomes a standby.
    Handover {
        /// Host of the standby, as rqctl status shows it [default: the one that has waited longest]
        #[arg(long, value_name = "HOST")]
        to: Option<String>,
    },
    /// Replicate an application's data directory, so that the application survives the loss of its host
    #[command(subcommand)]
    App(App),
    /// Write the configuration, certificates and users of a secure cluster
    ///
    /// Creates a directory for each host and a profile for the administrator, and prints how to start the nodes. Contacts
    /// no host, and overwrites nothing.
    Init(Init),
    /// List, add, remove, promote, drain and restart members
    #[command(subcommand, arg_required_else_help = true)]
    Node(Node),
    /// Show the leader, or transfer leadership
    #[command(subcommand, arg_required_else_help = true)]
    Leader(Leader),
    /// Make the database durable and truncate the Raft log
    #[command(subcommand, arg_required_else_help = true)]
    Snapshot(Snapshot),
    /// List and abort open transactions
    #[command(subcommand, arg_required_else_help = true)]
    Transaction(Transaction),
    /// Run a large UPDATE or DELETE in batches, so that other writes continue
    ///
    /// The job is not atomic. It prints the commands that continue and undo it. See: rqctl manual large-tables
    Batch(Batch),
    /// Return the free pages of the database to the file system, while other writes continue
    ///
    /// Moves the pages at the end of the file into free pages, in short writes, and truncates the file on every
    /// node. No row changes, and almost no free space is needed. See: rqctl manual large-tables
    Shrink(Shrink),
    /// List recent writes: who changed which rows, when, and with which statement
    History(History),
    /// Revert wrong writes or a bad migration, and keep all later writes
    Undo(Undo),
    /// Compare the cluster, backups and restore points: the schema, and the rows of each table
    ///
    /// Rows are matched by primary key, or else by row ID. With --exit-code, a difference exits with code 13. See: rqctl
    /// manual diff
    Diff(Diff),
    /// Run a migration on a temporary copy, and show what it would change and lose
    ///
    /// Exits with code 3 if the migration fails, and with 8 if it loses or breaks anything.
    /// See: rqctl manual schema
    Rehearse(Rehearse),
    /// Watch the nodes, the slowest statements, running reads and open transactions on one live screen
    ///
    /// Needs the permissions "status" and "query", and "leader-ops" to cancel. The last line shows the keys.
    Top {
        /// Measure for one second, print the screen as plain text, and exit
        #[arg(long)]
        once: bool,
    },
    /// Show statistics by statement, and list or cancel running queries
    #[command(subcommand, arg_required_else_help = true)]
    Query(Query),
    /// Send any request to the HTTP API
    Api(Api),
    /// Create, list, verify and prune backups
    #[command(subcommand, arg_required_else_help = true)]
    Backup(Backup),
    /// Manage the continuous archive for point-in-time recovery, or archive a plain SQLite file
    #[command(subcommand, arg_required_else_help = true)]
    Archive(Archive),
    /// Check an object store
    #[command(subcommand, arg_required_else_help = true)]
    Store(Store),
    /// Restore the database from a backup or an archive
    #[command(subcommand, arg_required_else_help = true)]
    Restore(Restore),
    /// Initialize a single-node cluster from a SQLite file
    Boot(Boot),
    /// Replace the database with a SQLite file, run a SQL script, or import rows into a table
    Load(Load),
    /// Recover from a lost quorum, a log entry that fails, or diverged databases
    #[command(subcommand, arg_required_else_help = true)]
    Recover(Recover),
    /// Measure throughput and latency
    ///
    /// Failed requests do not count towards throughput. A request without a response within 10 s (see --timeout) counts
    /// with its full waiting time. With -o ndjson, each second is one line, and the last line is the result. Exits with
    /// code 3 if some requests failed, and 8 if the metric regressed or the disk is too slow.
    Bench(Bench),
    /// Inspect, issue and renew TLS certificates
    #[command(subcommand, arg_required_else_help = true)]
    Tls(Tls),
    /// Edit the users, passwords and permissions in a users file
    ///
    /// Passwords are stored as Argon2id hashes. The file is replaced atomically, and a node reloads it within a second.
    #[command(arg_required_else_help = true)]
    User(User),
    /// Collect diagnostics for troubleshooting
    #[command(subcommand, arg_required_else_help = true)]
    Diag(Diag),
    /// Show a step-by-step procedure for an emergency or for planned work
    ///
    /// The commands name the service and the paths of the profile's cluster, if the host
    /// directories of init are beside the profile's CA file. No node needs to be running.
    Runbook {
        /// Runbook to show [default: list them]
        #[arg(value_parser = PossibleValuesParser::new(runbook_names()))]
        name: Option<String>,
    },
    /// Read or search the manual
    ///
    /// A page name shows that page; other words search all pages and runbooks. Exits with code 9 if nothing matches.
    Manual {
        /// Page to show, or words to search for [default: list the pages]
        #[arg(value_name = "PAGE|WORD", value_parser = PageOrWord, hide_possible_values = true)]
        words: Vec<String>,
    },
    /// Manage named connection settings
    #[command(subcommand, arg_required_else_help = true)]
    Profile(Profile),
    /// Check a user's permissions, and save passwords in the keyring
    #[command(subcommand, arg_required_else_help = true)]
    Auth(Auth),
    /// Show the version of this program, and of a node if one is reachable
    Version,
    /// Print a shell completion script
    ///
    /// Node IDs, profile names and backups in object stores are completed too; they are fetched on demand.
    Completion {
        /// Shell to generate the script for
        #[arg(value_enum)]
        shell: Shell,
    },
}

/// The arguments of `rqctl api`.
#[derive(Args, Clone, Debug)]
pub struct Api {
    /// HTTP method: GET, POST or DELETE
    pub method: String,
    /// Path and query, for example /status?key=store.raft
    pub path: String,
    /// Request body; @FILE reads it from a file, @- from standard input
    #[arg(short, long, value_name = "TEXT")]
    pub data: Option<String>,
    /// Filter the response with a jq expression; prints one result per line, with strings unquoted
    #[arg(long, value_name = "EXPRESSION", conflicts_with = "show_curl")]
    pub jq: Option<String>,
    /// Print the equivalent curl command instead of sending the request; curl prompts for the password
    #[arg(long)]
    pub show_curl: bool,
}

/// The arguments of `rqctl profile`.
#[derive(Clone, Debug, Subcommand)]
pub enum Profile {
    /// List the profiles
    List,
    /// Save the connection flags and --identity of this command line as a profile
    ///
    /// An existing profile keeps its other settings. To start from scratch, run rqctl profile remove first.
    Set {
        /// Profile name
        name: String,
        /// Initial read consistency level in rqsh
        #[arg(long, value_enum)]
        level: Option<ReadLevel>,
        /// Mark it as production: rqsh shows that in its prompt, and asks for the profile name before destructive
        /// statements
        #[arg(long)]
        production: bool,
        /// Whether the tools enforce foreign keys.
        #[command(flatten)]
        fk: rq_terminal::settings::ForeignKeysFlag,
        /// Object store, like `s3://BUCKET/PREFIX?endpoint=URL`. Its parameters apply to all URLs in that bucket, and the
        /// archive commands use it when the cluster reports no archive
        #[arg(long, value_name = "URL", value_parser = rq_recovery::cli::parse_store)]
        store: Option<String>,
        /// Encrypt backups to this age public key, or to the keys in this file; may be repeated
        #[arg(long, value_name = "RECIPIENT", value_delimiter = ',')]
        encrypt_to: Vec<String>,
    },
    /// Make a profile the default when no host is given
    Use {
        /// Profile name
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Clear the default profile
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// Remove a profile
    Remove {
        /// Profile name
        name: String,
    },
}

/// The arguments of `rqctl auth`.
#[derive(Clone, Debug, Subcommand)]
pub enum Auth {
    /// Show which permissions the credentials have, without changing anything
    Check,
    /// Check the password of --user, and save it in the desktop keyring for rqctl and rqsh
    ///
    /// The password is used only for the current hosts. Requires secret-tool from libsecret.
    Login,
    /// Remove the password of --user from the keyring
    Logout,
}

/// The shells that support completion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Shell {
    /// Bash
    Bash,
    /// Elvish
    Elvish,
    /// Fish
    Fish,
    /// Nushell
    Nushell,
    /// PowerShell
    Powershell,
    /// Zsh
    Zsh,
}

/// Returns the definition of the command line, for generators.
pub fn command() -> clap::Command {
    Cli::command()
}

/// Returns the definition with which the help of `rqctl` itself is printed.
pub(crate) fn overview() -> clap::Command {
    let end = [topics::LIST, FIRST_EXAMPLES].join("\n\n");
    help::for_overview(command()).after_help(&end).after_long_help(end)
}

/// Parses a command line.
///
/// # Errors
/// The arguments are invalid, or request help.
pub fn parse(words: impl IntoIterator<Item = OsString>) -> Result<Cli, clap::Error> {
    let mut words: Vec<_> = words.into_iter().collect();
    if let [_, help, texts, _, ..] = words.as_slice()
        && help == "help"
        && (texts == "runbook" || texts == "manual")
    {
        // These commands print documentation, so people try them under `help`.
        words.remove(1);
    }
    rq_command::cli::attach_compress_value(&mut words);
    rq_command::cli::protect_leading_comment(&mut words);
    let error = match Cli::try_parse_from(&words) {
        // clap cannot make one global flag require another across a subcommand.
        Ok(cli)
            if cli.global.exit_code
                && !cli.global.dry_run
                && !matches!(cli.command, Some(Command::Diff(_))) =>
        {
            command().error(ErrorKind::MissingRequiredArgument, "--exit-code requires --dry-run")
        }
        Ok(cli) => return Ok(cli),
        Err(error) if error.use_stderr() => error,
        Err(help) => match rq_command::cli::unless_accidental_help(help, command(), &words) {
            mistake if mistake.use_stderr() => return Err(mistake),
            help => help,
        },
    };
    Err(match (error.kind(), words.iter().find(|word| asks_for_help(word))) {
        (ErrorKind::InvalidSubcommand, _) => topic_for(&words)
            .unwrap_or_else(|| suggest::with_suggestions(error, &command(), &words)),
        (ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand, _) => {
            help_for(&words).unwrap_or(error)
        }
        // A request for help overrides errors in flags and arguments.
        (_, Some(flag)) if error.use_stderr() => {
            help_for(&[commands_of(&words), vec![flag.clone()]].concat()).unwrap_or(error)
        }
        _ => error,
    })
}

/// Returns the help topic that a command line requests, which clap delivers as an error.
fn topic_for(words: &[OsString]) -> Option<clap::Error> {
    let name = words.iter().skip_while(|word| *word != "help").nth(1)?;
    let flag = Arg::new("help").long("help").action(ArgAction::HelpLong).hide(true);
    let topic = topics::find(&command(), name.to_str()?)?.arg(flag);
    topic.try_get_matches_from(["rqctl", "--help"]).err()
}

/// Returns the help that a command line requests, which clap delivers as an error.
fn help_for(words: &[OsString]) -> Option<clap::Error> {
    let before_flag: Vec<_> =
        words.iter().take_while(|word| !asks_for_help(word)).cloned().collect();
    let names_command = commands_of(&before_flag).len() > 1;
    let definition = if names_command {
        help::for_commands(command())
    } else if words.get(before_flag.len()).is_some_and(|flag| flag == "-h") {
        help::for_summary(command())
    } else {
        overview()
    };
    definition.try_get_matches_from(words).err()
}

/// Whether an invalid command line requests JSON output. The parser stops at the first error, which often precedes the
/// flag.
pub(crate) fn asks_for_json(words: &[OsString]) -> bool {
    let mut words = words.iter().filter_map(|word| word.to_str()).take_while(|word| *word != "--");
    while let Some(word) = words.next() {
        let value = match ["--output", "--log-format", "-o"]
            .iter()
            .find_map(|flag| word.strip_prefix(flag))
        {
            Some("") => words.next(),
            joined => joined.map(|value| value.trim_start_matches('=')),
        };
        if matches!(value, Some("json" | "ndjson")) {
            return true;
        }
    }
    false
}

fn asks_for_help(word: &OsString) -> bool {
    word == "--help" || word == "-h"
}

/// Returns the program name and the subcommands of a command line, without flags or arguments.
fn commands_of(words: &[OsString]) -> Vec<OsString> {
    let (root, mut found) = (command(), Vec::new());
    let mut command = &root;
    for (index, word) in words.iter().enumerate() {
        let deeper = command.find_subcommand(word);
        if index == 0 || deeper.is_some() {
            found.push(word.clone());
        }
        command = deeper.unwrap_or(command);
    }
    found
}
