//! Failing disks and full disks.

use std::{
    io,
    sync::{
        Arc, Condvar, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use super::super::{Completion, Health, LogOptions, LogSpace, Position, Vote};
use crate::{
    Error, Execution, FaultFiles, Operation, OperationKind, Verdict,
    testing::{
        Countdown, Hook, Random, all, creates_segment, inline_options, keep, ok, open_inline,
        open_with, records,
    },
};

#[test]
fn a_failed_sync_ends_the_log_and_is_not_tried_again() {
    for kind in [OperationKind::Sync, OperationKind::Write] {
        let root = tempfile::tempdir().unwrap();
        let broken = Arc::new(AtomicBool::new(false));
        let tries = Arc::new(AtomicU64::new(0));
        let (is_broken, counted) = (Arc::clone(&broken), Arc::clone(&tries));
        let hook = Hook(move |operation: &Operation<'_>| {
            if is_broken.load(Ordering::SeqCst) && operation.kind == kind {
                counted.fetch_add(1, Ordering::SeqCst);
                return Verdict::Fail(io::ErrorKind::Other);
            }
            Verdict::Proceed
        });
        let files = Arc::new(FaultFiles::new(Arc::new(hook)));
        let (log, _) = open_inline(&files, root.path());
        log.append(records(0..2, 1, 50), ok()).unwrap();
        broken.store(true, Ordering::SeqCst);
        let (outcome, done) = keep();
        log.append(records(2..3, 1, 50), done).unwrap();
        let outcome = outcome.lock().unwrap().take().expect("the completion was called");
        assert!(matches!(outcome, Err(Error::Io { .. })), "{outcome:?}");
        assert_eq!((log.health(), log.unflushed_bytes()), (Health::Failed, 0));
        broken.store(false, Ordering::SeqCst);
        assert!(matches!(log.append(records(3..4, 1, 50), ok()), Err(Error::Failed(_))));
        assert!(matches!(log.save_vote(Vote::default(), ok()), Err(Error::Failed(_))));
        assert!(matches!(log.read(0..1), Err(Error::Failed(_))));
        log.poll();
        assert_eq!(tries.load(Ordering::SeqCst), 1);
    }
}

/// A process dies between writing the two copies of a vote. The next process reads it, and the power fails while that
/// one writes another vote.
#[test]
fn a_vote_read_from_the_page_cache_is_made_durable_first() {
    for seed in 0..300 {
        let mut random = Random::new(seed);
        let root = tempfile::tempdir().unwrap();
        let hook = Countdown::never();
        let files = Arc::new(FaultFiles::new(Arc::clone(&hook) as _));
        let vote = |term| Vote { term, node_id: 1, committed: false };
        let (log, _) = open_inline(&files, root.path());
        log.save_vote(vote(1), ok()).unwrap();
        // Write, sync, write, and no second sync.
        hook.arm(3, Verdict::Crash);
        log.save_vote(vote(2), keep().1).unwrap();
        assert!(files.has_crashed());
        files.restart();
        let (log, _) = open_inline(&files, root.path());
        assert_eq!(log.vote(), Some(vote(2)));
        // The checksum and part of the sequence number: enough to invalidate the copy.
        hook.arm(0, Verdict::Torn(12));
        log.save_vote(vote(3), keep().1).unwrap();
        files.lose_unsynced(&mut || random.next()).unwrap();
        let (log, _) = open_inline(&files, root.path());
        assert_eq!(log.vote(), Some(vote(2)), "seed {seed}");
    }
}

/// Files whose disk has no space for new segments while the flag is set.
fn full_disk() -> (Arc<AtomicBool>, Arc<FaultFiles>) {
    let full = Arc::new(AtomicBool::new(false));
    let is_full = Arc::clone(&full);
    let hook = Hook(move |operation: &Operation<'_>| {
        if is_full.load(Ordering::SeqCst) && creates_segment(operation) {
            Verdict::Fail(io::ErrorKind::StorageFull)
        } else {
            Verdict::Proceed
        }
    });
    (full, Arc::new(FaultFiles::new(Arc::new(hook))))
}

#[test]
fn a_full_disk_makes_the_log_wait_and_nothing_is_lost() {
    let root = tempfile::tempdir().unwrap();
    let (full, files) = full_disk();
    let (log, _) = open_inline(&files, root.path());
    full.store(true, Ordering::SeqCst);
    let (first, done) = keep();
    log.append(records(0..40, 1, 300), done).unwrap();
    let (second, done) = keep();
    log.append(records(40..41, 1, 300), done).unwrap();
    assert_eq!(log.health(), Health::WaitingForSpace);
    assert!(log.unflushed_bytes() > 0);
    assert_eq!(all(&log).len(), 41, "what waits can be read");
    log.poll();
    assert!(first.lock().unwrap().is_none() && second.lock().unwrap().is_none());
    full.store(false, Ordering::SeqCst);
    log.poll();
    assert!(first.lock().unwrap().take().unwrap().is_ok());
    assert!(second.lock().unwrap().take().unwrap().is_ok());
    assert_eq!((log.health(), log.unflushed_bytes()), (Health::Working, 0));
    drop(log);
    assert_eq!(all(&open_inline(&files, root.path()).0), records(0..41, 1, 300));
}

/// Simulates a copy-on-write file system, which needs space even to overwrite.
#[test]
fn every_kind_of_write_waits_for_space() {
    let root = tempfile::tempdir().unwrap();
    let full = Arc::new(AtomicBool::new(false));
    let is_full = Arc::clone(&full);
    let hook = Hook(move |operation: &Operation<'_>| {
        if is_full.load(Ordering::SeqCst) && operation.kind == OperationKind::Write {
            Verdict::Fail(io::ErrorKind::QuotaExceeded)
        } else {
            Verdict::Proceed
        }
    });
    let files = Arc::new(FaultFiles::new(Arc::new(hook)));
    let (log, _) = open_inline(&files, root.path());
    log.append(records(0..5, 1, 300), ok()).unwrap();
    let vote = Vote { term: 2, node_id: 1, committed: false };
    let position = |index| Position { term: 1, index };
    type Change<'a> = Box<dyn Fn(Completion) -> Result<(), Error> + 'a>;
    let changes: [Change<'_>; 4] = [
        Box::new(|done| log.append(records(5..9, 1, 300), done)),
        Box::new(|done| log.save_vote(vote, done)),
        Box::new(|done| log.purge(position(2), done)),
        Box::new(|done| log.truncate_after(Some(6), done)),
    ];
    for change in changes {
        full.store(true, Ordering::SeqCst);
        let (outcome, done) = keep();
        change(done).unwrap();
        log.poll();
        assert!(outcome.lock().unwrap().is_none());
        assert_eq!(log.health(), Health::WaitingForSpace);
        full.store(false, Ordering::SeqCst);
        log.poll();
        assert!(outcome.lock().unwrap().take().unwrap().is_ok());
        assert_eq!(log.health(), Health::Working);
    }
    drop(log);
    let (log, _) = open_inline(&files, root.path());
    assert_eq!((all(&log), log.vote()), (records(3..7, 1, 300), Some(vote)));
}

#[test]
fn lack_of_space_is_known_before_appending() {
    let root = tempfile::tempdir().unwrap();
    let (full, files) = full_disk();
    let (log, _) = open_inline(&files, root.path());
    assert_eq!(log.space_for(1 << 20), LogSpace::Enough);
    log.append(records(0..1, 1, 300), ok()).unwrap();
    full.store(true, Ordering::SeqCst);
    let mut next = 1;
    while log.space_for(300) == LogSpace::Enough {
        log.append(records(next..next + 1, 1, 300), ok()).unwrap();
        next += 1;
    }
    assert!(next > 10, "there is room in two segments, not for {next} records");
    assert_eq!((log.space_for(300), log.health()), (LogSpace::None, Health::WaitingForSpace));
    // Records that must be stored can use the reserve.
    let (outcome, done) = keep();
    log.append(records(next..next + 1, 2, 0), done).unwrap();
    assert!(outcome.lock().unwrap().take().unwrap().is_ok());
    full.store(false, Ordering::SeqCst);
    log.poll();
    assert_eq!((log.space_for(300), log.health()), (LogSpace::Enough, Health::Working));
}

#[test]
fn a_purge_overtakes_appends_that_wait_for_space() {
    let root = tempfile::tempdir().unwrap();
    let (full, files) = full_disk();
    let (log, _) = open_inline(&files, root.path());
    log.append(records(0..30, 1, 300), ok()).unwrap();
    full.store(true, Ordering::SeqCst);
    let (waiting, done) = keep();
    log.append(records(30..80, 1, 300), done).unwrap();
    let before = log.state().segments;
    let (purged, done) = keep();
    log.purge(Position { term: 1, index: 25 }, done).unwrap();
    assert!(purged.lock().unwrap().take().unwrap().is_ok());
    assert!(waiting.lock().unwrap().is_none());
    assert!(log.state().segments < before);
    // This purge concerns records that are not on disk yet, so it keeps its place in the queue.
    let (later, done) = keep();
    log.purge(Position { term: 1, index: 70 }, done).unwrap();
    assert!(later.lock().unwrap().is_none());
    full.store(false, Ordering::SeqCst);
    log.poll();
    assert!(waiting.lock().unwrap().take().unwrap().is_ok());
    assert!(later.lock().unwrap().take().unwrap().is_ok());
    assert_eq!(all(&log), records(71..80, 1, 300));
}

#[test]
fn closing_fails_operations_that_wait_for_space() {
    for execution in [Execution::Inline, Execution::Threads] {
        let root = tempfile::tempdir().unwrap();
        let (full, files) = full_disk();
        full.store(true, Ordering::SeqCst);
        let options = LogOptions { execution, ..inline_options(1) };
        let (log, _) = open_with(&files, root.path(), options).unwrap();
        let (outcome, done) = keep();
        log.append(records(0..3, 1, 300), done).unwrap();
        log.close();
        assert!(matches!(outcome.lock().unwrap().take(), Some(Err(Error::Closed))));
        assert_eq!(log.unflushed_bytes(), 0);
    }
}

#[test]
fn the_flusher_thread_resumes_when_the_disk_has_space_again() {
    let root = tempfile::tempdir().unwrap();
    let (full, files) = full_disk();
    full.store(true, Ordering::SeqCst);
    let options = LogOptions { execution: Execution::Threads, ..inline_options(1) };
    let (log, _) = open_with(&files, root.path(), options).unwrap();
    let done = Arc::new((Mutex::new(false), Condvar::new()));
    let signal = Arc::clone(&done);
    let completion = Box::new(move |result: Result<(), Error>| {
        result.unwrap();
        *signal.0.lock().unwrap() = true;
        signal.1.notify_all();
    });
    log.append(records(0..30, 1, 300), completion).unwrap();
    while log.health() != Health::WaitingForSpace {
        std::thread::sleep(Duration::from_millis(1));
    }
    assert!(!*done.0.lock().unwrap());
    full.store(false, Ordering::SeqCst);
    let guard = done.0.lock().unwrap();
    let waited = done.1.wait_timeout_while(guard, Duration::from_secs(30), |done| !*done).unwrap();
    assert!(*waited.0, "the append is completed");
    drop(waited);
    assert_eq!(log.health(), Health::Working);
    assert_eq!(all(&log), records(0..30, 1, 300));
}

#[test]
fn a_segment_that_cannot_be_prepared_for_another_reason_ends_the_log() {
    let root = tempfile::tempdir().unwrap();
    let broken = Arc::new(AtomicBool::new(false));
    let is_broken = Arc::clone(&broken);
    let hook = Hook(move |operation: &Operation<'_>| {
        if is_broken.load(Ordering::SeqCst) && creates_segment(operation) {
            Verdict::Fail(io::ErrorKind::PermissionDenied)
        } else {
            Verdict::Proceed
        }
    });
    let files = Arc::new(FaultFiles::new(Arc::new(hook)));
    let (log, _) = open_inline(&files, root.path());
    broken.store(true, Ordering::SeqCst);
    let (outcome, done) = keep();
    log.append(records(0..60, 1, 300), done).unwrap();
    let outcome = outcome.lock().unwrap().take();
    assert!(matches!(outcome, Some(Err(Error::NoPermission { .. }))), "{outcome:?}");
    assert_eq!(log.health(), Health::Failed);
}

#[test]
fn a_segment_that_could_not_be_prepared_is_created_on_demand() {
    let root = tempfile::tempdir().unwrap();
    let broken = Arc::new(AtomicBool::new(false));
    let is_broken = Arc::clone(&broken);
    let hook = Hook(move |operation: &Operation<'_>| {
        if creates_segment(operation) && is_broken.swap(false, Ordering::SeqCst) {
            Verdict::Fail(io::ErrorKind::PermissionDenied)
        } else {
            Verdict::Proceed
        }
    });
    let files = Arc::new(FaultFiles::new(Arc::new(hook)));
    broken.store(true, Ordering::SeqCst);
    let (log, _) = open_inline(&files, root.path());
    assert!(!broken.load(Ordering::SeqCst), "the first could not be made ready");
    let (outcome, done) = keep();
    log.append(records(0..60, 1, 300), done).unwrap();
    assert!(matches!(outcome.lock().unwrap().take(), Some(Ok(()))));
    assert_eq!(log.health(), Health::Working);
    assert_eq!(all(&log), records(0..60, 1, 300));
}
