//! Disk use stays bounded under endless small writes, also with a reader held open.

use std::{
    fs,
    path::Path,
    sync::{Arc, mpsc},
    thread::{self, JoinHandle},
    time::Duration,
};

use futures_util::future::join_all;
use rq_sql::{Column, End, Outcome, ResultSink, Rights, SinkError, Statement, Value, ValueRef};
use rq_sqlite::{Query, QueryEnd, QueryError, Readers};
use tempfile::tempdir;

use crate::{
    Environment, Node, Request,
    testing::simulator::{
        node::{
            TEST_TIMEOUT, done, number, open, options, simulated, simulated_runtime, wait_ready,
            with_parameters, write,
        },
        seeded::SteadyClock,
        threads::use_threads,
    },
};

/// A read that blocks at its first row until it is released.
struct Held {
    release: mpsc::Sender<()>,
    thread: JoinHandle<Result<Option<String>, QueryError>>,
}

struct BlockingSink {
    reached: mpsc::Sender<()>,
    released: mpsc::Receiver<()>,
    error: Option<String>,
}

impl ResultSink for BlockingSink {
    fn columns(&mut self, _: &[Column]) {}

    fn row(&mut self, _: &[ValueRef<'_>]) -> Result<(), SinkError> {
        // After the first row the channel is closed, so the read is no longer blocked.
        if self.reached.send(()).is_ok() && self.released.recv().is_ok() {
            unreachable!("release is only ever dropped");
        }
        Ok(())
    }

    fn end(&mut self, end: End, _: Duration) {
        if let End::Error(error) = end {
            self.error = Some(error.message);
        }
    }

    fn reset(&mut self) {}
}

/// Begins a read and waits until it has its first row.
fn hold(readers: &Readers, sql: &str) -> Held {
    let (readers, statements) = (readers.clone(), [Statement::new(sql)]);
    let (reached, began) = mpsc::channel();
    let (release, released) = mpsc::channel();
    let thread = thread::spawn(move || {
        let query = Query { transaction: true, ..Query::new(&statements, &Rights::Unrestricted) };
        let mut sink = BlockingSink { reached, released, error: None };
        assert_eq!(readers.query(&query, &mut sink)?, QueryEnd::Done);
        Ok(sink.error)
    });
    began.recv().expect("the read has rows");
    Held { release, thread }
}

impl Held {
    /// Releases the read, and returns the error with which it fails.
    fn end(self) -> Result<Option<String>, QueryError> {
        drop(self.release);
        self.thread.join().unwrap()
    }
}

/// The total size of the files in a directory.
fn bytes_in(directory: &Path) -> u64 {
    let length = |entry: fs::DirEntry| entry.metadata().unwrap().len();
    fs::read_dir(directory).unwrap().map(|entry| length(entry.unwrap())).sum()
}

#[test]
fn the_log_is_purged_under_small_writes_while_a_reader_is_open() {
    const SEGMENT_BYTES: u64 = 64 << 10;
    let directory = tempdir().unwrap();
    let mut small = options(directory.path());
    small.log.segment_bytes = SEGMENT_BYTES;
    small.snapshots.entries = 50;
    small.snapshots.interval = Duration::from_secs(1);
    small.snapshots.trailing_entries = 20;
    simulated_runtime().block_on(async {
        let node = Node::open_alone(small, simulated(3)).await.unwrap();
        wait_ready(&node).await;
        done(&node, &["CREATE TABLE t (x)", "INSERT INTO t VALUES (1), (2)"]).await;
        let held = hold(&node.inner().state.engine.readers, "SELECT x FROM t");
        let mut written = 0;
        for _ in 0..60 {
            for _ in 0..10 {
                let insert = write(&["INSERT INTO t VALUES (hex(randomblob(8)))"]);
                let padded = with_parameters("SELECT ?", vec![Value::Blob(vec![7; 4000])]);
                let mut requests = vec![insert];
                requests[0].statements.push(padded);
                written += 4000;
                for end in join_all(requests.into_iter().map(|one| node.execute_here(one))).await {
                    end.unwrap();
                }
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
            let bytes = bytes_in(&directory.path().join("raft"));
            assert!(bytes < 8 * SEGMENT_BYTES, "{bytes} bytes of log after {written}");
        }
        assert!(written > 30 * SEGMENT_BYTES);
        assert!(node.status().raft.first_log_index > 500);
        assert_eq!(held.end(), Ok(None), "it was not disturbed");
        assert_eq!(number(&node, "SELECT count(*) FROM t").await, 602);
    });
}

#[tokio::test(start_paused = true)]
async fn an_oversized_log_is_purged_regardless_of_other_thresholds() {
    use_threads();
    let directory = tempdir().unwrap();
    let mut small = options(directory.path());
    small.log.segment_bytes = 64 << 10;
    small.snapshots.log_bytes_max = 256 << 10;
    small.snapshots.trailing_entries = u64::MAX;
    let node = open(small).await;
    done(&node, &["CREATE TABLE t (x)"]).await;
    let began = tokio::time::Instant::now();
    let mut purged = false;
    while !purged && began.elapsed() < TEST_TIMEOUT {
        let values = vec![Value::Blob((0..9000).map(|i: u32| i.to_le_bytes()[0] ^ 91).collect())];
        let statements = vec![with_parameters("INSERT INTO t VALUES (?)", values)];
        node.execute_here(Request::execute(statements, Rights::Unrestricted)).await.unwrap();
        purged = node.status().raft.first_log_index > 2;
    }
    assert!(purged, "the log has {} bytes", node.status().raft.log_bytes);
    node.shutdown().await;
}

/// A reader of an old snapshot prevents WAL resets. Beyond the cap it is cancelled, and the WAL shrinks again.
#[tokio::test(start_paused = true)]
async fn a_reader_that_pins_the_wal_beyond_its_cap_is_cancelled() {
    use_threads();
    let directory = tempdir().unwrap();
    let mut small = options(directory.path());
    small.limits.wal_bytes_max = 18 << 20;
    let node = open(small).await;
    done(&node, &["CREATE TABLE t (x)", "INSERT INTO t VALUES (1), (2)"]).await;
    // The query runs long enough after its first row to notice the cancellation.
    let sql = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 100000)
         SELECT i FROM t, c";
    let held = hold(&node.inner().state.engine.readers, sql);
    let engine = &node.inner().state.engine;
    while engine.wal_bytes() < 20 << 20 {
        done(&node, &["INSERT INTO t VALUES (zeroblob(1000000))"]).await;
    }
    let cancelled = || node.counters()["db"]["reads_cancelled"];
    let began = tokio::time::Instant::now();
    while cancelled() == 0 && began.elapsed() < TEST_TIMEOUT {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert!(cancelled() > 0, "the oldest read is cancelled");
    assert_ne!(held.end(), Ok(None));
    // The next commit after a complete checkpoint resets the WAL.
    let began = tokio::time::Instant::now();
    while engine.wal_bytes() > 18 << 20 && began.elapsed() < TEST_TIMEOUT {
        done(&node, &["INSERT INTO t VALUES (1)"]).await;
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert!(engine.wal_bytes() < 18 << 20, "{} bytes", engine.wal_bytes());
    node.shutdown().await;
}

/// A statement that hits its page limit has grown the WAL file, although none of it is in use.
#[tokio::test(start_paused = true)]
async fn wal_space_of_a_rejected_statement_is_freed() {
    use_threads();
    let directory = tempdir().unwrap();
    let mut small = options(directory.path());
    small.budget.pages = 30_000;
    let node = open(small).await;
    done(&node, &["CREATE TABLE t (x)"]).await;
    let large = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 150)
         INSERT INTO t SELECT zeroblob(1000000) FROM c";
    let engine = &node.inner().state.engine;
    let refused = node.execute_here(write(&[large])).await.unwrap();
    let Outcome::Error(error) = &refused.results[0].outcome else { panic!("{refused:?}") };
    assert!(error.message.contains("more than 30000 pages"), "{error:?}");
    let began = tokio::time::Instant::now();
    while node.status().database.wal_bytes > 0 && began.elapsed() < TEST_TIMEOUT {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert_eq!(node.status().database.wal_bytes, 0);
    assert_eq!(engine.wal_file_bytes(), 0);
    done(&node, &["INSERT INTO t VALUES (1)"]).await;
    assert!(node.status().database.wal_bytes > 0);
    node.shutdown().await;
}

#[test]
fn maintenance_and_snapshots_happen_by_their_intervals_and_sizes() {
    let directory = tempdir().unwrap();
    let mut busy = options(directory.path());
    busy.auto_vacuum_interval = Duration::from_secs(10);
    busy.auto_optimize_interval = Duration::from_secs(20);
    busy.snapshots.interval = Duration::from_secs(5);
    busy.snapshots.wal_bytes = 1;
    simulated_runtime().block_on(async {
        let clock = Arc::new(SteadyClock(tokio::time::Instant::now()));
        let node = Node::open_alone(busy, Environment { clock, ..simulated(4) }).await.unwrap();
        wait_ready(&node).await;
        done(&node, &["CREATE TABLE t (x)"]).await;
        tokio::time::sleep(Duration::from_secs(65)).await;
        let counters = node.counters();
        let of = |map: &str, key: &str| counters[map][key];
        assert_eq!(of("store", "num_auto_vacuums"), 6, "{counters:#?}");
        assert_eq!(of("store", "num_auto_optimizes"), 3);
        assert!(of("store", "num_wal_snapshots") > 0);
        assert!(node.status().raft.snapshot_index > 0);
    });
}
