//! A table on both sides of a migration, and the translation of its names.

use std::collections::BTreeMap;

use rq_history::has_name;
use rq_sql::{
    schema::TableDefinition,
    token::{Token, TokenKind},
};

use super::{
    LostObject, SchemaPart,
    spelling::{are_equivalent, expression_tokens},
};

/// A table that has survived a migration, possibly under another name.
#[derive(Debug)]
pub struct KeptTable {
    /// The definition before the migration.
    pub old: TableDefinition,
    /// The definition after the migration.
    pub new: TableDefinition,
    /// The new name of each renamed column, by its old name.
    pub renamed_columns: BTreeMap<String, String>,
}

pub(super) fn find_table<'a>(kept: &'a [KeptTable], old_name: &str) -> Option<&'a KeptTable> {
    kept.iter().find(|table| table.old.name.eq_ignore_ascii_case(old_name))
}

impl KeptTable {
    /// Adds the renames of generated columns, which only their expressions show.
    pub(super) fn follow_generated_columns(&mut self) {
        for old in self.old.columns.iter().filter(|old| self.new.column(&old.name).is_none()) {
            let mut added =
                self.new.columns.iter().filter(|new| self.old.column(&new.name).is_none());
            let successor = added.find(|new| {
                let expressions = old.generated_as.as_ref().zip(new.generated_as.as_ref());
                expressions.is_some_and(|(old, new)| self.is_same_expression(old, new))
            });
            if let Some(new) = successor {
                self.renamed_columns.insert(old.name.clone(), new.name.clone());
            }
        }
    }

    /// Describes a lost part of this table's definition.
    pub(super) fn loss(
        &self,
        part: SchemaPart,
        columns: Vec<String>,
        definition: String,
    ) -> LostObject {
        let table = self.old.name.clone();
        LostObject { part, name: None, table, columns, definition, replacement: None }
    }

    pub(super) fn new_name<'a>(&'a self, column: &'a str) -> &'a str {
        let renamed = self.renamed_columns.iter().find(|(old, _)| old.eq_ignore_ascii_case(column));
        renamed.map_or(column, |(_, new)| new)
    }

    pub(super) fn keeps_columns(&self, columns: &[String]) -> bool {
        columns.iter().all(|column| self.new.column(self.new_name(column)).is_some())
    }

    pub(super) fn is_same_column(&self, old: &str, new: &str) -> bool {
        self.new_name(old).eq_ignore_ascii_case(new)
    }

    pub(super) fn are_same_columns(&self, old: &[String], new: &[String]) -> bool {
        old.len() == new.len()
            && old.iter().zip(new).all(|(old, new)| self.is_same_column(old, new))
    }

    /// Whether the table or one of its columns has changed its name from `old` to `new`.
    pub(super) fn has_renamed(&self, old: &str, new: &str) -> bool {
        let is_table =
            self.old.name.eq_ignore_ascii_case(old) && self.new.name.eq_ignore_ascii_case(new);
        !old.eq_ignore_ascii_case(new) && (is_table || self.is_same_column(old, new))
    }

    /// Whether two expressions are equal, apart from their spelling and the renamed columns.
    pub(super) fn is_same_expression(&self, old: &str, new: &str) -> bool {
        self.are_same_tokens(&expression_tokens(old), &expression_tokens(new))
    }

    pub(super) fn are_same_tokens(&self, old: &[Token<'_>], new: &[Token<'_>]) -> bool {
        are_equivalent(old, new, |old, new| self.has_renamed(old, new))
    }
}

/// The columns of a table that an expression names.
pub(super) fn columns_in(table: &TableDefinition, sql: &str) -> Vec<String> {
    let names: Vec<_> = expression_tokens(sql)
        .iter()
        .filter(|token| token.kind != TokenKind::String)
        .filter_map(|token| token.name().map(String::from))
        .collect();
    let columns = table.columns.iter().map(|column| column.name.clone());
    columns.filter(|column| has_name(&names, column)).collect()
}
