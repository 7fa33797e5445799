//! Imports a CSV, TSV or JSON file into a table, for `rqctl load --table` and the `.import` of `rqsh`.
//!
//! The file is read twice. `check` validates it and infers its column types, so that an invalid or ambiguous file
//! changes nothing. `send` then inserts the rows in batches. Both read through `walk`, which maps each value to a
//! column of the `table`. `inserts` builds the statements, and `rejects` records the rejected rows. Within a transaction
//! of the shell, `plan` returns the statements instead.
//!
//! Values are stored as the file has them, or `notes` says what was decided from their `stats`, and how to override it.

pub mod cli;
mod load;
mod spool;

mod check;
mod date_keys;
mod date_numbers;
mod dates;
mod empty_keys;
mod header;
mod inserts;
mod job;
mod keys;
mod lists;
mod notes;
mod plan;
mod preview;
mod ragged;
mod rejects;
mod send;
mod spellings;
mod stats;
mod table;
mod walk;

/// Makes an `async fn` return a boxed future. Every public one needs this, because its body would
/// otherwise be compiled again in each crate that awaits it.
use async_recursion::async_recursion as boxed;

pub use self::{
    date_keys::DateKey,
    load::{Prepared, load, plan, prepare, schema_queries},
    plan::Plan,
};
