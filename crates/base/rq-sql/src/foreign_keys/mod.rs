//! Decides how rq's tools enforce foreign keys: `rqsh`, `rqctl` and the console.
//!
//! A tool gives the statements of a request to a [`Review`], which follows them through the schema.
//! The review returns the PRAGMA that must precede them, or refuses them because they could cascade
//! although nobody has chosen that. Statements that concern no foreign key are sent as they are.

mod review;
mod schema;
mod write;

pub use review::{Review, Undecided};
pub use schema::Schema;

pub use crate::frozen::{
    drops::{ENFORCE_EXCEPT_DROP, OrphanCheck, TableRemoval, drop_exception_length},
    orphans::{CHECK_EACH_COMMIT, DEFER_ORPHAN_CHECK, OrphanCount},
};

/// Turns enforcement off.
pub const DISABLE: &str = "PRAGMA foreign_keys = OFF";

/// Turns enforcement on. Unlike a script's own PRAGMA, it lets a script that is loaded write its
/// tables in any order.
pub const ENFORCE: &str = "PRAGMA foreign_keys = ON /* for rq's tools */";

/// A script without the PRAGMA by which a tool has turned enforcement on.
pub fn without_enforcement(script: &str) -> &str {
    let rest = [ENFORCE, ENFORCE_EXCEPT_DROP].iter().find_map(|pragma| script.strip_prefix(pragma));
    rest.unwrap_or(script)
}

#[cfg(test)]
mod tests;
