//! Checkpoint tests: the WAL stays bounded under a running writer, and readers do not block it.

mod wal_io;

use std::thread;

use rq_sql::Value;

use super::*;
use crate::{
    database::open_parts,
    testing::{BareDatabase, options_in, read, set_applied, single},
    vfs::faults::{FaultDisk, FaultHook, FileOperation, OperationKind, Verdict},
};

const ROWS: &str = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 200)
                    INSERT INTO t (data) SELECT randomblob(1000) FROM c";

fn grown(transactions: u64) -> BareDatabase {
    let mut bare = BareDatabase::with("CREATE TABLE t (id INTEGER PRIMARY KEY, data BLOB)");
    for index in 1..=transactions {
        bare.apply(index, ROWS);
    }
    bare
}

#[test]
fn a_complete_checkpoint_lets_the_wal_restart() {
    let mut bare = grown(40);
    let full = bare.parts.checkpointer.wal_bytes();
    assert!(full > 8_000_000, "{full}");
    let fold = bare.parts.checkpointer.backfill().unwrap();
    assert!(fold.nearly_done && !fold.pinned, "{fold:?}");
    let parts = &bare.parts.writer;
    let finish = finish(&parts.connection, &parts.readers, &parts.gauge, WAL_FILE_KEPT).unwrap();
    assert!(finish.restarts, "{finish:?}");
    bare.apply(41, ROWS);
    let after = bare.parts.checkpointer.wal_bytes();
    assert!(after < full / 10, "{after} of {full}");
    assert_eq!(bare.ask("PRAGMA integrity_check"), "ok");
}

#[test]
fn a_large_entry_after_the_backfill_defers_the_last_step_only_once() {
    let mut bare = grown(1);
    for (index, restarts) in [(2, false), (3, true)] {
        bare.parts.checkpointer.backfill().unwrap();
        bare.apply(index, "INSERT INTO t (data) VALUES (zeroblob(20000000))");
        let parts = &bare.parts.writer;
        let done = finish(&parts.connection, &parts.readers, &parts.gauge, u64::MAX).unwrap();
        assert_eq!(done.restarts, restarts);
    }
}

#[test]
fn a_reader_on_an_older_frame_pins_the_wal_until_it_ends() {
    let mut bare = grown(20);
    let readers = bare.parts.readers.clone();
    let mut loan = readers
        .take(crate::read::readers::WaitLimit::Forever, None)
        .unwrap()
        .expect("the pool is free");
    let held = &loan.reader().connection;
    held.execute_batch("BEGIN; SELECT count(*) FROM t").unwrap();
    for index in 21..=80 {
        bare.apply(index, ROWS);
    }
    let fold = bare.parts.checkpointer.backfill().unwrap();
    assert!(fold.pinned && !fold.nearly_done && fold.backfilled > 0, "{fold:?}");
    let parts = &bare.parts.writer;
    let finished = finish(&parts.connection, &parts.readers, &parts.gauge, WAL_FILE_KEPT).unwrap();
    assert!(!finished.restarts, "{finished:?}");
    drop(loan);
    assert!(bare.parts.checkpointer.backfill().unwrap().nearly_done);
    let parts = &bare.parts.writer;
    assert!(
        finish(&parts.connection, &parts.readers, &parts.gauge, WAL_FILE_KEPT).unwrap().restarts
    );
}

/// Makes the WAL file larger than the size that is kept, by spilling a large transaction and rolling it back. The
/// earlier commits use only a few bytes of the file.
fn with_oversized_wal(megabytes: u32) -> BareDatabase {
    let bare = grown(2);
    bare.write("BEGIN IMMEDIATE");
    for _ in 0..(megabytes + 40).div_ceil(8) {
        bare.write("INSERT INTO t (data) VALUES (zeroblob(9000000))");
    }
    bare.write("ROLLBACK");
    let size = bare.parts.checkpointer.wal_size();
    assert!(size.bytes() < 1 << 20 && size.file_bytes() > u64::from(megabytes) << 20, "{size:?}");
    bare
}

#[test]
fn an_oversized_wal_file_is_truncated_after_a_checkpoint() {
    let mut bare = with_oversized_wal(75);
    let size = bare.parts.checkpointer.wal_size();
    assert!(bare.parts.checkpointer.backfill().unwrap().nearly_done);
    let parts = &bare.parts.writer;
    let done = finish(&parts.connection, &parts.readers, &parts.gauge, WAL_FILE_KEPT).unwrap();
    assert!(done.restarts && done.emptied, "{done:?}");
    assert_eq!((size.bytes(), size.file_bytes()), (0, 0));
    bare.apply(3, ROWS);
    // A file within the limit is left alone.
    let kept = size.file_bytes();
    assert!(kept > 0);
    assert!(bare.parts.checkpointer.backfill().unwrap().nearly_done);
    let parts = &bare.parts.writer;
    let done = finish(&parts.connection, &parts.readers, &parts.gauge, WAL_FILE_KEPT).unwrap();
    assert!(done.restarts && !done.emptied, "{done:?}");
    assert_eq!(size.file_bytes(), kept);
    let bare = bare.reopen();
    assert_eq!(bare.ask("SELECT count(*) FROM t"), "600");
    assert_eq!(bare.ask("PRAGMA integrity_check"), "ok");
}

#[test]
fn under_writes_an_oversized_wal_shrinks_at_each_restart() {
    let mut bare = with_oversized_wal(75);
    let size = bare.parts.checkpointer.wal_size();
    let mut lengths = vec![size.file_bytes()];
    for index in 3..20 {
        assert!(bare.parts.checkpointer.backfill().unwrap().nearly_done);
        bare.apply(2 * index, "INSERT INTO t (data) VALUES (1)");
        let parts = &bare.parts.writer;
        assert!(
            finish(&parts.connection, &parts.readers, &parts.gauge, u64::MAX).unwrap().restarts
        );
        bare.apply(2 * index + 1, ROWS);
        lengths.push(size.file_bytes());
    }
    assert!(lengths.windows(2).all(|pair| pair[0] - pair[1] <= SHRINK_STEP_BYTES), "{lengths:?}");
    assert_eq!(lengths.last(), Some(&WAL_FILE_KEPT), "{lengths:?}");
    // A WAL that has grown again, and restarts without a last step, is not truncated all at once.
    bare.apply(50, "INSERT INTO t (data) VALUES (zeroblob(75000000))");
    let grown = size.file_bytes();
    remove_size_limit(&bare.parts.writer.connection).unwrap();
    bare.parts.checkpointer.backfill().unwrap();
    bare.apply(51, ROWS);
    assert!(size.bytes() < 1 << 20 && size.file_bytes() == grown, "{size:?}");
    assert_eq!(bare.ask("PRAGMA integrity_check"), "ok");
}

#[test]
fn truncating_the_wal_does_not_wait_for_readers() {
    let mut bare = with_oversized_wal(75);
    let size = bare.parts.checkpointer.wal_size();
    // A reader outside the pool, like another process. Its snapshot is in the WAL.
    let other = Connection::open(&bare.options.path).unwrap();
    other.execute_batch("BEGIN; SELECT count(*) FROM t").unwrap();
    assert!(bare.parts.checkpointer.backfill().unwrap().nearly_done);
    let parts = &bare.parts.writer;
    let done = finish(&parts.connection, &parts.readers, &parts.gauge, WAL_FILE_KEPT).unwrap();
    assert!(!done.emptied && size.file_bytes() > WAL_FILE_KEPT, "{done:?}");
    assert!(done.pause < crate::limits::BUSY_TIMEOUT / 2, "{done:?}");
    other.execute_batch("COMMIT").unwrap();
    let parts = &bare.parts.writer;
    let done = finish(&parts.connection, &parts.readers, &parts.gauge, WAL_FILE_KEPT).unwrap();
    assert!(done.emptied, "{done:?}");
    assert_eq!(bare.ask("SELECT count(*) FROM t"), "400");
}

#[test]
fn tier2_the_wal_stays_bounded_under_concurrent_writes_and_reads() {
    const TRIGGER: u64 = 1 << 20;
    /// The minimum and maximum number of transactions: the reader may block many last steps.
    const TRANSACTIONS: std::ops::RangeInclusive<u64> = 200..=5000;
    let mut bare = BareDatabase::with(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, data BLOB);
         INSERT INTO t (id, data) VALUES (1, 'x')",
    );
    let readers = bare.parts.readers.clone();
    let (stop, want_finish) = (AtomicBool::new(false), AtomicBool::new(false));
    let (largest, mut restarts, mut written) = (AtomicU64::new(0), 0, 0);
    let mut is_bounded = false;
    thread::scope(|scope| {
        scope.spawn(|| {
            while !stop.load(Ordering::Relaxed) {
                let outcomes = read(&readers, &["SELECT id FROM t WHERE id = 1"]);
                assert_eq!(single(&outcomes[0]), Ok(Value::Integer(1)));
            }
        });
        let crate::database::Parts { writer, checkpointer, .. } = &mut bare.parts;
        let (stop, want_finish, largest) = (&stop, &want_finish, &largest);
        scope.spawn(move || {
            while !stop.load(Ordering::Relaxed) {
                largest.fetch_max(checkpointer.wal_bytes(), Ordering::Relaxed);
                let is_due = checkpointer.wal_bytes() > TRIGGER;
                if is_due && checkpointer.backfill_within(4 * TRIGGER).unwrap().nearly_done {
                    want_finish.store(true, Ordering::Relaxed);
                }
                thread::sleep(Duration::from_millis(1));
            }
        });
        for index in 1..=*TRANSACTIONS.end() {
            writer.connection.execute_batch("BEGIN IMMEDIATE").unwrap();
            writer.connection.execute_batch(ROWS).unwrap();
            set_applied(writer, index).unwrap();
            writer.connection.execute_batch("COMMIT").unwrap();
            if want_finish.swap(false, Ordering::Relaxed) {
                let finish =
                    finish(&writer.connection, &writer.readers, &writer.gauge, WAL_FILE_KEPT)
                        .unwrap();
                restarts += u64::from(finish.restarts);
            }
            written = index * 200 * 1000;
            is_bounded = restarts > 0 && largest.load(Ordering::Relaxed) < written / 2;
            if is_bounded && index >= *TRANSACTIONS.start() {
                break;
            }
        }
        stop.store(true, Ordering::Relaxed);
    });
    assert!(is_bounded, "{restarts} restarts, the WAL held {largest:?} of {written} bytes");
    assert_eq!(bare.ask("PRAGMA integrity_check"), "ok");
}

/// A disk whose syncs block while the lock is held.
#[derive(Default)]
struct BlockingDisk {
    lock: Mutex<()>,
    syncs: AtomicU64,
}

impl FaultHook for BlockingDisk {
    fn before(&self, operation: &FileOperation<'_>) -> Verdict {
        if operation.kind == OperationKind::Sync && thread::current().name() == Some("folding") {
            self.syncs.fetch_add(1, Ordering::Relaxed);
            drop(self.lock.lock());
        }
        Verdict::Proceed
    }
}

#[test]
fn a_writer_that_outruns_the_disk_waits_at_the_limit() {
    const GROWTH: u64 = 2 << 20;
    let directory = tempfile::tempdir().unwrap();
    let disk = Arc::new(BlockingDisk::default());
    let faults = Some(FaultDisk::new(Arc::<BlockingDisk>::clone(&disk)));
    let options = crate::Options { faults, ..options_in(&directory) };
    let mut bare = BareDatabase { parts: open_parts(&options).unwrap(), options, directory };
    bare.apply(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, data BLOB)");
    let size = bare.parts.checkpointer.wal_size();
    let limit = size.bytes() + GROWTH;
    let wait_until = |is_so: &dyn Fn() -> bool| {
        let began = Instant::now();
        while !is_so() {
            assert!(
                began.elapsed() < Duration::from_secs(120),
                "the fold or the writer stands still"
            );
            thread::sleep(Duration::from_millis(1));
        }
    };
    let reached = thread::scope(|scope| {
        let crate::database::Parts { writer, checkpointer, .. } = &mut bare.parts;
        let hang = disk.lock.lock().unwrap();
        let folding = thread::Builder::new().name("folding".to_owned());
        folding.spawn_scoped(scope, || checkpointer.backfill_within(GROWTH).unwrap()).unwrap();
        wait_until(&|| disk.syncs.load(Ordering::Relaxed) > 0);
        scope.spawn(move || (0..40).for_each(|_| writer.connection.execute_batch(ROWS).unwrap()));
        wait_until(&|| size.bytes() > limit);
        // Give a writer that fails to wait enough time to show it.
        thread::sleep(Duration::from_millis(300));
        let reached = size.bytes();
        drop(hang);
        reached
    });
    assert!(reached < limit + 300_000, "one transaction beyond {limit}, not {reached}");
    assert_eq!(bare.ask("SELECT count(*) FROM t"), "8000");
}

#[test]
fn make_durable_returns_the_last_applied_entry() {
    let mut bare = BareDatabase::with("CREATE TABLE t (id INTEGER PRIMARY KEY, data BLOB)");
    assert_eq!(bare.parts.checkpointer.make_durable().unwrap(), None);
    bare.apply(7, ROWS);
    let durable = bare.parts.checkpointer.make_durable().unwrap();
    assert_eq!(durable, Some(EntryId { term: 1, index: 7 }));
    // The writer's open transaction is not included.
    bare.write("BEGIN IMMEDIATE; DELETE FROM t");
    set_applied(&mut bare.parts.writer, 8).unwrap();
    let durable = bare.parts.checkpointer.make_durable().unwrap();
    assert_eq!(durable, Some(EntryId { term: 1, index: 7 }));
}

#[test]
fn images_depend_on_the_data_and_not_on_checkpoints() {
    let (mut left, mut right) = (grown(3), grown(3));
    // Same seed and clock, so both engines generate the same random bytes.
    let before = left.parts.checkpointer.image().unwrap();
    assert_eq!(before, right.parts.checkpointer.image().unwrap());
    assert_eq!(before.applied, Some(EntryId { term: 1, index: 3 }));
    left.parts.checkpointer.backfill().unwrap();
    let backfilled = left.parts.checkpointer.image().unwrap();
    assert_eq!(backfilled, before);
    assert_eq!(backfilled.checksum(), before.checksum());
    right.apply(4, "UPDATE t SET data = x'00' WHERE id = 1");
    left.apply(4, "UPDATE t SET data = x'01' WHERE id = 1");
    let (left, right) =
        (left.parts.checkpointer.image().unwrap(), right.parts.checkpointer.image().unwrap());
    assert_ne!(left.checksum(), right.checksum());
    assert_eq!(left.differing_pages(&right).len(), 1, "{:?}", left.differing_pages(&right));
}

#[test]
fn free_pages_and_the_change_counter_do_not_count() {
    let (mut left, mut right) = (grown(2), grown(2));
    // One engine spills pages that the other never wrote; both end with the same free pages.
    left.write("UPDATE t SET data = zeroblob(1000)");
    left.write("DELETE FROM t");
    right.write("DELETE FROM t");
    let (left, right) =
        (left.parts.checkpointer.image().unwrap(), right.parts.checkpointer.image().unwrap());
    assert_eq!(left.differing_pages(&right), Vec::<usize>::new());
    assert!(left.pages.len() > 50);
}
