//! Compares the keys, checks and options of a table.

use std::mem::discriminant;

use rq_sql::schema::{Constraint, ConstraintKind, ObjectKind, Reference, TableDefinition};

use super::{
    KeptTable, LostObject, SchemaPart,
    indexes::Index,
    objects::Schemas,
    table::{columns_in, find_table},
};
use crate::migration::definitions::find;

impl KeptTable {
    pub(super) fn lost_constraints(&self, schemas: &Schemas<'_>) -> Vec<LostObject> {
        let mut lost = Vec::new();
        for old in &self.old.constraints {
            let keeps_key = || {
                Index::of_constraint(old).is_some_and(|key| self.keeps_index(&key, schemas.after))
            };
            let (label, is_kept) = match &old.kind {
                ConstraintKind::PrimaryKey => ("primary-key", keeps_key()),
                ConstraintKind::Unique => ("unique", keeps_key()),
                ConstraintKind::Check => ("check", self.keeps_check(old)),
                ConstraintKind::ForeignKey(reference) => {
                    ("foreign-key", self.keeps_foreign_key(old, reference, schemas))
                }
            };
            let columns = constrained_columns(&self.old, old);
            if is_kept || !self.keeps_columns(&columns) {
                continue;
            }
            let replacement = self.new.constraints.iter().find(|new| {
                discriminant(&new.kind) == discriminant(&old.kind)
                    && self.are_same_columns(&columns, &constrained_columns(&self.new, new))
                    && !self
                        .old
                        .constraints
                        .iter()
                        .any(|other| self.is_same_expression(&other.text, &new.text))
            });
            lost.push(LostObject {
                name: old.name.clone(),
                replacement: replacement.map(|new| new.text.clone()),
                ..self.loss(SchemaPart::Clause(label), columns, old.text.clone())
            });
        }
        lost
    }

    pub(super) fn lost_options(&self) -> Vec<LostObject> {
        let (old, new) = (&self.old, &self.new);
        let loss = |label, columns, text: &str| {
            self.loss(SchemaPart::Clause(label), columns, text.to_owned())
        };
        let mut lost = Vec::new();
        if old.has_autoincrement && !new.has_autoincrement {
            lost.push(loss("autoincrement", old.primary_key.clone(), "AUTOINCREMENT"));
        }
        if old.is_strict && !new.is_strict {
            lost.push(loss("strict", Vec::new(), "STRICT"));
        }
        if old.is_without_rowid && !new.is_without_rowid {
            lost.push(loss("without-rowid", Vec::new(), "WITHOUT ROWID"));
        }
        if !old.is_without_rowid && new.is_without_rowid {
            let replacement = Some("WITHOUT ROWID".to_owned());
            lost.push(LostObject { replacement, ..loss("rowid", Vec::new(), "ROWID") });
        }
        lost
    }

    fn keeps_check(&self, old: &Constraint) -> bool {
        self.new.constraints.iter().any(|new| {
            let conditions = old.text.strip_prefix("CHECK").zip(new.text.strip_prefix("CHECK"));
            conditions.is_some_and(|(old, new)| self.is_same_expression(old, new))
        })
    }

    fn keeps_foreign_key(&self, key: &Constraint, old: &Reference, schemas: &Schemas<'_>) -> bool {
        let parent = find_table(schemas.kept, &old.table);
        if parent.is_none() && find(schemas.before, ObjectKind::Table, &old.table).is_some() {
            // The dropped parent is reported instead.
            return true;
        }
        let is_deferred = |key: &Constraint| key.text.ends_with(" INITIALLY DEFERRED");
        // An added `RESTRICT` only rejects sooner, whereas the other actions change rows.
        let keeps_action = |old: Option<&str>, new: Option<&str>| {
            old == new || (old.is_none() && new == Some("RESTRICT"))
        };
        self.new.constraints.iter().any(|candidate| {
            let ConstraintKind::ForeignKey(new) = &candidate.kind else { return false };
            self.are_same_columns(&key.columns, &candidate.columns)
                && is_same_target(old, new, parent)
                && keeps_action(old.on_delete, new.on_delete)
                && keeps_action(old.on_update, new.on_update)
                && is_deferred(key) == is_deferred(candidate)
        })
    }
}

fn is_same_target(old: &Reference, new: &Reference, parent: Option<&KeptTable>) -> bool {
    let Some(parent) = parent.filter(|parent| !parent.old.columns.is_empty()) else {
        // Without the parent's definition, any columns may be its primary key.
        return old.table.eq_ignore_ascii_case(&new.table)
            && old
                .columns
                .iter()
                .zip(&new.columns)
                .all(|(old, new)| old.eq_ignore_ascii_case(new));
    };
    let old_key = if old.columns.is_empty() { &parent.old.primary_key } else { &old.columns };
    let new_key = if new.columns.is_empty() { &parent.new.primary_key } else { &new.columns };
    new.table.eq_ignore_ascii_case(&parent.new.name) && parent.are_same_columns(old_key, new_key)
}

fn constrained_columns(table: &TableDefinition, constraint: &Constraint) -> Vec<String> {
    match constraint.text.strip_prefix("CHECK") {
        Some(condition) => columns_in(table, condition),
        None => constraint.columns.clone(),
    }
}
