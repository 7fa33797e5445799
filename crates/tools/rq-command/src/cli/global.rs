//! The options that every command accepts.

use std::{path::PathBuf, time::Duration};

use clap::{Args, ValueEnum, ValueHint};
use rq_terminal::{
    progress::ProgressMode,
    report::Format,
    settings::{Settings, duration},
};

/// The global options, which every command accepts.
#[derive(Args, Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent flag")]
pub struct GlobalOptions {
    /// The connection settings.
    #[command(flatten)]
    pub settings: Settings,
    /// Connection profile to use; see rqctl profile
    #[arg(long, global = true, value_name = "NAME", help_heading = "Connection")]
    pub profile: Option<String>,
    /// Timeout for connecting to a host
    #[arg(long, global = true, hide_short_help = true, value_name = "TIME", default_value = "5s", value_parser = duration, help_heading = "Connection")]
    pub connect_timeout: Duration,
    /// Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    #[arg(long, global = true, value_name = "TIME", value_parser = duration, help_heading = "Connection")]
    pub timeout: Option<Duration>,
    /// File with the private keys for encrypted backups and archives
    #[arg(long, global = true, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Encryption")]
    pub identity: Option<PathBuf>,
    /// Output format
    #[arg(short, long, global = true, value_enum, default_value_t, help_heading = "Output")]
    pub output: Format,
    /// Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    #[arg(
        long,
        global = true,
        value_name = "NAMES",
        value_delimiter = ',',
        help_heading = "Output"
    )]
    pub fields: Vec<String>,
    /// Print only data, warnings and errors
    #[arg(short, long, global = true, help_heading = "Output")]
    pub quiet: bool,
    /// Log each request with its status and duration
    #[arg(short, long, global = true, help_heading = "Output")]
    pub verbose: bool,
    /// How to show progress on standard error
    #[arg(
        long,
        global = true,
        value_enum,
        value_name = "FORMAT",
        default_value_t,
        hide_short_help = true,
        help_heading = "Output"
    )]
    pub progress: ProgressMode,
    /// Format of messages on standard error
    #[arg(
        long,
        global = true,
        value_enum,
        value_name = "FORMAT",
        default_value_t,
        hide_short_help = true,
        help_heading = "Output"
    )]
    pub log_format: LogFormat,
    /// Check the command and show what it would change, without changing anything
    #[arg(short = 'n', long, global = true, help_heading = "Safety")]
    pub dry_run: bool,
    /// With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    #[arg(long, global = true, hide_short_help = true, help_heading = "Safety")]
    pub exit_code: bool,
    /// Answer yes to yes/no prompts
    #[arg(short, long, global = true, help_heading = "Safety")]
    pub yes: bool,
    /// Confirm a change that risks data or the quorum, with the name that the prompt asks for
    #[arg(long, global = true, value_name = "NAME", help_heading = "Safety")]
    pub confirm: Option<String>,
}

/// The formats of messages on standard error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// Human-readable text
    #[default]
    Text,
    /// One JSON object per line
    Json,
}
