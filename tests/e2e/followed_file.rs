//! `archive.sqlite` of a `-follow-archive` node, read by a program that keeps its connection open.

use std::{fs, os::unix::fs::PermissionsExt as _, path::PathBuf};

use rq_tests::{Node, wait_until};
use serde_json::json;

use crate::{desk::Desk, sqlite_reader::SqliteReader};

const NOTES: &str = "SELECT group_concat(text) FROM notes";

/// Starts a node that writes the desk's archive.
fn start_writer(desk: &Desk) -> Node {
    let archive = desk.name("archive");
    let flags = ["-node-id", "1", "-archive", &archive, "-archive-interval", "20ms"];
    Node::builder().flags(flags).start()
}

/// Starts a node that follows the desk's archive.
fn start_follower(desk: &Desk) -> Node {
    let archive = desk.name("archive");
    Node::builder().flags(["-follow-archive", &archive, "-archive-interval", "20ms"]).start()
}

fn file_of(follower: &Node) -> PathBuf {
    follower.directory().join("archive.sqlite")
}

/// Writes, and waits until the write is archived.
#[track_caller]
fn write(node: &Node, sql: &str) {
    let response = node.post("/db/execute?archived=1m", json!([sql]).to_string());
    assert!(response.status == 200 && !response.text().contains("error"), "{}", response.text());
}

/// Changes the plain file `app.db`, and lets the watcher archive the change.
#[track_caller]
fn write_watched(desk: &Desk, sql: &str) {
    desk.ok(&format!(
        "sqlite3 app.db \"{sql}\"; rqctl archive watch app.db archive --once --enable-wal"
    ));
}

#[test]
fn one_connection_follows_writes_a_schema_change_a_vacuum_and_a_restore() {
    let mut desk = Desk::new();
    let writer = start_writer(&desk);
    desk.connect(&writer);
    write(&writer, "CREATE TABLE notes (text); INSERT INTO notes VALUES ('a')");
    let follower = start_follower(&desk);
    let mut reader = SqliteReader::open(&file_of(&follower));
    assert_eq!(reader.query(NOTES), "a");

    write(&writer, "INSERT INTO notes VALUES ('b'); CREATE TABLE big AS SELECT zeroblob(3000000)");
    reader.wait_for(NOTES, "a,b");

    write(&writer, "ALTER TABLE notes ADD author DEFAULT 'Ada'; DROP TABLE big");
    reader.wait_for("SELECT * FROM notes", "a|Ada\nb|Ada");

    let file_bytes = || file_of(&follower).metadata().unwrap().len();
    assert!(file_bytes() > 3_000_000);
    write(&writer, "VACUUM");
    reader.wait_for("SELECT page_count < 100 FROM pragma_page_count", "1");
    write(&writer, "INSERT INTO notes (text) VALUES ('c')");
    reader.wait_for(NOTES, "a,b,c");
    wait_until("the file has shrunk", || file_bytes() < 1_000_000);

    // The restored database has the table on another page, and another page size.
    desk.ok("sqlite3 other.db \"PRAGMA page_size = 8192; CREATE TABLE first (a);
        CREATE TABLE notes (text); INSERT INTO notes VALUES ('restored')\"
        rqctl restore run other.db --confirm 1");
    reader.wait_for(NOTES, "restored");

    // The node's own database stays empty.
    let mut own = SqliteReader::open(&follower.directory().join("db.sqlite"));
    assert_eq!(own.query("SELECT count(*) FROM sqlite_schema"), "0");
}

#[test]
fn one_connection_follows_across_restarts_and_crashes_of_the_follower() {
    let desk = Desk::new();
    let writer = start_writer(&desk);
    write(&writer, "CREATE TABLE counts AS SELECT 0 AS n, NULL AS padding");
    let mut follower = start_follower(&desk);
    let mut reader = SqliteReader::open(&file_of(&follower));
    let count = "SELECT n FROM counts";

    assert_eq!(reader.query(count), "0");
    assert_eq!(follower.stop(), 0);
    write(&writer, "UPDATE counts SET n = 1");
    assert_eq!(reader.query(count), "0");
    follower.restart();
    reader.wait_for(count, "1");

    // Each kill comes before, during or after the follower's transaction.
    for n in 2..6 {
        write(&writer, &format!("UPDATE counts SET n = {n}, padding = randomblob(3000000)"));
        follower.kill();
        assert_eq!(reader.query("PRAGMA integrity_check"), "ok");
        follower.restart();
        reader.wait_for(count, &n.to_string());
    }
}

#[test]
fn a_read_transaction_keeps_its_snapshot_and_does_not_block_the_follower() {
    let desk = Desk::new();
    write_watched(&desk, "CREATE TABLE notes AS SELECT 'a' AS text");
    let follower = start_follower(&desk);
    let mut slow_reader = SqliteReader::open(&file_of(&follower));
    assert_eq!(slow_reader.query(&format!("BEGIN; {NOTES}")), "a");

    write_watched(&desk, "INSERT INTO notes VALUES ('b')");
    SqliteReader::open(&file_of(&follower)).wait_for(NOTES, "a,b");
    assert_eq!(slow_reader.query(NOTES), "a");
    assert_eq!(slow_reader.query(&format!("COMMIT; {NOTES}")), "a,b");
}

#[test]
fn one_connection_follows_an_archive_of_the_watcher_and_a_full_copy_of_another() {
    let desk = Desk::new();
    write_watched(&desk, "CREATE TABLE notes AS SELECT 'a' AS text");
    let mut follower = start_follower(&desk);
    let mut reader = SqliteReader::open(&file_of(&follower));
    assert_eq!(reader.query(NOTES), "a");

    write_watched(&desk, "ALTER TABLE notes ADD author; INSERT INTO notes VALUES ('b', 'Ada')");
    reader.wait_for("SELECT * FROM notes", "a|\nb|Ada");
    write_watched(&desk, "DELETE FROM notes WHERE text = 'a'; VACUUM");
    reader.wait_for("SELECT * FROM notes", "b|Ada");

    // The follower's restore point is not in the new archive, so it must copy every page.
    follower.kill();
    desk.ok("rm -r archive app.db*");
    write_watched(&desk, "CREATE TABLE first (a); CREATE TABLE notes AS SELECT 'new' AS text");
    follower.restart();
    reader.wait_for(NOTES, "new");
}

#[test]
fn a_new_page_size_replaces_the_file_and_old_connections_fail() {
    let desk = Desk::new();
    write_watched(&desk, "CREATE TABLE notes AS SELECT 0 AS text");
    let mut follower = start_follower(&desk);
    let file = file_of(&follower);
    desk.ok(&format!("chmod g+r {}*", file.display()));

    for (page_size, previous) in [(65536, "0"), (32768, "65536")] {
        let mut idle_reader = SqliteReader::open(&file);
        let mut slow_reader = SqliteReader::open(&file);
        assert_eq!(idle_reader.query(NOTES), previous);
        assert_eq!(slow_reader.query(&format!("BEGIN; {NOTES}")), previous);
        assert_eq!(follower.value(NOTES), previous);

        let change = format!(
            "PRAGMA journal_mode = DELETE; PRAGMA page_size = {page_size}; VACUUM;
             UPDATE notes SET text = {page_size}"
        );
        write_watched(&desk, &change);
        let expected = page_size.to_string();
        wait_until("the node serves the new file", || follower.value(NOTES) == expected);

        assert_eq!(slow_reader.query("COMMIT"), "");
        for mut reader in [idle_reader, slow_reader] {
            let output = reader.query(NOTES);
            assert!(output.contains("no such table: notes"), "{output}");
        }
    }

    // The new file has the permissions of the old one, and is followed in the same way.
    for suffix in ["", "-wal", "-shm"] {
        let metadata = fs::metadata(format!("{}{suffix}", file.display())).unwrap();
        assert_eq!(metadata.permissions().mode() & 0o777, 0o640, "{suffix}");
    }
    wait_until("the warning", || follower.log().contains("must open it again"));
    let mut reader = SqliteReader::open(&file);
    assert_eq!(reader.query(NOTES), "32768");
    follower.kill();
    follower.restart();
    write_watched(&desk, "UPDATE notes SET text = 'later'");
    reader.wait_for(NOTES, "later");
}

/// Readers without write permission depend on the WAL and its index, which only the last connection
/// to a database deletes, and only the first rebuilds.
#[test]
fn the_follower_keeps_the_file_open_between_transactions() {
    let desk = Desk::new();
    write_watched(&desk, "CREATE TABLE notes AS SELECT 'a' AS text");
    let archive = desk.name("archive");
    let flags = ["-follow-archive", &archive, "-archive-interval", "1h"];

    // A request, even to `/readyz`, could open another connection to the file.
    let follower = Node::builder().flags(flags).spawn();
    wait_until("the follower has started", || follower.log().contains("node HTTP API available"));

    let file = file_of(&follower).display().to_string();
    desk.ok(&format!("sqlite3 -cmd '.timeout 60000' {file} '{NOTES}'; ls {file}-wal {file}-shm"));
}

#[test]
fn a_write_by_another_program_stays_until_the_file_is_deleted() {
    let desk = Desk::new();
    write_watched(&desk, "CREATE TABLE notes AS SELECT 'a' AS text; CREATE TABLE counts (n)");
    let mut follower = start_follower(&desk);
    let file = file_of(&follower);
    desk.ok(&format!(
        "sqlite3 -cmd '.timeout 60000' {} 'UPDATE notes SET text = 0'",
        file.display()
    ));
    write_watched(&desk, "INSERT INTO counts VALUES (1)");
    SqliteReader::open(&file).wait_for("SELECT text, n FROM notes, counts", "0|1");

    assert_eq!(follower.stop(), 0);
    fs::remove_file(&file).unwrap();
    follower.restart();
    assert_eq!(SqliteReader::open(&file).query("SELECT text, n FROM notes, counts"), "a|1");
}

#[test]
fn clients_of_libsql_need_the_level_none() {
    let desk = Desk::new();
    write_watched(&desk, "CREATE TABLE notes AS SELECT 'hello' AS text");
    let follower = start_follower(&desk);
    let body = json!({ "requests": [{ "type": "execute", "stmt": { "sql": NOTES } }] }).to_string();

    let refusal = follower.post("/v2/pipeline", &body).text();
    assert!(refusal.contains("at level none"), "{refusal}");
    let response = follower.post("/level/none/v2/pipeline", &body).json();
    assert_eq!(response["results"][0]["response"]["result"]["rows"][0][0]["value"], "hello");
}
