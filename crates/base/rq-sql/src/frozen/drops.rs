//! Finds the orphans that a transaction leaves by dropping a parent table.
//!
//! This file is [frozen](super): a change of its answers can make replicas differ.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    cursor::Cursor,
    quoting::{quote_identifier, quote_text},
    token::{Token, TokenKind, tokens},
};

/// Like [`ENFORCE`](crate::foreign_keys::ENFORCE), but a [`TableRemoval`] runs without enforcement. Outside a session, its
/// transaction must then pass an [`OrphanCheck`]. The PRAGMA does nothing if enforcement is on already.
///
/// SQLite has no such syntax, so a server that cannot keep a drop from cascading rejects it.
pub const ENFORCE_EXCEPT_DROP: &str = "PRAGMA foreign_keys = ON EXCEPT DROP";

/// The length of the first statement with its semicolon, if that statement is [`ENFORCE_EXCEPT_DROP`].
pub fn drop_exception_length(sql: &str) -> Option<usize> {
    let mut tokens = first_statement(sql);
    for word in ENFORCE_EXCEPT_DROP.split(' ') {
        tokens.next().filter(|token| token.text.eq_ignore_ascii_case(word))?;
    }
    match tokens.next() {
        Some(token) => (token.kind == TokenKind::Semicolon).then_some(token.start + 1),
        None => Some(sql.len()),
    }
}

/// The significant tokens of a text, from the start of its first statement on.
pub(crate) fn first_statement(sql: &str) -> impl Iterator<Item = Token<'_>> {
    tokens(sql).filter(Token::is_significant).skip_while(|token| token.kind == TokenKind::Semicolon)
}

/// A statement after which a table no longer has its name. Tables are named in lowercase.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TableRemoval {
    /// `DROP TABLE`.
    Drop(String),
    /// `ALTER TABLE … RENAME TO`. Enforcement would override `PRAGMA legacy_alter_table`.
    Rename {
        /// The name before the statement.
        old: String,
        /// The name after the statement.
        new: String,
    },
}

impl TableRemoval {
    /// Recognizes the first statement of a text.
    pub fn parse(sql: &str) -> Option<Self> {
        let mut tokens = first_statement(sql).peekable();
        tokens.peek().filter(|first| first.is_word("drop") || first.is_word("alter"))?;
        let head: Vec<_> = tokens.take(8).collect();
        let mut cursor = Cursor { sql, tokens: &head };
        let is_drop = cursor.accept_any(&["DROP TABLE", "ALTER TABLE"])? == "DROP TABLE";
        cursor.accept("IF EXISTS");
        let table = cursor.object_name()?.to_ascii_lowercase();
        if is_drop {
            return Some(Self::Drop(table));
        }
        cursor.expect("RENAME TO")?;
        Some(Self::Rename { old: table, new: cursor.name()?.to_ascii_lowercase() })
    }
}

/// Runs a query whose values are all text.
pub(super) type Query<'a, E> = &'a mut dyn FnMut(&str) -> Result<Vec<Vec<String>>, E>;

/// Compares the orphans before and after a transaction.
///
/// An orphan is identified by the key that it refers to, which survives a rebuild of its own table.
#[derive(Debug, Default)]
pub struct OrphanCheck {
    /// For each parent table, the keys that were missing from it already.
    missing_keys: BTreeMap<String, BTreeSet<String>>,
}

impl OrphanCheck {
    /// Records the existing orphans, before a statement runs.
    ///
    /// # Errors
    /// A query fails.
    pub fn before<E>(&mut self, removal: &TableRemoval, query: Query<'_, E>) -> Result<(), E> {
        match removal {
            TableRemoval::Drop(table) => drop(self.watch(table, query)?),
            TableRemoval::Rename { old, new } => {
                let inherited = self.watch(old, query)?.clone();
                self.watch(new, query)?.extend(inherited);
            }
        }
        Ok(())
    }

    fn watch<E>(&mut self, parent: &str, query: Query<'_, E>) -> Result<&mut BTreeSet<String>, E> {
        let mut keys = BTreeSet::new();
        if !self.missing_keys.contains_key(parent) {
            for (_, sql) in missing_key_queries(parent, query)? {
                keys.extend(query(&sql)?.into_iter().flatten());
            }
        }
        Ok(self.missing_keys.entry(parent.to_owned()).or_insert(keys))
    }

    /// Returns the error of the transaction, if there is a new orphan.
    ///
    /// # Errors
    /// A query fails.
    pub fn find_violation<E>(&self, query: Query<'_, E>) -> Result<Option<String>, E> {
        for (parent, known) in &self.missing_keys {
            for (child, sql) in missing_key_queries(parent, query)? {
                // One more key than was known is certain to include a new one.
                let rows = query(&format!("{sql} LIMIT {}", known.len() + 1))?;
                if rows.iter().flatten().any(|key| !known.contains(key)) {
                    return Ok(Some(format!(
                        "FOREIGN KEY constraint failed: DROP TABLE would leave rows of {child} without their \
                         parent in {parent}"
                    )));
                }
            }
        }
        Ok(None)
    }
}

/// For each foreign key to `parent`, its table and the query for the keys that `parent` lacks.
fn missing_key_queries<E>(parent: &str, query: Query<'_, E>) -> Result<Vec<(String, String)>, E> {
    let distinct_keys =
        |Orphans { child, key, source }| (child, format!("SELECT DISTINCT {key} {source}"));
    Ok(orphans_of(parent, query)?.into_iter().map(distinct_keys).collect())
}

/// The parts of a query for the orphans of one foreign key.
pub(super) struct Orphans {
    /// The table that has the foreign key.
    pub(super) child: String,
    /// The expression for the missing key.
    pub(super) key: String,
    /// The clauses `FROM` and `WHERE`.
    pub(super) source: String,
}

/// Describes the orphans of each foreign key to `parent`.
pub(super) fn orphans_of<E>(parent: &str, query: Query<'_, E>) -> Result<Vec<Orphans>, E> {
    // A foreign key without parent columns refers to the primary key.
    let columns = query(&format!(
        r#"SELECT child.name, CAST(key.id AS TEXT), key."from", ifnull((
               SELECT name FROM pragma_table_xinfo(key."table", 'main')
               WHERE ifnull(name = key."to" COLLATE NOCASE, pk = key.seq + 1)), '')
           FROM main.sqlite_schema AS child, pragma_foreign_key_list(child.name, 'main') AS key
           WHERE child.type = 'table' AND key."table" = {} COLLATE NOCASE
           ORDER BY child.name, key.id, key.seq"#,
        quote_text(parent)
    ))?;

    let mut queries = Vec::new();
    for key in columns.chunk_by(|a, b| a.get(..2) == b.get(..2)) {
        let (mut values, mut conditions, mut matches) = (Vec::new(), Vec::new(), Vec::new());
        let mut table = "";
        for row in key {
            let [child, _, from, to] = &row[..] else { continue };
            let from = format!("child.{}", quote_identifier(from));
            table = child;
            values.push(format!("hex({from})"));
            conditions.push(format!("{from} NOT NULL"));
            // As in SQLite's own check, the parent's affinity and collation apply.
            if !to.is_empty() {
                matches.push(format!("parent.{} = +{from}", quote_identifier(to)));
            }
        }

        // If the parent or one of its columns is gone, every key is missing.
        if matches.len() == key.len() {
            conditions.push(format!(
                "NOT EXISTS (SELECT 1 FROM main.{} AS parent WHERE {})",
                quote_identifier(parent),
                matches.join(" AND ")
            ));
        }
        queries.push(Orphans {
            child: table.to_owned(),
            key: values.join(" || ',' || "),
            source: format!(
                "FROM main.{} AS child WHERE {}",
                quote_identifier(table),
                conditions.join(" AND ")
            ),
        });
    }
    Ok(queries)
}
