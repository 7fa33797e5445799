//! Floating-point results are equal on all machines.

use rq_sqlite::RULES_8;
use twox_hash::XxHash3_128;

use crate::harness::{Engine, Item, transaction, unified};

/// The checksum of the results that `arithmetic.sql` stores.
fn checksum(rules: u32) -> u128 {
    let mut engine = Engine::new();
    let script = transaction(&[include_str!("arithmetic.sql")]);
    engine.apply(&Item { rules, ..Item::requests(vec![script]) });
    let outcomes = engine.run(unified(&["SELECT value FROM results"]));
    let [rq_sql::Outcome::Rows(rows)] = &outcomes[..] else { panic!("{outcomes:?}") };
    XxHash3_128::oneshot(format!("{:?}", rows.rows).as_bytes())
}

#[test]
fn every_machine_computes_the_same_results() {
    assert_eq!(format!("{:032x}", checksum(RULES_8)), "a819d0970cd5820f82895346b33c0a66");
}

/// The logarithm of glibc differs from ours in the last bit of some ranks.
#[test]
#[cfg(target_env = "gnu")]
fn older_rules_keep_the_arithmetic_of_the_machine() {
    assert_ne!(checksum(rq_sqlite::RULES_6), checksum(RULES_8));
}
