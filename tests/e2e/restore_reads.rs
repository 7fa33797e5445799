//! A restore reads no more than its job needs. Linux counts the bytes that a process has read from files.

use std::fs;

use rq_tests::Node;

use crate::desk::Desk;

/// Writes `source.db` with a table of one row, beside an indexed one of 20 MB. Returns its size.
fn write_source(desk: &Desk) -> u64 {
    let script = "
        CREATE TABLE settings(x); INSERT INTO settings VALUES('good');
        CREATE TABLE events(id INTEGER PRIMARY KEY, kind, body);
        WITH RECURSIVE numbers(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 20000)
            INSERT INTO events SELECT n, n % 97, zeroblob(950) FROM numbers;
        CREATE INDEX by_kind ON events(kind)";
    rusqlite::Connection::open(desk.path("source.db")).unwrap().execute_batch(script).unwrap();
    fs::metadata(desk.path("source.db")).unwrap().len()
}

/// Runs a command, and returns how many bytes the node has read meanwhile.
fn bytes_read(desk: &Desk, node: &mut Node, command: &str) -> u64 {
    let path = format!("/proc/{}/io", node.process().id());
    let total = || -> u64 {
        let counters = fs::read_to_string(&path).unwrap();
        counters.lines().find_map(|line| line.strip_prefix("rchar: ")).unwrap().parse().unwrap()
    };
    let before = total();
    desk.ok(command);
    total() - before
}

#[test]
fn a_boot_reads_the_file_twice_and_a_table_restore_skips_the_other_tables() {
    // The node's first periodic check would read the whole database too.
    let flags = ["-node-id", "1", "-check-interval", "0"];
    let (mut desk, mut node) = (Desk::new(), Node::builder().flags(flags).start());
    desk.connect(&node);
    let size = write_source(&desk);
    let bytes = bytes_read(&desk, &mut node, "rqctl boot source.db");
    assert!(bytes < size * 5 / 2, "the boot has read {bytes} bytes of {size}");

    node.execute(r#"["UPDATE settings SET x = 'bad'"]"#);
    let restore = "rqctl restore run source.db --table settings --confirm 1";
    let bytes = bytes_read(&desk, &mut node, restore);
    assert!(bytes < size / 2, "the restore has read {bytes} bytes of {size}");
    assert_eq!(node.value("SELECT x FROM settings"), "good");
}
