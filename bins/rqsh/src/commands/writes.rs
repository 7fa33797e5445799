//! `.writes` and `.undo`: the history of the cluster's writes, and the undo of this shell's.

use clap::Args;
use rq_admin::{
    cli::{HistoryList, Undo},
    commands::history,
};
use rq_history::document::UndoOutcome;
use rq_terminal::failure::{Exit, Failure};

use super::{
    admin::{execute, parse, run},
    arguments::Arguments,
};
use crate::shell::Shell;

/// The arguments of `.writes`.
#[derive(Args)]
struct WritesArgs {
    /// Only the writes to this table
    table: Option<String>,
    /// Show the changes of the row with this key
    #[arg(
        id = "row_key",
        value_name = "KEY",
        conflicts_with = "row",
        allow_negative_numbers = true
    )]
    key: Option<String>,
    #[command(flatten)]
    list: HistoryList,
}

/// `.writes`.
pub(super) fn writes(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    run(shell, arguments, async |context, args: WritesArgs| {
        let WritesArgs { table, key, mut list } = args;
        list.filters.tables.extend(table);
        list.row = key.or(list.row);
        history::list(context, &list).await
    })
}

/// `.undo`.
pub(super) fn undo(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let Some((mut args, flags)) = parse::<Undo>(arguments)? else { return Ok(()) };
    let undoes_last = !args.filters.criteria(&args.ids).is_selective();
    if undoes_last {
        let refuse = |reason| {
            Failure::new(
                Exit::Refused,
                format!("{reason}; find a write with .writes, and run .undo ID"),
            )
        };
        if shell.connection.own_writes.is_last_combined() {
            return Err(refuse("this shell's last write holds several INSERT statements"));
        }
        args.ids = shell
            .connection
            .own_writes
            .last()
            .ok_or_else(|| refuse("the outcome of this shell's last write is unknown"))?;
        if args.ids.is_empty() {
            return Err(refuse("this shell has no write to undo"));
        }
    }
    let is_dry_run = flags.dry_run;
    let mut outcome = UndoOutcome::Refused;
    let mut is_irreversible = false;
    let mut result = execute(shell, flags, async |context| {
        let result = history::undo(context, &args).await;
        is_irreversible = result.as_ref().is_err_and(|error| error.is_irreversible);
        outcome = result.map_err(|error| error.failure)?;
        Ok(())
    });
    // The next `.undo` reverts the write before, and not this undo.
    shell.connection.client().take_write_ids();
    if let Err(failure) = &mut result
        && undoes_last
        && is_irreversible
    {
        failure
            .message
            .push_str("\nFor an earlier write, find its ID with .writes, and run .undo ID");
    }
    if result.is_ok() && !is_dry_run {
        if !undoes_last {
            shell.connection.own_writes.forget(&args.ids);
            return Ok(());
        }
        shell.connection.own_writes.forget_last();
        if outcome == UndoOutcome::NothingToUndo {
            shell.say("for the write before, run .undo again");
        }
    }
    result
}
