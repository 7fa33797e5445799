//! `diff` and `rehearse`: what differs between two states of the database, and what a migration would do.

pub mod diff;
pub mod rehearse;
mod report;
mod rows;
