//! A node whose own files are damaged reports that, keeps the damage out of its archive, and is
//! recovered with the commands of the runbook that its messages name.

use std::{
    fs,
    os::unix::fs::FileExt as _,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Node, NodeBuilder, cluster::Cluster};
use rusqlite::{Connection, OpenFlags};
use serde_json::{Value, json};

use crate::desk::{Desk, after};

const TIMEOUT: Duration = Duration::from_secs(120);
const PAGE_BYTES: usize = 4096;
const ROWS: u64 = 400;

/// Each row has its own text, which is stored once in the table and once in the index.
const SEED: &str = "CREATE TABLE notes (text TEXT); CREATE TABLE log (n);
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 400)
    INSERT INTO notes SELECT printf('note %03d %.200c', i, 'x') FROM n;
    CREATE INDEX by_text ON notes (text);
    CREATE TABLE dropped (v); INSERT INTO dropped VALUES (printf('%.20000c', 'y') || 'dropped row');
    DROP TABLE dropped";
const SCAN_TABLE: &str = "SELECT sum(length(text)) FROM notes NOT INDEXED";
const SCAN_INDEX: &str = "SELECT sum(length(text)) FROM notes INDEXED BY by_text";

/// A single node in the directory `node1` of a desk.
struct Scene {
    node: Node,
    desk: Desk,
}

impl Scene {
    /// Boots the seed, whose pages are then in the database file rather than in the WAL.
    fn new(flags: &str) -> Self {
        let mut desk = Desk::new();
        Connection::open(desk.path("seed.sqlite")).unwrap().execute_batch(SEED).unwrap();
        let node = builder(&desk, flags).start();
        desk.connect(&node);
        desk.ok("rqctl boot seed.sqlite");
        let scene = Self { node, desk };
        if flags.contains("ARCHIVE") {
            scene.write_archived();
        }
        scene
    }

    fn write_archived(&self) {
        let response =
            self.node.post("/db/execute?archived=2m", r#"["INSERT INTO log VALUES (1)"]"#);
        assert_eq!(response.status, 200, "{}", self.node.log());
    }

    /// Starts another node in the same directory.
    fn replace_node(&mut self, flags: &str) {
        self.node = builder(&self.desk, flags).start();
        self.desk.connect(&self.node);
    }

    /// The offset of the first (in the table) or the last (in the index) copy of a note.
    fn find(&self, text: &str, in_index: bool) -> usize {
        let seed = fs::read(self.desk.path("seed.sqlite")).unwrap();
        let is_leaf = |offset: &usize| {
            seed[offset / PAGE_BYTES * PAGE_BYTES] == if in_index { 0x0a } else { 0x0d }
        };
        let mut offsets = (0..seed.len()).filter(|at| seed[*at..].starts_with(text.as_bytes()));
        offsets.find(is_leaf).unwrap()
    }

    /// Overwrites the leaf page that holds a note.
    fn destroy_page(&self, in_index: bool) {
        let page = self.find("note 200", in_index) / PAGE_BYTES;
        overwrite(self.node.directory(), page * PAGE_BYTES, &[0xa5; PAGE_BYTES]);
    }

    /// Changes a value in a way that the integrity check cannot find.
    fn change_value(&self) {
        // The index would reveal a change in only one of the copies.
        for in_index in [false, true] {
            overwrite(self.node.directory(), self.find("note 200", in_index) + 20, b"?");
        }
    }

    fn query(&self, sql: &str) -> String {
        self.node.post("/db/query", json!([sql]).to_string()).text()
    }

    fn is_damaged(&self) -> bool {
        self.node.get("/metrics").text().contains(r#"rq_impaired{kind="damaged"} 1"#)
    }

    fn archive(&self) -> Value {
        self.node.get("/status?key=archive").json()
    }

    #[track_caller]
    fn wait(&self, holds: impl Fn(&Self) -> bool) {
        let began = Instant::now();
        while !holds(self) {
            assert!(began.elapsed() < TIMEOUT, "{}", self.node.log());
            thread::sleep(Duration::from_millis(50));
        }
    }

    /// Waits for the report, and returns the output of `status`.
    #[track_caller]
    fn wait_for_report(&self) -> String {
        self.wait(Self::is_damaged);
        self.desk.expect("rqctl status", 0, "node 1: the database is damaged")
    }

    /// Waits for the end of a restore test that has begun after this call.
    #[track_caller]
    fn wait_for_restore_test(&self) {
        let now = Some(jiff::Timestamp::now());
        let time = |time: &Value| time.as_str().map(|time| time.parse().unwrap());
        self.wait(|scene| time(&scene.archive()["proof"]["time"]) > now);
    }

    /// Asserts that the newest restore point has all notes unchanged, and this many later writes.
    #[track_caller]
    fn assert_archive_is_intact(&self, writes: u64) {
        self.desk.ok("rm -f restored.sqlite; rqctl restore run archive --to restored.sqlite");
        let counts =
            "SELECT count(*) FROM notes WHERE text NOT LIKE '%?%'; SELECT count(*) FROM log";
        let counts = self.desk.ok(&format!("sqlite3 restored.sqlite \"{counts}\""));
        assert_eq!(counts, format!("{ROWS}\n{writes}"));
    }

    #[track_caller]
    fn assert_recovered(&self) {
        assert_eq!(self.node.value("PRAGMA integrity_check"), "ok");
        self.desk.expect("rqctl status", 0, "All is well");
        assert!(!self.node.directory().join("raft/damage.json").exists());
    }

    /// Starts the stopped node, and returns the error with which it exits.
    fn fail_to_start(&mut self) -> String {
        self.node.launch_again();
        assert!(!self.node.process().wait(TIMEOUT).success());
        self.node.process().stderr().join("\n")
    }

    /// Follows the runbook's section about a node without a backup.
    fn save_what_is_readable(&mut self, message: &str) {
        let commands = runbook_commands(&self.desk, message, "Save what is readable");
        for command in commands.iter().filter(|command| !command.ends_with("stop rqd")) {
            if command.ends_with("start rqd") {
                self.replace_node("");
            } else if !command.ends_with("rqd.toml") && !command.contains("node wait") {
                self.desk.ok(command);
            }
        }
        self.assert_recovered();
    }
}

/// A node with these flags, in which `ARCHIVE` means the desk's archive.
fn builder(desk: &Desk, flags: &str) -> NodeBuilder {
    let flags = format!("-node-id 1 {flags}").replace("ARCHIVE", &desk.name("archive"));
    Node::builder().directory(&desk.path("node1")).flags(flags.split_whitespace()).errors_expected()
}

fn overwrite(directory: &Path, offset: usize, bytes: &[u8]) {
    let file = fs::File::options().write(true).open(directory.join("db.sqlite")).unwrap();
    file.write_all_at(bytes, offset as u64).unwrap();
}

/// The commands in one section of the runbook that a message names, for the node of a [`Scene`].
#[track_caller]
fn runbook_commands(desk: &Desk, message: &str, heading: &str) -> Vec<String> {
    let name = after(message, "rqctl runbook ");
    let runbook = desk.ok(&format!("rqctl runbook {name}"));
    let section = runbook.split("\n## ").find(|section| section.starts_with(heading)).unwrap();
    let commands = section.lines().filter_map(|line| line.trim_start().strip_prefix("$ "));
    let adapt = |command: &str| {
        let local = command.replace("ssh db1 '", "sh -c '").replace("ssh db1 ", "");
        assert!(!local.contains("ssh "), "this command would leave the machine: {command}");
        let local = local.replace("sudo ", "").replace("/var/lib/rq", "node1");
        local.replace("s3://my-bucket/prod", "archive").replace("--confirm prod", "--confirm 1")
    };
    let commands: Vec<_> = commands.map(adapt).collect();
    assert!(!commands.is_empty(), "{section}");
    commands
}

#[test]
fn a_damaged_index_is_reported_across_a_restart_and_rebuilt() {
    let mut scene = Scene::new("-check-interval 0");
    scene.node.stop();
    scene.destroy_page(true);
    scene.node.restart();
    assert!(scene.query(SCAN_INDEX).contains("malformed"));
    scene.wait_for_report();
    scene.desk.expect(&format!("rqsh -c '{SCAN_INDEX}' || true"), 0, "runbook damaged-file");

    scene.node.restart();
    assert!(scene.is_damaged(), "the report needs no new check");
    assert_eq!(scene.node.get("/readyz").status, 200);
    scene.desk.expect("rqctl health", 0, "warning: node 1: the database is damaged");
    scene.desk.expect("rqctl doctor", 8, "the database is damaged");
    scene.node.execute(r#"["INSERT INTO log VALUES (1)"]"#);

    for command in runbook_commands(&scene.desk, &scene.wait_for_report(), "Rebuild the indexes") {
        scene.desk.ok(&command);
    }
    scene.assert_recovered();
    assert_eq!(scene.node.value("SELECT count(*) FROM notes INDEXED BY by_text"), ROWS);
    assert_eq!(scene.node.value("SELECT count(*) FROM log"), 1);
}

#[test]
fn a_table_that_is_damaged_while_the_node_is_stopped_is_restored_from_the_archive() {
    let mut scene = Scene::new("-archive ARCHIVE -check-interval 0");
    scene.node.kill();
    scene.destroy_page(false);
    scene.node.restart();
    scene.write_archived();
    assert!(scene.is_damaged(), "{}", scene.node.log());
    scene.assert_archive_is_intact(2);

    // After writes that were not archived, only the stored report identifies the page.
    scene.node.execute(r#"["INSERT INTO log VALUES (1)"]"#);
    scene.node.restart();
    scene.write_archived();
    assert!(scene.query(SCAN_TABLE).contains("malformed"));
    for command in runbook_commands(&scene.desk, &scene.wait_for_report(), "Restore the archive") {
        scene.desk.ok(&command);
    }
    scene.assert_recovered();
    assert_eq!(scene.node.value("SELECT count(*) FROM log"), 4);
    scene.write_archived();
    scene.assert_archive_is_intact(5);
}

#[test]
fn damage_stays_out_of_the_archive_if_the_last_write_before_the_stop_changed_nothing() {
    let mut scene = Scene::new("-archive ARCHIVE -check-interval 0");
    // This write is in the log, but creates no restore point.
    scene.node.execute(r#"["DELETE FROM log WHERE 0"]"#);
    scene.node.stop();
    scene.destroy_page(false);
    scene.node.restart();
    scene.write_archived();
    assert!(scene.is_damaged(), "{}", scene.node.log());
    scene.assert_archive_is_intact(2);
}

#[test]
fn a_backup_meets_the_damage_and_the_readable_rows_are_saved() {
    let mut scene = Scene::new("-check-interval 0");
    scene.destroy_page(false);
    scene.desk.expect("rqctl backup create copy.sqlite", 8, "runbook damaged-file");
    let status = scene.wait_for_report();
    scene.node.stop();
    scene.save_what_is_readable(&status);
    let saved = scene.node.value("SELECT count(*) FROM notes").as_u64().unwrap();
    assert!((150..ROWS).contains(&saved), "{saved}");
}

#[test]
fn a_damaged_first_page_is_restored_from_the_archive_or_from_the_wal() {
    let mut scene = Scene::new("-archive ARCHIVE");
    scene.node.stop();
    overwrite(scene.node.directory(), 0, &[0; PAGE_BYTES]);
    let error = scene.fail_to_start();
    assert!(error.contains("its first page is damaged") && !error.contains("replaced"), "{error}");
    scene.save_what_is_readable(&error);
    assert_eq!(scene.node.value("SELECT count(*) FROM notes"), ROWS);

    scene.node.stop();
    scene.desk.ok("mv node1 saved");
    scene.replace_node("-archive ARCHIVE -restore-from ARCHIVE");
    scene.wait(|scene| scene.query("SELECT count(*) FROM log").contains("[[1]]"));
}

#[test]
fn a_damaged_log_loses_no_row_of_the_database() {
    let mut scene = Scene::new("");
    for text in ["first entry", "second entry", "third entry"] {
        scene.node.execute(&json!([["INSERT INTO log VALUES (?)", text]]).to_string());
    }
    scene.node.stop();
    let files = fs::read_dir(scene.node.directory().join("raft")).unwrap();
    let is_damaged = files.map(|file| file.unwrap().path()).any(|path| {
        let mut content = fs::read(&path).unwrap_or_default();
        let offset = content.windows(11).position(|bytes| bytes == b"first entry");
        offset.inspect(|offset| content[*offset] ^= 1).is_some() && fs::write(path, content).is_ok()
    });
    assert!(is_damaged);
    let error = scene.fail_to_start();
    scene.save_what_is_readable(&error);
    assert_eq!(scene.node.value("SELECT count(*) FROM log"), 3);
}

#[test]
fn a_member_with_a_damaged_first_page_rejoins() {
    let mut cluster = Cluster::builder(3).errors_expected().start();
    cluster.node(0).execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]"#);
    cluster.wait_settled();
    let member = cluster.a_follower();
    cluster.stop(member);
    let directory = cluster.directory(member).to_owned();
    overwrite(&directory, 0, &[0xa5; PAGE_BYTES]);
    cluster.launch_again(member);
    cluster.wait("the node names no runbook", || {
        cluster.node(member).log().contains("rqctl runbook damaged-file").then_some(())
    });
    cluster.kill(member);
    fs::remove_dir_all(directory).unwrap();
    cluster.launch_again(member);
    cluster.wait_all_ready();
    cluster.assert_equal_images();
}

/// Each of the three ways to notice a changed page is the only one that is turned on.
#[test]
fn a_changed_value_is_found_and_stays_out_of_the_archive() {
    for flags in [
        "-check-interval 100ms -archive-proof-interval 0",
        "-check-interval 0 -archive-proof-interval 0 -archive-levels 1s,1s,1s",
        "-check-interval 0 -archive-proof-interval 1s",
    ] {
        let mut scene = Scene::new(&format!("-archive ARCHIVE -archive-interval 100ms {flags}"));
        // The periodic check can only compare with what it has read before, so change the value
        // until it has seen a change.
        scene.change_value();
        let mut writes = 1;
        let began = Instant::now();
        while !scene.is_damaged() {
            assert!(began.elapsed() < TIMEOUT, "{flags}: {}", scene.node.log());
            scene.write_archived();
            writes += 1;
            // The other cases restart the node, which must know the last content of the page.
            for in_index in [false, true].into_iter().filter(|_| flags.contains("100ms")) {
                let offset = scene.find("note 200", in_index) + 21;
                overwrite(
                    scene.node.directory(),
                    offset,
                    &[b'a' + u8::try_from(writes % 20).unwrap()],
                );
            }
            thread::sleep(Duration::from_millis(300));
        }
        assert!(scene.wait_for_report().contains("changed without a write"), "{flags}");
        if flags.contains("100ms") {
            scene.assert_archive_is_intact(writes);
            continue;
        }

        // Neither a restart, a new snapshot nor a restore test takes the damage over.
        let url = scene.desk.name("archive");
        let flags = "-node-id 1 -archive-levels 1s,1s,1s -archive-proof-interval 1s -archive";
        scene.node.stop();
        scene.node.restart_with(&[&Vec::from_iter(flags.split(' '))[..], &[&url]].concat());
        scene.write_archived();
        scene.wait(|scene| scene.archive()["snapshots"].as_u64() > Some(0));
        scene.wait_for_restore_test();
        scene.assert_archive_is_intact(writes + 1);
        assert_eq!(scene.node.value("PRAGMA integrity_check"), "ok");
        let status = scene.wait_for_report();
        assert!(status.contains("(restore point tx") && !status.contains("failing"), "{status}");
    }
}

#[test]
fn a_changed_value_is_reported_until_it_is_corrected_and_checked() {
    let mut scene = Scene::new("-archive ARCHIVE");
    scene.node.stop();
    scene.change_value();
    scene.node.restart();
    scene.wait_for_report();
    scene.desk.expect("rqctl diff archive || true", 0, "notes");
    assert_eq!(scene.node.value("PRAGMA integrity_check"), "ok");
    scene.node.execute(r#"["UPDATE notes SET text = replace(text, '?', 'x')"]"#);
    assert_eq!(scene.node.value("PRAGMA integrity_check"), "ok");
    scene.wait(|scene| !scene.is_damaged());
    scene.assert_recovered();
}

/// A node with an archive, whose table has a wrong value that its index does not have.
fn scene_with_a_wrong_value() -> Scene {
    let mut scene = Scene::new("-archive ARCHIVE");
    scene.node.stop();
    overwrite(scene.node.directory(), scene.find("note 200", false) + 20, b"?");
    scene.node.restart();
    scene.wait_for_report();
    scene
}

#[test]
fn a_wrong_value_is_reported_with_its_table_although_its_page_is_rewritten_and_freed() {
    let scene = scene_with_a_wrong_value();
    let status = |scene: &Scene| scene.desk.ok("rqctl status");
    scene.wait(|scene| status(scene).contains("missing from index by_text"));
    assert!(status(&scene).contains("changed without a write (in table notes)"));

    // The first write makes the integrity check pass, and the second moves the wrong value.
    scene.node.execute(r#"["REINDEX"]"#);
    scene.node.execute(r#"["CREATE TABLE moved AS SELECT * FROM notes", "DROP TABLE notes"]"#);
    for check in ["quick_check", "integrity_check(1000)", "integrity_check(moved)"] {
        assert_eq!(scene.node.value(&format!("PRAGMA {check}")), "ok");
    }
    assert_eq!(scene.node.value("SELECT 'ok' AS integrity_check"), "ok");
    scene.wait(|scene| !status(scene).contains("by_text"));
    assert!(status(&scene).contains("changed without a write (in table notes)"));

    scene.node.execute(r#"["UPDATE moved SET text = replace(text, '?', 'x')"]"#);
    assert_eq!(scene.node.value("PRAGMA integrity_check"), "ok");
    scene.wait(|scene| !scene.is_damaged());
}

#[test]
fn a_damaged_database_is_rewritten_only_by_force() {
    let scene = scene_with_a_wrong_value();
    let fill = r#"["CREATE TABLE spare AS SELECT zeroblob(4000000)", "DROP TABLE spare"]"#;
    scene.node.execute(fill);
    let advice = "First follow: rqctl runbook damaged-file";
    scene.desk.expect("rqctl shrink --yes", 11, advice);
    scene.desk.expect("rqctl shrink --dry-run", 11, "use rqctl shrink --force");
    scene.desk.expect("rqsh -c VACUUM", 3, advice);
    // This script cannot be one transaction, so it would run on a copy.
    let script = "VACUUM; INSERT INTO log VALUES ('a script');";
    assert!(scene.node.post("/db/load", script).text().contains(advice));
    scene.write_archived();
    scene.assert_archive_is_intact(2);

    scene.desk.expect("rqctl shrink --force --yes --quiet", 0, "the archive takes over");
    assert_eq!(scene.node.value("PRAGMA freelist_count"), 0);
    assert!(scene.is_damaged());
}

#[test]
fn a_damaged_follower_stops_vacuum_and_shrink() {
    let mut cluster = Cluster::builder(3).flags(["-check-interval", "0"]).errors_expected().start();
    cluster.node(0).execute(r#"["CREATE TABLE t (a)"]"#);
    cluster.wait_settled();
    let member = cluster.a_follower();
    cluster.stop(member);
    // The checksum of the damaged content is unknown, so the page counts as written since.
    let report = json!({ "pages": { "2": { "number": 2, "before": 1, "after": 2 } } });
    fs::write(cluster.directory(member).join("raft/damage.json"), report.to_string()).unwrap();
    cluster.launch_again(member);
    cluster.wait_all_ready();

    let leader = cluster.node(cluster.wait_leader());
    let refusal = format!("node n{} reports that its database is damaged", member + 1);
    assert!(leader.post("/db/execute", r#"["VACUUM"]"#).text().contains(&refusal));
    assert!(leader.post("/db/shrink", "{}").text().contains(&refusal));

    let mut desk = Desk::new();
    desk.connect(leader);
    let repair = format!("rqctl recover repair --from n{} --dry-run", member + 1);
    desk.expect(&repair, 11, "every member would get that damage");
    desk.ok(&format!("rqctl recover repair --from n{} --dry-run", cluster.wait_leader() + 1));
    cluster.stop(member);
    cluster.node(cluster.wait_leader()).execute(r#"["VACUUM"]"#);
}

#[test]
fn backups_of_a_damaged_database_displace_no_earlier_ones() {
    let mut scene = Scene::new("-archive ARCHIVE");
    scene.desk.ok("mkdir backups; rqctl backup create backups; rqctl backup create one.sqlite");
    let good = scene.desk.ok("ls backups/*.sqlite");
    scene.node.stop();
    scene.change_value();
    scene.node.restart();
    scene.wait_for_report();

    for _ in 0..2 {
        scene.desk.expect("rqctl backup create backups --quiet", 0, "It is marked");
        scene.desk.expect("rqctl backup create one.sqlite --force", 0, "It is marked");
    }
    scene.desk.expect("rqctl backup create backups --max-age 1h", 0, "nothing to do");
    scene.desk.expect("rqctl backup prune backups --keep-last 1 --yes", 0, "nothing to remove");
    assert_eq!(scene.desk.ok("ls one.*damage"), "one.sqlite.before-damage");
    let wrong_rows = "SELECT count(*) FROM notes WHERE text LIKE '%?%'";
    assert_eq!(scene.desk.ok(&format!("sqlite3 one.sqlite.before-damage \"{wrong_rows}\"")), "0");

    // A marked backup is restored only by its name, and the refusal leads to the good one.
    scene.desk.expect("rqctl restore run one.sqlite --to copy.sqlite", 0, "may have wrong values");
    let refusal = scene.desk.expect("rqctl restore run backups --confirm 1", 8, &good);
    let previous = after(&refusal, "the previous backup is ");
    scene.desk.ok(&format!("rqctl restore run {previous} --confirm 1"));
    assert_eq!(scene.node.value(wrong_rows), 0);
    scene.assert_recovered();
}

#[test]
fn an_automatic_restore_names_the_backup_of_the_damaged_database() {
    let desk = Desk::new();
    let store = json!({ "type": "file", "sub": { "dir": desk.name(""), "name": "db.sqlite" } });
    desk.ok(
        "sqlite3 db.sqlite 'CREATE TABLE good (a)'; sqlite3 db.sqlite.damaged 'CREATE TABLE t (a)'",
    );
    let node = Node::builder().flags(["-auto-restore", &store.to_string()]).start();
    assert_eq!(node.value("SELECT name FROM sqlite_schema"), "good");
    assert!(node.log().contains("db.sqlite.damaged is not restored"), "{}", node.log());
}

#[test]
fn a_wal_that_is_damaged_after_a_partial_checkpoint_is_not_replayed() {
    let mut scene = Scene::new("-archive ARCHIVE -archive-proof-interval 0");
    scene.node.execute(r#"["CREATE TABLE files (content)", "INSERT INTO files VALUES (1)"]"#);
    scene.node.execute(r#"["UPDATE files SET content = 'the damaged frame'"]"#);
    scene.write_archived();

    // The reader stops the checkpoint that the large write makes due.
    let path = scene.node.directory().join("db.sqlite");
    let reader = Connection::open_with_flags(&path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
    reader.execute_batch("BEGIN; SELECT count(*) FROM log").unwrap();
    scene.node.execute(r#"["INSERT INTO files VALUES (zeroblob(20000000))"]"#);
    // Another process reads the file, because closing it here would release the reader's lock.
    scene.wait(|scene| scene.desk.ok("grep -c 'the damaged frame' node1/db.sqlite || true") != "0");
    scene.node.kill();
    drop(reader);

    let wal_path = scene.node.directory().join("db.sqlite-wal");
    let mut wal = fs::read(&wal_path).unwrap();
    let offset = wal.windows(17).position(|bytes| bytes == b"the damaged frame").unwrap();
    wal[offset] ^= 1;
    fs::write(wal_path, wal).unwrap();
    let error = scene.fail_to_start();
    assert!(error.contains("db.sqlite-wal is damaged") && error.contains("runbook damaged-file"));

    scene.desk.ok("mv node1 damaged");
    scene.replace_node("-archive ARCHIVE -restore-from ARCHIVE");
    scene.wait(|scene| scene.query("SELECT count(*) FROM log").contains("[[2]]"));
}

#[test]
fn the_runbook_finds_a_stale_fts5_index_of_external_content() {
    let scene = Scene::new("");
    scene.node.execute(r#"["CREATE VIRTUAL TABLE search USING fts5 (text, content=notes)"]"#);
    let check = "INSERT INTO name (name, rank) VALUES ('integrity-check', 1)";
    scene.desk.expect("rqctl runbook damaged-file -o json", 0, check);

    let request = format!("[{:?}]", check.replace("name", "search"));
    assert!(scene.node.post("/db/execute", &request).text().contains("\"error\""));
    scene.node.execute(r#"["INSERT INTO search (search) VALUES ('rebuild')"]"#);
    scene.node.execute(&request);
    assert!(!scene.is_damaged());
}

#[test]
fn a_stale_full_text_index_is_not_damage() {
    let scene = Scene::new("");
    scene.node.execute(r#"["CREATE VIRTUAL TABLE search USING fts4 (text, content=notes)"]"#);
    let advice = "run INSERT INTO name (name) VALUES ('rebuild'): search";
    scene.desk.expect("rqctl backup create stale.sqlite", 0, advice);
    assert_ne!(scene.node.value("PRAGMA integrity_check"), "ok");
    scene.wait(|scene| scene.node.log().contains("has passed an integrity check"));
    assert!(scene.node.log().contains(advice) && !scene.is_damaged());

    scene.desk.expect("rqctl restore run stale.sqlite --confirm 1", 0, advice);
    scene.node.execute(r#"["INSERT INTO search (search) VALUES ('rebuild')"]"#);
    scene.assert_recovered();
}

#[test]
fn a_passed_check_clears_the_report() {
    let mut scene = Scene::new("-check-interval 0");
    scene.destroy_page(false);
    let response = scene.query("PRAGMA quick_check");
    assert!(response.contains("malformed"), "{response}");
    scene.wait_for_report();
    scene.node.stop();
    let seed = fs::read(scene.desk.path("seed.sqlite")).unwrap();
    overwrite(scene.node.directory(), PAGE_BYTES, &seed[PAGE_BYTES..]);
    scene.node.restart();
    scene.wait(|scene| !scene.is_damaged());
    scene.assert_recovered();
}

#[test]
fn corruption_errors_of_sql_free_pages_and_other_programs_are_not_damage() {
    let flags = "-archive ARCHIVE -check-interval 100ms -archive-proof-interval 1s";
    let mut scene = Scene::new(&format!("{flags} -archive-levels 1s,1s,1s"));
    let seed = fs::read(scene.desk.path("seed.sqlite")).unwrap();
    let free_page =
        seed.chunks(PAGE_BYTES).rposition(|page| page[100..200] == [b'y'; 100]).unwrap();
    let change_free_page = |scene: &Scene, byte| {
        overwrite(scene.node.directory(), free_page * PAGE_BYTES + 3000, &[byte; 100]);
    };
    change_free_page(&scene, 1);
    let snapshots = scene.archive()["snapshots"].as_u64();
    scene.wait(|scene| {
        scene.write_archived();
        scene.archive()["snapshots"].as_u64() > snapshots.map(|count| count + 1)
    });
    scene.node.stop();
    change_free_page(&scene, 2);
    scene.node.restart();
    scene.write_archived();

    scene.node.stop();
    scene
        .desk
        .ok("sqlite3 node1/db.sqlite \"UPDATE notes SET text = upper(text) WHERE rowid = 7\"");
    scene.node.restart();
    scene.write_archived();
    scene.desk.ok("rqctl restore run archive --to restored.sqlite");
    scene.desk.expect(
        "sqlite3 restored.sqlite 'SELECT text FROM notes WHERE rowid = 7'",
        0,
        "NOTE",
    );

    scene.node.execute(
        r#"["CREATE VIRTUAL TABLE search USING fts5(text, content=notes)",
            "INSERT INTO search (rowid, text) VALUES (9999, 'missing')"]"#,
    );
    assert!(scene.query("SELECT text FROM search('missing')").contains("\"error\""));
    scene.wait(|scene| scene.node.log().contains("has passed an integrity check"));
    scene.wait_for_restore_test();
    assert!(!scene.node.log().contains("damaged"), "{}", scene.node.log());
    scene.assert_recovered();
}

#[test]
fn boot_load_and_restore_warn_like_verify() {
    let (mut desk, node) = (Desk::new(), Node::builder().flags(["-node-id", "1"]).start());
    desk.connect(&node);
    // The index is built in another order than its definition says afterwards.
    let mismatch = "CREATE TABLE users (name TEXT); CREATE INDEX \"by näme%\" ON users (name);
        INSERT INTO users VALUES ('ada'), ('Bob'), ('cy'), ('Dan'); PRAGMA writable_schema = ON;
        UPDATE sqlite_schema SET sql = replace(sql, '(name)', '(name COLLATE NOCASE)')";
    for (name, page_size) in [("old.db", 4096), ("converted.db", 1024)] {
        let script = format!("PRAGMA page_size = {page_size}; {mismatch}");
        Connection::open(desk.path(name)).unwrap().execute_batch(&script).unwrap();
    }
    let verified = desk.ok("rqctl backup verify old.db; gzip -k old.db");
    let warning = after(&verified, "warning: old.db: ");
    assert!(warning.contains("REINDEX") && warning.ends_with("by näme%"), "{warning}");
    for command in [
        "rqctl boot old.db",
        "rqctl load old.db.gz --confirm 1",
        "rqctl restore run converted.db --confirm 1",
        "rqctl boot - --confirm 1 < old.db",
    ] {
        desk.expect(command, 0, warning);
    }
    node.execute(r#"["REINDEX"]"#);
    assert_eq!(node.value("SELECT name FROM users WHERE name = 'ADA' COLLATE NOCASE"), "ada");
    let output = desk.ok("rqctl backup create new.db; rqctl boot new.db --confirm 1");
    assert!(!output.contains("warning"), "{output}");
    desk.ok("sqlite3 empty.db VACUUM");
    desk.expect("rqctl boot empty.db --confirm 1", 0, "warning: empty.db is an empty database");
}
