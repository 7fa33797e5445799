//! `diff` and `rehearse`: what differs between two states of the database, and what a migration would do.

pub mod diff;
mod migration_tool;
pub mod rehearse;
mod report;
