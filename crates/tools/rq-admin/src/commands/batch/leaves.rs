//! Advises a purge that has failed because the rows of its table refer to each other.

use rq_sql::{
    quote_identifier,
    schema::{ConstraintKind, ObjectKind, TableDefinition},
};
use rq_terminal::failure::Failure;

use super::queries::Queries;

/// Adds the advice to a violation of a foreign key. Batches go in the order of the key, so they
/// usually reach a parent before its children.
pub(super) fn advise(queries: &Queries, mut failure: Failure) -> Failure {
    if queries.statement.is_delete()
        && let Some(condition) = leaf_condition(queries)
    {
        failure.message += &format!(
            "\nIf a later row refers to a deleted one, start a new job with --as-it-runs, repeat it \
             until it changes nothing, and add to its condition: {condition}"
        );
    }
    failure
}

/// The condition that no other row of the table refers to a row; `None` if none can.
fn leaf_condition(queries: &Queries) -> Option<String> {
    let statement = &queries.statement;
    let object =
        queries.objects.iter().find(|object| object.is(ObjectKind::Table, &statement.table));
    let table = TableDefinition::parse(&object?.sql)?;
    let name = quote_identifier(&table.name);
    let parent = quote_identifier(statement.alias.as_ref().unwrap_or(&table.name));
    let mut conditions = Vec::new();
    for constraint in &table.constraints {
        let ConstraintKind::ForeignKey(reference) = &constraint.kind else { continue };
        if !reference.table.eq_ignore_ascii_case(&table.name) {
            continue;
        }
        let key =
            if reference.columns.is_empty() { &table.primary_key } else { &reference.columns };
        let comparisons = constraint.columns.iter().zip(key).map(|(column, key)| {
            format!("child.{} = {parent}.{}", quote_identifier(column), quote_identifier(key))
        });
        let comparisons = Vec::from_iter(comparisons).join(" AND ");
        conditions
            .push(format!("AND NOT EXISTS (SELECT 1 FROM {name} AS child WHERE {comparisons})"));
    }
    (!conditions.is_empty()).then(|| conditions.join(" "))
}
