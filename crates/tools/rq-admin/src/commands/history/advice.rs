//! Explains why an undo has changed nothing, with the commands that would succeed.

use std::time::Duration;

use rq_command::Context;
use rq_history::{
    WriteId,
    document::{Criteria, Refusal, UndoReport, UndoRequest},
};
use rq_recovery::commands::archive::store;
use rq_sql::schema::{VirtualTables, is_migration_journal};
use rq_text::command_line;
use rq_undo::plan::advice::{Purpose, Way};

use super::text;

/// How long a refusal waits for the archive.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn explain(
    context: &Context,
    request: &UndoRequest,
    report: &UndoReport,
    ways: &[Way],
    virtual_tables: &VirtualTables,
) -> String {
    let conflicts = report.tables.values().map(|table| table.conflicts).sum();
    let mut lines = vec![match &report.refusal {
        Some(refusal) => refusal.message.clone(),
        None if report.schema_conflicts.is_empty() => {
            format!(
                "nothing was changed, because of a conflict in {}",
                text::quantity(conflicts, "row")
            )
        }
        None => "nothing was changed, because later writes depend on the migration".to_owned(),
    }];
    // Advice that names further writes is among the ways, if it works.
    lines.extend(report.advice.clone().filter(|_| report.required_writes.is_empty()));
    for way in ways {
        lines.push(describe_way(context, request, way));
        if way.purpose == Purpose::Complete {
            let warnings =
                way.report.warnings.iter().filter(|warning| !report.warnings.contains(warning));
            lines.extend(warnings.map(|warning| format!("  But {warning}")));
        }
    }
    if ways.iter().all(|way| way.purpose == Purpose::Copy) {
        let later = report.conflicts.iter().filter_map(|conflict| conflict.write).max();
        if let Some(later) = later.filter(|_| report.advice.is_none()) {
            lines.push(format!("If the later write {later} was wrong too, undo it first"));
        }
    }
    // The ways above never bring back the rows of an extension's table.
    if let Some(refusal) = &report.refusal
        && let Some(index) = refusal.restore_index
        && (ways.is_empty() || concerns_extension(refusal, virtual_tables))
    {
        lines.extend(restore_advice(context, refusal, index, virtual_tables).await);
    }
    lines.join("\n")
}

fn describe_way(context: &Context, request: &UndoRequest, way: &Way) -> String {
    let new = &way.request;
    let has_same_writes = new.writes.ids == request.writes.ids;
    let tables = new.writes.tables.join(" and ");
    let mut goal = match way.purpose {
        Purpose::KeepColumn => {
            format!("leave {} as it is now in all rows", new.keep_columns.join(" and "))
        }
        Purpose::Complete if !has_same_writes => "undo these writes together".to_owned(),
        Purpose::Complete if new.set_aside != request.set_aside => {
            let names: Vec<_> = way.report.set_aside.keys().map(String::as_str).collect();
            format!("roll back, and keep the later values in {}", names.join(" and "))
        }
        Purpose::Complete if new.fill != request.fill => "roll back".to_owned(),
        Purpose::Complete if restores_no_row(&way.report) => {
            "roll back only the schema, without restoring any old value".to_owned()
        }
        Purpose::Complete => "revert the other rows".to_owned(),
        Purpose::IgnoreReassignments => {
            "also revert the values that later writes have only set again".to_owned()
        }
        Purpose::Tables => format!("keep the schema, and revert only the rows of {tables}"),
        Purpose::Copy => format!("put what {tables} has lost into a new table"),
    };
    if new.fill.keys().any(|column| !request.fill.contains_key(column)) {
        goal += ", filling the later rows with a placeholder that you can replace";
    }
    let skipped = way.report.tables.values().map(|table| table.conflicts).sum();
    if skipped > 0 && way.options(request).len() + usize::from(!has_same_writes) > 1 {
        goal += &format!(", skipping {} in conflict", text::quantity(skipped, "row"));
    }
    if has_same_writes && !matches!(way.purpose, Purpose::Tables | Purpose::Copy) {
        return format!("To {goal}, add {}", command_line(&way.options(request)));
    }
    let words = [
        vec!["undo".to_owned()],
        selecting_arguments(&new.writes),
        way.options(&UndoRequest::default()),
    ]
    .concat();
    let command = if context.is_in_shell() {
        format!(".{}", command_line(&words))
    } else {
        context.command(&words.iter().map(String::as_str).collect::<Vec<_>>())
    };
    format!("To {goal}, run: {command}")
}

fn restores_no_row(report: &UndoReport) -> bool {
    !report.schema.is_empty()
        && report.tables.iter().all(|(name, table)| table.rows == 0 || is_migration_journal(name))
}

/// The arguments that choose these writes, except for the tables.
fn selecting_arguments(criteria: &Criteria) -> Vec<String> {
    let mut arguments: Vec<_> = criteria.ids.iter().map(WriteId::to_string).collect();
    arguments.extend(criteria.since.map(|time| format!("--since={time}")));
    arguments.extend(criteria.until.map(|time| format!("--until={time}")));
    arguments.extend(criteria.by.as_ref().map(|user| format!("--by={user}")));
    arguments.extend((criteria.min_rows > 0).then(|| format!("--min-rows={}", criteria.min_rows)));
    arguments.extend(criteria.like.map(|id| format!("--like={id}")));
    arguments.extend(criteria.before.map(|id| format!("--before={id}")));
    arguments
}

/// Whether one of the tables to restore needs an extension.
fn concerns_extension(refusal: &Refusal, virtual_tables: &VirtualTables) -> bool {
    refusal.restore_tables.iter().any(|table| virtual_tables.needs_extension(table))
}

/// The last resort. A command is named only if the cluster's archive has its restore point.
async fn restore_advice(
    context: &Context,
    refusal: &Refusal,
    index: u64,
    virtual_tables: &VirtualTables,
) -> Vec<String> {
    let index = index.to_string();
    let needs_extension = concerns_extension(refusal, virtual_tables);
    let tables = if needs_extension { &[][..] } else { &refusal.restore_tables };

    let mut lines = Vec::new();
    if needs_extension {
        lines.push(
            "A table that needs an extension can be restored only with the whole database"
                .to_owned(),
        );
    }

    let url = tokio::time::timeout(ARCHIVE_TIMEOUT, archive_with_point(context, &index)).await;
    if let Ok(Some(url)) = url {
        let options: Vec<_> = tables.iter().flat_map(|table| ["--table", table]).collect();
        let command =
            |words: &[&str]| context.command(&[words, &["--at", &index], &options].concat());
        lines.push(format!("This shows what has changed since: {}", command(&["diff"])));
        let restore = command(&["restore", "run", &url]);
        if needs_extension {
            lines.push(format!(
                "This brings the whole database back, but discards all later writes: {restore}"
            ));
        } else if !tables.is_empty() {
            lines.push(format!(
                "This brings the tables back, but discards their later writes: {restore}"
            ));
        }
    }

    let restored = if tables.is_empty() { "the data" } else { "single tables" };
    lines.push(format!(
        "With a backup up to log entry {index}, restore run can bring {restored} back; see: rqctl runbook roll-back"
    ));
    lines
}

async fn archive_with_point(context: &Context, index: &str) -> Option<String> {
    let reported = context.client().ok()?.status().await.ok()?.archive?;
    let (url, at) = (store::reachable_url(context, &reported.url), index.parse().ok()?);
    let archive = store::open_at(context, &url).ok()?;
    store::blocking(&archive, move |archive| archive.catalog()?.plan(at)).await.ok()?;
    Some(url)
}
