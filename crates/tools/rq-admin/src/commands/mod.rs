//! The commands, grouped by task. A command is an async function of a [`Context`](rq_command::Context) and typed arguments.

pub mod activity;
pub mod batch;
pub mod comparison;
pub mod history;
pub mod maintenance;
pub mod members;
pub mod monitoring;
pub(crate) mod paced;
pub mod shrink;
