//! A host sends a full batch before its predecessor is acknowledged. These tests disturb such pairs.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::Write as _,
    sync::{
        Arc, Condvar, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rq_tests::wait_until;

use super::recorder::Recorder;

/// The last batch of a write has no successor to wait for.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_secs(1);

/// What the node has responded.
#[derive(Default)]
struct Outcomes {
    /// Whether the last response to each batch has reported a commit, by serial number.
    commits: Mutex<BTreeMap<u64, bool>>,
    changed: Condvar,
    /// Set once the situation that the test is about has occurred.
    is_covered: AtomicBool,
}

impl Outcomes {
    /// Records a response, and returns the previous one.
    fn record(&self, serial: u64, is_committed: bool) -> Option<bool> {
        let previous = self.commits.lock().unwrap().insert(serial, is_committed);
        self.changed.notify_all();
        previous
    }

    fn wait_for(&self, serial: u64) -> Option<bool> {
        let commits = self.commits.lock().unwrap();
        let wait = self.changed.wait_timeout_while(commits, SUCCESSOR_TIMEOUT, |commits| {
            !commits.contains_key(&serial)
        });
        wait.unwrap().0.get(&serial).copied()
    }
}

pub(super) fn a_batch_overtakes_its_predecessor() {
    write_through(|outcomes, serial, deliver| {
        if serial.is_multiple_of(3) && outcomes.wait_for(serial + 1) == Some(false) {
            outcomes.is_covered.store(true, Ordering::Relaxed);
        }
        outcomes.record(serial, deliver());
        true
    });
}

pub(super) fn a_batch_is_resent_after_its_successor_was_committed() {
    write_through(|outcomes, serial, deliver| {
        let is_successor = serial % 3 == 1;
        if is_successor {
            outcomes.wait_for(serial - 1);
        }
        let is_committed = deliver();
        let previous = outcomes.record(serial, is_committed);
        outcomes.is_covered.fetch_or(previous == Some(true) && !is_committed, Ordering::Relaxed);
        if serial.is_multiple_of(3) {
            outcomes.wait_for(serial + 1);
        }
        // The first response to every batch is lost.
        previous.is_some()
    });
}

/// Appends to a file until the situation has occurred. Each sync must succeed, and find all data on the node.
fn write_through(intercept: fn(&Outcomes, u64, &mut dyn FnMut() -> bool) -> bool) {
    let outcomes = Arc::new(Outcomes::default());
    let shared = Arc::clone(&outcomes);
    let mut recorder = Recorder::with_interceptor(Arc::new(move |serial, deliver| {
        intercept(&shared, serial, deliver)
    }));
    let block: Vec<u8> = (0..1_000_000_u32).flat_map(u32::to_le_bytes).collect();
    let (mut file, mut written) =
        (File::create(recorder.host.path("mnt/file")).unwrap(), Vec::new());
    wait_until("two batches are in flight", || {
        file.write_all(&block).unwrap();
        file.sync_all().unwrap();
        written.extend_from_slice(&block);
        let mut stored = Vec::new();
        recorder.for_each_prefix(|_, directory| {
            stored = fs::read(directory.join("file")).unwrap_or_default();
            assert!(written.starts_with(&stored));
        });
        assert_eq!(stored.len(), written.len());
        outcomes.is_covered.load(Ordering::Relaxed)
    });
}
