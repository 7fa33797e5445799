//! `--dry-run`: previews the rows as they would be stored.

use rq_client::Value;
use rq_terminal::report::{Report, table};
use rq_text::counted;
use serde_json::{Map, Value as Json, json};

use crate::{
    check::Checked,
    table::{Column, Kind},
};

/// Shows the first rows, and the CREATE TABLE statement if the table does not exist.
pub(crate) fn report(checked: &Checked, expects_existing: bool) -> Report {
    let Checked { table: target, mark, rows, first, notes, .. } = checked;
    // Columns that the file has.
    let used: Vec<_> = (0..target.columns.len())
        .filter(|index| first.iter().flatten().any(|(column, _)| column == index))
        .collect();
    let stored = |row: &[(usize, Value)], index: usize| {
        let value = row.iter().find(|(column, _)| *column == index)?.1.clone();
        let column = &target.columns[index];
        Some(stored(column, column.value(value.clone(), *mark, true).unwrap_or(value)))
    };
    let names: Vec<_> = used.iter().map(|index| target.columns[*index].name.as_str()).collect();
    let shown = first.iter().map(|row| {
        used.iter()
            .map(|index| {
                stored(row, *index).map_or_else(|| "(default)".to_owned(), |value| literal(&value))
            })
            .collect()
    });
    let mut text = table(&names, shown);
    let creation = target.is_new.then(|| target.creation());
    if let Some(creation) = &creation {
        text.push_str(&format!(
            "table {} does not exist; --create would create it with:\n{creation}\n",
            target.name
        ));
    }
    text.push_str(&listed(notes));
    text.push_str(&format!(
        "{} would be inserted into table {}{}; nothing was changed\n",
        counted(*rows, "row"),
        target.name,
        if expects_existing { ", or match existing rows" } else { "" }
    ));
    let objects = first.iter().map(|row| {
        let pairs = used.iter().filter_map(|index| {
            Some((target.columns[*index].name.clone(), json(&stored(row, *index)?)))
        });
        Json::Object(pairs.collect::<Map<_, _>>())
    });
    let data = json!({ "table": target.name, "rows": rows, "create": creation, "notes": notes, "first": objects.collect::<Vec<_>>() });
    Report { data, names: vec![target.name.clone()], text }
}

/// Formats notes as a list, one per line.
pub(crate) fn listed(notes: &[String]) -> String {
    notes.iter().flat_map(|note| ["- ", note, "\n"]).collect()
}

/// Converts a value as the column's affinity would.
fn stored(column: &Column, value: Value) -> Value {
    let text = match &value {
        _ if matches!(column.kind, Kind::Plain | Kind::Any) => return value,
        Value::Text(text) => String::from_utf8_lossy(text).into_owned(),
        Value::Integer(_) | Value::Real(_) => literal(&value),
        Value::Null | Value::Blob(_) => return value,
    };
    let text = text.trim();
    let real = text.parse::<f64>().ok().filter(|_| text.ends_with(|c: char| c.is_ascii_digit()));
    match (text.parse::<i64>(), real) {
        (Ok(integer), _) if column.kind != Kind::Real => Value::Integer(integer),
        (_, Some(real))
            if column.kind != Kind::Real && real.fract() == 0.0 && real.abs() < 1e15 =>
        {
            format!("{real:.0}").parse().map_or(Value::Real(real), Value::Integer)
        }
        (_, Some(real)) => Value::Real(real),
        _ => value,
    }
}

/// Formats a value as a SQL literal, so that numbers and strings look different.
fn literal(value: &Value) -> String {
    match value {
        Value::Blob(blob) => format!("BLOB of {}", counted(blob.len(), "byte")),
        _ => rq_sql::literal::readable(value.as_ref()),
    }
}

fn json(value: &Value) -> Json {
    match value {
        Value::Null => Json::Null,
        Value::Integer(integer) => (*integer).into(),
        Value::Real(real) => (*real).into(),
        Value::Text(text) => String::from_utf8_lossy(text).into(),
        Value::Blob(_) => literal(value).into(),
    }
}
