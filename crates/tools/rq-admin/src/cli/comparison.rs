//! The arguments of `diff` and `rehearse`.

use std::path::PathBuf;

use clap::{ArgAction, Args, ValueHint, builder::BoolishValueParser};
use rq_command::Location;
use rq_recovery::cli::RecoveryTarget;
use rq_terminal::settings::ForeignKeysFlag;

/// The arguments of `diff`.
#[derive(Args, Clone, Debug)]
pub struct Diff {
    /// The old side: a backup, a directory of backups, an archive, or the word cluster [default: the cluster's archive]
    #[arg(value_name = "A", value_hint = ValueHint::FilePath)]
    pub before: Option<Location>,
    /// The new side [default: the cluster; with --to-at, the location of A]
    #[arg(value_name = "B", value_hint = ValueHint::FilePath)]
    pub after: Option<Location>,
    /// For A, use the newest backup or restore point at or before this time, as for `restore run`
    #[arg(long, value_name = "TIME")]
    pub at: Option<RecoveryTarget>,
    /// The same for B
    #[arg(long, value_name = "TIME")]
    pub to_at: Option<RecoveryTarget>,
    /// Compare only this table, with its indexes and triggers; may be repeated
    #[arg(long = "table", value_name = "NAME")]
    pub tables: Vec<String>,
    /// Show each row that differs
    #[arg(long)]
    pub rows: bool,
    /// Print a script that turns A into B without firing triggers, and fails whole if a row is no longer as in A
    #[arg(long, conflicts_with = "rows")]
    pub sql: bool,
}

/// The arguments of `rehearse`.
#[derive(Args, Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct Rehearse {
    /// SQL scripts to run on the copy in order, as for `load` [default: standard input; on a terminal, open rqsh]
    #[arg(value_name = "SCRIPT", value_hint = ValueHint::FilePath, conflicts_with = "command")]
    pub scripts: Vec<Location>,
    /// Copy this backup or archive instead of the cluster's current database
    #[arg(long, value_name = "SOURCE", value_hint = ValueHint::FilePath)]
    pub from: Option<Location>,
    /// Copy the state at this time, from --from or else from the cluster's archive
    #[arg(long, value_name = "TIME")]
    pub at: Option<RecoveryTarget>,
    /// Fail on any loss or breakage; with --strict=false, only on lost rows
    #[arg(long, value_name = "BOOL", action = ArgAction::Set, num_args = 0..=1, require_equals = true, default_value = "true", default_missing_value = "true", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    pub strict: bool,
    /// Fail if the migration changes nothing, as when a tool gives up at a question
    #[arg(long)]
    pub expect_change: bool,
    /// Show each row that differs
    #[arg(long)]
    pub rows: bool,
    /// Accept the findings on this table, TABLE.COLUMN, index, trigger, view or constraint, or one kind of them, like users.fax:not-null; may be repeated
    #[arg(long, value_name = "NAME")]
    pub allow_loss: Vec<String>,
    /// Whether to enforce foreign keys.
    #[command(flatten)]
    pub fk: ForeignKeysFlag,
    /// SQLite extensions for the copy, as for rqd -extensions-path
    #[arg(long, value_name = "PATHS", value_hint = ValueHint::AnyPath)]
    pub extensions_path: Option<String>,
    /// Path of rqd [default: next to this program, or in PATH]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::ExecutablePath)]
    pub rqd: Option<PathBuf>,
    /// Let the command connect to no TCP port but the copy's
    #[arg(long)]
    pub offline: bool,
    /// Run the command although it cannot be kept from the real cluster in the ways that are named, and confine the rest
    #[arg(long, conflicts_with = "unconfined")]
    pub accept_gaps: bool,
    /// Do not keep the command from the ports and mounts of the real cluster
    #[arg(long, conflicts_with = "offline")]
    pub unconfined: bool,
    /// Migration tool to run. In its arguments, {url} is the copy's URL with credentials, {host} its address, and
    /// {token} its token for libSQL's clients
    #[arg(last = true, value_hint = ValueHint::CommandWithArguments)]
    pub command: Vec<String>,
}
