//! Segments for large records are allocated instead of being filled with zeros.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use crate::{
    FaultFiles, Log, LogOptions, LogSpace, Operation, OperationKind, RealFiles, Verdict,
    testing::{Hook, all, inline_options, ok, open_with, records},
};

const SEGMENT_BYTES: u64 = 256 << 10;

fn options() -> LogOptions {
    LogOptions { segment_bytes: SEGMENT_BYTES, ..inline_options(1) }
}

#[test]
fn only_large_records_cause_allocations_and_a_failed_one_is_harmless() {
    let unsupported = Verdict::Fail(io::ErrorKind::Unsupported);
    for (record_bytes, verdict) in
        [(500, Verdict::Proceed), (5000, Verdict::Proceed), (5000, unsupported)]
    {
        let allocations = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&allocations);
        let files = Arc::new(FaultFiles::new(Arc::new(Hook(move |operation: &Operation<'_>| {
            // The simulated disk shows an allocation as one write of the whole file.
            if operation.kind != OperationKind::Write || operation.length != SEGMENT_BYTES {
                return Verdict::Proceed;
            }
            counted.fetch_add(1, Ordering::Relaxed);
            verdict
        }))));
        let directory = tempfile::tempdir().unwrap();
        let open = || open_with(&files, directory.path(), options()).unwrap().0;
        let written = records(1..1_000_000 / record_bytes as u64, 1, record_bytes);
        open().append(written.clone(), ok()).unwrap();
        assert!(all(&open()) == written);
        assert_eq!(allocations.load(Ordering::Relaxed) > 0, record_bytes == 5000);
    }
}

#[test]
fn the_unwritten_end_of_a_real_segment_is_not_taken_for_damage() {
    let directory = tempfile::tempdir().unwrap();
    let open = || Log::open(Arc::new(RealFiles), directory.path(), options()).unwrap();
    let written = records(1..120, 1, 5000);
    open().0.append(written.clone(), ok()).unwrap();
    let (log, recovery) = open();
    assert_eq!((recovery.segments, recovery.torn_tail), (3, None));
    assert!(all(&log) == written);
}

#[test]
fn zeros_are_written_once_ahead_of_small_records_in_an_allocated_segment() {
    let fills = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&fills);
    let files = Arc::new(FaultFiles::new(Arc::new(Hook(move |operation: &Operation<'_>| {
        let is_fill = operation.kind == OperationKind::Write && operation.length == 64 << 10;
        counted.fetch_add(is_fill.into(), Ordering::Relaxed);
        Verdict::Proceed
    }))));
    let directory = tempfile::tempdir().unwrap();
    let open = || open_with(&files, directory.path(), options()).unwrap().0;
    let log = open();
    let (large, small) = (records(1..120, 1, 5000), records(120..220, 1, 100));
    log.append(large.clone(), ok()).unwrap();
    fills.store(0, Ordering::Relaxed);
    for record in &small {
        log.append(vec![record.clone()], ok()).unwrap();
    }
    assert_eq!(fills.load(Ordering::Relaxed), 2, "the last two chunks of the third segment");
    drop(log);
    assert!(all(&open()) == [large, small].concat());
}

#[test]
fn segments_are_smaller_on_a_full_disk_and_leave_the_space_that_another_file_needs() {
    const MIB: u64 = 1 << 20;
    let files = Arc::new(FaultFiles::new(Arc::new(Hook(|_: &Operation<'_>| Verdict::Proceed))));
    files.set_free_space(Some(8 * MIB));
    let directory = tempfile::tempdir().unwrap();
    let options = LogOptions { segment_bytes: 16 * MIB, ..inline_options(1) };
    let open = || open_with(&files, directory.path(), options.clone()).unwrap().0;
    let log = open();
    let written = records(1..30, 1, 100_000);
    log.append(written[..15].to_vec(), ok()).unwrap();
    assert_eq!((log.state().segments, log.state().bytes_on_disk), (2, 2 * MIB));

    // The next segment is already prepared, but no other can follow.
    log.leave_free(8 * MIB);
    log.append(written[15..].to_vec(), ok()).unwrap();
    assert_eq!(log.space_for(500_000), LogSpace::None);
    log.leave_free(0);
    log.poll();
    assert_eq!(log.space_for(500_000), LogSpace::Enough);
    drop(log);
    assert_eq!(all(&open()), written);
}
