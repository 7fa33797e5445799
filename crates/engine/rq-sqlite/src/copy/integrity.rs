//! Separates damage from the findings of SQLite's integrity check that leave a database usable.

use std::collections::BTreeSet;

use rq_sql::{
    schema::TableDefinition,
    sqlite_messages::{
        is_duplicate_entry, is_nonconforming_row, is_unchecked_search_table, mismatched_index,
        stale_search_table,
    },
};
use rusqlite::Connection;

/// What the check of an intact file could not verify.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckReport {
    /// The indexes whose entries depend on functions or collations, and differ from what this SQLite computes.
    /// The cause is another SQLite, an application, or a fault that `build/fixes` has fixed since.
    pub differing_indexes: BTreeSet<String>,
    /// The tables whose indexes and constraints need a function, collation or module that is missing here.
    pub unchecked_tables: BTreeSet<String>,
    /// The full-text tables whose index does not match their rows. SQL alone can cause that, for
    /// example by changing a table of external content without updating its index.
    pub stale_search_tables: BTreeSet<String>,
}

impl CheckReport {
    /// One sentence for each kind of finding.
    pub fn warnings(&self) -> Vec<String> {
        let findings = [
            (
                &self.differing_indexes,
                "these indexes do not match their rows, so queries may miss rows; unless an application computes them with its own functions, run REINDEX on the source database, once any upgrade of it is complete, and run REINDEX after a restore",
            ),
            (
                &self.unchecked_tables,
                "the indexes and constraints of these tables were not checked, because they need an application's own collation, function or module",
            ),
            (
                &self.stale_search_tables,
                "these full-text indexes do not match their rows, so searches may be wrong; for each, run INSERT INTO name (name) VALUES ('rebuild')",
            ),
        ];
        let findings = findings.into_iter().filter(|(names, _)| !names.is_empty());
        findings
            .map(|(names, what)| {
                format!("{what}: {}", Vec::from_iter(names.iter().cloned()).join(", "))
            })
            .collect()
    }

    /// Logs the warnings.
    pub fn log(&self) {
        for warning in self.warnings() {
            tracing::warn!(component = "db", "checking the database: {warning}");
        }
    }

    /// Records one row of the check's result. Returns false if the row reports damage.
    pub(super) fn accept(&mut self, connection: &Connection, problem: &str) -> bool {
        if let Some(table) = stale_search_table(problem) {
            if is_contentless(connection, table) {
                return false;
            }
            if is_unchecked_search_table(problem) {
                self.unchecked_tables.insert(table.to_owned());
            } else {
                self.stale_search_tables.insert(table.to_owned());
            }
            return true;
        }
        match mismatched_index(problem) {
            Some(index) if self.differing_indexes.contains(index) => true,
            Some(index) => {
                is_computed(connection, index) && self.differing_indexes.insert(index.to_owned())
            }
            None => problem == "ok" || is_nonconforming_row(problem),
        }
    }
}

/// Adds the remedy to a report of damage, if a fault of rules 11 and older can have caused it on all nodes.
pub(super) fn with_remedy(problem: String) -> String {
    if !is_duplicate_entry(&problem) {
        return problem;
    }
    format!("{problem}; if all nodes report this, delete the duplicate rows and run REINDEX")
}

/// Whether a full-text table has no rows from which to rebuild its index, which is then the only copy.
fn is_contentless(connection: &Connection, table: &str) -> bool {
    let sql = "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?1";
    let Ok(definition) = connection.query_row(sql, [table], |row| row.get::<_, String>(0)) else {
        return false;
    };
    let content =
        TableDefinition::parse(&definition).and_then(|table| table.module_option("content"));
    content.is_some_and(|name| name.is_empty())
}

/// Whether an index is partial, or has an expression, a generated column or a collation. Versions of SQLite round numbers
/// differently, and an application can redefine even `lower()` and `NOCASE`.
fn is_computed(connection: &Connection, index: &str) -> bool {
    let sql = "SELECT 1 FROM sqlite_schema AS object, pragma_index_list(object.tbl_name) AS list, pragma_index_xinfo(?1) AS part
        WHERE object.type = 'index' AND object.name = ?1 AND list.name = ?1
        AND (list.partial OR part.cid = -2 OR upper(part.coll) <> 'BINARY'
            OR part.cid IN (SELECT cid FROM pragma_table_xinfo(object.tbl_name) WHERE hidden = 2))";
    connection.query_row(sql, [index], |_| Ok(())).is_ok()
}
