//! Tests of the progress of a node.

use super::*;
use crate::{Impairment, base::free_space::DiskGauge, state_machine::health::Health};

fn entry(index: u64) -> EntryId {
    EntryId { term: 1, index }
}

#[test]
fn a_term_inherits_the_entries_before_its_first() {
    let progress = Progress::new(Some(entry(10)));
    progress.set_applied(entry(11), 0);
    progress.set_applied(EntryId { term: 2, index: 12 }, 0);
    progress.set_applied(EntryId { term: 2, index: 13 }, 0);
    assert_eq!(progress.inherited(), 11);
}

#[tokio::test(start_paused = true)]
async fn a_slow_entry_is_reported_until_it_is_applied() {
    let progress = Arc::new(Progress::new(Some(entry(10))));
    let health = Health::new(Arc::clone(&progress), DiskGauge::unlimited());
    progress.begin_applying(CurrentEntry {
        index: 11,
        command: None,
        deciders: None,
        interrupt: None,
        position: Arc::default(),
        since: Instant::now(),
    });
    tokio::time::advance(Duration::from_secs(4)).await;
    assert_eq!(health.impairments(), []);
    tokio::time::advance(Duration::from_secs(1)).await;
    assert_eq!(
        health.impairments(),
        [Impairment::SlowEntry { index: 11, seconds: 5, statement: None, client: None }]
    );
    progress.set_applied(entry(11), 0);
    assert_eq!(health.impairments(), []);
}

#[tokio::test(start_paused = true)]
async fn staleness_is_the_age_of_the_oldest_unapplied_commit() {
    let progress = Progress::new(Some(entry(10)));
    let limit = Duration::from_secs(1);
    let pass = |milliseconds| tokio::time::advance(Duration::from_millis(milliseconds));
    assert!(!progress.lags_by_more_than(limit));
    progress.record_leader_contact(Some(10), Some(10));
    pass(5000).await;
    assert!(!progress.lags_by_more_than(limit), "nothing is missing");
    // Entries that were received but not committed do not count as missing.
    progress.record_leader_contact(Some(12), Some(10));
    pass(5000).await;
    assert!(!progress.lags_by_more_than(limit));
    progress.record_leader_contact(None, Some(11));
    pass(600).await;
    progress.record_leader_contact(None, Some(12));
    pass(600).await;
    assert!(progress.lags_by_more_than(limit), "the first is missing for 1.2 s");
    progress.set_applied(entry(11), 0);
    assert!(!progress.lags_by_more_than(limit), "the second for 0.6 s");
    pass(600).await;
    assert!(progress.lags_by_more_than(limit));
    progress.set_applied(entry(12), 0);
    assert!(!progress.lags_by_more_than(limit));
}

/// A node that always follows closely is never considered stale, however long it runs.
#[tokio::test(start_paused = true)]
async fn a_constant_small_lag_does_not_accumulate() {
    let progress = Progress::new(Some(entry(1)));
    for index in 2..3000 {
        progress.record_leader_contact(Some(index), Some(index));
        assert!(!progress.lags_by_more_than(Duration::from_millis(100)));
        tokio::time::advance(Duration::from_millis(3)).await;
        progress.set_applied(entry(index - 1), 0);
    }
    assert!(lock(&progress.leader).missing.0.len() <= 1);
}

/// Entries of a leader that was deposed are replaced by those of the next.
#[tokio::test(start_paused = true)]
async fn uncommitted_entries_do_not_count_as_missing() {
    let progress = Progress::new(Some(entry(10)));
    progress.record_leader_contact(Some(20), Some(10));
    progress.record_lag(5000);
    assert!(progress.lags_by_more_than(Duration::from_secs(1)));
    progress.record_leader_contact(Some(11), Some(11));
    progress.set_applied(entry(11), 0);
    assert!(!progress.lags_by_more_than(Duration::from_secs(1)));
}
