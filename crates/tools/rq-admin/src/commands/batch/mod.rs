//! `batch`: runs an `UPDATE` or `DELETE` as many short writes, so that other writes continue.
//!
//! [`plan`] checks the statement, [`job`] runs the batches, and [`report`] says how to continue and
//! how to undo. The nodes keep no state of a job: all of it is in a [`position`].

mod job;
mod joins;
mod plan;
mod report;
mod scans;
mod undo_space;

mod key;
mod leaves;
mod position;
mod queries;
mod recorded;
mod row_ids;
mod source;
mod steps;

use std::time::Duration;

use jiff::Timestamp;
use rq_command::{
    Context,
    cron::{self, JobOutput},
    survey::wait_for_long_write,
};
use rq_sql::batch::BatchStatement;
use rq_terminal::{
    failure::{Exit, Failure},
    interruption,
    progress::Progress,
    terminal::{Danger, warn},
};

use self::{job::Job, plan::Plan, recorded::RecordedJob};
use crate::cli::Batch;
use crate::commands::paced::{connection::Connection, pace::Retries};

const GAUGES: [(&str, &str); 3] = [
    ("last_success_timestamp_seconds", "Unix time at which the last successful run ended."),
    ("rows", "Rows that the last successful run changed."),
    ("complete", "1 if the last successful run completed its job, 0 if --for stopped it."),
];

/// `batch`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, args: &Batch) -> Result<(), Failure> {
    let sql = source::statement(context, args);
    let table =
        BatchStatement::parse_clauses(sql.as_deref().unwrap_or_default()).unwrap_or_default().table;
    let job = cron::Job {
        metric_prefix: "rq_batch",
        label: ("table", &table),
        gauges: &GAUGES,
        achievement: "the batches are committed",
    };
    // An unreadable file is a failure of the job, which the hook and the metrics must report.
    let work = async { plan_and_run(context, args, &sql?).await };
    cron::run(context, &args.cron, &job, Box::pin(work)).await
}

/// Whether to suggest batches for a statement that changed `rows` while other writes waited.
pub fn is_worthwhile(rows: u64, wait: Duration) -> bool {
    rows >= 100_000 || (rows >= 1000 && wait >= Duration::from_secs(1))
}

async fn plan_and_run(context: &Context, args: &Batch, sql: &str) -> Result<JobOutput, Failure> {
    let mut connection = Connection::new(context.client()?, context.pragmas.clone());
    let plan = Box::pin(prepare(context, args, sql, &mut connection)).await?;
    if context.global.dry_run {
        context.print_unless_quiet(&report::dry_run(&plan))?;
        return context.end_dry_run(plan.rows != Some(0)).map(|()| JobOutput::default());
    }
    if plan.position.range.is_some() {
        confirm(context, &plan)?;
    }

    // The job catches signals itself, and must get to say how to continue.
    interruption::ignore_hangups();
    interruption::set_remainder("the committed batches stay");
    let _postponed = interruption::postpone();
    let progress = Progress::of_rows("batch", plan.rows, context.progress());
    let mut job = Job::new(context, args, connection, plan);
    let result = Box::pin(job.run(progress)).await;
    job.hosts = job.connection.replacement_hosts().await;
    Box::pin(report::conclude(&job, result)).await?;
    let (rows, complete) =
        (job.rows.to_string(), u8::from(job.position.range.is_none()).to_string());
    Ok(JobOutput {
        gauges: vec![Timestamp::now().as_second().to_string(), rows.clone(), complete.clone()],
        environment: vec![("RQ_ROWS", rows.into()), ("RQ_COMPLETE", complete.into())],
    })
}

/// Makes the plan, and finds the members.
async fn prepare(
    context: &Context,
    args: &Batch,
    sql: &str,
    connection: &mut Connection,
) -> Result<Plan, Failure> {
    // The reads of the plan cannot pass a long write, and have a timeout of their own.
    Box::pin(wait_for_long_write(&connection.client, context.limits().total)).await?;
    let mut retries = Retries::new(Duration::ZERO, args.retries);
    let mut plan = loop {
        let failure = match Plan::make(context, connection, args, sql).await {
            Ok(plan) => break plan,
            Err(failure) => failure,
        };
        let Some(delay) = retries.delay_after(&failure) else { return Err(failure) };
        context.say(&format!("{}; retry in {} s", failure.message, delay.as_secs()));
        tokio::time::sleep(delay).await;
    };
    // Running an old command from the shell's history must not update rows twice.
    if !args.repeatable
        && !plan.queries.statement.is_delete()
        && let Ok(recorded) = RecordedJob::find(&connection.client, &plan.position).await
        && recorded.batches > plan.position.batches
    {
        let message = "--resume: the job has gone past this position, so rows would be updated \
                       twice; use a later position, or add --repeatable if that does no harm";
        return Err(Failure::new(Exit::Refused, message));
    }
    if let Err(failure) = connection.find_members().await {
        warn(&format!(
            "the job cannot wait for a lagging member or turn to another, because it cannot list \
             the members (permission status): {}",
            failure.message
        ));
    }
    plan.undo_note = Box::pin(undo_space::note(connection, &plan)).await;
    if plan.position.range.is_some() {
        // These warnings are only advice, so a failure to find them stops no job.
        let scans = Box::pin(scans::warnings(connection, &plan.queries)).await;
        plan.warnings = scans.unwrap_or_default();
    }
    Ok(plan)
}

fn confirm(context: &Context, plan: &Plan) -> Result<(), Failure> {
    if context.consent.yes || context.consent.confirm.is_some() {
        context.say(&plan.change());
    }
    plan.notes().iter().for_each(|note| context.say(note));
    plan.warnings.iter().for_each(|warning| warn(warning));
    let danger = context.production.clone().map_or(Danger::Moderate, Danger::Severe);
    context.consent.ask(&plan.change(), &danger)
}
