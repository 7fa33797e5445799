//! Backups as the tools see them: where they are stored, how they are written and read, and how they are checked.

pub mod catalog;
pub mod directory;
pub(crate) mod encryptor;
pub mod input;
pub mod inspector;
pub mod integrity;
pub mod leftovers;
pub mod output;
pub(crate) mod rate_limit;
pub(crate) mod schema_check;
pub(crate) mod scratch_file;
pub mod temporary_node;
mod wal_copy;
