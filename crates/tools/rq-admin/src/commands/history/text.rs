//! Formats writes, rows and plans for people.

use std::{collections::BTreeSet, fmt::Write as _};

use jiff::{Timestamp, ZonedDateTime};
use rq_api::messages::UnknownParameter;
use rq_client::Error;
use rq_history::{
    WriteId,
    document::{
        RowDocument, RowValues, UndoOutcome, UndoReport, WriteDocument, literal, shortened,
        whole_literal,
    },
};
use rq_terminal::{
    failure::{Exit, Failure},
    report::table_without,
};

/// The number of characters of a statement that a table shows.
const STATEMENT_CHARACTERS: usize = 100;

/// Formats a table of writes. With `shows_rows`, the changes of the listed rows replace the counts.
pub(super) fn write_table(writes: &[WriteDocument], shows_rows: bool) -> String {
    let row = |write: &WriteDocument| {
        let changes = write.rows.iter().map(change).chain(write.more_rows.then(|| "…".to_owned()));
        let mut effect =
            if shows_rows { changes.collect::<Vec<_>>().join("; ") } else { counts(write) };
        if let Some(undo) = write.undone_by {
            _ = write!(effect, " (undone by {undo})");
        } else if write.cannot_undo.is_some() {
            effect.push_str(" (cannot be undone)");
        }
        let [user, client] =
            [&write.user, &write.client].map(|name| name.clone().unwrap_or_else(|| "-".to_owned()));
        vec![
            write.id.to_string(),
            local_time(write.time),
            user,
            client,
            effect.trim_start().to_owned(),
            first_words(write),
        ]
    };
    let header = [
        "WRITE",
        "TIME",
        "USER",
        "CLIENT",
        if shows_rows { "CHANGE" } else { "ROWS" },
        "STATEMENT",
    ];
    table_without(&["CLIENT"], &header, writes.iter().map(row))
}

/// Formats migrations, each with its changes and its losses.
pub(super) fn migration_list(writes: &[WriteDocument]) -> String {
    let mut lines = Vec::new();
    let mut shown = BTreeSet::new();
    for write in writes {
        let ids = if write.migration.is_empty() {
            std::slice::from_ref(&write.id)
        } else {
            &write.migration
        };
        if !shown.insert(ids) {
            continue;
        }
        let mut heading = format!("{}  {}", WriteId::list(ids), origin(write));
        if let Some(undo) = write.undone_by {
            _ = write!(heading, "  (undone by {undo})");
        } else if write.cannot_undo.is_some() {
            heading.push_str("  (cannot be undone)");
        }
        lines.push(heading);
        if write.schema.is_empty() || !write.undoes.is_empty() {
            lines.push(format!("  {}", first_words(write)));
        }
        lines.extend(write.schema.iter().map(|change| format!("  {change}")));
        lines.push(match write.lost.as_deref() {
            Some([]) => "  Lost: nothing".to_owned(),
            Some(losses) => format!("  Lost: {}", losses.join(", ")),
            None => "  Lost: unknown; the record is incomplete, or too large to compare".to_owned(),
        });
    }
    join_lines(&lines)
}

/// When and by whom a write was sent.
fn origin(write: &WriteDocument) -> String {
    let parts = [Some(local_time(write.time)), write.user.clone(), write.client.clone()];
    parts.into_iter().flatten().collect::<Vec<_>>().join("  ")
}

/// The start of a write's statements, on one line.
fn first_words(write: &WriteDocument) -> String {
    let mut text = statements(write).join("; ").split_whitespace().collect::<Vec<_>>().join(" ");
    if let Some((end, _)) = text.char_indices().nth(STATEMENT_CHARACTERS) {
        text.replace_range(end.., "…");
    }
    text
}

/// Stored text must not begin a line of its own.
fn join_lines(lines: &[String]) -> String {
    lines.iter().map(|line| line.replace(['\n', '\t'], " ") + "\n").collect()
}

/// The statements of a write, or else a description.
pub(super) fn statements(write: &WriteDocument) -> Vec<String> {
    match write.undoes.as_slice() {
        [] if write.statements.is_empty() => {
            write.notes.iter().map(|note| format!("({note})")).collect()
        }
        [] => write.statements.iter().map(|sql| sql.trim_end_matches(';').to_owned()).collect(),
        [id] => vec![format!("(undo of {id})")],
        [first, .., last] => {
            vec![format!("(undo of {} writes from {first} to {last})", write.undoes.len())]
        }
    }
}

pub(super) fn counts(write: &WriteDocument) -> String {
    let tables = write.tables.iter().map(|(name, rows)| {
        let counts =
            [(rows.inserted, "inserted"), (rows.updated, "updated"), (rows.deleted, "deleted")];
        let parts = counts
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, verb)| format!("{} {verb}", grouped(*count)));
        format!("{name}: {}", parts.collect::<Vec<_>>().join(", "))
    });
    tables.collect::<Vec<_>>().join("; ")
}

pub(crate) fn change(row: &RowDocument) -> String {
    match (&row.before, &row.after) {
        (Some(before), Some(after)) => {
            let columns = before.iter().filter_map(|(name, old)| {
                Some(format!("{name}: {}", changed_value(old, after.get(name)?)))
            });
            columns.collect::<Vec<_>>().join(", ")
        }
        (Some(before), None) => format!("deleted {}", values(before)),
        (None, Some(after)) => format!("inserted {}", values(after)),
        (None, None) => String::new(),
    }
}

/// Formats an old and a new value. Long values are shown from just before their first difference.
pub(crate) fn changed_value(old: &serde_json::Value, new: &serde_json::Value) -> String {
    const CONTEXT_CHARACTERS: usize = 20;
    let texts = [old, new].map(whole_literal);
    let common = texts[0].chars().zip(texts[1].chars()).take_while(|(old, new)| old == new).count();
    let is_cut = texts.iter().any(|text| shortened(text) != *text);
    let [old, new] = texts.map(|text| {
        if is_cut && common > 2 * CONTEXT_CHARACTERS {
            let rest: String = text.chars().skip(common - CONTEXT_CHARACTERS).collect();
            format!("…{}", shortened(&rest))
        } else {
            shortened(&text)
        }
    });
    format!("{old} -> {new}")
}

pub(crate) fn values(row: &RowValues) -> String {
    row.iter()
        .map(|(name, value)| format!("{name} {}", literal(value)))
        .collect::<Vec<_>>()
        .join(", ")
}

/// Formats what an undo will do, or has done.
pub(super) fn plan(report: &UndoReport, is_copy: bool) -> String {
    let (mut writes, mut lines) = (String::new(), Vec::new());
    // The statements and counts of a migration name its temporary tables.
    match report.writes.first() {
        Some(newest) if report.is_migration => {
            lines.push(format!(
                "Migration of {}, ending in {}  {}",
                quantity(report.write_count, "write"),
                newest.id,
                origin(newest)
            ));
        }
        Some(_) => writes = write_table(&report.writes, false) + "\n",
        None => {}
    }
    if report.request_count > 1 && !report.is_migration {
        lines.push(format!(
            "In all: {} with {}",
            quantity(report.write_count, "write"),
            quantity(report.request_count, "request")
        ));
    }
    if !report.schema.is_empty() {
        lines.push("Rolling the schema back makes these changes:".to_owned());
        lines.extend(report.schema.iter().map(|change| format!("  {change}")));
    }
    for (name, content) in &report.set_aside {
        lines.push(format!("The new table {name} keeps {content}"));
    }
    for (column, value) in &report.filled {
        lines.push(format!("Rows that were inserted later get {} in {column}", shortened(value)));
    }
    if is_copy {
        for (name, table) in &report.tables {
            lines.push(format!(
                "The new table {name} gets the old values of {} ({})",
                quantity(table.rows, "row"),
                table.columns.join(", ")
            ));
        }
    } else {
        lines.extend(reverted_rows(report));
    }
    if !report.schema_conflicts.is_empty() {
        lines.push("These conflicts cannot be skipped:".to_owned());
        lines.extend(
            report.schema_conflicts.iter().map(|conflict| format!("  {}", conflict.reason)),
        );
    }
    if !report.hidden.is_empty() {
        lines.push("Later changes may be hidden, so the undo relies on the current values and the constraints:".to_owned());
        lines.extend(report.hidden.iter().map(|reason| format!("  {reason}")));
    }
    if !report.related_writes.is_empty() {
        lines.push(format!(
            "These writes seem to belong to the same migration, and stay unless you name them too: {}",
            WriteId::list(&report.related_writes)
        ));
    }
    writes + &join_lines(&lines)
}

fn reverted_rows(report: &UndoReport) -> Vec<String> {
    let mut lines = Vec::new();
    let verb = if report.outcome == UndoOutcome::Done { "reverted" } else { "can be reverted" };
    for (name, table) in &report.tables {
        lines.extend(
            table.created.then(|| {
                format!("The table {name} is created again, with its indexes and triggers")
            }),
        );
        let mut line = format!("{} of {name} {verb}", quantity(table.rows, "row"));
        if !table.columns.is_empty() {
            _ = write!(line, " ({})", table.columns.join(", "));
        }
        if table.conflicts > 0 {
            _ = write!(
                line,
                ". {} {} in conflict:",
                grouped(table.conflicts),
                if table.conflicts == 1 { "is" } else { "are" }
            );
        }
        lines.push(line);
        let listed: Vec<_> =
            report.conflicts.iter().filter(|conflict| conflict.row.table == *name).collect();
        lines.extend(listed.iter().map(|conflict| match values(&conflict.row.key) {
            key if key.is_empty() => format!("  {}", conflict.reason),
            key => format!("  {key}: {}", conflict.reason),
        }));
        lines.extend((table.conflicts > listed.len() as u64).then(|| "  …".to_owned()));
        for (column, rows) in &table.conflicts_by_column {
            lines.push(format!("  Later writes set {column} in {}", quantity(*rows, "row")));
        }
        if table.reassigned > 0 {
            lines.push(format!(
                "  In {}, later writes only set the same values again, as an application does that saves every column",
                quantity(table.reassigned, "row")
            ));
        }
        for column in &table.added_columns {
            lines.push(format!(
                "  The new column {column} loses the values that the migration gave it"
            ));
        }
        lines.extend(table.dropped.then(|| format!("The table {name} is dropped again")));
    }
    lines
}

/// Explains the failure of a request to the history. `permission` gives access to all writes.
pub(super) fn request_failure(error: Error, permission: &str) -> Failure {
    if matches!(error, Error::Refused { status: 404, .. }) {
        return Failure::new(
            Exit::Incompatible,
            "the server has no history of writes; rqctl status shows its version",
        );
    }
    if let Error::Refused { status: 400, message, .. } = &error
        && UnknownParameter::matches(message)
    {
        return Failure::new(
            Exit::Incompatible,
            format!("{message}; the node is too old for this option: rqctl runbook upgrade"),
        );
    }
    let names_permission = matches!(error, Error::Unauthorized { reason: Some(_), .. });
    let mut failure = Failure::from(error);
    if failure.exit == Exit::Unauthorized && !names_permission {
        _ = write!(
            failure.message,
            "\nThis needs the permission {permission}, or query and execute for your own writes of the last hour"
        );
    }
    failure
}

pub(crate) fn quantity(count: u64, noun: &str) -> String {
    rq_text::counted(grouped(count), noun)
}

pub(crate) fn grouped(count: u64) -> String {
    if count < 1000 {
        count.to_string()
    } else {
        format!("{},{:03}", grouped(count / 1000), count % 1000)
    }
}

/// Formats a time as `--since` accepts it.
pub(crate) fn local_time(time: Timestamp) -> String {
    let now = ZonedDateTime::now();
    let time = time.to_zoned_datetime(now.time_zone().clone());
    time.strftime(if time.date() == now.date() { "%H:%M:%S" } else { "%Y-%m-%d %H:%M:%S" })
        .to_string()
}
