//! Parses `CREATE INDEX`.

use crate::frozen::cursor::{Cursor, significant_tokens};

/// An index, as its definition describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexDefinition {
    /// The name of the index.
    pub name: String,
    /// The indexed table.
    pub table: String,
    /// Whether the index is `UNIQUE`.
    pub is_unique: bool,
    /// Whether the index has a `WHERE` clause.
    pub is_partial: bool,
    /// The column of each term, or `None` for an expression.
    pub columns: Vec<Option<String>>,
    /// The text of each term, with its collation and direction.
    pub terms: Vec<String>,
    /// The expression of the `WHERE` clause.
    pub condition: Option<String>,
}

impl IndexDefinition {
    /// Parses a definition; `None` if the statement does not create an index.
    pub fn parse(sql: &str) -> Option<Self> {
        let tokens = significant_tokens(sql);
        let mut cursor = Cursor { sql, tokens: &tokens };
        cursor.expect("CREATE")?;
        let is_unique = cursor.accept("UNIQUE");
        cursor.expect("INDEX")?;
        let name = cursor.object_name()?;
        cursor.expect("ON")?;
        let table = cursor.name()?;
        let terms = cursor.group()?.items();
        let is_partial = cursor.accept("WHERE");
        Some(Self {
            name,
            table,
            is_unique,
            is_partial,
            columns: terms.iter().map(|term| term.indexed_column()).collect(),
            terms: terms.iter().map(|term| term.text().to_owned()).collect(),
            condition: is_partial.then(|| cursor.text().to_owned()),
        })
    }
}
