//! `rehearse`: runs a migration on a temporary copy of the database, and reports what it would do to the cluster.

mod confinement;
mod copy;
mod environment;
mod findings;
mod lockouts;
mod long_writes;
mod migration;
mod migration_tool;
mod piped;
mod script;
mod setup;
mod tool_run;
mod verdict;
mod writes;

use std::{path::PathBuf, time::Duration};

use rq_command::{Context, blocking::in_thread};
use rq_recovery::{
    backup::{
        integrity::scratch,
        temporary_node::{TemporaryNode, find_rqd},
    },
    commands::restore::fetch::fetch_database,
};
use rq_sql::messages::LoggedError;
use rq_sqlite::{Comparison, Damage, Difference, GrantTargets};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, unless_stopped},
    terminal::warn,
};

use self::{
    migration::Migration,
    setup::ClusterSetup,
    tool_run::ToolRun,
    verdict::{Observations, Rehearsal},
    writes::{ClusterChange, HistoryMark, SchemaWatch},
};
use super::{report, rows};
use crate::cli::Rehearse;

/// How long the check of the real cluster may delay the exit after an interruption.
const LAST_CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// `rehearse`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, args: &Rehearse) -> Result<(), Failure> {
    if args.rows {
        rows::check_format(context)?;
    }
    interruption::set_remainder("nothing was rehearsed");
    let (migration, queries) = Migration::open(context, args).await?;
    let rqd = find_rqd(args.rqd.as_deref())?;
    if !context.agree("This runs the migration on a temporary copy of the database", None, &[])? {
        return Ok(());
    }
    let setup = ClusterSetup::query(context, args).await?;
    migration.check_target(&setup)?;
    let (before_directory, before, source) =
        Box::pin(fetch_database(context, args.from.as_ref(), args.at.as_ref())).await?;
    context.say_despite_quiet(&format!("rehearsing on a temporary copy of {source}"));
    interruption::set_remainder("the copy was removed");
    let start_copy = || Box::pin(copy::start(context, &rqd, &setup, &before));
    if let Some(shell) = queries {
        match Box::pin(shell.run(context, &start_copy().await?, &setup, None)).await {
            Err(failure) if failure.exit != Exit::Sql => return Err(failure),
            // The second run decides whether the script fails.
            _ => {}
        }
    }
    let mut node = start_copy().await?;
    let mark = HistoryMark::take(&node.client).await;
    let observed = Box::pin(observe(context, &migration, &mut node, &setup)).await?;
    let after = Box::pin(copy::current_database(context, &node)).await?;
    let (difference, damage, targets) =
        compare(context, args, [before.clone(), after], source).await?;
    let lockouts = setup.grants.as_ref().map(|grants| grants.lockouts(&targets, &damage));
    // Planning the undo may rewrite whole tables in the WAL, so free the original's space first.
    let scripts_of_tool = migration.scripts_of_tool();
    if scripts_of_tool.is_none() {
        drop(before_directory);
    }
    let undo_obstacle = if difference.is_empty() {
        None
    } else if let Some(obstacle) = setup.undo_obstacle() {
        Some(obstacle)
    } else {
        let planning = Box::pin(async { mark?.undo_obstacle(context, &node.client).await });
        planning.await.unwrap_or_else(|failure| Some(failure.message))
    };
    drop(node);
    let mut tool_run = None;
    if let Some(scripts) = scripts_of_tool {
        let running = ToolRun::run(context, scripts, start_copy().await?, before.clone(), setup.fk);
        tool_run = Some(Box::pin(running).await?);
    }
    let (report, result) =
        Rehearsal { observed, difference, damage, lockouts, tool_run, undo_obstacle }
            .conclude(args);
    if args.rows {
        rows::print_summary(context, report)?;
    } else {
        context.print(&report)?;
    }
    result
}

/// Runs the migration, and watches both the copy and the real cluster.
async fn observe(
    context: &Context,
    migration: &Migration,
    node: &mut TemporaryNode,
    setup: &ClusterSetup,
) -> Result<Observations, Failure> {
    let is_script = matches!(migration, Migration::Scripts(_));
    let is_tool = matches!(migration, Migration::Tool(_));
    let watch = match setup.client.clone() {
        Some(client) => Some(SchemaWatch::start(client).await),
        None => None,
    };
    let earlier_statements = copy::count_statements(&node.client).await?;
    let directory = scratch()?;
    let open_marker = directory.path().join("opened");
    let running = Box::pin(migration.run(context, node, setup, Some(open_marker.as_path())));
    let (outcome, longest_wait) =
        copy::with_longest_wait(&node.client, unless_stopped(running)).await;
    let checking = Box::pin(warn_of_cluster_change(context, watch));
    let outcome = match outcome {
        // A script that fails has changed nothing, but a tool may have stopped halfway.
        Err(failure) if failure.exit != Exit::Sql || is_script => {
            drop(tokio::time::timeout(LAST_CHECK_TIMEOUT, checking).await);
            return Err(failure);
        }
        outcome => outcome,
    };
    let cluster_change = checking.await;
    let is_on_mount = open_marker.exists();
    let has_used_copy =
        is_on_mount || copy::count_statements(&node.client).await? != earlier_statements;
    let errors = if is_tool { copy::sql_errors(node).await? } else { copy::SqlErrors::default() };
    let mut observed = Observations {
        outcome,
        longest_wait,
        cluster_change,
        has_used_copy,
        has_lost_mount_lock: is_on_mount && errors.codes.contains(LoggedError::LOCK_HOLD),
        sql_errors: errors.messages,
        failed_write: errors.failed_write,
        advice: long_writes::batch_advice(&node.client, longest_wait).await,
    };
    if is_tool {
        observed.advice.extend(long_writes::steps_advice(&errors.codes));
        let advice =
            long_writes::lock_advice(&setup.flags, longest_wait, &errors.codes, is_on_mount);
        observed.advice.extend(advice);
    }
    Ok(observed)
}

async fn warn_of_cluster_change(
    context: &Context,
    watch: Option<SchemaWatch>,
) -> Option<ClusterChange> {
    match watch?.change().await {
        Ok(change) => change.inspect(|change| warn(&change.describe(context))),
        Err(failure) => {
            warn(&format!("cannot check that the real cluster is unchanged: {}", failure.message));
            None
        }
    }
}

/// Compares the database before and after the migration, and prints the rows if they are requested.
async fn compare(
    context: &Context,
    args: &Rehearse,
    [before, after]: [PathBuf; 2],
    source: String,
) -> Result<(Difference, Damage, [GrantTargets; 2]), Failure> {
    let (shows_rows, format) = (args.rows, context.global.output);
    let comparing = in_thread(move |_| {
        let comparison = Comparison::open_live((&before, &source), (&after, "the copy"))?;
        let difference = if shows_rows {
            rows::print(&comparison, format)?
        } else {
            comparison.compare(None)?
        };
        let targets = comparison.grant_targets()?;
        comparison.damage(&difference).map(|damage| (difference, damage, targets))
    });
    comparing.await?.map_err(|error| report::failure(&error))
}
