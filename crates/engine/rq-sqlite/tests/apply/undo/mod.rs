//! The planner of undos on a real engine, without processes.

mod full_text;
mod migrations;
mod oracle;
mod recorded;

use self::recorded::RecordedEngine;

#[test]
fn random_migrations_are_undone_exactly_or_refused_with_advice_that_works() {
    oracle::search(&mut RecordedEngine::new(), &mut RecordedEngine::new(), 100);
}
