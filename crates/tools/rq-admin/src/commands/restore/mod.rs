//! Plans and runs restores, and keeps the data that a restore replaces.

mod cancellation;
mod conditions;
mod dump;
pub mod fetch;
pub(crate) mod file;
pub(crate) mod hint;
mod identity;
pub(crate) mod objects;
pub mod plan;
pub mod replace;
pub(crate) mod replication;
pub(crate) mod script_review;
pub(crate) mod source;
mod staged;
mod tables;
pub mod undo;
pub(crate) mod up_section;
