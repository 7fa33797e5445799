//! Plans an undo: the inverse of each row change, newest first, without the rows that are in conflict.
//!
//! 1. A [`Selection`] searches backward for the chosen writes, and for the undos that cancel later writes.
//!    If the schema has changed, a survey follows, from which `goal` decides what to revert.
//! 2. A [`Planner`] reads forward from the first chosen write. It keeps the chosen changes, and compares each change
//!    that stays with those before it (`conflicts`). Its memory depends on the chosen changes alone.
//! 3. [`Planner::finish`] tries the inverse changes on the [`Database`], until no further row fails (`trial`).
//! 4. The [`UndoEntry`] holds everything that applying it needs, because histories differ between nodes.
//!
//! # Conflicts
//!
//! A *later change* comes after the change in question, and stays. A row is in conflict if:
//!
//! 1. a later change set one of the same columns, or any column of a row that the undo would delete;
//! 2. a later change inserted another row under its key;
//! 3. the row would refer to a key that a later change inserted;
//! 4. the undo would remove its key, and a later change, or a skipped one at any position, made a row refer to that key;
//! 5. the undo would violate a constraint, or add a violation of a declared foreign key;
//! 6. the row is gone, or its values are not those that the write left.
//!
//! A change that is skipped or left out stays, and so is a later change for those before it. A write and its whole undo
//! cancel each other if both come after the change in question.
//!
//! # Migrations
//!
//! If a table was rebuilt or has lost a column, the rules apply to its net changes (`net_changes`).
//! Rolling the schema back (`rollback`) has two more conflicts, which cannot be skipped (`later`):
//!
//! 7. a later change touched a table that the migration created, or a column that it added;
//! 8. a later row does not fit the old definition. `fill` supplies the values that it lacks.

pub mod advice;
mod conflicts;
mod copy;
mod entry;
mod fill;
mod full_text;
mod goal;
mod index_review;
mod index_triggers;
mod later;
mod limits;
mod mapping;
mod net_changes;
mod overview;
mod planner;
mod report;
mod rollback;
mod routing;
mod schema;
mod selection;
mod trial;

pub use entry::{Action, ExternalIndex, IndexUpdate, Membership, Step, TableCopy, UndoEntry};
pub use limits::UndoLimits;
pub use planner::Planner;
pub use schema::{ForeignKey, Link, Schema};
pub use selection::Selection;
pub use trial::{Checks, Database, Misfit, Plan, ReferenceCheck, TrialResult};
