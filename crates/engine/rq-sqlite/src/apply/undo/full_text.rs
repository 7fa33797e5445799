//! Keeps an external-content full-text index in step with the rows that an undo changes.
//!
//! The `_docsize` table shows which documents are indexed. Removing any other document would corrupt the index.

use rq_sql::{Value, ValueRef, frozen::quoting::quote_identifier};
use rq_undo::plan::{ExternalIndex, IndexUpdate, Membership};
use rusqlite::{Connection, ffi};

use super::{compile, execute, query, rows::MovedRows};
use crate::{
    apply::session::WriterConnection, error::SqliteError, statement::prepared::PreparedStatement,
};

/// Removes the documents while their rows still have the indexed text. Returns for each whether it was indexed.
pub(super) fn remove_documents(
    session: &mut WriterConnection,
    update: &IndexUpdate,
) -> Result<Vec<bool>, SqliteError> {
    let mut lookup = compile_lookup(session, &update.index)?;
    let mut delete = compile(
        session,
        &format!("DELETE FROM main.{} WHERE rowid = ?", quote_identifier(&update.index.name)),
    )?;
    let remove = |id: &i64| {
        let is_indexed = execute(&mut lookup, [ValueRef::Integer(*id)])?;
        if is_indexed {
            execute(&mut delete, [ValueRef::Integer(*id)])?;
        }
        Ok(is_indexed)
    };
    update.documents.iter().map(remove).collect()
}

/// Indexes the documents with their reverted text. Returns whether one of them has a new ID.
pub(super) fn add_documents(
    session: &mut WriterConnection,
    update: &IndexUpdate,
    were_indexed: &[bool],
    moved: &[MovedRows<'_>],
) -> Result<bool, SqliteError> {
    let index = &update.index;
    let [name, content, id_column] =
        [&index.name, &index.content, &index.id_column].map(|name| quote_identifier(name));
    let columns =
        index.columns.iter().map(|column| quote_identifier(column)).collect::<Vec<_>>().join(", ");
    let slots = ", ?".repeat(index.columns.len());
    let mut lookup = compile_lookup(session, index)?;
    let mut read = compile(
        session,
        &format!("SELECT {id_column}, {columns} FROM main.{content} WHERE {id_column} = ?"),
    )?;
    let mut insert =
        compile(session, &format!("INSERT INTO main.{name} (rowid, {columns}) VALUES (?{slots})"))?;
    let mut add = |id: i64| -> Result<(), SqliteError> {
        if !execute(&mut lookup, [ValueRef::Integer(id)])?
            && let Some(values) =
                query(&mut read, [ValueRef::Integer(id)], PreparedStatement::owned_row)?
        {
            execute(&mut insert, values.iter().map(Value::as_ref))?;
        }
        Ok(())
    };
    let new_ids = moved.iter().find(|(table, _)| {
        table.name.eq_ignore_ascii_case(&index.content)
            && table.column(&index.id_column).is_none_or(|column| table.is_hidden_rowid(column))
    });
    for ((id, membership), was_indexed) in
        update.documents.iter().zip(update.memberships()).zip(were_indexed)
    {
        let new_id = new_ids.and_then(|(_, new_ids)| new_ids.get(id));
        // If the row has moved, its old ID belongs to a later row, which stays as it was.
        if *was_indexed && (membership == Membership::Unchanged || new_id.is_some()) {
            add(*id)?;
        }
        if membership == Membership::Present {
            add(*new_id.unwrap_or(id))?;
        }
    }
    Ok(new_ids.is_some_and(|(_, new_ids)| !new_ids.is_empty()))
}

fn compile_lookup(
    session: &mut WriterConnection,
    index: &ExternalIndex,
) -> Result<PreparedStatement, SqliteError> {
    let sizes = quote_identifier(&format!("{}_docsize", index.name));
    compile(session, &format!("SELECT 1 FROM main.{sizes} WHERE rowid = ?"))
}

/// Those of the indexes that do not hold exactly the text of their content.
pub(super) fn inconsistent_indexes(
    connection: &Connection,
    names: &[String],
) -> Result<Vec<String>, SqliteError> {
    let mut inconsistent = Vec::new();
    for name in names {
        let index = quote_identifier(name);
        // FTS5 compares with the content only on request. FTS4 always does, and has no `rank`.
        let check = connection
            .prepare(&format!(
                "INSERT INTO main.{index} ({index}, rank) VALUES ('integrity-check', 1)"
            ))
            .or_else(|_| {
                connection.prepare(&format!(
                    "INSERT INTO main.{index} ({index}) VALUES ('integrity-check')"
                ))
            });
        match check.and_then(|mut check| check.execute([])).map_err(SqliteError::from) {
            Err(error) if error.is_local() && error.code != ffi::SQLITE_CORRUPT_VTAB => {
                return Err(error);
            }
            Err(_) => inconsistent.push(name.clone()),
            Ok(_) => {}
        }
    }
    Ok(inconsistent)
}
