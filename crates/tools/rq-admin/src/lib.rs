//! The commands that observe and maintain a running cluster, shared by `rqctl` and `rqsh`: status, membership, batches,
//! shrinking, the history of writes, comparisons and rehearsals.
//!
//! A program calls a function in [`commands`] with the `Context` of `rq-command` and one of the argument types in [`cli`].
//! The commands that read a backup or the archive do so through `rq-recovery`.
//!
//! Modules depend only on those further down this list:
//!
//! - [`commands`]: one module per command;
//! - [`statistics`]: finding tables whose statistics are missing or outdated;
//! - [`cli`]: the argument types.

pub mod cli;
pub mod commands;
pub mod statistics;

/// Makes an `async fn` return a boxed future. Every public one needs this, because its body would
/// otherwise be compiled again in each crate that awaits it.
use async_recursion::async_recursion as boxed;
