//! Consecutive writes of a script share requests, and have the effects of single ones.

use std::{
    fs,
    io::Write as _,
    ops::Range,
    process::{Command, Stdio},
};

use rq_tests::{Node, binaries, cluster::Cluster, wait_until};
use serde_json::{Value, json};

use crate::desk::Desk;

const SCHEMA: &str = "DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS audit; DROP TABLE IF EXISTS u;
    CREATE TABLE t (id INTEGER PRIMARY KEY, v, parent REFERENCES t DEFERRABLE INITIALLY DEFERRED);
    CREATE TABLE audit (id); CREATE TABLE u (id);
    CREATE TRIGGER logged AFTER INSERT ON t BEGIN
        INSERT INTO audit VALUES (new.id);
        SELECT RAISE(ROLLBACK, 'rolled back') WHERE new.v = 'rollback';
        SELECT RAISE(FAIL, 'stopped') WHERE new.v = 'fail';
        SELECT count(*) FROM (WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < new.v)
            SELECT i FROM n) WHERE typeof(new.v) = 'integer';
    END";

fn start(flags: &[&str]) -> (Node, Desk) {
    let node = Node::builder().flags(flags.iter().copied()).start();
    let mut desk = Desk::new();
    desk.connect(&node);
    node.execute(&json!([SCHEMA]).to_string());
    (node, desk)
}

fn inserts(ids: Range<u32>) -> String {
    ids.map(|id| format!("INSERT INTO t (id, v) VALUES ({id}, 'vacuum;');\n")).collect()
}

/// The number of requests that `/db/execute` and `/db/chain` have received.
fn requests(node: &Node) -> u64 {
    let variables: Value = serde_json::from_slice(&node.get("/debug/vars").body).unwrap();
    variables["http"]["executions"].as_u64().unwrap()
}

/// Runs a script on empty tables, and returns its exit code, its output and the resulting rows.
fn effect(node: &Node, desk: &Desk, flags: &str, script: &str) -> (i32, String, Vec<Value>) {
    node.execute(&json!([SCHEMA]).to_string());
    fs::write(desk.path("s.sql"), script).unwrap();
    let (code, output) = desk.run(&format!("rqsh {flags} -f s.sql"));
    (code, output, node.rows("SELECT * FROM t UNION ALL SELECT id, 'audit', 0 FROM audit"))
}

/// Asserts that a script has the same effect as with a log, which makes the shell send each statement alone.
#[track_caller]
fn expect_as_alone(node: &Node, desk: &Desk, flags: &str, script: &str) -> (i32, String) {
    let alone = effect(node, desk, &format!("{flags} -c '.log log.sql'"), script);
    let together = effect(node, desk, flags, script);
    assert_eq!(together, alone, "{flags}: {script}");
    (together.0, together.1)
}

#[test]
fn writes_share_a_request_whatever_their_tables() {
    let (node, desk) = start(&[]);
    let others = "UPDATE t SET v = 'b' WHERE id = 1; UPDATE t SET v = 'c' WHERE id = 2;
        INSERT INTO u VALUES (1); REPLACE INTO audit VALUES (0); INSERT INTO u VALUES (2); INSERT INTO u SELECT 3; INSERT INTO u SELECT 4;";
    fs::write(desk.path("s.sql"), inserts(0..1100) + others).unwrap();
    for command in ["rqsh -f s.sql", "rqsh -c '.read s.sql'", "rqsh < s.sql"] {
        node.execute(&json!([SCHEMA]).to_string());
        let before = requests(&node);
        desk.ok(command);
        assert_eq!(requests(&node) - before, 2, "{command}");
        assert_eq!(node.value("SELECT count(*) FROM audit"), 1101);
    }

    // Only consecutive `INSERT … VALUES` are one write.
    let ids = desk.ok("rqctl history --limit 6 -o name 2>/dev/null");
    let positions: Vec<_> = ids.lines().filter_map(|id| Some(id.split_once('.')?.1)).collect();
    assert_eq!(positions, ["6", "5", "4", "3", "2", "1"]);
    let second = ids.lines().nth(4).unwrap();
    let shown = desk.ok(&format!("rqctl history show {second} -o json"));
    assert!(shown.contains("SET v = 'b'") && !shown.contains("SET v = 'c'"), "{shown}");
    assert!(shown.contains("rqsh"), "{shown}");
    desk.ok(&format!("rqctl undo --yes {second}"));
    assert_eq!(node.rows("SELECT v FROM t WHERE id IN (1, 2)"), [json!(["vacuum;"]), json!(["c"])]);
}

#[test]
fn each_write_of_a_chain_commits_or_fails_as_it_would_alone() {
    let (node, desk) = start(&[]);
    for failing in [
        "UPDATE t SET id = 3",
        "UPDATE OR FAIL t SET id = 10 - id / 2",
        "UPDATE OR ROLLBACK t SET id = 3",
        "UPDATE t SET parent = 7",
        "DELETE FROM t WHERE id = 1",
        "UPDATE t SET nothing_here = 1",
        "INSERT INTO t SELECT 9, 'rollback', NULL",
        "INSERT INTO t VALUES (8, 'a', NULL); INSERT INTO t VALUES (9, 'fail', NULL)",
    ] {
        let script = format!(
            "INSERT INTO t VALUES (1, 'é', NULL), (2, 'é', 1), (3, 'é', 1);\nUPDATE t SET v = v || 'b';\n\
             {failing};\nUPDATE t SET v = v || 'c';\nDELETE FROM audit WHERE id = 2;\n"
        );
        for flags in ["", "--keep-going"] {
            let (code, output) = expect_as_alone(&node, &desk, flags, &script);
            assert!(code != 0 && output.contains("s.sql:3: "), "{failing}: {code}: {output}");
        }
    }
}

#[test]
fn the_node_ends_a_long_chain_and_the_shell_sends_the_rest() {
    // Each write fits into the step budget only if it has all of it.
    let script = "INSERT INTO t (v) SELECT 2500;\nUPDATE t SET v = 'b';\n".repeat(40);
    for limit in ["100000", "0"] {
        let (node, desk) = start(&["-limit-write-steps", limit]);
        let before = requests(&node);
        let (code, output, rows) = effect(&node, &desk, "", &script);
        assert_eq!((code, output.as_str(), rows.len()), (0, "", 80));
        assert!((4..20).contains(&(requests(&node) - before)), "{limit}");
    }
}

#[test]
fn a_chain_ends_after_large_deletions_so_that_their_changes_fit_into_the_stream() {
    let (node, _desk) = start(&[]);
    for (rows, bytes) in [(4, 8_000_000), (8000, 10)] {
        let fill = format!(
            "INSERT INTO u (rowid, id) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n \
             WHERE i < {rows}) SELECT i, zeroblob({bytes}) FROM n"
        );
        node.execute(&json!(["DELETE FROM u", fill]).to_string());

        let deletions: Vec<_> =
            (0..4).map(|part| format!("DELETE FROM u WHERE rowid % 4 = {part}")).collect();
        let results =
            node.post("/db/chain", json!(deletions).to_string()).json()["results"].clone();
        assert_eq!(results.as_array().unwrap().len(), 2, "{results}");
    }
}

#[test]
fn a_chain_repeats_its_settings_and_stops_at_the_first_error() {
    let mut cluster = Cluster::start(3);
    let node = cluster.node(cluster.a_follower());
    node.execute(&json!([SCHEMA]).to_string());
    let chain = json!([
        "PRAGMA foreign_keys = ON",
        "INSERT INTO t VALUES (1, random() || '', NULL)",
        ["INSERT INTO t VALUES (?, random() || '', 1)", 2],
        "UPDATE t SET parent = 7",
        "DELETE FROM audit"
    ]);

    let response = node.post("/db/chain", chain.to_string());
    let results = response.json()["results"].as_array().unwrap().clone();
    assert_eq!(results.len(), 4, "{results:?}");
    assert_eq!(results[3]["error"], "FOREIGN KEY constraint failed");
    assert_eq!(response.header("X-Rq-Write").unwrap().split(", ").count(), 3);

    assert_eq!(node.value("SELECT count(DISTINCT v) FROM t"), 2);
    assert_eq!(node.value("SELECT count(*) FROM audit"), 2);
    cluster.assert_equal_images();
}

#[test]
fn under_the_rules_of_the_previous_release_a_chain_ends_after_one_write() {
    let previous = rq_api::status::Release::PREVIOUS.to_string();
    let (node, desk) = start(&["-stay-compatible", &previous]);
    let chain = json!(["INSERT INTO u VALUES (1)", "INSERT INTO u VALUES (2)"]);
    let results = node.post("/db/chain", chain.to_string()).json()["results"].clone();
    assert_eq!(results, json!([{"last_insert_id": 1, "rows_affected": 1}]));

    let script = inserts(0..3) + &"UPDATE t SET v = v || 'b';\n".repeat(10);
    assert_eq!(expect_as_alone(&node, &desk, "", &script), (0, String::new()));
}

#[test]
fn a_production_profile_still_asks_before_a_destructive_write() {
    let (node, desk) = start(&[]);
    desk.ok(&format!("rqctl profile set live --host {} --production", node.http_addr()));
    let script = inserts(0..3) + "UPDATE t SET v = 'b' WHERE id = 1;\nDELETE FROM audit;\n";
    let (code, output, _) = effect(&node, &desk, "--profile live", &script);
    assert!(code != 0 && output.contains("deletes every row"), "{output}");
    assert_eq!(node.value("SELECT count(*) FROM audit"), 3);
}

#[test]
fn an_insert_after_one_into_another_table_leaves_no_orphan() {
    let (node, desk) = start(&[]);
    let script = "INSERT INTO u VALUES (1);\nINSERT INTO t VALUES (1, 'a', 7);";
    let (code, output, rows) = effect(&node, &desk, "", script);
    assert!(code != 0 && rows.is_empty(), "{output}");
}

#[test]
fn each_insert_commits_or_fails_as_it_would_alone() {
    let (node, desk) = start(&[]);
    for (verb, rest) in [
        ("INSERT", "VALUES (9, 'a', NULL), (1, 'a', NULL)"),
        ("INSERT OR FAIL", "VALUES (9, 'a', NULL), (1, 'a', NULL)"),
        ("INSERT OR ROLLBACK", "VALUES (9, 'a', NULL), (1, 'a', NULL)"),
        ("INSERT", "VALUES (9, 'a', 7)"),
        ("INSERT", "VALUES (9, 'rollback', NULL)"),
        ("INSERT", "VALUES (NULL, 'a', NULL), (NULL, 'fail', NULL)"),
        ("INSERT", "VALUES (9,\n nothing_here, NULL)"),
        ("INSERT", "VALUES (9, 'a' 'b', NULL)"),
    ] {
        let script = format!(
            "{verb} INTO t VALUES (1, 'é', NULL);\n-- a comment\n{verb} INTO t\nVALUES (2, 'é', 1);\n\
             {verb} INTO t {rest};\n{verb} INTO t VALUES (3, 'c', NULL);\nSELECT count(*) FROM t;\n"
        );
        for flags in ["", "--keep-going"] {
            let (code, output) = expect_as_alone(&node, &desk, flags, &script);
            assert!(code != 0 && output.contains("s.sql:5: "), "{code}: {output}");
        }
    }
}

#[test]
fn what_is_shown_for_each_statement_is_still_shown() {
    let (node, desk) = start(&[]);
    for (setting, text) in
        [(".changes on", "last insert ID"), (".timer on", "time: "), (".echo on", "INSERT")]
    {
        let (_, output, _) = effect(&node, &desk, "", &format!("{setting}\n{}", inserts(1..4)));
        assert_eq!(output.matches(text).count(), 3, "{output}");
    }
}

#[test]
fn each_insert_has_the_whole_step_budget() {
    let (node, desk) = start(&["-limit-write-steps", "100000"]);
    let script: String = [2500, 2500, 2500, 2500, 2500, 100_000, 1]
        .map(|count| format!("INSERT INTO t (v) VALUES ({count});\n"))
        .concat();
    let (_, output) = expect_as_alone(&node, &desk, "", &script);
    assert!(output.contains("s.sql:6: "), "{output}");
    assert_eq!(node.value("SELECT count(*) FROM t"), 5);
}

#[test]
fn a_refused_request_is_sent_in_parts() {
    let (node, desk) = start(&["-limit-body-bytes", "2000"]);
    let (code, output, rows) = effect(&node, &desk, "", &inserts(0..100));
    assert_eq!((code, output.as_str(), rows.len()), (0, "", 200));
}

#[test]
fn an_unreadable_line_is_reached_only_after_the_inserts_before_it() {
    let (node, desk) = start(&[]);
    fs::write(desk.path("s.sql"), [inserts(0..3).as_bytes(), b"\xff\n"].concat()).unwrap();
    desk.expect("rqsh -f s.sql", 2, "s.sql:4: invalid UTF-8");
    assert_eq!(node.value("SELECT count(*) FROM t"), 3);
    desk.expect("rqsh -f s.sql", 3, "s.sql:1: UNIQUE");
}

#[test]
fn the_inserts_of_a_pipe_do_not_wait_for_more_input() {
    let (node, _desk) = start(&[]);
    let mut command = Command::new(binaries::rqsh());
    let mut shell =
        command.args(["--host", node.http_addr()]).stdin(Stdio::piped()).spawn().unwrap();
    let mut input = shell.stdin.take().unwrap();
    input.write_all((inserts(0..3) + "INSERT INTO t (id)\nVAL").as_bytes()).unwrap();
    wait_until("the inserts are committed", || node.value("SELECT count(*) FROM t") == 3);
    input.write_all(b"UES (3);").unwrap();
    drop(input);
    assert!(shell.wait().unwrap().success());
    assert_eq!(node.value("SELECT count(*) FROM t"), 4);
}

#[test]
fn undo_never_reverts_more_than_the_last_insert() {
    let (node, desk) = start(&[]);
    let (code, output, _) = effect(&node, &desk, "--yes", &(inserts(0..3) + ".undo\n"));
    assert_eq!((code, node.value("SELECT count(*) FROM t")), (0, json!(2)), "{output}");

    fs::write(desk.path("s.sql"), inserts(3..6)).unwrap();
    desk.expect("rqsh --yes -f s.sql -c .undo", 11, "holds several INSERT statements");
    assert_eq!(node.value("SELECT count(*) FROM t"), 5);

    fs::write(desk.path("s.sql"), inserts(6..9)).unwrap();
    desk.ok("rqsh --yes -c '.read s.sql' -c .undo");
    assert_eq!(node.value("SELECT count(*) FROM t"), 5);

    fs::write(desk.path("s.sql"), "UPDATE t SET v = v || 'b' WHERE id = 0;\n".repeat(100)).unwrap();
    desk.ok("rqsh --yes -f s.sql -c .undo -c .undo");
    assert_eq!(node.value("SELECT length(v) FROM t WHERE id = 0"), "vacuum;".len() + 98);
}

#[test]
fn a_response_says_where_a_string_has_failed() {
    let (node, _desk) = start(&[]);
    for (target, sql, expected) in [
        ("/db/execute", "SELECT 'é'; nonsense; SELECT 1", Some("12")),
        ("/db/execute", "nonsense; SELECT 1", Some("0")),
        ("/db/execute", "SELECT 1; SELECT 1", None),
        ("/db/execute", "SELECT 1; VACUUM; nonsense", None),
        ("/db/execute?transaction", "SELECT 1; nonsense", Some("9")),
    ] {
        let response = node.post(target, json!([sql]).to_string());
        assert_eq!(response.header("X-Rq-Failed-At"), expected, "{sql}");
    }
}
