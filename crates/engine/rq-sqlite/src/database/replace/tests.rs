//! Tests for replacing the file of an open database: handles stay valid, reads wait, and a crash leaves the old file or
//! the new.

use std::{
    fs,
    os::unix::fs::FileExt as _,
    sync::{Mutex, atomic::AtomicU64},
    thread,
};

use rq_sql::Value;
use tempfile::TempDir;

use super::*;
use crate::{
    Database, Entry, EntryRequest, FaultDisk, FaultHook, FileOperation, Image, NEWEST_RULES,
    Operation, PageReadError, PageSnapshot, Settings, Verdict,
    entry::{Budget, EntryId, Mode},
    testing::{options_in, read, single},
};

/// A database whose writer and checkpointer can be closed and reopened.
struct TestDatabase {
    writer: Option<Writer>,
    checkpointer: Option<Checkpointer>,
    readers: Readers,
    replacer: Replacer,
    directory: TempDir,
    /// The seed of all entries. That of the first one determines the file ID.
    seed: u8,
}

impl TestDatabase {
    fn new(faults: Option<Arc<FaultDisk>>) -> Self {
        let directory = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
        Self::in_directory(directory, faults)
    }

    fn in_directory(directory: TempDir, faults: Option<Arc<FaultDisk>>) -> Self {
        let options = Options { faults, ..options_in(&directory) };
        let Database { writer, checkpointer, readers, replacer, .. } =
            Database::open(&options, WriterOptions::default()).unwrap();
        let (writer, checkpointer) = (Some(writer), Some(checkpointer));
        Self { writer, checkpointer, readers, replacer, directory, seed: 1 }
    }

    fn apply(&mut self, sql: &[&str]) {
        let writer = self.writer.as_mut().unwrap();
        let index = writer.applied().map_or(1, |applied| applied.index + 1);
        let statements = sql.iter().copied().map(rq_sql::Statement::new).collect();
        let requests = [EntryRequest { mode: Mode::Execute, transaction: false, statements }];
        let budget = Budget { steps: 0, pages: 0, memory: 0 };
        let entry = Entry {
            id: EntryId { term: 1, index },
            clock_ms: 0,
            seed: [self.seed; 16],
            settings: Settings { foreign_keys: false, budget },
            rules: NEWEST_RULES,
            extensions: &[],
            floors: &[],
            space: None,
            operation: Operation::Batch(&requests),
        };
        let applied = writer.apply(&entry, true).unwrap();
        assert_eq!(applied.requests[0].error, None);
    }

    /// Copies the pages to a file, and returns it with the page checksums.
    fn copy(&self) -> (TempDir, Arrival, Vec<u128>) {
        let directory = tempfile::tempdir_in(self.directory.path()).unwrap();
        let path = directory.path().join("in coming?.sqlite");
        let file = fs::File::create(&path).unwrap();
        let mut reader = self.readers.page_reader().unwrap();
        let PageSnapshot { state, page_size, page_count } = reader.begin().unwrap();
        let write = |number: u32, data: &[u8]| {
            file.write_all_at(data, u64::from(number - 1) * u64::from(page_size)).unwrap();
        };
        reader.read(1..=page_count, write).unwrap();
        let checksums = reader.checksums(1, page_count).unwrap();
        assert_eq!(checksums.len(), usize::try_from(page_count).unwrap());
        reader.end();
        (directory, Arrival { path, state }, checksums)
    }

    fn replace(&mut self, arrival: &Arrival) -> Result<ReplaceReport, ReplaceError> {
        self.replacer.replace(&mut self.writer, &mut self.checkpointer, arrival)
    }

    fn count(&self) -> i64 {
        match single(&read(&self.readers, &["SELECT count(*) FROM t"])[0]).unwrap() {
            Value::Integer(count) => count,
            other => panic!("{other:?}"),
        }
    }

    fn image(&mut self) -> Image {
        self.checkpointer.as_mut().unwrap().image().unwrap()
    }
}

/// A small database with some free pages and some frames in its WAL.
fn old() -> TestDatabase {
    filled(None, 30)
}

fn filled(faults: Option<Arc<FaultDisk>>, rows: u64) -> TestDatabase {
    let mut open = TestDatabase::new(faults);
    fill(&mut open, rows);
    open
}

fn fill(open: &mut TestDatabase, rows: u64) {
    open.apply(&["CREATE TABLE t (id INTEGER PRIMARY KEY, x)"]);
    for _ in 0..rows {
        open.apply(&["INSERT INTO t (x) VALUES (randomblob(1500))"]);
    }
    open.apply(&["CREATE TABLE gone AS SELECT randomblob(50000)"]);
    open.apply(&["DROP TABLE gone"]);
}

/// Another node's database. It has another file ID, as after a load.
struct NewerDatabase {
    file: PathBuf,
    state: StoredState,
    image: Image,
    _directory: TempDir,
}

impl NewerDatabase {
    fn new() -> Self {
        Self::with_rows(60)
    }

    fn with_rows(rows: u64) -> Self {
        let mut newer = TestDatabase { seed: 2, ..TestDatabase::new(None) };
        fill(&mut newer, rows);
        let (copy, arrival, _) = newer.copy();
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("newer");
        fs::copy(&arrival.path, &file).unwrap();
        drop(copy);
        Self { file, state: arrival.state, image: newer.image(), _directory: directory }
    }

    /// Copies the file into the directory of `open`.
    fn bring(&self, open: &TestDatabase) -> (TempDir, Arrival) {
        let directory = tempfile::tempdir_in(open.directory.path()).unwrap();
        let path = directory.path().join("arrival");
        fs::copy(&self.file, &path).unwrap();
        (directory, Arrival { path, state: self.state.clone() })
    }
}

/// A newer database, copied into the directory of `open`.
fn newer(open: &TestDatabase) -> (TempDir, Arrival, Image) {
    let newer = NewerDatabase::new();
    let (directory, arrival) = newer.bring(open);
    (directory, arrival, newer.image)
}

#[test]
fn all_handles_use_the_new_file() {
    let mut open = old();
    let size = open.checkpointer.as_ref().unwrap().wal_size();
    assert_eq!(open.count(), 30);
    let (_directory, arrival, expected) = newer(&open);
    let replaced = open.replace(&arrival).unwrap();
    assert_eq!(replaced.state, arrival.state);
    assert!(!arrival.path.exists());
    assert_eq!(open.image(), expected);
    assert_eq!(open.count(), 60);
    assert_eq!(size.bytes(), 0);
    open.apply(&["INSERT INTO t (x) VALUES (randomblob(9000))"]);
    assert!(size.bytes() > 9000);
    assert_eq!(open.count(), 61);
    open.checkpointer.as_mut().unwrap().backfill().unwrap();
    open.writer.as_mut().unwrap().finish_checkpoint(u64::MAX).unwrap();
    let before = open.image();
    let TestDatabase { directory, readers, replacer, writer, checkpointer, .. } = open;
    drop((readers, replacer, writer, checkpointer));
    let mut again = TestDatabase::in_directory(directory, None);
    assert_eq!(again.image(), before);
}

#[test]
fn reads_in_flight_end_or_are_cancelled_and_new_ones_wait() {
    let mut open = old();
    let (_directory, arrival, _) = newer(&open);
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        let endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c)
                       SELECT count(*) FROM c";
        let readers = open.readers.clone();
        let cancelled = scope.spawn(move || read(&readers, &[endless]));
        while open.readers.status().busy == 0 {
            thread::yield_now();
        }
        let (readers, stop) = (open.readers.clone(), &stop);
        let short = scope.spawn(move || {
            let mut counts = Vec::new();
            while counts.is_empty() || !stop.load(Ordering::Relaxed) {
                match single(&read(&readers, &["SELECT count(*) FROM t"])[0]) {
                    Ok(count) => counts.push(count),
                    // On a busy machine, even a short read can outlast the grace period.
                    Err(message) => assert!(message.contains("replaced"), "{message}"),
                }
            }
            counts
        });
        open.replace(&arrival).unwrap();
        while open.readers.status().busy > 1 {
            thread::yield_now();
        }
        stop.store(true, Ordering::Relaxed);
        let told = cancelled.join().unwrap();
        let message = single(&told[0]).unwrap_err();
        assert!(message.contains("replaced"), "{message}");
        let mut counts = short.join().unwrap();
        counts.dedup();
        let (before, after) = (Value::Integer(30), Value::Integer(60));
        assert!([vec![before.clone(), after.clone()], vec![before], vec![after]].contains(&counts));
    });
    assert_eq!(open.count(), 60);
}

#[test]
fn page_readers_are_closed_and_can_be_reopened() {
    let mut open = old();
    let (_directory, arrival, _) = newer(&open);
    let mut reader = open.readers.page_reader().unwrap();
    reader.begin().unwrap();
    open.replace(&arrival).unwrap();
    assert_eq!(reader.checksums(1, 1), Err(PageReadError::Interrupted));
    assert_eq!(reader.begin(), Err(PageReadError::Interrupted));
    let mut reader = open.readers.page_reader().unwrap();
    assert_eq!(reader.begin().unwrap().state.applied, arrival.state.applied);
    drop((open.writer.take(), open.checkpointer.take()));
    open.readers.close(Duration::from_secs(1));
    assert_eq!(reader.begin(), Err(PageReadError::Interrupted));
    assert!(open.readers.page_reader().is_err());
}

#[test]
fn a_page_reader_sees_one_snapshot_during_writes() {
    let mut open = old();
    let before = open.image();
    let mut reader = open.readers.page_reader().unwrap();
    let snapshot = reader.begin().unwrap();
    assert_eq!(snapshot.state.applied, before.applied);
    open.apply(&["DELETE FROM t WHERE id % 2"]);
    open.apply(&["INSERT INTO t (x) VALUES (randomblob(90000))"]);
    let mut again = open.readers.page_reader().unwrap();
    let count = again.begin().unwrap().page_count;
    assert!(count > snapshot.page_count);
    let checksums = reader.checksums(1, count).unwrap();
    assert_eq!(checksums.len(), before.pages.len());
    let free = before.pages.iter().zip(&checksums).filter(|(one, other)| one != other).count();
    assert!((1..20).contains(&free), "only free pages count differently: {free}");
    assert_ne!(again.checksums(1, count).unwrap(), checksums);
}

#[test]
fn a_copy_of_all_pages_is_the_database() {
    let mut open = old();
    let expected = open.image();
    let (_directory, arrival, _) = open.copy();
    let bytes = fs::read(&arrival.path).unwrap();
    assert_eq!(bytes[18..20], [2, 2], "it is in WAL mode");
    let mut other = filled(None, 1);
    let arrival_path = other.directory.path().join("arrival");
    fs::copy(&arrival.path, &arrival_path).unwrap();
    other.replace(&Arrival { path: arrival_path, ..arrival }).unwrap();
    assert_eq!(other.image(), expected);
}

#[test]
fn an_unusable_file_changes_nothing() {
    let mut open = old();
    let before = open.image();
    let (directory, arrival, _) = newer(&open);
    let missing = directory.path().join("missing");
    let garbage = directory.path().join("garbage");
    fs::write(&garbage, [7; 8192]).unwrap();
    let foreign = directory.path().join("foreign");
    rusqlite::Connection::open(&foreign).unwrap().execute_batch("CREATE TABLE a (b)").unwrap();
    let index = arrival.state.applied.unwrap().index + 1;
    let state = StoredState { applied: Some(EntryId { term: 1, index }), ..arrival.state.clone() };
    let wrong = Arrival { state, ..arrival.clone() };
    let at = |path| Arrival { path, ..arrival.clone() };
    for unusable in [at(missing), at(garbage), at(foreign), wrong] {
        let error = open.replace(&unusable).unwrap_err();
        assert!(matches!(error, ReplaceError::Unusable(_)), "{error}");
        assert_eq!(open.image(), before);
    }
    open.replace(&arrival).unwrap();
}

/// A separate connection simulates another process.
#[test]
fn another_process_with_the_file_open_blocks_the_replacement() {
    let mut open = old();
    let mut before = open.image();
    let (_directory, arrival, expected) = newer(&open);
    let other_process =
        rusqlite::Connection::open(open.directory.path().join("db.sqlite")).unwrap();
    other_process.execute_batch("BEGIN; SELECT count(*) FROM t; COMMIT").unwrap();
    for transaction in ["BEGIN; SELECT count(*) FROM t", "COMMIT"] {
        other_process.execute_batch(transaction).unwrap();
        let error = open.replace(&arrival).unwrap_err();
        assert!(matches!(error, ReplaceError::NotDone(_)), "{error}");
        assert!(error.to_string().contains("another process"), "{error}");
        assert_eq!(open.image(), before, "it is as usable as before");
        open.apply(&["INSERT INTO t (x) VALUES (1)"]);
        before = open.image();
    }
    drop(other_process);
    open.replace(&arrival).unwrap();
    assert_eq!(open.image(), expected);
}

/// Injects a fault at the Nth operation.
#[derive(Default)]
struct NthFault {
    left: AtomicU64,
    armed: Mutex<Option<Verdict>>,
    trace: Mutex<Vec<String>>,
}

impl FaultHook for NthFault {
    fn before(&self, operation: &FileOperation<'_>) -> Verdict {
        let mut armed = self.armed.lock().unwrap();
        let Some(verdict) = *armed else { return Verdict::Proceed };
        self.trace.lock().unwrap().push(format!("{:?} {:?}", operation.file, operation.kind));
        if self.left.fetch_sub(1, Ordering::Relaxed) > 0 {
            return Verdict::Proceed;
        }
        *armed = None;
        verdict
    }
}

/// Checks that the database survives a fault after `after` operations. Returns whether the replacement has that many.
fn survives(
    newer: &NewerDatabase,
    is_mounted: bool,
    verdict: Verdict,
    after: u64,
    loss: Loss,
) -> bool {
    let hook = Arc::new(NthFault::default());
    let disk = FaultDisk::new(Arc::clone(&hook) as _);
    let mut open = filled(Some(Arc::clone(&disk)), 12);
    // A reader pins an old frame, so that the WAL cannot be backfilled until the readers are closed.
    let mut pinned = open.readers.page_reader().unwrap();
    pinned.begin().unwrap();
    open.apply(&["UPDATE t SET x = randomblob(1400)"]);
    let before = open.image();
    open.checkpointer.as_mut().unwrap().make_durable().unwrap();
    let (incoming, arrival) = newer.bring(&open);
    if is_mounted {
        disk.mount(incoming.path());
    }
    let expected = newer.image.clone();
    hook.left.store(after, Ordering::Relaxed);
    *hook.armed.lock().unwrap() = Some(verdict);
    let end = open.replace(&arrival);
    let happened = hook.armed.lock().unwrap().take().is_none();
    let case = || format!("{verdict:?} at {after}: {:?}", hook.trace.lock().unwrap().last());
    match &end {
        // The crash may come after the replacement, while the original of a copied file is removed.
        Ok(_) => assert!(disk.is_crashed() || open.image() == expected, "{}", case()),
        Err(ReplaceError::NotDone(_)) if !disk.is_crashed() => {
            assert_eq!(open.image(), before, "{}", case());
            open.replace(&arrival).unwrap();
            assert_eq!(open.image(), expected, "{}", case());
        }
        Err(ReplaceError::Closed { replaced, .. }) if !disk.is_crashed() => {
            let state = open.replacer.reopen(&mut open.writer, &mut open.checkpointer).unwrap();
            let image = if *replaced { &expected } else { &before };
            assert_eq!(state.applied, image.applied);
            assert_eq!(open.image(), *image, "{}", case());
        }
        Err(error) => assert!(happened, "{}: {error}", case()),
    }
    let TestDatabase { directory, readers, replacer, writer, checkpointer, .. } = open;
    drop((writer, checkpointer, readers, replacer, pinned));
    let mut chance = after;
    disk.lose_unsynced(&mut |_| {
        chance = chance.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963);
        match loss {
            Loss::Nothing => true,
            Loss::Everything => false,
            Loss::Some => chance >> 63 == 0,
        }
    })
    .unwrap();
    let mut again = TestDatabase::in_directory(directory, None);
    assert!(!local_copy_path(&again.replacer.options().path).exists(), "{}", case());
    let image = again.image();
    assert!(image == before || image == expected, "{} {loss:?}", case());
    if end.is_ok() {
        assert_eq!(image, expected, "{} {loss:?}", case());
    }
    let checked = read(&again.readers, &["PRAGMA integrity_check"]);
    assert_eq!(single(&checked[0]), Ok(Value::Text(b"ok".to_vec())), "{}", case());
    happened
}

/// How much unsynced data a power cut loses.
#[derive(Clone, Copy, Debug)]
enum Loss {
    Nothing,
    Everything,
    Some,
}

#[test]
fn tier2_a_crash_or_fault_at_each_operation_leaves_the_old_file_or_the_new() {
    inject_faults(&NewerDatabase::new(), false, &[Loss::Nothing, Loss::Everything, Loss::Some]);
}

/// A repair may bring a database that has applied the same entry as the one it replaces.
#[test]
fn a_crash_or_fault_during_a_repair_leaves_the_old_file_or_the_new() {
    inject_faults(&NewerDatabase::with_rows(13), false, &[Loss::Some]);
}

#[test]
fn tier2_a_crash_or_fault_while_a_file_comes_from_another_file_system_leaves_the_old_file_or_the_new()
 {
    inject_faults(&NewerDatabase::new(), true, &[Loss::Some]);
}

#[test]
fn a_removed_database_is_rescued_unless_its_directory_is_being_deleted() {
    for also_removed in [None, Some("scratch"), Some("db.sqlite.notes")] {
        let mut open = filled(None, 1);
        let path = |name: &str| open.directory.path().join(name);
        for name in also_removed.into_iter().chain(["db.sqlite"]) {
            fs::remove_file(path(name)).or_else(|_| fs::remove_dir(path(name))).unwrap();
        }
        open.writer.take().unwrap().close().unwrap();
        assert_eq!(path("rescued.sqlite").exists(), also_removed.is_none(), "{also_removed:?}");
        assert!(also_removed.is_none_or(|name| !path(name).exists()));
    }
}

#[test]
fn the_replaced_file_is_refused_once_the_new_one_has_been_opened() {
    let mut open = old();
    let (_kept, previous, _) = open.copy();
    let (_incoming, arrival, _) = newer(&open);
    open.replace(&arrival).unwrap();
    let TestDatabase { directory, readers, replacer, writer, checkpointer, .. } = open;
    drop((writer, checkpointer, readers, replacer));
    let options = options_in(&directory);
    fs::rename(previous.path, &options.path).unwrap();
    let error = Database::open(&options, WriterOptions::default()).unwrap_err();
    assert!(matches!(error, OpenError::Foreign { .. }), "{error}");
}

fn inject_faults(newer: &NewerDatabase, is_mounted: bool, losses: &[Loss]) {
    let verdicts = [Verdict::Crash, Verdict::Torn(100), Verdict::Fail, Verdict::DiskFull];
    for verdict in verdicts {
        for &loss in losses {
            let survives = |after: &u64| survives(newer, is_mounted, verdict, *after, loss);
            let operations = (0..).take_while(survives).count();
            assert!((8..200).contains(&operations), "{operations} operations");
        }
    }
}
