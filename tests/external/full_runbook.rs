//! Follows the runbook `full-disk` on a file system that is really full, beside the features that
//! also use the disk.

use std::{
    fs,
    net::TcpListener,
    path::Path,
    time::{Duration, Instant},
};

use rq_tests::{Mount, Node, Random, cluster::Disk, wait_until};
use serde_json::json;

use crate::{
    Suite,
    desk::Desk,
    full_btrfs::need_btrfs,
    full_cluster::runbook_commands,
    full_disk::begin_idle_read,
    isolation::on_own_machine,
    mount::{hosts, need_fuse, shell},
};

const TIMEOUT: Duration = Duration::from_secs(90);
const MB: u64 = 1_000_000;
const LIMIT: u64 = 32 * MB;
/// 8 MB of events of one day, which is this many days ago.
const EVENTS: &str = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 8000)
    INSERT INTO events (at, payload) SELECT date('now', -? || ' days'), randomblob(900) FROM c";
const OLD_EVENTS: &str = "SELECT count(*) FROM events WHERE at < date('now', '-90 days')";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FileSystem {
    Ext4,
    Btrfs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Feature {
    Mount,
    WebhookThatIsDown,
    IdleReader,
    ArchiveAndBackups,
    SmallerReplica,
    MemberThatNeedsSnapshot,
}

const FEATURES: [Feature; 6] = [
    Feature::Mount,
    Feature::WebhookThatIsDown,
    Feature::IdleReader,
    Feature::ArchiveAndBackups,
    Feature::SmallerReplica,
    Feature::MemberThatNeedsSnapshot,
];

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    macro_rules! suite {
        ($name:literal, $need:expr, $file_system:ident, $features:expr) => {
            Suite {
                name: $name,
                need: || need_fuse().and_then(|()| $need()),
                run: || on_own_machine($name, || follow(FileSystem::$file_system, &$features)),
            }
        };
    }
    vec![
        suite!("full_runbook::ext4_with_every_feature", need_ext4, Ext4, FEATURES),
        suite!("full_runbook::ext4_with_some_features", need_ext4, Ext4, seeded_features(1)),
        suite!("full_runbook::btrfs_with_every_feature", need_btrfs, Btrfs, FEATURES),
        suite!("full_runbook::btrfs_with_some_features", need_btrfs, Btrfs, seeded_features(2)),
    ]
}

fn need_ext4() -> Result<(), String> {
    Disk::create(16 << 20).map(drop)
}

fn seeded_features(default_seed: u64) -> Vec<Feature> {
    let (mut random, seed) = Random::from_environment(default_seed);
    let features = FEATURES.into_iter().filter(|_| random.below(2) == 0).collect();
    println!("RQ_SEED={seed}: {features:?}");
    features
}

/// Starts the only voter. On btrfs, it first follows the advice of `doctor`.
fn start_voter(file_system: FileSystem, disk: &Disk, flags: &[String], desk: &mut Desk) -> Node {
    let directory = disk.path().join("data");
    let start = |flags: &[String]| {
        Node::builder().directory(&directory).flags(flags).errors_expected().start()
    };
    if file_system == FileSystem::Btrfs {
        let mut node = start(&[]);
        desk.connect(&node);
        let (_, findings) = desk.run("rqctl doctor");
        assert!(
            findings.contains("needs free space on btrfs") && findings.contains("chattr +C"),
            "{findings}"
        );
        node.kill();
        desk.ok(&format!("rm -r {0} && mkdir {0} && chattr +C {0}", directory.display()));
    }
    let node = start(flags);
    desk.connect(&node);
    assert!(!desk.run("rqctl doctor").1.contains("btrfs"));
    node
}

/// Starts a read replica on a disk of this size.
fn start_replica(voter: &Node, id: &str, bytes: u64) -> (Node, Disk) {
    let disk = Disk::create(bytes).unwrap();
    let flags =
        ["-node-id", id, "-raft-non-voter", "-join", voter.raft_addr(), "-limit-free-space=4MB"];
    let builder = Node::builder().directory(&disk.path().join("data")).flags(flags);
    (builder.errors_expected().spawn(), disk)
}

/// Waits until the output of `status` meets a condition, and returns that output.
fn watch_status(desk: &Desk, description: &str, mut condition: impl FnMut(&str) -> bool) -> String {
    let start = Instant::now();
    loop {
        let status = desk.run("rqctl status").1;
        if condition(&status) {
            return status;
        }
        assert!(start.elapsed() < TIMEOUT, "status never {description}:\n{status}");
    }
}

/// Waits until writes and `status` both show that writes are refused, or both that they are not.
fn await_status(voter: &Node, desk: &Desk, refuses: bool) -> String {
    let status = watch_status(desk, &format!("agrees on refuses={refuses}"), |status| {
        let response = voter.post("/db/execute", r#"["INSERT INTO small VALUES (1)"]"#);
        (response.status == 507) == refuses && status.contains("Writes are refused") == refuses
    });
    assert!(!status.contains("Writes are blocked"), "{status}");
    status
}

/// Removes all earlier writes from the log, so that a new member needs a snapshot. One request is
/// not enough: Raft postpones a purge while it sends those entries to a replica.
fn purge_log(voter: &Node) {
    let index = |key: &str| voter.get("/status").json()["store"]["raft"][key].as_u64().unwrap();
    let last_write = index("last_log_index");
    wait_until("the log is purged", || {
        voter.execute(r#"["INSERT INTO small VALUES (1)"]"#);
        voter.post("/snapshot?trailing_logs=1", "");
        index("first_log_index") > last_write
    });
}

fn voter_flags(
    features: &[Feature],
    webhook: &TcpListener,
    archive: &Path,
    backups: &Path,
) -> Vec<String> {
    let has = |feature| features.contains(&feature);
    let mut flags = vec![format!("-limit-free-space={LIMIT}")];
    if has(Feature::WebhookThatIsDown) {
        flags.push(format!("-cdc-config=http://{}/", webhook.local_addr().unwrap()));
    }
    if has(Feature::ArchiveAndBackups) {
        let location = json!({ "dir": backups, "name": "db" });
        let backup =
            json!({ "type": "file", "interval": "2s", "no_compress": true, "sub": location });
        flags.extend([format!("-archive={}", archive.display()), format!("-auto-backup={backup}")]);
    }
    flags
}

/// Takes the free space as another program would, also whatever the node gives up.
fn fill(disk: &Disk, voter: &Node) {
    let mut refusals = 0;
    wait_until("the disk stays full", || {
        disk.allocate_all_but(LIMIT - 4 * MB);
        let status = voter.post("/db/execute", r#"["INSERT INTO small VALUES (1)"]"#).status;
        refusals = if status == 507 { refusals + 1 } else { 0 };
        std::thread::sleep(Duration::from_millis(300));
        refusals == 10
    });
}

fn run_commands(voter: &Node, desk: &Desk) {
    for command in runbook_commands() {
        let (code, output) = desk.run(&format!("timeout 200 sh -c {}", quoted(&command)));
        // A member that waits for a snapshot may be named once more, before it tries again.
        let names_member = code == 6 && output.contains("still large on node late");
        assert!(code == 0 || names_member, "{command}: {output}\n{}", voter.log());
        let status = desk.run("rqctl status").1;
        assert!(!status.contains("could not be applied"), "after {command}: {status}");
    }
}

fn follow(file_system: FileSystem, features: &[Feature]) {
    let has = |feature| features.contains(&feature);
    let disk = match file_system {
        FileSystem::Ext4 => Disk::create(1000 * MB).unwrap(),
        FileSystem::Btrfs => Disk::create_btrfs(1000 * MB).unwrap(),
    };
    let (archive, backups) = (disk.path().join("archive"), disk.path().join("backups"));
    // The webhook accepts connections, and never responds.
    let webhook = TcpListener::bind("127.0.0.1:0").unwrap();
    let flags = voter_flags(features, &webhook, &archive, &backups);
    let mut desk = Desk::new();
    let voter = start_voter(file_system, &disk, &flags, &mut desk);

    // The database has 96 MB, of which the runbook deletes 88.
    voter.execute(r#"["CREATE TABLE small (x)", "CREATE TABLE events (id INTEGER PRIMARY KEY, at, payload)"]"#);
    let mut replicas = Vec::new();
    if has(Feature::SmallerReplica) {
        replicas.push(start_replica(&voter, "smaller", 200 * MB));
    }
    let mount = has(Feature::Mount).then(|| Mount::start(&hosts(&voter), &[]));
    for days in [200; 11].into_iter().chain([0]) {
        voter.execute(&json!([[EVENTS, days]]).to_string());
    }
    if has(Feature::MemberThatNeedsSnapshot) {
        purge_log(&voter);
        replicas.push(start_replica(&voter, "late", 80 * MB));
        watch_status(&desk, "names the missing space", |status| {
            status.contains("node late cannot catch up")
        });
    }
    await_status(&voter, &desk, false);

    fill(&disk, &voter);
    if has(Feature::IdleReader) {
        begin_idle_read(&voter, "events");
    }
    let status = await_status(&voter, &desk, true);
    assert!(
        status.contains("of its disk for the database") && status.contains("for other files"),
        "{status}"
    );
    assert_eq!(
        status.contains("bring the webhook back"),
        has(Feature::WebhookThatIsDown),
        "{status}"
    );
    let stored_backup = fs::metadata(backups.join("db")).is_ok();

    run_commands(&voter, &desk);

    await_status(&voter, &desk, false);
    assert_eq!(voter.value(OLD_EVENTS), 0);
    assert_eq!(voter.value("PRAGMA integrity_check"), "ok");
    for (replica, _) in &mut replicas {
        replica.wait_ready();
        wait_until("the replica sees the purge", || {
            let response = replica.post("/db/query?level=none", json!([OLD_EVENTS]).to_string());
            response.json()["results"][0]["values"][0][0] == 0
        });
    }
    if let Some(mount) = &mount {
        wait_until("the mount sees the purge", || {
            shell(&mount.database(), OLD_EVENTS).is_ok_and(|count| count.trim() == "0")
        });
    }
    if has(Feature::ArchiveAndBackups) {
        assert!(!stored_backup || backups.join("db").exists(), "a stored backup never gives way");
        await_purge_in_archive(&desk, &archive);
    }
    watch_status(&desk, "reports no lack of space", |status| {
        !status.contains("of its disk for") && !status.contains("cannot catch up")
    });
}

fn await_purge_in_archive(desk: &Desk, archive: &Path) {
    let restore = format!("rm -f restored; rqctl restore run {}/ --to restored", archive.display());
    wait_until("the archive has the purge", || {
        desk.run(&restore).0 == 0
            && shell(&desk.path("restored"), OLD_EVENTS).is_ok_and(|count| count.trim() == "0")
    });
}

fn quoted(command: &str) -> String {
    format!("'{}'", command.replace('\'', r"'\''"))
}
