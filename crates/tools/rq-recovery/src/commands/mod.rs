//! The commands. Each is an async function of a [`Context`](rq_command::Context) and typed arguments.

pub mod archive;
pub mod backup;
pub mod restore;
