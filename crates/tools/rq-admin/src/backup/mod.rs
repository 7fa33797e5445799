//! Backups as the tools see them: where they are stored, how they are written and read, and how they are checked.

pub mod catalog;
pub(crate) mod cloud;
pub mod directory;
pub(crate) mod encryptor;
pub(crate) mod input;
pub(crate) mod inspector;
pub mod integrity;
pub mod leftovers;
pub(crate) mod output;
pub(crate) mod rate_limit;
pub(crate) mod schema_check;
pub(crate) mod scratch_file;
pub(crate) mod spool;
pub(crate) mod temporary_node;
mod wal_copy;
