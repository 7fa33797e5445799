//! Works on database files that nobody has open: copies, checks them, dumps them as SQL, runs scripts on them.

pub(crate) mod adopt;
pub(crate) mod dump;
pub(crate) mod export;
mod indexes;
pub(crate) mod look;
mod read_ahead;
pub(crate) mod script;
pub(crate) mod survey;
