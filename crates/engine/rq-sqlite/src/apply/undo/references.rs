//! Finds the references that an undo would leave dangling, whether or not foreign keys are enforced.

use std::collections::{BTreeMap, HashMap};

use rq_history::WriteId;
use rq_sql::frozen::quoting::quote_identifier;
use rq_undo::plan::{Link, Misfit, ReferenceCheck, Schema};
use rusqlite::Connection;

use super::{execute, rows::equality};
use crate::{
    apply::history::scan::select_all, error::SqliteError, statement::prepared::PreparedStatement,
};

/// Returns the positions of the changes at fault, each with the reason.
pub(super) fn violations(
    connection: &Connection,
    schema: &Schema,
    check: &ReferenceCheck<'_>,
) -> Result<Vec<(usize, String)>, SqliteError> {
    let link = check.link;
    let (parent, child) = (&schema.tables[link.parent], &schema.tables[link.child]);
    let parent_columns = || link.parent_columns.iter().map(|column| &parent.columns[*column]);
    let child_columns = || link.child_columns.iter().map(|column| &child.columns[*column]);
    let select = |columns: &str, table: &str, condition: &str| {
        PreparedStatement::internal(
            connection,
            &format!("SELECT {columns} FROM main.{} WHERE {condition}", quote_identifier(table)),
        )
    };
    let mut find_parent =
        select("1", &parent.name, &equality(parent_columns().zip(parent_columns())))?;
    let mut missing = BTreeMap::new();
    for (key, (values, positions)) in &check.keys {
        if !execute(&mut find_parent, values.iter().copied())? {
            missing.insert(*key, (values, positions));
        }
    }
    let mut at_fault = Vec::new();
    // An index of the child finds all references only if both sides store a value alike.
    let has_same_affinity = child_columns()
        .zip(parent_columns())
        .all(|(child, parent)| child.affinity == parent.affinity);
    let mut find_child =
        select("1", &child.name, &equality(child_columns().zip(parent_columns())))?;
    while has_same_affinity
        && !find_child.has_scanned()
        && let Some((_, (values, positions))) = missing.pop_first()
    {
        if execute(&mut find_child, values.iter().copied())? {
            at_fault.extend(positions);
        }
    }
    // Without an index, one scan serves all remaining keys.
    let names: Vec<_> = child_columns().map(|column| quote_identifier(&column.name)).collect();
    let mut scan = select(&names.join(", "), &child.name, "1")?;
    while !missing.is_empty() && scan.step()? {
        let values: Vec<_> = (0..names.len()).map(|column| scan.value(column)).collect();
        if let Some((_, positions)) = missing.remove(&link.key(schema, &values)) {
            at_fault.extend(positions);
        }
    }
    let reason = format!("a row of {} would refer to a missing row of {}", child.name, parent.name);
    Ok(at_fault.into_iter().map(|position| (position, reason.clone())).collect())
}

/// Finds a row that refers to a missing parent by one of the keys that later writes have touched.
pub(super) fn later_orphan(
    connection: &Connection,
    schema: &Schema,
    link: &Link,
    suspects: &HashMap<u64, WriteId>,
) -> Result<Option<Misfit>, SqliteError> {
    let (parent, child) = (&schema.tables[link.parent], &schema.tables[link.child]);
    let parent_columns = || link.parent_columns.iter().map(|column| &parent.columns[*column]);
    let (name, condition) =
        (quote_identifier(&parent.name), equality(parent_columns().zip(parent_columns())));
    let mut find_parent = PreparedStatement::internal(
        connection,
        &format!("SELECT 1 FROM main.{name} WHERE {condition}"),
    )?;
    let key: Vec<_> = child.primary_key.iter().map(|column| *column as usize).collect();
    let mut scan = PreparedStatement::internal(
        connection,
        &select_all(child, &[&link.child_columns[..], &key].concat()),
    )?;
    while scan.step()? {
        let values: Vec<_> =
            (0..link.child_columns.len()).map(|column| scan.value(column)).collect();
        if let Some(write) = suspects.get(&link.key(schema, &values))
            && !execute(&mut find_parent, values.iter().copied())?
        {
            return Ok(Some(Misfit {
                table: child.name.clone(),
                key: key.into_iter().zip(scan.owned_row().split_off(values.len())).collect(),
                write: Some(*write),
                reason: format!("it refers to a missing row of {}", parent.name),
            }));
        }
    }
    Ok(None)
}
