//! A disk that fills while the node runs, and is then freed: accepted writes wait and complete, new writes are rejected
//! meanwhile, reads continue, and no restart is needed. Also a disk that fails, which stops the node.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use rq_sql::{Outcome, Rights, Value};
use rq_sqlite::SmallFile as _;
use tempfile::{TempDir, tempdir};
use tokio::task::JoinHandle;

use crate::{
    EffectKnown, Environment, Error, Impairment, Level, Node, Options, Request,
    replication::stores::MetadataFile,
    testing::{
        scenarios::behaviour::{declare_cheap, until},
        simulator::{
            node::{
                TEST_TIMEOUT, Written, done, number, options, values, wait_ready, with_parameters,
                write,
            },
            threads::use_threads,
            world::{Disks, Event, World},
        },
    },
};

/// A multi-threaded node on disks that can be filled.
async fn on_small_disk() -> (TempDir, Arc<World>, Node) {
    on_small_disk_with(|_| {}).await
}

async fn on_small_disk_with(change: impl FnOnce(&mut Options)) -> (TempDir, Arc<World>, Node) {
    let directory = tempdir().unwrap();
    let disks = Disks::new();
    let environment =
        Environment { execution: rq_storage::Execution::Threads, ..disks.environment(1) };
    let mut small = options(directory.path());
    small.log.segment_bytes = 64 << 10;
    change(&mut small);
    let node = Node::open_alone(small, environment).await.unwrap();
    wait_ready(&node).await;
    done(&node, &["CREATE TABLE t (x)"]).await;
    (directory, Arc::clone(&disks.world), node)
}

/// A write that cannot be compressed.
fn large(key: i64) -> Request {
    let mut state = key.unsigned_abs() + 1;
    let body = (0..20_000).map(|_| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        state.to_be_bytes()[0]
    });
    let values = vec![Value::Blob(body.collect())];
    let statements = vec![with_parameters("INSERT INTO t VALUES (?)", values)];
    Request::execute(statements, Rights::Unrestricted)
}

fn send(node: &Node, key: i64) -> JoinHandle<Result<Written, Error>> {
    let node = node.clone();
    tokio::spawn(async move { node.execute_here(large(key)).await })
}

async fn refused(node: &Node) {
    let error = node.execute_here(large(0)).await.unwrap_err();
    assert!(matches!(error, Error::DiskFull { .. }), "{error}");
    assert_eq!(error.outcome(), EffectKnown::NotDone);
}

async fn finish(node: &Node, waiting: JoinHandle<Result<Written, Error>>) {
    let end = tokio::time::timeout(TEST_TIMEOUT, waiting).await.expect("it goes on by itself");
    assert!(end.unwrap().is_ok());
    until("nothing is wrong any more", || node.status().impairments.is_empty()).await;
    done(node, &["INSERT INTO t VALUES (1)"]).await;
}

#[tokio::test(start_paused = true)]
async fn an_entry_waits_for_space_in_the_database() {
    use_threads();
    let (_directory, world, node) = on_small_disk().await;
    world.fill_database(true);
    let waiting = send(&node, 1);
    let stalled = || {
        let impairments = node.status().impairments;
        impairments.iter().any(|one| matches!(one, Impairment::ApplyStalled { .. }))
    };
    until("applying stalls", stalled).await;
    refused(&node).await;
    assert_eq!(
        values(&node, "SELECT count(*) FROM t", Level::None).await.unwrap(),
        [Value::Integer(0)]
    );
    assert!(!waiting.is_finished());
    world.fill_database(false);
    finish(&node, waiting).await;
    assert_eq!(number(&node, "SELECT count(*) FROM t").await, 2);
    node.shutdown().await;
}

/// A write waiting in the log would block votes.
#[tokio::test(start_paused = true)]
async fn a_write_to_a_full_log_is_rejected_and_raft_continues() {
    use_threads();
    let (_directory, world, node) = on_small_disk().await;
    world.fill_log(true);
    let mut accepted = 0;
    let error = loop {
        match tokio::time::timeout(TEST_TIMEOUT, node.execute_here(large(accepted))).await.unwrap()
        {
            Ok(_) => accepted += 1,
            Err(error) => break error,
        }
        assert!(accepted < 100, "the log grows without files");
    };
    assert!(accepted > 0, "there is room in the segments that exist");
    assert!(matches!(error, Error::DiskFull { .. }), "{error}");
    assert_eq!(error.outcome(), EffectKnown::NotDone);
    let waits = || node.status().impairments.contains(&Impairment::LogWaitsForSpace);
    until("it is shown", waits).await;
    refused(&node).await;
    for level in [Level::None, Level::Linearizable, Level::Strong] {
        let count = values(&node, "SELECT count(*) FROM t", level).await.unwrap();
        assert_eq!(count, [Value::Integer(accepted)], "{level:?}");
    }
    world.fill_log(false);
    until("nothing is wrong any more", || node.status().impairments.is_empty()).await;
    done(&node, &["INSERT INTO t VALUES (1)"]).await;
    assert_eq!(number(&node, "SELECT count(*) FROM t").await, accepted + 1);
    node.shutdown().await;
}

/// A statement larger than the disk would fill it, and its entry would be retried forever. Instead it fails on a limit
/// that is stored in the entry.
#[tokio::test(start_paused = true)]
async fn a_statement_cannot_outgrow_the_free_space() {
    const LARGE: &str =
        "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 30)
         INSERT INTO t SELECT zeroblob(1000000) FROM c";
    use_threads();
    let directory = tempdir().unwrap();
    let disks = Disks::new();
    let environment =
        Environment { execution: rq_storage::Execution::Threads, ..disks.environment(1) };
    let node = Node::open_alone(options(directory.path()), environment).await.unwrap();
    wait_ready(&node).await;
    done(&node, &["CREATE TABLE t (x)"]).await;
    disks.files.set_free_space(Some(75_000_000));
    let refused = node.execute_here(write(&[LARGE, "INSERT INTO t VALUES (1)"])).await.unwrap();
    let Outcome::Error(error) = &refused.results[0].outcome else { panic!("{refused:?}") };
    assert!(error.message.contains("would write more than 2"), "{error:?}");
    assert!(matches!(refused.results[1].outcome, Outcome::Done { .. }), "{refused:?}");
    assert_eq!(number(&node, "SELECT count(*) FROM t").await, 1);
    disks.files.set_free_space(Some(3_000_000));
    done(&node, &["INSERT INTO t VALUES (zeroblob(100000))"]).await;
    disks.files.set_free_space(None);
    done(&node, &[LARGE]).await;
    assert_eq!(number(&node, "SELECT count(*) FROM t").await, 32);
    node.shutdown().await;
}

/// While nothing is committed, requests wait for backlog capacity only until the enqueue timeout or their own.
#[tokio::test(start_paused = true)]
async fn a_write_to_a_full_backlog_is_rejected_in_time() {
    use_threads();
    for (timeout, expected) in
        [(None, Error::EnqueueTimeout), (Some(Duration::from_millis(20)), Error::DeadlineExceeded)]
    {
        let (_directory, world, node) = on_small_disk_with(|options| {
            options.limits.backlog_bytes_max = 1;
            options.limits.enqueue_timeout = Duration::from_millis(200);
        })
        .await;
        world.hold_log(true);
        let writes = (0..16).map(|key| node.execute_here(Request { timeout, ..large(key) }));
        let freed = async {
            tokio::time::sleep(Duration::from_millis(600)).await;
            world.hold_log(false);
        };
        let (ends, ()) = tokio::join!(join_all(writes), freed);
        assert!(ends.iter().any(|end| end.as_ref() == Err(&expected)), "{ends:?}");
        let done = ends.iter().filter(|end| end.is_ok()).count();
        let refused = ends.into_iter().filter_map(Result::err);
        assert!(refused.into_iter().all(|error| error.outcome() == EffectKnown::NotDone));
        let found = number(&node, "SELECT count(*) FROM t").await;
        assert_eq!(usize::try_from(found).unwrap(), done);
        node.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_large_batch_goes_beside_one_that_is_not_committed_yet() {
    use_threads();
    let (_directory, world, node) = on_small_disk().await;
    let batches = || node.counters()["store"]["num_batches"];
    let before = batches();
    declare_cheap(&node, &large(0));
    world.hold_log(true);
    let writes: Vec<JoinHandle<_>> = (0..600).map(|key| send(&node, key)).collect();
    // Nothing becomes durable, so nothing is committed. Enough writes are waiting that they are proposed anyway.
    until("a second batch goes", || batches() >= before + 2).await;
    world.hold_log(false);
    let mut done = 0;
    for write in writes {
        match write.await.unwrap() {
            Ok(_) => done += 1,
            Err(error) => assert_eq!(error.outcome(), EffectKnown::NotDone, "{error}"),
        }
    }
    assert!(done > 256, "{done} writes were done");
    assert_eq!(number(&node, "SELECT count(*) FROM t").await, done);
    node.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_log_fails_stops_and_says_so() {
    use_threads();
    let (_directory, world, node) = on_small_disk().await;
    // The fault may hit the preallocation of the next segment instead, which does not stop the node.
    let mut failed = None;
    for key in 1..100 {
        world.arm(0, Event::Fail);
        failed = node.execute_here(large(key)).await.err();
        if failed.is_some() {
            break;
        }
    }
    let error = failed.expect("an append meets the fault");
    assert_eq!(error.outcome(), EffectKnown::Unknown, "{error}");
    let reason = tokio::time::timeout(TEST_TIMEOUT, node.stopped()).await.expect("it stops");
    assert!(!reason.is_empty());
    assert!(!node.is_ready());
    let impairments = node.status().impairments;
    assert!(matches!(impairments[..], [Impairment::Stopped { .. }]), "{impairments:?}");
    let error = node.execute_here(large(1000)).await.unwrap_err();
    assert!(matches!(error, Error::Stopped(_)), "{error}");
    let read = values(&node, "SELECT count(*) FROM t", Level::None).await;
    assert!(read.is_ok(), "what was there can still be read");
    tokio::time::timeout(TEST_TIMEOUT, node.shutdown()).await.expect("it closes");
}

/// A failed sync is never retried: a retry might succeed without the lost data, which would then be purged from the
/// log.
#[tokio::test(start_paused = true)]
async fn a_node_whose_database_cannot_be_synced_stops_and_says_so() {
    use_threads();
    let (_directory, world, node) = on_small_disk().await;
    done(&node, &["INSERT INTO t VALUES (1)"]).await;
    world.fail_database_syncs();
    assert!(node.snapshot(Some(0)).await.is_err());
    let reason = tokio::time::timeout(TEST_TIMEOUT, node.stopped()).await.expect("it stops");
    assert!(reason.contains("restart the machine"), "{reason}");
    let error = node.execute_here(large(1)).await.unwrap_err();
    assert!(matches!(error, Error::Stopped(_)), "{error}");
    tokio::time::timeout(TEST_TIMEOUT, node.shutdown()).await.expect("it closes");
}

/// A node whose database file holds 20 MB in table `t`.
async fn filled() -> (TempDir, Disks, Node) {
    let (directory, disks) = (tempdir().unwrap(), Disks::new());
    let node = Node::open_alone(options(directory.path()), disks.environment(1)).await.unwrap();
    wait_ready(&node).await;
    done(&node, &["CREATE TABLE t (x)"]).await;
    for _ in 0..20 {
        done(&node, &["INSERT INTO t VALUES (zeroblob(1000000))"]).await;
    }
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(file_bytes(&directory, "db.sqlite") > 20_000_000);
    (directory, disks, node)
}

fn file_bytes(directory: &TempDir, name: &str) -> u64 {
    directory.path().join(name).metadata().unwrap().len()
}

#[tokio::test(start_paused = true)]
async fn vacuum_returns_space_without_further_writes() {
    for follows_regular_checkpoint in [false, true] {
        let (directory, _disks, node) = filled().await;
        done(&node, &["DELETE FROM t WHERE rowid > 1"]).await;
        done(&node, &["VACUUM"]).await;
        if follows_regular_checkpoint {
            node.inner().state.engine.checkpoint_if_due(u64::MAX, 0);
        }
        tokio::time::sleep(Duration::from_secs(3)).await;
        let bytes = file_bytes(&directory, "db.sqlite") + file_bytes(&directory, "db.sqlite-wal");
        assert!(bytes < 1_100_000, "{bytes} bytes");
        node.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_vacuum_that_does_not_fit_is_refused_until_rows_are_deleted() {
    let (directory, disks, node) = filled().await;
    disks.files.set_free_space(Some(5_000_000));
    let error = node.execute_here(write(&["VACUUM"])).await.unwrap_err();
    assert!(matches!(error, Error::DiskFull { floor: 40_000_000.., .. }), "{error}");
    done(&node, &["DELETE FROM t WHERE rowid > 1"]).await;
    done(&node, &["VACUUM"]).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(file_bytes(&directory, "db.sqlite") < 1_100_000);
    node.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn the_wal_is_truncated_when_free_space_is_below_the_limit() {
    let (directory, disks, node) = filled().await;
    assert!(file_bytes(&directory, "db.sqlite-wal") > 20_000_000);
    disks.files.set_free_space(Some(0));
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(file_bytes(&directory, "db.sqlite-wal"), 0);
    node.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn each_start_on_a_full_disk_releases_a_part_of_the_reserve() {
    use_threads();
    let directory = tempdir().unwrap();
    for (free_bytes, reserve_kib) in [(None, 2048), (Some(0), 1920), (Some(0), 1792), (None, 2048)]
    {
        let disks = Disks::new();
        disks.files.set_free_space(free_bytes);
        let environment =
            Environment { execution: rq_storage::Execution::Threads, ..disks.environment(1) };
        let node = Node::open_alone(options(directory.path()), environment).await.unwrap();
        wait_ready(&node).await;
        assert_eq!(file_bytes(&directory, "raft/reserve"), reserve_kib << 10);
        node.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_metadata_file_is_written_with_reserved_space() {
    use_threads();
    let (directory, _world, node) = on_small_disk().await;
    node.shutdown().await;
    let disks = Disks::new();
    let file = MetadataFile::within(&directory.path().join("raft"), Arc::new(disks.files.clone()));
    disks.world.arm(0, Event::Full(1));
    file.replace(b"new").unwrap();
    assert_eq!(file.read().unwrap().unwrap(), b"new");
    assert_eq!(file_bytes(&directory, "raft/reserve"), 1920 << 10);
}
