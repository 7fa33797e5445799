//! Predicts what restoring tables does to the rest of a schema that has changed since the backup.

use std::path::Path;

use rq_sql::{
    schema::{ObjectKind, SchemaObject, VirtualTables, compare_schemas, single_line},
    sqlite_messages::missing_table,
    token::{Token, tokens},
};

use super::restore::TableRestore;
use crate::copy::{
    adopt::AdoptError,
    schema_model::{OBJECTS_PER_MODEL, SchemaIndex, SchemaModel},
    survey::list_definitions,
};

/// The effects of a [`TableRestore`] on the schema, as phrases for the operator.
#[derive(Debug, Default)]
pub struct RestoreImpact {
    /// How the replaced tables, their indexes and their triggers change.
    pub differences: Vec<String>,
    /// The other objects that use the restored tables.
    pub dependents: Vec<String>,
    /// The objects that would stop working, each with SQLite's error.
    pub broken: Vec<String>,
    /// The affected objects that fail here even without the restore, as they do if they need an extension.
    pub unchecked: Vec<String>,
    /// Whether a replaced table, or one of its indexes or triggers, fails in the target already.
    pub replaces_broken_object: bool,
}

impl RestoreImpact {
    /// Compares the target's schema with the one that the restore from the file `source` would leave.
    /// An extract lacks the other tables, so with `is_extract` its objects count as having worked.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn of(restore: &TableRestore, source: &Path, is_extract: bool) -> Result<Self, AdoptError> {
        let mut impact = Self::default();
        if restore.new_name.is_some() {
            return Ok(impact);
        }
        let source = list_definitions(source)?;
        let is_selected =
            |object: &&SchemaObject| restore.tables.iter().any(|it| belongs_to(object, it));
        let restored: Vec<_> = source.iter().filter(is_selected).collect();
        let (replaced, kept): (Vec<_>, Vec<_>) =
            restore.target_schema.iter().partition(is_selected);
        impact.differences = differences(&replaced, &restored);
        let changed = restore.changed_names();
        let dependents: Vec<_> = kept.iter().copied().filter(|it| uses_any(it, &changed)).collect();
        impact.dependents = dependents.iter().copied().map(describe).collect();

        let virtual_tables = VirtualTables::of(&restore.target_schema);
        let result = SchemaIndex::new([&restored[..], &kept].concat());
        let (target, source) =
            (SchemaIndex::new(&restore.target_schema), SchemaIndex::new(&source));
        for (objects, origin) in
            [(dependents, Some(&target)), (restored, (!is_extract).then_some(&source))]
        {
            for group in objects.chunks(OBJECTS_PER_MODEL) {
                let origin = origin.map(|origin| model(origin, group)).transpose()?;
                impact.check(group, origin.as_ref(), &model(&result, group)?, &virtual_tables);
            }
        }
        for group in replaced.chunks(OBJECTS_PER_MODEL) {
            let current = model(&target, group)?;
            impact.replaces_broken_object |=
                group.iter().any(|object| current.check(object).iter().any(Result::is_err));
        }
        Ok(impact)
    }

    /// Records which objects fail in the `result` of the restore, and whether they worked in the
    /// schema that they come from. Without such an `origin`, all have worked.
    fn check(
        &mut self,
        objects: &[&SchemaObject],
        origin: Option<&SchemaModel>,
        result: &SchemaModel,
        virtual_tables: &VirtualTables,
    ) {
        for object in objects {
            let before = origin.map_or([Ok(()), Ok(())], |origin| origin.check(object));
            let (list, error) = match (before, result.check(object)) {
                ([Ok(()), _], [Err(error), _]) | ([_, Ok(())], [_, Err(error)]) => {
                    (&mut self.broken, error)
                }
                (_, [Err(error), _]) => {
                    (&mut self.unchecked, explain_unchecked(error, virtual_tables))
                }
                _ => continue,
            };
            list.push(format!("{} ({error})", describe(object)));
        }
    }
}

/// A model has no tables of extensions, so SQLite's message would call such a table missing.
fn explain_unchecked(error: String, virtual_tables: &VirtualTables) -> String {
    if let Some(name) = missing_table(&error) {
        let name = name.strip_prefix("main.").unwrap_or(name);
        if virtual_tables.needs_extension(name) {
            return format!("it uses {name}, which needs an extension that only the nodes have");
        }
    }
    error
}

/// Builds a model in which these objects can be checked.
fn model<'a>(
    schema: &SchemaIndex<'a>,
    objects: &[&'a SchemaObject],
) -> Result<SchemaModel, AdoptError> {
    SchemaModel::new(schema.needed_by(objects)).map_err(|error| AdoptError::Sqlite(error.message))
}

fn describe(SchemaObject { kind, name, sql, .. }: &SchemaObject) -> String {
    if sql.starts_with("CREATE VIRTUAL") {
        format!("virtual table {name}")
    } else if *kind == ObjectKind::Table {
        format!("a foreign key of {name}")
    } else {
        format!("{kind} {name}")
    }
}

/// Whether the object is the table, or one of its indexes or triggers.
fn belongs_to(object: &SchemaObject, table: &str) -> bool {
    object.kind != ObjectKind::View && object.table.eq_ignore_ascii_case(table)
}

/// Whether a view, a trigger or a foreign key mentions one of these lowercase names.
fn uses_any(object: &SchemaObject, names: &[String]) -> bool {
    let tokens: Vec<_> = tokens(&object.sql).filter(Token::is_significant).collect();
    tokens.windows(2).any(|pair| {
        (matches!(object.kind, ObjectKind::View | ObjectKind::Trigger)
            || pair[0].is_word("REFERENCES"))
            && pair[1].name().is_some_and(|name| names.contains(&name.to_ascii_lowercase()))
    })
}

fn differences(current: &[&SchemaObject], restored: &[&SchemaObject]) -> Vec<String> {
    let current: Vec<_> = current.iter().copied().cloned().collect();
    let restored: Vec<_> = restored.iter().copied().cloned().collect();
    let mut found = Vec::new();
    for change in compare_schemas(&current, &restored) {
        let SchemaObject { kind, name, table, sql } = change.object();
        let details = change.details();
        if change.after.is_none() {
            found.push(format!("{kind} {name} is dropped"));
        } else if !details.is_empty() {
            found.push(format!("{kind} {name}: {}", details.join("; ")));
        } else if change.before.is_some() {
            found.push(format!("{kind} {name} becomes: {}", single_line(sql)));
        } else if current.iter().any(|object| object.is(ObjectKind::Table, table)) {
            found.push(format!("{kind} {name} is created"));
        }
    }
    found
}
