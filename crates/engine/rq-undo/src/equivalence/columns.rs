//! Compares the definitions of columns, without their keys and checks.

use rq_history::row::Affinity;
use rq_sql::{
    Value,
    schema::{ColumnDefinition, TableDefinition, same_definition, single_line},
};

use super::{KeptTable, LostObject, SchemaPart};
use crate::migration::default_value::constant_default;

/// The label of a clause, and its old and new text. A side without the clause has no text.
type ClauseChange = (&'static str, [Option<String>; 2]);

/// The value that a column of a table gets by default, if that is a constant.
pub fn default_value(table: &TableDefinition, column: &ColumnDefinition) -> Option<Value> {
    let affinity = Affinity::of_type(&column.declared_type, table.is_strict);
    constant_default(column.default.as_deref(), affinity)
}

impl KeptTable {
    pub(super) fn lost_column_parts(&self) -> Vec<LostObject> {
        let mut lost = Vec::new();
        for old in &self.old.columns {
            let columns = vec![old.name.clone()];
            let Some(new) = self.new.column(self.new_name(&old.name)) else {
                let part = if old.is_generated {
                    SchemaPart::Clause("column")
                } else {
                    SchemaPart::Column
                };
                lost.push(self.loss(part, columns, single_line(&old.sql)));
                continue;
            };
            for (label, [before, after]) in self.changed_clauses(old, new) {
                // An added clause is shown within the whole definitions of both columns.
                let replacement = if before.is_some() {
                    after.map(|text| format!("{} {text}", new.name))
                } else {
                    Some(new.sql.clone())
                };
                let definition =
                    before.map_or_else(|| old.sql.clone(), |text| format!("{} {text}", old.name));
                lost.push(LostObject {
                    replacement: replacement.as_deref().map(single_line),
                    ..self.loss(
                        SchemaPart::Clause(label),
                        columns.clone(),
                        single_line(&definition),
                    )
                });
            }
        }
        lost
    }

    fn changed_clauses(&self, old: &ColumnDefinition, new: &ColumnDefinition) -> Vec<ClauseChange> {
        // All fields are named, so that a new field cannot be overlooked.
        let ColumnDefinition {
            name,
            declared_type,
            is_not_null,
            default,
            collation,
            generated_as,
            other_words,
            is_generated: _,
            sql: _,
        } = old;
        let clause = |keyword: &str, values: [&Option<String>; 2]| {
            values.map(|value| value.as_ref().map(|value| format!("{keyword} {value}")))
        };
        let mut changes = Vec::new();
        if type_class(&self.old, old) != type_class(&self.new, new) {
            let types = [declared_type, &new.declared_type].map(|name| {
                Some(if name.is_empty() { "(no type)".to_owned() } else { name.clone() })
            });
            changes.push(("type", types));
        }
        if *is_not_null && allows_null(&self.new, new) {
            changes.push(("not-null", [Some("NOT NULL".to_owned()), None]));
        }
        if self.old.rowid_alias.as_ref() == Some(name)
            && self.new.primary_key == [new.name.as_str()]
            && self.new.rowid_alias.is_none()
        {
            changes.push((
                "rowid",
                [Some("INTEGER PRIMARY KEY, which generates IDs".to_owned()), None],
            ));
        }
        if !self.keeps_default(old, new) {
            changes.push(("default", clause("DEFAULT", [default, &new.default])));
        }
        if !collation_of(old).eq_ignore_ascii_case(collation_of(new)) {
            changes.push(("collation", clause("COLLATE", [collation, &new.collation])));
        }
        let expressions = [generated_as, &new.generated_as];
        let [before, after] = expressions.map(|sql| sql.as_deref().unwrap_or_default());
        if !self.is_same_expression(before, after) {
            changes.push(("generated", clause("AS", expressions)));
        }
        // A `NOT NULL` that was added may bring its own `ON CONFLICT`.
        let is_addition = other_words.is_empty() && !is_not_null && new.is_not_null;
        let texts = [other_words, &new.other_words].map(|words| words.join(" "));
        if !is_addition && !same_definition(&texts[0], &texts[1]) {
            changes.push(("clause", texts.map(|text| (!text.is_empty()).then_some(text))));
        }
        changes
    }

    fn keeps_default(&self, old: &ColumnDefinition, new: &ColumnDefinition) -> bool {
        let value = default_value(&self.old, old);
        let expressions = old.default.as_ref().zip(new.default.as_ref());
        value == Some(Value::Null)
            || (value.is_some() && value == default_value(&self.new, new))
            || expressions.is_some_and(|(old, new)| self.is_same_expression(old, new))
    }
}

pub(super) fn collation_of(column: &ColumnDefinition) -> &str {
    column.collation.as_deref().unwrap_or("BINARY")
}

/// What two equivalent types have in common. SQLite ignores sizes, and knows only affinities. But
/// drivers convert values by names such as `DATETIME` and `BOOLEAN`, which all count as numeric.
fn type_class(table: &TableDefinition, column: &ColumnDefinition) -> (Affinity, String) {
    let affinity = Affinity::of_type(&column.declared_type, table.is_strict);
    let name = column.declared_type.to_ascii_uppercase();
    let name = match name.split('(').next().unwrap_or_default().trim() {
        "BLOB" => "BLOB",
        _ if affinity != Affinity::Numeric => "",
        name if name.contains("INT") => "INTEGER",
        "BOOL" => "BOOLEAN",
        "DECIMAL" => "NUMERIC",
        name => name,
    };
    (affinity, name.to_owned())
}

fn allows_null(table: &TableDefinition, column: &ColumnDefinition) -> bool {
    let key_rejects_null = table.rowid_alias.is_some() || table.is_without_rowid || table.is_strict;
    !(column.is_not_null || (key_rejects_null && table.primary_key.contains(&column.name)))
}
