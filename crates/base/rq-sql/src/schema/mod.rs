//! Describes and compares the definitions in `sqlite_schema`.
//!
//! The input is SQL that SQLite has accepted. Other text never causes a panic, but may not be
//! rejected. Names are returned without their quotes.

mod comparison;
mod index;
mod spelling;
mod virtual_tables;

pub use comparison::{ObjectChange, compare_schemas};
pub use index::IndexDefinition;
pub use spelling::same_definition;
pub use virtual_tables::{Evidence, Owner, VirtualTables, user_tables};

pub use crate::frozen::{
    alter_column::AlterColumn,
    spelling::single_line,
    table::{ColumnDefinition, Constraint, ConstraintKind, Reference, TableDefinition},
};

/// The type of a row of `sqlite_schema`. Objects can be created in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ObjectKind {
    /// An ordinary or virtual table.
    Table,
    /// An index.
    Index,
    /// A view.
    View,
    /// A trigger.
    Trigger,
}

impl ObjectKind {
    /// The type as `sqlite_schema` spells it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Table => "table",
            Self::Index => "index",
            Self::View => "view",
            Self::Trigger => "trigger",
        }
    }

    /// Parses a type, ignoring case.
    pub fn parse(text: &str) -> Option<Self> {
        [Self::Table, Self::Index, Self::View, Self::Trigger]
            .into_iter()
            .find(|kind| kind.as_str().eq_ignore_ascii_case(text))
    }
}

impl std::fmt::Display for ObjectKind {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.as_str())
    }
}

/// A row of `sqlite_schema`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchemaObject {
    /// The type of the object.
    pub kind: ObjectKind,
    /// The name of the object.
    pub name: String,
    /// The table or view to which an index or trigger belongs; otherwise the object's own name.
    pub table: String,
    /// The statement that creates the object.
    pub sql: String,
}

impl SchemaObject {
    /// Whether the object has this type and, ignoring case, this name.
    pub fn is(&self, kind: ObjectKind, name: &str) -> bool {
        self.kind == kind && self.name.eq_ignore_ascii_case(name)
    }
}

/// The default names of the tables in which migration tools keep their state.
const MIGRATION_JOURNALS: &[&str] = &[
    "__diesel_schema_migrations",
    "__drizzle_migrations",
    "__EFMigrationsHistory",
    "__EFMigrationsLock",
    "_prisma_migrations",
    "_sqlx_migrations",
    "_yoyo_log",
    "_yoyo_migration",
    "_yoyo_version",
    "alembic_version",
    "ar_internal_metadata",
    "atlas_schema_revisions",
    "d1_migrations",
    "DATABASECHANGELOG",
    "DATABASECHANGELOGLOCK",
    "django_migrations",
    "doctrine_migration_versions",
    "flyway_schema_history",
    "goose_db_version",
    "gorp_migrations",
    "knex_migrations",
    "knex_migrations_lock",
    "kysely_migration",
    "kysely_migration_lock",
    "mikro_orm_migrations",
    "refinery_schema_history",
    "schema_migrations",
    "seaql_migrations",
    "SequelizeMeta",
    "yoyo_lock",
];

/// Whether a known migration tool keeps its state in this table. Names that an application might
/// use for its own data, such as `migrations`, are not recognized.
pub fn is_migration_journal(table: &str) -> bool {
    MIGRATION_JOURNALS.iter().any(|journal| journal.eq_ignore_ascii_case(table))
}
