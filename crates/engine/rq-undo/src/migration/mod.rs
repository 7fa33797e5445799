//! The net effect of a migration, which is the writes that the operator names.
//!
//! The history sees a rebuild as one table that is dropped and another that is filled. The user
//! sees one table that has changed. This module translates the first view into the second:
//!
//! 1. `survey` collects the writes that change the schema, and finds those that belong together.
//! 2. `definitions` computes the definitions before and after the migration.
//! 3. `instances` follows each stored table through its renames, and finds the one that replaces
//!    it, as `copied_tables` does under a new name. `lineage` joins them to [`MigratedTable`]s, in
//!    which each column has a *slot*.
//! 4. `net` keeps two versions of each changed row: as the row is, and as it would be without the
//!    migration. `matching` compares them, to find renamed columns and renumbered rows.
//! 5. `losses` says which rows and values are gone, and `list` adds that to a list of writes.

mod copied_tables;
pub(crate) mod default_value;
pub(crate) mod definitions;
mod description;
pub(crate) mod image;
mod instances;
mod lineage;
mod list;
pub(crate) mod losses;
mod matching;
pub(crate) mod net;
pub(crate) mod survey;
mod table;

pub(crate) use lineage::Migration;
pub use list::MigrationList;
pub use losses::LossSearch;
pub use survey::Survey;
pub(crate) use table::{MigratedTable, Placement, Storage};
