//! Counts the work within the VM steps of a write, from rules 6 on, and of a read with an allowance.
//!
//! One step can copy, compare, parse or search megabytes. So the build adds charges to the places where SQLite does
//! that (`build/charges.rs`), and our own functions call [`charge`]. A unit takes about as long as copying one byte.
//!
//! The count decides results, so a charge may depend only on the statement and the database. In particular, it must not
//! depend on the sizes of allocations, on the page cache, or on a cache that outlives the entry.

#![expect(unsafe_code, reason = "declares the functions of cost.c")]

use std::ffi::c_int;

/// How many units count as one VM step.
pub(crate) const UNITS_PER_STEP: u64 = 64;

/// The work within steps at which a statement with an allowance yields, in steps.
pub(crate) const ALLOWANCE_COST: u64 = 1 << 20;

unsafe extern "C" {
    safe fn rq_restart_cost(limit: u64) -> u64;
    safe fn rq_charge(units: u64) -> c_int;
}

/// Limits the cost of the statement that this thread runs next. Beyond `steps`, it fails with `SQLITE_INTERRUPT`.
pub(crate) fn start(steps: u64) {
    debug_assert!(steps > 0, "a statement without a budget is not counted");
    rq_restart_cost(steps.saturating_mul(UNITS_PER_STEP));
}

/// Removes the limit, and returns the cost since [`start`] in units.
pub(crate) fn finish() -> u64 {
    rq_restart_cost(0)
}

/// Whether this thread has exceeded the limit of [`start`].
pub(crate) fn is_exhausted() -> bool {
    !charge(0)
}

/// Charges a function's work in advance. If this returns false, the function can omit the work, because its statement
/// fails when the function returns.
#[must_use]
pub(crate) fn charge(units: u64) -> bool {
    rq_charge(units) != 0
}
