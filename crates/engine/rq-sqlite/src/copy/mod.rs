//! Operations on database files that are not in use: copying, checking, dumping, and running scripts.

pub(crate) mod adopt;
mod alter_column;
pub(crate) mod diff;
pub(crate) mod dump;
pub(crate) mod exclude;
pub(crate) mod export;
mod indexes;
pub(crate) mod integrity;
mod live_check;
pub(crate) mod missing;
mod postponed_keys;
mod read_ahead;
mod schema_model;
pub(crate) mod script;
pub(crate) mod stored_state;
pub(crate) mod survey;
mod tool_keys;
