//! What is recorded about one statement that has changed the schema.

use rq_sql::schema::{ObjectKind, SchemaObject};

use crate::row::Table;

/// The effect of one statement on the definitions.
#[derive(Clone, PartialEq, prost::Message)]
pub struct SchemaEvent {
    /// The old definitions of the objects that were changed or dropped.
    #[prost(message, repeated, tag = "1")]
    pub removed: Vec<StoredObject>,
    /// The new definitions of the objects that were changed or created.
    #[prost(message, repeated, tag = "2")]
    pub added: Vec<StoredObject>,
    /// The table that the statement altered or dropped.
    #[prost(message, optional, tag = "3")]
    pub table_before: Option<Table>,
    /// The table that the statement altered or created.
    #[prost(message, optional, tag = "4")]
    pub table_after: Option<Table>,
    /// The `AUTOINCREMENT` counter of a dropped table.
    #[prost(sint64, optional, tag = "5")]
    pub sequence: Option<i64>,
    /// The old `user_version`, if the statement changed that number.
    #[prost(sint32, optional, tag = "6")]
    pub old_user_version: Option<i32>,
    /// The table that a created table replaces. Only an undo knows that in advance.
    #[prost(message, optional, tag = "7")]
    pub source: Option<CopySource>,
    /// Whether the effect could not be recorded.
    #[prost(bool, tag = "8")]
    pub is_incomplete: bool,
}

/// A row of `sqlite_schema`.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct StoredObject {
    /// The column `type`.
    #[prost(string, tag = "1")]
    pub kind: String,
    /// The name of the object.
    #[prost(string, tag = "2")]
    pub name: String,
    /// The table or view to which the object belongs.
    #[prost(string, tag = "3")]
    pub table: String,
    /// The statement that creates the object.
    #[prost(string, tag = "4")]
    pub sql: String,
}

/// The table from which an undo fills a rebuilt table.
#[derive(Clone, PartialEq, prost::Message)]
pub struct CopySource {
    /// The name of the source.
    #[prost(string, tag = "1")]
    pub table: String,
    /// For each column of the rebuilt table, the position of its source column from 1, or 0.
    #[prost(uint32, repeated, tag = "2")]
    pub columns: Vec<u32>,
    /// Whether the source's rows are copied. Otherwise the undo holds all rows.
    #[prost(bool, tag = "3")]
    pub keeps_rows: bool,
}

impl SchemaEvent {
    /// An event whose effect is unknown.
    pub fn incomplete() -> Self {
        Self { is_incomplete: true, ..Self::default() }
    }

    /// The old and the new definitions.
    pub fn objects(&self) -> impl Iterator<Item = &StoredObject> {
        self.removed.iter().chain(&self.added)
    }

    /// The name of the column, if the statement has added a stored one.
    pub fn added_column(&self) -> Option<&str> {
        let (before, after) = (self.table_before.as_ref()?, self.table_after.as_ref()?);
        after.columns.get(before.columns.len()).map(|column| column.name.as_str())
    }

    /// The name of the virtual table, if the statement has created or dropped one.
    pub fn virtual_table(&self) -> Option<&str> {
        if !self.removed.is_empty() && !self.added.is_empty() {
            return None;
        }
        let table = self.objects().find(|object| is_virtual_table(&object.sql))?;
        Some(&table.name)
    }
}

impl StoredObject {
    /// The description that all comparisons of schemas use; `None` for an unknown type.
    pub fn describe(&self) -> Option<SchemaObject> {
        let Self { kind, name, table, sql } = self.clone();
        Some(SchemaObject { kind: ObjectKind::parse(&kind)?, name, table, sql })
    }
}

/// Whether a definition in `sqlite_schema` is that of a virtual table.
/// Whether a statement creates a virtual table.
pub fn is_virtual_table(sql: &str) -> bool {
    rq_sql::classify::begins_with(sql, &["create"])
        && sql.split_whitespace().nth(1).is_some_and(|word| word.eq_ignore_ascii_case("virtual"))
}
