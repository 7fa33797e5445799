//! Every wait is bounded: rounds without a response, writes queued after a slow one, and small entries after a
//! disruptive request.

use std::{collections::BTreeMap, sync::mpsc, thread, time::Duration};

use futures_util::future::join_all;
use rq_sql::{Outcome, Rights, Value};
use tempfile::tempdir;

use crate::{
    CopyForm, EffectKnown, Error, Level, LoadProgress, Node, Replacement, Request, Route,
    base::command::step::{Part, ReplacementStep},
    serving::read::gather::ValueCollector,
    testing::{
        scenarios::behaviour::{declare_cheap, until},
        simulator::{
            node::{
                TEST_TIMEOUT, Written, done, number, open, options, reading, simulated,
                simulated_runtime, wait_ready, with_parameters, write,
            },
            threads::use_threads,
        },
    },
};

/// Keeps the applier busy until it is dropped, as a statement that takes long would.
pub(super) struct Busy {
    release: Option<mpsc::Sender<()>>,
    thread: Option<thread::JoinHandle<()>>,
}

impl Busy {
    /// Returns once the applier is busy.
    pub(super) fn keep(node: &Node) -> Self {
        let applier = node.inner().state.engine.applier.clone();
        let (release, released) = mpsc::channel::<()>();
        let (begun, began) = mpsc::channel();
        let thread = thread::spawn(move || {
            let wait = move |_: &mut rq_sqlite::Writer| {
                begun.send(()).expect("the test waits for it");
                // Nothing is ever sent: the error from dropping the sender releases the applier.
                let _ = released.recv();
            };
            assert!(applier.with_writer(wait).is_some(), "the applier has not stopped");
        });
        began.recv().expect("the applier takes it up");
        Self { release: Some(release), thread: Some(thread) }
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        drop(self.release.take());
        if let Some(thread) = self.thread.take() {
            thread.join().expect("it only waits");
        }
    }
}

/// A write of about a thousand bytes into `t (x, y)`.
pub(super) fn padded(key: i64) -> Request {
    let values = vec![Value::Integer(key), Value::Blob(vec![0; 1000])];
    let statements = vec![with_parameters("INSERT INTO t VALUES (?, length(?))", values)];
    Request::execute(statements, Rights::Unrestricted)
}

fn plain(key: i64) -> Request {
    let statements = vec![with_parameters("INSERT INTO t VALUES (?)", vec![Value::Integer(key)])];
    Request::execute(statements, Rights::Unrestricted)
}

#[tokio::test(start_paused = true)]
async fn a_round_without_a_response_times_out_for_all_its_reads() {
    use_threads();
    let directory = tempdir().unwrap();
    let node = open(options(directory.path())).await;
    done(&node, &["CREATE TABLE t (x)"]).await;
    let busy = Busy::keep(&node);
    let strong = |timeout| Request { timeout, ..reading("SELECT count(*) FROM t", Level::Strong) };
    let ask = |read| node.query_here(read, ValueCollector::default());
    let began = tokio::time::Instant::now();
    let hasty = ask(strong(Some(Duration::from_millis(50)))).await.map(|(found, _)| found.values);
    assert_eq!(hasty, Err(Error::DeadlineExceeded));
    let waited = began.elapsed();
    assert!(waited >= Duration::from_millis(50) && waited < Duration::from_secs(1), "{waited:?}");
    let reads = join_all([None, None, None].map(|timeout| ask(strong(timeout))));
    let (ends, ()) = tokio::join!(reads, tokio::time::advance(Duration::from_secs(29)));
    for end in ends {
        let error = end.map(|(found, _)| found.values).unwrap_err();
        assert_eq!(error, Error::DeadlineExceeded, "the default timeout is bounded as well");
        assert_eq!(error.outcome(), EffectKnown::NotDone);
    }
    assert!(began.elapsed() < Duration::from_secs(70), "{:?}", began.elapsed());
    // Weaker consistency levels need no confirmation round.
    let (found, _) = ask(reading("SELECT count(*) FROM t", Level::Weak)).await.unwrap();
    assert_eq!(found.values, [Value::Integer(0)]);
    drop(busy);
    assert_eq!(number(&node, "SELECT count(*) FROM t").await, 0, "later rounds succeed");
    node.shutdown().await;
}

/// Otherwise a load could replace a write that its copy of the database lacks.
#[tokio::test(start_paused = true)]
async fn the_change_mark_waits_for_writes_in_flight() {
    use_threads();
    let directory = tempdir().unwrap();
    let node = open(options(directory.path())).await;
    done(&node, &["CREATE TABLE t (x)"]).await;
    let busy = Busy::keep(&node);
    let mark = node.inner().serving.writes.batcher.change_mark();
    let written = {
        let node = node.clone();
        tokio::spawn(async move { node.execute_here(plain(1)).await })
    };
    until("it is proposed", || node.inner().serving.writes.batcher.change_mark() != mark).await;
    let looked = {
        let node = node.clone();
        tokio::spawn(async move {
            node.inner()
                .serving
                .loads
                .step_here(ReplacementStep::new(0, Part::ChangeMark), None)
                .await
        })
    };
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert!(!looked.is_finished());
    drop(busy);
    assert_eq!(looked.await.unwrap(), Ok(node.inner().serving.writes.batcher.change_mark()));
    assert_eq!(number(&node, "SELECT count(*) FROM t").await, 1);
    written.await.unwrap().unwrap();
    node.shutdown().await;
}

/// Simulates a client that disconnects.
#[tokio::test(start_paused = true)]
async fn a_load_is_aborted_when_its_client_disconnects() {
    use_threads();
    let directory = tempdir().unwrap();
    let node = open(options(directory.path())).await;
    let copy =
        node.copy_database(CopyForm::Rollback, false, TEST_TIMEOUT).await.unwrap().into_file();
    done(&node, &["CREATE TABLE t (x)"]).await;
    let busy = Busy::keep(&node);
    let load = {
        let node = node.clone();
        tokio::spawn(async move {
            let (replacement, progress) = (Replacement::Database(copy), LoadProgress::default());
            node.replace_database(replacement, &Route::HERE, &progress).await
        })
    };
    tokio::time::sleep(Duration::from_millis(200)).await;
    load.abort();
    drop(busy);
    assert!(load.await.unwrap_err().is_cancelled());
    until("its file is gone", || node.inner().state.engine.incoming_loads.needed_from().is_none())
        .await;
    assert_eq!(number(&node, "SELECT count(*) FROM t").await, 0);
    node.shutdown().await;
}

/// A read whose entries are not applied in time reports that.
#[tokio::test(start_paused = true)]
async fn a_linearizable_read_ends_when_what_it_must_see_is_not_applied_in_time() {
    use_threads();
    let directory = tempdir().unwrap();
    let node = open(options(directory.path())).await;
    let index = done(&node, &["CREATE TABLE t (x)"]).await.index;
    let busy = Busy::keep(&node);
    let written = {
        let node = node.clone();
        tokio::spawn(async move { node.execute_here(plain(1)).await })
    };
    until("it is committed", || node.inner().replication.consensus.view().commit_index > index)
        .await;
    let linearizable_timeout = Duration::from_millis(50);
    let read = reading("SELECT count(*) FROM t", Level::Linearizable);
    let early = Request { linearizable_timeout, ..read.clone() };
    let end =
        node.query_here(early, ValueCollector::default()).await.map(|(found, _)| found.values);
    assert_eq!(end, Err(Error::WaitTimeout { index: index + 1 }));
    drop(busy);
    let (found, _) = node.query_here(read, ValueCollector::default()).await.unwrap();
    assert_eq!(found.values, [Value::Integer(1)]);
    assert_eq!(written.await.unwrap().unwrap().index, index + 1);
    node.shutdown().await;
}

/// Backlog capacity is released with the response, not at commit. Otherwise writes would pile up without limit between
/// log and database during a slow statement.
#[tokio::test(start_paused = true)]
async fn committed_but_unapplied_writes_count_towards_the_backlog() {
    const BACKLOG_CAPACITY: u64 = 16 << 10;
    use_threads();
    let directory = tempdir().unwrap();
    let mut small = options(directory.path());
    small.limits.backlog_bytes_max = BACKLOG_CAPACITY;
    small.limits.enqueue_timeout = Duration::from_millis(200);
    let node = open(small).await;
    let index = done(&node, &["CREATE TABLE t (x, y)"]).await.index;
    declare_cheap(&node, &padded(0));
    let busy = Busy::keep(&node);
    let send = |key| {
        let node = node.clone();
        tokio::spawn(async move { node.execute_here(padded(key)).await })
    };
    // Send the writes one at a time, so that each can be committed before the next.
    let mut sent = Vec::new();
    for key in 0..60 {
        sent.push(send(key));
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    until("some are committed", || node.inner().replication.consensus.view().commit_index > index)
        .await;
    let over = |one: &tokio::task::JoinHandle<Result<Written, Error>>| one.is_finished();
    until("the others are refused", || sent.iter().filter(|one| over(one)).count() >= 44).await;
    drop(busy);
    let mut accepted = 0;
    for end in sent {
        match tokio::time::timeout(TEST_TIMEOUT, end).await.expect("it ends").unwrap() {
            Ok(_) => accepted += 1,
            Err(error) => {
                // The error also names the blocked entry, once that counts as a long write.
                assert!(error.to_string().starts_with(&Error::EnqueueTimeout.to_string()));
                assert_eq!(error.outcome(), EffectKnown::NotDone);
                assert!(error.is_retryable() && error.retry_after().is_some());
            }
        }
    }
    assert!((8..=16).contains(&accepted), "{accepted} of about 1,000 bytes in {BACKLOG_CAPACITY}");
    assert_eq!(number(&node, "SELECT count(*) FROM t").await, accepted);
    done(&node, &["INSERT INTO t VALUES (0, 0)"]).await;
    node.shutdown().await;
}

/// The number of requests in each log entry of a group of writes, in log order.
fn sizes(ends: Vec<Result<Written, Error>>) -> Vec<usize> {
    let mut entries = BTreeMap::new();
    for end in ends {
        *entries.entry(end.unwrap().index).or_insert(0) += 1;
    }
    entries.into_values().collect()
}

#[test]
fn after_an_unforeseen_disruption_entries_stay_small_for_a_while() {
    let directory = tempdir().unwrap();
    simulated_runtime().block_on(async {
        let node = Node::open_alone(options(directory.path()), simulated(8)).await.unwrap();
        wait_ready(&node).await;
        done(&node, &["CREATE TABLE t (x UNIQUE ON CONFLICT ROLLBACK)"]).await;
        done(&node, &["INSERT INTO t VALUES (0)"]).await;
        let mut key = 0;
        let mut group = |count: i64| {
            let first = key + 1;
            key += count;
            join_all((first..=key).map(|key| node.execute_here(plain(key))))
        };
        let before = sizes(group(200).await);
        assert!(before.iter().any(|size| *size > 8), "{before:?}");
        // A distinct statement, so that `plain` is not marked as disruptive.
        let company = [write(&["INSERT INTO t VALUES (0)"]), plain(-1), plain(-2)];
        let ends = join_all(company.map(|write| node.execute_here(write))).await;
        let ends: Vec<_> = ends.into_iter().map(Result::unwrap).collect();
        assert!(matches!(ends[0].results[0].outcome, Outcome::Error(_)), "{ends:?}");
        assert_eq!(ends[0].index, ends[2].index, "nobody foresaw it");
        let cautious = sizes(group(64 * 8 + 200).await);
        assert!(cautious.len() > 64, "{cautious:?}");
        assert!(cautious[..64].iter().all(|size| *size <= 8), "{cautious:?}");
        assert!(cautious[64..].iter().any(|size| *size > 8), "it passes: {cautious:?}");
        let everything = 1 + 200 + 2 + 64 * 8 + 200;
        assert_eq!(number(&node, "SELECT count(*) FROM t").await, everything);
    });
}
