//! Plans and runs restores, and keeps the data that a restore replaces.

mod cancellation;
mod conditions;
mod dump;
pub mod fetch;
pub(crate) mod file;
pub(crate) mod hint;
mod identity;
pub mod objects;
mod orphans;
pub mod plan;
pub mod replace;
pub mod script_review;
pub mod source;
mod staged;
mod tables;
pub mod undo;
pub mod up_section;
