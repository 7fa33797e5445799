//! Administrative commands, shared by `rqctl` and `rqsh`: cluster status, membership, backups, restores and imports.
//!
//! A program builds a [`Context`] and calls a function in [`commands`] with one of the argument types in [`cli`]. The
//! command prints its result and returns a `Failure`, which carries the message and the exit code. The crate has no Cargo
//! features, so a command behaves the same in every program and every build.
//!
//! Modules depend only on those further down this list:
//!
//! - [`commands`]: one module per command;
//! - [`rqlite`], [`cluster`]: the state of the cluster, which `rq-health` judges;
//! - [`backup`]: finding, reading, writing and checking backups;
//! - [`Location`]: the path or URL of a backup or an archive;
//! - [`Context`]: connection, output and confirmation;
//! - [`foreign_keys`]: reading the schema for the review of a write, and explaining its errors;
//! - [`statistics`]: finding tables whose statistics are missing or outdated;
//! - [`files`], [`unit_file`]: writing configuration files and systemd units;
//! - [`cli`]: the argument types.

pub mod backup;
mod blocking;
pub mod cli;
pub mod cluster;
pub mod commands;
mod context;
mod location;

pub mod files;
pub mod foreign_keys;
pub mod rqlite;
pub mod statistics;
pub mod store_timeout;
pub mod unit_file;

/// Makes an `async fn` return a boxed future. Every public one needs this, because its body would
/// otherwise be compiled again in each program that awaits it.
use async_recursion::async_recursion as boxed;
pub use context::{Context, ShellSession};
pub use location::Location;
