//! SQLite extensions: on one node, and on members that do not all have them.

use std::{fs, path::Path, process::Command};

use rq_tests::{Node, binaries, cluster::Cluster};
use rusqlite::Connection;
use serde_json::json;
use tempfile::TempDir;

use crate::{desk::Desk, members::wait, operator::rqctl};

/// A function and a collation.
pub(crate) const SOURCE: &str = r#"
#include "sqlite3ext.h"
SQLITE_EXTENSION_INIT1
static void twice(sqlite3_context *context, int count, sqlite3_value **values){
  sqlite3_result_int64(context, 2 * sqlite3_value_int64(values[0]));
}
static int by_length(void *nothing, int a, const void *left, int b, const void *right){ return a - b; }
int sqlite3_twice_init(sqlite3 *db, char **error, const sqlite3_api_routines *api){
  SQLITE_EXTENSION_INIT2(api);
  sqlite3_create_collation(db, "by_length", SQLITE_UTF8, 0, by_length);
  return sqlite3_create_function(db, "twice", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, twice, 0, 0);
}
"#;

pub(crate) fn build(folder: &Path, text: &str) {
    let source = folder.join("twice.c");
    fs::write(&source, text).unwrap();
    let compiled = Command::new("cc")
        .args(["-shared", "-fPIC", "-o"])
        .arg(folder.join("twice.so"))
        .arg("-I")
        .arg(rq_tests::metadata::sqlite_source())
        .arg(&source)
        .status();
    assert!(compiled.unwrap().success());
    fs::remove_file(source).unwrap();
}

#[test]
fn functions_of_an_extension_work_in_reads_and_writes_whatever_happens_to_the_database() {
    let folder = TempDir::new().unwrap();
    build(folder.path(), SOURCE);
    let elsewhere = TempDir::new().unwrap();
    let archive = elsewhere.path().join("all.tar.gz");
    let archived = Command::new("tar")
        .arg("-czf")
        .arg(&archive)
        .arg("-C")
        .arg(folder.path())
        .arg(".")
        .status();
    assert!(archived.unwrap().success());
    let zip = elsewhere.path().join("all.zip");
    let archived = Command::new("python3")
        .args(["-m", "zipfile", "-c"])
        .args([&zip, &folder.path().join("twice.so")])
        .status();
    assert!(archived.unwrap().success());
    for path in [folder.path().join("twice.so"), archive, zip, folder.path().to_owned()] {
        let mut node = Node::builder().flags(["-extensions-path", path.to_str().unwrap()]).start();
        node.execute(
            r#"["CREATE TABLE t (a TEXT COLLATE by_length, b AS (twice(length(a))) STORED)", "CREATE INDEX i ON t (a)",
                "INSERT INTO t VALUES ('ccc'), ('a'), ('bb')"]"#,
        );
        let check = |node: &Node| {
            assert_eq!(
                node.rows("SELECT a, b FROM t ORDER BY a"),
                [json!(["a", 2]), json!(["bb", 4]), json!(["ccc", 6])]
            );
        };
        check(&node);
        node.restart();
        check(&node);
        node.execute(r#"["DELETE FROM t WHERE twice(b) = 12"]"#);
        assert_eq!(node.get("/status?key=extensions.names").json(), json!(["twice.so"]));
        let copy = node.get("/db/backup").body;
        assert_eq!(node.post("/db/load", copy).status, 200);
        assert_eq!(node.value("SELECT twice(count(*)) FROM t"), json!(4));
        let text = node.get("/db/backup?fmt=sql").text();
        assert!(text.contains("by_length"), "{text}");
    }
}

#[test]
fn a_member_without_the_extension_waits_for_it_and_says_so() {
    let folder = TempDir::new().unwrap();
    build(folder.path(), SOURCE);
    let mut cluster = Cluster::builder(3).errors_expected().start();
    cluster.node(0).execute(r#"["CREATE TABLE t (a)"]"#);
    let path = folder.path().to_str().unwrap();
    let with = |cluster: &Cluster, member| {
        [cluster.flags(member), vec!["-extensions-path".to_owned(), path.to_owned()]].concat()
    };
    let leads = |cluster: &Cluster, member| {
        cluster.node(member).get("/status?key=store.raft.state").text().contains("Leader")
    };
    // Restart the members in turn. The last one keeps its old extensions.
    for member in [0, 1] {
        let flags = with(&cluster, member);
        cluster.stop(member);
        cluster.launch_with(member, &flags);
        cluster.node_mut(member).wait_ready();
    }
    wait("no member with the extension leads", || {
        if leads(&cluster, 2) {
            cluster.node(2).post("/leader?wait", "");
        }
        leads(&cluster, 0) || leads(&cluster, 1)
    });
    cluster.node(0).execute(r#"["INSERT INTO t VALUES (twice(21))"]"#);
    wait("the member without it does not say what it lacks", || {
        cluster
            .node(2)
            .get("/status?key=store.impairments")
            .text()
            .contains("lacks the SQLite extension twice.so")
    });
    let flags = with(&cluster, 2);
    cluster.stop(2);
    cluster.launch_with(2, &flags);
    cluster.node_mut(2).wait_ready();
    wait("it does not catch up", || {
        cluster
            .node(2)
            .get("/db/query?level=none&q=SELECT%20a%20FROM%20t")
            .text()
            .contains("[[42]]")
    });
}

#[test]
fn an_invalid_extension_is_refused_at_startup() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("broken.so");
    Connection::open(&path).unwrap().execute_batch("CREATE TABLE t (a)").unwrap();
    let mut node = Node::builder()
        .flags(["-extensions-path", path.to_str().unwrap()])
        .errors_expected()
        .spawn();
    let ended = node.process().wait(std::time::Duration::from_secs(20));
    assert_eq!(ended.code(), Some(1));
    assert!(
        node.log().contains("the SQLite extension broken.so cannot be loaded"),
        "{}",
        node.log()
    );
}

#[test]
fn an_extension_that_writes_as_it_is_loaded_is_refused_at_the_start() {
    let folder = TempDir::new().unwrap();
    let writes = r#"(api); if (sqlite3_exec(db, "CREATE TABLE own(a)", 0, 0, 0)) return 1;"#;
    build(folder.path(), &SOURCE.replace("(api);", writes));
    let flags = ["-extensions-path", folder.path().to_str().unwrap()];
    let mut node = Node::builder().flags(flags).errors_expected().spawn();
    assert_eq!(node.process().wait(std::time::Duration::from_secs(20)).code(), Some(1));
    assert!(node.log().contains("it writes to the database as it is loaded"), "{}", node.log());
}

#[test]
fn an_extension_works_after_a_boot_and_after_a_snapshot_install() {
    let folder = TempDir::new().unwrap();
    build(folder.path(), SOURCE);
    let builder = || Node::builder().flags(["-extensions-path", folder.path().to_str().unwrap()]);
    let first = builder().start();
    first.execute(r#"["CREATE TABLE t (a)", "CREATE TABLE pad AS SELECT zeroblob(3000000)"]"#);
    assert_eq!(first.post("/boot", first.get("/db/backup").body).status, 200);
    let second = builder().flags(["-node-id", "second", "-join", first.raft_addr()]).start();
    wait("it is not sent the database", || second.log().contains("installed in"));
    first.execute(r#"["INSERT INTO t VALUES (twice(2))"]"#);
    let read = "/db/query?level=none&q=SELECT%20twice(a)%20FROM%20t";
    wait("it does not follow", || second.get(read).text().contains("[[8]]"));
}

#[test]
fn the_manuals_command_loads_an_extension() {
    let folder = TempDir::new().unwrap();
    build(folder.path(), SOURCE);
    let line = rq_tests::manual::block_with("sql", "sh", "-extensions-path")
        .concat()
        .replace("vec0.so", "twice.so");
    let (http, raft) = rq_tests::free_addresses();
    let mut command = Command::new(binaries::rqd());
    command.args(["-http-addr", &http, "-raft-addr", &raft]).args(line.split(' ').skip(1));
    command.current_dir(&folder);
    let _node = rq_tests::Process::start_command(command);
    let request = rq_tests::Request::get("/db/query?q=SELECT+twice(21)");
    wait("the function is missing", || {
        let response = rq_tests::Connection::open(&http).and_then(|mut it| it.request(&request));
        response.is_ok_and(|response| response.text().contains("[[42]]"))
    });
}

/// A database with the virtual table `Items` of a module that no program here has, its shadow
/// table, and ordinary tables with similar names.
const UNKNOWN_MODULE: &str = "
    CREATE TABLE items_store (a); CREATE TABLE items_archive (a); CREATE TABLE notes (a);
    CREATE VIRTUAL TABLE words USING fts5 (a); CREATE TABLE words_archive (a);
    INSERT INTO items_store VALUES ('stored'); INSERT INTO items_archive VALUES ('archived');
    INSERT INTO notes VALUES (1); INSERT INTO words_archive VALUES (1);
    PRAGMA writable_schema = ON;
    INSERT INTO sqlite_schema VALUES ('table', 'Items', 'Items', 0, 'CREATE VIRTUAL TABLE Items USING other(a)')";

#[test]
fn a_table_that_may_belong_to_an_unknown_module_is_never_skipped_in_silence() {
    let mut desk = Desk::new();
    Connection::open(desk.path("a")).unwrap().execute_batch(UNKNOWN_MODULE).unwrap();
    fs::copy(desk.path("a"), desk.path("b")).unwrap();
    for table in ["items_store", "items_archive", "notes", "words_archive"] {
        let connection = Connection::open(desk.path("b")).unwrap();
        connection.execute_batch(&format!("DELETE FROM {table}")).unwrap();
    }

    // All tables are compared. The script names each table that it leaves out.
    let changed = desk.ok("rqctl diff a b -o name --quiet");
    assert_eq!(changed, "items_archive\nitems_store\nnotes\nwords_archive");
    let warnings = desk.expect("rqctl diff b a --sql >back.sql", 0, "items_store differs");
    assert!(warnings.contains("items_archive differs"), "{warnings}");
    let script = fs::read_to_string(desk.path("back.sql")).unwrap();
    assert!(!script.contains("items_") && script.contains("words_archive"), "{script}");
    let named = desk.expect("rqctl diff b a --sql --table ITEMS_archive", 0, "'archived'");
    assert!(!named.contains("differs"), "{named}");

    // A dump has every table that may hold the data, but guesses nothing for a built-in module.
    let node = Node::start();
    desk.connect(&node);
    desk.ok("rqctl restore run a --yes");
    desk.ok("rqctl backup create some.sql --format sql --tables items,words");
    let dump = fs::read_to_string(desk.path("some.sql")).unwrap();
    assert!(dump.contains("'stored'") && dump.contains("words_data"), "{dump}");
    assert!(!dump.contains("words_archive") && !dump.contains("notes"), "{dump}");

    // Exclusions and restores treat a guessed table as an ordinary one.
    for option in ["--exclude-table", "--exclude-rows"] {
        desk.expect(
            &format!("rqctl backup create none.db {option} items"),
            1,
            "needs an extension",
        );
    }
    desk.ok("rqctl backup create part.db --exclude-rows items_archive --exclude-rows words");
    assert_eq!(desk.ok("rqctl diff a part.db -o name 2>/dev/null"), "items_archive");
    let planned = desk.ok("rqctl restore plan b -o name --quiet 2>/dev/null");
    assert_eq!(planned, "Items\nitems_archive\nitems_store\nnotes\nwords\nwords_archive");
    desk.ok("rqctl restore plan a --table items_archive");
}

/// The error of the last statement of a request that writes.
fn last_error(node: &Node, statements: &[&str]) -> String {
    let response = node.post("/db/execute", json!(statements).to_string()).json();
    response["results"][statements.len() - 1]["error"].as_str().unwrap_or_default().to_owned()
}

#[test]
fn a_changed_collation_fails_statements_but_not_the_node() {
    let folder = TempDir::new().unwrap();
    build(folder.path(), SOURCE);
    let mut node =
        Node::builder().flags(["-extensions-path", folder.path().to_str().unwrap()]).start();
    node.execute(
        r#"["CREATE TABLE t (a TEXT)", "CREATE INDEX i ON t (a COLLATE by_length)", "CREATE UNIQUE INDEX sound ON t (a)"]"#,
    );
    node.execute(r#"["INSERT INTO t VALUES ('a'), ('bb'), ('ccc'), ('dddd'), ('eeeee')"]"#);
    assert_eq!(node.stop(), 0);
    build(folder.path(), &SOURCE.replace("a - b", "b - a"));
    node.restart();
    let delete = ["DELETE FROM t WHERE rowid = 1"];
    let mut desk = Desk::new();
    desk.connect(&node);
    assert_ne!(desk.run("rqctl undo --yes $(rqctl history --limit 1 -o name)").0, 0);
    assert!(last_error(&node, &delete).ends_with("run REINDEX"));
    assert_eq!(last_error(&node, &["BEGIN", delete[0], "COMMIT"]), "");
    assert!(last_error(&node, &["INSERT INTO t VALUES ('a')"]).contains("UNIQUE"));
    assert_eq!(node.value("SELECT count(*) FROM t NOT INDEXED"), 5);
    assert_eq!(last_error(&node, &["REINDEX", delete[0]]), "");
    assert_eq!(node.value("PRAGMA integrity_check"), "ok");
}

#[test]
fn neither_a_misused_function_nor_a_setting_stops_a_node_with_an_extension() {
    let folder = TempDir::new().unwrap();
    // This extension overrides LIKE, as ICU does, and rejects negative numbers.
    let like = r#"(api); sqlite3_create_function(db, "like", 2, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, twice, 0, 0);"#;
    let refusal = "if (sqlite3_value_int(values[0]) < 0) sqlite3_result_error_code(context, SQLITE_MISUSE); else sqlite3_result_int64(";
    build(folder.path(), &SOURCE.replace("(api);", like).replace("sqlite3_result_int64(", refusal));
    let node = Node::builder().flags(["-extensions-path", folder.path().to_str().unwrap()]).start();
    node.execute(r#"["CREATE TABLE t (a)", "CREATE INDEX i ON t (twice(a))"]"#);
    assert!(last_error(&node, &["INSERT INTO t VALUES (-1)"]).contains("misuse"));
    node.execute(r#"["PRAGMA case_sensitive_like = 1", "INSERT INTO t VALUES ('x' LIKE 21)"]"#);
    node.execute(r#"["INSERT INTO t VALUES ('x' LIKE 21)"]"#);
    assert_eq!(node.rows("SELECT a FROM t ORDER BY rowid"), [json!([0]), json!([42])]);
    // Renaming reads the schema again.
    node.execute(r#"["PRAGMA trusted_schema = 0", "ALTER TABLE t RENAME TO u"]"#);
    node.execute(r#"["INSERT INTO u VALUES (1)"]"#);
}

#[test]
fn backups_of_a_schema_that_needs_an_extension_are_not_reported_as_corrupt() {
    let (folder, copies) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    build(folder.path(), SOURCE);
    let nodes =
        [Node::builder().flags(["-extensions-path", folder.path().to_str().unwrap()]).start()];
    nodes[0].execute(
        r#"["CREATE TABLE t (a TEXT COLLATE by_length UNIQUE)", "CREATE INDEX i ON t (twice(a))", "INSERT INTO t VALUES (1)"]"#,
    );
    let vacuumed = nodes[0].get("/db/backup?vacuum");
    assert_eq!(vacuumed.status, 200, "{}", vacuumed.text());
    let place = format!("{}/", copies.path().display());
    assert_eq!(rqctl(&nodes, &["backup", "create", &place, "--format", "sql"]).0, 0);
    let (code, _, stderr) = rqctl(&[], &["backup", "verify", &place]);
    assert!(code == 1 && stderr.contains("without a SQLite extension"), "{code}: {stderr}");
    nodes[0].execute(r#"["DROP TABLE t"]"#);
    let (code, _, stderr) =
        rqctl(&nodes, &["restore", "run", &place, "--confirm", nodes[0].raft_addr()]);
    assert_eq!(code, 0, "{stderr}");
}

#[test]
fn a_node_that_joins_after_an_extension_upgrade_explains_how_to_get_the_old_version() {
    let folder = TempDir::new().unwrap();
    build(folder.path(), SOURCE);
    let builder = || Node::builder().flags(["-extensions-path", folder.path().to_str().unwrap()]);
    let mut first = builder().start();
    first.execute(r#"["CREATE TABLE t AS SELECT twice(21) AS a"]"#);
    assert_eq!(first.stop(), 0);
    build(folder.path(), &SOURCE.replace("2 *", "3 *"));
    first.restart();
    let joining = ["-node-id", "second", "-raft-non-voter", "-join", first.raft_addr()];
    let mut second = builder().flags(joining).errors_expected().spawn();
    wait("it does not say what to do", || second.log().contains("copy extensions/"));
    second.kill();
    let mut copy = Command::new("cp");
    copy.arg("-r").arg(first.directory().join("extensions")).arg(second.directory());
    assert!(copy.status().unwrap().success());
    second.restart();
    let read = "/db/query?level=none&q=SELECT%20a%20FROM%20t";
    wait("it does not catch up", || second.get(read).text().contains("[[42]]"));
}

#[test]
fn a_drill_loads_extensions_and_a_restore_knows_those_of_the_cluster() {
    let mut desk = Desk::new();
    build(&desk.path(""), SOURCE);
    let node = Node::builder().flags(["-extensions-path", &desk.name("twice.so")]).start();
    desk.connect(&node);
    node.execute(r#"["CREATE TABLE t (a COLLATE by_length UNIQUE, b AS (twice(a)))", "INSERT INTO t VALUES (2)"]"#);
    desk.ok("rqctl backup create b.db; rqctl backup create b.sql --format=sql; echo 'SELECT b = 4 FROM t' > check.sql");
    desk.expect("rqctl backup drill b.db --check check.sql", 8, "lacks the function twice");
    for backup in ["b.db", "b.sql"] {
        desk.ok(&format!(
            "rqctl backup drill {backup} --check check.sql --extensions-path twice.so"
        ));
    }
    assert!(!desk.ok("rqctl load b.db --dry-run").contains("lacks"));
}

/// Starts a node whose extension does not declare `twice` deterministic, and lists the `functions`.
fn start_undeclared(folder: &Path, functions: &str) -> Node {
    build(folder, &SOURCE.replace(" | SQLITE_DETERMINISTIC", ""));
    let node = Node::builder().flags(["-extensions-path", folder.to_str().unwrap()]);
    node.variable("RQ_DETERMINISTIC_FUNCTIONS", functions).start()
}

#[test]
fn a_write_may_call_an_undeclared_function_only_if_it_is_listed() {
    let folder = TempDir::new().unwrap();
    let mut node = start_undeclared(folder.path(), "");
    node.execute(r#"["CREATE TABLE twice (a)", "INSERT INTO twice (a) VALUES ('twice(1)')"]"#);
    assert_eq!(node.value("SELECT twice(2)"), 4);

    for sql in ["INSERT INTO twice VALUES (\"Twice\" (1))", "CREATE TABLE t (a DEFAULT (twice(1)))"]
    {
        let execute = |sql: &str| json!({ "type": "execute", "stmt": { "sql": sql } });
        for (target, body) in [
            ("/db/execute", json!([sql]).to_string()),
            ("/db/request", json!([sql]).to_string()),
            ("/db/execute?queue", json!([sql]).to_string()),
            ("/db/load", format!("DELETE FROM twice; {sql}")),
            ("/v2/pipeline", json!({ "requests": [execute(sql)] }).to_string()),
            (
                "/v2/pipeline",
                json!({ "requests": [execute("BEGIN"), execute(sql), execute("COMMIT")] })
                    .to_string(),
            ),
        ] {
            let response = node.post(target, &body).text();
            assert!(response.contains("RQ_DETERMINISTIC_FUNCTIONS"), "{target} {body}: {response}");
        }
    }
    assert_eq!(node.value("SELECT count(*) FROM twice, sqlite_schema"), 1);

    let path = folder.path().to_str().unwrap();
    node.restart_with(&["-extensions-path", path, "-deterministic-functions", "other, TWICE"]);
    node.execute(r#"["INSERT INTO twice VALUES (twice(1))"]"#);
}

#[test]
fn a_schema_with_an_unlisted_function_works_is_restored_and_is_a_problem() {
    let folders = [(); 2].map(|()| TempDir::new().unwrap());
    let listing = start_undeclared(folders[0].path(), "twice");
    listing
        .execute(r#"["CREATE TABLE t (a DEFAULT (twice(21)))", "INSERT INTO t DEFAULT VALUES"]"#);
    let mut desk = Desk::new();
    desk.connect(&listing);
    desk.expect("rqctl status", 0, "All is well");

    let node = start_undeclared(folders[1].path(), "");
    desk.connect(&node);
    for backup in ["/db/backup?fmt=sql", "/db/backup"] {
        let response = node.post("/db/load", listing.get(backup).body);
        assert!(
            response.status == 200 && !response.text().contains("error"),
            "{}",
            response.text()
        );
        node.execute(r#"["INSERT INTO t DEFAULT VALUES"]"#);
        assert_eq!(node.value("SELECT sum(a) FROM t"), 84);
        desk.expect("rqctl status", 0, "twice() in table t");
    }
    node.execute(r#"["DROP TABLE t"]"#);
    desk.expect("rqctl status", 0, "All is well");
}

#[test]
fn check_loads_the_extensions_and_names_the_unlisted_functions() {
    let folder = TempDir::new().unwrap();
    let check = |functions: &str| {
        let mut command = Command::new(binaries::rqd());
        command
            .args(["-check", "-extensions-path"])
            .arg(folder.path())
            .arg(folder.path().join("data"));
        let output = command.env("RQ_DETERMINISTIC_FUNCTIONS", functions).output().unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };
    build(folder.path(), SOURCE);
    assert!(!check("").1.contains("deterministic"));

    build(folder.path(), &SOURCE.replace(" | SQLITE_DETERMINISTIC", ""));
    let (is_valid, log) = check("");
    assert!(is_valid && log.contains("deterministic: twice. List"), "{log}");
    assert!(!check("twice").1.contains("deterministic"));

    fs::write(folder.path().join("twice.so"), "no library").unwrap();
    let (is_valid, log) = check("");
    assert!(!is_valid && log.contains("twice.so cannot be loaded"), "{log}");
    assert!(!folder.path().join("data").exists());
}
