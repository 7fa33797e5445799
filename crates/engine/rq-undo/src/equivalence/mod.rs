//! The rules for what a migration has renamed and lost, shared by `rehearse`, `history` and `undo`.
//!
//! Each part of an old definition is lost unless the new schema has a part that is known to be
//! equivalent. Additions are no losses. The indexes, triggers and constraints of a dropped table or
//! column are not listed besides that table or column.

mod columns;
mod constraints;
mod indexes;
mod objects;
mod renames;
mod spelling;
mod table;

pub use columns::default_value;
pub use objects::lost_objects;
pub use renames::RenameSearch;
pub use table::KeptTable;

/// A part of the old schema for which the new schema has no equivalent.
#[derive(Clone, Debug)]
pub struct LostObject {
    /// Which kind of part is lost.
    pub part: SchemaPart,
    /// The name of an object or of a named constraint.
    pub name: Option<String>,
    /// The old name of the table or view to which the part belongs.
    pub table: String,
    /// The old names of the columns concerned.
    pub columns: Vec<String>,
    /// The old definition.
    pub definition: String,
    /// The different definition that has taken the place of the old one, if there is one.
    pub replacement: Option<String>,
}

/// The kinds of [`LostObject`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SchemaPart {
    /// A table, index, view or trigger.
    Object(rq_sql::schema::ObjectKind),
    /// A column.
    Column,
    /// A clause of `CREATE TABLE`, with a label such as `not-null`.
    Clause(&'static str),
}

impl SchemaPart {
    /// The type as in `sqlite_schema`, or `column`, or `constraint`.
    pub fn noun(self) -> &'static str {
        match self {
            Self::Object(kind) => kind.as_str(),
            Self::Column => "column",
            Self::Clause(_) => "constraint",
        }
    }

    /// The word for the part in `--allow-loss`.
    pub fn label(self) -> &'static str {
        match self {
            Self::Clause(label) => label,
            Self::Object(_) | Self::Column => self.noun(),
        }
    }
}
