//! Reports the plan or the result of a shrink.

use rq_api::{
    shrink::{Phase, ShrinkResponse},
    status::friendly_bytes,
};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Format, Report},
};
use serde_json::json;

use super::job::{Job, nodes};

/// If more than this fraction of the database is still free after a job, the report says why.
const REMARKABLE_FREE_FRACTION: u64 = 10;

/// What a shrink would do.
pub(super) fn change(plan: &ShrinkResponse) -> String {
    let sizes = format!(
        "The database has {}, of which {} are free",
        friendly_bytes(plan.database_bytes),
        friendly_bytes(plan.free_bytes)
    );
    if plan.phase == Phase::Done {
        return format!(
            "{sizes}. There is nothing to shrink; only VACUUM packs pages that are partly empty"
        );
    }
    if plan.moved_bytes == 0 && !plan.waiting_for.is_empty() {
        return format!(
            "{sizes}. This waits until the file is truncated on {}",
            nodes(&plan.waiting_for)
        );
    }
    format!("{sizes}. This moves {}, in short writes", friendly_bytes(plan.moved_bytes))
}

/// The report of `--dry-run`.
pub(super) fn dry_run(plan: &ShrinkResponse) -> Report {
    let change = change(plan);
    let text = format!("{change}\nNothing was changed\n");
    let data = json!({
        "dry_run": true, "change": change, "database_bytes": plan.database_bytes,
        "free_bytes": plan.free_bytes, "moved_bytes": plan.moved_bytes,
    });
    Report { data, names: Vec::new(), text }
}

/// Reports a run. The message of a failure includes the report, so that `--on-failure` gets it too.
pub(super) async fn conclude(job: &Job<'_>, result: Result<(), Failure>) -> Result<(), Failure> {
    let Job { context, last, .. } = job;
    let result = result.and_then(|()| obstacle(last));
    let mut lines = vec![summary(job)];
    let mut continuation = None;
    let is_refused = result.as_ref().is_err_and(|failure| failure.exit == Exit::Refused);
    if !job.is_complete() && !is_refused {
        let command = if context.is_in_shell() {
            ".shrink".to_owned()
        } else {
            context.command_with_hosts(&["shrink"], job.connection.replacement_hosts().await)
        };
        lines.push(format!("To continue: {command}"));
        continuation = Some(command);
    }
    if job.is_complete() && result.is_ok() {
        lines.extend(remarks(last));
    }
    let data = json!({
        "complete": job.is_complete(), "bytes_before": job.plan.database_bytes,
        "database_bytes": last.database_bytes, "free_bytes": last.free_bytes,
        "returned_bytes": job.returned_bytes(), "moved_bytes": job.moved_bytes, "steps": job.steps,
        "unreachable": last.unreachable, "stalled": last.stalled, "leaked_page": last.leaked_page,
        "continue": continuation,
    });
    let text = lines.join("\n");
    let mut printed = Ok(());
    if context.global.output != Format::Table || job.is_complete() && result.is_ok() {
        printed = context.done(&text, &last.database_bytes.to_string(), data);
    } else if result.is_ok() {
        context.say_despite_quiet(&text);
    }
    result
        .and(printed)
        .map_err(|Failure { exit, message }| Failure::new(exit, format!("{message}\n{text}")))
}

/// Fails if a job has ended, but a file cannot become smaller.
fn obstacle(last: &ShrinkResponse) -> Result<(), Failure> {
    if let Some(page) = last.leaked_page {
        let message = format!(
            "the file cannot be truncated further, because its last page, {page}, seems to be \
             neither in use nor free. Run PRAGMA integrity_check; if that reports only pages that \
             are never used, VACUUM removes them, and otherwise see rqctl runbook damaged-file"
        );
        return Err(Failure::new(Exit::Invalid, message));
    }
    if !last.stalled.is_empty() {
        let message = format!(
            "the file is still large on {}, where writes cannot be applied; rqctl status says why",
            nodes(&last.stalled)
        );
        return Err(Failure::new(Exit::NotReady, message));
    }
    Ok(())
}

fn summary(job: &Job<'_>) -> String {
    if job.plan.phase == Phase::Done {
        return change(&job.plan);
    }
    let (before, now) = (job.plan.database_bytes, job.last.database_bytes);
    let size = if now < before {
        format!("has shrunk from {} to {}", friendly_bytes(before), friendly_bytes(now))
    } else {
        format!(
            "has {}, of which {} are free",
            friendly_bytes(now),
            friendly_bytes(job.last.free_bytes)
        )
    };
    format!(
        "The database {size}; {} were moved{}",
        friendly_bytes(job.moved_bytes),
        if job.is_complete() { "" } else { ", and the job is not complete" }
    )
}

fn remarks(last: &ShrinkResponse) -> Vec<String> {
    let mut remarks = Vec::new();
    if last.free_bytes > last.database_bytes / REMARKABLE_FREE_FRACTION {
        remarks.push(format!(
            "{} are still free, because other writes keep using the end of the file; a run at a \
             quieter time returns more",
            friendly_bytes(last.free_bytes)
        ));
    }
    if !last.unreachable.is_empty() {
        remarks.push(format!(
            "No response from {}; the file shrinks there when the node returns",
            nodes(&last.unreachable)
        ));
    }
    remarks
}
