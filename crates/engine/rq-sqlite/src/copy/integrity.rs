//! Separates damage from the findings of SQLite's integrity check that leave a database usable.

use std::collections::BTreeSet;

use rq_sql::schema::TableDefinition;
use rusqlite::Connection;

/// What the check of an intact file could not verify.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckReport {
    /// The indexes whose entries depend on functions or collations, and differ from what this SQLite computes.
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
                "another SQLite computed these indexes differently; unless only that application uses them, run REINDEX after a restore",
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
            None => problem == "ok" || is_constraint_violation(problem),
        }
    }
}

/// The name of the table, if the problem comes from the check of a full-text module. The pages of
/// its index are checked like those of any table.
fn stale_search_table(problem: &str) -> Option<&str> {
    if let Some(message) = problem.strip_prefix("fts5: ") {
        let name = message.split_once("table \"").and_then(|(_, name)| name.strip_suffix('"'));
        return Some(name.unwrap_or(message));
    }
    if let Some(message) = problem.strip_prefix("malformed inverted index for FTS") {
        return Some(message.split_once(" table main.")?.1);
    }
    let message = problem.strip_prefix("unable to validate the inverted index for FTS")?;
    Some(message.split_once(" table main.")?.1.rsplit_once(": ")?.0)
}

/// Whether a full-text module could not read the rows, as when they need an application's function.
/// A rebuild would fail in the same way.
fn is_unchecked_search_table(problem: &str) -> bool {
    problem.starts_with("unable to validate ")
        && !problem.ends_with(": database disk image is malformed")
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

/// The name of the index, if the problem is that its entries do not match the rows.
fn mismatched_index(problem: &str) -> Option<&str> {
    let starts = ["wrong # of entries in index ", "non-unique entry in index "];
    starts
        .iter()
        .find_map(|start| problem.strip_prefix(start))
        .or_else(|| Some(problem.strip_prefix("row ")?.split_once(" from index ")?.1))
        .or_else(|| Some(problem.strip_prefix("index ")?.rsplit_once(" stores an imprecise ")?.0))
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

/// Whether the problem is only a row that violates a constraint, as a row older than the constraint may.
pub(crate) fn is_constraint_violation(problem: &str) -> bool {
    problem.starts_with("CHECK constraint failed in ")
        || ["NULL", "NUMERIC", "TEXT"]
            .iter()
            .any(|kind| problem.starts_with(&format!("{kind} value in ")))
        || problem.starts_with("non-") && problem.contains(" value in ")
}
