//! Decides whether the job of an index or key is still done, under any name.

use rq_sql::{
    schema::{Constraint, ConstraintKind, IndexDefinition, SchemaObject, TableDefinition},
    token::Token,
};

use super::{KeptTable, columns::collation_of, spelling::expression_tokens};

/// An index, a primary key or a `UNIQUE` constraint.
pub(super) struct Index {
    pub(super) definition: IndexDefinition,
    is_primary: bool,
    /// The `ON CONFLICT` clause; empty for the default.
    conflict_clause: String,
}

/// A column or expression of an [`Index`].
struct Term<'a> {
    column: Option<&'a str>,
    expression: Vec<Token<'a>>,
    /// The lowercase name of the collation, if the term itself has one.
    collation: Option<String>,
    is_descending: bool,
}

impl Index {
    pub(super) fn parse(sql: &str) -> Option<Self> {
        let definition = IndexDefinition::parse(sql)?;
        Some(Self { definition, is_primary: false, conflict_clause: String::new() })
    }

    pub(super) fn of_constraint(constraint: &Constraint) -> Option<Self> {
        let is_primary = constraint.kind == ConstraintKind::PrimaryKey;
        if !is_primary && constraint.kind != ConstraintKind::Unique {
            return None;
        }
        let (terms, conflict_clause) = constraint.text.split_once('(')?.1.rsplit_once(')')?;
        let definition =
            IndexDefinition::parse(&format!("CREATE UNIQUE INDEX '' ON '' ({terms})"))?;
        Some(Self { definition, is_primary, conflict_clause: conflict_clause.to_owned() })
    }

    fn terms(&self) -> Vec<Term<'_>> {
        let terms = self.definition.terms.iter().zip(&self.definition.columns);
        terms.map(|(sql, column)| Term::parse(sql, column.as_deref())).collect()
    }
}

impl<'a> Term<'a> {
    fn parse(sql: &'a str, column: Option<&'a str>) -> Self {
        let mut expression = expression_tokens(sql);
        let (mut collation, mut is_descending) = (None, false);
        if let [_, .., last] = expression[..]
            && (last.is_word("ASC") || last.is_word("DESC"))
        {
            is_descending = last.is_word("DESC");
            expression.pop();
        }
        if let [.., keyword, name] = expression[..]
            && keyword.is_word("COLLATE")
        {
            collation = name.name().map(|name| name.to_ascii_lowercase());
            expression.truncate(expression.len() - 2);
        }
        Self {
            column: column.filter(|_| expression.len() == 1),
            expression,
            collation,
            is_descending,
        }
    }

    fn effective_collation(&self, table: &TableDefinition) -> Option<String> {
        let inherited = || Some(collation_of(table.column(self.column?)?).to_ascii_lowercase());
        self.collation.clone().or_else(inherited)
    }
}

impl KeptTable {
    /// Whether the indexes and keys of the new table serve the same searches as an old index, and
    /// enforce the same uniqueness.
    pub(super) fn keeps_index(&self, old: &Index, after: &[SchemaObject]) -> bool {
        let mut candidates: Vec<_> = after
            .iter()
            .filter(|object| object.table.eq_ignore_ascii_case(&self.new.name))
            .filter_map(|object| Index::parse(&object.sql))
            .chain(self.new.constraints.iter().filter_map(Index::of_constraint))
            .collect();
        candidates.retain(|new| match (&old.definition.condition, &new.definition.condition) {
            (Some(old), Some(new)) => self.is_same_expression(old, new),
            (_, condition) => condition.is_none(),
        });
        candidates.iter().any(|new| self.serves_searches(old, new))
            && (!old.definition.is_unique
                || candidates.iter().any(|new| self.is_same_key(old, new)))
    }

    fn serves_searches(&self, old: &Index, new: &Index) -> bool {
        let (old, new) = (old.terms(), new.terms());
        let pairs = || old.iter().zip(&new);
        // An index can be read backward, which reverses all of its terms.
        let reversed = pairs().filter(|(old, new)| old.is_descending != new.is_descending).count();
        old.len() <= new.len()
            && pairs().all(|(old, new)| self.is_same_term(old, new))
            && (reversed == 0 || reversed == old.len())
    }

    /// A key with fewer columns is no substitute, because upserts and foreign keys name them all.
    fn is_same_key(&self, old: &Index, new: &Index) -> bool {
        let (old_terms, new_terms) = (old.terms(), new.terms());
        new.definition.is_unique
            && (new.is_primary || !old.is_primary)
            && old.conflict_clause == new.conflict_clause
            && old_terms.len() == new_terms.len()
            && old_terms.iter().all(|old| new_terms.iter().any(|new| self.is_same_term(old, new)))
    }

    fn is_same_term(&self, old: &Term<'_>, new: &Term<'_>) -> bool {
        let is_same_value = match old.column.zip(new.column) {
            Some((old, new)) => self.is_same_column(old, new),
            None => self.are_same_tokens(&old.expression, &new.expression),
        };
        // A change of the column's own collation is reported for that column.
        is_same_value
            && (old.collation == new.collation
                || old.effective_collation(&self.old) == new.effective_collation(&self.new))
    }
}
