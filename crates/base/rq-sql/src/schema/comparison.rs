//! Finds the objects that differ between two schemas, and says how a table differs.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    ColumnDefinition, ObjectKind, SchemaObject, TableDefinition, spelling::same_definition,
};
use crate::frozen::spelling::{display_name, single_line};

/// An object that was created, dropped or redefined. At least one side is present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObjectChange<'a> {
    /// The old definition, unless the object was created.
    pub before: Option<&'a SchemaObject>,
    /// The new definition, unless the object was dropped.
    pub after: Option<&'a SchemaObject>,
}

/// Matches objects by type and name, and returns those that differ by [`same_definition`]: first
/// the dropped and redefined objects in the order of `before`, then the created objects.
pub fn compare_schemas<'a>(
    before: &'a [SchemaObject],
    after: &'a [SchemaObject],
) -> Vec<ObjectChange<'a>> {
    let mut changes = ObjectChange::in_text(before, after);
    changes.retain(|change| !change.is_only_spelling());
    changes
}

fn identity(object: &SchemaObject) -> (ObjectKind, String) {
    (object.kind, object.name.to_ascii_lowercase())
}

impl<'a> ObjectChange<'a> {
    /// Like [`compare_schemas`], but also returns the objects that differ only in spelling.
    pub fn in_text(before: &'a [SchemaObject], after: &'a [SchemaObject]) -> Vec<Self> {
        let old_identities: BTreeSet<_> = before.iter().map(identity).collect();
        let new_objects: BTreeMap<_, _> = after.iter().map(|new| (identity(new), new)).collect();
        let mut changes = Vec::new();
        for old in before {
            let new = new_objects.get(&identity(old)).copied();
            if new.is_none_or(|new| new.sql != old.sql) {
                changes.push(Self { before: Some(old), after: new });
            }
        }
        let created = after.iter().filter(|new| !old_identities.contains(&identity(new)));
        changes.extend(created.map(|new| Self { before: None, after: Some(new) }));
        changes
    }

    /// The new object, or the old object if that was dropped.
    pub fn object(&self) -> &'a SchemaObject {
        self.after.or(self.before).expect("a change has at least one side")
    }

    /// Whether both sides exist, and are equal by [`same_definition`].
    pub fn is_only_spelling(&self) -> bool {
        self.before.zip(self.after).is_some_and(|(old, new)| same_definition(&old.sql, &new.sql))
    }

    /// One line for each difference between the columns and constraints of a redefined table.
    /// Empty for other objects and virtual tables, and if the table is only written differently.
    pub fn details(&self) -> Vec<String> {
        let parse = |object: Option<&SchemaObject>| {
            TableDefinition::parse(&object?.sql).filter(|table| table.module.is_none())
        };
        let (Some(before), Some(after)) = (parse(self.before), parse(self.after)) else {
            return Vec::new();
        };
        let mut lines = column_details(&before, &after);
        let (old, new) = (table_clauses(&before), table_clauses(&after));
        for (verb, clauses, others) in [("dropped", &old, &new), ("added", &new, &old)] {
            for clause in clauses {
                if !others.iter().any(|other| same_definition(clause, other)) {
                    lines.push(format!("{verb} {clause}"));
                }
            }
        }
        lines
    }
}

fn column_details(before: &TableDefinition, after: &TableDefinition) -> Vec<String> {
    let mut lines = Vec::new();
    for old in &before.columns {
        let name = display_name(&old.name);
        let Some(new) = after.column(&old.name) else {
            lines.push(format!("dropped column {name}"));
            continue;
        };
        let (old, new) = (attributes(old), attributes(new));
        if !same_definition(&old, &new) {
            lines.push(format!("changed column {name}: {old} -> {new}"));
        }
    }
    for new in after.columns.iter().filter(|new| before.column(&new.name).is_none()) {
        lines.push(format!("added column {} {}", display_name(&new.name), attributes(new)));
    }
    let common_columns = |table: &TableDefinition, other: &TableDefinition| -> Vec<String> {
        let names = table.columns.iter().map(|column| column.name.to_ascii_lowercase());
        names.filter(|name| other.column(name).is_some()).collect()
    };
    if common_columns(before, after) != common_columns(after, before) {
        lines.push("changed the order of the columns".to_owned());
    }
    lines
}

/// The definition of a column without its name, keys and checks, in a fixed order.
fn attributes(column: &ColumnDefinition) -> String {
    let mut text = column.declared_type.clone();
    if text.is_empty() {
        text += "(no type)";
    }
    if column.is_not_null {
        text += " NOT NULL";
    }
    text.extend(column.other_words.iter().map(|word| format!(" {word}")));
    let clauses = [
        ("DEFAULT", &column.default),
        ("COLLATE", &column.collation),
        ("AS", &column.generated_as),
    ];
    for (keyword, value) in clauses {
        text.extend(value.as_ref().map(|value| format!(" {keyword} {value}")));
    }
    single_line(&text)
}

/// The constraints and options of a table.
fn table_clauses(table: &TableDefinition) -> Vec<&str> {
    let mut clauses: Vec<_> =
        table.constraints.iter().map(|constraint| constraint.text.as_str()).collect();
    clauses.extend(table.has_autoincrement.then_some("AUTOINCREMENT"));
    clauses.extend(table.is_without_rowid.then_some("WITHOUT ROWID"));
    clauses.extend(table.is_strict.then_some("STRICT"));
    clauses
}
