//! The functions on SQL text that decide the effect of a log entry. **Their answers never change.**
//!
//! A node applies entries with these functions, and replays those of every earlier release. So
//! even the correction of a wrong answer would make replicas differ. To change one, add a second
//! function, and let the engine choose by the entry's apply rules. A function that only the tools
//! need belongs outside this module.
//!
//! - The code that applies entries takes functions only from here, and this module uses nothing
//!   else in this crate. `tests/repo/frozen.rs` checks both.
//! - The golden tests in `tests/sql/frozen.rs` fail if an answer changes.
//! - No answer depends on the Unicode tables of the standard library, which change with the compiler.
//!
//! The other modules re-export these items for all other users.

pub mod token;

pub mod access;
pub mod classify;
pub mod split;

pub mod alter_column;
pub(crate) mod cursor;
pub mod drops;
pub mod orphans;
pub(crate) mod spelling;
pub mod table;

pub mod messages;
pub mod quoting;
pub mod unicode;
mod unicode_tables;
