//! Compares two database files, or a file and the database of a running node.
//!
//! Both tables are read in the order of their keys and merged (`merge`), so the memory depends only on the largest row.
//! `script` writes the difference as SQL, and `damage` finds what a migration has lost or broken.

mod broken_objects;
mod damage;
mod file;
mod lost_values;
mod merge;
mod script;
mod vectors;

use std::{collections::BTreeSet, io, path::Path};

use rq_history::document::{RowCounts, RowDocument};
use rq_sql::schema::{ObjectChange, Owner, SchemaObject};
use thiserror::Error;

pub use self::{
    broken_objects::BrokenObject,
    damage::{Damage, LoweredCounter, Violation},
    lost_values::{LostValues, ValueChange},
};
use self::{
    file::{DatabaseFile, Table},
    merge::TablePair,
};
use crate::connection::Access;

/// Why a comparison is incomplete.
#[derive(Debug, Error)]
pub enum DiffError {
    /// A database cannot be read. The message names it.
    #[error("{0}")]
    Read(String),
    /// The comparison was restricted to a table that does not exist.
    #[error("neither side has a table {0}")]
    NoSuchTable(String),
    /// The output cannot be written.
    #[error("cannot write the output: {0}")]
    Write(#[from] io::Error),
}

/// A table, index, view, trigger or field of the header that differs.
#[derive(Clone, Debug)]
pub struct SchemaChange {
    /// The type as in `sqlite_schema`, or `pragma`.
    pub kind: String,
    /// The name of the object.
    pub name: String,
    /// The old definition, unless the object was created.
    pub before: Option<String>,
    /// The new definition, unless the object was dropped.
    pub after: Option<String>,
    /// How the columns and constraints of a table differ. If empty, only the definitions show that.
    pub details: Vec<String>,
}

/// The summary of a comparison.
#[derive(Clone, Debug, Default)]
pub struct Difference {
    /// The definitions that differ.
    pub schema: Vec<SchemaChange>,
    /// The tables whose rows differ.
    pub tables: Vec<(String, RowCounts)>,
    /// The tables whose rows were not compared, each with the reason.
    pub not_compared: Vec<(String, String)>,
}

impl Difference {
    /// Whether everything that was compared is equal.
    pub fn is_empty(&self) -> bool {
        self.schema.is_empty() && self.tables.is_empty()
    }
}

/// Two open databases.
#[derive(Debug)]
pub struct Comparison {
    before: DatabaseFile,
    after: DatabaseFile,
    /// The lowercase names of the tables to compare; empty for the whole database.
    selection: BTreeSet<String>,
}

impl Comparison {
    /// Opens two files, which must not change meanwhile, each with its name in messages. Temporary
    /// files for sorting go next to them.
    ///
    /// # Errors
    /// A schema cannot be read, or neither has one of `tables`.
    pub fn open(
        before: (&Path, &str),
        after: (&Path, &str),
        tables: &[String],
    ) -> Result<Self, DiffError> {
        let before = DatabaseFile::open(before.0, before.1, Access::Immutable)?;
        let after = DatabaseFile::open(after.0, after.1, Access::Immutable)?;
        if let Some(name) =
            tables.iter().find(|name| before.table(name).or(after.table(name)).is_none())
        {
            return Err(DiffError::NoSuchTable(name.clone()));
        }
        Ok(Self {
            before,
            after,
            selection: tables.iter().map(|name| name.to_ascii_lowercase()).collect(),
        })
    }

    /// Like [`Self::open`] for all tables, but another process may have `after` open in WAL mode.
    /// That process cannot reset its WAL until the comparison is dropped.
    ///
    /// # Errors
    /// A schema cannot be read.
    pub fn open_live(before: (&Path, &str), after: (&Path, &str)) -> Result<Self, DiffError> {
        Ok(Self {
            before: DatabaseFile::open(before.0, before.1, Access::Immutable)?,
            after: DatabaseFile::open(after.0, after.1, Access::Read)?,
            selection: BTreeSet::new(),
        })
    }

    /// Compares the schemas, and the rows in the columns that both sides have. `on_row` receives each row that differs.
    ///
    /// # Errors
    /// A file is corrupt, or `on_row` fails.
    pub fn compare(
        &self,
        mut on_row: Option<&mut dyn FnMut(RowDocument) -> io::Result<()>>,
    ) -> Result<Difference, DiffError> {
        let mut difference = Difference { schema: self.schema_changes(), ..Difference::default() };
        let names: BTreeSet<_> =
            self.before.tables.keys().chain(self.after.tables.keys()).collect();
        for name in names.into_iter().filter(|name| self.is_selected(name)) {
            let sides = [self.before.table(name), self.after.table(name)];
            let obstacle = |table: &Table| Some((table.name.clone(), table.obstacle.clone()?));
            if let Some(obstacle) = sides.into_iter().flatten().find_map(obstacle) {
                difference.not_compared.push(obstacle);
                continue;
            }
            let pair = TablePair::new(self, sides[0], sides[1]);
            let mut counts = RowCounts::default();
            pair.each_difference(|before, after| {
                match (before, after) {
                    (None, _) => counts.inserted += 1,
                    (_, None) => counts.deleted += 1,
                    _ => counts.updated += 1,
                }
                on_row.as_mut().map_or(Ok(()), |on_row| on_row(pair.document(before, after)))
            })?;
            if counts.inserted + counts.updated + counts.deleted > 0 {
                difference.tables.push((pair.name().to_owned(), counts));
            }
        }
        Ok(difference)
    }

    fn is_selected(&self, table: &str) -> bool {
        self.selection.is_empty()
            || self.is_named(table)
            || self.owner(table).is_some_and(|owner| self.is_named(owner.name))
    }

    fn is_named(&self, table: &str) -> bool {
        self.selection.contains(&table.to_ascii_lowercase())
    }

    /// The virtual table of an extension to which a table belongs, or may belong, on either side.
    fn owner(&self, table: &str) -> Option<Owner<'_>> {
        let sides = [&self.before, &self.after].into_iter();
        sides
            .filter(|file| file.table(table).is_some())
            .find_map(|file| file.virtual_tables.owner(table))
    }

    fn schema_changes(&self) -> Vec<SchemaChange> {
        let mut changes = Vec::new();
        for change in ObjectChange::in_text(&self.before.objects, &self.after.objects) {
            if !change
                .before
                .iter()
                .chain(&change.after)
                .any(|object| self.is_selected(&object.table))
            {
                continue;
            }
            let mut details = change.details();
            if change.is_only_spelling() {
                details = vec!["only in quoting, case, comments or white space".to_owned()];
            }
            changes.push(SchemaChange {
                kind: change.object().kind.to_string(),
                name: change.object().name.clone(),
                before: change.before.map(|object| object.sql.clone()),
                after: change.after.map(|object| object.sql.clone()),
                details,
            });
        }
        for ((name, old), (_, new)) in self.before.header.iter().zip(&self.after.header) {
            if old != new && self.selection.is_empty() {
                changes.push(SchemaChange {
                    kind: "pragma".to_owned(),
                    name: (*name).to_owned(),
                    before: Some(format!("PRAGMA {name} = {old}")),
                    after: Some(format!("PRAGMA {name} = {new}")),
                    details: Vec::new(),
                });
            }
        }
        changes
    }

    /// Whether an object of either side is selected, and is missing or different on the other side.
    fn is_redefined(&self, object: &SchemaObject) -> bool {
        self.is_selected(&object.table)
            && self.before.definition(object) != self.after.definition(object)
    }
}
