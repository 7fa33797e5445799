//! Crashes and errors at each file operation of the change store. Changes may be lost, but a follower must then be told
//! about a gap: it never misses one silently.

use std::{fs, path::Path, sync::Arc, time::Duration};

use rq_sql::{ChangeKind, RowChange};
use rq_sqlite::{ChangeListener as _, EntryId};

use crate::{
    Recorded, Recording, Start,
    base::free_space::DiskGauge,
    state_machine::cdc::Changes,
    testing::simulator::{
        seeded::Seeded,
        world::{Disks, Event, FAULTS, Fate, scratch_directory},
    },
};

/// The entry that replaces the database. All others change a row.
const REPLACEMENT: u64 = 5;
/// The last entry before the shutdown.
const LAST: u64 = 8;

fn open(disks: &Disks, directory: &Path, applied: u64) -> Arc<Changes> {
    let recording = Recording { always: true, ..Recording::default() };
    let changes = Changes::new(
        Arc::new(disks.files.clone()),
        directory.to_owned(),
        recording,
        DiskGauge::unlimited(),
    );
    changes.resume(applied);
    Arc::new(changes)
}

/// Applies an entry as the applier does. Returns false if the machine stopped before the entry was committed.
fn apply(changes: &Changes, disks: &Disks, index: u64) -> bool {
    let entry = EntryId { term: 1, index };
    if index == REPLACEMENT {
        changes.begin_replacement(index);
    } else {
        assert!(changes.listens(entry));
        let change = RowChange {
            table: Arc::default(),
            kind: ChangeKind::Delete,
            old_rowid: 1,
            new_rowid: 0,
            before: Vec::new(),
            after: Vec::new(),
            error: None,
        };
        changes.changes(entry, 0, Ok(vec![change]));
    }
    if disks.world.has_stopped() {
        return false;
    }
    if index == REPLACEMENT {
        changes.replaced(index);
    } else {
        changes.committed(entry);
    }
    true
}

/// Checks that every entry is reported, as a change or within a gap. Returns whether the fault happened.
fn survives(after: u64, event: Event, fate: Fate) -> bool {
    let root = scratch_directory();
    let directory = root.path().join("changes");
    let mut disks = Disks::new();
    disks.world.arm(after, event);
    let changes = open(&disks, &directory, 0);
    let applied =
        (1..=LAST).take_while(|index| apply(&changes, &disks, *index)).last().unwrap_or(0);
    changes.close(applied);
    let happened = disks.world.happened().is_some();
    disks.stop();
    disks.restart(fate, &Seeded::new(after, 0));
    let note = directory.join("whole");
    if fate == Fate::PowerCut && fs::read(&note).is_ok_and(|text| text.starts_with(b"open")) {
        fs::write(&note, "open before the reboot\n").unwrap();
    }
    let changes = open(&disks, &directory, applied);
    assert!((applied + 1..=LAST + 1).all(|index| apply(&changes, &disks, index)));
    let mut follower = changes.follow(Start::After(0), LAST + 1);
    let case = format!("{event:?} at {after}, then {fate:?}");
    let mut reported = 0;
    while let Some(recorded) = follower.next(Duration::ZERO).unwrap() {
        reported = match recorded {
            Recorded::Entry { index, .. } => {
                assert_eq!(index, reported + 1, "{case}: an entry is missing without a gap");
                index
            }
            Recorded::Gap { index, .. } => {
                assert!(happened || index == REPLACEMENT, "{case}: a gap up to {index}");
                index
            }
        };
    }
    assert_eq!(reported, LAST + 1, "{case}");
    happened
}

#[test]
fn a_follower_misses_no_change_silently_after_a_fault_at_any_operation() {
    let full_for = (1..6).map(|operations| (Event::Full(operations), Fate::Kill));
    for (event, fate) in FAULTS.into_iter().chain(full_for) {
        let operations = (0..).take_while(|after| survives(*after, event, fate)).count();
        assert!((15..100).contains(&operations), "{operations} operations");
    }
}
