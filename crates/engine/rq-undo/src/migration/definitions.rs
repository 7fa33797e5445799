//! The definitions that a migration has changed, before and after all its statements.

use std::collections::{BTreeMap, BTreeSet};

use rq_history::{SchemaEvent, StoredObject};
use rq_sql::{
    schema::{IndexDefinition, ObjectChange, ObjectKind, SchemaObject, TableDefinition},
    token::tokens,
};

/// The net change of the definitions. An object that was created and dropped again has no part.
#[derive(Debug, Default)]
pub(crate) struct Definitions {
    pub(crate) before: Vec<SchemaObject>,
    pub(crate) after: Vec<SchemaObject>,
    /// Those of `before` that a `DROP` has removed, as opposed to a rename that has rewritten them.
    pub(crate) dropped: Vec<SchemaObject>,
    pub(crate) old_user_version: Option<i32>,
}

impl Definitions {
    pub(crate) fn new<'a>(events: impl Iterator<Item = &'a SchemaEvent>) -> Self {
        let identity = |object: &SchemaObject| (object.kind, object.name.to_ascii_lowercase());
        let mut definitions = Self::default();
        let (mut added, mut dropped) = (BTreeMap::new(), BTreeSet::new());
        for event in events {
            for object in event.removed.iter().filter_map(StoredObject::describe) {
                if event.added.is_empty() {
                    dropped.insert(identity(&object));
                }
                if added.remove(&identity(&object)).is_none() {
                    definitions.before.push(object);
                }
            }
            for object in event.added.iter().filter_map(StoredObject::describe) {
                added.insert(identity(&object), object);
            }
            definitions.old_user_version = definitions.old_user_version.or(event.old_user_version);
        }
        let old = definitions.before.iter().filter(|object| dropped.contains(&identity(object)));
        Self {
            after: added.into_values().collect(),
            dropped: old.cloned().collect(),
            ..definitions
        }
    }

    /// The objects whose text differs.
    pub(crate) fn changes(&self) -> Vec<ObjectChange<'_>> {
        ObjectChange::in_text(&self.before, &self.after)
    }

    pub(crate) fn objects(&self) -> impl Iterator<Item = &SchemaObject> {
        self.before.iter().chain(&self.after)
    }
}

pub(crate) fn find<'a>(
    objects: &'a [SchemaObject],
    kind: ObjectKind,
    name: &str,
) -> Option<&'a SchemaObject> {
    objects.iter().find(|object| object.is(kind, name))
}

pub(crate) fn table_definition(objects: &[SchemaObject], table: &str) -> Option<TableDefinition> {
    TableDefinition::parse(&find(objects, ObjectKind::Table, table)?.sql)
}

/// The columns that identify a table's rows: its primary key, or else each `NOT NULL` unique key.
pub(super) fn candidate_keys(objects: &[SchemaObject], table: &str) -> Vec<Vec<String>> {
    let Some(definition) = table_definition(objects, table) else { return Vec::new() };
    if !definition.primary_key.is_empty() {
        return vec![definition.primary_key];
    }
    let mut keys = definition.unique_keys.clone();
    for object in objects.iter().filter(|object| object.table.eq_ignore_ascii_case(table)) {
        if let Some(index) = IndexDefinition::parse(&object.sql)
            && index.is_unique
            && !index.is_partial
        {
            keys.extend(index.columns.into_iter().collect::<Option<Vec<_>>>());
        }
    }
    let is_not_null =
        |name: &String| definition.column(name).is_some_and(|column| column.is_not_null);
    keys.retain(|key| key.iter().all(is_not_null));
    keys
}

/// Everything in a statement that could be a name, in lower case.
pub(crate) fn mentioned_names(sql: &str) -> BTreeSet<String> {
    tokens(sql).filter_map(|token| Some(token.name()?.to_ascii_lowercase())).collect()
}
