//! Queries that list a database's tables. They work on any node, and with SQLite 3.37 or later.

/// Lists the names of user tables, sorted by name.
pub const LIST_TABLES: &str = "SELECT name FROM pragma_table_list WHERE schema = 'main' \
    AND type IN ('table', 'virtual') AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY name";

/// Lists the type, name, SQL and table of all user tables, indexes, views and triggers.
pub const LIST_DEFINITIONS: &str = "SELECT type, name, sql, tbl_name FROM sqlite_schema \
    WHERE sql IS NOT NULL AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\'";

/// The statement that counts the rows of a table.
pub fn count_of(table: &str) -> String {
    format!("SELECT count(*) FROM {}", crate::quote_identifier(table))
}
