//! Applies entries on the one writer connection: which statements are allowed, how they run, what they may use.

mod allowed;
pub(crate) mod authorizer;
pub(crate) mod budget;
pub(crate) mod changes;
pub(crate) mod column_names;
mod compiling_1;
pub(crate) mod dry_run;
mod effect;
pub(crate) mod execute;
pub(crate) mod facts;
pub(crate) mod foreign_keys;
pub(crate) mod group;
pub(crate) mod history;
pub(crate) mod maintenance;
pub(crate) mod pages;
pub(crate) mod plan;
pub(crate) mod position;
pub(crate) mod replay;
pub(crate) mod rescue;
pub(crate) mod rows;
pub(crate) mod session;
pub(crate) mod statements;
mod step_mode;
pub(crate) mod transaction;
pub(crate) mod undo;
mod virtual_tables;
pub(crate) mod writer;
