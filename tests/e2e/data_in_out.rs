//! Export and import of databases: backups, loads and boots. Plain SQLite checks the exported files.

use std::{
    env, fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    path::PathBuf,
    process::Command,
};

use rq_api::error::{Code, read_header};
use rq_tests::{Node, Request, Response};
use rusqlite::{Connection, types::Value};
use serde_json::json;
use tempfile::TempDir;

/// One of every kind of object that a backup must preserve.
const SCHEMA: &str = "
    PRAGMA user_version=7;
    CREATE TABLE plain(a, b TEXT DEFAULT 'x''y');
    INSERT INTO plain VALUES(1, 'one'), (2.5, NULL), (x'00ff', 'line\nbreak'), (9007199254740993, 'ü');
    DELETE FROM plain WHERE a = 1;
    CREATE TABLE counted(id INTEGER PRIMARY KEY AUTOINCREMENT, up AS (id + 1));
    INSERT INTO counted VALUES(41);
    CREATE TABLE keyed(k PRIMARY KEY, v) WITHOUT ROWID;
    INSERT INTO keyed VALUES('k', 1e999);
    CREATE VIRTUAL TABLE words USING fts5(text);
    INSERT INTO words VALUES('hello world');
    CREATE TABLE notes(body);
    INSERT INTO notes VALUES('first'), ('second'), ('third');
    DELETE FROM notes WHERE rowid = 1;
    CREATE VIRTUAL TABLE found USING fts5(body, content='notes');
    INSERT INTO found(found) VALUES('rebuild');
    CREATE INDEX by_b ON plain(b);
    CREATE VIEW seen AS SELECT b FROM plain;
    CREATE TRIGGER goes AFTER DELETE ON plain BEGIN INSERT INTO keyed VALUES(old.a, 'gone'); END;";

fn filled() -> Node {
    let node = Node::builder().variable("TMPDIR", "/no/such/folder").start();
    let response = node.execute(&json!([SCHEMA]).to_string());
    assert!(response["results"][0]["error"].is_null(), "{response}");
    node
}

fn backup(node: &Node, query: &str) -> Response {
    let response = node.get(&format!("/db/backup{query}"));
    assert_eq!(response.status, 200, "{query}: {}", response.text());
    response
}

/// Opens the bytes as a SQLite database.
fn open(directory: &TempDir, bytes: &[u8]) -> Connection {
    let path = directory.path().join("copy.sqlite");
    for suffix in ["", "-wal", "-shm"] {
        drop(fs::remove_file(PathBuf::from(format!("{}{suffix}", path.display()))));
    }
    fs::write(&path, bytes).unwrap();
    Connection::open(path).unwrap()
}

/// The user-visible contents of a database.
fn content(connection: &Connection) -> Vec<Vec<Value>> {
    let mut rows = Vec::new();
    for sql in [
        "PRAGMA integrity_check",
        "PRAGMA user_version",
        "SELECT type, name, sql FROM sqlite_schema WHERE name NOT LIKE 'words%' AND name NOT LIKE 'found%' ORDER BY type, name",
        "SELECT rowid, * FROM plain",
        "SELECT * FROM counted",
        "SELECT * FROM sqlite_sequence",
        "SELECT * FROM keyed",
        "SELECT rowid, text FROM words WHERE words MATCH 'world'",
        "SELECT count(*) FROM notes",
    ] {
        let mut statement = connection.prepare(sql).unwrap();
        let columns = statement.column_count();
        let found = statement.query_map([], |row| (0..columns).map(|at| row.get(at)).collect());
        rows.extend(found.unwrap().map(Result::unwrap));
    }
    rows
}

/// The read and write versions in the file header, and the reserved bytes per page.
fn header(file: &[u8]) -> ([u8; 2], bool) {
    ([file[18], file[19]], file[72..92].iter().all(|byte| *byte == 0))
}

#[test]
fn an_empty_node_can_be_backed_up() {
    let (node, directory) = (Node::start(), TempDir::new().unwrap());
    let rows = open(&directory, &backup(&node, "").body).query_row(
        "SELECT count(*) FROM sqlite_schema",
        [],
        |row| row.get::<_, i64>(0),
    );
    assert_eq!(rows.unwrap(), 0);
}

#[test]
fn every_backup_format_has_all_user_data_and_no_internal_state() {
    let node = filled();
    let directory = TempDir::new().unwrap();
    let whole = backup(&node, "");
    assert_eq!(whole.header("Content-Type"), Some("application/octet-stream"));
    assert_eq!(whole.header("Content-Length"), Some(&*whole.body.len().to_string()));
    let index: u64 = whole.header("X-Rq-Index").unwrap().parse().unwrap();
    assert!(index > 0);
    assert_eq!(header(&whole.body), ([2, 2], true));
    let expected = content(&open(&directory, &whole.body));
    assert_eq!(expected[0], [Value::Text("ok".to_owned())]);
    for query in ["?fmt=delete", "?vacuum", "?fmt=binary&vacuum"] {
        let file = backup(&node, query).body;
        assert_eq!(header(&file), ([1, 1], true), "{query}");
        assert_eq!(content(&open(&directory, &file)), expected, "{query}");
    }
    let refused = node.get("/db/backup?fmt=sql&vacuum");
    assert_eq!((refused.status, &*refused.text()), (500, "invalid backup format\n"));
    crate::members::wait("copies are not removed when they are sent", || {
        fs::read_dir(node.directory().join("scratch")).unwrap().count() == 0
    });
}

#[test]
fn a_backup_names_its_time_and_its_checksum() {
    let node = filled();
    let sum = |bytes: &[u8]| {
        let digest = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, bytes);
        digest.as_ref().iter().map(|byte| format!("{byte:02x}")).collect::<String>()
    };
    let file = backup(&node, "");
    assert_eq!(file.header("X-Rq-Sha256"), Some(&*sum(&file.body)));
    assert!(file.header("Last-Modified").is_some_and(|time| time.ends_with(" GMT")));
    let target = "/db/backup?fmt=sql&tables=keyed,notes";
    let text = node.get(target).text();
    assert!(
        text.contains("'second'")
            && text.contains("TABLE keyed")
            && !text.contains("TABLE counted"),
        "{text}"
    );
    // The checksum of a SQL dump is known only at its end.
    let mut client = node.connect();
    client
        .send(&Request::get(target).header("TE", "trailers").header("Connection", "close"))
        .unwrap();
    let raw = String::from_utf8(client.receive_to_end().unwrap()).unwrap().to_lowercase();
    let end = format!("\r\n0\r\nx-rq-sha256: {}\r\n\r\n", sum(text.as_bytes()));
    assert!(raw.ends_with(&end), "{raw}");
}

/// A slow download blocks no other client, and a truncated one cannot be mistaken for a complete backup.
#[test]
fn a_truncated_backup_is_detectable() {
    const BYTES: usize = 40_000_000;
    let mut node = Node::start();
    let fill = format!(r#"["CREATE TABLE t(x)", "INSERT INTO t VALUES(zeroblob({BYTES}))"]"#);
    node.execute(&fill);
    // The length of one format is known in advance, and that of the other is not.
    let clients = ["/db/backup", "/db/backup?fmt=sql"].map(|target| {
        let mut client = TcpStream::connect(node.http_addr()).unwrap();
        client.write_all(&Request::get(target).encode()).unwrap();
        let mut begun = [0; 12];
        client.read_exact(&mut begun).unwrap();
        assert_eq!(&begun, b"HTTP/1.1 200", "{target}");
        client
    });
    let written = node.execute(r#"["INSERT INTO t VALUES(1)"]"#);
    assert!(written["results"][0]["error"].is_null(), "{written}");
    let other = Connection::open(node.directory().join("db.sqlite")).unwrap();
    crate::members::wait("a copy pins the WAL", || {
        let frames = |row: &rusqlite::Row<'_>| <(i64, i64, i64)>::try_from(row);
        let (busy, all, folded) = other.query_row("PRAGMA wal_checkpoint", [], frames).unwrap();
        busy == 0 && all == folded
    });
    node.kill();
    for mut client in clients {
        let mut rest = Vec::new();
        // The connection may also be reset.
        drop(client.read_to_end(&mut rest));
        let end = &rest[rest.len().saturating_sub(500)..];
        let is_ended = end.windows(5).any(|bytes| bytes == b"\r\n0\r\n");
        assert!(rest.len() < BYTES && !is_ended, "{} bytes", rest.len());
    }
}

#[test]
fn a_backup_loads_into_another_node() {
    let node = filled();
    let directory = TempDir::new().unwrap();
    let expected = content(&open(&directory, &backup(&node, "").body));
    for query in ["", "?fmt=delete", "?vacuum", "?compress", "?compress=zstd", "?fmt=sql&compress"]
    {
        let other = Node::start();
        let file = backup(&node, query).body;
        let loaded = other.request(&Request::post("/db/load", file.clone()));
        assert_eq!(loaded.status, 200, "{query}: {}", loaded.text());
        assert!(!loaded.text().contains("error"), "{query}: {}", loaded.text());
        let found = content(&open(&directory, &backup(&other, "").body));
        assert_eq!(found, expected, "{query}");
        let text = other.value("SELECT body FROM found WHERE found MATCH 'second'");
        assert_eq!(text, "second", "{query}: row numbers are kept");
        if query.contains("sql") {
            continue;
        }
        // A load replaces the existing data, and can be repeated.
        other.execute(r#"["CREATE TABLE later(x)", "DROP TABLE keyed"]"#);
        let booted = other.request(&Request::post("/boot", file));
        assert_eq!((booted.status, &*booted.text()), (200, ""), "{query}");
        assert_eq!(other.get("/debug/vars").json()["store"]["num_boots"], json!(1), "{query}");
        assert_eq!(content(&open(&directory, &backup(&other, "").body)), expected, "{query}");
        assert!(other.get("/status").json()["last_backup_time"].is_string(), "{query}");
    }
}

#[test]
fn loading_an_invalid_database_changes_nothing() {
    let mut node = filled();
    let directory = TempDir::new().unwrap();
    let file = backup(&node, "").body;
    let expected = content(&open(&directory, &file));
    let mut flipped = file.clone();
    flipped[4096..8192].fill(0x55);
    let mut encrypted = file.clone();
    encrypted[16..].iter_mut().for_each(|byte| *byte ^= 0xa5);
    for (what, body, reason) in [
        ("cut off", file[..file.len() - 5000].to_vec(), "malformed"),
        ("flipped", flipped, "not replaced"),
        ("half encrypted", encrypted, "not a database"),
    ] {
        for path in ["/db/load", "/boot"] {
            let response = node.request(&Request::post(path, body.clone()));
            assert!(response.status >= 500, "{what}: {} {}", response.status, response.text());
            assert!(response.text().contains(reason), "{what}: {}", response.text());
        }
    }
    let form = "application/x-www-form-urlencoded";
    let stripped: Vec<u8> = file.iter().copied().filter(|byte| !b"\r\n\0".contains(byte)).collect();
    let stripped = [b"SQLite format 3\0", &*stripped].concat();
    let sent = node.request(&Request::post("/db/load", stripped).header("Content-Type", form));
    assert!(sent.text().contains("--data-binary"), "{}", sent.text());
    let noise: Vec<u8> =
        (0_u32..8192).map(|n| n.wrapping_mul(2_654_435_761).to_be_bytes()[1]).collect();
    let encrypted = node.request(&Request::post("/db/load", noise));
    assert_eq!(encrypted.status, 400);
    assert!(encrypted.text().contains("decrypt it first"), "{}", encrypted.text());
    // An unusable file is rejected before all of it is uploaded.
    let dump =
        [b"-- MySQL dump 10.13\n/*!40101 SET NAMES utf8 */;\n".as_slice(), &[b'-'; 9000]].concat();
    let request = Request::post("/db/load", dump).encode();
    let mut client = node.connect();
    client.send_bytes(&request[..request.len() - 5000]).unwrap();
    let refused = client.receive().unwrap();
    assert!(refused.text().contains("a dump of MySQL, according to line 1"), "{}", refused.text());
    let load = |body: &[u8]| {
        let lines = Request::post("/db/load", body).header("Accept", "application/x-ndjson");
        let lines = node.request(&lines).text();
        serde_json::from_str::<serde_json::Value>(lines.lines().last().unwrap()).unwrap()
    };
    let failed = load(&file[..file.len() - 5000]);
    assert_eq!(failed["stage"], "failed");
    assert!(failed["error"].as_str().unwrap().contains("malformed"), "{failed}");
    assert_eq!(load(&file)["stage"], "done");
    let zip = node.request(&Request::post("/db/load", b"PK\x03\x04 and so on"));
    assert_eq!(zip.status, 400);
    assert!(zip.text().contains("compressed with zip"), "{}", zip.text());
    let no_file =
        node.request(&Request::post("/boot", "CREATE TABLE this_is_no_file_of_sqlite(x)"));
    assert_eq!((no_file.status, &*no_file.text()), (400, "invalid SQLite data\n"));
    let short = node.request(&Request::post("/boot", "SQLite format 3"));
    assert_eq!((short.status, &*short.text()), (503, "EOF\n"));
    node.restart();
    assert_eq!(content(&open(&directory, &backup(&node, "").body)), expected);
}

#[test]
fn a_sql_script_runs_unmodified() {
    let node = Node::start();
    let load = |text: &str| {
        let response = node.request(&Request::post("/db/load", text.as_bytes()));
        assert_eq!(response.status, 200, "{}", response.text());
        response.json()
    };
    let text =
        "\u{feff}BEGIN;\r\nCREATE TABLE t(x);\r\nINSERT INTO t VALUES(1),(2);\r\nCOMMIT;\r\n";
    assert_eq!(load(text)["results"].as_array().unwrap().len(), 1);
    assert_eq!(node.value("SELECT count(*) FROM t"), json!(2));
    let failed = load("BEGIN; INSERT INTO t VALUES(3); INSERT INTO missing VALUES(1); COMMIT;");
    let place = "line 1: no such table: missing, in: INSERT INTO missing VALUES(1);";
    assert_eq!(failed["results"][0]["error"], place);
    assert_eq!(node.value("SELECT count(*) FROM t"), json!(2));
    // A dump without BEGIN is still loaded atomically.
    let foreign = "-- MySQL dump 10.13\n\nDROP TABLE IF EXISTS `t`;\n-- Anew\nCREATE TABLE `t` (`x` int NOT NULL AUTO_INCREMENT);\n";
    let refused = node.request(&Request::post("/db/load", foreign));
    assert_eq!(refused.status, 400);
    assert!(refused.text().contains("a dump of MySQL, according to line 1"), "{}", refused.text());
    let refused =
        node.post("/db/load", "--\n-- PostgreSQL database dump\n--\nSET lock_timeout = 0;");
    assert!(
        refused.text().contains("a dump of PostgreSQL, according to line 2"),
        "{}",
        refused.text()
    );
    let converted = "BEGIN;\n--\n-- PostgreSQL database dump\n--\nUPDATE t SET x = true;\nCOMMIT;";
    load(converted);
    assert_eq!(node.value("SELECT sum(x) FROM t"), json!(2));
    let failed =
        load(&foreign.replace("MySQL", "our"))["results"][0]["error"].as_str().unwrap().to_owned();
    assert!(
        failed.starts_with("line 5: near \"AUTO_INCREMENT\": syntax error, in: CREATE"),
        "{failed}"
    );
    assert_eq!(node.value("SELECT count(*) FROM t"), json!(2));
    load("PRAGMA foreign_keys=OFF; INSERT INTO t VALUES(3); VACUUM; INSERT INTO t VALUES(4);");
    assert_eq!(node.value("SELECT count(*) FROM t"), json!(4));
    for middle in ["VACUUM", "BEGIN; ROLLBACK", "BEGIN; COMMIT"] {
        let failed =
            node.post("/db/load", format!("DELETE FROM t;\n{middle};\nDELETE FROM nope;")).text();
        assert!(failed.contains("line 3: no such table: nope"), "{middle}: {failed}");
        assert_eq!(node.value("SELECT count(*) FROM t"), json!(4), "{middle}");
    }
    load("CREATE TABLE gone AS SELECT zeroblob(100000); DROP TABLE gone;\nVACUUM; -- done\n");
    assert_eq!(node.value("PRAGMA freelist_count"), json!(0));
    assert_eq!(load("VACUUM").to_string().find("error"), None);
    assert_eq!(load("")["results"], json!([]));
}

/// `sqlite3` before 3.33 calls the schema `sqlite_master`.
#[test]
fn old_dumps_with_search_indexes_and_children_before_parents_load() {
    let case = include_str!("like_sqlite/schema_by_hand/dump_with_fts5_table.sql");
    let family = "CREATE TABLE child(a REFERENCES parent); INSERT INTO child VALUES(1);
        CREATE TABLE parent(a PRIMARY KEY); INSERT INTO parent VALUES(1);";
    let dump = case.split_once("-- next request").unwrap().0;
    let dump =
        dump.replace("sqlite_schema", "sqlite_master").replace("CREATE TABLE after(a);", family);
    // The longer dump is executed on a copy of the database.
    for comment in [0, 100_000] {
        let node = Node::builder().flags(["-fk", "-limit-body-bytes=100000"]).start();
        let response = node.post("/db/load", format!("-- {}\n{dump}", "x".repeat(comment))).text();
        assert!(!response.contains("error"), "{response}");
        assert_eq!(
            node.value("SELECT count(*) FROM page('bowline'), child JOIN parent USING (a)"),
            1
        );
    }
}

/// The last connection to close a database checkpoints and deletes its WAL. The node's locks must keep other programs
/// from doing so.
#[test]
fn other_programs_may_read_the_file_after_it_was_replaced() {
    const FILE: &str = "RQ_TEST_READS_FILE";
    const THIS: &str = "data_in_out::other_programs_may_read_the_file_after_it_was_replaced";
    if let Some(path) = env::var_os(FILE) {
        let connection = Connection::open(path).unwrap();
        connection.query_row("SELECT count(*) FROM t", [], |_| Ok(())).unwrap();
        return;
    }
    let source = TempDir::new().unwrap();
    let file = source.path().join("new.sqlite");
    Connection::open(&file).unwrap().execute_batch("CREATE TABLE t(a)").unwrap();
    let file = fs::read(file).unwrap();
    for path in ["/db/load", "/boot"] {
        let node = Node::start();
        let load = || {
            let request = Request::post(path, file.clone());
            node.request(&request.header("Content-Type", "application/octet-stream"))
        };
        // The exception is while the database is being replaced.
        let reader = Connection::open(node.directory().join("db.sqlite")).unwrap();
        reader.query_row("SELECT count(*) FROM sqlite_schema", [], |_| Ok(())).unwrap();
        let refused = load();
        let process = format!("process {} on the machine of node", std::process::id());
        assert!(refused.status == 503 && refused.text().contains(&process), "{}", refused.text());
        drop(reader);
        assert_eq!(load().status, 200);
        let mut rows = 0;
        for _ in 0..3 {
            node.execute(r#"["INSERT INTO t VALUES(1)"]"#);
            rows += 1;
            let database = node.directory().join("db.sqlite");
            let reader = Command::new(env::current_exe().unwrap())
                .args([THIS, "--exact"])
                .env(FILE, database)
                .output()
                .unwrap();
            assert!(reader.status.success(), "{}", String::from_utf8_lossy(&reader.stderr));
            assert_eq!(node.value("SELECT count(*) FROM t"), rows, "{path}");
        }
    }
}

#[test]
fn foreign_keys_are_not_switched_within_the_transaction_of_a_script() {
    let node = Node::start();
    let script =
        "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p ON DELETE CASCADE);
        INSERT INTO p VALUES(1), (2); INSERT INTO c VALUES(1), (2);
        BEGIN; PRAGMA foreign_keys = ON; DELETE FROM p WHERE id = 1; COMMIT;
        PRAGMA foreign_keys = ON; DELETE FROM p WHERE id = 2;";
    assert_eq!(node.post("/db/load", script).status, 200);
    assert_eq!(node.value("SELECT group_concat(p) FROM c"), "1");
}

#[test]
fn with_http_1_0_every_backup_announces_its_length() {
    let node = filled();
    for query in ["?fmt=sql", "?compress", "?fmt=sql&compress=zstd"] {
        let (mut client, mut raw) = (TcpStream::connect(node.http_addr()).unwrap(), Vec::new());
        client.write_all(format!("GET /db/backup{query} HTTP/1.0\r\n\r\n").as_bytes()).unwrap();
        client.read_to_end(&mut raw).unwrap();
        let body = backup(&node, query).body;
        let head = String::from_utf8_lossy(raw.strip_suffix(&body[..]).unwrap()).to_lowercase();
        assert!(head.contains(&format!("content-length: {}\r\n", body.len())), "{query}: {head}");
    }
}

#[test]
fn a_commit_in_a_script_ends_savepoints_and_checks_foreign_keys() {
    let node = Node::builder().flags(["-fk"]).start();
    for (script, is_done) in [
        // Child rows may come first if the whole script defers foreign keys.
        ("PRAGMA defer_foreign_keys = ON; CREATE TABLE p(id INTEGER PRIMARY KEY);
          CREATE TABLE c(p REFERENCES p ON DELETE CASCADE); INSERT INTO c VALUES(1); INSERT INTO p VALUES(1);", true),
        ("BEGIN; SAVEPOINT s; COMMIT; PRAGMA foreign_keys = OFF; DELETE FROM p; INSERT INTO p VALUES(1);", true),
        ("SAVEPOINT s; DELETE FROM c;", false),
        ("BEGIN; PRAGMA defer_foreign_keys = ON; INSERT INTO c VALUES(9); COMMIT; PRAGMA defer_foreign_keys = OFF;", false),
    ] {
        let response = node.post("/db/load", script);
        assert_eq!(response.status == 200 && !response.text().contains("error"), is_done, "{script}: {}", response.text());
        assert_eq!(node.value("SELECT group_concat(p) FROM c"), "1", "{script}");
    }
}

#[test]
fn the_load_permission_allows_a_script_on_any_node() {
    let folder = TempDir::new().unwrap();
    let users = folder.path().join("users.json");
    fs::write(&users, r#"[{"username": "*", "perms": ["load", "join", "ready", "status"]}]"#)
        .unwrap();
    let cluster =
        rq_tests::cluster::Cluster::builder(2).flags(["-auth", users.to_str().unwrap()]).start();
    for member in 0..2 {
        let node = cluster.node(member);
        let loaded = node.post("/db/load", format!("CREATE TABLE t{member} (a);"));
        assert_eq!((loaded.status, loaded.text().as_str()), (200, r#"{"results":[{}]}"#));
        assert_eq!(node.post("/db/execute", r#"["DROP TABLE t0"]"#).status, 401);
    }
}

#[test]
fn the_schema_of_an_rtree_as_sqlite3_prints_it_loads_in_short_and_long_scripts() {
    let schema = r#"CREATE VIRTUAL TABLE r USING rtree(id,x0,x1)
        /* r(id,x0,x1) */;
        CREATE TABLE IF NOT EXISTS "r_rowid"(rowid INTEGER PRIMARY KEY,nodeno);
        CREATE TABLE IF NOT EXISTS "r_node"(nodeno INTEGER PRIMARY KEY,data);
        CREATE TABLE IF NOT EXISTS "r_parent"(nodeno INTEGER PRIMARY KEY,parentnode);"#;
    for padding in [0, 17 << 20] {
        let node = Node::start();
        let script = format!("{}{schema}", "\n".repeat(padding));
        let response = node.post("/db/load", script);
        assert!(response.status == 200 && !response.text().contains("error"), "{response:?}");
        node.execute(r#"["INSERT INTO r VALUES (1, 2, 3)"]"#);
        assert_eq!(node.value("SELECT count(*) FROM r WHERE x0 < 5"), 1);
    }
}

#[test]
fn a_schema_as_sqlite3_prints_it_loads_with_its_search_index() {
    let node = Node::start();
    let schema = "CREATE VIRTUAL TABLE w USING fts5(a)\n/* w(a) */;
        CREATE TABLE IF NOT EXISTS 'w_data'(id INTEGER PRIMARY KEY, block BLOB);";
    let response = node.post("/db/load", schema);
    assert!(response.status == 200 && !response.text().contains("error"), "{response:?}");
    node.execute(r#"["INSERT INTO w VALUES ('word')"]"#);
    assert_eq!(node.value("SELECT count(*) FROM w('word')"), 1);
}

#[test]
fn the_codes_of_a_misplaced_commit_and_boot_are_as_documented() {
    let cluster = rq_tests::cluster::Cluster::start(2);
    let (leader, follower) =
        (cluster.node(cluster.wait_leader()), cluster.node(cluster.a_follower()));
    for (node, path, body, expected) in [
        (leader, "/db/query?transaction", r#"["SELECT 1", "COMMIT"]"#, Code::TransactionMisuse),
        (follower, "/db/query?transaction", r#"["ROLLBACK"]"#, Code::TransactionMisuse),
        (follower, "/boot", "SQLite format 3", Code::NotLeader),
    ] {
        let response = node.post(path, body);
        let (code, _) = read_header(response.header("x-rq-error").unwrap());
        assert_eq!(code, Some(expected), "{path} {body}");
        assert!(expected.statuses().contains(&response.status), "{path} {body}");
    }
}
