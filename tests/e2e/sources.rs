//! A source gives the data that `sqlite3` shows for its path, or a rejection with a command that works.

use std::{fs, time::Duration};

use rq_tests::Node;
use serde_json::json;

use crate::{
    desk::{Desk, after},
    members::wait,
};

const TABLE: &str =
    "CREATE TABLE t(v, filler); INSERT INTO t SELECT 1, zeroblob(900) FROM generate_series(1, 200)";
const QUERY: &str = "SELECT sum(v) FROM t";

/// The states in which a writer can leave a database: a name, the writer's last statements, and the cause of a rejection.
const STATES: [(&str, &str, Option<&str>); 7] = [
    ("clean", "UPDATE t SET v = 2", None),
    ("persisted", "PRAGMA journal_mode = PERSIST; UPDATE t SET v = 3", None),
    ("truncated", "PRAGMA journal_mode = TRUNCATE; UPDATE t SET v = 4", None),
    ("unspilled", "BEGIN; UPDATE t SET v = 5", None),
    (
        "checkpointed",
        "PRAGMA journal_mode = WAL; UPDATE t SET v = 6; PRAGMA wal_checkpoint(TRUNCATE)",
        None,
    ),
    ("hot", "PRAGMA cache_size = 5; BEGIN; UPDATE t SET v = 7", Some("app.db-journal")),
    (
        "wal",
        "PRAGMA journal_mode = WAL; UPDATE t SET v = 8; PRAGMA cache_size = 5; BEGIN; UPDATE t SET v = 9",
        Some("app.db-wal"),
    ),
];

/// The commands that read `$F`. Those that deliver its data end by printing the result of the query `$Q`.
const COMMANDS: [&str; 10] = [
    "rqctl boot $F --confirm 1; rqsh -c \"$Q\"",
    "rqctl load $F --confirm 1; rqsh -c \"$Q\"",
    "rqctl restore run $F --confirm 1; rqsh -c \"$Q\"",
    "rm -f out; rqctl restore run $F --to out; sqlite3 out \"$Q\"",
    "rqsh -c \".boot $F\"; rqsh -c \"$Q\"",
    "rqsh -c \".load $F\"; rqsh -c \"$Q\"",
    "rqsh -c \".restore $F\"; rqsh -c \"$Q\"",
    "rqctl restore plan $F",
    "rqctl backup verify $F",
    "rqctl backup drill $F --check check.sql",
];

fn start(desk: &mut Desk, flags: &[&str]) -> Node {
    let node =
        Node::builder().flags([&["-node-id", "1"], flags].concat()).errors_expected().start();
    desk.connect(&node);
    node
}

#[test]
fn every_entry_point_gives_the_committed_data_or_says_why_not() {
    let mut desk = Desk::new();
    let node = start(&mut desk, &[]);
    for (state, statements, cause) in STATES {
        // Copying the files while the writer is open leaves them as a crash would.
        desk.ok(&format!("rm -rf live reference; mkdir live; sqlite3 live/app.db '{TABLE}; {statements}' '.system cp -r live {state}'"));
        let expected =
            desk.ok(&format!("cp -r {state} reference; sqlite3 reference/app.db '{QUERY}'"));
        desk.ok(&format!(
            "ln -s app.db {state}/link.db; echo 'SELECT ({QUERY}) = {expected}' > check.sql"
        ));
        let checksums = || desk.ok(&format!("cksum {state}/*"));
        let before = checksums();
        // Only the tools recover a WAL.
        let refusal = cause.filter(|_| state != "wal");
        // A link matters only where a journal must be found.
        for file in ["app.db", "link.db"].into_iter().take(if cause.is_some() || state == "clean" {
            2
        } else {
            1
        }) {
            for command in COMMANDS {
                node.execute(r#"["DROP TABLE IF EXISTS t"]"#);
                let (code, output) = desk.run(&format!("F={state}/{file} Q='{QUERY}'; {command}"));
                let is_right = match refusal {
                    Some(cause) => code != 0 && output.contains(cause),
                    None => {
                        code == 0
                            && (!command.contains("$Q") || output.lines().last() == Some(&expected))
                    }
                };
                assert!(is_right, "{state}/{file}: {command}: {code}: {output}");
            }
            let config = json!({ "version": 1, "type": "file", "sub": { "dir": desk.path(state), "name": file } });
            let mut restored = Node::builder()
                .flags(["-auto-restore", &config.to_string()])
                .errors_expected()
                .spawn();
            if let Some(cause) = cause {
                assert_eq!(restored.process().wait(Duration::from_secs(60)).code(), Some(1));
                assert!(restored.log().contains(cause), "{}", restored.log());
            } else {
                restored.wait_ready();
                assert_eq!(restored.value(QUERY).to_string(), expected);
            }
        }
        assert_eq!(checksums(), before);
        if refusal.is_some() {
            desk.ok(after(&desk.run(&format!("rqctl boot {state}/link.db")).1, "committed data: "));
            desk.ok("rqctl boot COPY; rm COPY");
            assert_eq!(node.value(QUERY).to_string(), expected);
        }
    }
}

#[test]
fn redirected_input_has_the_commits_of_its_wal_and_a_pipe_does_not() {
    let mut desk = Desk::new();
    let node = start(&mut desk, &[]);
    let application = rusqlite::Connection::open(desk.path("live.db")).unwrap();
    let writes = "CREATE TABLE t (v); PRAGMA journal_mode = WAL; INSERT INTO t VALUES (5)";
    application.execute_batch(writes).unwrap();
    desk.expect("rqctl load - < live.db", 11, "a process has the database open");

    desk.ok("cp live.db app.db; cp live.db-wal app.db-wal; ln -s app.db link.db");
    for (command, rows) in [
        ("rqctl load - < app.db", 1),
        ("cat app.db | rqctl load -", 0),
        ("rqctl restore run - < link.db", 1),
    ] {
        desk.ok(&format!("{command} --confirm 1"));
        assert_eq!(node.value("SELECT count(*) FROM t"), rows, "{command}");
    }
}

#[test]
fn a_wal_is_rejected_while_it_is_in_use_or_beside_another_database() {
    let mut desk = Desk::new();
    let node = start(&mut desk, &[]);
    let application = rusqlite::Connection::open(desk.path("app.db")).unwrap();
    application
        .execute_batch("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 5 AS v")
        .unwrap();
    let output = desk.expect("rqctl load app.db", 11, "a process has the database open");
    desk.ok(&format!("cp app.db-wal log; {}; rqctl load COPY", after(&output, "committed data: ")));
    desk.ok(&format!("rqctl backup create backup.db; sqlite3 other.db '{TABLE}'"));
    for file in ["backup.db", "other.db"] {
        desk.expect(
            &format!("cp log {file}-wal; rqctl load {file} --confirm 1"),
            11,
            "belong together",
        );
    }
    assert_eq!(node.value(QUERY), 5);
}

#[test]
fn a_utf_16_file_with_a_missing_collation_is_rejected_with_a_remedy() {
    let mut desk = Desk::new();
    let node = start(&mut desk, &[]);
    let schema = "PRAGMA encoding = 'UTF-16'; CREATE TABLE t(v COLLATE NOCASE UNIQUE); INSERT INTO t VALUES(3);
        PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, 'NOCASE', 'LOCALIZED')";
    desk.ok(&format!("sqlite3 db '.dbconfig defensive off' \"{schema}\""));
    desk.expect("rqctl boot db", 8, "sqlite3 FILE .dump");
    desk.ok("sqlite3 db .dump | sed s/LOCALIZED/NOCASE/ | rqctl load -");
    assert_eq!(node.value(QUERY), 3);
}

#[test]
fn every_command_judges_the_content_of_a_compressed_or_encrypted_source() {
    let mut desk = Desk::new();
    let node = start(&mut desk, &[]);
    desk.ok(&format!("sqlite3 db '{TABLE}'; echo 'SELECT ({QUERY}) = 200' > check.sql"));
    desk.ok("rqctl backup keygen key > public");
    for (file, flags) in [("b.gz", ""), ("b.zst", ""), ("b.gz.age", "--encrypt-to public")] {
        desk.ok("rqctl boot db --confirm 1");
        desk.ok(&format!("rqctl backup create {file} {flags}; head -c -20 {file} > cut-{file}"));
        for command in COMMANDS {
            let line =
                |prefix| format!("export RQ_IDENTITY=key; F={prefix}{file} Q='{QUERY}'; {command}");
            let delivers_data = command.contains("$Q");
            node.execute(r#"["DROP TABLE IF EXISTS t"]"#);
            let (code, output) = desk.run(&line("cut-"));
            assert_ne!(code, 0, "cut-{file}: {command}: {output}");
            assert_eq!(node.value("SELECT count(*) FROM sqlite_schema"), 0);
            let output = desk.ok(&line(""));
            assert!(!delivers_data || output.ends_with("200"), "{file}: {command}: {output}");
        }
    }
}

#[test]
fn a_copy_is_advised_for_a_padded_file_but_not_for_a_truncated_one() {
    let desk = Desk::new();
    desk.ok(&format!("sqlite3 db '{TABLE}'"));
    let mut bytes = fs::read(desk.path("db")).unwrap();
    fs::write(desk.path("truncated"), &bytes[..bytes.len() - 100]).unwrap();
    let output = desk.expect("rqctl restore run truncated --to out", 8, "is damaged");
    assert!(!output.contains(".backup"), "{output}");

    bytes.extend([0; 100]);
    fs::write(desk.path("padded"), bytes).unwrap();
    let output = desk.expect("rqctl restore run padded --to out", 8, ".backup");
    desk.ok(after(&output, "committed data: "));
    desk.ok("rqctl restore run COPY --to out");
    assert_eq!(desk.ok(&format!("sqlite3 out '{QUERY}'")), "200");
}

#[test]
fn a_compressed_file_of_nothing_is_not_a_backup() {
    let mut desk = Desk::new();
    let _node = start(&mut desk, &[]);
    desk.ok(&format!(
        "mkdir b; sqlite3 db '{TABLE}'; gzip < db > b/2025-03-01.sqlite.gz; echo 'SELECT 1' > check.sql"
    ));
    for producer in ["true", "true | gzip", "echo | gzip"] {
        desk.ok(&format!("{producer} > b/2025-03-02.sqlite.gz"));
        for command in COMMANDS {
            let (code, output) = desk.run(&format!("F=b/2025-03-02.sqlite.gz; {command}"));
            assert!(code != 0 && output.contains("is empty"), "{producer}: {command}: {output}");
        }
        for command in ["backup verify b/", "restore run b/ --to out", "boot b/"] {
            desk.expect(
                &format!("rqctl {command}"),
                8,
                "the previous backup is b/2025-03-01.sqlite.gz",
            );
        }
    }
}

/// A schema with an application's own collation, functions and module, an index that its SQLite computed differently, and
/// an index without entries like a vector index of libSQL. The schema's later pages follow 3 MB of rows.
const APPLICATION: &str = "
    CREATE TABLE big(b); INSERT INTO big VALUES(zeroblob(3000000)); CREATE TABLE wide(a DEFAULT 'WIDE');
    CREATE TABLE people(name VARCHAR(9) COLLATE NOCASE UNIQUE, n CHECK (abs(n))); INSERT INTO people VALUES('a', 1);
    CREATE TABLE keyed(k COLLATE NOCASE PRIMARY KEY) WITHOUT ROWID; INSERT INTO keyed VALUES('a');
    CREATE TRIGGER audit AFTER UPDATE ON people BEGIN SELECT app_user(); END;
    CREATE TABLE prices(p); CREATE INDEX rounded ON prices(p + 1); INSERT INTO prices SELECT value FROM generate_series(1, 300);
    CREATE TABLE photo(shape); CREATE INDEX near ON photo(hex(shape)) WHERE 0; INSERT INTO photo VALUES(1);
    PRAGMA writable_schema = ON;
    UPDATE sqlite_schema SET sql = replace(replace(replace(replace(replace(sql, 'NOCASE', 'LOCALIZED'), 'abs(', 'app_valid('),
        'p + 1', 'p + 2'), 'hex(shape)) WHERE 0', 'libsql_vector_idx(shape))'), 'WIDE', hex(zeroblob(9000)));
    INSERT INTO sqlite_schema VALUES('table', 'v', 'v', 0, 'CREATE VIRTUAL TABLE v USING app_module(a)');";

#[test]
fn an_applications_own_schema_is_loaded_with_warnings_and_stays_restorable() {
    let mut desk = Desk::new();
    let archive = desk.name("archive");
    let node = start(&mut desk, &["-archive", &archive, "-archive-proof-interval", "1s"]);
    fs::write(desk.path("app.sql"), APPLICATION).unwrap();
    desk.ok("sqlite3 app.db '.dbconfig defensive off' '.read app.sql'");
    for command in
        ["rqctl restore plan app.db", "rqctl boot app.db --dry-run", "gzip < app.db | rqctl load -"]
    {
        let output = desk.expect(command, 0, "DROP INDEX \"near\"");
        let missing: Vec<_> =
            output.split("lacks the ").skip(1).map(|it| it.split(',').next().unwrap()).collect();
        assert_eq!(
            missing,
            ["collation LOCALIZED", "function app_user", "function app_valid", "module app_module"],
            "{output}"
        );
    }
    desk.ok("rqctl backup create plain.db; rqctl backup create vacuumed.db.gz --vacuum");
    assert_eq!(node.post("/db/execute?archived", r#"["DROP INDEX near"]"#).status, 200);
    let txid = node.get("/status?key=archive.txid").json().as_u64();
    wait("a restore test passes", || {
        node.get("/status?key=archive.proof.txid").json().as_u64() >= txid
    });
    for source in ["archive", "plain.db", "vacuumed.db.gz"] {
        let output = desk.expect(
            &format!("rqctl backup drill {source}"),
            0,
            "run REINDEX after a restore: ",
        );
        assert!(
            output.contains("rounded") && after(&output, "were not checked").contains("people"),
            "{output}"
        );
        desk.ok(&format!("rqctl restore run {source} --confirm 1"));
        assert_eq!(node.value("SELECT sum(p) FROM prices"), 45150);
    }
    // An index on plain columns has only one correct content.
    let swap = "CREATE TABLE t(a, b); CREATE INDEX i ON t(a); INSERT INTO t VALUES(1, 2); PRAGMA writable_schema = ON;
        UPDATE sqlite_schema SET sql = replace(sql, 't(a)', 't(b)')";
    desk.expect(
        &format!("sqlite3 bad.db '.dbconfig defensive off' \"{swap}\"; rqctl backup verify bad.db"),
        8,
        "is damaged",
    );
}
