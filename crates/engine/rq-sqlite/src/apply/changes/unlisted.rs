//! Reports the rows that a change of the schema removes, adds, moves or converts, or that VACUUM renumbers.
//!
//! SQLite does not call the hook for these rows. The listener gets one change for the whole table, which has an error
//! instead of values, so that a consumer knows which table to read again.

use std::{collections::BTreeMap, ffi::CString};

use rq_sql::{ChangeKind, RowChange};
use rusqlite::Connection;

use super::ChangeRecorder;
use crate::{
    apply::{
        facts::StatementFacts,
        history::catalog::{Catalog, Layout, TableKind},
    },
    statement::prepared::PreparedStatement,
};

const DROPPED: &str = "the table was dropped; its rows are not listed";
const RENAMED_AWAY: &str = "the table was renamed; its rows are not listed";
const RENAMED_HERE: &str = "another table was given this name; its rows are not listed";
const FILLED: &str = "the table was created from a SELECT; its rows are not listed";
const CONVERTED: &str = "a column was altered; the converted values are not listed";
const RENUMBERED: &str = "VACUUM has changed the row IDs; the rows are not listed";

/// The lowest and the highest row ID of each table without an `INTEGER PRIMARY KEY`, by name.
///
/// VACUUM may number the rows of such a table from 1, in their order. So it changes a row ID only
/// if it changes one of these two.
pub(crate) type RowIdRanges = BTreeMap<String, (Option<i64>, Option<i64>)>;

/// What the running statement does to a table if it succeeds.
#[derive(Debug)]
pub(super) enum UnlistedRows {
    /// The statement drops a table that has rows. The change is prepared while the table still exists.
    Dropped(RowChange),
    /// The statement alters a table that has rows, and may rename it. Its root page stays the same.
    Altered { removal: RowChange, root_page: i64 },
    /// The statement creates and fills the table with this name.
    Filled(String),
}

impl ChangeRecorder {
    /// Finds out, before a statement runs, whether it will change rows without calling the hook.
    pub(super) fn expect_unlisted_rows(
        &self,
        connection: &Connection,
        facts: &StatementFacts,
    ) -> Option<UnlistedRows> {
        if !self.is_on() {
            return None;
        }
        if let Some(table) = facts.table_from_select() {
            return (!exists(connection, table)).then(|| UnlistedRows::Filled(table.to_owned()));
        }

        let table = facts.redefines.as_deref()?;
        if facts.alters {
            let removal =
                self.whole_table_change(connection, table, ChangeKind::Delete, RENAMED_AWAY)?;
            let sql = "SELECT rootpage FROM main.sqlite_schema WHERE type = 'table' AND name = ?";
            let root_page = connection.query_row(sql, [table], |row| row.get(0)).ok()?;
            return Some(UnlistedRows::Altered { removal, root_page });
        }
        self.whole_table_change(connection, table, ChangeKind::Delete, DROPPED)
            .map(UnlistedRows::Dropped)
    }

    /// Records the expected change, if the statement has made it.
    pub(super) fn record_unlisted_rows(&self, connection: &Connection, expected: UnlistedRows) {
        // A failure that has ended the transaction makes the entry run again.
        if connection.is_autocommit() {
            return;
        }
        let change = match expected {
            UnlistedRows::Dropped(change) => {
                // With foreign keys, SQLite may have deleted the rows one by one.
                let is_listed = (self.hook.recorded().changes.iter())
                    .skip(self.before_statement.changes)
                    .any(|listed| listed.table.name == change.table.name);
                (!is_listed && !exists(connection, &change.table.name)).then_some(change)
            }
            UnlistedRows::Altered { removal, .. } if exists(connection, &removal.table.name) => {
                None
            }
            UnlistedRows::Altered { removal, root_page } => {
                self.hook.recorded().add(removal);
                let sql =
                    "SELECT name FROM main.sqlite_schema WHERE type = 'table' AND rootpage = ?";
                let name = connection.query_row(sql, [root_page], |row| row.get::<_, String>(0));
                name.ok().and_then(|name| {
                    self.whole_table_change(connection, &name, ChangeKind::Insert, RENAMED_HERE)
                })
            }
            UnlistedRows::Filled(table) => {
                self.whole_table_change(connection, &table, ChangeKind::Insert, FILLED)
            }
        };
        if let Some(change) = change {
            self.hook.recorded().add(change);
        }
    }

    /// Records that `ALTER COLUMN … TO` has rewritten the rows of a table.
    pub(crate) fn record_conversion(&self, connection: &Connection, table: &str) {
        if self.is_on()
            && let Some(change) =
                self.whole_table_change(connection, table, ChangeKind::Update, CONVERTED)
        {
            self.hook.recorded().add(change);
        }
    }

    /// Reads the ranges of the row IDs. Returns `None` if that fails.
    pub(crate) fn row_id_ranges(&self, connection: &Connection) -> Option<RowIdRanges> {
        let mut ranges = RowIdRanges::new();
        if !self.is_on() {
            return Some(ranges);
        }

        let sql = "SELECT name FROM main.sqlite_schema WHERE type = 'table'";
        let mut tables = connection.prepare(sql).ok()?;
        for name in tables.query_map([], |row| row.get::<_, String>(0)).ok()? {
            let name = name.ok()?;
            if let TableKind::Ordinary(Layout { table, .. }) = Catalog::of(connection).kind(&name)
                && table.has_hidden_rowid
            {
                let row_id = &table.columns.first()?.name;
                let source =
                    format!("FROM main.{}", rq_sql::frozen::quoting::quote_identifier(&name));
                let sql = format!(
                    "SELECT (SELECT min({row_id}) {source}), (SELECT max({row_id}) {source})"
                );
                ranges.insert(name, connection.query_row(&sql, [], |row| row.try_into()).ok()?);
            }
        }
        Some(ranges)
    }

    /// Records the tables whose rows a VACUUM has renumbered, given their ranges `before` it.
    pub(crate) fn record_renumbering(&self, connection: &Connection, before: Option<RowIdRanges>) {
        let Some((before, after)) = before.zip(self.row_id_ranges(connection)) else {
            self.hook.recorded().lose("VACUUM may have changed row IDs");
            return;
        };
        for (table, range) in after {
            if before.get(&table) != Some(&range)
                && let Some(change) =
                    self.whole_table_change(connection, &table, ChangeKind::Update, RENUMBERED)
            {
                self.hook.recorded().add(change);
            }
        }
    }

    /// Builds the change that stands for all rows of a table. Returns `None` if the stream has no rows of that table.
    fn whole_table_change(
        &self,
        connection: &Connection,
        table: &str,
        kind: ChangeKind,
        error: &str,
    ) -> Option<RowChange> {
        if !exists(connection, table) || is_empty(connection, table) {
            return None;
        }

        let name = CString::new(table).ok()?;
        let mut recorded = self.hook.recorded();
        // The table's columns may have been altered since it was last described.
        recorded.table = None;
        // SAFETY: the handle is used only by this thread, and only within this function.
        let database = unsafe { connection.handle() };
        // SAFETY: the connection is alive and used by this thread.
        let described = unsafe { recorded.describe(database, &name) };

        (!described.is_shadow).then(|| RowChange {
            table: described.table,
            kind,
            old_rowid: 0,
            new_rowid: 0,
            before: Vec::new(),
            after: Vec::new(),
            error: Some(error.to_owned()),
        })
    }
}

/// Whether the main database has an ordinary table of this name.
fn exists(connection: &Connection, table: &str) -> bool {
    matches!(Catalog::of(connection).kind(table), TableKind::Ordinary(_))
}

/// Whether a table is known to have no rows.
fn is_empty(connection: &Connection, table: &str) -> bool {
    let sql =
        format!("SELECT 1 FROM main.{} LIMIT 1", rq_sql::frozen::quoting::quote_identifier(table));
    PreparedStatement::internal(connection, &sql)
        .is_ok_and(|mut rows| matches!(rows.step(), Ok(false)))
}
