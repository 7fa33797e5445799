//! `shrink`: returns the free pages of the database to the file system, while other writes continue.
//!
//! The leader does the work, one step for each request. This command shows the plan, paces the
//! steps ([`job`]), and reports the result ([`report`]).

mod job;
mod report;

use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use rq_api::shrink::{Phase, ShrinkRequest, ShrinkResponse};
use rq_command::{
    Context,
    cron::{self, JobOutput},
    survey::wait_for_long_write,
};
use rq_terminal::{
    failure::Failure,
    interruption,
    terminal::{Danger, warn},
};

use self::job::Job;
use crate::{
    cli::Shrink,
    commands::paced::{connection::Connection, pace::Retries},
};

const GAUGES: [(&str, &str); 4] = [
    ("last_success_timestamp_seconds", "Unix time at which the last successful run ended."),
    ("returned_bytes", "Bytes by which the last successful run made the database smaller."),
    ("database_bytes", "Size of the database after the last successful run."),
    ("complete", "1 if the last successful run completed its job, 0 if --for stopped it."),
];

/// `shrink`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, args: &Shrink) -> Result<(), Failure> {
    let profile = context.profile_name().unwrap_or_else(|| "default".to_owned());
    let job = cron::Job {
        metric_prefix: "rq_shrink",
        label: ("profile", &profile),
        gauges: &GAUGES,
        achievement: "the shrink has run",
    };
    cron::run(context, &args.cron, &job, Box::pin(plan_and_run(context, args))).await
}

async fn plan_and_run(context: &Context, args: &Shrink) -> Result<JobOutput, Failure> {
    let mut connection = Connection::new(context.client()?, Vec::new());
    let plan = Box::pin(plan(context, args, &mut connection)).await?;
    let has_work = plan.phase != Phase::Done;
    if has_work {
        job::warn_about_damage(&plan.damaged);
        Box::pin(warn_about_mounts(&connection)).await;
    }
    if context.global.dry_run {
        context.print_unless_quiet(&report::dry_run(&plan))?;
        return context.end_dry_run(has_work).map(|()| JobOutput::default());
    }

    // The job catches signals itself, and must get to say how to continue.
    let _postponed = interruption::postpone();
    let mut job = Job::new(context, args, connection, plan);
    let mut result = Ok(());
    if has_work {
        let change = report::change(&job.plan);
        if context.consent.yes || context.consent.confirm.is_some() {
            context.say(&change);
        }
        // No row changes, so even a production cluster needs no more than a yes.
        context.consent.ask(&change, &Danger::Moderate)?;
        context.begin_change()?;
        result = Box::pin(job.run()).await;
    }
    Box::pin(report::conclude(&job, result)).await?;
    let (returned, size) = (job.returned_bytes().to_string(), job.last.database_bytes.to_string());
    let complete = u8::from(job.is_complete()).to_string();
    let now = Timestamp::now().as_second().to_string();
    Ok(JobOutput {
        gauges: vec![now, returned.clone(), size, complete.clone()],
        environment: vec![("RQ_RETURNED_BYTES", returned.into()), ("RQ_COMPLETE", complete.into())],
    })
}

/// Warns that the steps can fail the transactions of applications on mounts, if there are any.
async fn warn_about_mounts(connection: &Connection) {
    let statuses = join_all(connection.member_statuses()).await;
    if statuses.iter().flatten().any(|status| status.details.mounts.is_some()) {
        warn(
            "for an application on a mount, each step is a commit of another connection. A \
             transaction that reads before it writes then fails with \"database is locked\"; use \
             BEGIN IMMEDIATE, or shrink while the application is idle",
        );
    }
}

/// Requests the leader's estimate, and finds the members.
async fn plan(
    context: &Context,
    args: &Shrink,
    connection: &mut Connection,
) -> Result<ShrinkResponse, Failure> {
    Box::pin(wait_for_long_write(&connection.client, context.limits().total)).await?;
    let mut request = ShrinkRequest::default();
    request.dry_run = true;
    request.force = args.force;
    let mut retries = Retries::new(Duration::ZERO, args.retries);
    let plan = loop {
        let failure = match job::send(&connection.client, request).await {
            Ok(plan) => break plan,
            Err(failure) => failure,
        };
        let Some(delay) = retries.delay_after(&failure) else { return Err(failure) };
        context.say(&format!("{}; retry in {} s", failure.message, delay.as_secs()));
        tokio::time::sleep(delay).await;
    };
    // Without the permission `status`, the job can fail over only among the configured hosts.
    drop(connection.find_members().await);
    Ok(plan)
}
