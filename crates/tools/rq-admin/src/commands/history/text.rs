//! Formats writes, rows and plans for people.

use std::fmt::Write as _;

use jiff::{Timestamp, Zoned};
use rq_client::Error;
use rq_history::document::{
    RowDocument, RowValues, UndoOutcome, UndoReport, WriteDocument, literal, shortened,
    whole_literal,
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
        let mut statement =
            statements(write).join("; ").split_whitespace().collect::<Vec<_>>().join(" ");
        if let Some((end, _)) = statement.char_indices().nth(STATEMENT_CHARACTERS) {
            statement.replace_range(end.., "…");
        }
        let [user, client] =
            [&write.user, &write.client].map(|name| name.clone().unwrap_or_else(|| "-".to_owned()));
        vec![
            write.id.to_string(),
            local_time(write.time),
            user,
            client,
            effect.trim_start().to_owned(),
            statement,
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
pub(super) fn plan(report: &UndoReport) -> String {
    let mut lines = Vec::new();
    if report.request_count > 1 {
        lines.push(format!(
            "In all: {} with {}",
            quantity(report.write_count, "write"),
            quantity(report.request_count, "request")
        ));
    }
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
        lines.extend(table.dropped.then(|| format!("The table {name} is dropped again")));
    }
    if !report.hidden.is_empty() {
        lines.push("Later changes may be hidden, so the undo relies on the current values and the constraints:".to_owned());
        lines.extend(report.hidden.iter().map(|reason| format!("  {reason}")));
    }
    let writes = if report.writes.is_empty() {
        String::new()
    } else {
        write_table(&report.writes, false) + "\n"
    };
    // Stored text must not begin a line of its own.
    lines.iter().fold(writes, |text, line| text + &line.replace(['\n', '\t'], " ") + "\n")
}

/// Explains the failure of a request to the history. `permission` gives access to all writes.
pub(super) fn request_failure(error: Error, permission: &str) -> Failure {
    if matches!(error, Error::Refused { status: 404, .. }) {
        return Failure::new(
            Exit::Incompatible,
            "the history of writes needs rq 0.6.0 or later on the node",
        );
    }
    let mut failure = Failure::from(error);
    if failure.exit == Exit::Unauthorized {
        _ = write!(
            failure.message,
            "\nThis needs the permission {permission}, or query and execute for your own writes of the last hour"
        );
    }
    failure
}

pub(crate) fn quantity(count: u64, noun: &str) -> String {
    crate::counted(grouped(count), noun)
}

pub(crate) fn grouped(count: u64) -> String {
    if count < 1000 {
        count.to_string()
    } else {
        format!("{},{:03}", grouped(count / 1000), count % 1000)
    }
}

/// Formats a time as `--since` accepts it.
pub(super) fn local_time(time: Timestamp) -> String {
    let now = Zoned::now();
    let time = time.to_zoned(now.time_zone().clone());
    time.strftime(if time.date() == now.date() { "%H:%M:%S" } else { "%Y-%m-%d %H:%M:%S" })
        .to_string()
}
