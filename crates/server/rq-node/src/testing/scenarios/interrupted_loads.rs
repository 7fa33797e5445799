//! Crashes and errors at each file operation of a load, and data directories that version 0.1.0 left in the middle of
//! one. The node must start unaided, with the old data or the new.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use rq_sql::Value;
use serde_json::json;
use tempfile::TempDir;

use crate::{
    CopyForm, Environment, Level, LoadProgress, Node, Options, Replacement, Route,
    testing::{
        scenarios::recovery::copy,
        simulator::{
            node::{
                TEST_TIMEOUT, at_operations, done, number, options, simulated, simulated_runtime,
                values, wait_ready,
            },
            seeded::Seeded,
            world::{Disks, Event, FAULTS, Fate, scratch_directory},
        },
    },
};

/// The rows of table `t` before and after the load.
const OLD_ROWS: i64 = 1;
const NEW_ROWS: i64 = 2;
const INSERT: &str = "INSERT INTO t VALUES (zeroblob(5000))";

/// The ways in which a load replaces the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LoadKind {
    /// A SQLite file, sent to `/db/load` or `/boot`.
    File,
    /// A SQLite file, with `incoming/` on another file system.
    FileFromOtherFileSystem,
    /// A long SQL script.
    Script,
    /// A backup restored into a new node. Its chunks go through the log and are written as on a follower.
    Restore,
}

/// A stopped node with the old data, and a SQLite file with the new data.
struct Fixture {
    root: TempDir,
    file: Vec<u8>,
}

fn node_options(data: &Path) -> Options {
    let mut options = options(data);
    options.log.segment_bytes = 64 << 10;
    options
}

async fn start(data: &Path, environment: Environment) -> Node {
    let node = Node::open_alone(node_options(data), environment).await.expect("it starts unaided");
    wait_ready(&node).await;
    node
}

impl Fixture {
    fn new(seed: u64) -> Self {
        let root = scratch_directory();
        let file = simulated_runtime().block_on(async {
            let old = start(&root.path().join("old"), simulated(seed)).await;
            done(&old, &["CREATE TABLE t (x)", INSERT]).await;
            old.shutdown().await;
            let new = start(&root.path().join("new"), simulated(seed + 100)).await;
            done(&new, &["CREATE TABLE t (x)", INSERT, INSERT]).await;
            let backup = new.copy_database(CopyForm::Rollback, false, TEST_TIMEOUT).await.unwrap();
            let file = fs::read(backup.path()).unwrap();
            new.shutdown().await;
            file
        });
        Self { root, file }
    }

    /// A fresh copy of the stopped node's data directory.
    fn data_directory(&self) -> (TempDir, PathBuf) {
        let root = scratch_directory();
        let data = root.path().join("data");
        copy(&self.root.path().join("old"), &data);
        (root, data)
    }

    /// Runs a load, and returns whether it was acknowledged.
    async fn load(&self, node: &Node, kind: LoadKind) -> bool {
        let file = node.scratch_file();
        let content = if kind == LoadKind::Script { INSERT.as_bytes() } else { &self.file };
        fs::write(file.path(), content).unwrap();
        let route = Route { credentials: None, forward: true, timeout: TEST_TIMEOUT, retries: 0 };
        let load = async {
            let replacement = match kind {
                LoadKind::Restore => return node.begin_with(file).await.unwrap_or(false),
                LoadKind::Script => Replacement::Script(file, None, None),
                _ => Replacement::Database(file),
            };
            node.replace_database(replacement, &route, &LoadProgress::default()).await.is_ok()
        };
        tokio::time::timeout(Duration::from_secs(5), load).await.unwrap_or(false)
    }

    /// Injects a fault after so many operations of a load. Returns whether the fault happened, and whether the load was
    /// acknowledged. Nothing reaches the disks afterwards.
    fn interrupt(
        &self,
        disks: &Disks,
        data: &Path,
        kind: LoadKind,
        fault: (u64, Event),
    ) -> (bool, bool) {
        if kind == LoadKind::FileFromOtherFileSystem {
            disks.mount(&data.join("incoming"));
        }
        simulated_runtime().block_on(async {
            let node = start(data, disks.environment(2)).await;
            disks.world.arm(fault.0, fault.1);
            let is_acknowledged = self.load(&node, kind).await;
            let happened = disks.world.happened().is_some();
            disks.stop();
            assert!(happened || is_acknowledged, "{kind:?} fails without a fault");
            (happened, is_acknowledged)
        })
    }

    /// Checks that the node recovers from a fault. Returns whether the load has that many operations.
    fn survives(&self, kind: LoadKind, after: u64, event: Event, fate: Fate) -> bool {
        // Shown only if the test fails.
        eprintln!("{kind:?}: {event:?} at operation {after}, then {fate:?}");
        let (_root, data) = self.data_directory();
        if kind == LoadKind::Restore {
            fs::remove_dir_all(&data).unwrap();
        }
        let mut disks = Disks::new();
        let (happened, is_acknowledged) = self.interrupt(&disks, &data, kind, (after, event));
        disks.restart(fate, &Seeded::new(after, 0));
        simulated_runtime().block_on(async {
            let node = start(&data, disks.environment(3)).await;
            let has_table = number(&node, "SELECT count(*) FROM sqlite_schema").await == 1;
            let rows = if has_table { number(&node, "SELECT count(*) FROM t").await } else { 0 };
            let old_rows = if kind == LoadKind::Restore { 0 } else { OLD_ROWS };
            assert!(rows == NEW_ROWS || (rows == old_rows && !is_acknowledged), "{rows} rows");
            let integrity = values(&node, "PRAGMA integrity_check", Level::None).await.unwrap();
            assert_eq!(integrity, [Value::Text(b"ok".to_vec())]);
            if rows == NEW_ROWS {
                assert_eq!(fs::read_dir(data.join("incoming")).unwrap().count(), 0);
            } else {
                assert!(self.load(&node, kind).await, "the load can be repeated");
                assert_eq!(number(&node, "SELECT count(*) FROM t").await, NEW_ROWS);
            }
            node.shutdown().await;
        });
        happened
    }
}

/// Injects each kind of fault at each operation.
fn inject_faults(kind: LoadKind) {
    let fixture = Fixture::new(1);
    for (event, fate) in FAULTS {
        let operations = at_operations(|after| fixture.survives(kind, after, event, fate));
        assert!((20..300).contains(&operations), "{kind:?} takes {operations} operations");
    }
}

#[test]
fn tier2_loading_a_file_survives_a_fault_at_each_operation() {
    inject_faults(LoadKind::File);
}

#[test]
fn tier2_loading_from_another_file_system_survives_a_fault_at_each_operation() {
    inject_faults(LoadKind::FileFromOtherFileSystem);
}

#[test]
fn tier2_loading_a_script_survives_a_fault_at_each_operation() {
    inject_faults(LoadKind::Script);
}

#[test]
fn tier2_restoring_a_backup_survives_a_fault_at_each_operation() {
    inject_faults(LoadKind::Restore);
}

fn notes(data: &Path) -> serde_json::Value {
    serde_json::from_slice(&fs::read(data.join("raft/database.json")).unwrap()).unwrap()
}

/// Rewrites the notes as version 0.1.0 would have written them, with this file ID.
fn write_old_notes(data: &Path, file_id: serde_json::Value, was_shut_down: bool) {
    let mut notes = notes(data);
    (notes["file"], notes["program"]) = (file_id, json!("0.1.0"));
    let fields = notes.as_object_mut().unwrap();
    fields.remove("pending_file");
    if !was_shut_down {
        fields.remove("closed");
    }
    fs::write(data.join("raft/database.json"), notes.to_string()).unwrap();
}

fn rows_after_start(data: &Path) -> Result<i64, String> {
    simulated_runtime().block_on(async {
        let opened = Node::open_alone(node_options(data), simulated(9)).await;
        let node = opened.map_err(|error| error.to_string())?;
        wait_ready(&node).await;
        let rows = number(&node, "SELECT count(*) FROM t").await;
        node.shutdown().await;
        Ok(rows)
    })
}

#[test]
fn a_load_interrupted_under_the_previous_version_is_completed() {
    let fixture = Fixture::new(1);
    let (_root, data) = (0..300)
        .map(|after| {
            let (root, data) = fixture.data_directory();
            fixture.interrupt(&Disks::new(), &data, LoadKind::File, (after, Event::Stop));
            (root, data)
        })
        .find(|(_, data)| notes(data).get("pending_file").is_some())
        .expect("a load records a pending file ID");
    write_old_notes(&data, notes(&data)["pending_file"].clone(), false);
    assert_eq!(rows_after_start(&data), Ok(NEW_ROWS));
}

#[test]
fn a_snapshot_interrupted_under_the_previous_version_leaves_the_old_data() {
    let fixture = Fixture::new(1);
    for (is_purged, was_shut_down) in [(false, false), (true, true)] {
        let (_root, data) = fixture.data_directory();
        // After a load, only the log shows where the file ID came from.
        simulated_runtime().block_on(async {
            let node = start(&data, simulated(2)).await;
            assert!(fixture.load(&node, LoadKind::File).await);
            done(&node, &[INSERT]).await;
            if is_purged {
                node.snapshot(Some(0)).await.unwrap();
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            node.shutdown().await;
        });
        write_old_notes(&data, json!(7), was_shut_down);
        assert_eq!(rows_after_start(&data), Ok(NEW_ROWS + 1), "purged: {is_purged}");
    }
}

/// The other cluster has applied the same statements, so only its file ID differs.
#[test]
fn the_database_of_another_cluster_is_still_refused() {
    let (own, other) = (Fixture::new(1), Fixture::new(2));
    for was_shut_down in [false, true] {
        let (_root, data) = own.data_directory();
        write_old_notes(&data, notes(&data)["file"].clone(), was_shut_down);
        for name in ["db.sqlite", "db.sqlite-wal"] {
            fs::copy(other.root.path().join("old").join(name), data.join(name)).unwrap();
        }
        let before = notes(&data);
        let error = rows_after_start(&data).unwrap_err();
        assert!(error.contains("another node or cluster wrote it"), "{error}");
        assert_eq!(notes(&data), before);
    }
}
