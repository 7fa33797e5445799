//! The commands for disaster recovery, shared by `rqctl` and `rqsh`: backups, the archive and restores.
//!
//! A program calls a function in [`commands`] with the `Context` of `rq-command` and one of the argument types in [`cli`].
//!
//! Modules depend only on those further down this list:
//!
//! - [`commands`]: `backup`, `archive`, and `restore` with `boot` and the `load` of a database or a script;
//! - [`backup`]: finding, reading, writing and checking backups;
//! - [`cli`]: the argument types.

pub mod backup;
pub mod cli;
pub mod commands;

/// Makes an `async fn` return a boxed future. Every public one needs this, because its body would
/// otherwise be compiled again in each crate that awaits it.
use async_recursion::async_recursion as boxed;
