//! Finds the successor of each table, index, view and trigger.

use rq_sql::schema::{ObjectKind, SchemaObject, is_migration_journal};

use super::{
    KeptTable, LostObject, SchemaPart,
    indexes::Index,
    spelling::{are_equivalent, body_tokens},
    table::{columns_in, find_table},
};
use crate::migration::definitions::find;

/// The definitions on both sides of a migration.
pub(super) struct Schemas<'a> {
    pub(super) before: &'a [SchemaObject],
    pub(super) after: &'a [SchemaObject],
    pub(super) kept: &'a [KeptTable],
}

/// Lists the parts of `before` for which `after` has no equivalent. A table that is not among
/// `kept` counts as dropped. The journals of migration tools are ignored.
pub fn lost_objects(
    before: &[SchemaObject],
    after: &[SchemaObject],
    mut kept: Vec<KeptTable>,
) -> Vec<LostObject> {
    for table in &mut kept {
        table.follow_generated_columns();
    }
    let schemas = Schemas { before, after, kept: &kept };
    let mut lost = Vec::new();
    for object in before.iter().filter(|object| !is_migration_journal(&object.table)) {
        let table = find_table(&kept, &object.table);
        if let Some(table) = table
            && object.kind == ObjectKind::Table
            && table.old.module.is_none()
            && table.new.module.is_none()
        {
            if table.old != table.new {
                lost.extend(table.lost_constraints(&schemas));
                lost.extend(table.lost_column_parts());
                lost.extend(table.lost_options());
            }
        } else {
            lost.extend(schemas.loss_of(object, table));
        }
    }
    lost
}

impl Schemas<'_> {
    /// Examines an object that is kept or lost as a whole. `table` is the one to which it belongs.
    fn loss_of(&self, old: &SchemaObject, table: Option<&KeptTable>) -> Option<LostObject> {
        let owner = table.map_or(&old.table, |table| &table.new.name);
        let owned = || self.after.iter().filter(|new| new.table.eq_ignore_ascii_case(owner));
        let mut columns = Vec::new();
        let is_lost = match old.kind {
            ObjectKind::Index => {
                let (table, index) = (table?, Index::parse(&old.sql)?);
                for sql in index.definition.terms.iter().chain(&index.definition.condition) {
                    columns.extend(columns_in(&table.old, sql));
                }
                table.keeps_columns(&columns) && !table.keeps_index(&index, self.after)
            }
            ObjectKind::Trigger if table.is_none() && owned().next().is_none() => false,
            ObjectKind::Table | ObjectKind::Trigger => {
                !owned().any(|new| self.has_same_body(old, new))
            }
            ObjectKind::View => match find(self.after, old.kind, &old.name) {
                Some(new) => !self.has_same_body(old, new),
                None => !self.after.iter().any(|new| self.has_same_body(old, new)),
            },
        };
        is_lost.then(|| LostObject {
            part: SchemaPart::Object(old.kind),
            name: Some(old.name.clone()),
            table: table.map_or(&old.table, |table| &table.old.name).clone(),
            columns,
            definition: old.sql.clone(),
            replacement: owned().find(|new| new.is(old.kind, &old.name)).map(|new| new.sql.clone()),
        })
    }

    fn has_same_body(&self, old: &SchemaObject, new: &SchemaObject) -> bool {
        let is_renamed =
            |old: &str, new: &str| self.kept.iter().any(|table| table.has_renamed(old, new));
        old.kind == new.kind
            && (old.sql == new.sql
                || are_equivalent(&body_tokens(&old.sql), &body_tokens(&new.sql), is_renamed))
    }
}
