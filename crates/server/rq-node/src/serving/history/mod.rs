//! Searches the history of writes, and undoes writes. `rq-history` has the rules; this module does their I/O.
//!
//! Any node serves a search (`search`). The leader plans and proposes an undo (`undo`).

pub(crate) mod search;
pub(crate) mod undo;
