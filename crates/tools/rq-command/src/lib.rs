//! What the commands of `rqctl` and `rqsh` are built from.
//!
//! A program builds a [`Context`], and passes it with typed arguments to a command of `rq-import`, `rq-recovery`,
//! `rq-admin` or `rq-app`. The command prints its result, or returns a `Failure`, which carries the message and the exit
//! code. None of these crates has Cargo features, so a command behaves the same in every program and every build.
//!
//! - [`Context`], [`cli`]: the connection, the output, confirmations, and the flags that set them;
//! - [`Location`], [`cloud`], [`store_timeout`]: the path or URL of a file, a backup or an archive, and access to it;
//! - [`survey`], [`replication`], [`rqlite`]: the state of the cluster, which `rq-health` judges;
//! - [`foreign_keys`]: reading the schema for the review of a write, and explaining its errors;
//! - [`batch_size`]: the size of each write of a long job;
//! - [`cron`], [`blocking`]: running a command as a scheduled job, and its blocking work in a thread;
//! - [`files`], [`unit_file`]: writing configuration files and systemd units.

pub mod cli;
mod context;

pub mod cloud;
mod location;
pub mod store_timeout;

pub mod foreign_keys;
pub mod replication;
pub mod rqlite;
pub mod survey;

pub mod batch_size;
pub mod blocking;
pub mod cron;

pub mod files;
pub mod unit_file;

/// Makes an `async fn` return a boxed future. Every public one needs this, because its body would
/// otherwise be compiled again in each crate that awaits it.
use async_recursion::async_recursion as boxed;

pub use self::{
    context::{Context, ShellSession},
    location::{Location, refuse_scp_syntax},
};
