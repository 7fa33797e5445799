//! Tests for applying entries: scripted cases, local failures, and a check that engines that apply the same entries
//! have the same pages.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod altered_search;
mod answers;
mod arithmetic;
mod changes;
mod complex;
mod cost;
mod damage;
mod determinism;
mod dump;
mod failed_pragma;
mod faults;
mod fixes;
mod fuzz;
mod harness;
mod hazards;
mod hostile;
mod interrupts;
mod limits;
mod memory;
mod neighbours;
mod pages;
mod recorded_values;
mod regexp;
mod schema_limit;
mod scripts;
mod shrink;
mod space;
mod statistics;
mod undo;
mod warm;
