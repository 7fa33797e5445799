//! What other programs export is loaded, and scripts for `sqlite3` run in `rqsh`.

use std::fs;

use rq_tests::Node;

use crate::desk::Desk;

const BOOKS: &str = "CREATE TABLE IF NOT EXISTS \"book\" (id INTEGER PRIMARY KEY AUTOINCREMENT, shelf REFERENCES shelf (id) ON DELETE CASCADE);\n";
const SHELVES: &str = "CREATE TABLE shelf (id INTEGER PRIMARY KEY);\n";
const BOOK: &str = "INSERT INTO \"book\" VALUES (1, 7);\n";
const SHELF: &str = "INSERT INTO shelf VALUES (7);\n";
const SETTINGS: &str =
    "PRAGMA encoding = 'UTF-16le';\nPRAGMA page_size = '1024';\nPRAGMA auto_vacuum = '1';\n";

/// Starts a node that enforces foreign keys, and writes the file `in.sql`.
fn start(script: &str) -> (Desk, Node) {
    let (mut desk, node) = (Desk::new(), Node::builder().flags(["-fk"]).start());
    desk.connect(&node);
    fs::write(desk.path("in.sql"), script).unwrap();
    (desk, node)
}

/// The output of `.recover`, with these rows.
fn recovered(rows: &str) -> String {
    format!(
        ".dbconfig defensive off\nBEGIN;\nPRAGMA writable_schema = on;\nPRAGMA foreign_keys = off;\n{SETTINGS}\
         CREATE TABLE sqlite_sequence(name,seq);\n{BOOKS}{SHELVES}{rows}DELETE FROM sqlite_sequence;\n\
         INSERT OR IGNORE INTO 'sqlite_sequence'(_rowid_, 'name', 'seq') VALUES (1, 'book', 1);\n\
         CREATE TABLE sqlite_stat1(tbl,idx,stat);\nINSERT OR IGNORE INTO 'sqlite_stat1' VALUES ('book', NULL, '1');\n\
         PRAGMA writable_schema = off;\nCOMMIT;\n"
    )
}

#[track_caller]
fn expect_loaded(script: &str, commands: &[&str]) {
    for command in commands {
        let (desk, node) = start(script);
        let (code, output) = desk.run(&format!("{command} in.sql"));
        assert_eq!(code, 0, "{command}: {output}\n{script}");
        assert_eq!(node.value("SELECT sum(shelf) FROM book"), 7, "{command}: {script}");
    }
}

#[test]
fn storage_settings_are_ignored() {
    let converted = format!(
        "{SETTINGS}PRAGMA main.journal_mode = MEMORY;\npragma LOCKING_MODE(exclusive);\n\
         BEGIN;\n{SHELVES}{BOOKS}{SHELF}{BOOK}END;\nPRAGMA wal_checkpoint(TRUNCATE);\n"
    );
    for script in [converted, recovered(&format!("{SHELF}{BOOK}"))] {
        expect_loaded(&script, &["rqctl load", "rqctl restore run", "rqsh <"]);
    }
}

#[test]
fn children_may_precede_their_parents() {
    for script in [
        format!("PRAGMA defer_foreign_keys=TRUE;\n{BOOKS}{BOOK}{SHELVES}{SHELF}"),
        format!(
            "BEGIN TRANSACTION;\nDROP TABLE IF EXISTS book;\n{BOOKS}{SHELVES}{BOOK}{SHELF}COMMIT;\n"
        ),
        format!(
            "{BOOKS}CREATE TABLE shelf (id);\n{BOOK}{SHELF}CREATE UNIQUE INDEX ids ON shelf (id);"
        ),
        // Cascades still work.
        format!("{BOOKS}{BOOK}{SHELVES}{SHELF}DELETE FROM shelf;\n{SHELF}{BOOK}"),
        recovered(&format!("{BOOK}{SHELF}")),
    ] {
        expect_loaded(&script, &["rqctl load", "rqctl restore run"]);
    }
}

#[test]
fn a_row_without_a_parent_fails_the_whole_load() {
    for ending in ["", "ALTER TABLE book RENAME TO novel;", "PRAGMA foreign_keys=OFF;"] {
        let (desk, node) = start(&format!("{BOOKS}{BOOK}{SHELVES}{ending}"));
        desk.expect("rqctl load in.sql", 3, "rowid 1 of book refers to a missing row of shelf");
        assert_eq!(node.value("SELECT count(*) FROM sqlite_schema"), 0);
        desk.expect("rqsh < in.sql", 3, "PRAGMA foreign_keys=OFF");
    }
}

#[test]
fn the_output_of_schema_can_be_run_again() {
    let (desk, _node) = start(&format!(
        "{BOOKS}CREATE VIRTUAL TABLE search USING fts5(word);\nCREATE VIRTUAL TABLE area USING rtree(id, x, y);\n\
         CREATE TABLE search_log (a);\nANALYZE;\nCREATE INDEX shelves ON book (shelf) -- note\n;\n{SHELVES}"
    ));
    let own = desk.expect("rqsh < in.sql; rqsh -c .schema", 0, "search_log");
    let of_sqlite3 = desk.ok("sqlite3 local.db < in.sql; sqlite3 local.db .schema");
    for schema in [&own, &of_sqlite3] {
        for command in ["rqsh <", "rqctl load -q"] {
            let (desk, _node) = start(schema);
            let replayed = desk.ok(&format!("{command} in.sql; rqsh -c .schema"));
            assert_eq!(replayed.matches("CREATE").count(), 6, "{command}: {replayed}");
        }
    }
}

#[test]
fn a_stray_nul_does_not_make_a_file_binary() {
    let (desk, node) = start("");
    fs::write(desk.path("in.csv"), "id,word\n1,plain\n2,a\0b\n").unwrap();
    desk.ok("rqctl load in.csv --table t --create");
    assert_eq!(node.value("SELECT hex(word) FROM t WHERE id = 2"), "610062");
    desk.expect("head -c 9000 bin/rqsh | rqctl load - --table t", 8, "not a text file");
}

#[test]
fn the_shell_accepts_the_flags_and_commands_of_sqlite3() {
    let (desk, _node) = start(
        ".timeout 5000\n.parameter init\n.headers yes\n.mode columns\n.width 4 -3\nSELECT 'x' AS a, 'y' AS b;\n",
    );
    let script = "-batch -bail < in.sql";
    let rows = |output: String| output.lines().skip(1).collect::<Vec<_>>().join("\n");
    assert_eq!(
        rows(desk.ok(&format!("rqsh {script}"))),
        rows(desk.ok(&format!("sqlite3 {script}")))
    );
    for flags in [
        "-header -csv",
        "-csv",
        "-json",
        "-list -separator : -nullvalue -csv",
        "-header -tabs -noheader -nullvalue N",
    ] {
        let run =
            |shell: &str| desk.ok(&format!("echo 'SELECT 1 AS a, NULL AS b;' | {shell} {flags}"));
        assert_eq!(run("rqsh"), run("sqlite3"), "{flags}");
    }
    desk.expect("rqsh -c '.width wide'", 2, "not a width");
    desk.expect("rqsh -c '.timeout soon'", 2, "milliseconds");
}
