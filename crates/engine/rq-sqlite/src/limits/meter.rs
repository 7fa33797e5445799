//! Limits the recursion depth and the work of SQLite's compiler.
//!
//! Compiling takes no VM steps, and its cost is not linear in the text: views multiply the depth of each other, and
//! several lists are searched once for each element. So the build adds counters to the compiler's recursive functions
//! and inner loops (`build/patches.rs`). They count calls, not bytes or time, and so are equal on all machines.
//!
//! The limits apply to each call into SQLite, on every connection, except under rules 1 to 4. Past a limit, SQLite's
//! next allocation fails, and `error` reports that the statement is too complex.

#![expect(unsafe_code, reason = "calls the functions of sqlite.c")]

use std::ffi::c_int;

use rusqlite::{Connection, ffi};

use crate::rules::RULES_5;

/// The most work in one call into SQLite, beyond an allowance for each token. One unit takes about as long as a VM
/// step.
pub(crate) const WORK_MAX: u64 = 200_000_000;

unsafe extern "C" {
    safe fn rq_set_meter(rules: u32, slack: i64) -> u32;
    safe fn rq_metered_work() -> i64;
    safe fn rq_meter_has_stopped() -> c_int;
    safe fn rq_is_compiling() -> c_int;
    fn rq_reset_views(database: *mut ffi::sqlite3);
}

/// Makes SQLite follow the given apply rules on this thread, until this is dropped.
pub(crate) struct Meter {
    rules: u32,
    outer_rules: u32,
}

impl Meter {
    /// Sets the rules for a read, or for the writer's own statements, which flush full-text indexes and rebuild the file.
    pub(crate) fn follow(rules: u32) -> Self {
        Self { rules, outer_rules: rq_set_meter(rules, 0) }
    }

    /// Prepares the writer to compile or run a client's statement, with `slack` units beyond [`WORK_MAX`].
    pub(crate) fn start(writer: &Connection, rules: u32, slack: u64) -> Self {
        // A view whose columns are cached needs less depth, work and memory, and the cache differs between nodes.
        if rules >= RULES_5 {
            reset_views(writer);
        }
        Self { rules, outer_rules: rq_set_meter(rules, slack.cast_signed()) }
    }

    /// The work of the last call into SQLite; 0 under rules that do not count it.
    pub(crate) fn work(&self) -> u64 {
        if self.rules < RULES_5 { 0 } else { rq_metered_work().max(0).cast_unsigned() }
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        rq_set_meter(self.outer_rules, 0);
    }
}

/// Whether a limit stopped this thread's last call into SQLite.
pub(crate) fn has_stopped() -> bool {
    rq_meter_has_stopped() != 0
}

/// Whether this thread is inside SQLite's compiler, other than to load the schema.
pub(crate) fn is_compiling() -> bool {
    rq_is_compiling() != 0
}

/// Frees the cached columns of all views, which can be far larger than their definitions.
pub(crate) fn reset_views(connection: &Connection) {
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { connection.handle() };
    // SAFETY: the connection is alive and used by this thread. Only the compiler reads the columns of views.
    unsafe { rq_reset_views(database) };
}
