//! Shows that the checker accepts serial executions, and rejects each kind of anomaly.

use super::{
    Access::{self, Append, Read},
    Lists,
    Outcome::{self, Aborted, Committed, Unknown},
    Transaction, check, row_key,
};
use crate::Random;

/// A transaction that overlaps all others that this function returns.
fn concurrent(outcome: Outcome, accesses: &[Access]) -> Transaction {
    Transaction { client: 0, began: 0, ended: 10, accesses: accesses.to_vec(), outcome }
}

/// A committed transaction that begins after those of [`concurrent`] have ended.
fn later(accesses: &[Access]) -> Transaction {
    Transaction { began: 11, ended: 20, ..concurrent(Committed, accesses) }
}

/// Checks a history after which the lists 0 and 1 have these elements.
fn verdict(history: &[Transaction], first: &[u64], second: &[u64]) -> Result<(), String> {
    check(history, &Lists::from([(0, first.to_vec()), (1, second.to_vec())]))
}

#[track_caller]
fn assert_rejected(history: &[Transaction], first: &[u64], second: &[u64], expected: &str) {
    let anomaly = verdict(history, first, second).unwrap_err();
    assert!(anomaly.contains(expected), "{anomaly}");
}

#[test]
fn writes_must_match_their_outcome() {
    let both = |outcome| [concurrent(outcome, &[Append(0, 1), Append(1, 2)])];
    assert_rejected(&both(Committed), &[1], &[], "was lost");
    assert_rejected(&both(Aborted), &[], &[2], "an aborted write");
    assert_rejected(&both(Unknown), &[1], &[], "in part");
    assert_rejected(&both(Unknown), &[1, 1], &[2], "twice");
    assert_rejected(&both(Committed), &[1, 3], &[2], "element 3 failed or was undone");
    assert_eq!(verdict(&both(Unknown), &[], &[]), Ok(()));
    assert_eq!(verdict(&both(Unknown), &[1], &[2]), Ok(()));
    let twice = [concurrent(Committed, &[Append(0, 1), Append(0, 2)])];
    assert_rejected(&twice, &[2, 1], &[], "reordered");
}

#[test]
fn a_row_must_be_stored_once_with_the_id_that_was_shown() {
    let insert = |outcome, element| concurrent(outcome, &[Append(row_key(0, 7), element)]);
    let stored = |ids: &[u64]| ids.iter().map(|id| (row_key(0, *id), vec![1])).collect::<Lists>();
    for outcome in [Committed, Unknown] {
        let history = [insert(outcome, 1), insert(Aborted, 2)];
        assert_eq!(check(&history, &stored(&[7])), Ok(()));
        assert!(check(&history, &stored(&[8])).is_err(), "another ID");
        assert!(check(&history, &stored(&[7, 8])).is_err(), "a doubled commit");
    }
    let overwritten = [insert(Committed, 2), insert(Committed, 1)];
    assert!(check(&overwritten, &stored(&[7])).is_err());
}

#[test]
fn reads_must_see_committed_data_and_their_own_writes() {
    let dirty = [concurrent(Aborted, &[Append(0, 1)]), concurrent(Committed, &[Read(0, vec![1])])];
    assert_rejected(&dirty, &[], &[], "uncommitted");
    for accesses in [[Append(0, 1), Read(0, vec![])], [Read(0, vec![1]), Append(0, 1)]] {
        assert_rejected(&[concurrent(Committed, &accesses)], &[1], &[], "its own writes");
    }
}

#[test]
fn cycles_of_dependencies_are_rejected() {
    let reject = |one: &[Access], other: &[Access], first: &[u64], second: &[u64]| {
        let history = [concurrent(Committed, one), concurrent(Committed, other)];
        assert_rejected(&history, first, second, "no serial order");
    };
    let empty = |key| Read(key, vec![]);
    // A write cycle, a lost update, write skew, an intermediate read and a non-repeatable read.
    reject(&[Append(0, 1), Append(1, 2)], &[Append(0, 3), Append(1, 4)], &[1, 3], &[4, 2]);
    reject(&[empty(0), Append(0, 1)], &[empty(0), Append(0, 2)], &[1, 2], &[]);
    reject(&[empty(1), Append(0, 1)], &[empty(0), Append(1, 2)], &[1], &[2]);
    reject(&[Append(0, 1), Append(0, 2)], &[Read(0, vec![1])], &[1, 2], &[]);
    reject(&[Append(0, 1)], &[empty(0), Read(0, vec![1])], &[1], &[]);
    // Read skew counts even if the reader is aborted.
    let writer = concurrent(Committed, &[Append(0, 1), Append(1, 2)]);
    let reader = concurrent(Aborted, &[empty(0), Read(1, vec![2])]);
    assert_rejected(&[writer, reader], &[1], &[2], "no serial order");
}

#[test]
fn a_serializable_history_that_contradicts_real_time_is_rejected() {
    let (write, stale) = ([Append(0, 1)], [Read(0, vec![])]);
    assert_rejected(&[concurrent(Committed, &write), later(&stale)], &[1], &[], "ended before");
    let reordered = [concurrent(Committed, &write), later(&[Append(0, 2)])];
    assert_rejected(&reordered, &[2, 1], &[], "ended before");
    let overlapping = [concurrent(Committed, &write), concurrent(Committed, &stale)];
    assert_eq!(verdict(&overlapping, &[1], &[]), Ok(()));
    assert_eq!(verdict(&[concurrent(Unknown, &write), later(&stale)], &[1], &[]), Ok(()));
}

#[test]
fn a_long_serial_execution_is_accepted_until_one_read_is_stale() {
    let (mut random, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    let (mut history, mut stored) = (Vec::new(), Lists::new());
    for time in 100..2100 {
        let mut lists = stored.clone();
        let mut access = |element| {
            let key = time / 50 + random.below(3);
            let list = lists.entry(key).or_default();
            if random.below(2) == 0 {
                return Read(key, list.clone());
            }
            list.push(element);
            Append(key, element)
        };
        let accesses = (0..4).map(|step| access(4 * time + step)).collect();
        let outcome = *random.pick(&[Committed, Committed, Aborted, Unknown]);
        if outcome == Committed || (outcome == Unknown && random.below(2) == 0) {
            stored = lists;
        }
        let (began, ended) = (time - random.below(10), time + random.below(10));
        history.push(Transaction { client: 0, began, ended, accesses, outcome });
    }
    assert_eq!(check(&history, &stored), Ok(()));
    history.push(Transaction { began: 1000, ended: 1001, ..later(&[Read(5, vec![])]) });
    assert!(check(&history, &stored).is_err());
}
