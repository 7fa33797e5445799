//! Finds the orphans that a transaction leaves while SQLite does not check its foreign keys.
//!
//! This file is [frozen](super): a change of its answers can make replicas differ.

use std::collections::BTreeMap;

use super::{
    drops::{Orphans, Query, TableRemoval, orphans_of},
    quoting::quote_text,
};

/// The name of the PRAGMA in [`DEFER_ORPHAN_CHECK`].
pub const DEFERRING_PRAGMA: &str = "defer_orphan_check";

/// Replaces the checks of foreign keys by an [`OrphanCount`], for the rest of a transaction. Like any unknown
/// PRAGMA, it does nothing under the rules before 12.
pub const DEFER_ORPHAN_CHECK: &str = "PRAGMA defer_orphan_check = ON";

/// The name of the PRAGMA in [`CHECK_EACH_COMMIT`].
pub const CHECKING_PRAGMA: &str = "check_each_commit";

/// For the rest of a transaction, checks deferred foreign keys wherever a script would commit on its own: after each
/// outermost savepoint, and after each write outside one. It too does nothing under the rules before 12.
pub const CHECK_EACH_COMMIT: &str = "PRAGMA check_each_commit = ON";

const ALL_PARENTS: &str = r#"SELECT DISTINCT lower(key."table")
    FROM main.sqlite_schema AS child, pragma_foreign_key_list(child.name, 'main') AS key
    WHERE child.type = 'table' ORDER BY 1"#;

/// The number of rows that refer to each missing key of one parent table.
type Counts = BTreeMap<String, u64>;

/// Compares the number of orphans before and after a transaction, for each missing key. So the rebuild of a table may
/// copy its old orphans, but no row may join them. Tables are named in lowercase.
#[derive(Debug, Default)]
pub struct OrphanCount {
    /// The counts before the transaction, by parent table.
    before: BTreeMap<String, Counts>,
    /// Whether all tables were counted, so that any other had no orphans.
    is_complete: bool,
}

impl OrphanCount {
    /// Counts all orphans, for a caller that does not know which tables are written.
    ///
    /// # Errors
    /// A query fails.
    pub fn of_database<E>(query: Query<'_, E>) -> Result<Self, E> {
        let mut count = Self::default();
        count.watch_parents(ALL_PARENTS, query)?;
        Ok(Self { is_complete: true, ..count })
    }

    /// Counts the orphans in a table and in its children, unless they were counted before an earlier write.
    ///
    /// # Errors
    /// A query fails.
    pub fn before_write<E>(&mut self, table: &str, query: Query<'_, E>) -> Result<(), E> {
        self.watch(table, query)?;
        let parents = format!(
            r#"SELECT DISTINCT lower("table") FROM pragma_foreign_key_list({}, 'main') ORDER BY 1"#,
            quote_text(table)
        );
        self.watch_parents(&parents, query)
    }

    /// Like [`Self::before_write`], for a table that loses its name.
    ///
    /// # Errors
    /// A query fails.
    pub fn before_removal<E>(
        &mut self,
        removal: &TableRemoval,
        query: Query<'_, E>,
    ) -> Result<(), E> {
        let (TableRemoval::Drop(table) | TableRemoval::Rename { old: table, .. }) = removal;
        self.before_write(table, query)?;

        // The children may follow their parent to its new name.
        if let TableRemoval::Rename { new, .. } = removal {
            let inherited = self.watch(table, query)?.clone();
            let counts = self.watch(new, query)?;
            for (key, rows) in inherited {
                let count = counts.entry(key).or_default();
                *count = rows.max(*count);
            }
        }
        Ok(())
    }

    /// Returns the error of the transaction, if there is a new orphan. The error shows no values.
    ///
    /// # Errors
    /// A query fails.
    pub fn find_violation<E>(&mut self, query: Query<'_, E>) -> Result<Option<String>, E> {
        if self.is_complete {
            self.watch_parents(ALL_PARENTS, query)?;
        }
        for (parent, before) in &self.before {
            // One more orphan than was known is certain to include a new one.
            let limit = before.values().sum::<u64>() + 1;
            let mut now = Counts::new();
            for orphans in orphans_of(parent, query)? {
                add_counts(&mut now, &orphans, &format!(" LIMIT {limit}"), query)?;
                if now.iter().any(|(key, rows)| before.get(key).is_none_or(|known| rows > known)) {
                    return Ok(Some(format!(
                        "FOREIGN KEY constraint failed: the transaction would leave rows of {} without their \
                         parent in {parent}",
                        orphans.child
                    )));
                }
            }
        }
        Ok(None)
    }

    /// Watches the tables that the query `parents` lists.
    fn watch_parents<E>(&mut self, parents: &str, query: Query<'_, E>) -> Result<(), E> {
        for parent in query(parents)?.into_iter().flatten() {
            self.watch(&parent, query)?;
        }
        Ok(())
    }

    fn watch<E>(&mut self, parent: &str, query: Query<'_, E>) -> Result<&mut Counts, E> {
        let mut counts = Counts::new();
        if !self.is_complete && !self.before.contains_key(parent) {
            for orphans in orphans_of(parent, query)? {
                add_counts(&mut counts, &orphans, "", query)?;
            }
        }
        Ok(self.before.entry(parent.to_owned()).or_insert(counts))
    }
}

/// Counts the orphans of one foreign key. `limit` is empty, or a clause that limits their number.
fn add_counts<E>(
    counts: &mut Counts,
    Orphans { key, source, .. }: &Orphans,
    limit: &str,
    query: Query<'_, E>,
) -> Result<(), E> {
    let sql = format!(
        "SELECT missing, CAST(count(*) AS TEXT) FROM (SELECT {key} AS missing {source}{limit}) GROUP BY 1"
    );
    for row in query(&sql)? {
        if let Ok([key, rows]) = <[String; 2]>::try_from(row) {
            *counts.entry(key).or_default() += rows.parse::<u64>().unwrap_or_default();
        }
    }
    Ok(())
}
