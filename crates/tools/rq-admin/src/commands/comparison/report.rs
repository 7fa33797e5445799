//! Formats the summary of a comparison.

use std::fmt::Write as _;

use rq_sqlite::{DiffError, Difference};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Report, table},
};
use serde_json::{Map, json};

use crate::commands::history::text::grouped;

pub(super) fn summary(difference: &Difference) -> Report {
    let mut sections = Vec::new();
    let (mut definitions, mut schema) = (String::new(), Vec::new());
    for change in &difference.schema {
        let effect = match (&change.before, &change.after) {
            (None, _) => "created",
            (_, None) => "dropped",
            _ => "changed",
        };
        _ = writeln!(definitions, "{} {} {effect}", change.kind, one_line(&change.name));
        for detail in &change.details {
            _ = writeln!(definitions, "  {}", one_line(detail));
        }
        if change.details.is_empty() {
            for (sign, sql) in [('-', &change.before), ('+', &change.after)] {
                definitions.extend(sql.as_ref().map(|sql| format!("  {sign} {}\n", one_line(sql))));
            }
        }
        schema.push(json!({
            "type": change.kind, "name": change.name, "change": effect,
            "before": change.before, "after": change.after, "details": change.details,
        }));
    }
    sections.push(definitions);
    if !difference.tables.is_empty() {
        let rows = difference.tables.iter().map(|(name, rows)| {
            vec![name.clone(), grouped(rows.inserted), grouped(rows.updated), grouped(rows.deleted)]
        });
        sections.push(table(&["TABLE", "INSERTED", "UPDATED", "DELETED"], rows));
    }
    sections.extend(difference.is_empty().then(|| "No differences.\n".to_owned()));
    sections.push(not_compared(difference).map(|line| line + "\n").collect());
    sections.retain(|section| !section.is_empty());
    let data = json!({
        "differs": !difference.is_empty(),
        "schema": schema,
        "tables": difference.tables.iter().map(|(name, rows)| (name.clone(), json!(rows))).collect::<Map<_, _>>(),
        "not_compared": difference.not_compared.iter().map(|(name, reason)| (name.clone(), json!(reason))).collect::<Map<_, _>>(),
    });
    let mut names: Vec<_> = difference
        .tables
        .iter()
        .map(|(name, _)| name)
        .chain(difference.schema.iter().map(|change| &change.name))
        .cloned()
        .collect();
    names.sort();
    names.dedup();
    Report { data, names, text: sections.join("\n") }
}

pub(super) fn not_compared(difference: &Difference) -> impl Iterator<Item = String> {
    difference
        .not_compared
        .iter()
        .map(|(name, reason)| one_line(&format!("{name} was not compared: {reason}")))
}

pub(super) fn failure(error: &DiffError) -> Failure {
    let exit = match error {
        DiffError::Read(_) => Exit::Invalid,
        DiffError::NoSuchTable(_) => Exit::NotFound,
        DiffError::Write(_) => Exit::Failed,
    };
    Failure::new(exit, error.to_string())
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
