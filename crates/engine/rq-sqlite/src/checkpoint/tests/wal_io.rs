//! Tests of `wal_io.c`, which combines the reads and writes of consecutive frames.

use std::{
    fs,
    sync::{Arc, Mutex},
};

use rusqlite::{Connection, OpenFlags};

use crate::{
    database::open_parts,
    testing::{BareDatabase, options_in, plain_connection},
    vfs::{
        Vfs,
        faults::{FaultDisk, FaultHook, FileKind, FileOperation, OperationKind, Verdict},
    },
};

/// Writes a hundred pages.
const LARGE_ROW: &str = "CREATE TABLE t (data); INSERT INTO t VALUES (randomblob(400000))";

/// Records the lengths of the writes to one kind of file, and fails one of them.
struct WriteLog {
    file: FileKind,
    lengths: Mutex<Vec<usize>>,
    failing_write: Mutex<Option<usize>>,
}

impl FaultHook for WriteLog {
    fn before(&self, operation: &FileOperation<'_>) -> Verdict {
        let mut lengths = self.lengths.lock().unwrap();
        if let OperationKind::Write { length, .. } = operation.kind
            && operation.file == self.file
        {
            lengths.push(length);
            if *self.failing_write.lock().unwrap() == Some(lengths.len()) {
                return Verdict::DiskFull;
            }
        }
        Verdict::Proceed
    }
}

fn observed(file: FileKind, failing_write: Option<usize>) -> (BareDatabase, Arc<WriteLog>) {
    let directory = tempfile::tempdir().unwrap();
    let log =
        Arc::new(WriteLog { file, lengths: Mutex::default(), failing_write: Mutex::default() });
    let faults = Some(FaultDisk::new(Arc::<WriteLog>::clone(&log)));
    let options = crate::Options { faults, ..options_in(&directory) };
    let bare = BareDatabase { parts: open_parts(&options).unwrap(), options, directory };
    log.lengths.lock().unwrap().clear();
    *log.failing_write.lock().unwrap() = failing_write;
    (bare, log)
}

#[test]
fn a_commit_takes_few_writes_and_ends_with_its_header() {
    let commit = format!("BEGIN; {LARGE_ROW}; COMMIT");
    let (bare, log) = observed(FileKind::Wal, None);
    bare.write(&commit);
    let lengths = log.lengths.lock().unwrap().clone();
    assert!(lengths.len() < 12 && lengths.last() == Some(&24), "{lengths:?}");
    for failing_write in 1..=lengths.len() {
        let (bare, _) = observed(FileKind::Wal, Some(failing_write));
        assert!(bare.parts.writer.connection.execute_batch(&commit).is_err());
        assert_eq!(bare.ask("SELECT count(*) FROM sqlite_schema WHERE name = 't'"), "0");
    }
}

#[test]
fn a_checkpoint_takes_few_writes_and_reports_the_failure_of_each() {
    let fails = |failing_write: &usize| {
        let (mut bare, _) = observed(FileKind::Database, Some(*failing_write));
        bare.apply(1, LARGE_ROW);
        let before = bare.parts.checkpointer.image().unwrap();
        let has_failed = bare.parts.checkpointer.backfill().is_err();
        assert!(bare.parts.checkpointer.truncate_wal(std::time::Duration::ZERO).unwrap());
        assert_eq!(bare.reopen().parts.checkpointer.image().unwrap(), before);
        has_failed
    };
    let writes = (1..).take_while(fails).count();
    assert!((7..12).contains(&writes), "{writes}");
}

#[test]
fn spilled_and_rewritten_pages_of_every_size_are_recovered_and_checkpointed() {
    const CHANGES: &str = "BEGIN; CREATE TABLE t (id INTEGER PRIMARY KEY, data);
        WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300)
        INSERT INTO t SELECT i, replace(hex(zeroblob(1000)), '0', i) FROM n;
        UPDATE t SET data = replace(data, '1', 'a') WHERE id % 3 = 0; COMMIT;
        BEGIN; UPDATE t SET data = id || data; ROLLBACK;
        UPDATE t SET data = replace(data, '2', 'b') WHERE id % 40 < 9";
    let contents = |connection: &Connection| -> String {
        let query = "SELECT group_concat(data) || (SELECT * FROM pragma_integrity_check) FROM t";
        connection.query_row(query, [], |row| row.get(0)).unwrap()
    };
    let in_memory = plain_connection();
    in_memory.execute_batch(CHANGES).unwrap();
    let expected = contents(&in_memory);
    for page_size in (9..=16).map(|power| 1 << power) {
        for cache_pages in [5, 5000] {
            let directory = tempfile::tempdir().unwrap();
            let path = |name| directory.path().join(name);
            let vfs = Vfs::register(directory.path(), None, None).unwrap();
            let writer = Connection::open_with_flags_and_vfs(
                path("original"),
                OpenFlags::default(),
                vfs.name(),
            )
            .unwrap();
            writer.pragma_update(None, "page_size", page_size).unwrap();
            writer.pragma_update(None, "cache_size", cache_pages).unwrap();
            for (name, value) in [("journal_mode", "WAL"), ("wal_autocheckpoint", "0")] {
                writer.pragma_update_and_check(None, name, value, |_| Ok(())).unwrap();
            }
            writer.execute_batch(CHANGES).unwrap();
            fs::copy(path("original"), path("crashed")).unwrap();
            fs::copy(path("original-wal"), path("crashed-wal")).unwrap();
            drop(writer);
            assert!(!path("original-wal").exists());
            for name in ["crashed", "original"] {
                let is_intact = contents(&Connection::open(path(name)).unwrap()) == expected;
                assert!(is_intact, "{name}: {cache_pages} cached pages of {page_size} bytes");
            }
        }
    }
}
