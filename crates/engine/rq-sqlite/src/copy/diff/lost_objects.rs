//! Finds the indexes, triggers, views and constraints that a migration has lost.
//!
//! An object is kept if another does its job, under any name and in any spelling. The objects of a
//! dropped table or column are not listed, because the loss of the data is reported instead.

use std::collections::BTreeMap;

use rq_sql::{
    schema::{
        ColumnDefinition, Constraint, ConstraintKind, IndexDefinition, ObjectKind, Reference,
        SchemaObject, TableDefinition, same_definition, single_line,
    },
    token::{Token, TokenKind, tokens},
};

use super::{
    Comparison,
    file::{DatabaseFile, Table, position},
};

/// An object or constraint for which the new schema has no equivalent.
#[derive(Clone, Debug)]
pub struct LostObject {
    /// The type as in `sqlite_schema`, or `constraint`.
    pub kind: &'static str,
    /// The name, which a constraint may lack.
    pub name: Option<String>,
    /// The old name of the table or view to which the object belongs.
    pub table: String,
    /// The columns that an index or constraint uses.
    pub columns: Vec<String>,
    /// The old definition.
    pub definition: String,
}

/// A table that has survived the migration, possibly under another name.
pub(super) struct KeptTable<'a> {
    pub(super) old: &'a Table,
    pub(super) new: &'a Table,
    /// The new name of each renamed column, by its old name.
    pub(super) renamed_columns: BTreeMap<String, String>,
}

impl Comparison {
    pub(super) fn lost_objects(&self, kept: &[KeptTable<'_>]) -> Vec<LostObject> {
        let mut lost = Vec::new();
        for object in &self.before.objects {
            let table = find_table(kept, &object.table);
            let mut columns = Vec::new();
            let is_lost = match (object.kind, table) {
                (ObjectKind::Table, Some(table)) => {
                    lost.extend(table.lost_constraints(&self.after, kept));
                    false
                }
                // The rows of such a table are not counted, so its loss would go unnoticed.
                (ObjectKind::Table, None) => {
                    self.before.table(&object.name).is_some_and(|table| table.obstacle.is_some())
                }
                (ObjectKind::Index, Some(table)) => {
                    let Some(index) = IndexDefinition::parse(&object.sql) else { continue };
                    columns = index
                        .terms
                        .iter()
                        .chain(&index.condition)
                        .flat_map(|sql| table.columns_in(sql))
                        .collect();
                    table.keeps_columns(&columns) && !table.keeps_index(&index, &self.after)
                }
                (ObjectKind::Index, None) => false,
                (ObjectKind::Trigger, _) => {
                    let owner = table.map_or(&object.table, |table| &table.new.name);
                    self.has_relation(owner) && !self.has_equivalent(object, Some(owner))
                }
                (ObjectKind::View, _) => {
                    !self.has_relation(&object.name) && !self.has_equivalent(object, None)
                }
            };
            if is_lost {
                lost.push(LostObject {
                    kind: object.kind.as_str(),
                    name: Some(object.name.clone()),
                    table: table.map_or(&object.table, |table| &table.old.name).clone(),
                    columns,
                    definition: object.sql.clone(),
                });
            }
        }
        lost
    }

    /// Whether the new schema has a table or view of this name.
    fn has_relation(&self, name: &str) -> bool {
        self.after.objects.iter().any(|object| object.table.eq_ignore_ascii_case(name))
    }

    /// Whether a view, or a trigger on `owner`, has the name or the body of an old one.
    fn has_equivalent(&self, old: &SchemaObject, owner: Option<&str>) -> bool {
        fn body(sql: &str) -> &str {
            tokens(sql)
                .filter(Token::is_significant)
                .nth(3)
                .map_or(sql, |token| &sql[token.start..])
        }
        self.after.objects.iter().any(|new| {
            new.kind == old.kind
                && owner.is_none_or(|owner| new.table.eq_ignore_ascii_case(owner))
                && (new.name.eq_ignore_ascii_case(&old.name)
                    || same_definition(body(&old.sql), body(&new.sql)))
        })
    }
}

fn find_table<'a>(kept: &'a [KeptTable<'a>], old_name: &str) -> Option<&'a KeptTable<'a>> {
    kept.iter().find(|table| table.old.name.eq_ignore_ascii_case(old_name))
}

impl KeptTable<'_> {
    fn lost_constraints(&self, after: &DatabaseFile, kept: &[KeptTable<'_>]) -> Vec<LostObject> {
        let (old, new) = (&self.old.definition, &self.new.definition);
        let mut lost = Vec::new();
        if old == new {
            return lost;
        }
        let mut add = |name, columns, definition| {
            lost.push(LostObject {
                kind: "constraint",
                name,
                table: self.old.name.clone(),
                columns,
                definition,
            });
        };
        for constraint in &old.constraints {
            let mut columns = constraint.columns.clone();
            let is_kept = match &constraint.kind {
                ConstraintKind::PrimaryKey if new.primary_key.is_empty() => false,
                ConstraintKind::PrimaryKey | ConstraintKind::Unique => {
                    as_index(constraint).is_some_and(|index| self.keeps_index(&index, after))
                }
                ConstraintKind::Check => {
                    columns = self.columns_in(&constraint.text);
                    new.constraints
                        .iter()
                        .any(|other| self.is_same_expression(&constraint.text, &other.text))
                }
                ConstraintKind::ForeignKey(reference) => find_table(kept, &reference.table)
                    .is_none_or(|parent| self.keeps_foreign_key(&columns, reference, parent)),
            };
            if !is_kept && self.keeps_columns(&columns) {
                add(constraint.name.clone(), columns, constraint.text.clone());
            }
        }
        for column in &old.columns {
            let Some(successor) = new.column(self.new_name(&column.name)) else {
                // The values of a generated column are not compared, so only its expression shows a rename.
                if let Some(expression) = &column.generated_as
                    && !new
                        .columns
                        .iter()
                        .flat_map(|other| &other.generated_as)
                        .any(|other| self.is_same_expression(expression, other))
                {
                    add(
                        None,
                        vec![column.name.clone()],
                        format!("{} AS {}", column.name, single_line(expression)),
                    );
                }
                continue;
            };
            let mut clauses = self.lost_clauses(column, successor);
            // A column that was copied before it was changed still has its own constraints.
            if let Some(namesake) = new.column(&column.name) {
                clauses.retain(|clause| self.lost_clauses(column, namesake).contains(clause));
            }
            for clause in clauses {
                add(None, vec![column.name.clone()], format!("{} {clause}", column.name));
            }
        }
        if old.has_autoincrement && !new.has_autoincrement {
            add(None, old.primary_key.clone(), "AUTOINCREMENT".to_owned());
        }
        if old.is_strict && !new.is_strict {
            add(None, Vec::new(), "STRICT".to_owned());
        }
        lost
    }

    /// The clauses that the successor of a column lacks. A clause with another value is not lost.
    fn lost_clauses(&self, old: &ColumnDefinition, new: &ColumnDefinition) -> Vec<String> {
        let table = &self.new.definition;
        let mut clauses = Vec::new();
        if old.is_not_null && allows_null(table, new) {
            clauses.push("NOT NULL".to_owned());
        }
        if self.old.definition.rowid_alias.as_ref() == Some(&old.name)
            && table.primary_key == [new.name.as_str()]
            && table.rowid_alias.is_none()
        {
            clauses.push("INTEGER PRIMARY KEY, which generates IDs".to_owned());
        }
        for (keyword, old, new, implicit) in [
            ("DEFAULT", &old.default, &new.default, "NULL"),
            ("COLLATE", &old.collation, &new.collation, "BINARY"),
            ("AS", &old.generated_as, &new.generated_as, ""),
        ] {
            if let (Some(value), None) = (old, new)
                && !value.eq_ignore_ascii_case(implicit)
            {
                clauses.push(format!("{keyword} {}", single_line(value)));
            }
        }
        clauses
    }

    /// Whether an index or key of the new table enforces the same uniqueness, or else serves the
    /// same searches. An ordinary index may also be redefined under its name.
    fn keeps_index(&self, old: &IndexDefinition, after: &DatabaseFile) -> bool {
        let objects =
            after.objects.iter().filter(|object| object.table.eq_ignore_ascii_case(&self.new.name));
        let indexes = objects.filter_map(|object| IndexDefinition::parse(&object.sql));
        indexes.chain(self.new.definition.constraints.iter().filter_map(as_index)).any(|new| {
            let covers_rows = match (&old.condition, &new.condition) {
                (Some(old), Some(new)) => self.is_same_expression(old, new),
                (_, condition) => condition.is_none(),
            };
            if old.is_unique {
                let is_old_term =
                    |new: &String| old.terms.iter().any(|old| self.is_same_expression(old, new));
                return new.is_unique && covers_rows && new.terms.iter().all(is_old_term);
            }
            let is_prefix = old.terms.len() <= new.terms.len()
                && old
                    .terms
                    .iter()
                    .zip(&new.terms)
                    .all(|(old, new)| self.is_same_expression(old, new));
            (covers_rows && is_prefix) || new.name.eq_ignore_ascii_case(&old.name)
        })
    }

    fn keeps_foreign_key(
        &self,
        columns: &[String],
        old: &Reference,
        parent: &KeptTable<'_>,
    ) -> bool {
        let parent_key = |reference: &Reference, table: &Table| {
            if reference.columns.is_empty() {
                table.definition.primary_key.clone()
            } else {
                reference.columns.clone()
            }
        };
        self.new.definition.constraints.iter().any(|constraint| {
            let ConstraintKind::ForeignKey(new) = &constraint.kind else { return false };
            self.are_same_columns(columns, &constraint.columns)
                && new.table.eq_ignore_ascii_case(&parent.new.name)
                && parent
                    .are_same_columns(&parent_key(old, parent.old), &parent_key(new, parent.new))
                && (old.on_delete.is_none() || old.on_delete == new.on_delete)
                && (old.on_update.is_none() || old.on_update == new.on_update)
        })
    }

    fn new_name<'a>(&'a self, column: &'a str) -> &'a str {
        let renamed = self.renamed_columns.iter().find(|(old, _)| old.eq_ignore_ascii_case(column));
        renamed.map_or(column, |(_, new)| new)
    }

    fn keeps_columns(&self, columns: &[String]) -> bool {
        columns.iter().all(|column| self.new.definition.column(self.new_name(column)).is_some())
    }

    fn is_same_name(&self, old: &str, new: &str) -> bool {
        old.eq_ignore_ascii_case(new) || self.new_name(old).eq_ignore_ascii_case(new)
    }

    fn are_same_columns(&self, old: &[String], new: &[String]) -> bool {
        old.len() == new.len() && old.iter().zip(new).all(|(old, new)| self.is_same_name(old, new))
    }

    /// The old columns that an expression names.
    fn columns_in(&self, sql: &str) -> Vec<String> {
        let names: Vec<_> = essential_tokens(sql).iter().filter_map(identifier).collect();
        let columns = self.old.definition.columns.iter().map(|column| column.name.clone());
        columns.filter(|column| position(&names, column).is_some()).collect()
    }

    /// Whether two expressions are equal, apart from their spelling and the renamed columns.
    fn is_same_expression(&self, old: &str, new: &str) -> bool {
        let (old, new) = (essential_tokens(old), essential_tokens(new));
        old.len() == new.len()
            && old.iter().zip(&new).all(|(old, new)| match (identifier(old), identifier(new)) {
                (Some(old), Some(new)) => self.is_same_name(&old, &new),
                // `ALTER TABLE` rewrites strings in double quotes.
                _ => old.text == new.text || (old.name().is_some() && old.name() == new.name()),
            })
    }
}

fn identifier(token: &Token<'_>) -> Option<String> {
    token.name().filter(|_| token.kind != TokenKind::String).map(Into::into)
}

/// The tokens of an expression, without sort directions and the table's name before a column.
fn essential_tokens(sql: &str) -> Vec<Token<'_>> {
    let mut essential = Vec::new();
    for token in tokens(sql).filter(Token::is_significant) {
        let is_direction = !essential.is_empty() && (token.is_word("ASC") || token.is_word("DESC"));
        if token.text == "." {
            essential.pop();
        } else if !is_direction {
            essential.push(token);
        }
    }
    essential
}

/// The index that is equivalent to a primary key or a `UNIQUE` constraint.
fn as_index(constraint: &Constraint) -> Option<IndexDefinition> {
    if !matches!(constraint.kind, ConstraintKind::PrimaryKey | ConstraintKind::Unique) {
        return None;
    }
    let (_, terms) = constraint.text.split_once('(')?;
    IndexDefinition::parse(&format!("CREATE UNIQUE INDEX '' ON '' ({terms}"))
}

fn allows_null(table: &TableDefinition, column: &ColumnDefinition) -> bool {
    let key_rejects_null = table.rowid_alias.is_some() || table.is_without_rowid || table.is_strict;
    !(column.is_not_null || (key_rejects_null && table.primary_key.contains(&column.name)))
}
