//! Reports a plan or a run, with the commands that continue and undo the job.

use rq_command::survey::{MEMBER_TIMEOUT, survey};
use rq_health::FreePages;
use rq_sql::batch::marker;
use rq_terminal::{
    failure::Failure,
    interruption::unless_stopped,
    report::{Format, Report},
};
use rq_text::{command_line, duration::GoDuration};
use serde_json::{Value, json};

use super::{
    job::Job,
    plan::{Plan, within},
    position::{KeyRange, Position},
    recorded::RecordedJob,
    source,
};
use crate::commands::history::text::{grouped, quantity};

/// From about this many rows on, an undo exceeds the limits of a node with 512 MiB.
const LARGE_UNDO_ROWS: u64 = 500_000;

/// The report of `--dry-run`.
pub(super) fn dry_run(plan: &Plan) -> Report {
    let (change, notes) = (plan.change(), plan.notes());
    let mut lines = notes.clone();
    lines.extend(plan.warnings.iter().map(|warning| format!("Warning: {warning}")));
    let text = format!("{change}\n{}\nNothing was changed\n", lines.join("\n"));
    let data = json!({
        "dry_run": true, "change": change, "notes": notes, "rows": plan.rows,
        "table": plan.queries.statement.table, "key": plan.queries.key.columns,
        "warnings": plan.warnings,
    });
    Report { data, names: Vec::new(), text }
}

/// Reports a run. The message of a failure includes the report, so that `--on-failure` gets it too.
pub(super) async fn conclude(job: &Job<'_>, result: Result<(), Failure>) -> Result<(), Failure> {
    let (context, is_complete) = (job.context, job.position.range.is_none());
    let mut lines = vec![summary(job)];
    let mut data = json!({
        "job": job.position.job_id(), "table": job.queries.statement.table, "rows": job.rows,
        "batches": job.batches, "unknown_batches": job.unknown_batches, "complete": is_complete,
        "continue": null, "in_doubt": null, "undo": null, "cannot_undo": null, "shrink": null,
    });
    if let Some((text, details)) = describe_doubt(job) {
        lines.push(text);
        data["in_doubt"] = details;
    } else if !is_complete && !job.cannot_continue {
        let command = continuation(job, &job.position);
        lines.push(format!("To continue: {command}"));
        data["continue"] = json!(command);
    }
    match undo(job).await {
        Ok((command, remark)) => {
            lines.push(format!("To undo: {command}"));
            lines.extend(remark);
            data["undo"] = json!(command);
        }
        Err(reason) => {
            lines.push(format!("No undo: {reason}"));
            data["cannot_undo"] = json!(reason);
        }
    }
    if result.is_ok()
        && let Some((free, command)) = suggest_shrink(job).await
    {
        lines.push(format!("{free}. To return that space to the disk: {command}"));
        data["shrink"] = json!(command);
    }
    let text = lines.join("\n");
    let mut printed = Ok(());
    if context.global.output != Format::Table || is_complete && result.is_ok() {
        printed = context.done(&text, &job.position.job_id(), data);
    } else if result.is_ok() {
        context.say_despite_quiet(&text);
    }
    result
        .and(printed)
        .map_err(|Failure { exit, message }| Failure::new(exit, format!("{message}\n{text}")))
}

/// The free pages and the command that returns them, if there are many. Without the permission
/// `status` there is no suggestion.
async fn suggest_shrink(job: &Job<'_>) -> Option<(FreePages, String)> {
    if job.rows == 0 {
        return None;
    }
    let surveying = unless_stopped(survey(&job.connection.client));
    let cluster = tokio::time::timeout(MEMBER_TIMEOUT * 2, surveying).await.ok()?.ok()?;
    let free = FreePages::of(&cluster).filter(FreePages::is_worth_shrinking)?;
    let command = if job.context.is_in_shell() {
        ".shrink".to_owned()
    } else {
        job.context.command_with_hosts(&["shrink"], job.hosts.clone())
    };
    Some((free, command))
}

fn summary(job: &Job<'_>) -> String {
    let statement = &job.queries.statement;
    format!(
        "{}{} of {} {} in {} {}{}",
        if job.unknown_batches > 0 { "at least " } else { "" },
        quantity(job.rows, "row"),
        statement.table,
        if statement.is_delete() { "deleted" } else { "updated" },
        grouped(job.batches),
        if job.batches == 1 { "batch" } else { "batches" },
        if job.position.range.is_some() { "; the job is not complete" } else { "" },
    )
}

/// Names the keys of a batch whose outcome is unknown, and the way to continue in either case.
fn describe_doubt(job: &Job<'_>) -> Option<(String, Value)> {
    let (start, end) = (job.in_doubt.first()?.clone(), job.in_doubt.last()?.clone());
    let keys: Vec<_> = job.in_doubt.iter().map(|key| key.literals().join(", ")).collect();
    let mut applied = Position { batches: job.position.batches + 1, ..job.position.clone() };
    applied.advance(end.clone());
    applied.count_changed(keys.len() as u64);
    let range = KeyRange { start, excludes_start: false, end };
    let query = job.queries.select("*", &within(&job.queries, &range));
    let (if_applied, if_not_applied) =
        (continuation(job, &applied), continuation(job, &job.position));
    let text = format!(
        "In doubt: {} with {} from ({}) to ({}); either all or none were updated\n\
         Check with rqsh --level strong: {query}\n\
         If they were updated: {if_applied}\n\
         If they were not: {if_not_applied}",
        quantity(keys.len() as u64, "row"),
        job.queries.key.columns.join(", "),
        keys.first()?,
        keys.last()?,
    );
    let details = json!({
        "keys": keys, "query": query, "if_applied": if_applied, "if_not_applied": if_not_applied,
    });
    Some((text, details))
}

/// The command that continues at `position`, with the same pace.
fn continuation(job: &Job<'_>, position: &Position) -> String {
    let Job { context, args, .. } = job;
    let sql = &job.queries.sql;
    let mut flags = vec![format!("--resume={}", position.encode(sql, &job.queries.key))];
    for (name, is_set) in [
        ("repeatable", args.repeatable),
        ("as-it-runs", args.as_it_runs),
        ("fk", args.fk.choice == Some(true)),
        ("fk=false", args.fk.choice == Some(false)),
        ("yes", context.consent.yes),
    ] {
        flags.extend(is_set.then(|| format!("--{name}")));
    }
    flags.extend(args.max_rows.map(|rows| format!("--max-rows={rows}")));
    for (name, time) in [
        ("batch-time", args.batch_time),
        ("pause", args.pause),
        ("max-lag", args.max_lag),
        ("for", args.time_limit),
    ] {
        flags.extend(time.map(|time| format!("--{name}={}", GoDuration::from(time))));
    }
    let file = source::file(args).map(|path| format!("--file={}", path.display()));
    if context.is_in_shell() {
        let statement = file.map_or_else(|| sql.clone(), |file| command_line(&[file]));
        return format!(".batch {} {statement}", flags.join(" "));
    }
    flags.extend(args.cron.lock.iter().map(|file| format!("--lock={}", file.display())));
    let statement = match file {
        Some(file) => file,
        // A statement that begins with a comment must not look like a flag.
        None if sql.starts_with('-') => format!(" {sql}"),
        None => sql.clone(),
    };
    let mut words = vec!["batch", &statement];
    words.extend(flags.iter().map(String::as_str));
    context.command_with_hosts(&words, job.hosts.clone())
}

/// The command that reverts all runs of the job and a remark on it, or the reason why there is none.
async fn undo(job: &Job<'_>) -> Result<(String, Option<String>), String> {
    let Job { context, position, .. } = job;
    let Some(first) = position.first_write else {
        if position.batches + job.unknown_batches == 0 {
            return Err("nothing was changed".to_owned());
        }
        let marker = marker(&position.job_id());
        return Err(format!(
            "no node has reported the ID of a batch; look for {marker} in rqctl history"
        ));
    };
    let finding = RecordedJob::find(&job.connection.client, position);
    let remark = match unless_stopped(finding).await {
        Ok(RecordedJob { obstacle: Some(reason), .. }) => return Err(reason),
        Ok(recorded) if recorded.rows >= LARGE_UNDO_ROWS => Some(
            "Other writes wait for an undo, and its size is limited; to undo in parts, add --since, \
             newest part first"
                .to_owned(),
        ),
        Ok(_) => None,
        Err(failure) => Some(format!("The history was not checked for that: {}", failure.message)),
    };
    let command = if context.is_in_shell() {
        format!(".undo --like {first}")
    } else {
        context.command_with_hosts(&["undo", "--like", &first.to_string()], job.hosts.clone())
    };
    Ok((command, remark))
}
