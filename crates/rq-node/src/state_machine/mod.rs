//! Layer 2: applies committed entries to the database. Knows nothing of other nodes.

pub(crate) mod apply;
pub(crate) mod backup;
pub(crate) mod cdc;
pub(crate) mod engine;
pub(crate) mod parking;
pub(crate) mod progress;
