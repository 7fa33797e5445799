//! Recovery of one node: rejected recoveries, interruptions at each file operation, and a peers file that changes
//! between attempts.

use std::{fs, path::Path, time::Duration};

use rq_sql::Value;
use rq_storage::Log;
use tempfile::TempDir;

use crate::{
    Environment, Level, Node, Options,
    testing::simulator::{
        node::{TEST_TIMEOUT, at_operations, done, options, simulated, simulated_runtime, values},
        seeded::Seeded,
        world::{Disks, Event, scratch_directory},
    },
};

/// The address in the peers file.
const ADDRESS: &str = "10.0.0.7:4002";
/// An upper bound on the file operations of opening a node.
const OPERATIONS_MAX: u64 = 400;

fn named(directory: &Path) -> Options {
    Options { node_id: Some("a".to_owned()), raft_addr: ADDRESS.to_owned(), ..options(directory) }
}

/// Creates a single-node cluster in a directory of this name, and shuts it down.
fn used() -> TempDir {
    let root = scratch_directory();
    simulated_runtime().block_on(async {
        let node = Node::open_alone(named(&root.path().join("data")), simulated(1)).await.unwrap();
        done(&node, &["CREATE TABLE t (x)", "INSERT INTO t VALUES (1), (2), (3)"]).await;
        node.shutdown().await;
    });
    root
}

pub(super) fn copy(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let path = entry.unwrap().path();
        let to = to.join(path.file_name().unwrap());
        if path.is_dir() {
            copy(&path, &to);
        } else {
            fs::copy(&path, to).unwrap();
        }
    }
}

/// Writes a peers file that names only node a.
fn ask_for_recovery(data: &Path, address: &str) {
    let text = format!("[\r\n  {{\"id\": \"a\", \"address\": \"{address}\"}}\r\n]\r\n");
    fs::write(data.join("raft/peers.json"), text).unwrap();
}

/// The state of a recovered node.
#[derive(Debug, PartialEq)]
struct Found {
    cluster: String,
    /// The recovery entries in the log.
    recoveries: usize,
    rows: Vec<Value>,
    address: String,
    files: Vec<String>,
}

async fn inspect_node(node: &Node, data: &Path) -> Found {
    let ready = async {
        while !node.is_ready() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, ready).await.expect("it leads");
    let records = node.inner().replication.log.read(0..u64::MAX).unwrap();
    let is_recovery = |pair: &[rq_storage::Record]| pair[1].term == pair[0].term + 1_000_000;
    let mut files: Vec<_> = fs::read_dir(data.join("raft"))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| name.starts_with("peers") || name.starts_with("recovery"))
        .collect();
    files.sort();
    Found {
        cluster: node.inner().base.identity.id().unwrap(),
        recoveries: records.windows(2).filter(|pair| is_recovery(pair)).count(),
        rows: values(node, "SELECT count(*) FROM t", Level::Linearizable).await.unwrap(),
        address: node.status().members[0].raft_addr.clone(),
        files,
    }
}

/// Opens the node without faults, and returns its state.
fn open_and_inspect(data: &Path, environment: Environment) -> Found {
    simulated_runtime().block_on(async {
        let node = Node::open_alone(named(data), environment).await.unwrap();
        let found = inspect_node(&node, data).await;
        node.shutdown().await;
        found
    })
}

fn expected(cluster: &str) -> Found {
    Found {
        cluster: cluster.to_owned(),
        recoveries: 1,
        rows: vec![Value::Integer(3)],
        address: ADDRESS.to_owned(),
        files: vec!["peers.info".to_owned()],
    }
}

#[test]
fn tier2_a_recovery_is_undone_or_finished_after_a_crash_at_each_operation() {
    let base = used();
    let base = base.path().join("data");
    ask_for_recovery(&base, ADDRESS);
    let whole = scratch_directory();
    copy(&base, &whole.path().join("data"));
    let undisturbed = open_and_inspect(&whole.path().join("data"), simulated(2));
    assert_eq!(undisturbed, expected(&undisturbed.cluster));
    assert_eq!(
        open_and_inspect(&whole.path().join("data"), simulated(3)),
        undisturbed,
        "and stays"
    );
    let mut interrupted = 0;
    for event in [Event::Stop, Event::Torn(10), Event::Fail, Event::Full(3)] {
        for power in [false, true] {
            if matches!(event, Event::Torn(_)) && !power {
                continue;
            }
            let operations = at_operations(|after| {
                let root = scratch_directory();
                let data = root.path().join("data");
                copy(&base, &data);
                let mut disks = Disks::new();
                let happened = interrupt(&mut disks, &data, (after, event));
                interrupted += u64::from(data.join("raft/recovery.plan").exists());
                if power {
                    disks.cut_power(&Seeded::new(after, 0));
                } else {
                    disks.restart_process();
                }
                let found = open_and_inspect(&data, disks.environment(5));
                assert_eq!(found, undisturbed, "{event:?} at {after}, power cut: {power}");
                happened && after < OPERATIONS_MAX
            });
            assert!((40..400).contains(&operations), "{operations} operations");
        }
    }
    assert!(interrupted > 3, "only {interrupted} plans were left");
}

/// Opens the node with an injected fault, and returns whether it fired. Nothing more reaches the disks afterwards.
fn interrupt(disks: &mut Disks, data: &Path, (after, event): (u64, Event)) -> bool {
    disks.world.arm(after, event);
    let environment = disks.environment(4);
    let runtime = simulated_runtime();
    let node = runtime.block_on(async {
        let node = Node::open_alone(named(data), environment).await;
        // The node's first entries are still being written.
        tokio::time::sleep(Duration::from_secs(1)).await;
        node
    });
    disks.stop();
    drop(node);
    drop(runtime);
    disks.world.happened().is_some()
}

/// Interrupts a recovery after its entry is in the log, but before the peers file is removed.
fn half_recovered(base: &Path, data: &Path) {
    for after in 0..OPERATIONS_MAX {
        if data.exists() {
            fs::remove_dir_all(data).unwrap();
        }
        copy(base, data);
        let mut disks = Disks::new();
        interrupt(&mut disks, data, (after, Event::Stop));
        let planned = data.join("raft/recovery.plan").exists();
        let asked = data.join("raft/peers.json").exists();
        let node_json = |directory: &Path| fs::read(directory.join("node.json")).unwrap();
        if planned && asked && node_json(data) != node_json(base) {
            return;
        }
    }
    panic!("no recovery was interrupted");
}

#[test]
fn a_file_that_is_changed_or_removed_in_between_undoes_what_was_begun() {
    let base = used();
    let base = base.path().join("data");
    let before = open_and_inspect(&base, simulated(2)).cluster;
    let root = scratch_directory();
    let (data, direct) = (root.path().join("data"), root.path().join("direct"));

    copy(&base, &direct);
    ask_for_recovery(&direct, ADDRESS);
    let wanted = open_and_inspect(&direct, simulated(3));
    ask_for_recovery(&base, "elsewhere:4002");
    half_recovered(&base, &data);
    ask_for_recovery(&data, ADDRESS);
    assert_eq!(
        open_and_inspect(&data, simulated(3)),
        wanted,
        "as if it had been asked for at once"
    );

    half_recovered(&base, &data);
    fs::remove_file(data.join("raft/peers.json")).unwrap();
    let found = open_and_inspect(&data, simulated(3));
    assert_eq!((found.cluster, found.recoveries, found.files.len()), (before, 0, 0));
}

#[test]
fn the_file_may_be_put_back_and_the_old_files_are_kept() {
    let root = used();
    let data = root.path().join("data");
    let identity = fs::read(data.join("node.json")).unwrap();
    ask_for_recovery(&data, ADDRESS);
    let asked = fs::read(data.join("raft/peers.json")).unwrap();
    let first = open_and_inspect(&data, simulated(2));
    let kept: Vec<_> = fs::read_dir(data.join("raft"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.to_string_lossy().contains("before-recovery-"))
        .collect();
    let [kept] = kept.as_slice() else { panic!("{kept:?}") };
    assert_eq!(fs::read(kept.join("node.json")).unwrap(), identity);
    assert_eq!(fs::read(kept.join("peers.json")).unwrap(), asked);
    assert!(kept.join("state").exists() && kept.join("incarnation").exists());
    assert_eq!(fs::read(data.join("raft/peers.info")).unwrap(), asked);
    ask_for_recovery(&data, ADDRESS);
    let second = open_and_inspect(&data, simulated(3));
    assert_ne!(first.cluster, second.cluster);
    assert_eq!(second, Found { recoveries: 2, ..expected(&second.cluster) });
}

/// An entry may be durable on other nodes, and applied by this one, before it is in this node's log.
#[test]
fn a_database_that_is_ahead_of_the_log_is_kept() {
    let root = used();
    let data = root.path().join("data");
    let (log, recovery) =
        Log::open(simulated(1).files, &data.join("raft"), options(&data).log).unwrap();
    log.truncate_after(Some(recovery.next - 2), Box::new(|done| done.unwrap())).unwrap();
    log.close();
    drop(log);
    ask_for_recovery(&data, ADDRESS);
    simulated_runtime().block_on(async {
        let node = Node::open_alone(named(&data), simulated(2)).await.unwrap();
        let found = inspect_node(&node, &data).await;
        assert_eq!(found.rows, [Value::Integer(3)]);
        let records = node.inner().replication.log.read(0..u64::MAX).unwrap();
        assert_eq!(records[0].index, recovery.next, "behind what is applied");
        assert!(records[0].term > 1_000_000);
        node.shutdown().await;
    });
}

#[test]
fn an_invalid_recovery_is_rejected_and_changes_nothing() {
    let root = used();
    simulated_runtime().block_on(refused(&root));
}

async fn refused(root: &TempDir) {
    let data = root.path().join("data");
    let peers = data.join("raft/peers.json");
    let before = fs::read(data.join("node.json")).unwrap();
    for (text, expected) in [
        ("[", "peers.json: invalid JSON: EOF"),
        ("[]", "failed to read peers file: need at least one voter in configuration"),
        (
            r#"[{"id": "a", "address": "tcp://a:1"}]"#,
            "failed to recover node: protocol specified in address: tcp://a:1",
        ),
        (
            r#"[{"id": "a", "address": "a:1"}, {"id": "zoe", "address": "z:1"}]"#,
            "failed to recover node: node zoe is not a member; the members are a (10.0.0.7:4002). Recover with \
             existing members, then join new nodes",
        ),
    ] {
        fs::write(&peers, text).unwrap();
        let error = Node::open(named(&data), simulated(2)).await.err().expect(text);
        assert!(error.to_string().contains(expected), "{text}: {error}");
        assert_eq!(fs::read_to_string(&peers).unwrap(), text, "the file is kept");
        assert_eq!(fs::read(data.join("node.json")).unwrap(), before);
        assert!(!data.join("raft/recovery.plan").exists());
    }
    let empty = scratch_directory();
    fs::create_dir(empty.path().join("raft")).unwrap();
    ask_for_recovery(empty.path(), ADDRESS);
    let error = Node::open(named(empty.path()), simulated(2)).await.err().unwrap();
    assert!(error.to_string().contains("does not belong to a cluster yet"), "{error}");
    // Wait until no task holds the directory lock.
    fs::remove_file(&peers).unwrap();
    let node = Node::open_alone(named(&data), simulated(2)).await.unwrap();
    node.shutdown().await;
}
