//! SQL as text and data: statements, values, results; splitting and classifying. No database, no I/O.
//!
//! Everything the server, the wire and the shell must agree on about SQL without running any:
//!
//! - [`Value`] and [`ValueRef`]: what SQLite stores, bit for bit.
//! - [`Statement`] and [`Parameter`]: a statement string as a client sent it, with the values to bind.
//! - [`Outcome`] and [`ResultSink`]: the result of one statement string, as data or as a stream.
//! - [`RowChange`]: what statements changed in tables.
//! - [`token`], [`split`], [`classify`]: SQLite's lexical rules, enough to cut a text into statements
//!   and to recognise the few kinds that need special treatment. Never used to judge whether
//!   SQL is valid: that is SQLite's business.
//! - [`frozen`]: those rules, and all other functions that decide the effect of a log entry.
//! - [`access`]: whether a statement writes.
//! - [`batch`]: whether a statement can run in batches of rows.
//! - [`export`]: the statements with which other programs export a database.
//! - [`foreign_keys`]: how rq's tools enforce foreign keys.
//! - [`grants`]: permissions per table and column.
//! - [`write_run`]: the consecutive writes of a script that can share a request.
//! - [`literal`]: values as SQL expressions.
//! - [`messages`]: errors that another process recognizes by their text.
//! - [`schema`]: the description of a table, the owners of shadow tables, and the comparison of
//!   two schemas.
//! - [`script`]: which statements of a script must share a transaction.
//! - [`tables`]: queries that list the contents of a database, on a node or in a file.

mod change;
mod value;

mod outcome;
mod statement;

pub mod frozen;

pub mod batch;
pub mod calls;
pub mod classify;
pub mod export;
pub mod foreign_keys;
pub mod grants;
pub mod literal;
pub mod messages;
pub mod parameters;
pub mod schema;
pub mod script;
pub mod sqlite_messages;

pub mod tables;
pub mod write_run;

pub use change::{ChangeKind, ChangedTable, RowChange};
pub use frozen::{access, quoting::quote_identifier, split, token};
pub use grants::Rights;
pub use outcome::{Column, End, ErrorKind, Origin, Outcome, ResultSink, Rows, SinkError, SqlError};
pub use statement::{Parameter, Statement};
pub use value::{Value, ValueRef};
