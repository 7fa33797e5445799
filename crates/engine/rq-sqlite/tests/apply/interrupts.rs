//! An interrupted entry leaves no trace, whether it is then skipped or applied again.

use std::{thread, time::Duration};

use rq_sqlite::{ApplyError, CancelFlag};

use crate::harness::{Engine, Item, execute};

const SCHEMA: [&str; 3] = [
    "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, x)",
    "CREATE VIRTUAL TABLE words USING fts5 (x)",
    "CREATE TRIGGER indexed AFTER INSERT ON t BEGIN INSERT INTO words VALUES (new.x); END",
];

/// Changes settings, the schema, a temporary table and a full-text index.
const WORK: [&str; 6] = [
    "PRAGMA case_sensitive_like = ON",
    "CREATE TEMP TABLE numbers AS \
     WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 3000) SELECT i FROM c",
    "INSERT INTO t (x) SELECT hex(randomblob(8)) FROM numbers",
    "CREATE INDEX by_x ON t (x)",
    "INSERT INTO words (words) VALUES ('optimize')",
    "ANALYZE",
];

fn engine() -> Engine {
    let mut engine = Engine::new();
    engine.execute(&SCHEMA);
    engine
}

/// Applies an entry with an interrupt after `delay`. Returns whether the interrupt came in time.
fn interrupt_after(engine: &mut Engine, item: &Item, delay: Duration) -> bool {
    let interrupt = CancelFlag::new();
    engine.parts().writer.set_interrupt(Some(interrupt.clone()));
    if delay.is_zero() {
        interrupt.cancel();
    }
    let result = thread::scope(|scope| {
        scope.spawn(|| {
            thread::sleep(delay);
            interrupt.cancel();
        });
        engine.try_apply(item, true)
    });
    engine.parts().writer.set_interrupt(None);
    assert!(matches!(result, Ok(_) | Err(ApplyError::Interrupted)), "{result:?}");
    result.is_err()
}

#[test]
fn an_interrupt_at_any_moment_changes_no_later_entry() {
    let work = Item::requests(vec![execute(&WORK)]);
    let skipped = Item::requests(Vec::new());
    for round in 0..30 {
        let (mut interrupted, mut reference) = (engine(), engine());
        if interrupt_after(&mut interrupted, &work, Duration::from_millis(round)) {
            let decided = if round % 2 == 0 { &skipped } else { &work };
            interrupted.apply(decided);
            reference.apply(decided);
        } else {
            assert_ne!(round, 0, "an interrupt before the start was ignored");
            reference.apply(&work);
        }
        for engine in [&mut interrupted, &mut reference] {
            engine.execute(&["INSERT INTO t (x) VALUES ('a' LIKE 'A')"]);
        }
        assert_eq!(interrupted.image().differing_pages(&reference.image()), [0; 0], "{round}");
    }
}
