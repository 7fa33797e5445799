//! Describes the damage of a migration, as a list of findings and as JSON.

use rq_history::document::{literal, to_json};
use rq_sql::schema::ObjectKind;
use rq_sqlite::{BrokenObject, Damage, LostValues, ValueChange, Violation};
use rq_undo::equivalence::{LostObject, SchemaPart};
use serde_json::{Value, json};

use crate::commands::history::text::{self, quantity};

/// One loss or breakage.
pub(super) struct Finding {
    /// The line in the report.
    pub(super) description: String,
    /// The finding as a predicate of "the migration", for the verdict.
    pub(super) summary: String,
    /// The values of `--allow-loss` that accept the finding, the narrowest first.
    pub(super) names: Vec<String>,
    /// Whether the finding fails a rehearsal even with `--strict=false`.
    pub(super) is_loss_of_rows: bool,
}

impl Finding {
    pub(super) fn new(description: String, summary: String, names: Vec<String>) -> Self {
        Self { description, summary, names, is_loss_of_rows: false }
    }

    pub(super) fn is_allowed(&self, allowed: &[String]) -> bool {
        self.names
            .iter()
            .any(|name| allowed.iter().any(|allowed| allowed.eq_ignore_ascii_case(name)))
    }

    fn of_values(loss: &LostValues) -> Self {
        let column = format!("{}.{}", loss.table, loss.column);
        let (verb, effect) = match loss.change {
            ValueChange::Dropped => ("drops", "was dropped, with values"),
            ValueChange::Emptied => ("empties", "became NULL"),
            ValueChange::Changed => ("changes", "changed"),
            ValueChange::Converted => ("converts", "changed its type"),
        };
        let [old, new] = example_values(loss);
        let example = if loss.change == ValueChange::Dropped {
            literal(&old)
        } else {
            text::changed_value(&old, &new)
        };
        let (rows, key) = (quantity(loss.rows, "row"), text::values(&loss.example_key));
        Self::new(
            format!("{column} {effect} in {rows}, such as {key}: {example}"),
            format!("{verb} {column}"),
            vec![format!("{column}:{}", label(loss.change)), column, loss.table.clone()],
        )
    }

    fn of_object(object: &LostObject) -> Self {
        let LostObject { part, name, table, columns, definition, replacement } = object;
        let subject = match name {
            Some(name) => name.clone(),
            None if columns.is_empty() => table.clone(),
            None => format!("{table}.{}", columns.join(",")),
        };
        let noun = part.noun();
        let description = match (part, replacement) {
            (SchemaPart::Clause(_), Some(new)) => format!("{table} changed {definition} to {new}"),
            (SchemaPart::Clause(_), None) => format!("{table} lost the constraint {definition}"),
            (_, Some(_)) => format!("The {noun} {subject} was redefined"),
            (SchemaPart::Object(ObjectKind::Index | ObjectKind::Trigger), None) => {
                format!("{table} lost the {noun} {subject}")
            }
            (_, None) => format!("The {noun} {subject} was dropped"),
        };
        let summary = match (part, name, replacement) {
            (SchemaPart::Clause(_), None, None) => format!("loses a constraint of {subject}"),
            (_, _, None) => format!("loses the {noun} {subject}"),
            (_, _, Some(_)) => format!("redefines {subject}"),
        };
        let mut names = Vec::new();
        if replacement.is_some() {
            names.push(format!("{subject}:{}-changed", part.label()));
        }
        names.push(format!("{subject}:{}", part.label()));
        // What accepts the drop of a table or column with data also accepts that of an empty one.
        if matches!(part, SchemaPart::Column | SchemaPart::Object(ObjectKind::Table)) {
            names.push(format!("{subject}:dropped"));
        }
        names.extend(name.clone());
        names.extend(columns.iter().map(|column| format!("{table}.{column}")));
        names.push(table.clone());
        Self::new(description, summary, names)
    }
}

/// The word for a change in `--allow-loss` and in JSON.
fn label(change: ValueChange) -> &'static str {
    match change {
        ValueChange::Dropped => "dropped",
        ValueChange::Emptied => "emptied",
        ValueChange::Changed => "changed",
        ValueChange::Converted => "converted",
    }
}

fn example_values(loss: &LostValues) -> [Value; 2] {
    loss.example_values.each_ref().map(|value| to_json(value.as_ref()))
}

pub(super) fn list(damage: &Damage) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (table, rows) in &damage.lost_rows {
        let label = if damage.dropped_tables.contains(table) { "dropped" } else { "rows" };
        findings.push(Finding {
            description: format!("{table} lost {}", quantity(*rows, "row")),
            summary: format!("loses rows of {table}"),
            names: vec![format!("{table}:{label}"), table.clone()],
            is_loss_of_rows: true,
        });
    }
    findings.extend(damage.lost_values.iter().map(Finding::of_values));
    findings.extend(damage.lost_objects.iter().map(Finding::of_object));
    for (table, column) in &damage.filled_with_name {
        findings.push(Finding::new(
            format!(
                "{table}.{column} was filled with its own name: SQLite reads \"{column}\" as a string \
                 if the table that is copied has no such column"
            ),
            format!("fills {table}.{column} with its name"),
            vec![format!("{table}.{column}:own-name"), format!("{table}.{column}"), table.clone()],
        ));
    }
    for counter in &damage.lowered_counters {
        let (table, before, after) = (&counter.table, counter.before, counter.after);
        findings.push(Finding::new(
            format!("The AUTOINCREMENT counter of {table} fell from {before} to {after}, so IDs will be reused"),
            format!("lowers the counter of {table}"),
            vec![format!("{table}:counter"), format!("{table}.{}", counter.column), table.clone()],
        ));
    }
    for BrokenObject { kind, name, error } in &damage.broken_objects {
        findings.push(Finding::new(
            format!("The {kind} {name} is broken: {error}"),
            format!("breaks the {kind} {name}"),
            vec![format!("{name}:broken"), name.clone()],
        ));
    }
    for Violation { table, parent, rows } in &damage.violations {
        let rows = quantity(*rows, "row");
        findings.push(Finding::new(
            format!(
                "New violations of a foreign key: {rows} of {table} without a parent in {parent}"
            ),
            format!("violates a foreign key of {table}"),
            vec![format!("{table}:orphans"), table.clone()],
        ));
    }
    for (table, message) in &damage.invalid_keys {
        findings.push(Finding::new(
            format!("A foreign key has become invalid: {message}"),
            format!("breaks a foreign key of {table}"),
            vec![format!("{table}:invalid-key"), table.clone()],
        ));
    }
    findings
}

/// Adds the damage to the JSON object of a report.
pub(super) fn add_to_json(damage: &Damage, data: &mut Value) {
    let lost_values = |loss: &LostValues| {
        let change = label(loss.change);
        let [before, after] = example_values(loss);
        json!({
            "table": loss.table, "column": loss.column, "change": change, "rows": loss.rows,
            "example": { "key": loss.example_key, "before": before, "after": after },
        })
    };
    let lost_object = |object: &LostObject| {
        json!({
            "type": object.part.noun(), "name": object.name, "table": object.table,
            "definition": object.definition, "replacement": object.replacement,
        })
    };
    let filled = |(table, column): &(String, String)| json!({ "table": table, "column": column });
    let broken_object = |BrokenObject { kind, name, error }: &BrokenObject| json!({ "type": kind.as_str(), "name": name, "error": error });
    let violation = |Violation { table, parent, rows }: &Violation| json!({ "table": table, "parent": parent, "rows": rows });
    let counters = damage.lowered_counters.iter().map(|counter| json!({ "table": counter.table, "before": counter.before, "after": counter.after }));
    data["lost_rows"] = json!(damage.lost_rows);
    data["lost_values"] = damage.lost_values.iter().map(lost_values).collect();
    data["lost_objects"] = damage.lost_objects.iter().map(lost_object).collect();
    data["broken_objects"] = damage.broken_objects.iter().map(broken_object).collect();
    data["lowered_counters"] = counters.collect();
    data["filled_with_name"] = damage.filled_with_name.iter().map(filled).collect();
    data["cleared_references"] = json!(damage.cleared_references);
    data["renamed"] = json!(damage.renamed);
    data["renamed_columns"] = json!(damage.renamed_columns);
    data["foreign_key_violations"] = damage.violations.iter().map(violation).collect();
    data["invalid_foreign_keys"] = damage.invalid_keys.values().cloned().collect();
}
