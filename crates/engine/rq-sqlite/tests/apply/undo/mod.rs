//! The planner of undos on a real engine, without processes.

mod full_text;
mod migrations;
#[expect(clippy::print_stderr, reason = "a failing search shows its seed and its history")]
pub(crate) mod oracle;
mod recorded;

use self::recorded::RecordedEngine;

#[test]
fn tier2_random_migrations_are_undone_exactly_or_refused_with_advice_that_works() {
    oracle::search(&mut RecordedEngine::new(), &mut RecordedEngine::new(), 100);
}
