//! Gives the rows that were inserted after a migration a value in a column that it has dropped.
//!
//! The rollback copies such a table. Before that, the source gets one more column, whose default is
//! the value. The old rows override it with their own values, so the log holds no later row.

use rq_history::row::Affinity;
use rq_sql::{
    Value,
    literal::{quote_text, readable},
    quote_identifier,
    sqlite_messages::names_constrained_column,
    token::{TokenKind, tokens},
};

use super::{copy::free_name, entry::Step, later::Culprits, planner::Planner};
use crate::{
    equivalence::default_value,
    migration::{
        MigratedTable,
        default_value::{constant_default, with_affinity},
        definitions::table_definition,
    },
};

const MANUAL_REMEDY: &str = "To give each later row its own value, add the column again, set it only \
    in those rows, by their keys, and undo that ALTER TABLE together with the migration";

impl Planner {
    /// Finds the columns that the request fills, and parses their values.
    pub(super) fn resolve_fills(&mut self) -> Result<(), String> {
        for (name, text) in self.selection.request.fill.clone() {
            let dropped = self.dropped_columns();
            let Some((name, table, column)) =
                dropped.iter().find(|(known, ..)| known.eq_ignore_ascii_case(&name)).cloned()
            else {
                let names: Vec<_> = dropped.into_iter().map(|(name, ..)| name).collect();
                let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
                return Err(format!(
                    "{name} cannot be filled, because the undo brings no such column back; the dropped columns are: {names}"
                ));
            };
            let affinity = self.schema.tables[table].columns[column].affinity();
            let value = parse_value(&text, affinity).ok_or_else(|| {
                format!(
                    "the value for {name} must be a constant; if {text} is meant as text, write {}",
                    quote_text(&text)
                )
            })?;
            self.selection.report.filled.insert(name.clone(), literal(&value));
            if self.fills.insert((table, column), value).is_some() {
                return Err(format!("{name} is filled twice; give it one value"));
            }
        }
        Ok(())
    }

    /// The columns that come back in a surviving table: as `TABLE.COLUMN`, and by their positions.
    fn dropped_columns(&self) -> Vec<(String, usize, usize)> {
        let mut dropped = Vec::new();
        for (position, table) in self.schema.tables.iter().enumerate() {
            let Some(migrated) =
                self.selection.rolled_back(&table.name).filter(|migrated| migrated.after.is_some())
            else {
                continue;
            };
            for column in
                migrated.dropped_slots().into_iter().filter_map(|slot| migrated.slots[slot].before)
            {
                dropped.push((
                    format!("{}.{}", table.name, table.columns[column].name),
                    position,
                    column,
                ));
            }
        }
        dropped
    }

    /// Has the trial check that the values have parents, as if a later write had set them.
    pub(super) fn check_filled_references(&mut self) {
        for link in &self.links {
            let values = link
                .child_columns
                .iter()
                .filter_map(|column| self.fills.get(&(link.child, *column)));
            let values: Vec<_> = values.map(Value::as_ref).collect();
            if values.len() == link.child_columns.len() {
                if let Some(write) = self.later.written.get(&link.child).and_then(Culprits::first) {
                    self.later.new_references.insert(link.key(&self.schema, &values), write);
                }
            } else if !values.is_empty() {
                let message = format!(
                    "a part of a foreign key of {} cannot be filled. {MANUAL_REMEDY}",
                    self.schema.tables[link.child].name
                );
                self.selection.refuse(message.into());
            }
        }
    }

    /// The filled columns of a table with their values, in the order of the columns.
    pub(super) fn fills_of(&self, table: Option<usize>) -> impl Iterator<Item = (usize, &Value)> {
        let fills = self.fills.iter().filter(move |((position, _), _)| Some(*position) == table);
        fills.map(|((_, column), value)| (*column, value))
    }

    /// The steps that append the filled columns to a table, which now has the name `source`.
    pub(super) fn fill_steps(&self, table: &MigratedTable, source: &str) -> Vec<Step> {
        let definition = table_definition(&self.schema.objects, table.name()).unwrap_or_default();
        let mut names =
            definition.columns.iter().map(|column| column.name.to_ascii_lowercase()).collect();
        let declared_type = if definition.is_strict { "ANY" } else { "BLOB" };
        let mut steps = Vec::new();
        for (_, value) in self.fills_of(self.target_position(table)) {
            let sql = format!(
                "ALTER TABLE main.{} ADD COLUMN {} {declared_type} DEFAULT {}",
                quote_identifier(source),
                free_name("rq_fill", &mut names),
                literal(value)
            );
            steps.push(Step::run(source, sql));
        }
        steps
    }

    /// Says how a row of a table can be made to fit, given SQLite's `reason` for rejecting it. Adds
    /// the columns that need a value to the report.
    pub(super) fn remedy_for_misfit(&mut self, table_name: &str, reason: &str) -> String {
        let position = self.schema.table(table_name);
        let definition = table_definition(&self.selection.migration.definitions.before, table_name)
            .unwrap_or_default();
        let mut required = self.dropped_columns();
        required.retain(|(_, table, column)| {
            let declared = definition.column(&self.schema.tables[*table].columns[*column].name);
            Some(*table) == position
                && !self.fills.contains_key(&(*table, *column))
                && declared.is_some_and(|declared| {
                    declared.is_not_null
                        && default_value(&definition, declared) == Some(Value::Null)
                })
        });
        if required.iter().any(|(name, ..)| names_constrained_column(reason, name)) {
            let mut options = Vec::new();
            for (name, table, column) in required {
                let is_text =
                    self.schema.tables[table].columns[column].affinity() == Affinity::Text;
                options.push(format!("--fill {name}=VALUE"));
                self.selection
                    .report
                    .unfilled
                    .insert(name, if is_text { "" } else { "0" }.to_owned());
            }
            return format!("Give the later rows a value with {}", options.join(" "));
        }
        if self.fills_of(position).next().is_some() {
            return format!("Correct that row or the value of --fill. {MANUAL_REMEDY}");
        }
        "Correct that row, and undo again".to_owned()
    }
}

/// Parses a SQL literal or plain text. Returns `None` for what looks like an expression, which the
/// user would not expect to be stored as text.
fn parse_value(text: &str, affinity: Affinity) -> Option<Value> {
    let is_any = |words: &[&str]| words.iter().any(|word| text.eq_ignore_ascii_case(word));
    let kinds: Vec<_> = tokens(text).map(|token| token.kind).collect();
    let is_number = is_any(&["true", "false"]) || text.parse().is_ok_and(f64::is_finite);
    if matches!(kinds[..], [TokenKind::String | TokenKind::Blob])
        || is_any(&["null"])
        || (is_number && affinity != Affinity::Text)
    {
        return constant_default(Some(text), affinity);
    }
    if text.contains('(')
        || text.starts_with(['\'', '"'])
        || is_any(&["current_date", "current_time", "current_timestamp"])
    {
        return None;
    }
    Some(with_affinity(Value::text(text), affinity))
}

/// Formats a value as one token, because `ADD COLUMN` accepts no expression.
fn literal(value: &Value) -> String {
    match value {
        Value::Text(text) => quote_text(&String::from_utf8_lossy(text)),
        _ => readable(value.as_ref()),
    }
}
