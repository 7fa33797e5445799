//! Describes what decides whether a grant works, so that a rehearsal can compare two schemas.

use std::collections::BTreeMap;

use rusqlite::Connection;

use super::{Catalog, catalog::TableKind, model::columns_of, text::has_replace};
use crate::error::SqliteError;

/// The tables and views of a schema, by their names in lower case.
pub type GrantTargets = BTreeMap<String, GrantTarget>;

/// A table or a view.
#[derive(Clone, Debug)]
pub struct GrantTarget {
    /// The names of the columns, in lower case; `None` if the definition does not work.
    pub columns: Option<Vec<String>>,
    /// Whether it is a table with triggers, on which a restricted user cannot use `INSERT OR`.
    pub has_triggers: bool,
    /// Whether it is a table whose definition resolves conflicts by `REPLACE`.
    pub replaces: bool,
}

/// Describes the schema of a connection.
pub(crate) fn grant_targets(connection: &Connection) -> Result<GrantTargets, SqliteError> {
    let catalog = Catalog::read(connection)?;
    let targets = catalog.tables().map(|(name, table)| {
        let mut columns = columns_of(connection, name).ok();
        columns.iter_mut().flatten().for_each(|column| column.make_ascii_lowercase());
        let is_table = table.kind != TableKind::View;
        let target = GrantTarget {
            columns,
            has_triggers: is_table && table.has_triggers,
            replaces: is_table && has_replace(&table.definition),
        };
        (name.to_owned(), target)
    });
    Ok(targets.collect())
}
