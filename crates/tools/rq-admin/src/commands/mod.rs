//! The commands, grouped by task. A command is an async function of a [`Context`](crate::Context) and typed arguments.

pub mod activity;
pub mod archive;
pub mod backup;
pub mod batch;
pub mod comparison;
pub(crate) mod cron;
pub mod history;
pub mod maintenance;
pub mod members;
pub mod monitoring;
pub(crate) mod paced;
pub mod restore;
pub mod rows;
pub mod shrink;
